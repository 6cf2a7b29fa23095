#!/usr/bin/env python3
"""A file of very many blocks whose writer dies: only the few blocks that it was writing are recovered.

A page lies in each of BLOCKS blocks (default 1,000,000), and ten of them are being written when the access
server is killed. A small file that it was writing too shows when its session has ended. The large one must be
open in another site at most SECONDS (default 1) later. Pauses of the machine itself are not counted, and
each page that a core server has to read into a cold index adds 0.1 ms. The access server there must not list all
blocks, which its memory would show. With SLOW=3 it runs for a third of the time, as on a slow or busy machine.

usage: large_file.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.scale.many_blocks import BLOCKS, die_and_open, fill
from cluster import Cluster, Failure, main_guard

SECONDS = float(os.environ.get("SECONDS", "1"))
READ_SECONDS = 0.0001
LISTED_BYTES = 40       # of memory, for each block in the list of one replica
OTHER_BYTES = 8 << 20


def index_reads(cluster):
    """A core server maps nothing but its index and its program, so these are its major page faults."""
    faults = 0
    for core in cluster.of("core"):
        with open(f"/proc/{core.pid()}/stat") as f:
            faults += int(f.read().rpartition(")")[2].split()[9])
    return faults


def peak_bytes(server):
    with open(f"/proc/{server.pid()}/status") as f:
        return next(int(line.split()[1]) << 10 for line in f if line.startswith("VmHWM:"))


def test(cluster):
    cluster.start()
    home, other = cluster.sites[:2]
    large = fill(f"{cluster.mount(home)}/large")
    cluster.wait_healthy(600)
    opening, = cluster.of("access", other)
    reads, peak = index_reads(cluster), peak_bytes(opening)
    took = die_and_open(cluster, large, home, other)
    reads, grown = index_reads(cluster) - reads, peak_bytes(opening) - peak
    limit = SECONDS + reads * READ_SECONDS
    print(f"{reads} pages of the indexes were read, and the access server grew by {grown >> 10} KiB", flush=True)
    if grown > OTHER_BYTES + BLOCKS * LISTED_BYTES // 2:
        raise Failure("the access server has listed all blocks")
    if took > limit:
        raise Failure(f"that is more than {limit:.1f} s")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
