#!/usr/bin/env python3
"""Each way of asking for durability at a mount waits for another site (P1).

A kill would hardly show a flag that got lost between the kernel and the volume: the data is on its way within a
millisecond anyway. So the servers of the other sites are stopped, and no such call may return until they go on.
Then a server is told to end while one program stores to a mapping and another one keeps calling msync. It gives
both files back, and another site reads what was stored. So it does of many mapped files that the server had only
read: the kernel writes those late, and syncfs does not wait for it.

usage: durable.py BINDIR DIRECTORY
"""

import contextlib
import errno
import mmap
import multiprocessing
import os
import pathlib
import signal
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, main_guard, wait_for

PAGE = 4096
WATCHED = 0.5       # seconds; a call that does not wait takes a millisecond
SILENT = 2.0        # by then connections are broken, and with them promises of space: all writes wait
MAPPED = 300        # files


def page(byte):
    """Aligned, for O_DIRECT."""
    memory = mmap.mmap(-1, PAGE)
    memory.write(byte * PAGE)
    return memory


def write(fd):
    os.pwrite(fd, page(b"n"), 0)


def write_with(flags):
    return lambda fd: os.pwritev(fd, [page(b"n")], 0, flags)


def then(sync):
    return lambda fd: (write(fd), sync(fd))


def copy(fd):
    """From a file that holds the page already."""
    source = os.open(os.path.dirname(os.readlink(f"/proc/self/fd/{fd}")) + "/source", os.O_RDONLY)
    os.copy_file_range(source, fd, PAGE, 0, 0)


def store(fd):
    mapped = mmap.mmap(fd, PAGE)
    mapped[:] = b"n" * PAGE
    mapped.flush()
    return mapped       # its end closes a descriptor, which would wait, too


# name: flags of open(2), and the call
KINDS = {"": 0, "O_DIRECT ": os.O_DIRECT, "O_APPEND ": os.O_APPEND}
AT_ONCE = {f"{kind}write": (flags, write) for kind, flags in KINDS.items()}
DURABLE = {kind + name: (flags | more, call) for kind, flags in KINDS.items() for name, more, call in (
    ("fsync", 0, then(os.fsync)), ("fdatasync", 0, then(os.fdatasync)),
    ("O_SYNC", os.O_SYNC, write), ("O_DSYNC", os.O_DSYNC, write),
    ("RWF_SYNC", 0, write_with(os.RWF_SYNC)), ("RWF_DSYNC", 0, write_with(os.RWF_DSYNC)))}
ONLY_READ = "msync of a file that was only read here since another site wrote it"
AT_ONCE |= {"copy_file_range": (0, copy)}
DURABLE |= {"O_SYNC copy_file_range": (os.O_SYNC, copy), "O_DSYNC copy_file_range": (os.O_DSYNC, copy)}
DURABLE |= {"msync": (0, store), ONLY_READ: (0, store)}


@contextlib.contextmanager
def stopped(servers):
    for s in servers:
        s.signal(signal.SIGSTOP)
    try:
        for s in servers:
            wait_for(f"{s} to stand still", lambda: state(s.pid()) == "T")
        yield
    finally:
        for s in servers:
            s.signal(signal.SIGCONT)


def state(pid):
    with open(f"/proc/{pid}/stat") as f:
        return f.read().rpartition(") ")[2][0]


class Call:
    """In a process of its own, which waits for `go` and tells when it is through."""

    def __init__(self, call, *args):
        self.go, self.done = multiprocessing.Event(), multiprocessing.Event()
        self.process = multiprocessing.Process(target=lambda: (self.go.wait(), call(*args), self.done.set()), daemon=True)
        self.process.start()


def these_wait(servers, durable, at_once):
    """Both are {name: (function, arguments...)}. The latter show when the others have had their chance."""
    calls = {name: Call(*call) for name, call in (at_once | durable).items()}
    with stopped(servers):
        for call in calls.values():
            call.go.set()
        end = time.monotonic() + SILENT
        returned = sum(calls[name].done.wait(end - time.monotonic()) for name in at_once)
        time.sleep(WATCHED)
        if early := [name for name in durable if calls[name].done.is_set()]:
            raise Failure(f"returned while no other site could have anything: {', '.join(early)}")
    for name, call in calls.items():
        wait_for(f"{name} to return", call.done.is_set)
        call.process.join()
    print(f"{len(durable)} wait for another site, while {returned} of {len(at_once)} plain writes do not", flush=True)


def data(cluster, here, there):
    fds = {}
    pathlib.Path(f"{here}/source").write_bytes(b"n" * PAGE)
    for name, (flags, _) in (DURABLE | AT_ONCE).items():
        fds[name] = os.open(f"{here}/{name}", os.O_RDWR | os.O_CREAT | flags, 0o644)
        os.pwrite(fds[name], page(b"o"), 0)
        os.fsync(fds[name])
    with open(f"{there}/{ONLY_READ}", "r+b") as f:      # so the write has to wait for a lease
        os.pwrite(f.fileno(), b"t", 0)
    os.pread(fds[ONLY_READ], PAGE, 0)
    these_wait([s for s in cluster.of("core") if s.site != cluster.sites[0]],
               *({name: (call, fds[name]) for name, (_, call) in ways.items()} for ways in (DURABLE, AT_ONCE)))
    for name, fd in fds.items():
        os.close(fd)
        with open(f"{there}/{name}", "rb") as f:
            if not f.read().endswith(b"n" * PAGE):
                raise Failure(f"another site does not read what {name} wrote")


