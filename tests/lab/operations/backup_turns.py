#!/usr/bin/env python3
"""The core servers of a site take turns in fetching large images of the catalog: each image reaches each site once, also
while one of its servers cannot write and another is dead.

usage: backup_turns.py BINDIR DIRECTORY
"""

import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import images
from lab.monitoring.watching import expect
from lab.posix.posix_calls import MIB, write
from cluster import Cluster, main_guard, run, wait_for

ASKS_EVERY = 5


def names(server):
    return {os.path.basename(p) for p in images(server)}


def next_image(cluster):
    """Has a new one written, and waits for it to reach each site."""
    cluster.distcloud("catalog", "save", saved := f"{cluster.root}/saved.img")
    expect(os.path.getsize(saved) > MIB, "the image is small")
    os.unlink(saved)
    name = max(names(cluster.of("hint")[0]))
    for site in cluster.sites:
        wait_for(f"{name} in {site}", lambda: takers(cluster, site, name), 120)
    return name


def takers(cluster, site, name):
    return [s for s in cluster.of("core", site) if name in names(s)]


def test(cluster):
    cluster.start()
    wait_for("all core servers", lambda: sum(s["kind"] == "core" and s["state"] == "up" for s in cluster.status()["servers"]) == 6)
    for n in range(3):
        write(path := f"{cluster.mount(cluster.sites[0])}/attributes-{n}", b"")
        for k in range(6):
            os.setxattr(path, f"user.{k}", os.urandom(65536))
    next_image(cluster)
    wait_for("everybody's first image", lambda: all(images(s) for s in cluster.of("core")))

    second = next_image(cluster)
    time.sleep(ASKS_EVERY + 1)
    had = [takers(cluster, site, second) for site in cluster.sites]
    expect([len(t) for t in had] == [1, 1], f"{second} was fetched by {had}")

    dead, stuck = (s for s in cluster.of("core", cluster.sites[0]) if s not in had[0])
    dead.kill()
    run(["mount", "--bind", "-o", "ro", f"{stuck.directory}/backups", f"{stuck.directory}/backups"])
    third = next_image(cluster)
    run(["umount", "-l", f"{stuck.directory}/backups"])
    expect(takers(cluster, cluster.sites[1], third) != had[1], "one server has had two turns in a row")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], sites=2, cores=3, hints=(1, 0), options={
        "core": {"capacity": "256MiB", "journal": "8MiB"}, "hint": {"backup_every": "60min"}})))
