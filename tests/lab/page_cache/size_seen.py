#!/usr/bin/env python3
"""A file grows in one site and is read in another as it does (P3): read(2) never meets an end of file below what was
acknowledged before it began.

The kernel keeps a size of its own and goes by it. It asks for the attributes, but takes no size from an answer
if it was told meanwhile to forget what it knows of the file, as each change of hands of a lease has it
told. So besides the reads themselves the kernel's size is looked at behind each fstat(2), which is where it shows
most often: that size must be what fstat(2) was told.

The sites are 10 ms apart: where an answer takes no time, no invalidation comes before it. Then they are 30 ms apart,
what was acknowledged last is read at the pace at which a lease changes hands, and the site of the catalog's leader is
cut off meanwhile: questions wait until there is another one, leases run out, and the kernel is told to forget what was
read under them.

usage: size_seen.py BINDIR DIRECTORY
"""

import ctypes
import mmap
import os
import shutil
import signal
import struct
import sys
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from cluster import Failure, wait_for
from drill import guard, net, netns, topology
from drill.servers import NetCluster
from workload import PAGE

TOPOLOGIES = folders.TOPOLOGIES
FILES = 6           # grow at the same time
PAGES = 60
CUT_PAGES = 80      # most of them after the cut
CUTS = 2
PACE = 0.02         # the next page comes while others ask for the size: questions and recalls meet on their way
LEADERLESS = 1.2    # seconds at least without a leader: shared leases are good for 0.8
AT_EMPTY_PATH, AT_STATX_DONT_SYNC, STATX_SIZE, SIZE_AT = 0x1000, 0x4000, 0x200, 40
LIBC = ctypes.CDLL(None, use_errno=True)


def kernel_size(fd):
    """The size that the kernel goes by; nobody is asked for it."""
    answer = ctypes.create_string_buffer(256)
    if LIBC.statx(fd, b"", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, answer) != 0:
        raise OSError(ctypes.get_errno(), "statx")
    return struct.unpack_from("=Q", answer, SIZE_AT)[0]


class Growing:
    """One file: a thread appends to it in one site and syncs each page, another reads it in the other site."""

    def __init__(self, there, here, name, flags):
        self.there, self.here, self.flags = f"{there}/{name}", f"{here}/{name}", flags
        self.acknowledged = self.reads = self.early = self.older = 0
        self.pages = PAGES
        self.error = None
        self.threads = [threading.Thread(target=self.guarded, args=(what,)) for what in (self.grow, self.follow)]

    def guarded(self, what):
        try:
            what()
        except Exception as e:  # shown by whoever joins
            self.error = e

    def grow(self):
        fd = os.open(self.there, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
        for page in range(self.pages):
            if os.pwrite(fd, bytes([page % 255 + 1]) * PAGE, page * PAGE) != PAGE:
                raise Failure("a part was written")
            os.fsync(fd)
            self.acknowledged = page + 1
        os.close(fd)

    def follow(self):
        wait_for(f"{self.there} to have some pages", lambda: self.acknowledged > 5, 30, 0.001)
        fd = os.open(self.here, os.O_RDONLY | self.flags)
        buffer, page = mmap.mmap(-1, PAGE), 0
        end = time.monotonic() + 600
        while page < self.pages:
            there = self.acknowledged
            n = os.preadv(fd, [buffer], page * PAGE)
            self.reads += 1
            self.early += n < PAGE and page < there
            told = os.fstat(fd).st_size
            self.older += kernel_size(fd) < told
            page += n == PAGE
            if time.monotonic() > end:
                raise Failure(f"{self.here}: at page {page} of {self.pages} after ten minutes")
        os.close(fd)


class Newest(Growing):
    """What was acknowledged last is read, over and over."""

    def follow(self):
        wait_for(f"{self.there} to have some pages", lambda: self.acknowledged > 5, 30, 0.001)
        fd = os.open(self.here, os.O_RDONLY)
        buffer = mmap.mmap(-1, PAGE)
        while self.acknowledged < self.pages and self.threads[0].is_alive():
            time.sleep(PACE)
            newest = self.acknowledged - 1
            n = os.preadv(fd, [buffer], newest * PAGE)
            self.reads += 1
            self.early += n < PAGE or buffer[0] != newest % 255 + 1
        os.close(fd)


def run(files):
    threads = [t for f in files for t in f.threads]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    for f in files:
        if f.error:
            raise f.error


def grow_and_follow(there, here, what, flags):
    files = [Growing(there, here, f"{what}-{i}", flags) for i in range(FILES)]
    run(files)
    reads, early, older = (sum(getattr(f, k) for f in files) for k in ("reads", "early", "older"))
    print(f"{what}: {reads} reads, {early} ended below what was acknowledged; the kernel went by an older "
          f"size than it was told {older} times", flush=True)
    if early or older:
        raise Failure("a site goes by an older size of a file that grows in another one")


def links(network, router, state):
    netns.batch([f"link set dev {name} {state}" for name in network.interfaces(router)],
                network.namespace(router))


def without_leader(n, cluster, number):
    """The leader's site is cut off until another leads, which takes its time, while files grow in the two others."""
    leader = wait_for("a leader", cluster.leader)
    there, here = (cluster.mount(site) for site in cluster.sites if site != leader.site)
    files = [Newest(there, here, f"cut-{number}-{i}", 0) for i in range(FILES)]
    for f in files:
        f.pages = CUT_PAGES
    router = n.topology.sites[leader.site].router

    def cut():
        wait_for("files to grow", lambda: files[0].acknowledged > 10, 30, 0.001)
        others = [s for s in cluster.of("hint") if s.site != leader.site]
        links(n, router, "down")
        try:
            for s in others:
                s.signal(signal.SIGSTOP)
            time.sleep(LEADERLESS)
            for s in others:
                s.signal(signal.SIGCONT)
            wait_for("files to grow on", lambda: files[0].acknowledged == CUT_PAGES, 600, 0.01)
        finally:
            links(n, router, "up")

    cutter = threading.Thread(target=cut)
    cutter.start()
    run(files)
    cutter.join()
    n.wait_converged(60)
    cluster.wait_healthy()
    early = sum(f.early for f in files)
    print(f"leader away, {number}: {sum(f.reads for f in files)} reads, {early} ended below what was acknowledged",
          flush=True)
    return early


def near(n, cluster):
    there, here = (cluster.mount(site) for site in cluster.sites[:2])
    grow_and_follow(there, here, "buffered", 0)
    grow_and_follow(there, here, "O_DIRECT", os.O_DIRECT)


def far(n, cluster):
    if sum(without_leader(n, cluster, i) for i in range(CUTS)):
        raise Failure("a site goes by an older size of a file that grows in another one")


def test(bindir, root):
    for what, file in (near, "triangle.conf"), (far, "triangle-30ms.conf"):
        with net.Network(topology.load(os.path.join(TOPOLOGIES, file)), os.path.join(root, "net"), bindir) as n:
            n.wait_converged(60)
            cluster = NetCluster(n)
            try:
                cluster.start(60)
                what(n, cluster)
            finally:
                cluster.remove()
            # Not after a failure: its logs may tell why.
            shutil.rmtree(os.path.join(root, "net"), ignore_errors=True)


if __name__ == "__main__":
    sys.exit(guard.main(test))
