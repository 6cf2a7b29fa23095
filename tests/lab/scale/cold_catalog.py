#!/usr/bin/env python3
"""A catalog that is on the hint servers' disks and not in their memory, as after a start of their machines: files
from all over it are listed and removed, and nobody else notices (bystanders.py).

usage: cold_catalog.py BINDIR DIRECTORY
MIB (default 2,048) of catalog.
"""

import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.scale.bystanders import Bystanders
from lab.scale.large_catalog import FILES, fill
from cluster import Cluster, Failure, main_guard

MIB = int(os.environ.get("MIB", "2048"))
SCATTERED = 2000
TURN_MAX = 0.1      # the loop waits for single pages, and a disk is this slow now and then without a pause


def scatter(mount, directory):
    """Like a directory whose files were made over the years, among all others."""
    files = FILES * sum(name.startswith("filled-") for name in os.listdir(mount))
    os.mkdir(directory)
    for i in range(0, files, files // SCATTERED):
        os.link(f"{mount}/filled-{i // FILES}/file-{i % FILES}", f"{directory}/link-{i}")
    f = os.open(directory, os.O_RDONLY)
    os.fsync(f)
    os.close(f)


def make_cold(cluster):
    hints = cluster.of("hint")
    for s in hints:
        s.stop()
    for s in hints:
        with open(os.path.join(s.directory, "catalog", "data.mdb"), "rb") as f:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        s.start()
    cluster.wait_healthy()
    # The first change needs dozens of pages that later ones share, and cannot be cut into pieces.
    with open(f"{cluster.mount(cluster.sites[0])}/first-{time.monotonic_ns()}", "w") as f:
        os.fsync(f.fileno())


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    fill(cluster, MIB)
    here, there = (cluster.mount(site) for site in cluster.sites[:2])
    scatter(here, f"{here}/scattered")
    problems = []
    for command in (["ls", "-l"], ["rm", "-rf"]):
        make_cold(cluster)
        with Bystanders(cluster, f"{' '.join(command)} of {SCATTERED} files", turn_max=TURN_MAX) as b:
            subprocess.run([*command, f"{there}/scattered"], stdout=subprocess.DEVNULL, check=True)
        problems += b.problems
    if problems:
        raise Failure("; ".join(problems))


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
