"""A virtual machine that costs next to no processor time. QEMU, its virtio disks, its block drivers and its live migration
are real. Its processor halts at once, and this module drives the disks instead, by QEMU's qtest protocol."""

import base64
import collections
import contextlib
import itertools
import os
import socket
import struct
import subprocess
import threading
import time

from cluster import Failure, wait_for
from qemu import Qmp

HANGS_AFTER = 1800  # seconds; longer than any outage of a story
SECTOR = 512
READ, WRITE, FLUSH, WRITE_ZEROES = 0, 1, 4, 13
FEATURES = 1 << 9 | 1 << 14     # a write cache with flushes; writing zeros
UNMAP = 1
# The registers of a legacy virtio device, and its states.
GUEST_FEATURES, QUEUE_PAGE, NOTIFY, STATUS = 4, 8, 16, 18
FOUND, READY = 3, 7
QUEUE = 32
NEXT, DEVICE_WRITES, NO_INTERRUPT = 1, 2, 1
# The memory of each disk: descriptors, the two rings, and a slot for each request in flight.
AVAILABLE, USED, SLOTS, SLOT = 16 * QUEUE, 0x1000, 0x2000, 0x20000
BALLAST_AT, BALLAST = 8 << 20, 4 << 20      # at the rate of SLOW, a migration takes minutes for it
SLOW, FAST = 4096, 1 << 30
FIRST_SLOT = 4      # on the PCI bus
launches = itertools.count()

# data: what is written, or how many bytes are read or zeroed
Request = collections.namedtuple("Request", "kind offset data")


def port_of(disk):
    return 0xC000 + 0x100 * disk


def memory_of(disk):
    return (1 + disk) << 20


def store(address, data):
    return f"b64write {address} {len(data)} {base64.b64encode(data).decode()}"


class Qemu:
    """One process on a host of cities.py. Its sockets lie with the host's logs, which can be reached from outside."""

    def __init__(self, host, name, drives, more=""):
        self.host, self.files = host, f"qemu-{name}-{next(launches)}"
        disks = "".join(f" -drive if=none,id=d{n},cache=none,discard=unmap,werror=report,{drive} -device virtio-blk-pci,"
                        f"drive=d{n},addr={FIRST_SLOT + n},disable-modern=on,vectors=0,queue-size={QUEUE}"
                        for n, drive in enumerate(drives))
        listens = f"unix:/var/log/{self.files}.{{}},server=on,wait=off"
        self.process = subprocess.Popen(host.argv(
            "[ -e /run/halt.rom ] || head -c 64K /dev/zero | tr '\\0' '\\364' >/run/halt.rom; "
            f"exec qemu-system-x86_64 -name {name} -accel tcg,tb-size=1 -m 16 -nodefaults -display none -bios /run/halt.rom "
            f"-pidfile /run/{self.files}.pid -qtest {listens.format('qtest')} -qtest-log none -qmp {listens.format('qmp')}"
            f"{disks} {more} >/var/log/{self.files}.log 2>&1"), stdin=subprocess.DEVNULL)
        directory = os.open(f"{host.base}/disk/var/log", os.O_PATH)     # a socket's path may have 107 bytes
        try:
            self.qmp = Qmp(f"/proc/self/fd/{directory}/{self.files}.qmp", 600 if self.listens() else 1)
            with socket.socket(socket.AF_UNIX) as connection:
                connection.connect(f"/proc/self/fd/{directory}/{self.files}.qtest")
                self.qtest = connection.makefile("rw")
        except (OSError, Failure) as e:
            raise Failure(f"{name} does not start on {host.name}: {e}\n{self.log()}") from None
        finally:
            os.close(directory)

    def listens(self):
        path = f"{self.host.base}/disk/var/log/{self.files}.qmp"
        wait_for("QEMU to start", lambda: os.path.exists(path) or self.process.poll() is not None, 600)
        return self.process.poll() is None

    def log(self):
        with open(f"{self.host.base}/disk/var/log/{self.files}.log", errors="replace") as f:
            return f.read()

    def ask(self, *commands):
        self.qtest.write("".join(f"{command}\n" for command in commands))
        self.qtest.flush()
        answers = [self.qtest.readline() for _ in commands]
        if not all(answer.startswith("OK") for answer in answers):
            raise Failure(f"QEMU on {self.host.name} has ended, or refuses a command: {answers[-1][:80]}\n{self.log()}")
        return [answer[2:].strip() for answer in answers]

    def quit(self):
        with contextlib.suppress(OSError, Failure):     # it may end before it answers
            self.qmp.do("quit")
        wait_for("QEMU to end", lambda: self.process.poll() is not None, 600)
        self.close()

    def kill(self):
        self.host.run(f"kill -9 $(cat /run/{self.files}.pid)")

    def close(self):
        for connection in (self.qmp, self.qtest):
            with contextlib.suppress(OSError):
                connection.close()


