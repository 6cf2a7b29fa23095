#!/usr/bin/env python3
"""What programs in three sites see of one file that all of them use, by every kind of call. The program
kernel_io does it and judges it; kernel_io/README.md tells how, and what to do with a finding.

usage: kernel_io.py BINDIR DIRECTORY [OPTION OF kernel_io...]
SECONDS (default 20) how long, SEED (default 1) where to begin. KERNEL_IO: the program, where BINDIR has none.
RESTARTS: about so many seconds between two restarts of some access server; default: none.
PARTITIONS: if set, the programs run in the first site, which is cut off again and again until its session has expired.
All sites list the file meanwhile, and no program may notice.
Histories that are wrong stay beside DIRECTORY.
"""

import contextlib
import os
import random
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import cut_off, state_of
from lab.restart import successors
from cluster import Cluster, Failure, main_guard, wait_for

SECONDS = os.environ.get("SECONDS", "20")
SEED = os.environ.get("SEED", "1")
RESTARTS = float(os.environ.get("RESTARTS", "0"))
PARTITIONS = "PARTITIONS" in os.environ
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


def stat_all(mount):
    """Returns how many files have answered."""
    sizes = []
    for name in os.listdir(mount):
        with contextlib.suppress(FileNotFoundError):
            sizes.append(os.stat(f"{mount}/{name}").st_size)
    return len(sizes)


def stat_beside(mount, program):
    while program.poll() is None:
        stat_all(mount)
        time.sleep(0.02)


def partition_beside(cluster, program):
    site, *others = cluster.sites
    server, stats = cluster.of("access", site)[0], 0
    pool = ThreadPoolExecutor()
    listers = [pool.submit(stat_beside, cluster.mount(s), program) for s in cluster.sites]
    time.sleep(random.uniform(1, 3))
    while program.poll() is None:
        with cut_off(cluster, site):
            # A listing ends the session if the host has just made a file, and so holds the directory.
            wait_for("the session to expire", lambda: state_of(cluster, server) in ("lapsed", "ended"), 60, 0.5)
            stats += sum(stat_all(cluster.mount(s)) for s in others)
        cluster.wait_healthy()
        time.sleep(random.uniform(1, 3))
    for lister in listers:
        lister.result()
    print(f"{stats} stats beside an expired session", flush=True)
    if not stats and not program.returncode:
        raise Failure("no partition has met a file, so the test shows nothing")


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    argv = [PROGRAM, "--seed", SEED, "--seconds", SECONDS, "--keep", cluster.root + "-history", *OPTIONS]
    program = subprocess.Popen(argv + [cluster.mount(s) for s in cluster.sites[:1 if PARTITIONS else None]])
    try:
        if PARTITIONS:
            partition_beside(cluster, program)
        if RESTARTS:
            restart_beside(cluster, program)
        program.wait()
    finally:
        program.kill()
    if program.returncode:
        raise Failure("programs saw what cannot be: see above")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(BINDIR, DIRECTORY)))
