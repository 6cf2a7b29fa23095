#!/usr/bin/env python3
"""A file of very many blocks whose writer dies: only the few blocks that it was writing are recovered.

A page lies in each of BLOCKS blocks (default 1,000,000), and ten of them are being written when the access
server is killed. A small file that it was writing too shows when its session has ended. The large one must be
open in another site at most SECONDS (default 1) later. Pauses of the machine itself are not counted. With
SLOW=3 the access server there runs for a third of the time, as on a slow or busy machine.

usage: large_file.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.scale.many_blocks import die_and_open, fill
from cluster import Cluster, Failure, main_guard

SECONDS = float(os.environ.get("SECONDS", "1"))


def test(cluster):
    cluster.start()
    home, other = cluster.sites[:2]
    large = fill(f"{cluster.mount(home)}/large")
    cluster.wait_healthy(600)
    if die_and_open(cluster, large, home, other) > SECONDS:
        raise Failure(f"that is more than {SECONDS:g} s")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
