#!/usr/bin/env python3
"""Calls that wait for a file keep pages of it locked, which the kernel would have to drop before another site gets it.

Programs in three sites take turns at one file: they write parts of pages that nobody has read, cut it while a mapping
has dirty pages, and read what was just stored to a mapping. No turn waits until the leader has lost patience with a
site, which takes 1.5 s for a lease to read, and its session for one to write.

Then a server is killed while the kernel waits for such a page, and one aborts, as after a failed CHECK. Each ends all the
same. The first is killed with its keeper and starts again; the second gets a successor.

usage: kernel_locked.py BINDIR DIRECTORY
"""

import mmap
import os
import signal
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.restart import successors
from cluster import Cluster, Failure, main_guard

PAGE, PAGES, TURNS = 4096, 256, 40
PATIENCE = 1.4      # what a turn costs at least that comes by the leader's word
IMPATIENT = 4       # so many turns may take that long, on a machine that stands still at times


def write_parts(fd, site, turn):
    os.pread(fd, 8, 0)
    os.pwrite(fd, b"part", PAGE * (1 + (turn * 7 + site) % (PAGES - 1)) + 100)


def cut(fd, _site, turn):
    os.pread(fd, 8, 0)
    os.ftruncate(fd, PAGE * PAGES + turn % 5)


def store(fd, site, turn):
    with mmap.mmap(fd, PAGE * PAGES) as view:
        view[site * PAGE] = turn
        view.flush(site * PAGE, PAGE)


def take_turns(path, site, step):
    """A process: how many of its turns were slow, or 255 after an error."""
    pid = os.fork()
    if pid:
        return pid
    slow = 255
    try:
        fd, slow = os.open(path, os.O_RDWR), 0
        for turn in range(TURNS):
            began = time.monotonic()
            step(fd, site, turn)
            slow += time.monotonic() - began > PATIENCE
    except OSError as e:
        print(f"{path}: {step.__name__}: {e}", flush=True)
        slow = 255
    finally:
        os._exit(slow)


def together(cluster, what, *steps):
    began = time.monotonic()
    processes = [take_turns(f"{cluster.mount(site)}/file", n, step)
                 for n, site in enumerate(cluster.sites) for step in steps]
    slow = [os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) for pid in processes]
    print(f"{what}: {TURNS} turns of each took {time.monotonic() - began:.1f} s", flush=True)
    if 255 in slow:
        raise Failure(f"{what}: a call failed")
    if sum(slow) > IMPATIENT:
        raise Failure(f"{what}: {sum(slow)} turns took longer than {PATIENCE} s: a site did not give the file back")


def begin(what, path, *args):
    """A process that calls what(descriptor of path, ...), and may wait for ever."""
    pid = os.fork()
    if pid == 0:
        try:
            what(os.open(path, os.O_RDWR), *args)
        finally:
            os._exit(0)
    return pid


def killed(cluster, how):
    """No core server answers: a read keeps its page locked, and another site wants the file."""
    here, there = (f"{cluster.mount(site)}/killed-{how.name}" for site in cluster.sites[:2])
    with open(there, "wb") as f:
        f.write(bytes(PAGE))
        os.fsync(f.fileno())
    os.stat(here)
    server, waiting = cluster.of("access", cluster.sites[0])[0], []
    for s in cluster.of("core"):
        s.signal(signal.SIGSTOP)
    try:
        waiting.append(begin(os.pread, here, 8, 0))
        time.sleep(0.3)
        waiting.append(begin(os.pwrite, there, b"new", 0))
        time.sleep(0.3)
        if how == signal.SIGKILL:
            server.kill()
        else:
            successors.kill(server, how)
    finally:
        for s in cluster.of("core"):
            s.signal(signal.SIGCONT)
        for pid in waiting:
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
    if not server.running():
        server.start()
    cluster.wait_mounted(30, cluster.sites[:1])
    print(f"a server that got {how.name} while pages were dropped has ended", flush=True)


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    with open(f"{cluster.mount(cluster.sites[0])}/file", "wb") as f:
        f.write(bytes(PAGE * PAGES))
    together(cluster, "parts of pages", write_parts)
    together(cluster, "cuts and mappings", cut, store)
    killed(cluster, signal.SIGKILL)
    killed(cluster, signal.SIGABRT)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
