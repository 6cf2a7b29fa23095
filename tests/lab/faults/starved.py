#!/usr/bin/env python3
"""Somebody takes a snapshot of a btrfs and fills it, so that it refuses even overwrites (P8). The core and the hint server
on it say so, lose nothing, start and stop, serve reads, and go on by themselves when there is room. The sectors have 4 KiB.

usage: starved.py BINDIR DIRECTORY
"""

import json
import os
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor

import lab_paths  # noqa: F401
from cluster import Cluster, Failure, copy_of, main_guard, run, wait_for
from file_systems import MIB, FileSystem
from full_disk import Writer, said_since_start

OPTIONS = {"core": {"journal": "16MiB", "capacity": "512MiB"}}


class Btrfs(FileSystem):
    """With a subvolume for these servers."""

    def __init__(self, cluster, servers):
        super().__init__(f"{cluster.root}-disks/{servers[0].site}", 320, "btrfs", 4096)
        self.servers = servers
        for s in servers:
            s.directory = f"{self.mount}/servers/{s.name}"

    def make(self):
        super().make()
        run(["btrfs", "subvolume", "create", f"{self.mount}/servers"])

    def starve(self):
        run(["btrfs", "subvolume", "snapshot", f"{self.mount}/servers", f"{self.mount}/snapshot"])
        self.fill()


class Story:
    """`disk` has the first site's core and hint server."""

    def __init__(self, cluster, disk):
        self.cluster, self.disk, self.files = cluster, disk, []
        (self.core,), (self.hint,) = cluster.of("core", cluster.sites[0]), cluster.of("hint", cluster.sites[0])

    def write(self, mib):
        f = Writer(f"{self.cluster.mount(self.cluster.sites[1])}/f{len(self.files)}")
        self.files.append(f)
        if f.write(mib) < mib:
            raise Failure(f"ENOSPC for {f.path}")
        return f

    def check(self, sites):
        for site in sites:
            for f in self.files:
                f.check(self.cluster.mount(site))

    def problems(self):
        try:
            return {(p["code"], p.get("server")) for p in self.cluster.status().get("problems", [])}
        except Failure:     # during an election
            return set()

    def wait_named(self, code, server, meanwhile=lambda: None):
        wait_for(f"status to say {code} of {server}", lambda: meanwhile() or (code, server.id) in self.problems(), 60, 0.3)

    def keep_busy(self):
        """Blocks that come free late are taken, too."""
        self.disk.fill()
        self.write(1)

    def reads_of_core(self):
        return json.loads(self.cluster.distcloud("--json", "server", "show", str(self.core.id)))["replica"]["reads"]

    def without_room(self):
        self.wait_named("disk-starved", self.core, self.keep_busy)
        self.wait_named("hint-full", self.hint, self.keep_busy)
        wait_for(f"the log of {self.core} to say what is wrong", lambda: said_since_start(self.core, "core.starved"), 60, 0.3)
        print("status and log name the servers; writes go on", flush=True)

    def restarts(self, old):
        """`old` was written while there was room, and the first site has not read it."""
        for end in ("stop", "kill"):
            for s in (self.core, self.hint):
                getattr(s, end)()
            self.disk.fill()
            for s in (self.core, self.hint):
                s.start()
            wait_for(f"{self.core} to get a session", lambda: said_since_start(self.core, "session.up"), 60, 0.2)
            self.wait_named("disk-starved", self.core)
        old.check(self.cluster.mount(self.cluster.sites[0]))
        if self.reads_of_core() == 0:
            raise Failure(f"{self.core} has served no read since its start")
        print("stopped, killed and started without room: reads are served", flush=True)

    def with_room(self):
        self.cluster.wait_healthy()
        self.cluster.of("core")[2].kill()
        self.write(2)
        self.check(self.cluster.sites)
        print("room again: healthy, and its replicas count", flush=True)


def advice(cluster, config, *words):
    said = run([f"{cluster.bindir}/distcloud", "check", config])
    if not all(w in said for w in words):
        raise Failure(f"check does not say {words}:\n{said}")


def files_in_place(cluster, story):
    core, hint = story.core.directory, story.hint.directory
    for path in (f"{core}/data", f"{core}/journal", f"{core}/index/data.mdb", f"{hint}/votes.log"):
        if "C" not in run(["lsattr", path]).split()[0]:
            raise Failure(f"{path} is copied on write")
    advice(cluster, story.core.config, core, "is on btrfs", "a subvolume without snapshots")
    earlier = copy_of(story.core, "-earlier")
    with open(f"{core}-earlier/journal", "w"):
        advice(cluster, earlier, core, "its files are copied on write")


def two_starved(story, second):
    """What was promised waits for room, and then succeeds. New writes get ENOSPC."""
    f = story.files[0]
    fd = os.open(f.path, os.O_WRONLY)
    story.write(1)      # so this site has promises
    second.starve()
    f.content[:MIB] = os.urandom(MIB)
    os.pwrite(fd, f.content[:MIB], 0)
    with ThreadPoolExecutor(1) as pool:
        try:
            synced = pool.submit(f.sync, fd)
            story.wait_named("disk-starved", second.servers[0])
            refused = Writer(f"{story.cluster.mount(story.cluster.sites[2])}/refused")
            if refused.write(1):
                raise Failure("a write was taken though two of three replicas can write nothing")
        finally:
            story.disk.free()
            second.free()
        synced.result(120)
    os.close(fd)
    os.unlink(refused.path)
    print("two without room: new writes got ENOSPC, and an fsync waited", flush=True)


def test(cluster):
    here, there = cluster.sites[:2]
    disks = [Btrfs(cluster, cluster.of("core", here) + cluster.of("hint", here)), Btrfs(cluster, cluster.of("core", there))]
    story = Story(cluster, disks[0])
    shutil.rmtree(cluster.root + "-disks", ignore_errors=True)
    try:
        for disk in disks:
            disk.make()
        cluster.start()
        files_in_place(cluster, story)
        story.write(2)
        old = story.write(4)
        cluster.wait_healthy()
        disks[0].starve()
        story.without_room()
        story.restarts(old)
        two_starved(story, disks[1])
        story.with_room()
    finally:
        for disk in disks:
            disk.remove()
    shutil.rmtree(cluster.root + "-disks")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(*sys.argv[1:3], cores=1, options=OPTIONS)))
