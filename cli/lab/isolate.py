"""Own loopback networks and mounts for a test, so that several may run beside one another and beside a
demo: all clusters of the lab use the same addresses and ports."""

import contextlib
import ctypes
import fcntl
import os
import pathlib
import socket
import stat
import struct

CLONE_NEWNS, CLONE_NEWNET = 0x00020000, 0x40000000
MS_BIND, MS_REC, MS_PRIVATE = 0x1000, 0x4000, 0x40000
SIOCGIFFLAGS, SIOCSIFFLAGS, IFF_UP = 0x8913, 0x8914, 1
IFREQ = struct.Struct("16sh22x")


def libc_call(name, *args):
    libc = ctypes.CDLL(None, use_errno=True)
    if getattr(libc, name)(*args) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), name)


def loopback_up():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        _, flags = IFREQ.unpack(fcntl.ioctl(s, SIOCGIFFLAGS, IFREQ.pack(b"lo", 0)))
        fcntl.ioctl(s, SIOCSIFFLAGS, IFREQ.pack(b"lo", flags | IFF_UP))


def isolate():
    """This process and its children to come see no network but their own loopback; what they mount is
    seen by nobody else, and gone with the last of them."""
    libc_call("unshare", CLONE_NEWNS | CLONE_NEWNET)
    libc_call("mount", b"none", b"/", None, MS_REC | MS_PRIVATE, None)
    loopback_up()


def cover(directory):
    """Mounts a directory of mode 0755 over this one, with the same entries."""
    real = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    libc_call("mount", b"open", os.fsencode(directory), b"tmpfs", 0, b"mode=755")
    for entry in os.scandir(real):
        source, target = f"/proc/self/fd/{real}/{entry.name}", pathlib.Path(directory, entry.name)
        with contextlib.suppress(FileNotFoundError):    # somebody has just removed it
            if entry.is_symlink():
                target.symlink_to(os.readlink(source))
                continue
            if entry.is_dir():
                target.mkdir()
            else:
                target.touch()
            libc_call("mount", os.fsencode(source), os.fsencode(target), None, MS_BIND | MS_REC, None)
    os.close(real)


def open_way_to(directory):
    """After isolate(): makes the directory, and lets the other users that a test plays reach it, also below a private
    home directory. No mode changes on the disk."""
    os.makedirs(directory, exist_ok=True)
    for above in reversed(pathlib.Path(directory).resolve().parents):
        if not above.stat().st_mode & stat.S_IXOTH:
            cover(above)
