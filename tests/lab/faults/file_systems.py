"""File systems on loop devices, somebody else who fills them, and power cuts.

FILE_SYSTEM in the environment is ext4 (default), xfs or btrfs. SECTOR is the size of the devices' sectors (default 512).
"""

import errno
import fcntl
import os
import struct
import subprocess

from cluster import run

MIB = 1 << 20
FILE_SYSTEM = os.environ.get("FILE_SYSTEM", "ext4")
SECTOR = int(os.environ.get("SECTOR", "512"))
MKFS = {"ext4": ["mkfs.ext4", "-q", "-m", "0"], "xfs": ["mkfs.xfs", "-q"], "btrfs": ["mkfs.btrfs", "-q"]}
LOOP_SET_STATUS64, LOOP_GET_STATUS64, LOOP_INFO_BYTES, LOOP_OFFSET_AT = 0x4C04, 0x4C05, 232, 24


class FileSystem:
    """With room for about `mib`. Its image and its mount point are beside `base`."""

    def __init__(self, base, mib, kind=FILE_SYSTEM, sector=SECTOR):
        self.mount, self.image, self.kind, self.sector = base + ".mnt", base + ".img", kind, sector
        self.mib = {"ext4": mib, "xfs": max(mib + 64, 300), "btrfs": mib + 104}[kind]
        self.device = None

    def attach(self, first=None):
        """The device is gone with its mount, also if the test is killed."""
        self.device = run(["losetup", "--find", "--show", "--sector-size", str(self.sector), self.image]).strip()
        try:
            if first:
                run([*first, self.device])
            run(["mount", "-t", self.kind, self.device, self.mount])
        finally:
            run(["losetup", "--detach", self.device])

    def make(self):
        os.makedirs(self.mount)
        with open(self.image, "wb") as f:
            f.truncate(self.mib * MIB)
        self.attach(MKFS[self.kind])

    def remove(self):
        subprocess.run(["umount", "-l", self.mount], stderr=subprocess.DEVNULL)

    def fail(self):
        """The device ends at once, so all is lost that the kernel had not sent to it."""
        with open(self.device, "rb") as device:
            info = bytearray(LOOP_INFO_BYTES)
            fcntl.ioctl(device, LOOP_GET_STATUS64, info)
            struct.pack_into("=Q", info, LOOP_OFFSET_AT, self.mib * MIB)
            fcntl.ioctl(device, LOOP_SET_STATUS64, info)

    def cut_power(self):
        """It fails, and is mounted again."""
        self.fail()
        run(["umount", self.mount])
        self.attach()

    def fill(self):
        """To the last block."""
        fd = os.open(os.path.join(self.mount, "foreign"), os.O_WRONLY | os.O_CREAT)
        size = os.fstat(fd).st_size
        for step in (16 * MIB, MIB, 4096):
            try:
                while True:
                    os.posix_fallocate(fd, size, step)
                    size += step
            except OSError as e:
                if e.errno != errno.ENOSPC:
                    raise
        os.close(fd)

    def free(self):
        os.unlink(os.path.join(self.mount, "foreign"))
        if self.kind != "ext4":     # the others free a file's blocks later
            self.commit()

    def commit(self):
        run(["sync", "--file-system", self.mount])
