"""Images that a host has open with QEMU's locks while others take them over, and what both must see then."""

import errno
import os
import subprocess

from lab.nfs.lost_locks import qemu_opens
from cluster import Failure

OLD, NEW, LATE = 1, 2, 3
TEMPLATES = ("template", "changed-template")
TAKEN = ("written", "paused", "read-by-writer", "changed-template")
IMAGES = ("looked-at", "template", *TAKEN)


class Locks:
    """A program that locks an image as QEMU does. read() and write() say whether they were carried out."""

    def __init__(self, path, writes):
        self.fd = qemu_opens(path, os.O_RDWR if writes else os.O_RDONLY)

    def attempt(self, call):
        try:
            return call()
        except OSError as e:
            if e.errno not in (errno.EIO, errno.ESTALE, errno.EBADF):    # the last: after a refused reclaim
                raise
            return False

    def read(self):
        return self.attempt(lambda: len(os.pread(self.fd, 4096, 0)) == 4096)

    def write(self, byte):
        return self.attempt(lambda: os.pwrite(self.fd, bytes([byte]) * 4096, 0) and os.fdatasync(self.fd) is None)

    def end(self):
        self.attempt(lambda: os.close(self.fd))


class Qemu:
    """The same by qemu-io."""

    def __init__(self, path, writes):
        self.process = subprocess.Popen(["stdbuf", "-oL", "qemu-io", "-f", "raw", "-t", "none", *([] if writes else ["-r"]), path],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if not self.command("length", "KiB"):
            raise Failure(f"qemu-io cannot open {path}")

    def command(self, text, good):
        print(text, file=self.process.stdin, flush=True)
        for line in self.process.stdout:
            if "failed" in line.lower() or good in line:
                return "failed" not in line.lower()
        return False

    def read(self):
        return self.command("read 0 4k", "ops;")

    def write(self, byte):
        return self.command(f"write -f -P {byte} 0 4k", "ops;")

    def end(self):
        self.process.communicate()


def make_images(at):
    for name in IMAGES:
        with open(f"{at}/{name}", "wb", buffering=0) as f:
            f.write(bytes([OLD]) * 8192)
            os.fsync(f.fileno())


def start_host(machine, at):
    host = {name: machine(f"{at}/{name}", name not in TEMPLATES) for name in IMAGES}
    for name, m in host.items():
        if not (m.read() if name in TEMPLATES else m.write(OLD)):
            raise Failure(f"{name}: the host cannot use it")
    return host


def meanwhile(machine, at):
    """What the other site does; returns the machines that still run."""
    for name in IMAGES:
        os.stat(f"{at}/{name}")
    with open(f"{at}/looked-at", "rb") as f:
        f.read()
    with open(f"{at}/read-by-writer", "r+b") as f:
        f.read()
    for name in ("written", "changed-template"):
        m = machine(f"{at}/{name}", True)
        if not m.write(NEW):
            raise Failure(f"{name}: the other site cannot write it")
        m.end()
    running = {"paused": machine(f"{at}/paused", True), "template": machine(f"{at}/template", False)}
    running["template"].read()
    return running


def check_host(host):
    for name, m in host.items():
        goes_on = m.read() if name in TEMPLATES else m.write(LATE)
        if goes_on == (name in TAKEN):
            raise Failure(f"{name}: the old host {'goes on' if goes_on else 'is fenced'}")
        m.end()


def check_others(running, at):
    if not running["paused"].write(NEW):
        raise Failure("the paused machine cannot write")
    for m in running.values():
        m.end()
    for name, byte in (("looked-at", LATE), ("written", NEW), ("paused", NEW), ("read-by-writer", OLD)):
        with open(f"{at}/{name}", "rb") as f:
            if f.read(4096) != bytes([byte]) * 4096:
                raise Failure(f"{name} is not as the last one who had it left it")
