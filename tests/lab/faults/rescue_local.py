#!/usr/bin/env python3
"""Commits with local durability are only in the home's intent log when everything is lost (trap L11). With the home's
disk, rescue and restore have them all. Without it they have the state before, and say so. A release refuses such a disk.

usage: rescue_local.py BINDIR DIRECTORY RELEASE     # as for upgrade.py
"""

import contextlib
import json
import os
import random
import signal
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import Rescue, make_targets
from lab.faults.restoring import append, bring_back, says, start_core
from lab.posix.posix_calls import PAGE, expect, fallocate, read
from lab.released import upgrading
from cluster import PROGRAM, Cluster, main_guard, run, wait_for
from drill import lost_votes
from drill.lost_votes import at

BLOCK = 1 << 20
PUNCH = 3       # FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE
ROTTING = b"only the log has this"
DOUBT = "another disk alone may have its last commits"


class Disk:
    """A file of two blocks of data and two of holes. data: what is confirmed. flushed: what two sites have."""

    def __init__(self, cluster):
        self.cluster, self.dice, self.fd = cluster, random.Random(1), None
        self.path = f"{cluster.mount(cluster.sites[0])}/vm/disk"
        self.flushed = self.dice.randbytes(2 * BLOCK) + bytes(2 * BLOCK)
        self.ino = append(self.path, self.flushed[:2 * BLOCK])
        os.truncate(self.path, len(self.flushed))
        self.data = bytearray(self.flushed)

    def commit(self, off, data):
        os.pwrite(self.fd, data, off)
        os.fdatasync(self.fd)
        self.data[off:off + len(data)] = data

    def is_logged(self):
        self.commit(0, self.flushed[:PAGE])
        return [(f["path"], f["state"]) for f in group(self.cluster)["files"]] == [("/vm/disk", "in-use")]

    def lose_all(self, image, block):
        """The first commit after the others have stopped shuts the gate, so the rest reach no data block."""
        cluster, self.flushed, hole, data = self.cluster, bytes(self.data), (2 + block) * BLOCK, block * BLOCK + 9 * PAGE
        cluster.distcloud("durability", "set", "/vm", "local", "--lag", "60s", "--yes")
        self.fd = os.open(self.path, os.O_RDWR)
        wait_for("the file to have a log", self.is_logged)
        at(cluster.of("hint")[0], "catalog", "save", image)
        for _ in range(3):
            self.commit(0, self.flushed[:PAGE])
        for core in cluster.of("core")[1:]:
            core.signal(signal.SIGSTOP)
            wait_for(f"{core} to stop", lambda: read(f"/proc/{core.pid()}/stat").rpartition(b")")[2].split()[0] == b"T")
        for off, size in ((0, PAGE), (100, 50), (BLOCK - 3000, 6000), (hole + 5000, 100), (hole + 5050, PAGE)):
            self.commit(off, self.dice.randbytes(size))
        fallocate(self.fd, PUNCH, data + 10, 2 * PAGE)
        self.data[data + 10:data + 10 + 2 * PAGE] = bytes(2 * PAGE)
        self.commit(hole + 9 * PAGE, ROTTING + b"%d" % block)
        for server in cluster.of("access") + cluster.of("core"):
            server.kill()
        lost_votes.destroy(cluster.of("hint"))
        with contextlib.suppress(OSError):
            os.close(self.fd)

    def is_rescued(self, rescue, verdict, data, remark=""):
        rescue.says(self.ino, verdict, "files/vm/disk", remark)
        expect(f"whether the file that is {verdict} has its bytes", read(f"{rescue.files}/vm/disk") == data, True)


def group(cluster):
    return json.loads(cluster.distcloud("--json", "durability", "show", "/vm", well=(0, 1)))["groups"][0]


def restore(cluster, image, cores):
    """The findings of the report, by paths."""
    for core in cores:
        start_core(core)
    at(cluster.of("hint")[0], "catalog", "restore", "--confirm", image)
    return {line.path: line.findings for line in bring_back(cluster)}


def release_refuses(cluster, home, programs):
    said = run([f"{programs}/distcloud", "rescue", home.directory, "--to", f"{cluster.root}-targets/no"], well=(2,))
    says(said, "version not supported")
    home.program = lambda: f"{programs}/{PROGRAM['core']}"
    home.start()
    home.wait_gone()
    del home.program
    says(home.log_tail(), "the store's format is of another version")


def with_home(cluster, disk, ino, images):
    """The older image knows nothing of the setting."""
    cores = cluster.of("core")
    disk.lose_all(images[1], 0)
    for image, idle in zip(images, ("certain", "may be old")):
        whole = Rescue(cluster, cores, "--image", image, well=(0,))
        disk.is_rescued(whole, "certain", disk.data)
        others = Rescue(cluster, cores[1:], "--image", image, well=(1,))
        disk.is_rescued(others, "may be old", disk.flushed, DOUBT)
        expect("the verdicts of files without a log", [others.verdict(i) for i in ino], ["certain", idle])
    release_refuses(cluster, cores[0], upgrading.programs_of(sys.argv[3]))
    expect("the report with all disks", restore(cluster, images[0], cores), {})
    expect("whether all commits are there", read(f"{cluster.mount(cluster.sites[2])}/vm/disk") == disk.data, True)
    cluster.distcloud("catalog", "finish")
    cluster.wait_healthy()


def rot(core, text):
    """A clean stop moves the journal's pages to the data file."""
    start_core(core)
    core.stop()
    with open(f"{core.directory}/data", "r+b") as f:
        os.pwrite(f.fileno(), b"O", f.read(64 * BLOCK).index(text))


def without_home(cluster, disk, image):
    home, *others = cluster.of("core")
    disk.lose_all(image, 1)
    rot(home, ROTTING + b"1")
    Rescue(cluster, cluster.of("core"), "--image", image, well=(1,)).says(
        disk.ino, "may be old", "files/vm/disk", "its intent log is damaged")
    expect("the report without the home", restore(cluster, image, others), {"/vm/disk": ["accepted"]})
    expect("whether it is as before", read(f"{cluster.mount(cluster.sites[2])}/vm/disk") == disk.flushed, True)
    expect("the setting", group(cluster)["lag_ms"], 60000)
    start_core(home)
    says(at(home, "catalog", "rejoin"), "is let in now")
    cluster.distcloud("catalog", "finish")
    cluster.wait_healthy()
    expect("whether the lost commits stay lost", read(disk.path) == disk.flushed, True)
    wait_for("the log to go", lambda: not group(cluster)["files"])


def test(cluster):
    make_targets(cluster)
    cluster.start()
    mount, images = cluster.mount(cluster.sites[0]), [f"{cluster.root}/{name}.img" for name in ("before", "after")]
    os.mkdir(f"{mount}/vm")
    ino, disk = [append(f"{mount}/{name}", b"synced") for name in ("plain", "vm/idle")], Disk(cluster)
    for name in ("plain", "vm/idle", "vm/disk"):     # their writer gives them back
        read(f"{cluster.mount(cluster.sites[1])}/{name}")
    at(cluster.of("hint")[0], "catalog", "save", images[0])
    with_home(cluster, disk, ino, images)
    print("with the home", flush=True)
    without_home(cluster, disk, images[1])


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, hints=(1, 0, 0), options={
        "core": {"capacity": "1GiB", "journal": "8MiB"}, "access": {"block": "1MiB", "stale_after": "30s"},
        "hint": {"session": "30s"}})))
