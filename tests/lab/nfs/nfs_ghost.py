#!/usr/bin/env python3
"""A real Linux client that has lost a file learns it, and does not write over what others have made of it.

usage: nfs_ghost.py BINDIR DIRECTORY [VERSION]    (of NFS: 3, or 4.2)

  cut     its access server is cut off while it writes
  locked  with version 4: its server dies, and a program in another site locks the file for a moment
  away    with version 3: it is cut off itself, and comes back to a server that knew nothing of it
"""

import fcntl
import os
import signal
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nfs import nfs_client, nfs_cluster
from lab.nfs.lost_locks import LATE, NEW, begin, hear, is_refused, nfs_addresses, tell
from cluster import Failure, Server, run, wait_for

STAGES = {"3": ("cut", "away"), "4.2": ("cut", "locked")}


# --- in the guest ---

def in_guest(first, shared, version):
    os.makedirs("/mnt/a")
    nfs_client.run(["mount", "-t", "nfs", "-o", f"vers={version}" + (",nolock" if version == "3" else ""), f"{first}:/", "/mnt/a"])
    own = begin("/mnt/a/own", False)
    for name in STAGES[version]:
        fd = begin(f"/mnt/a/{name}", name == "locked")
        tell(shared, f"{name}-written")
        hear(shared, f"{name}-taken")
        if not is_refused(fd):
            sys.exit(f"{name}: the client goes on with a file that it has lost")
        try:
            os.close(fd)
        except OSError:
            pass
        with open(f"/mnt/a/{name}", "r+b") as f:
            if f.read(4096) != NEW:
                sys.exit(f"{name}: what others have written is gone")
            f.seek(4096)
            f.write(LATE)
    os.pwrite(own, NEW + LATE, 0)
    os.fsync(own)
    print("refused until it opens the files again, and goes on with the one that nobody took")


# --- outside ---

def take(path):
    """As a program that was started elsewhere, and has ended."""
    with open(path, "r+b", buffering=0) as f:
        fcntl.lockf(f, fcntl.LOCK_EX)
        f.write(NEW)
        os.fsync(f.fileno())


def cut(cluster, server, path):
    """Nobody hears of the server, as behind a broken link."""
    server.signal(signal.SIGSTOP)
    take(path)
    server.signal(signal.SIGCONT)
    time.sleep(1)


def locked(cluster, server, path):
    server.kill()
    take(path)
    nfs_cluster.lead(*nfs_addresses(cluster))


def away(cluster, server, path):
    """Another server has the address when the client is back."""
    neighbour = [nfs_client.GUEST, "dev", "tap0"]
    run(["ip", "neigh", "replace", *neighbour, "lladdr", "02:00:00:00:00:99", "nud", "permanent"])   # nobody's
    wait_for("the client to be missed", lambda: " nfs.cut_off: " in server.log_tail(1000), 60)
    take(path)
    server.kill()
    third = Server(cluster, server.site, "access", 2)
    third.id, third.address = server.id - 2, server.address
    cluster.servers.append(third)
    third.write_config()
    third.start()
    run(["ip", "neigh", "del", *neighbour])


def test(cluster):
    first = nfs_addresses(cluster)[0]
    version = (sys.argv[3:] or ["4.2"])[0]
    stages = {"cut": cut, "locked": locked, "away": away}
    server = cluster.of("access", cluster.sites[0])[0]
    shared = os.path.join(cluster.root, "shared")
    elsewhere = cluster.mount(cluster.sites[2])
    nfs_client.network(nfs_cluster.ADDRESS.values())
    cluster.start()
    os.makedirs(shared)
    for name in ("own", *STAGES[version]):
        with open(f"{elsewhere}/{name}", "wb") as f:
            f.write(bytes(8192))
    guest = nfs_client.Guest(cluster.root, nfs_client.in_guest(first, shared, version))
    try:
        for name in STAGES[version]:
            wait_for(f"the guest to write {name}", lambda name=name: guest.ended() or os.path.exists(f"{shared}/{name}-written"), 600)
            if guest.ended():
                break
            stages[name](cluster, server, f"{elsewhere}/{name}")
            tell(shared, f"{name}-taken")
        print(guest.wait(600))
    finally:
        guest.end()
    for name in ("own", *STAGES[version]):
        with open(f"{elsewhere}/{name}", "rb") as f:
            if f.read() != NEW + LATE:
                raise Failure(f"{name} is not as the last ones who had it left it")


if __name__ == "__main__":
    nfs_client.main(test, nfs_cluster.NfsCluster, in_guest)
