#!/usr/bin/env python3
"""What a real Linux client of NFS deletes is in the trash, and the client sees all of it again after a restore.

usage: nfs_trash.py BINDIR DIRECTORY

With versions 3 and 4.2: rm -r, and rsync --delete, of a guest whose QEMU runs on a mount; and rm of a disk that the
client itself has open.
"""

import hashlib
import json
import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nbd import nbd_lab
from lab.nfs import nfs_client, nfs_cluster
from lab.nfs.lost_locks import hear, nfs_addresses, tell
from lab.snapshots.images import MIB, PAGE, Image, read
from cluster import run, wait_for
from drill.guard import expect, step

VERSIONS = ("3", "4.2")
CASES = [f"{way}-{version}" for version in VERSIONS for way in ("rm", "rsync")]


def tree(top):
    def of(path):
        s = os.stat(path)
        return [s.st_ino, s.st_mode, s.st_uid, s.st_gid, os.path.isfile(path) and hashlib.sha256(read(path)).hexdigest()]
    return {os.path.relpath(path, top): of(path) for place, _, files in os.walk(top)
            for path in [place] + [f"{place}/{name}" for name in files]}


def in_guest(address, shared):
    for version in VERSIONS:
        os.makedirs(f"/mnt/{version}")
        options = f"vers={version},actimeo=1" + (",nolock" if version == "3" else "")
        run(["mount", "-t", "nfs", "-o", options, f"{address}:/", f"/mnt/{version}"])
    os.makedirs("/mnt/empty")
    tops = {case: f"/mnt/{case.split('-')[1]}/{case}" for case in CASES}
    before = {case: tree(top) for case, top in tops.items()}
    for case, top in tops.items():
        run(["rm", "-r", top] if case.startswith("rm") else ["rsync", "-r", "--delete", "/mnt/empty/", top])
    for version in VERSIONS:
        with open(f"/mnt/{version}/open-{version}/disk.raw", "rb") as f:
            os.unlink(f.name)
    tell(shared, "deleted")
    hear(shared, "restored")
    for case, top in tops.items():
        wait_for(f"{case} to be as it was", lambda case=case, top=top: tree(top) == before[case], 60, 0.5)


def commit(io, disk):
    io.do(f"write -P 7 0 {PAGE}")
    io.do("flush")
    disk.bytes[:PAGE] = bytes([7]) * PAGE


def test(cluster):
    address, shared = nfs_addresses(cluster)[0], f"{cluster.root}/shared"
    nfs_client.network(nfs_cluster.ADDRESS.values())
    cluster.start()
    cluster.wait_healthy()
    cluster.distcloud("policy", "set", "--trash", "7d")
    os.makedirs(shared)
    disks = [Image(cluster, f"/{case}/disk.raw", MIB // 4) for case in CASES]
    for disk in disks:
        disk.take("mon")
        disk.write(PAGE, PAGE)
    held = [Image(cluster, f"/open-{version}/disk.raw", PAGE) for version in VERSIONS]
    running = {disk: nbd_lab.on_mount(disk.at(2)) for disk in disks}
    for disk, io in running.items():
        commit(io, disk)
    guest = nfs_client.Guest(cluster.root, nfs_client.in_guest(address, shared))
    try:
        wait_for("the guest to delete", lambda: guest.ended() or os.path.exists(f"{shared}/deleted"), 300)
        if guest.ended():
            guest.wait()
        for disk, io in running.items():
            expect(f"{disk.path} is gone", not os.path.exists(disk.at()))
            commit(io, disk)
            cluster.distcloud("trash", "restore", os.path.dirname(disk.path))
        tell(shared, "restored")
        guest.wait(300)
    finally:
        guest.end()
    for disk, io in running.items():
        commit(io, disk)
        io.quit()
        disk.check(1)
    disks[0].roll_back("mon")
    disks[0].check(1)
    step("all guests are back, and one is rolled back")

    for disk in held:       # the client has renamed it, and has deleted it at its close
        top = os.path.dirname(disk.at())
        restored = json.loads(cluster.distcloud("--json", "trash", "restore", top))["restored"]
        expect(f"it has the client's name for it: {restored}", len(restored) == 1 and "/.nfs" in restored[0]["path"])
        os.rename(f"{top}/{os.path.basename(restored[0]['path'])}", disk.at())
        disk.check(1)


if __name__ == "__main__":
    nfs_client.main(test, nfs_cluster.NfsCluster, in_guest)
