#!/usr/bin/env python3
"""The service address moves to a second access server and back to the first, which was never restarted. A real Linux
client of version 4.2 has the images of fencing.py open, and writes them through both servers. During the second move
the first server's mount uses them. The client loses those that were taken, and keeps the others.

usage: nfs_moved_back.py BINDIR DIRECTORY [soon]    (before the client's lease at the first server has expired)
"""

import os
import signal
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults import fenced_images
from lab.nfs import nfs_client
from lab.nfs.floating_address import ADDRESS, AddressCluster, holder
from lab.nfs.lost_locks import LEASE, hear, is_locked, tell
from cluster import Failure, run, wait_for


def in_guest(shared):
    os.makedirs("/mnt/a")
    nfs_client.run(["mount", "-t", "nfs", "-o", "vers=4.2", f"{ADDRESS}:/", "/mnt/a"])
    host = fenced_images.start_host(fenced_images.Locks, "/mnt/a")
    tell(shared, "running")
    for turn in ("moved", "again"):
        hear(shared, turn)
        for name, m in host.items():
            if name not in fenced_images.TEMPLATES and not m.write(fenced_images.OLD):
                sys.exit(f"{name}: lost in the first move")
        tell(shared, f"{turn}-done")
    hear(shared, "back")
    host["looked-at"].write(fenced_images.OLD)
    tell(shared, "back-done")
    hear(shared, "end")
    for name in fenced_images.TEMPLATES:    # Linux reads cached pages for as long as it trusts the attributes
        os.posix_fadvise(host[name].fd, 0, 0, os.POSIX_FADV_DONTNEED)
    fenced_images.check_host(host)
    print("fenced from what was taken, and from nothing else")


def test(cluster):
    shared, at = os.path.join(cluster.root, "shared"), cluster.mount(cluster.sites[0])
    first, second = cluster.of("access")[:2]
    guest = None

    def step(ask, done):
        tell(shared, ask)
        wait_for(f"the guest to say {done}", lambda: guest.ended() or os.path.exists(f"{shared}/{done}"), 600)
        if not os.path.exists(f"{shared}/{done}"):
            raise Failure(f"the guest ended:\n{guest.read('out')}")

    def move(old, new):
        old.signal(signal.SIGSTOP)
        wait_for(f"{new} to have the address", lambda: holder(cluster) == new, 60)

    try:
        cluster.make_network()
        run(["ip", "link", "set", "br0", "address", "02:00:00:00:00:01"])    # else it may change when tap0 leaves
        cluster.start()
        second.stop(60)
        wait_for("the first server to have the address", lambda: holder(cluster) == first, 60)
        second.start()
        os.makedirs(shared)
        fenced_images.make_images(at)
        guest = nfs_client.Guest(cluster.root, nfs_client.in_guest(shared))
        step("start", "running")
        move(first, second)
        step("moved", "moved-done")
        first.signal(signal.SIGCONT)
        time.sleep(1 if sys.argv[3:] == ["soon"] else LEASE + 5)
        step("again", "again-done")
        run(["ip", "link", "set", "tap0", "nomaster"])
        move(second, first)
        running = fenced_images.meanwhile(fenced_images.Locks, at)
        run(["ip", "link", "set", "tap0", "master", "br0"])
        step("back", "back-done")
        if not is_locked(f"{at}/looked-at"):
            raise Failure("the client has lost its locks on an image that nobody took")
        tell(shared, "end")
        print(guest.wait(600))
    finally:
        for s in (first, second):
            s.signal(signal.SIGCONT)
        if guest:
            guest.end()
        for m in cluster.machines.values():
            m.holder.kill()
    fenced_images.check_others(running, at)


if __name__ == "__main__":
    nfs_client.main(test, AddressCluster, in_guest)
