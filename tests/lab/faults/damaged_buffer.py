#!/usr/bin/env python3
"""Written data is zeroed in an access server's memory while its core servers are away. The program gets an error, another
site sees what was synced before, and the file can be written again. Also if the server is replaced in between, and if the
length, offset or file of a write has changed in the ledger. A warning names the machine and the file, and fires an alert.

usage: damaged_buffer.py BINDIR DIRECTORY
"""

import contextlib
import errno
import glob
import os
import signal
import struct
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.buffered_writes import INLINE_MAX, OLD, stand_still, synced_file
from lab.monitoring.alerting import warns
from lab.monitoring.watching import need, serve_http
from lab.nbd import nbd_lab
from lab.posix.posix_calls import expect, fails, read
from lab.restart.successors import kill, log_of
from cluster import Cluster, main_guard, wait_for

BUFFERS_FROM = 4 << 30      # in the keeper's memory; the copies before that are not used any more
LARGE = 65536               # from this length on, whole pages have only their own checksums
NO_BUFFER = 0xffffffff
# Where, from `off`, and which bit changes.
FIELDS = {"file": (-16, 1), "file-high": (-16, 1 << 40), "offset": (0, 4096), "length": (8, 1 << 50)}


def places_of(fd, mark, at):
    found = []
    with contextlib.suppress(OSError):      # no more data
        while True:
            at = os.lseek(fd, at, os.SEEK_DATA)
            data = os.pread(fd, os.lseek(fd, at, os.SEEK_HOLE) - at, at)
            place = -1
            while (place := data.find(mark, place + 1)) >= 0:
                found.append(at + place)
            at += len(data)
    return found


def memory_of(server):
    def names(path):
        with contextlib.suppress(OSError):
            return "distcloud-ledger" in os.readlink(path)
    return open(next(filter(names, glob.glob(f"/proc/{server.main_pid()}/fd/*"))), "r+b", buffering=0)


def damage(server, data):
    """Zeroes the start of it."""
    first = 0 if len(data) <= INLINE_MAX else BUFFERS_FROM
    with memory_of(server) as memory:
        for at in wait_for("the write to arrive", lambda: places_of(memory.fileno(), data, first)):
            os.pwrite(memory.fileno(), bytes(16), at)


def damage_field(server, at, data, field):
    """In the write's struct row_entry, which is known by the fields from `off` on."""
    place, bit = FIELDS[field]
    with memory_of(server) as memory:
        known = (struct.pack("QQIHH", at, len(data), skip, 0, 1) for skip in (0, NO_BUFFER))
        (off,) = (found for mark in known for found in places_of(memory.fileno(), mark, 0))
        (value,) = struct.unpack("Q", os.pread(memory.fileno(), 8, off + place))
        os.pwrite(memory.fileno(), struct.pack("Q", value ^ bit), off + place)


def was_refused(cluster, name, fd):
    here, there = (f"{cluster.mount(site)}/{name}" for site in cluster.sites[:2])
    logged = f"volume.damaged: file={os.stat(there).st_ino} "
    wait_for(f"the damage of {name} in the log", lambda: logged in log_of(cluster.of("access")[0]))
    with contextlib.suppress(OSError):
        os.close(fd)
    expect(f"{name}, in another site", read(there) == OLD, True)
    with open(here, "r+b", buffering=0) as f:
        f.write(b"new")
        os.fsync(f.fileno())
    expect(f"{name}, written again", read(there) == b"new" + OLD[3:], True)


def data_cases(prefix):
    return {f"{prefix}-pages": (4096, 8192, None), f"{prefix}-part": (100, 2000, None), f"{prefix}-small": (100, 500, None),
            f"{prefix}-large": (0, LARGE, None)}


def accepted_writes(cluster, cases, between):
    """cases: {name: (offset, length, the field to damage, or None for the data)}"""
    server = cluster.of("access")[0]
    written = {name: os.urandom(length) for name, (_, length, _) in cases.items()}
    files = {name: synced_file(cluster, name) for name in cases}
    for core in cluster.of("core"):
        stand_still(core)
    for name, (at, _, _) in cases.items():
        os.pwrite(files[name], written[name], at)
    for name, (at, _, field) in cases.items():
        if field:
            damage_field(server, at, written[name], field)
        else:
            damage(server, written[name])
    for core in cluster.of("core"):     # with the intact copies in their sockets
        core.kill()
    between(server)
    for core in cluster.of("core"):
        core.start()
    for name, fd in files.items():
        fails(errno.EIO, f"the fsync of {name}", os.fsync, fd)
        was_refused(cluster, name, fd)


