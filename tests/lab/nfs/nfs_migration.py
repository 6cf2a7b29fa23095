#!/usr/bin/env python3
"""Two real Linux clients, of NFS 4.2 and 4.1, replay QEMU's calls of live migrations. One is near the catalog's leader, and the
other far from both. strace takes the calls from real QEMUs on a local file: a guest commits and migrates back and forth, and
after each migration it is started once more on either host. Each test of a lock has to answer as it did there, which refuses
those starts, and each read has to return what was written last.

usage: nfs_migration.py BINDIR DIRECTORY
"""

import contextlib
import fcntl
import glob
import hashlib
import itertools
import json
import mmap
import os
import re
import socket
import struct
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nfs import nfs_client
from lab.nfs.lost_locks import FLOCK
from lab.vm import unequal
from lab.vm.unequal import FAR, LEADER, NEAR, Distances
from cluster import Failure, run, wait_for
from drill import guard
from drill.guard import expect, step
from qemu import Qmp

MIGRATIONS = 4
CASES = (("qcow2", Distances(2, 100, 100)), ("raw", Distances(2, 50, 50, 0.01)))
CLIENTS = ((FAR, "4.2", "10.99.0.2"), (NEAR, "4.1", "10.99.0.3"))
GATEWAY, PORT = "10.99.0.1", 7000
SKIPPED = 77
# Of the calls that succeed. Those that fail only probe the alignment of direct I/O.
CALLS = {"open": r"openat\(.*, (O_[A-Z_|]+)\) += (\d+)", "close": r"close\((\d+)\) += 0",
         "lock": r"fcntl\((\d+), F_OFD_SETLK, \{l_type=(\w+), .*l_start=(\d+), l_len=1\}\) += 0",
         "test": r"fcntl\((\d+), F_OFD_GETLK, \{l_type=(\w+), .*l_start=(\d+), l_len=(\d+).*\) += 0",
         "size": r"lseek\((\d+), 0, SEEK_END\) += \d+", "stat": r"(?:newfstatat|fstat)\((\d+), .*\) += 0",
         "read": r"pread64\((\d+), .*, (\d+), (\d+)\) += \d+", "write": r"pwrite64\((\d+), .*, (\d+), (\d+)\) += \d+",
         "sync": r"fdatasync\((\d+)\) += 0"}


# --- in the clients ---

def call(files, process, name, *words):
    """files: {(process, its descriptor): ours}. Returns what is to be compared."""
    if name == "open":
        flags, number, path = words
        files[process, number] = os.open(path, sum(getattr(os, flag) for flag in flags.split("|")))
        return None
    fd = files[process, words[0]]
    if name == "close":
        os.close(files.pop((process, words[0])))
    elif name == "lock":
        fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack(FLOCK, getattr(fcntl, words[1]), os.SEEK_SET, words[2], 1, 0))
    elif name == "test":
        found = fcntl.fcntl(fd, fcntl.F_OFD_GETLK, struct.pack(FLOCK, fcntl.F_WRLCK, os.SEEK_SET, words[2], 1, 0))
        return "F_UNLCK" if struct.unpack(FLOCK, found)[0] == fcntl.F_UNLCK else "F_RDLCK"
    elif name == "size":
        return os.lseek(fd, 0, os.SEEK_END)
    elif name == "stat":
        os.fstat(fd)
    elif name == "sync":
        os.fdatasync(fd)
    else:
        aligned = mmap.mmap(-1, words[1])
        if name == "read":
            length = os.preadv(fd, [aligned], words[2])
            return hashlib.md5(aligned[:length]).hexdigest()
        aligned.write(bytes([words[3]]) * words[1])
        return os.pwrite(fd, aligned, words[2])
    return None


def in_guest(server, version):
    run(["hostname", f"client-{version}"])      # a server knows its clients by their names
    run(["ip", "route", "add", "default", "via", GATEWAY])
    os.makedirs("/mnt/a")
    run(["mount", "-t", "nfs", "-o", f"vers={version}", f"{server}:/", "/mnt/a"])
    files = {}
    with socket.create_connection((GATEWAY, PORT)).makefile("rw") as test:
        for line in test:
            print(json.dumps([call(files, *one) for one in json.loads(line)]), file=test, flush=True)


# --- QEMU's calls ---

