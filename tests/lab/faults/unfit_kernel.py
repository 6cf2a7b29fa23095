#!/usr/bin/env python3
"""A server that is denied io_uring, or cannot handle the kernel's memory pages, refuses to start and to format, names
the remedy, and touches nothing. An access server needs no io_uring.

usage: unfit_kernel.py BINDIR DIRECTORY
"""

import ctypes
import errno
import os
import platform
import struct
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.posix.posix_calls import expect, read, write
from cluster import Cluster, Failure, main_guard, run

SETUP, ENTER, REGISTER = 425, 426, 427      # on all architectures
LOAD_NUMBER, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
FAIL_WITH, ALLOW = 0x50000, 0x7FFF0000


def denied(calls, error):
    """A function that sets a seccomp filter, as a container has one."""
    rules = [(LOAD_NUMBER, 0, 0, 0)]
    for call in calls:
        rules += [(JUMP_IF_EQUAL, 0, 1, call), (RETURN, 0, 0, FAIL_WITH | error)]
    rules.append((RETURN, 0, 0, ALLOW))
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))

    def apply():
        if ctypes.CDLL(None).prctl(22, 2, struct.pack("HP", len(rules), ctypes.addressof(code))) != 0:
            raise OSError("no seccomp filter")
    return apply


def refuses(server, words, **how):
    for more in ([], ["--format"])[:1 if server.kind == "access" else 2]:
        said = run([server.program(), "--config", server.config, *more], well=(1,), timeout=60, **how)
        if not all(word in said for word in words):
            raise Failure(f"{server} does not say {words}:\n{said}")
        expect(f"the directory of {server}", os.listdir(server.directory), [])


def with_pages(cluster, kib):
    return {**os.environ, "LD_PRELOAD": f"{cluster.bindir}/page_size.so", "PAGE_KIB": str(kib)}


def test(cluster):
    os.makedirs(cluster.root)
    cluster.write_configs()
    for server in cluster.of("hint") + cluster.of("core"):
        for calls, error in (((SETUP, ENTER, REGISTER), errno.EPERM), ((SETUP,), errno.ENOSYS), ((ENTER,), errno.EPERM)):
            refuses(server, ["cannot use io_uring", os.strerror(error), "seccomp filter"], preexec_fn=denied(calls, error))
        refuses(server, ["cannot use io_uring", "SELinux"], preexec_fn=denied((SETUP,), errno.EACCES))
    for server in cluster.servers:
        refuses(server, ["memory pages of 256 KiB", "boot a kernel"], env=with_pages(cluster, 256))
        if platform.machine() == "x86_64":      # where jemalloc is built for 4 KiB
            refuses(server, ["jemalloc does not start", "16 KiB", "install"], env=with_pages(cluster, 16))

    (access,) = cluster.of("access")
    popen = access.popen
    access.popen = lambda *args, **how: popen(*args, **how, preexec_fn=denied((SETUP, ENTER, REGISTER), errno.EPERM))
    cluster.start()
    with open(f"/proc/{access.pid()}/status") as f:
        expect("the access server has a filter", "Seccomp:\t2" in f.read(), True)
    write(f"{access.mount}/file", b"served")
    expect("a file", read(f"{access.mount}/file"), b"served")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], sites=1, cores=1)))
