#!/usr/bin/env python3
"""Somebody takes a snapshot of a btrfs and fills it, so that it refuses even overwrites (P8). The core and the hint server
on it say so, lose nothing, start and stop, serve reads, and go on by themselves when there is room. The sectors have 4 KiB.

usage: starved.py BINDIR DIRECTORY
"""

import os
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.file_systems import MIB
from lab.faults.filling import OPTIONS, Btrfs, Story, Writer
from cluster import Cluster, Failure, copy_of, main_guard, run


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
