#!/usr/bin/env python3
"""QEMU's own NFS driver: beside the mount of the same access server, and under a virtual machine whose access server
dies.

The driver needs no kernel client. What it writes is seen on the mount at once, whatever the kernel had cached. Then a
machine boots from a qcow2 image through one site's access server and writes to its filesystem. The server is killed,
and its address leads to another site's: the machine goes on, and every write that its fsync acknowledged is there
afterwards.

usage: nfs_guest.py BINDIR DIRECTORY
"""

import ctypes.util
import os
import shutil
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nfs import nfs_client, nfs_cluster
from lab.vm import writing_guest
import guest_image
from cluster import Failure, main_guard, run, wait_for
from pauses import Pauses

GAP_MAX = float(os.environ.get("GAP_MAX", "8.0"))


def qemu_io(image, *commands):
    run(["qemu-io", "-f", "raw", *(word for c in commands for word in ("-c", c)), image])


def seen_on_the_mount(mount, export):
    """Data, size and names that the kernel has cached change by NFS on the same server: no lease is recalled."""
    os.mkdir(f"{mount}/seen")
    fd = os.open(f"{mount}/seen/f", os.O_RDWR | os.O_CREAT)
    os.pwrite(fd, b"a" * (1 << 20), 0)
    for i in range(1, 16):
        os.pread(fd, 1 << 20, 0)
        qemu_io(f"{export}/seen/f", f"write -P {i} 0 64k", f"write -P {i} 512k 4k")
        if os.pread(fd, 2, 65535) != bytes([i]) + b"a" or os.pread(fd, 1, (512 << 10) + 100) != bytes([i]):
            raise Failure(f"round {i}: the mount has old data")
        size = os.fstat(fd).st_size
        writing_guest.qemu_img("resize", "-q", "-f", "raw", f"{export}/seen/f", "+4k")
        if os.fstat(fd).st_size != size + 4096:
            raise Failure(f"round {i}: the mount has an old size")
        if os.path.exists(f"{mount}/seen/{i}"):
            raise Failure(f"{i} is there already")
        writing_guest.qemu_img("create", "-q", "-f", "raw", f"{export}/seen/{i}", "1M")
        if not os.path.exists(f"{mount}/seen/{i}"):
            raise Failure(f"round {i}: the mount misses a new file")
    os.close(fd)


def test(cluster):
    scratch = cluster.root + "-scratch"
    os.makedirs(scratch, exist_ok=True)
    raw = f"{scratch}/vm.raw"
    guest_image.make_image(writing_guest.kernel(cluster), raw)
    first, second = (nfs_cluster.ADDRESS[s] for s in cluster.sites[:2])
    nfs_client.network(nfs_cluster.ADDRESS.values())
    cluster.start()
    cluster.wait_healthy()
    pauses = Pauses(cluster.root)
    seen_on_the_mount(cluster.mount(cluster.sites[0]), f"nfs://{first}")
    os.mkdir(f"{cluster.mount(cluster.sites[2])}/images")
    writing_guest.qemu_img("convert", "-O", "qcow2", raw, f"nfs://{first}/images/vm.qcow2")
    machine = writing_guest.Guest(f"nfs://{first}/images/vm.qcow2")
    try:
        machine.ready()
        writing_guest.start_writer(machine)
        began = time.monotonic()
        cluster.of("access", cluster.sites[0])[0].kill()
        nfs_cluster.lead(first, second)
        count = len(machine.written)
        wait_for("the guest to go on", lambda: len(machine.written) > count + 20, 120)
        gap = machine.longest_gap(began, pauses)
        print(f"access server killed: longest gap between the guest's writes {gap:.2f} s", flush=True)
        if gap > GAP_MAX:
            raise Failure(f"the guest waited {gap:.2f} s (limit {GAP_MAX} s)")
        machine.stop_writer()
        machine.shut_down()
        written = machine.written
        machine = writing_guest.Guest(f"nfs://{second}/images/vm.qcow2")
        code = machine.ready()
        n = writing_guest.check_files(machine, written)
        print(f"booted again: fsck {code}, {n} files as acknowledged", flush=True)
        if code != 0:
            raise Failure(f"the guest's fsck ended with {code} after a clean shutdown")
        machine.shut_down()
    except BaseException:
        print(f"--- console of the guest, which wrote {len(machine.written)} files\n{machine.console()}",
              file=sys.stderr)
        raise
    finally:
        machine.kill()
    writing_guest.qemu_img("check", "-q", f"{cluster.mount(cluster.sites[2])}/images/vm.qcow2")
    shutil.rmtree(scratch)


if __name__ == "__main__":
    if not ctypes.util.find_library("nfs"):
        print("not installed: qemu-block-extra")
        sys.exit(77)
    sys.exit(main_guard(test, nfs_cluster.NfsCluster(sys.argv[1], sys.argv[2]), prepare=writing_guest.kernel))
