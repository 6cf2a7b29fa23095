"""One sequence of commits to several files of a group, by FUSE and by NFS, and what is left of it."""

import contextlib
import os
import signal
import struct
import threading
import time

from lab.durability.homes import Commit
from lab.faults.own_files import start_apart
from lab.operations.tenants import NFS, NfsClient, opaque
from cluster import Failure, wait_for
from workload import PAGE, parse, record

FILES, SLOTS = 12, 64
RUN = 6                 # commits to one file, before the next has its turn
CLIENT = "127.9.0.1"
EXPORT = {"nfs": "yes", "nfs_clients": f"{CLIENT}/32"}
WRITE, FILE_SYNC, JUKEBOX = 7, 2, 10008


def place(n):
    """(file, slot) of a commit."""
    return n // RUN % FILES, (n // (RUN * FILES) * RUN + n % RUN) % SLOTS


def make_files(directory):
    """Only a file whose size stays has a log."""
    os.mkdir(directory)
    for file in range(FILES):
        with open(f"{directory}/{file}", "wb") as f:
            f.write(bytes(SLOTS * PAGE))
            os.fsync(f.fileno())


def last_left(directory):
    """The number of the commit after which the files were exactly as they are."""
    found = {}
    for file in range(FILES):
        with open(f"{directory}/{file}", "rb") as f:
            found |= {(file, slot): (parse(f.read(PAGE)) or (0, 0))[1] for slot in range(SLOTS)}
    last = max(found.values())
    wanted = dict.fromkeys(found, 0) | {place(n): n for n in range(1, last + 1)}
    missing = sorted(n for at, n in wanted.items() if found[at] != n)
    if missing:
        raise Failure(f"{directory} has commit {last}, but not {missing[:10]}")
    return last


class Exported:
    """The files by NFS 3. As a hard mount does, it repeats a call until the server answers."""

    def __init__(self, server, path, stopping):
        self.server, self.stopping, self.client = server, stopping, NfsClient(server, CLIENT)
        directory = wait_for(f"{path} by NFS", lambda: self.client.mount(path), 60)
        self.handles = [wait_for(f"{path}/{file} by NFS", lambda f=file: self.client.lookup(directory, str(f)), 60)
                        for file in range(FILES)]

    def close(self):
        if self.client:
            self.client.socket.close()
        self.client = None

    def write(self, file, slot, data):
        args = opaque(self.handles[file]) + struct.pack(">QII", slot * PAGE, len(data), FILE_SYNC) + opaque(data)
        while (status := self.call(args)) == JUKEBOX and not self.stopping.wait(0.05):
            pass
        if status:
            raise OSError(f"NFS status {status}")

    def call(self, args):
        try:
            self.client = self.client or NfsClient(self.server, CLIENT)
            status, rest = self.client.call(NFS, 3, WRITE, args)
            if rest:
                return status
        except (OSError, struct.error):
            pass
        self.close()
        return JUKEBOX


class Committer(threading.Thread):
    """Commits one page after the other at an access server. If that exports NFS, every second one goes that way."""

    def __init__(self, server, path):
        super().__init__(daemon=True)
        self.server, self.path, self.directory = server, path, server.mount + path
        self.confirmed, self.error, self.exported, self.stopping = {}, None, None, threading.Event()
        self.first = last_left(self.directory) + 1
        start_apart(self)

    def run(self):
        """Its descriptors are its own, so no other thread may close them."""
        try:
            with contextlib.ExitStack() as stack:
                files = [stack.enter_context(open(f"{self.directory}/{file}", "r+b", buffering=0)) for file in range(FILES)]
                if self.server.options.get("nfs"):
                    self.exported = stack.enter_context(contextlib.closing(Exported(self.server, self.path, self.stopping)))
                n = self.first
                while not self.stopping.wait(0.002):
                    self.commit(files, n)
                    n += 1
        except (OSError, Failure) as e:
            self.error = e

    def commit(self, files, n):
        (file, slot), begin = place(n), time.monotonic()
        if self.exported and n % 2:
            self.exported.write(file, slot, record(1, n, slot))
        else:
            os.pwrite(files[file].fileno(), record(1, n, slot), slot * PAGE)
            os.fdatasync(files[file].fileno())
        self.confirmed[n] = Commit(begin, time.monotonic())

    def goes_on(self):
        """Through all files."""
        wanted = len(self.confirmed) + RUN * FILES
        wait_for("the commits to go on", lambda: len(self.confirmed) >= wanted or self.error, 120)
        if self.error:
            raise Failure(f"a commit has failed: {self.error}")

    def runs_ahead(self, cores):
        """Stops these core servers, and lets it commit what it can without them."""
        for core in cores:
            core.signal(signal.SIGSTOP)
        for _ in range(5):
            before = len(self.confirmed)
            time.sleep(0.2)
            if len(self.confirmed) == before:
                break

    def end(self):
        self.stopping.set()
        wait_for("the commits to end", lambda: not self.is_alive(), 120)

    def nothing_is_lost(self, directory):
        self.end()
        last = last_left(directory)
        if last < max(self.confirmed):
            raise Failure(f"commit {max(self.confirmed)} was confirmed, and the last in {directory} is {last}")
