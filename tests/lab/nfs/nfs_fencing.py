#!/usr/bin/env python3
"""The images of fencing.py, used by qemu-io on a real Linux client of version 4.2. Its access server dies, and the client
claims its locks at one that knows nothing of it.

usage: nfs_fencing.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults import fenced_images
from lab.nfs import nfs_client, nfs_cluster
from lab.nfs.lost_locks import hear, tell
from cluster import Failure, wait_for


def in_guest(address, shared):
    os.makedirs("/mnt/a")
    nfs_client.run(["mount", "-t", "nfs", "-o", "vers=4.2", f"{address}:/", "/mnt/a"])
    host = fenced_images.start_host(fenced_images.Qemu, "/mnt/a")
    tell(shared, "running")
    hear(shared, "back")
    fenced_images.check_host(host)
    print("fenced from what was taken, and from nothing else")


def test(cluster):
    first, second = (nfs_cluster.ADDRESS[s] for s in cluster.sites[:2])
    shared, there = os.path.join(cluster.root, "shared"), cluster.mount(cluster.sites[2])
    nfs_client.network(nfs_cluster.ADDRESS.values())
    cluster.start()
    os.makedirs(shared)
    fenced_images.make_images(there)
    guest = nfs_client.Guest(cluster.root, nfs_client.in_guest(first, shared))
    try:
        wait_for("the guest to run", lambda: guest.ended() or os.path.exists(f"{shared}/running"), 600)
        if guest.ended():
            raise Failure(f"the guest ended:\n{guest.read('out')}")
        cluster.of("access", cluster.sites[0])[0].kill()
        running = fenced_images.meanwhile(fenced_images.Qemu, there)
        nfs_cluster.lead(first, second)
        tell(shared, "back")
        print(guest.wait(600))
    finally:
        guest.end()
    fenced_images.check_others(running, there)


if __name__ == "__main__":
    nfs_client.main(test, nfs_cluster.NfsCluster, in_guest)
