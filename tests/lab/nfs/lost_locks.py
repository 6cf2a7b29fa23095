"""What the tests share in which a client loses its files: messages between guest and host, and QEMU's locks."""

import fcntl
import os
import struct

from lab.nfs import nfs_cluster
from cluster import wait_for

OLD, NEW, LATE = (letter * 4096 for letter in (b"o", b"n", b"l"))

FLOCK = "hhqqi4x"
LEASE = 30      # seconds


def tell(shared, what):
    with open(f"{shared}/{what}", "w"):
        pass


def hear(shared, what):
    wait_for(f"the host to say {what}", lambda: os.path.exists(f"{shared}/{what}"), 600)


def begin(path, locks):
    fd = os.open(path, os.O_RDWR)
    if locks:
        fcntl.lockf(fd, fcntl.LOCK_EX)
    os.pwrite(fd, OLD, 0)
    os.fsync(fd)
    return fd


def is_refused(fd):
    """Nothing that it writes arrives, as long as it has the file open."""
    for _ in range(3):
        try:
            os.pwrite(fd, LATE, 0)
            os.fsync(fd)
            return False
        except OSError as e:
            print(f"refused: {e}", flush=True)
    return True


def nfs_addresses(cluster):
    return [nfs_cluster.ADDRESS[s] for s in cluster.sites[:2]]


def qemu_opens(path, flags):
    """Read locks on single bytes say what it does with the image, and what others must not."""
    fd = os.open(path, flags)
    for byte in (100, 201, 203) if flags & os.O_ACCMODE == os.O_RDONLY else (100, 101, 103, 201, 203):
        fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack(FLOCK, fcntl.F_RDLCK, os.SEEK_SET, byte, 1, 0))
    return fd


def is_locked(path):
    """As QEMU finds out."""
    with open(path, "r+b") as f:
        found = fcntl.fcntl(f, fcntl.F_OFD_GETLK, struct.pack(FLOCK, fcntl.F_WRLCK, os.SEEK_SET, 201, 1, 0))
    return struct.unpack(FLOCK, found)[0] != fcntl.F_UNLCK
