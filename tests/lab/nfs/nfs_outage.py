#!/usr/bin/env python3
"""A real Linux client of version 4.2 has images open with the locks that QEMU takes, and is away for longer than its
lease. It goes on with those that nobody took, and with their locks.

usage: nfs_outage.py BINDIR DIRECTORY host|site

  host  its network drops all packets. Meanwhile another site starts a clone of its template, writes one of its images,
        and locks one without writing. It is refused these two, also after its access server was restarted
  site  its access server is cut off from the cluster, and gives up the service address that the client has mounted
"""

import mmap
import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nfs import nfs_client
from lab.nfs.floating_address import ADDRESS, AddressCluster, holder
from lab.nfs.lost_locks import LATE, LEASE, NEW, OLD, hear, is_locked, is_refused, qemu_opens, tell
from cluster import Failure, run, wait_for

TAKEN = {"host": ("written", "paused"), "site": ()}


def write(fd, data):
    os.pwrite(fd, data, 0)
    os.fsync(fd)


def in_guest(shared, how):
    os.makedirs("/mnt/a")
    nfs_client.run(["mount", "-t", "nfs", "-o", "vers=4.2", f"{ADDRESS}:/", "/mnt/a"])
    template = qemu_opens("/mnt/a/template", os.O_RDONLY | os.O_DIRECT)
    images = {name: qemu_opens(f"/mnt/a/{name}", os.O_RDWR) for name in ("own", *TAKEN[how])}
    for fd in images.values():
        write(fd, OLD)
    tell(shared, "running")
    for turn in ("back", "again"):
        hear(shared, turn)
        write(images["own"], LATE)
        os.preadv(template, [mmap.mmap(-1, 4096)], 0)
        tell(shared, f"{turn}-done")
    for name in TAKEN[how]:
        if not is_refused(images[name]):
            sys.exit(f"{name}: the client goes on with an image that another host has taken")
    print("goes on with what nobody took")


def host_away(cluster, server, at):
    run(["ip", "link", "set", "tap0", "nomaster"])
    for name in ("own", "template", *TAKEN["host"]):
        wait_for(f"the locks on {name} to be released", lambda name=name: not is_locked(f"{at}/{name}"), 4 * LEASE, 1)
    written = qemu_opens(f"{at}/written", os.O_RDWR)
    write(written, NEW)
    os.close(written)
    kept = [qemu_opens(f"{at}/template", os.O_RDONLY), qemu_opens(f"{at}/paused", os.O_RDWR)]
    run(["ip", "link", "set", "tap0", "master", "br0"])
    return kept


def site_away(cluster, server, at):
    def routes(verb):
        for site in cluster.sites:
            run([*cluster.machines[server].inside(), "ip", "route", verb, "blackhole", cluster.prefix(site)])
    routes("add")
    wait_for("the address to be given up", lambda: not holder(cluster), 60)
    time.sleep(LEASE + 5)
    routes("del")
    return []


def test(cluster):
    how = sys.argv[3]
    shared, at = os.path.join(cluster.root, "shared"), cluster.mount(cluster.sites[2])
    server, other = cluster.of("access")[:2]
    guest, kept = None, []

    def step(ask, done):
        tell(shared, ask)
        wait_for(f"the guest to say {done}", lambda: guest.ended() or os.path.exists(f"{shared}/{done}"), 600)
        if not os.path.exists(f"{shared}/{done}"):
            raise Failure(f"the guest ended:\n{guest.read('out')}")

    try:
        cluster.make_network()
        cluster.start()
        other.stop(60)
        wait_for("the first server to have the address", lambda: holder(cluster) == server, 60)
        os.makedirs(shared)
        for name in ("own", "template", *TAKEN[how]):
            with open(f"{at}/{name}", "wb") as f:
                f.write(bytes(4096))
        guest = nfs_client.Guest(cluster.root, nfs_client.in_guest(shared, how))
        step("start", "running")
        kept = {"host": host_away, "site": site_away}[how](cluster, server, at)
        step("back", "back-done")
        if not is_locked(f"{at}/own"):
            raise Failure("the client writes an image that is not locked")
        server.stop(60)
        server.start()
        step("again", "again-done")
        print(guest.wait(600))
    finally:
        for fd in kept:
            os.close(fd)
        if guest:
            guest.end()
        for m in cluster.machines.values():
            m.holder.kill()
    for name, data in zip(("own", *TAKEN[how]), (LATE, NEW, OLD)):
        with open(f"{at}/{name}", "rb") as f:
            if f.read() != data:
                raise Failure(f"{name} is not as the last one who had it left it")


if __name__ == "__main__":
    nfs_client.main(test, AddressCluster, in_guest)