def write_and_sync(fd, data, at):
    os.pwrite(fd, data, at)
    os.fsync(fd)


def intact_writes_outlive_the_server(cluster):
    """A successor knows the checksums of large writes, also across the end of a block and for an append."""
    fd, data = synced_file(cluster, "intact"), os.urandom(4 * LARGE)
    at = (4 << 20) - LARGE
    write_and_sync(fd, bytes(len(data)), at)
    with open(f"{cluster.mount(cluster.sites[0])}/intact", "ab", buffering=0) as appending:
        for core in cluster.of("core"):
            stand_still(core)
        os.pwrite(fd, data, at)
        appending.write(data)
        for core in cluster.of("core"):
            core.kill()
        kill(cluster.of("access")[0])
        for core in cluster.of("core"):
            core.start()
        os.fsync(fd)
    os.close(fd)
    expect("the replayed writes", read(f"{cluster.mount(cluster.sites[1])}/intact") == OLD.ljust(at, b"\0") + 2 * data, True)


def waiting_write(cluster, name, between, length=4096, call=os.pwrite):
    """It waits for the lease, which a server has that stands still."""
    server, other = cluster.of("access")[:2]
    fd, data = synced_file(cluster, name), os.urandom(length)
    with open(f"{other.mount}/{name}", "r+b", buffering=0) as f, ThreadPoolExecutor(1) as pool:
        f.write(OLD)
        os.fsync(f.fileno())
        stand_still(other)
        try:
            write = pool.submit(call, fd, data, 0)
            damage(server, data)
            between(server)
        finally:
            os.kill(other.pid(), signal.SIGCONT)
        fails(errno.EIO, f"the write to {name}", write.result)
    was_refused(cluster, name, fd)


def waiting_nbd_write(cluster, length):
    """The lease comes with a new epoch, so the NBD server submits the write again."""
    server, other = cluster.of("access")[:2]
    name, pattern = f"nbd-{length}", 0xa0 + length.bit_length()
    nbd_lab.make_file(server, name, 1 << 20, OLD)
    guest = nbd_lab.QemuIo(nbd_lab.export(server, name, "--format", "raw"))
    guest.do("write -f 512k 4k")
    with open(f"{other.mount}/{name}", "r+b", buffering=0) as f, ThreadPoolExecutor(1) as pool:
        f.write(OLD)
        os.fsync(f.fileno())
        stand_still(other)
        try:
            write = pool.submit(guest.ask, f"write -f -P {pattern} 0 {length}")
            damage(server, bytes([pattern]) * length)
        finally:
            os.kill(other.pid(), signal.SIGCONT)
        expect(f"an error for the write to {name}", "Input/output error" in write.result(), True)
        expect(f"the start of {name}", os.pread(f.fileno(), len(OLD), 0), OLD)
    guest.kill()


def test(cluster):
    serve_http(cluster)
    nbd_lab.turn_on(cluster)
    cluster.start()
    cluster.demand_tls()
    intact_writes_outlive_the_server(cluster)
    for name, between in (("plain", lambda server: None), ("restarted", kill)):
        waiting_write(cluster, f"{name}-waiting", between)
        warns(cluster, "buffer-damaged", cluster.of("access")[0], f"/{name}-waiting")
        waiting_write(cluster, f"{name}-waiting-large", between, LARGE, write_and_sync)
        accepted_writes(cluster, data_cases(name), between)
    for length in 8192, LARGE:
        waiting_nbd_write(cluster, length)
    # Only a successor reads these.
    accepted_writes(cluster, {f"{field}-{length}": (at, length, field) for field, at in (("length", 12345), ("offset", 23456))
                              for length in (300, 3000)}, kill)
    for field, at in ("file", 34567), ("file-high", 45678):
        accepted_writes(cluster, {f"stray-{field}": (at, 3000, field)}, kill)


if __name__ == "__main__":
    need("promtool")
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
