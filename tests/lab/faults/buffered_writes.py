"""A synced file, and servers that stand still while further writes to it wait in memory."""

import os
import signal

from lab.posix.posix_calls import read
from cluster import wait_for

OLD = b"o" * 65536
INLINE_MAX = 952            # ... but for those of writes up to this length, in the ledger


def stand_still(server):
    os.kill(server.pid(), signal.SIGSTOP)
    wait_for(f"{server} to stand still", lambda: b"\nState:\tT" in read(f"/proc/{server.pid()}/status"), 30, 0.005)


def synced_file(cluster, name):
    fd = os.open(f"{cluster.mount(cluster.sites[0])}/{name}", os.O_RDWR | os.O_CREAT)
    os.write(fd, OLD)
    os.fsync(fd)
    return fd
