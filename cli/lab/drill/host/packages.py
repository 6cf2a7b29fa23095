"""The Debian packages that drills need beyond distcloud's own, by a program or file that each one brings."""

import os
import shutil

from cluster import Failure

NETWORK = {"ip": "iproute2", "ping": "iputils-ping", "bird": "bird2", "birdc": "bird2", "nsenter": "util-linux",
           "sysctl": "procps"}
DISKS = {"mkfs.ext4": "e2fsprogs", "fsfreeze": "util-linux"}
VIRTUAL_MACHINE = {"qemu-system-x86_64": "qemu-system-x86", "qemu-img": "qemu-utils", "debugfs": "e2fsprogs",
                   "/bin/busybox": "busybox-static", "/sbin/e2fsck.static": "e2fsck-static", "syslinux": "syslinux",
                   "/usr/lib/syslinux/mbr/mbr.bin": "syslinux-common", "mcopy": "mtools", "sfdisk": "fdisk",
                   "cpio": "cpio", "depmod": "kmod"}


def need(packages: dict[str, str]) -> None:
    """Names all that are missing at once."""
    path = os.environ.get("PATH", os.defpath).split(":")
    os.environ["PATH"] = ":".join(dict.fromkeys([*path, "/usr/sbin", "/sbin"]))
    missing = {package for name, package in packages.items()
               if not (os.path.exists(name) if name.startswith("/") else shutil.which(name))}
    if missing:
        raise Failure(f"this needs more packages: apt install {' '.join(sorted(missing))}")
