"""Disks on the datastore with a copy of their content in memory, and the commands for their snapshots."""

import ctypes
import fcntl
import json
import os
import random
import resource
import signal
import subprocess
import time

from cluster import Failure, wait_for
from drill.guard import expect

PAGE, MIB = 4096, 1 << 20
PUNCH_HOLE = 3      # with FALLOC_FL_KEEP_SIZE
# A server that stands still for two seconds is taken for silent, or has not yet seen a close.
NOT_YET = ("its core servers do not answer", "has not paused in time", "stop its guest first", "stop what uses it there")


def is_not_yet(said):
    """True for a refusal that a busy machine can cause, and that ends by itself."""
    late = any(words in said for words in NOT_YET)
    if late:
        print(f"waiting, since: {said.strip()}", flush=True)
    return late


def command(cluster, *words, well=0, says="", **kw):
    """Its standard output. It gets no configuration, since it must need none."""
    def answered():
        done = subprocess.run([f"{cluster.bindir}/distcloud", "--config", "/nowhere", *map(str, words)], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=600, **kw)
        if done.returncode == well and says in done.stderr + done.stdout:
            return done
        if done.returncode == 2 and is_not_yet(done.stderr):
            return None
        raise Failure(f"{words} should end with {well} and say {says!r}; it ends with {done.returncode}:\n{done.stdout}{done.stderr}")
    return wait_for(f"the servers to be ready for {words}", answered, 60, 0.5).stdout


def snapshot(cluster, *words, **kw):
    return json.loads(command(cluster, "--json", "snapshot", *words, **kw))


def refused(cluster, says, *words, well=2):
    command(cluster, "snapshot", *words, well=well, says=says)


def names(cluster, path):
    return sorted(s["name"] for s in snapshot(cluster, "list", path)["snapshots"])


def in_snapshot(path, name):
    return f"{os.path.dirname(path)}/.snapshots/{name}/{os.path.basename(path)}"


def dies_at(offset):
    """For preexec_fn: the process is killed by its first write from this offset on."""
    def limit():
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        resource.setrlimit(resource.RLIMIT_FSIZE, (offset, offset))
    return limit


def interrupted(cluster, sign, *words):
    """What a snapshot command says at Ctrl-C, once it has made the file `sign`. A full pipe holds it at its first line."""
    def attempt():
        reader, writer = os.pipe()
        filler = os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
        process = subprocess.Popen([f"{cluster.bindir}/distcloud", "snapshot", *words], stdout=subprocess.DEVNULL, stderr=writer,
                                   preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
        os.close(writer)
        end = time.monotonic() + 30         # that line may be a refusal of a busy machine
        while not (begun := os.path.exists(sign)) and time.monotonic() < end:
            time.sleep(0.05)
        process.send_signal(signal.SIGINT)
        with open(reader, "rb") as f:
            said = f.read()[filler:].decode()
        expect(f"the signal ends it: {said}", process.wait() == -signal.SIGINT)
        return begun and [said]
    return wait_for(f"{words} to make {sign}", attempt, 180)[0]


def read(path):
    with open(path, "rb") as f:
        return f.read()


def same(path, wanted):
    found = read(path)
    if found != wanted:
        pages = [at // PAGE for at in range(0, max(len(found), len(wanted)), PAGE) if found[at:at + PAGE] != wanted[at:at + PAGE]]
        raise Failure(f"{path} has {len(found)} bytes of {len(wanted)}, and differs in {len(pages)} pages: {pages[:20]}")


class Image:
    """A file below the mount of the first site. It is open only during a change, and nothing is synced."""

    def __init__(self, cluster, path, size, filled=None):
        self.cluster, self.path, self.bytes, self.taken = cluster, path, bytearray(), {}
        self.random = random.Random(path)
        os.makedirs(os.path.dirname(self.at()), exist_ok=True)
        open(self.at(), "wb").close()
        self.resize(size)
        self.write(0, size if filled is None else filled)

    def at(self, site=0):
        return self.cluster.mount(self.cluster.sites[site]) + self.path

    def of(self, name, site=0):
        return in_snapshot(self.at(site), name)

    def write(self, off, length, site=0):
        data = self.random.randbytes(length)
        with open(self.at(site), "r+b") as f:
            f.seek(off)
            f.write(data)
        self.bytes[off:off + length] = data

    def punch(self, off, length):
        with open(self.at(), "r+b") as f:
            if ctypes.CDLL(None, use_errno=True).fallocate(f.fileno(), PUNCH_HOLE, ctypes.c_int64(off), ctypes.c_int64(length)):
                raise OSError(ctypes.get_errno(), "fallocate")
        self.bytes[off:off + length] = bytes(length)

    def resize(self, size):
        os.truncate(self.at(), size)
        self.bytes = self.bytes[:size] + bytes(max(0, size - len(self.bytes)))

    def scribble(self, times=8):
        """Writes and discards anywhere, also parts of pages."""
        for _ in range(times):
            length = self.random.choice([512, PAGE, 3 * PAGE + 100, 200_000])
            off = self.random.randrange(len(self.bytes) - length) // 512 * 512
            self.random.choice([self.write, self.write, self.punch])(off, length)

    def note(self, name):
        self.taken[name] = bytes(self.bytes)

    def take(self, name, site=0):
        command(self.cluster, "snapshot", "create", self.at(site), name)
        self.note(name)

    def delete(self, name):
        command(self.cluster, "snapshot", "delete", self.at(), name, "--yes")
        del self.taken[name]

    def roll_back(self, name, site=0):
        command(self.cluster, "snapshot", "rollback", self.at(site), name, "--yes")
        self.bytes = bytearray(self.taken[name])

    def clone(self, name, path):
        """Of that snapshot; None: of the file itself."""
        other = object.__new__(type(self))
        other.cluster, other.path, other.taken, other.random = self.cluster, path, {}, random.Random(path)
        other.bytes = bytearray(self.taken[name] if name else self.bytes)
        os.makedirs(os.path.dirname(other.at()), exist_ok=True)
        command(self.cluster, "clone", self.of(name) if name else self.at(), other.at())
        return other

    def check(self, site=0):
        same(self.at(site), self.bytes)
        for name, content in self.taken.items():
            same(self.of(name, site), content)

    def retained(self):
        files = snapshot(self.cluster, "list", self.at())["files"]
        expect(f"one file is listed: {files}", len(files) == 1)
        return files[0]["retained_bytes"]
