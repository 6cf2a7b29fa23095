#!/usr/bin/env python3
"""What programs in three sites see of one file that all of them use, by every kind of call. The program
kernel_io does it and judges it; kernel_io/README.md tells how, and what to do with a finding.

usage: kernel_io.py BINDIR DIRECTORY [OPTION OF kernel_io...]
SECONDS (default 20) how long, SEED (default 1) where to begin. KERNEL_IO: the program, where BINDIR has none.
RESTARTS: about so many seconds between two restarts of some access server; default: none.
Histories that are wrong stay beside DIRECTORY.
"""

import os
import random
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.restart import successors
from cluster import Cluster, Failure, main_guard

SECONDS = os.environ.get("SECONDS", "20")
SEED = os.environ.get("SEED", "1")
RESTARTS = float(os.environ.get("RESTARTS", "0"))
BINDIR, DIRECTORY, *OPTIONS = sys.argv[1:]
PROGRAM = os.environ.get("KERNEL_IO", os.path.join(BINDIR, "kernel_io"))


def restart_beside(cluster, program):
    killers = [successors.Killer(s, SEED) for s in cluster.of("access")]
    while program.poll() is None:
        time.sleep(random.uniform(0.2, 1.8) * RESTARTS)
        random.choice(killers).once()
    for killer in killers:
        killer.check_log()
    print(f"{sum(k.count for k in killers)} restarts", flush=True)


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    argv = [PROGRAM, "--seed", SEED, "--seconds", SECONDS, "--keep", cluster.root + "-history", *OPTIONS]
    program = subprocess.Popen(argv + [cluster.mount(s) for s in cluster.sites])
    try:
        if RESTARTS:
            restart_beside(cluster, program)
        program.wait()
    finally:
        program.kill()
    if program.returncode:
        raise Failure("programs saw what cannot be: see above")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(BINDIR, DIRECTORY)))
