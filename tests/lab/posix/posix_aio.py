"""Asynchronous input and output (libaio), which the kernel hands over in another way than read and write."""

import ctypes
import errno
import mmap
import os
import struct

from lab.posix.posix_calls import MIB, PAGE, Opened, expect, libc, write

IO_SETUP, IO_DESTROY, IO_GETEVENTS, IO_SUBMIT = 206, 207, 208, 209
PREAD, PWRITE = 0, 1
LARGEST = 64 << 40


def submit(fd, what, buffer, offset):
    """One call of the whole buffer; its result as the kernel tells it: bytes, or a negative error."""
    context, address = ctypes.c_ulong(0), ctypes.addressof(ctypes.c_char.from_buffer(buffer))
    iocb = ctypes.create_string_buffer(
        struct.pack("=QIiHhIQQqQII", 0, 0, 0, what, 0, fd, address, len(buffer), offset, 0, 0, 0), 64)
    event = ctypes.create_string_buffer(32)
    one = ctypes.c_long(1)
    expect("io_setup", libc.syscall(IO_SETUP, 1, ctypes.byref(context)), 0)
    expect("io_submit", libc.syscall(IO_SUBMIT, context, one, (ctypes.c_void_p * 1)(ctypes.addressof(iocb))), 1)
    expect("io_getevents", libc.syscall(IO_GETEVENTS, context, one, one, event, None), 1)
    libc.syscall(IO_DESTROY, context)
    return struct.unpack("=QQqq", event.raw)[2]


def append(path, data):
    with Opened(path, os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, data)
        os.fsync(fd)


def asynchronous_read(a, b):
    """It finds what another site has appended."""
    write(f"{a}/f", bytes(PAGE))
    with Opened(f"{a}/f", os.O_RDONLY | os.O_DIRECT) as fd:
        os.fstat(fd)
        append(f"{b}/f", b"b" * PAGE)
        page = mmap.mmap(-1, PAGE)
        expect("an asynchronous read of what was appended", submit(fd, PREAD, page, PAGE), PAGE)
        expect("its bytes", page[:], b"b" * PAGE)


def asynchronous_write_fails(a, b):
    """The kernel then cuts the file to the size it knows: what another site has appended stays."""
    write(f"{a}/f", bytes(PAGE))
    with Opened(f"{a}/f", os.O_RDWR | os.O_DIRECT) as fd:
        os.fstat(fd)
        append(f"{b}/f", b"b" * PAGE)
        expect("a write behind the largest size", submit(fd, PWRITE, mmap.mmap(-1, PAGE), LARGEST), -errno.EFBIG)
        expect("the size elsewhere", os.stat(f"{b}/f").st_size, 2 * PAGE)
        expect("and here", os.stat(f"{a}/f").st_size, 2 * PAGE)
        os.ftruncate(fd, PAGE)
        expect("cut by the program itself", os.stat(f"{b}/f").st_size, PAGE)


def asynchronous_append(a, b):
    """More than the kernel hands over at once stays in one piece, and in order."""
    size, rounds = 4 * MIB, 12
    buffer = mmap.mmap(-1, size)
    with Opened(f"{a}/f", os.O_WRONLY | os.O_APPEND | os.O_DIRECT | os.O_CREAT) as fd:
        for start in range(0, rounds * size, size):
            for at in range(0, size, PAGE):
                buffer[at:at + 8] = struct.pack("=Q", start + at)
            expect("an append", submit(fd, PWRITE, buffer, 0), size)
    with Opened(f"{b}/f", os.O_RDONLY) as fd:
        wrong = [at for at in range(0, rounds * size, PAGE) if os.pread(fd, 8, at) != struct.pack("=Q", at)]
    expect("pages elsewhere that are not in order", wrong[:4], [])


CALLS = [asynchronous_read, asynchronous_write_fails, asynchronous_append]
