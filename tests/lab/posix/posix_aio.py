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


def part_of_a_write_fails(a, b):
    """A later piece fails, or the only one is short. The file is longer, but the kernel cuts to its old size."""
    for name, size in (("pieces", MIB), ("short", PAGE)):
        write(f"{a}/{name}", bytes(PAGE))
        with Opened(f"{a}/{name}", os.O_RDWR | os.O_DIRECT) as fd:
            os.fstat(fd)
            append(f"{b}/{name}", b"b" * PAGE)
            result = submit(fd, PWRITE, mmap.mmap(-1, 3 * size), LARGEST - size)
            expect("a write across the largest size ends there, or fails", result <= size, True)
        with Opened(f"{b}/{name}", os.O_RDONLY) as fd:
            expect(f"{name}: what another site had appended", os.pread(fd, 4, PAGE), b"bbbb")
        os.unlink(f"{a}/{name}")


def file_is_written_anew(a, b):
    """Another site has replaced this handle's bytes by as many of its own."""
    with Opened(f"{a}/f", os.O_RDWR | os.O_DIRECT | os.O_CREAT) as fd:
        os.pwrite(fd, mmap.mmap(-1, PAGE), 0)
        os.truncate(f"{b}/f", 0)
        os.fstat(fd)
        append(f"{b}/f", b"b" * PAGE)
        expect("a write behind the largest size", submit(fd, PWRITE, mmap.mmap(-1, PAGE), LARGEST), -errno.EFBIG)
        expect("the size elsewhere", os.stat(f"{b}/f").st_size, PAGE)


def failed_write_is_rolled_back(a, b):
    """By the kernel or by the program, if that removes only its own bytes."""
    size = LARGEST - MIB
    with Opened(f"{a}/f", os.O_RDWR | os.O_DIRECT | os.O_CREAT) as fd:
        os.ftruncate(fd, size)
        expect("a write across the largest size", submit(fd, PWRITE, mmap.mmap(-1, 3 * MIB), size), -errno.EFBIG)
        expect("the size after the kernel's truncate", os.stat(f"{b}/f").st_size, size)
        expect("a write up to the largest size", os.pwrite(fd, mmap.mmap(-1, MIB), size), MIB)
        expect("the next write", libc.pwrite(fd, b"a", 1, ctypes.c_long(LARGEST)), -1)
        expect("the program's truncate", libc.ftruncate(fd, ctypes.c_long(size)), 0)
        expect("the size after it", os.stat(f"{b}/f").st_size, size)
    os.unlink(f"{a}/f")


def truncate_may_be_the_kernels(a, b):
    """A program's truncate is not left out silently. After a write through the page cache, no question for
    security.capability comes before it, by which it would differ from the kernel's."""
    with Opened(f"{a}/f", os.O_RDWR | os.O_DIRECT | os.O_CREAT) as fd, Opened(f"{a}/f", os.O_WRONLY) as cached:
        os.write(cached, bytes(PAGE))
        append(f"{b}/f", b"b" * PAGE)
        expect("a write behind the largest size", libc.pwrite(fd, b"a", 1, ctypes.c_long(LARGEST)), -1)
        if libc.ftruncate(fd, ctypes.c_long(PAGE)) < 0:
            expect("the truncate's error", ctypes.get_errno(), errno.EINTR)
            expect("the size after it", os.stat(f"{b}/f").st_size, 2 * PAGE)
            expect("the same call again", libc.ftruncate(fd, ctypes.c_long(PAGE)), 0)
        expect("the size after a truncate that succeeded", os.stat(f"{b}/f").st_size, PAGE)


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


CALLS = [asynchronous_read, asynchronous_write_fails, part_of_a_write_fails, file_is_written_anew,
         failed_write_is_rolled_back, truncate_may_be_the_kernels, asynchronous_append]
