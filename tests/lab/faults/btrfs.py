#!/usr/bin/env python3
"""What bootstrap, disk add and check say on btrfs, and the commands of docs/how-to/zfs-and-btrfs.md. Then a core and a
hint server find it full at the last write of a commit (last_write.py).

usage: btrfs.py BINDIR DIRECTORY
"""

import os
import re
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.faults import last_write
from lab.faults.filling import OPTIONS, Btrfs, Story
from lab.install.cities import Cities, expect
from cluster import Cluster, main_guard, run, wait_for

PAGE = os.path.join(folders.SOURCE, "docs/how-to/zfs-and-btrfs.md")
SNAPSHOTS = "is on btrfs, where a server cannot write once others fill the file system after a snapshot"
COPIED = "is on btrfs, and its files are copied on write"


def commands_of_page():
    """Those for a new directory, and those for one that an earlier release has formatted."""
    with open(PAGE) as f:
        section = f.read().partition("## btrfs")[2].partition("\n## ")[0]
    return re.findall(r"(?:^    .*\n)+", section, re.M)


def advice(host):
    new, convert = commands_of_page()
    host.run("truncate -s 8G /var/lib/distcloud/btrfs.img; mkfs.btrfs -q /var/lib/distcloud/btrfs.img; "
             "mount -o loop /var/lib/distcloud/btrfs.img /srv")
    said = host.says("distcloud bootstrap", f"note: /srv/distcloud {SNAPSHOTS}", "how-to/zfs-and-btrfs.md")
    expect(said.count("is on btrfs") == 1, f"bootstrap takes the hint server's ext4 for btrfs:\n{said}")
    host.run(new)
    host.says("distcloud disk add --yes /srv/disk2", f"note: /srv/disk2 {SNAPSHOTS}")
    host.says("distcloud check", f"/srv/distcloud {SNAPSHOTS}", f"/srv/disk2 {SNAPSHOTS}")
    host.run("for n in $(seq 20); do head -c 300K /dev/urandom >/datastore/$n; done; sync /datastore/*; "
             "md5sum /datastore/* >/run/sums")
    print("bootstrap, disk add and check say what to set", flush=True)

    host.run("pid=$(cat /run/distcloud/core2.pid); kill $pid; while [ -e /proc/$pid ]; do sleep 0.1; done")
    host.run("cd /srv; mv disk2 in-place; mkdir disk2; cp -a --reflink=never in-place/. disk2; rm -r in-place; "
             "systemctl start distcloud@core2")       # as an earlier release has left it
    host.healthy(4)
    host.says("distcloud check", f"/srv/disk2 {COPIED}", "chattr +C")
    host.run(convert)
    host.healthy(4)
    host.says("distcloud check", f"/srv/disk2 {SNAPSHOTS}")
    host.run("for n in $(seq 20); do dd if=/datastore/$n iflag=nocache count=0 status=none; done; md5sum --quiet -c /run/sums")
    print("check finds files that are copied on write, and the manual's commands change that", flush=True)


def full_at_last_write(story, server):
    last_write.refuse_last_write(story, server, server.pid(), lambda command: run(["sh", "-c", command]),
                                 server.directory, f"{server.base}.trace")
    wait_for(f"{server} to end", lambda: not server.running(), 60)
    last_write.check_end(server, server.process.returncode)
    server.start()
    story.wait_named("disk-starved" if server.kind == "core" else "hint-full", server, story.keep_busy)
    story.disk.free()
    run(["btrfs", "subvolume", "delete", f"{story.disk.mount}/snapshot"])
    story.cluster.wait_healthy()


def test(cluster):
    cities = Cities(cluster.bindir, cluster.root)
    cities.open()
    host = cities.installed("h1", "10.1.0.10")
    try:
        advice(host)
    finally:
        host.end()
    shutil.rmtree(cities.directory)

    here = cluster.sites[0]
    story = Story(cluster, Btrfs(cluster, cluster.of("core", here) + cluster.of("hint", here)))
    shutil.rmtree(cluster.root + "-disks", ignore_errors=True)
    try:
        story.disk.make()
        cluster.start()
        cluster.wait_healthy()
        full_at_last_write(story, story.core)
        full_at_last_write(story, story.hint)
        story.with_room()
    finally:
        story.disk.remove()
    shutil.rmtree(cluster.root + "-disks")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(*sys.argv[1:3], cores=1, options=OPTIONS)))
