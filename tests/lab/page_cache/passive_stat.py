#!/usr/bin/env python3
"""A stat tells the synced size of a dead writer's file, and the recovery then finds another one on the third replica.
Whatever opens the file gets the recovered size, also if it never asks for it.

usage: passive_stat.py BINDIR DIRECTORY
"""

import contextlib
import ctypes
import mmap
import os
import select
import signal
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability.homes import kill, start
from lab.monitoring.watching import expect
from cluster import Cluster, main_guard

SYNCED, GROWN = 10000, 30000
CONTENT = bytes(1 + n % 251 for n in range(GROWN))
LIBC = ctypes.CDLL(None)
LIBC.mmap.restype = ctypes.c_void_p
LIBC.mmap.argtypes = ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int, ctypes.c_int, ctypes.c_int, ctypes.c_long

# For each line it writes all files up to that size. It syncs them at the size SYNCED.
WRITER = f"""
import os, sys
fds = [os.open(path, os.O_RDWR | os.O_CREAT) for path in sys.argv[1:]]
content = bytes(1 + n % 251 for n in range({GROWN}))
for line in sys.stdin:
    for fd in fds:
        os.pwrite(fd, content[:int(line)], 0)
        if int(line) == {SYNCED}:
            os.fsync(fd)
    print(flush=True)
"""


def through_pipe(fill):
    out, into = os.pipe()
    fill(into)
    os.close(into)
    with open(out, "rb") as f:
        return f.read()


def by_read(fd):
    return os.read(fd, 2 * GROWN)


def by_sendfile(fd):
    return through_pipe(lambda pipe: os.sendfile(pipe, fd, 0, 2 * GROWN))


def by_mapping(fd):
    """Python's mmap would call fstat. A write to a pipe ends at the page where a load would get SIGBUS."""
    at = ctypes.c_void_p(LIBC.mmap(None, GROWN, mmap.PROT_READ, mmap.MAP_SHARED, fd, 0))
    got = through_pipe(lambda pipe: LIBC.write(pipe, at, ctypes.c_size_t(GROWN)))
    LIBC.munmap(at, ctypes.c_size_t(GROWN))
    return got.rstrip(b"\0")


def by_copy(fd):
    with open("copy", "w+b") as f:
        os.copy_file_range(fd, f.fileno(), 2 * GROWN, 0, 0)
        return f.read()


def write(writer, size):
    print(size, file=writer.stdin, flush=True)
    expect(writer.stdout.readline() == "\n", "a write has failed")


def open_with_late_replica(path, core):
    """The kernel's stat does without `core`, while the recovery waits 150 ms for it."""
    core.signal(signal.SIGSTOP)
    expect(os.stat(path).st_size == SYNCED, f"stat does not tell the synced size of {path}")
    wake = threading.Timer(0.08, core.signal, [signal.SIGCONT])
    wake.start()
    fd = os.open(path, os.O_RDONLY)
    wake.join()
    return fd


def check(files, core):
    grown = 0
    for name, read in files:
        fd = open_with_late_replica(name, core)
        got, size = read(fd), os.fstat(fd).st_size
        os.close(fd)
        expect(size in (SYNCED, GROWN) and got == CONTENT[:size], f"{name} has {size} bytes, and gives {len(got)}")
        grown += size == GROWN
    print(f"{grown} of {len(files)} files were recovered with another size")
    expect(grown, "no recovery has found another size, so the test shows nothing")


@contextlib.contextmanager
def covered(mount):
    """The server's helpers cannot reach the mount then, unlike a program that is in it already."""
    subprocess.run(["mount", "-t", "tmpfs", "cover", mount], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", mount], check=True)


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    a, b = cluster.sites[:2]
    files = {f"{read.__name__}-{n}": read for read in (by_sendfile, by_mapping, by_copy, by_read) for n in range(4)}
    writer = subprocess.Popen([sys.executable, "-c", WRITER, *(f"{cluster.mount(a)}/{name}" for name in files)], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    write(writer, SYNCED)
    os.listdir(cluster.mount(b))
    write(writer, SYNCED)   # This renews the leases and the reserved space, which the next writes cannot ask for.
    others = [core for site in cluster.sites[1:] for core in cluster.of("core", site)]
    for core in others:
        core.signal(signal.SIGSTOP)
    # Silent servers are soon disconnected, and their reserved space is void. A write that comes later waits for ever.
    print(GROWN, file=writer.stdin, flush=True)
    select.select([writer.stdout], [], [], 5)
    time.sleep(2)   # The attribute records go to the writer's own site within a second.
    kill([*cluster.of("access", a), *others])
    start(others)
    writer.kill()
    writer.wait()
    mount, late, cases = os.path.abspath(cluster.mount(b)), cluster.of("core", a)[0], list(files.items())
    before = os.getcwd()
    os.chdir(mount)
    try:
        os.stat("by_read-0")    # This waits until the writer's session has expired.
        check(cases[::2], late)
        with covered(mount):
            check(cases[1::2], late)
    finally:
        os.chdir(before)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
