#!/usr/bin/env python3
"""A file of very many blocks whose writer dies: only the few blocks that it was writing are recovered.

A page lies in each of BLOCKS blocks (default 1,000,000), and ten of them are being written when the access
server is killed. A small file that it was writing too shows when its session has ended. The large one must be
open in another site at most SECONDS (default 1) later. Pauses of the machine itself are not counted. With
SLOW=3 the access server there runs for a third of the time, as on a slow or busy machine.

usage: large_file.py BINDIR DIRECTORY
"""

import os
import signal
import sys
import threading
import time

import lab_paths  # noqa: F401
from cluster import Cluster, Failure, main_guard
from pauses import Pauses

BLOCKS = int(os.environ.get("BLOCKS", "1000000"))
SECONDS = float(os.environ.get("SECONDS", "1"))
SLOW = int(os.environ.get("SLOW", "1"))
TURN = 0.01  # seconds that it runs at a time
BLOCK = 4 << 20
WRITTEN = 10
PAGE = 4096


def fill(path, first=0, last=None):
    """Writes a page to each block from `first` to before `last`."""
    since = time.monotonic()
    page = b"x" * PAGE
    f = os.open(path, os.O_CREAT | os.O_RDWR, 0o644)
    blocks = range(first, last or BLOCKS)
    for i in blocks:
        os.pwrite(f, page, i * BLOCK)
    os.fsync(f)
    print(f"{len(blocks)} blocks written in {time.monotonic() - since:.1f} s", flush=True)
    return f


class Writer(threading.Thread):
    """Writes to a few blocks, the last not among them, and syncs, until its server is gone."""

    def __init__(self, f):
        super().__init__(daemon=True)
        self.f, self.round, self.synced = f, 0, 0

    def run(self):
        try:
            while True:
                self.round += 1
                for i in written():
                    os.pwrite(self.f, b"%20d" % self.round, i * BLOCK)
                os.fsync(self.f)
                self.synced = self.round
        except OSError:
            pass


def written():
    return [i * BLOCKS // WRITTEN for i in range(WRITTEN)]


class Opener(threading.Thread):
    """Opens a file and reads from it; remembers when that was done."""

    def __init__(self, path):
        super().__init__(daemon=True)
        self.path, self.file, self.done, self.error = path, None, 0.0, None
        self.start()

    def run(self):
        try:
            self.file = os.open(self.path, os.O_RDWR)
            os.pread(self.file, PAGE, 0)
            self.done = time.monotonic()
        except OSError as e:
            self.error = e

    def wait(self, seconds):
        self.join(seconds)
        if self.error or not self.done:
            raise Failure(f"{self.path} cannot be read: {self.error or f'not within {seconds} s'}")
        return self.done


class Slowed(threading.Thread):
    """Lets a process run for one turn of SLOW."""

    def __init__(self, pid):
        super().__init__(daemon=True)
        self.pid, self.ends = pid, False
        if SLOW > 1:
            self.start()

    def run(self):
        while not self.ends:
            os.kill(self.pid, signal.SIGSTOP)
            time.sleep(TURN * (SLOW - 1))
            os.kill(self.pid, signal.SIGCONT)
            time.sleep(TURN)

    def end(self):
        self.ends = True
        if SLOW > 1:
            self.join()


def check_data(f, writer):
    for i in written():
        at = int(os.pread(f, 20, i * BLOCK))
        if not writer.synced <= at <= writer.round:
            raise Failure(f"block {i} is of round {at}; {writer.synced} was synced")
    for i in range(1, BLOCKS, BLOCKS // 100):
        if i not in written() and os.pread(f, PAGE, i * BLOCK) != b"x" * PAGE:
            raise Failure(f"block {i} has changed")


def die_and_open(cluster, large, home, other):
    """The access server of `home`, where the file is written, dies; `other` opens it. How many seconds later than a
    small file. `large`: a descriptor of it in `home`."""
    stored = os.fstat(large).st_blocks
    small = os.open(f"{cluster.mount(home)}/small", os.O_CREAT | os.O_RDWR, 0o644)
    writer = Writer(large)
    writer.start()
    time.sleep(5)
    os.pwrite(small, b"small", 0)
    os.fsync(small)
    server, = cluster.of("access", home)
    opening, = cluster.of("access", other)
    slowed = Slowed(opening.pid())
    pauses = Pauses(cluster.root)
    server.kill()
    openers = [Opener(f"{cluster.mount(other)}/{name}") for name in ("small", "large")]
    ended, opened = (o.wait(600) for o in openers)
    slowed.end()
    took = opened - ended - pauses.between(ended, opened)
    print(f"{BLOCKS} blocks: open {took:.2f} s after a small file", flush=True)
    check_data(openers[1].file, writer)
    if os.fstat(openers[1].file).st_blocks != stored:
        raise Failure(f"st_blocks is {os.fstat(openers[1].file).st_blocks}, it was {stored}")
    return took


def test(cluster):
    cluster.start()
    home, other = cluster.sites[:2]
    large = fill(f"{cluster.mount(home)}/large")
    cluster.wait_healthy(600)
    if die_and_open(cluster, large, home, other) > SECONDS:
        raise Failure(f"that is more than {SECONDS:g} s")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
