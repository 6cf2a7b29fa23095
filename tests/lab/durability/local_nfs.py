#!/usr/bin/env python3
"""A real Linux client commits to a file with local durability, and its site is lost. After the takeover the server's
address leads to another site. The client is fenced although nobody else has touched its files, until it opens them again.

usage: local_nfs.py BINDIR DIRECTORY [VERSION]    (of NFS: 3, or 4.2)
"""

import contextlib
import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability import homes
from lab.nfs import nfs_client, nfs_cluster
from lab.nfs.lost_locks import LATE, NEW, OLD, begin, hear, is_refused, nfs_addresses, tell
from cluster import Failure, wait_for

LOGGED, IDLE, OUTSIDE = "vm/logged", "vm/idle", "outside"


def in_guest(address, shared, version):
    os.makedirs("/mnt/a")
    nfs_client.run(["mount", "-t", "nfs", "-o", f"vers={version}" + (",nolock" if version == "3" else ""), f"{address}:/", "/mnt/a"])
    files = {name: begin(f"/mnt/a/{name}", False) for name in (IDLE, OUTSIDE, LOGGED)}
    while not os.path.exists(f"{shared}/enough"):
        os.pwrite(files[LOGGED], OLD, 0)
        os.fdatasync(files[LOGGED])
        time.sleep(0.02)
    tell(shared, "stopped")
    hear(shared, "taken")
    for name in (LOGGED,) if version == "3" else (LOGGED, IDLE):
        if not is_refused(files[name]):
            sys.exit(f"{name}: the client goes on after the takeover")
    for name in (LOGGED, IDLE):
        with contextlib.suppress(OSError):
            os.close(files[name])
        with open(f"/mnt/a/{name}", "r+b") as f:
            if f.read(4096) != OLD:
                sys.exit(f"{name}: a refused write has arrived")
            f.write(NEW)
    os.pwrite(files[OUTSIDE], NEW, 4096)
    os.fsync(files[OUTSIDE])
    print("refused until it opens the group's files again, and goes on with the one outside")


def test(cluster):
    version = (sys.argv[3:] or ["4.2"])[0]
    shared, home, elsewhere = os.path.join(cluster.root, "shared"), cluster.sites[0], cluster.mount(cluster.sites[2])
    nfs_client.network(nfs_cluster.ADDRESS.values())
    cluster.start()
    os.makedirs(shared)
    os.mkdir(f"{cluster.mount(home)}/vm")
    for name in (LOGGED, IDLE, OUTSIDE):
        with open(f"{cluster.mount(home)}/{name}", "wb", buffering=0) as f:
            f.write(bytes(8192))
            os.fsync(f.fileno())
    cluster.wait_healthy()
    group = homes.Group(cluster, "/vm", 10)
    guest = nfs_client.Guest(cluster.root, nfs_client.in_guest(nfs_addresses(cluster)[0], shared, version))
    try:
        wait_for("the guest's file to have a log", lambda: guest.ended() or f"/{LOGGED}" in group.logs("in-use", home), 600, 0.2)
        tell(shared, "enough")
        wait_for("the guest to stop", lambda: guest.ended() or os.path.exists(f"{shared}/stopped"), 600)
        if not guest.ended():
            homes.kill(cluster.of(site=home))
            group.take_over()
            nfs_cluster.lead(*nfs_addresses(cluster))
            tell(shared, "taken")
        print(guest.wait(600))
    finally:
        guest.end()
    for name in (LOGGED, IDLE, OUTSIDE):
        with open(f"{elsewhere}/{name}", "rb") as f:
            if (data := f.read()) != OLD + NEW:
                raise Failure(f"{name} is not as the client left it, and has {data.count(LATE[:1])} refused bytes")


if __name__ == "__main__":
    nfs_client.main(test, nfs_cluster.NfsCluster, in_guest)
