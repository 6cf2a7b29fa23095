#!/usr/bin/env python3
"""A guest on a project's member fills the quota. QEMU pauses it with its default policy for write errors, and again
if it is resumed too early. With a higher quota it goes on, and another site finds its data in the image.

usage: guest_quota.py BINDIR DIRECTORY
"""

import hashlib
import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import expect
from lab.operations.tenants import MIB, becomes_member, show
from lab.vm.writing_guest import kernel, qemu_img
import guest_image
import qemu
from cluster import Cluster, main_guard, run, wait_for

ROOM_MIB, FILE_MIB = 4, 12


def pauses(guest, monitor):
    wait_for("QEMU to pause the guest",
             lambda: not guest.lines.empty() or monitor.do("query-status")["status"] == "io-error", 120)
    disks = [d["io-status"] for d in monitor.do("query-block") if d["device"] == "virtio0"]
    expect(disks == ["nospace"], f"the guest's disk is {disks}:\n{guest.console()}")


def fills_quota(cluster, image, form, socket):
    """Returns the sum of the file that the guest wrote."""
    guest = qemu.Guest(image, form, ["-qmp", f"unix:{socket},server,nowait"])
    try:
        monitor = qemu.Qmp(socket)
        guest.ready()
        guest.send(f"dd if=/dev/urandom of=/tmp/data bs=1M count={FILE_MIB}; sync; echo sum $(md5sum </tmp/data)")
        written = guest.expect("sum ").split()[1]
        guest.expect("done ")
        quota = show(cluster, "geo")["bytes"] + ROOM_MIB * MIB
        cluster.distcloud("project", "set", "geo", "--quota", str(quota))
        wait_for("the quota in df", lambda: (df := os.statvfs(image)).f_blocks * df.f_frsize == quota)
        guest.send("dd if=/tmp/data of=/mnt/data bs=1M conv=fsync 2>/dev/null")
        pauses(guest, monitor)
        monitor.do("cont")
        pauses(guest, monitor)
        cluster.distcloud("project", "set", "geo", "--quota", "1G")
        monitor.do("cont")
        expect(guest.expect("done ") == "done 0", f"the guest's write failed:\n{guest.console()}")
        guest.shut_down()
        return written
    finally:
        guest.kill()


def test(cluster):
    scratch = cluster.root + "-scratch"
    os.makedirs(scratch, exist_ok=True)
    fresh, after = f"{scratch}/fresh.raw", f"{scratch}/after.raw"
    guest_image.make_image(kernel(cluster), fresh)
    cluster.start()
    cluster.distcloud("project", "create", "geo")
    mount = becomes_member(cluster, cluster.sites[1])
    for form in "raw", "qcow2":
        cluster.distcloud("project", "set", "geo", "--quota", "none")
        qemu_img("convert", "-t", "none", "-O", form, fresh, f"{mount}/{form}")
        written = fills_quota(cluster, f"{mount}/{form}", form, f"{scratch}/qmp")
        elsewhere = f"{cluster.mount(cluster.sites[0])}/geo/{form}"
        if form == "qcow2":
            qemu_img("check", "-q", elsewhere)
        qemu_img("convert", "-f", form, "-O", "raw", elsewhere, after)
        partition = f"{after}?offset={guest_image.DATA_AT}"
        run(["e2fsck", "-fn", partition])
        run(["debugfs", "-R", f"dump data {scratch}/{form}", partition])
        with open(f"{scratch}/{form}", "rb") as f:
            expect(hashlib.md5(f.read()).hexdigest() == written, f"{form}: the guest's file has other data")
        print(f"{form}: paused at the quota, resumed, and the data is right", flush=True)
    shutil.rmtree(scratch)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1), prepare=kernel))
