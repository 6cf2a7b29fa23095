#!/usr/bin/env python3
"""Sequential readers are read ahead of, on the mount, by NBD and by NFS, and never get old data for it (P3).

usage: read_ahead.py BINDIR DIRECTORY
"""

import json
import mmap
import os
import random
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nbd import nbd_lab
from lab.nbd.nbd_lab import MIB, expect
from cluster import main_guard, run, wait_for

RECORD, SIZE = 64 << 10, 12 * MIB


def used(server):
    """Bytes that were read ahead, and not dropped unread."""
    volume = json.loads(server.cluster.distcloud("--json", "server", "show", str(server.id)))["volume"]
    return volume["read_ahead_bytes"] - volume["read_ahead_unused_bytes"]


def change(path, model, at):
    model[at:at + 5000] = random.randbytes(5000)
    with open(path, "r+b", buffering=0) as f:
        os.pwrite(f.fileno(), model[at:at + 5000], at)


def on_the_mount(here, there):
    """Just ahead of the reader, its own site and another one write in turns."""
    model, record = bytearray(random.randbytes(SIZE)), mmap.mmap(-1, RECORD)
    nbd_lab.make_file(there, "disk", SIZE, model)
    fd = os.open(f"{here.mount}/disk", os.O_RDONLY | os.O_DIRECT)
    for n, at in enumerate(range(0, SIZE, RECORD)):
        if n % 20 == 19:
            change(f"{(here, here, there)[n % 3].mount}/disk", model, at + 100)
        os.preadv(fd, [record], at)
        expect(f"the record at {at} is the file's", record[:] == model[at:at + RECORD])
    os.close(fd)


def by_nbd(here):
    nbd_lab.make_file(here, "by-nbd", SIZE, b"\x07" * SIZE)
    commands = []
    for n, at in enumerate(range(0, SIZE, RECORD)):
        commands += [f"discard {at} {RECORD}"] * (n % 50 == 49) + [f"read -P {0 if n % 50 == 49 else 7} {at} {RECORD}"]
    run(["qemu-io", "-d", "unmap", "-f", "raw", nbd_lab.export(here, "by-nbd")["uri"], *(word for c in commands for word in ("-c", c))])


def by_nfs(here):
    for job in ("write", "read"):
        run([f"{here.cluster.bindir}/nfs_bench", here.address.split(":")[0], "2049", "by-nfs", "32", job, "1"])


def is_read_ahead(how, server, read_a_file):
    """More than can still be waiting for a reader. A busy machine makes a server pause its read-ahead, so passes add up."""
    before = used(server)
    wait_for(f"a reader {how} to get what was read ahead", lambda: read_a_file() or used(server) - before > SIZE // 2, 120)


def test(cluster):
    cluster.of("access")[0].options.update(nfs="yes", nfs_clients="127.0.0.0/8")
    here, there, _ = nbd_lab.start(cluster)
    is_read_ahead("on the mount", here, lambda: on_the_mount(here, there))
    is_read_ahead("by NBD", here, lambda: by_nbd(here))
    is_read_ahead("by NFS", here, lambda: by_nfs(here))


if __name__ == "__main__":
    sys.exit(main_guard(test, nbd_lab.new_cluster(sys.argv)))
