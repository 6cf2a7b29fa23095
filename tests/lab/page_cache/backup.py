#!/usr/bin/env python3
"""An image is backed up in one site while its guest commits in another. Each backup has every byte of it, and every
commit that ended before it began (P3). The lease stays with the guest, and the kernel of the backup's site keeps no
page, whether the backup goes to the datastore or elsewhere. Once the guest has ended, the image is cached there.

usage: backup.py BINDIR DIRECTORY
"""

import ctypes
import json
import mmap
import os
import random
import shutil
import struct
import sys
import threading

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, main_guard, run, wait_for
from workload import PAGE

MIB = 1 << 20
HOLE = range(12 * MIB, 20 * MIB)
SIZE = 24 * MIB + 1000
HOT = (0, 5 * MIB + PAGE, 24 * MIB - PAGE)      # the guest writes these pages in turns
LIBC = ctypes.CDLL(None, use_errno=True)


def page_of(commit):
    return struct.pack("<Q", commit) * (PAGE // 8)


class Guest(threading.Thread):
    def __init__(self, path):
        super().__init__(daemon=True)
        self.image = bytearray(random.Random(1).randbytes(SIZE))
        self.image[HOLE.start:HOLE.stop] = bytes(len(HOLE))
        self.fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
        os.pwrite(self.fd, self.image[:HOLE.start], 0)
        os.pwrite(self.fd, self.image[HOLE.stop:], HOLE.stop)
        self.done, self.commits, self.ends = {}, 0, threading.Event()
        for _ in HOT:
            self.commit()
        self.start()

    def commit(self):
        self.commits += 1
        at = HOT[self.commits % len(HOT)]
        os.pwrite(self.fd, page_of(self.commits), at)
        os.fdatasync(self.fd)
        self.done[at] = self.commits

    def run(self):
        while not self.ends.wait(0.001):
            self.commit()
        os.close(self.fd)

    def judge(self, what, read, off=0, length=SIZE):
        """read() gives that part of the image."""
        before = dict(self.done)
        got, expected = read(), self.image[off:off + length]
        for at in (at for at in HOT if off <= at < off + length and len(got) == len(expected)):
            commit, = struct.unpack_from("<Q", got, at - off)
            if not before[at] <= commit <= self.commits:
                raise Failure(f"{what}: commit {commit} at {at}, but {before[at]} had ended there")
            expected[at - off:at - off + PAGE] = page_of(commit)
        if got != expected:
            raise Failure(f"{what}: {len(got)} bytes that are not those of the image")


class Cache:
    """Tells which pages the kernel has. It touches none, and asks the access server nothing."""

    def __init__(self, fd):
        self.mapping = mmap.mmap(fd, SIZE, access=mmap.ACCESS_COPY)

    def bytes(self):
        pages = ctypes.create_string_buffer(-(-SIZE // mmap.PAGESIZE))
        if LIBC.mincore(ctypes.byref(ctypes.c_char.from_buffer(self.mapping)), ctypes.c_size_t(SIZE), pages):
            raise OSError(ctypes.get_errno(), "mincore")
        return sum(byte & 1 for byte in pages.raw) * mmap.PAGESIZE


def readers(path, copy):
    programs = [["dd", f"if={path}", f"of={copy}", *words] for words in
                (["bs=128K"], ["bs=16M"], ["bs=1000000"], ["bs=4M", "iflag=direct"])]
    programs.append(["cp", "--sparse=auto", path, copy])
    if shutil.which("qemu-img"):
        programs.append(["qemu-img", "convert", "-U", "-f", "raw", "-O", "raw", path, copy])
    return programs


def copiers(path, copy):
    """Within a filesystem they call copy_file_range(). So does plain cp, for an image without holes."""
    return [["cp", "--sparse=never", path, copy], ["sh", "-c", 'cat "$0" >"$1"', path, copy]]


def by_programs(cluster, guest, programs, copy):
    for argv in programs:
        def read(argv=argv):
            run(argv)
            with open(copy, "rb") as f:
                return f.read(SIZE if argv[0] == "qemu-img" else -1)    # that fills its last sector
        epoch = epoch_of(cluster)
        guest.judge(" ".join(argv), read)
        if epoch_of(cluster) != epoch:
            raise Failure(f"{' '.join(argv)}: the guest had to take its lease back")


def by_ranges(guest, fd, copy, cache):
    """Each copy_file_range() has the commits before it, and no page of the image enters the cache."""
    wait_for("the kernel to drop what was read", lambda: cache.bytes() == 0, 10)
    to = os.open(copy, os.O_RDWR | os.O_CREAT, 0o644)
    for off in HOT * 10:
        guest.judge("copy_file_range", lambda off=off: os.pread(to, os.copy_file_range(fd, to, PAGE, off, 0), 0), off, PAGE)
        if cached := cache.bytes():
            raise Failure(f"copy_file_range left {cached} bytes in the cache")
    os.close(to)


def by_threads(guest, fd):
    """They meet in the page cache."""
    errors = []

    def work(off):
        try:
            for _ in range(25):
                guest.judge("threads", lambda: os.pread(fd, 2 * MIB, off), off, 2 * MIB)
        except (Failure, OSError) as e:
            errors.append(e)

    threads = [threading.Thread(target=work, args=(off,)) for off in (0, 0, 4 * MIB + 100, 23 * MIB)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    if errors:
        raise errors[0]


def epoch_of(cluster):
    return json.loads(cluster.distcloud("file", "show", "/image", "--json"))["epoch"]


def test(cluster):
    cluster.start()
    there, here = (cluster.mount(site) + "/image" for site in cluster.sites[:2])
    guest = Guest(there)
    epoch = epoch_of(cluster)
    outside = os.path.join(cluster.root, "copy")
    by_programs(cluster, guest, readers(here, outside), outside)
    by_programs(cluster, guest, copiers(here, here + ".copy"), cluster.mount(cluster.sites[2]) + "/image.copy")
    fd = os.open(here, os.O_RDONLY)
    found = [os.lseek(fd, 0, os.SEEK_HOLE), os.lseek(fd, HOLE.start, os.SEEK_DATA), os.lseek(fd, HOLE.stop, os.SEEK_HOLE)]
    if found != [HOLE.start, HOLE.stop, SIZE]:
        raise Failure(f"hole, data and hole begin at {found}")
    cache = Cache(fd)
    by_ranges(guest, fd, cluster.mount(cluster.sites[1]) + "/range", cache)
    by_threads(guest, fd)
    guest.judge("at last", lambda: os.pread(fd, 2 * MIB, 8 * MIB), 8 * MIB, 2 * MIB)
    wait_for("the kernel to drop what was read", lambda: cache.bytes() == 0, 10)
    if (now := epoch_of(cluster)) != epoch:
        raise Failure(f"the guest had to take its lease back {now - epoch} times")
    guest.ends.set()
    guest.join()
    guest.judge("after the guest", lambda: os.pread(fd, SIZE + 1, 0))
    wait_for("the image to be cached", lambda: os.pread(fd, SIZE, 0) and cache.bytes() >= SIZE)
    cache.mapping.close()
    os.close(fd)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
