#!/usr/bin/env python3
"""The link to the relay falls to a twentieth under a copy with flushes, and recovers, again and again. No write or
flush takes a second longer than before (P6), and that site's data comes at the link's rate again each time.

usage: link_recovers.py BINDIR DIRECTORY POLICY
"""

import os
import random
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import expect
from lab.operations.machines import no_cluster
from lab.relays import layouts
from lab.relays.copying import Copy
from lab.relays.layouts import FAR, HERE, NEAR, Layout
from cluster import main_guard, wait_for

MBIT, ROUNDS = 60, 16


def first_hop(cluster, mbit):
    link, = (name for name, link in cluster.network.topology.links.items() if f"gw-{FAR}" not in link.ends)
    for direction in 0, 1:
        cluster.network.wan.set(link, direction, rate=mbit * 1e6)


def is_filled(cluster):
    before = layouts.received_by(cluster, NEAR)
    time.sleep(1)
    return layouts.received_by(cluster, NEAR) - before > MBIT * 1e6 / 8 / 2


def test(_):
    dice = random.Random(1)
    with layouts.sites(Layout((1, 1, 1), False, 10, MBIT), sys.argv[2], sys.argv[1], "1GiB") as cluster:
        layouts.start(cluster)
        cluster.distcloud("policy", "set", "--links", sys.argv[3])
        copy = Copy(f"{cluster.mount(HERE)}/copy")
        copy.start()
        before = copy.lap(5)
        for _ in range(ROUNDS):
            first_hop(cluster, MBIT / 20)
            slow = copy.lap(dice.uniform(3, 10))
            first_hop(cluster, MBIT)
            longest = max(slow, copy.lap(3))
            print(f"the longest write or flush takes {longest:.2f} s, and {before:.2f} s before", flush=True)
            expect(longest < before + 1, f"P6: a call takes {longest:.2f} s")
            wait_for("the link to be filled again", lambda: is_filled(cluster), 15)
        copy.end(cluster)


if __name__ == "__main__":
    sys.exit(main_guard(test, no_cluster(*sys.argv[1:3])))
