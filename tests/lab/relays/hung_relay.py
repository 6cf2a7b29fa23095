#!/usr/bin/env python3
"""P6: a relay hangs, dies, or has a second hop that is cut or slow, under a copy with flushes between three sites. No
write or flush takes a second longer than before, and the other sites read the right bytes.

usage: hung_relay.py BINDIR DIRECTORY [POLICY]
"""

import os
import random
import signal
import sys
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import expect
from lab.operations.machines import no_cluster
from lab.relays import layouts
from lab.relays.layouts import FAR, HERE, NEAR, Layout
from cluster import main_guard, wait_for

MIB = 1 << 20
MBIT, FILE_MIB, FLUSH_MIB, FAULT_SECONDS = 120, 48, 12, 3
DATA = random.Random(1).randbytes(2 * MIB)


class Copy(threading.Thread):
    def __init__(self, path):
        super().__init__(daemon=True)
        self.fd, self.ends, self.written = os.open(path, os.O_CREAT | os.O_WRONLY, 0o644), False, 0
        self.longest, self.called = 0.0, time.monotonic()

    def timed(self, call, *arguments):
        self.called = time.monotonic()
        call(self.fd, *arguments)
        self.longest = max(self.longest, time.monotonic() - self.called)

    @staticmethod
    def piece(number):
        return DATA[number * 4099 % MIB:][:MIB]

    def run(self):
        while not self.ends or self.written % FLUSH_MIB:
            self.timed(os.pwrite, self.piece(self.written), self.written % FILE_MIB * MIB)
            self.written += 1
            if self.written % FLUSH_MIB == 0:
                self.timed(os.fdatasync)
        os.close(self.fd)

    def lap(self, seconds):
        """The longest call in that time, also if it has not ended."""
        self.longest = 0.0
        time.sleep(seconds)
        expect(self.is_alive(), "the copy has failed")
        return max(self.longest, time.monotonic() - self.called)

    def expected(self):
        return b"".join(self.piece(at + (self.written - 1 - at) // FILE_MIB * FILE_MIB) for at in range(FILE_MIB))


def second_hop(cluster, **conditions):
    link, = (name for name, link in cluster.network.topology.links.items() if f"gw-{HERE}" not in link.ends)
    for direction in 0, 1:
        cluster.network.wan.set(link, direction, **conditions)


def relays(cluster):
    before = layouts.sent_by(cluster, NEAR)
    time.sleep(1)
    return layouts.sent_by(cluster, NEAR) - before > MBIT * 1e6 / 8 / 4


def test(_):
    with layouts.sites(Layout((1, 1, 1), False, 10, MBIT), sys.argv[2], sys.argv[1], "1GiB") as cluster:
        layouts.start(cluster)
        cluster.distcloud("policy", "set", "--links", sys.argv[3] if sys.argv[3:] else "uplink")
        relay, = cluster.of("core", NEAR)
        faults = {"hangs": (lambda: relay.signal(signal.SIGSTOP), lambda: relay.signal(signal.SIGCONT)),
                  "has a slow second hop": (lambda: second_hop(cluster, rate=MBIT * 1e5), lambda: second_hop(cluster, rate=MBIT * 1e6)),
                  "has its second hop cut": (lambda: second_hop(cluster, loss=1), lambda: second_hop(cluster, loss=0)),
                  "is killed": (relay.kill, relay.start)}
        copy = Copy(f"{cluster.mount(HERE)}/copy")
        copy.start()
        for name, (begin, end) in faults.items():
            wait_for("the copy to be relayed", lambda: relays(cluster) and relays(cluster), 150)
            before = copy.lap(1.5)
            begin()
            longest = copy.lap(FAULT_SECONDS)
            end()
            print(f"the relay {name}: the longest write or flush takes {longest:.2f} s, and {before:.2f} s before", flush=True)
            expect(longest < before + 1, f"P6: a call takes {longest:.2f} s while the relay {name}")
        copy.ends = True
        copy.join(60)
        cluster.network.set_links(rate=0)
        cluster.wait_healthy()
        for site in NEAR, FAR:
            with open(f"{cluster.mount(site)}/copy", "rb") as f:
                expect(f.read() == copy.expected(), f"{site} reads other bytes")


if __name__ == "__main__":
    sys.exit(main_guard(test, no_cluster(*sys.argv[1:3])))