class Recording:
    """A process is named HOST-NUMBER, for the client that will replay it."""

    def __init__(self, directory, form):
        self.directory, self.form, self.image, self.numbers = directory, form, f"{directory}/image", itertools.count()
        run(["qemu-img", "create", "-f", form, self.image, "1M"])
        with open(self.image, "rb") as image, open(f"{directory}/bios", "wb") as bios:
            self.empty = image.read()
            bios.write(b"\xf4" * 65536)     # it halts

    def argv(self, host):
        return ["strace", "-ff", "-ttt", "-s", "0", "-P", self.image, "-o", f"{self.directory}/calls.{host}-{next(self.numbers)}",
                "qemu-system-x86_64", "-accel", "tcg", "-m", "16", "-nodefaults", "-display", "none", "-bios", f"{self.directory}/bios",
                "-drive", f"if=none,id=disk,file={self.image},format={self.form},cache=none", "-device", "virtio-blk,drive=disk"]

    def start(self, host, sockets, ends, *more):
        """Its monitor, and what ends it."""
        path = tempfile.mktemp(dir=sockets)
        process = subprocess.Popen([*self.argv(host), "-qmp", f"unix:{path},server=on,wait=off", *more], stdout=subprocess.DEVNULL)
        monitor = Qmp(path, 120)

        def end():
            with contextlib.suppress(Failure, OSError):     # it may end before it answers
                monitor.do("quit")
            process.wait(120)
        ends.callback(end)
        return monitor, end

    @staticmethod
    def commit(monitor, n):
        for command in f"write {64 * n}k 4k", "flush", f"read 0 {64 * n + 4}k":
            expect(f"QEMU can {command}", not monitor.do("human-monitor-command", **{"command-line": f'qemu-io disk "{command}"'}))

    def make(self):
        with tempfile.TemporaryDirectory(dir="/run") as sockets, contextlib.ExitStack() as ends:
            source, end_source = self.start(0, sockets, ends)
            for n in range(MIGRATIONS):
                channel = f"unix:{sockets}/memory{n}"
                target, end_target = self.start((n + 1) % 2, sockets, ends, "-incoming", channel)
                self.commit(source, 2 * n)
                source.do("migrate", uri=channel)
                wait_for("the target to run", lambda: target.do("query-status")["running"], 120)
                self.commit(target, 2 * n + 1)
                end_source()
                for host in 0, 1:
                    said = run([*self.argv(host), "-monitor", "stdio"], (1,), input="quit\n")
                    expect(f"QEMU refuses a second start: {said}", "Failed to get" in said)
                source, end_source = target, end_target
        return self.calls()

    def calls(self):
        """[process, name, words...], in the order in which they began."""
        found = []
        for path in glob.glob(f"{self.directory}/calls.*"):
            with open(path) as f:
                for time, text in (line.strip().split(" ", 1) for line in f):
                    known = [(name, match) for name, pattern in CALLS.items() if (match := re.fullmatch(pattern, text))]
                    expect(f"every call for a lock is understood: {text}", known or "F_OFD" not in text)
                    found += [(time, [path.split(".")[-2], name, *(int(word) if word.isdigit() else word for word in match.groups())])
                              for name, match in known]
        return [one for _, one in sorted(found)]


# --- the replay ---

class Client:
    def __init__(self, cluster, site, version, address):
        self.name, within = f"the client in {site}", cluster.network.command(site, [])
        nfs_client.network([GATEWAY], within)
        self.relay = cluster.network.popen(site, ["busybox", "nc", "-l", "-p", str(PORT)], stdin=subprocess.PIPE,
                                           stdout=subprocess.PIPE, text=True)
        script = nfs_client.in_guest(cluster.network.addresses(site)["access1"], version)
        self.guest = nfs_client.Guest(f"{cluster.root}/{site}", script, within, address)

    def do(self, calls):
        print(json.dumps(calls), file=self.relay.stdin, flush=True)
        return json.loads(self.relay.stdout.readline() or self.guest.wait())


def wanted(one, model, path, stamps):
    """Completes a call for the replay, and notes a write in the model. Returns what the call has to."""
    name, words = one[1], one[2:]
    if name == "open":
        one.append(path)
    elif name == "write":
        one.append(next(stamps))
        model.extend(bytes(max(0, words[2] - len(model))))
        model[words[2]:words[2] + words[1]] = bytes(one[-1:]) * words[1]
        return words[1]
    elif name == "read":
        return hashlib.md5(model[words[2]:words[2] + words[1]]).hexdigest()
    return words[1] if name == "test" else len(model) if name == "size" else None


def replay(calls, clients, model, path):
    stamps = itertools.cycle(range(1, 256))
    for process, some in itertools.groupby(calls, lambda one: one[0]):
        some, client = list(some), clients[int(process[0])]
        answers = [wanted(one, model, path, stamps) for one in some]
        for one, answer, got in zip(some, answers, client.do(some), strict=True):
            expect(f"{client.name} gets {answer} from {one}, and not {got}", got == answer)


def test(bindir, root):
    with unequal.sites(bindir, root, {"nfs": "yes", "nfs_clients": "10.99.0.0/24"}) as cluster, contextlib.ExitStack() as ends:
        sites, clients = cluster.by_role(), []
        for role, version, address in CLIENTS:
            clients.append(Client(cluster, sites[role], version, address))
            ends.callback(clients[-1].guest.end)
        for form, distances in CASES:
            os.mkdir(f"{root}/{form}")
            recording, seen = Recording(f"{root}/{form}", form), f"{cluster.mount(sites[LEADER])}/{form}"
            calls, model = recording.make(), bytearray(recording.empty)
            refusals = sum(one[1] == "test" and one[3] != "F_UNLCK" for one in calls)
            expect(f"the calls have each refusal, and not {refusals}", refusals == 2 * MIGRATIONS)
            with open(seen, "wb") as f:
                f.write(model)
            cluster.spread(sites, distances)
            replay(calls, clients, model, f"/mnt/a/{form}")
            with open(seen, "rb") as f:
                expect("the third site has every write", f.read() == model)
            expect("the leader has stayed", cluster.leader_site() == sites[LEADER])
            step(f"{form}, {distances}: {len(calls)} calls of {MIGRATIONS} migrations and {refusals} refused starts")


if __name__ == "__main__":
    if sys.argv[1] == "guest":
        sys.exit(in_guest(*sys.argv[2:]))
    if nfs_client.missing():
        print(f"not installed: {', '.join(nfs_client.missing())}")
        sys.exit(SKIPPED)
    sys.exit(guard.main(test))
