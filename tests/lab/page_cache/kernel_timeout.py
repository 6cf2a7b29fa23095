#!/usr/bin/env python3
"""The access server warns if the kernel limits the time of FUSE requests.

usage: kernel_timeout.py BINDIR DIRECTORY        exit status 77: this kernel has no such limits
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.posix.posix_calls import expect, write
from cluster import Cluster, main_guard, run, wait_for

LIMITS = "/proc/sys/fs/fuse"


def warnings(server):
    return [line for line in server.log_tail(1000).splitlines() if " mount.timeout" in line]


def test(cluster):
    """The machine's settings stay as they are: in the test's own mounts a directory covers them."""
    limits = os.path.join(cluster.root, "limits")
    os.makedirs(limits)
    write(f"{limits}/default_request_timeout", b"0\n")
    write(f"{limits}/max_request_timeout", b"120\n")
    run(["mount", "--bind", limits, LIMITS])
    cluster.start()
    server = cluster.of("access")[0]
    wait_for("a warning", lambda: warnings(server))
    expect("warnings", ["fs.fuse.max_request_timeout is 120" in line for line in warnings(server)], [True])


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)) if os.path.isdir(LIMITS) else 77)
