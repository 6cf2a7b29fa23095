#!/usr/bin/env python3
"""Every process of every site killed at once, under load, again and again (P1, P4).

After each restart every fsynced record is there, in all sites, and no page is torn or foreign.
ROUNDS sets how many times (default 20).

usage: kill_all.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.kill_rounds import test
from cluster import Cluster, main_guard

if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
