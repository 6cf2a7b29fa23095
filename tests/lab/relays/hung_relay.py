#!/usr/bin/env python3
"""P6: a relay hangs, dies, or has a second hop that is cut or slow, under a copy with flushes between three sites. No
write or flush takes a second longer than before, and the other sites read the right bytes.

usage: hung_relay.py BINDIR DIRECTORY [POLICY]
"""

import os
import signal
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import expect
from lab.operations.machines import no_cluster
from lab.relays import layouts
from lab.relays.copying import Copy
from lab.relays.layouts import HERE, NEAR, Layout
from cluster import main_guard, wait_for

MBIT, FAULT_SECONDS = 120, 3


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
        copy.end(cluster)


if __name__ == "__main__":
    sys.exit(main_guard(test, no_cluster(*sys.argv[1:3])))
