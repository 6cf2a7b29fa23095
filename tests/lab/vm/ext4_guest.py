"""A guest with e2fsprogs, whose disks each hold one ext4 and nothing else. QEMU loads its kernel."""

import glob
import os
import re
import shutil

import guest_image
import qemu
from cluster import run

TOOLS = ("/sbin/tune2fs", "/sbin/dumpe2fs")
INIT = """#!/bin/sh
/bin/busybox --install -s /bin
export PATH=/sbin:/bin
mount -t proc proc /proc
mount -t devtmpfs dev /dev
mkdir -p /etc; ln -s /proc/mounts /etc/mtab
for m in {modules}; do modprobe $m; done
exec </dev/ttyS0 >/dev/ttyS0 2>&1
stty -echo
echo "guest ready"
while read -r line; do eval "$line"; echo "done $?"; done
"""
BOOT_SECONDS = 600          # without KVM, and beside three sites and their network


def fetch_kernel(directory):
    os.environ["PATH"] += ":/sbin:/usr/sbin"
    return guest_image.fetch_kernel(directory)


def make_system(tree, scratch, files=()):
    """QEMU's options that boot it."""
    shutil.rmtree(scratch, ignore_errors=True)
    libraries = set(re.findall(r"(/\S+) \(0x", run(["ldd", *TOOLS])))
    initrd = guest_image.make_initramfs(tree, scratch, INIT, files=[*TOOLS, *libraries, *files])
    return ["-kernel", glob.glob(f"{tree}/boot/vmlinuz-*")[0], "-initrd", initrd,
            "-append", "console=ttyS0 quiet no_timer_check panic=-1"]


def make_disk(path, mib):
    """With the features that mke2fs gives a disk of usual size, and nothing left for the guest to initialize."""
    run(["mke2fs", "-qF", "-t", "ext4", "-T", "default", "-E", "lazy_itable_init=0,lazy_journal_init=0", path, f"{mib}M"])


class Guest(qemu.Guest):
    """Its disks are vda, vdb and so on. cache: QEMU's mode for all but the first."""

    def __init__(self, system, disks, cache="none", told=None):
        others = [word for disk in disks[1:] for word in ("-drive", f"file={disk},if=virtio,format=raw,cache={cache}")]
        super().__init__(disks[0], "raw", [*others, *system], told=told)
        self.expect("guest ready", BOOT_SECONDS)

    def says(self, command):
        """Its output, if it succeeds."""
        self.command(f"({command}) >/tmp/said 2>&1 || (cat /tmp/said; false)")
        self.send("sed 's/^/: /' /tmp/said")
        lines = iter(lambda: self.expect((":", "done ")), "done 0")
        return "".join(line[2:] + "\n" for line in lines)
