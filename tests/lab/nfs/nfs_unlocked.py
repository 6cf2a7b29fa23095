#!/usr/bin/env python3
"""Trap A9 without locks, on a real Linux client of version 4.2. It has files open for writing, and other users of it
read some of them. First its access server stands still for longer than its session; then the client is without network
for longer than its lease; then the server dies, and the client claims its opens at another one. Each time the writers lose
the files that another site has taken. A reader with a lock loses only the one that was written, and one without goes on.

usage: nfs_unlocked.py BINDIR DIRECTORY
"""

import fcntl
import os
import signal
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.fenced_images import LATE, NEW, OLD, Locks
from lab.nfs import nfs_client, nfs_cluster
from lab.nfs.lost_locks import LEASE, hear, is_locked, tell
from cluster import Failure, run, wait_for

ROUNDS = ("stops", "unplugged", "dies")
TAKEN = {turn: ("written", "made", "locked") for turn in ROUNDS}
TAKEN["dies"] += ("read-by-writer",)
KEPT = {"stops": ("looked-at",), "unplugged": ("looked-at",), "dies": ("looked-at", "shared")}
# Prints the first byte of a file for each line that it gets, past the page cache.
READER = """import fcntl, os, sys
locks = sys.argv[2] == "locks"
os.setuid(1000 + locks)
fd = os.open(sys.argv[1], os.O_RDONLY | os.O_DIRECT)
if locks:
    fcntl.lockf(fd, fcntl.LOCK_SH, 1, 201)
for line in sys.stdin:
    try:
        print(os.fstat(fd).st_size and os.pread(fd, 4096, 0)[0], flush=True)
    except OSError:
        print(-1, flush=True)
"""


class Unlocked(Locks):
    def __init__(self, path):
        self.fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_DIRECT)


def first_byte(reader):
    print(file=reader.stdin, flush=True)
    return int(reader.stdout.readline() or -1)


def start_reader(path, how):
    return subprocess.Popen([sys.executable, "-c", READER, path, how], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            text=True)


def host_round(at, turn, shared):
    reader = start_reader(f"{at}/written", "plain")
    keeps, loses = start_reader(f"{at}/locked", "locks"), start_reader(f"{at}/written", "locks")
    host = {name: Unlocked(f"{at}/{name}") for name in (*KEPT[turn], *TAKEN[turn]) if name != "made"}
    if any(first_byte(r) != OLD for r in (reader, keeps, loses)) or not all(m.write(OLD) for m in host.values()):
        raise Failure("the host cannot use its files")
    tell(shared, f"{turn}-wrote")
    hear(shared, f"{turn}-again")
    host["made"] = Unlocked(f"{at}/made")
    if not all(m.write(OLD) for m in host.values()):
        raise Failure("the host cannot write again")
    tell(shared, f"{turn}-running")
    hear(shared, f"{turn}-back")
    for name, m in host.items():
        for goes_on in (m.write(LATE), m.read()):
            if goes_on == (name in TAKEN[turn]):
                raise Failure(f"{turn}: {name}: the old host {'goes on' if goes_on else 'is fenced'}")
    if first_byte(reader) != NEW:
        raise Failure(f"{turn}: the reader is fenced with the writer")
    if first_byte(keeps) != OLD:
        raise Failure(f"{turn}: the reader with a lock is fenced with the writer")
    if first_byte(loses) != -1:
        raise Failure(f"{turn}: the reader with a lock goes on with a file that was written")
    tell(shared, f"{turn}-checked")
    hear(shared, f"{turn}-end")
    for m in host.values():
        m.end()
    again = Unlocked(f"{at}/written")
    if not again.write(NEW):
        raise Failure(f"{turn}: a program that opens the file again is refused")
    again.end()
    for r in (reader, keeps, loses):
        r.communicate()


def in_guest(address, shared):
    os.makedirs("/mnt/a")
    nfs_client.run(["mount", "-t", "nfs", "-o", "vers=4.2", f"{address}:/", "/mnt/a"])
    for turn in ROUNDS:
        host_round(f"/mnt/a/{turn}", turn, shared)
    print("fenced from what was taken, and from nothing else")


def put(path, byte, mode="r+b"):
    with open(path, mode, buffering=0) as f:
        f.write(bytes([byte]) * 4096)
        os.fsync(f.fileno())


def meanwhile(at):
    """Returns the file of a machine that has started paused."""
    for name in ("written", "made", "shared"):
        put(f"{at}/{name}", NEW)
    for name, mode in (("looked-at", "rb"), ("read-by-writer", "r+b")):
        with open(f"{at}/{name}", mode) as f:
            f.read()
    paused = open(f"{at}/locked", "r+b")
    fcntl.lockf(paused, fcntl.LOCK_SH, 1, 100)
    return paused


def test(cluster):
    first, second = (nfs_cluster.ADDRESS[s] for s in cluster.sites[:2])
    shared, there = os.path.join(cluster.root, "shared"), cluster.mount(cluster.sites[2])
    server = cluster.of("access", cluster.sites[0])[0]
    neighbour = [nfs_client.GUEST, "dev", "tap0"]

    def await_guest(word):
        wait_for(f"the guest to say {word}", lambda: guest.ended() or os.path.exists(f"{shared}/{word}"), 600)
        if not os.path.exists(f"{shared}/{word}"):
            raise Failure(f"the guest ended:\n{guest.read('out')}")

    nfs_client.network(nfs_cluster.ADDRESS.values())
    cluster.start()
    os.makedirs(shared)
    for turn in ROUNDS:
        os.mkdir(f"{there}/{turn}")
        for name in ("written", "read-by-writer", "looked-at", "shared", "locked"):
            put(f"{there}/{turn}/{name}", OLD, "wb")
    guest = nfs_client.Guest(cluster.root, nfs_client.in_guest(first, shared))
    try:
        for turn in ROUNDS:
            await_guest(f"{turn}-wrote")
            put(f"{there}/{turn}/shared", NEW)
            tell(shared, f"{turn}-again")
            await_guest(f"{turn}-running")
            if turn == "stops":
                server.signal(signal.SIGSTOP)
                try:
                    paused = meanwhile(f"{there}/{turn}")
                finally:
                    server.signal(signal.SIGCONT)
            elif turn == "unplugged":
                run(["ip", "neigh", "replace", *neighbour, "lladdr", "02:00:00:00:00:99", "nud", "permanent"])   # nobody's
                wait_for("the client's lease to expire", lambda: not is_locked(f"{there}/{turn}/locked"), 3 * LEASE)
                paused = meanwhile(f"{there}/{turn}")
                run(["ip", "neigh", "del", *neighbour])
            else:
                server.kill()
                paused = meanwhile(f"{there}/{turn}")
                nfs_cluster.lead(first, second)
            tell(shared, f"{turn}-back")
            await_guest(f"{turn}-checked")
            paused.close()
            if not is_locked(f"{there}/{turn}/locked"):
                raise Failure(f"{turn}: the reader goes on without its lock")
            tell(shared, f"{turn}-end")
        print(guest.wait(600))
    finally:
        guest.end()
    for path in (f"{there}/{turn}/{name}" for turn in ROUNDS for name in ("written", "made")):
        with open(path, "rb") as f:
            if f.read(4096) != bytes([NEW]) * 4096:
                raise Failure(f"the old host has written {path}")


if __name__ == "__main__":
    nfs_client.main(test, nfs_cluster.NfsCluster, in_guest)
