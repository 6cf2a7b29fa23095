#!/usr/bin/env python3
"""A cluster like the demo's: it starts, two sites write, every site reads both, and it stops by itself. No server
warns of anything.

usage: start.py BINDIR DIRECTORY
"""

import ctypes
import os
import re
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, main_guard

PF_MEMALLOC_NOIO = 0x80000
PR_GET_IO_FLUSHER = 58


def check_io_flushers(cluster):
    """Servers that the writeback of a mount waits for tell the kernel so, where root is allowed to."""
    if ctypes.CDLL(None).prctl(PR_GET_IO_FLUSHER, *[ctypes.c_ulong(0)] * 4) < 0:
        return
    for s in cluster.of("access") + cluster.of("core"):
        with open(f"/proc/{s.pid()}/stat") as f:
            if not int(f.read().rpartition(") ")[2].split()[6]) & PF_MEMALLOC_NOIO:
                raise Failure(f"{s} is no I/O flusher")


def test(cluster):
    cluster.start()
    written = {site: os.urandom(1 << 20) for site in cluster.sites[:2]}
    for site, data in written.items():
        with open(f"{cluster.mount(site)}/from-{site}", "wb") as f:
            f.write(data)
            os.fsync(f.fileno())
    for site in cluster.sites:
        for writer, data in written.items():
            with open(f"{cluster.mount(site)}/from-{writer}", "rb") as f:
                if f.read() != data:
                    raise Failure(f"{site} reads other bytes than {writer} wrote")
    cluster.wait_healthy()
    check_io_flushers(cluster)
    killed = cluster.stop()
    if killed:
        raise Failure(f"did not end within 20 s: {', '.join(map(str, killed))}")
    said = "".join(s.log_tail(1000) for s in cluster.servers)
    if re.search(r" (warn|error) ", said):
        raise Failure(f"nothing was wrong, but servers warn:\n{said}")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
