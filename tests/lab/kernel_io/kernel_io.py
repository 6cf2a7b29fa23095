#!/usr/bin/env python3
"""What programs in three sites see of one file that all of them use, by every kind of call. The program
kernel_io does it and judges it; kernel_io/README.md tells how, and what to do with a finding.

usage: kernel_io.py BINDIR DIRECTORY [OPTION OF kernel_io...]
SECONDS (default 20) how long, SEED (default 1) where to begin. KERNEL_IO: the program, where BINDIR has none.
Histories that are wrong stay beside DIRECTORY.
"""

import os
import subprocess
import sys

import lab_paths  # noqa: F401
from cluster import Cluster, Failure, main_guard

SECONDS = os.environ.get("SECONDS", "20")
SEED = os.environ.get("SEED", "1")
BINDIR, DIRECTORY, *OPTIONS = sys.argv[1:]
PROGRAM = os.environ.get("KERNEL_IO", os.path.join(BINDIR, "kernel_io"))


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    argv = [PROGRAM, "--seed", SEED, "--seconds", SECONDS, "--keep", cluster.root + "-history", *OPTIONS]
    if subprocess.run(argv + [cluster.mount(s) for s in cluster.sites]).returncode:
        raise Failure("programs saw what cannot be: see above")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(BINDIR, DIRECTORY)))
