#!/usr/bin/env python3
"""kernel_io finds what it is for: each fault that is planted into the access server (tests/planted/fuse.h) has programs see what
cannot be, and the checker has to say so in time.

usage: kernel_io_planted.py BINDIR DIRECTORY [FAULT...]
SECONDS (default 900): the time for each; most take less than a minute.
"""

import mmap
import os
import random
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders  # noqa: F401
from lab.posix.posix_aio import PWRITE, submit
from lab.posix.posix_calls import MIB, Opened
import cluster as lab
from cluster import Cluster, Failure, main_guard

SECONDS = os.environ.get("SECONDS", "900")
BINDIR, DIRECTORY, *CHOSEN = sys.argv[1:]

# Linux drops pages by itself when it is told of a newer time: pages that stay are seen by who asks for nothing.
STAY = ("ways=cached+mapped+direct+uring-direct,span=4096,length=64,kept=4096,unit=8,writers=300,write=100,cut=0,punch=0,"
        "fail=0,tail=0,reopen=0,pause=0,unasked=1000")
APPENDS = "ways=aio-append-direct+aio-append,span=8388608,length=4194304,kept=0,writers=1000,write=500,cut=0"
GROWING = APPENDS + ",ask=500,reopen=0,pause=0"
SLOW_READER = 1 << 13

# Bit of enum fs_bug, how many sites use the file, and what a round is like where a drawn one takes too long.
FAULTS = {
    "store": (1, 3, ""),
    "sizes": (2, 3, ""),
    "uncached": (4, 3, STAY),
    "overtaken": (8, 3, "ways=cached+uring+mapped,span=16384,length=4096,kept=4096,unit=4096,writers=1000,write=200,"
                        "cut=0,punch=0,pause=0,tail=0,depth=4"),
    "leftovers": (16, 3, STAY),
    "pieces": (32, 3, APPENDS),
    "readers": (1 << 14 | SLOW_READER, 3, APPENDS),
    "grown": (1 << 15 | SLOW_READER, 3, GROWING),
    "undo": (64, 3, "ways=aio-direct+append,fail=50,writers=1000,span=65536,length=4096,kept=0,cut=0"),
    "early": (128, 1, "ways=cached+uring+direct+aio-direct-reader,span=16,length=64,kept=0,unit=8,writers=300,write=50,sync=0,"
                      "ask=0,reopen=0,fail=0,cut=0,punch=0,pause=0"),
    "tails": (1024, 3, "ways=mapped,span=3072,length=64,kept=104,unit=8,writers=1000,write=0,cut=100,blind=600,sync=0,ask=20,"
                       "reopen=0,punch=0,fail=0,lookers=0"),
}


def serve_with(cluster, bug):
    os.environ["DISTCLOUD_FS_BUGS"] = str(bug)
    for s in cluster.of("access"):
        if s.running():
            s.stop()
        s.start()
    cluster.wait_mounted()


def search(cluster, bug, sites, plan, seconds):
    serve_with(cluster, bug)
    argv = [os.path.join(cluster.bindir, "kernel_io"), "--seed", str(random.randrange(1, 1 << 29)), "--seconds", seconds,
            "--keep", cluster.root + "-history", "--plan", plan, *map(cluster.mount, cluster.sites[:sites])]
    return subprocess.run(argv, stdout=subprocess.PIPE, text=True)


def find(cluster, name):
    began = time.monotonic()
    done = search(cluster, *FAULTS[name], SECONDS)
    if done.returncode != 1:
        raise Failure(f"{name}: kernel_io ended with {done.returncode}, not with a finding:\n{done.stdout}")
    print(f"{name}: found after {time.monotonic() - began:.0f} s: {done.stdout.splitlines()[0]}", flush=True)


def append_beyond_memory(cluster, flags):
    """Pieces that wait for an earlier one have all buffer memory, and that one needs some too."""
    server, size = cluster.of("access")[0], 256 * MIB
    server.options["memory"] = "128MiB"
    server.write_config()
    serve_with(cluster, 0)
    path = f"{cluster.mount(cluster.sites[0])}/appended"
    with Opened(path, os.O_WRONLY | os.O_APPEND | flags | os.O_CREAT) as fd, ThreadPoolExecutor() as pool:
        try:
            written = pool.submit(submit, fd, PWRITE, mmap.mmap(-1, size), 0).result(60)
        except TimeoutError:
            server.stop()
            raise Failure("an append that is larger than the server's memory hangs") from None
    if written != size:
        raise Failure(f"an append that is larger than the server's memory returns {written}")


def slow_readers(cluster, plan):
    done = search(cluster, SLOW_READER, 3, plan, "40")
    if done.returncode:
        raise Failure(f"with slow readers and no fault, kernel_io ended with {done.returncode}:\n{done.stdout}")


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    for name in CHOSEN or FAULTS:
        find(cluster, name)
    if "grown" in (CHOSEN or FAULTS):
        slow_readers(cluster, GROWING)
        slow_readers(cluster, GROWING.replace("ways=", "ways=mapped+").replace("cut=0", "cut=100"))
    if "readers" in (CHOSEN or FAULTS):
        slow_readers(cluster, APPENDS)
        append_beyond_memory(cluster, os.O_DIRECT)
        append_beyond_memory(cluster, 0)


if __name__ == "__main__":
    lab.PROGRAM["access"] = "access_with_bugs"
    sys.exit(main_guard(test, Cluster(BINDIR, DIRECTORY)))
