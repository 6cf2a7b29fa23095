#!/usr/bin/env python3
"""Trap A9 without locks, on a real Linux client of version 4.2. It has files open for writing, and another user of it
reads one of them. First its access server stands still for longer than its session; then that server dies, and the
client claims its opens at another one. Each time it loses the files that another site has taken, and the reader goes on.

usage: nfs_unlocked.py BINDIR DIRECTORY
"""

import os
import signal
import subprocess
import sys

import lab_paths  # noqa: F401
import nfs
import nfs_client
from cluster import Failure, wait_for
from fencing import LATE, NEW, OLD, Locks
from nfs_ghost import hear, tell

ROUNDS = ("stops", "dies")
TAKEN = {"stops": ("written", "made"), "dies": ("written", "made", "read-by-writer")}
KEPT = {"stops": ("looked-at",), "dies": ("looked-at", "shared")}
# Prints the first byte of a file for each line that it gets, past the page cache.
READER = """import os, sys
os.setuid(1000)
fd = os.open(sys.argv[1], os.O_RDONLY | os.O_DIRECT)
for line in sys.stdin:
    print(os.fstat(fd).st_size and os.pread(fd, 4096, 0)[0], flush=True)
"""


class Unlocked(Locks):
    def __init__(self, path):
        self.fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_DIRECT)


def first_byte(reader):
    print(file=reader.stdin, flush=True)
    return int(reader.stdout.readline() or -1)


def host_round(at, turn, shared):
    reader = subprocess.Popen([sys.executable, "-c", READER, f"{at}/written"], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True)
    host = {name: Unlocked(f"{at}/{name}") for name in (*KEPT[turn], *TAKEN[turn]) if name != "made"}
    if first_byte(reader) != OLD or not all(m.write(OLD) for m in host.values()):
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
    for m in host.values():
        m.end()
    again = Unlocked(f"{at}/written")
    if not again.write(NEW):
        raise Failure(f"{turn}: a program that opens the file again is refused")
    again.end()
    reader.communicate()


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
    for name in ("written", "made", "shared"):
        put(f"{at}/{name}", NEW)
    for name, mode in (("looked-at", "rb"), ("read-by-writer", "r+b")):
        with open(f"{at}/{name}", mode) as f:
            f.read()


def test(cluster):
    first, second = (nfs.ADDRESS[s] for s in cluster.sites[:2])
    shared, there = os.path.join(cluster.root, "shared"), cluster.mount(cluster.sites[2])
    server = cluster.of("access", cluster.sites[0])[0]

    def await_guest(word):
        wait_for(f"the guest to say {word}", lambda: guest.ended() or os.path.exists(f"{shared}/{word}"), 600)
        if not os.path.exists(f"{shared}/{word}"):
            raise Failure(f"the guest ended:\n{guest.read('out')}")

    nfs_client.network(nfs.ADDRESS.values())
    cluster.start()
    os.makedirs(shared)
    for turn in ROUNDS:
        os.mkdir(f"{there}/{turn}")
        for name in ("written", "read-by-writer", "looked-at", "shared"):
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
                    meanwhile(f"{there}/{turn}")
                finally:
                    server.signal(signal.SIGCONT)
            else:
                server.kill()
                meanwhile(f"{there}/{turn}")
                nfs.lead(first, second)
            tell(shared, f"{turn}-back")
        print(guest.wait(600))
    finally:
        guest.end()
    for path in (f"{there}/{turn}/{name}" for turn in ROUNDS for name in ("written", "made")):
        with open(path, "rb") as f:
            if f.read(4096) != bytes([NEW]) * 4096:
                raise Failure(f"the old host has written {path}")


if __name__ == "__main__":
    nfs_client.main(test, nfs.NfsCluster, in_guest)
