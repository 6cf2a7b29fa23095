"""A file of very many blocks whose writer dies, and how long others wait to open it."""

import os
import signal
import threading
import time

from cluster import Failure
from pauses import Pauses

BLOCKS = int(os.environ.get("BLOCKS", "1000000"))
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
