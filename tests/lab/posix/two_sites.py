#!/usr/bin/env python3
"""Two sites append to, overwrite and read the same files at the same time (P3).

Nothing stale, no torn page, appends neither lost nor overlapped; buffered I/O, O_DIRECT and mmap
mixed. SECONDS sets how long (default 20).

usage: two_sites.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.posix.site_workers import appends, names, overwrites, readers
from cluster import Cluster, main_guard

SECONDS = float(os.environ.get("SECONDS", "20"))


def test(cluster):
    cluster.start()
    for part in (appends, overwrites, readers, names):
        part(cluster, SECONDS / 4)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