def names(cluster, here):
    """In a directory that this site has for itself, as it has made many files there."""
    def make(name):
        os.close(os.open(f"{here}/own/{name}", os.O_CREAT | os.O_WRONLY, 0o644))
    os.mkdir(f"{here}/own")
    for i in range(200):
        make(i)
    directory = os.open(f"{here}/own", os.O_RDONLY)
    these_wait([s for s in cluster.of("hint") if s.site != cluster.sites[0]],
               {"fsync of a directory": (lambda: (make("last"), os.fsync(directory)),)}, {})
    os.close(directory)


def lost_name(cluster, here):
    """A site is without the catalog until its session has ended. Each handle of the directory reports the loss."""
    own = f"{here}/own"
    handles = [os.open(own, os.O_RDONLY) for _ in range(2)]
    for i in range(200):
        os.symlink("x", f"{own}/link{i}")
    os.fsync(handles[0])
    with contextlib.ExitStack() as stack:
        with stopped(cluster.of("hint")):
            for name in ("sent", "lost"):       # one message is under way at a time
                os.symlink("x", f"{own}/{name}")
                time.sleep(0.1)
            stack.enter_context(stopped(cluster.of("access", cluster.sites[0])))
        if "lost" in os.listdir(f"{cluster.mount(cluster.sites[1])}/own"):
            raise Failure("the name has reached the catalog")
    for n, fd in enumerate(handles):
        try:
            os.fsync(fd)
        except OSError as e:
            if e.errno != errno.EIO:
                raise
        else:
            raise Failure(f"handle {n} of a directory hides a lost name")
        os.close(fd)
    os.fsync(fd := os.open(own, os.O_RDONLY))
    os.close(fd)


def dirty_mappings(here, there):
    """Files that another site wrote, so that they are dirtied under a shared lease."""
    os.mkdir(f"{there}/mapped")
    for i in range(MAPPED):
        with open(f"{there}/mapped/{i}", "wb") as f:
            f.write(b"o" * 4 * PAGE)
    mappings = [mmap.mmap(os.open(f"{here}/mapped/{i}", os.O_RDWR), 0) for i in range(MAPPED)]
    for mapped in mappings:
        mapped[:] = mapped[:].replace(b"o", b"s")
    return mappings


def stop_with_mappings(cluster, here, there):
    server, = cluster.of("access", cluster.sites[1])
    stored = multiprocessing.Event()
    call = Call(lambda: (dirty_mappings(here, there), stored.set(), signal.pause()))
    call.go.set()
    wait_for("stores to many mappings", stored.is_set, 120)
    process = server.process
    server.stop()
    call.process.kill()
    lost = sum(pathlib.Path(f"{there}/mapped/{i}").read_bytes() != b"s" * 4 * PAGE for i in range(MAPPED))
    if lost or process.returncode != 0:
        raise Failure(f"{server} ended with {process.returncode}, and has dropped the stores to {lost} mapped files")


def stop_with_stores(cluster, here, there):
    server, = cluster.of("access", cluster.sites[0])

    def keeps_storing(fd, stored):
        os.ftruncate(fd, 4000 * PAGE)
        mapped = mmap.mmap(fd, 0)
        for at in range(0, len(mapped), PAGE):
            mapped[at:at + PAGE] = b"s" * PAGE
            stored.set()
            time.sleep(0.002)

    def keeps_syncing(fd, synced):
        os.ftruncate(fd, 4000 * PAGE)
        mapped = mmap.mmap(fd, 0)
        with contextlib.suppress(OSError):      # the mount ends
            for at in range(0, len(mapped), PAGE):
                mapped[at] = 1
                mapped.flush()
                synced.set()
    stored, synced = multiprocessing.Event(), multiprocessing.Event()
    Call(lambda: keeps_syncing(os.open(f"{here}/fsync", os.O_RDWR), synced)).go.set()
    wait_for("an msync", synced.is_set)
    call = Call(lambda: keeps_storing(os.open(f"{here}/msync", os.O_RDWR), stored))
    call.go.set()
    wait_for("a store to a mapping", stored.is_set)
    time.sleep(0.5)
    process = server.process
    server.stop()
    call.process.kill()
    if process.returncode != 0:
        raise Failure(f"{server} ended with {process.returncode}")
    with open(f"{there}/msync", "rb") as f:
        if f.read(PAGE) != b"s" * PAGE:
            raise Failure("a server that was told to end has dropped what was stored to a mapping")


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    here, there = (cluster.mount(site) for site in cluster.sites[:2])
    data(cluster, here, there)
    names(cluster, here)
    lost_name(cluster, here)
    stop_with_stores(cluster, here, there)
    stop_with_mappings(cluster, there, cluster.mount(cluster.sites[2]))


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