class VirtioMachine:
    def __init__(self, host, name, drives):
        """drives: the options of QEMU's -drive for each disk."""
        self.name, self.qemu = name, Qemu(host, name, drives)
        self.processor = threading.Lock()       # whoever else has it stops the guest
        self.submitted = [0] * len(drives)
        self.is_abandoned = False       # QEMU runs on, but nobody waits for its requests
        self.qemu.ask(f"memset {BALLAST_AT} {BALLAST} 1")
        for disk in range(len(drives)):
            device, port = 1 << 31 | (FIRST_SLOT + disk) << 11, port_of(disk)
            self.qemu.ask(f"outl 0xcf8 {device | 0x10}", f"outl 0xcfc {port}",      # its first base address
                          f"outl 0xcf8 {device | 4}", "outw 0xcfc 5",               # it may use ports and memory
                          f"outb {port + STATUS} {FOUND}", f"outl {port + GUEST_FEATURES} {FEATURES}",
                          f"writew {memory_of(disk) + AVAILABLE} {NO_INTERRUPT}",
                          f"outl {port + QUEUE_PAGE} {memory_of(disk) >> 12}", f"outb {port + STATUS} {READY}")

    def ask(self, *commands):
        with self.processor:
            return self.qemu.ask(*commands)

    def submit(self, disk, requests):
        """A slot has the header, at 16 the status, and from 512 on the data."""
        memory, descriptors, commands = memory_of(disk), b"", []
        for n, (kind, offset, data) in enumerate(requests):
            slot, first = memory + SLOTS + n * SLOT, len(descriptors) // 16
            if kind == WRITE_ZEROES:
                data = struct.pack("<QII", offset // SECTOR, data // SECTOR, UNMAP)
            header = struct.pack("<IIQB", kind, 0, offset // SECTOR, 0xFF)
            commands.append(store(slot, header if kind in (READ, FLUSH) else header.ljust(SECTOR, b"\0") + data))
            middle = [] if kind == FLUSH else [(slot + SECTOR, data, NEXT | DEVICE_WRITES) if kind == READ else
                                               (slot + SECTOR, len(data), NEXT)]
            for following, part in enumerate([(slot, 16, NEXT), *middle, (slot + 16, 1, DEVICE_WRITES)], first + 1):
                descriptors += struct.pack("<QIHH", *part, following)
            commands.append(f"writew {memory + AVAILABLE + 4 + 2 * (self.submitted[disk] % QUEUE)} {first}")
            self.submitted[disk] = (self.submitted[disk] + 1) % (1 << 16)
        self.ask(*commands, store(memory, descriptors), f"writew {memory + AVAILABLE + 2} {self.submitted[disk]}",
                 f"outw {port_of(disk) + NOTIFY} 0")

    def wait_idle(self, disk):
        pause, end = 0.003, time.monotonic() + HANGS_AFTER
        while not self.is_abandoned:
            if time.monotonic() > end:
                raise Failure(f"a request of {self.name} on {self.qemu.host.name} has hung for {HANGS_AFTER} s")
            time.sleep(pause)
            if int(self.ask(f"readw {memory_of(disk) + USED + 2}")[0], 0) == self.submitted[disk]:
                return
            pause = min(pause * 2, 0.1)
        raise Failure(f"{self.name} on {self.qemu.host.name} is abandoned")

    def do(self, disk, requests):
        """Up to seven requests at once. Returns the data of the reads."""
        self.submit(disk, requests)
        self.wait_idle(disk)
        slots = [(memory_of(disk) + SLOTS + n * SLOT, request) for n, request in enumerate(requests)]
        answers = self.ask(*(f"readb {slot + 16}" for slot, _ in slots),
                           *(f"b64read {slot + SECTOR} {request.data}" for slot, request in slots if request.kind == READ))
        for (kind, offset, _), status in zip(requests, answers):
            if int(status, 0):
                raise Failure(f"{self.name} on {self.qemu.host.name} gets an I/O error from disk {disk}, for a request "
                              f"of kind {kind} at {offset}\n{self.qemu.log()}")
        return [base64.b64decode(data) for data in answers[len(requests):]]

    def migrate(self, host, drives, meanwhile):
        """The guest works on while both processes have its disks open, until meanwhile() returns."""
        source, target = self.qemu, Qemu(host, self.name, drives, "-incoming defer")
        address = f"tcp:{host.address}:49152"
        target.qmp.do("migrate-incoming", uri=address)
        source.qmp.do("migrate-set-parameters", **{"max-bandwidth": SLOW, "downtime-limit": 1})
        source.qmp.do("migrate", uri=address)
        meanwhile()

        def arrived():
            state = source.qmp.do("query-migrate")
            if state["status"] == "failed":
                raise Failure(f"{self.name} does not migrate: {state}\n{source.log()}{target.log()}")
            return state["status"] == "completed" and target.qmp.do("query-status")["status"] != "inmigrate"
        with self.processor:
            source.qmp.do("migrate-set-parameters", **{"max-bandwidth": FAST, "downtime-limit": 300})
            wait_for(f"{self.name} to arrive on {host.name}", arrived, 600, 0.1)
            if not target.qmp.do("query-status")["running"]:
                raise Failure(f"{self.name} does not run on {host.name}:\n{target.log()}")
            self.qemu = target
        source.quit()
