#!/usr/bin/env python3
"""A cluster grows from one disk, has disks drained and replaced, and loses power in the middle of further moves, while files
are written, trimmed and cut. They are rescued from every subset of its disks and of those that were taken out, also with an
old image. No file that is called certain lacks what was synced. With all current disks, every file is certain.

usage: [SEED=n] rescue_subsets.py BINDIR DIRECTORY [grown | roaming | rooms]
"""

import itertools
import os
import random
import shutil
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import make_targets, rescue_argv, wait_for_images
from lab.posix.posix_calls import Opened, read
from cluster import Cluster, Failure, Server, main_guard, run, wait_for

SEED = int(os.environ.get("SEED", "991"))
STORY = (sys.argv[3:] or ["grown"])[0]
BLOCK = 64 * 1024
FILES = 12


class History:
    """files: what each one holds. shelf: the directories of disks that were taken out."""

    def __init__(self, cluster):
        self.cluster, self.random = cluster, random.Random(SEED)
        self.files, self.shelf, self.image = {}, [], f"{cluster.root}/old.img"

    def change_one(self, name):
        path = f"{self.cluster.mount(self.cluster.sites[0])}/{name}"
        data, how = self.files.setdefault(name, bytearray()), self.random.choice(("write", "write", "trim", "cut"))
        at = self.random.randrange(4) * BLOCK + self.random.choice((0, 5000))
        length = self.random.choice((100, BLOCK, 2 * BLOCK + 300))
        with Opened(path, os.O_RDWR | os.O_CREAT) as fd:
            if how == "write" or not data:
                data.extend(bytes(max(0, at + length - len(data))))
                data[at:at + length] = self.random.randbytes(length)
                os.pwrite(fd, data[at:at + length], at)
            elif how == "trim":
                run(["fallocate", "--punch-hole", "--offset", str(at), "--length", str(length), path])
                data[at:at + length] = bytes(len(data[at:at + length]))
            else:
                os.ftruncate(fd, at)
                os.ftruncate(fd, at + length)
                data[:] = data[:at].ljust(at + length, b"\0")
            os.fsync(fd)

    def change(self):
        """Half of the files, and a new one."""
        for n in self.random.sample(range(len(self.files)), len(self.files) // 2) + [len(self.files)]:
            self.change_one(str(n))

    def begin(self):
        self.cluster.start()
        for n in range(FILES):
            self.change_one(str(n))
        self.cluster.distcloud("catalog", "save", self.image)

    def server(self, number):
        return next(s for s in self.cluster.of("core") if s.id == number)

    def start_new(self, core):
        core.write_config()
        core.format()
        core.start()
        wait_for(f"{core} to register", lambda: os.path.exists(f"{core.directory}/catalog.notes"))

    def add(self, number):
        core = Server(self.cluster, self.cluster.sites[number // 10 - 1], "core", number % 10)
        self.cluster.servers.append(core)
        self.start_new(core)

    def settle(self):
        self.change()
        wait_for("all moves to end", lambda: self.cluster.health() == "healthy" and
                 "draining" not in self.cluster.distcloud("server", "list"), 90, 0.2)

    def take_out(self, number):
        core = self.server(number)
        core.kill()
        self.shelf.append(f"{core.directory}.old{len(self.shelf)}")
        os.rename(core.directory, self.shelf[-1])
        return core

    def copy(self, number):
        core = self.take_out(number)
        run(["cp", "-a", "--sparse=always", self.shelf[-1], core.directory])
        core.start()

    def drain(self, number):
        self.cluster.distcloud("server", "drain", str(number))
        self.settle()
        self.cluster.servers.remove(self.take_out(number))

    def lose_power(self):
        self.change()
        time.sleep(self.random.random() / 2)
        self.cluster.kill_all()


def grown(history):
    for number in (21, 31, 12):
        history.add(number)
        history.settle()
    history.drain(11)
    history.change()
    core = history.take_out(31)
    history.change()
    history.start_new(core)
    history.add(22)
    history.cluster.distcloud("server", "drain", "21")


def roaming(history):
    """Two of the files' three sites are drained, one of them after its disk has died. The third has an old copy."""
    history.copy(11)
    history.add(41)
    history.drain(21)
    history.add(51)
    history.cluster.servers.remove(history.take_out(31))
    history.change()
    history.cluster.distcloud("server", "drain", "31")
    wait_for("the dead server to be drained", lambda: "draining" not in history.cluster.distcloud("server", "list"), 90, 0.2)


def rooms(history):
    """Only an image tells whether a disk that is gone had gone on alone."""
    history.add(12)
    history.settle()
    history.add(22)
    history.drain(21)
    history.start_new(history.take_out(11))
    wait_for_images(history.cluster, [history.server(12)])


def rescue(history, disks, words):
    """{name: its line of the report, and whether it is right}"""
    to = f"{history.cluster.root}-targets/subset"
    said = run(rescue_argv(history.cluster, *disks, "--to", to, *words), well=(0, 1))
    if said.count("it was replaced") > len(set(disks) & set(history.shelf)):
        raise Failure(f"a current disk counts as replaced:\n{said}")
    lines = [line.split("\t") for line in read(f"{to}/report.txt").decode().splitlines() if not line.startswith("#")]
    found = {name: (verdict, remarks, verdict != "missing" and read(f"{to}/{path}") == history.files[name])
             for verdict, path, _, remarks in lines for name in [os.path.basename(path)] if name in history.files}
    shutil.rmtree(to)
    return found


def check(history, current, disks, words):
    """Returns how many files are certain."""
    found, what = rescue(history, disks, words), " ".join(disks + words).replace(history.cluster.root + "/", "")
    wrong = [name for name, (verdict, _, right) in found.items() if verdict == "certain" and not right]
    if wrong:
        raise Failure(f"seed {SEED}: {what}: files {wrong} are called certain, and lack what was synced")
    doubted = {name: found.get(name) for name in history.files if found.get(name, [""])[0] != "certain"}
    if doubted and set(current) <= set(disks):
        raise Failure(f"seed {SEED}: {what}: these are all current disks, but not certain are {doubted}")
    return len(history.files) - len(doubted)


def test(cluster):
    make_targets(cluster)
    first = {"grown": (11,), "roaming": (11, 21, 31), "rooms": (11, 21)}[STORY]
    cluster.servers = [s for s in cluster.servers if s.id in (*first, 18, 19)]
    cluster.wait_mounted = lambda seconds: Cluster.wait_mounted(cluster, seconds, cluster.sites[:1])
    history = History(cluster)
    history.begin()
    globals()[STORY](history)
    history.lose_power()
    current = [s.directory for s in cluster.of("core")]
    every = current + history.shelf
    # Disks that were taken out cannot know what came after them.
    subsets = [disks for n in range(len(every)) for disks in itertools.combinations(every, n + 1) if set(disks) & set(current)]
    certain = sum(check(history, current, disks, words) for disks in subsets for words in ((), ("--image", history.image)))
    print(f"{2 * len(subsets)} rescues have called {certain} files certain")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], sites=5, cores=1, options={
        "core": {"capacity": "1GiB", "journal": "8MiB"}, "hint": {"backup_every": os.environ.get("BACKUP_EVERY", "2s")},
        "access": {"block": "64KiB"}})))
