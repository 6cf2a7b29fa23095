"""Asks a mount what it last knew of a file, by IOCTL_LAST_KNOWN."""

import fcntl
import os
import struct
from collections import namedtuple

from lab.monitoring.watching import expect

IOCTL_LAST_KNOWN = 0xfff8dc44
Known = namedtuple("Known", "ino size used mtime ctime mode uid gid flags server host value")


def last_known(directory, path="", depth=0, xattr=""):
    """{name: Known}, in the order of the records; None if it is refused."""
    fd, cursor, more, found = os.open(directory, os.O_RDONLY | os.O_DIRECTORY), b"", True, {}
    try:
        while more:
            arg = bytearray(struct.pack("32sI12x1024s256s15048x", cursor, depth, path.encode(), xattr.encode()))
            fcntl.ioctl(fd, IOCTL_LAST_KNOWN, arg)
            cursor, refusal, more, length = struct.unpack_from("32s4x3I", arg)
            if refusal:
                return None
            at = 1328
            while at < 1328 + length:
                numbers, texts = struct.unpack_from("<5Q5I", arg, at), []
                at += 60
                for _ in range(3):
                    n, = struct.unpack_from("<H", arg, at)
                    texts.append(arg[at + 2:at + 2 + n].decode())
                    at += 2 + n
                expect(texts[0] not in found, f"{texts[0]} is listed twice")
                found[texts[0]] = Known(*numbers, *texts[1:])
    finally:
        os.close(fd)
    return found


def error_of(*args):
    try:
        last_known(*args)
    except OSError as e:
        return e.errno
    return 0
