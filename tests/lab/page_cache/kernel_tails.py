#!/usr/bin/env python3
"""A site has a short file mapped while another one appends to it. Its kernel has the old size then, and newer kernels zero
the cached page from there on when a call makes the file longer (access-server/fuse/size/page_tails_sys.c). Neither the mapping
nor a third site may see these zeros, and zeros that the program stores itself must reach the file.

usage: kernel_tails.py BINDIR DIRECTORY
"""

import ctypes
import itertools
import mmap
import os
import sys
import threading

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.posix.posix_calls import PAGE, ZERO_RANGE, Opened, checked, fallocate, libc, read
from cluster import Cluster, Failure, main_guard

MS_SYNC = 4
SHORT, APPENDED = 100, 3000     # sizes, counted from the last page's beginning
libc.mmap.restype = ctypes.c_void_p


class File:
    """A mapped file, and what it should contain. Its last page begins at `at`. Python's own mappings ask for the size."""

    def __init__(self, path, at):
        self.path, self.at, self.content = path, at, bytearray()
        self.fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o644)
        self.write(-at, b"a" * (at + SHORT))
        self.address = ctypes.c_void_p(libc.mmap(None, ctypes.c_size_t(PAGE), mmap.PROT_READ | mmap.PROT_WRITE,
                                                 mmap.MAP_SHARED, self.fd, ctypes.c_long(at)))
        self.page = (ctypes.c_char * PAGE).from_address(self.address.value)

    def put(self, off, data):
        self.content.extend(bytes(max(0, self.at + off - len(self.content))))
        self.content[self.at + off:self.at + off + len(data)] = data

    def write(self, off, data, fd=None):
        os.pwrite(fd or self.fd, data, self.at + off)
        self.put(off, data)

    def store(self, off, data):
        self.page[off:off + len(data)] = data
        self.put(off, data)

    def truncate(self, size, fd=None):
        os.ftruncate(fd or self.fd, self.at + size)
        self.put(size, b"")
        del self.content[self.at + size:]

    def allocate(self, mode, off, length):
        fallocate(self.fd, mode, self.at + off, length)
        self.put(off + length, b"")

    def append(self, data):
        with Opened(f"/proc/self/fd/{self.fd}", os.O_WRONLY | os.O_APPEND) as fd:
            self.write(len(self.content) - self.at, data, fd)

    def close(self):
        checked(libc.msync(self.address, ctypes.c_size_t(PAGE), MS_SYNC))
        checked(libc.munmap(self.address, ctypes.c_size_t(PAGE)))
        os.close(self.fd)


def in_a_thread(work):
    thread = threading.Thread(target=work)
    thread.start()
    thread.join()


# After each of them the program knows that the file has at least 300 bytes in its last page.
CALLS = {
    "a write within what was appended": lambda f: f.write(1000, b"x"),
    "a write of zeros there": lambda f: f.write(1000, bytes(50)),
    "a write behind it": lambda f: f.write(3500, b"x"),
    "a write into the next page": lambda f: f.write(PAGE - 10, b"x" * 20),
    "a write far behind it": lambda f: f.write(3 * PAGE + 5, b"x"),
    "an append": lambda f: f.append(b"x" * 200),
    "fallocate": lambda f: f.allocate(0, 0, 2 * PAGE),
    "fallocate within what was appended": lambda f: f.allocate(0, 0, 1000),
    "fallocate of zeros behind it": lambda f: f.allocate(ZERO_RANGE, 3500, 10),
    "ftruncate": lambda f: f.truncate(2 * PAGE),
    "ftruncate to within what was appended": lambda f: f.truncate(1000),
    "ftruncate to the old size, and a write": lambda f: (f.truncate(SHORT), f.write(1000, b"x")),
    "fchmod": lambda f: os.fchmod(f.fd, 0o640),
    "fchown": lambda f: os.fchown(f.fd, 0, 50),
    "futimens": lambda f: os.utime(f.fd),
    "fstat": lambda f: os.fstat(f.fd),
    "fstat by another thread, and a write": lambda f: (in_a_thread(lambda: os.fstat(f.fd)), f.write(3500, b"x")),
}


def difference(got, want):
    at = next((i for i, (x, y) in enumerate(zip(got, want)) if x != y), min(len(got), len(want)))
    return f"{len(got)} bytes, {bytes(got[at:at + 4])} at {at}, instead of {len(want)} bytes, {bytes(want[at:at + 4])}"


def one_case(paths, call, dirty, cut_before):
    """What is wrong, or None."""
    f = File(paths[0], at=PAGE * dirty)
    with Opened(paths[1], os.O_WRONLY) as fd:
        if cut_before:      # the kernel takes the smaller size from the short read of a fault
            f.write(SHORT, b"a" * 2000)
            f.truncate(SHORT, fd)
            f.page[0]
        f.write(SHORT, b"b" * (APPENDED - SHORT), fd)
        os.fsync(fd)
    f.page[0]
    if dirty:
        f.store(0, b"A")
    call(f)
    mapped, known = f.page[:300], bytes(f.content[f.at:f.at + 300])
    f.store(200, bytes(20) + b"Z")
    f.close()
    if mapped != known:
        return "the mapping has " + difference(mapped, known)
    stored = read(paths[2])
    return None if stored == f.content else "a third site reads " + difference(stored, f.content)


def test(cluster):
    cluster.start()
    wrong = []
    for n, (name, dirty, cut_before) in enumerate(itertools.product(CALLS, (False, True), (False, True))):
        if found := one_case([f"{cluster.mount(s)}/{n}" for s in cluster.sites], CALLS[name], dirty, cut_before):
            wrong.append(f"{name}{', with a dirty page' * dirty}{', after a truncate elsewhere' * cut_before}: {found}")
    if wrong:
        raise Failure("\n".join(wrong))


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
