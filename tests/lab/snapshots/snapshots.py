#!/usr/bin/env python3
"""Snapshots and clones with real servers (P13). Every one is compared with a whole copy.

usage: snapshots.py BINDIR DIRECTORY [PART...]

PART:  daily      (the default) two sites write in turn while a third takes snapshots; each command once; a power cut
       errors     wrong names, limits and other people's files change nothing
       exports    chains of seven are restored by qemu-img alone; an export that is killed
       rollbacks  open and locked disks, NFS, NBD, a rollback that is killed, and one at the limit of snapshots
       schedules  local ones: what they keep and delete, their timer, and what status and metrics say
       space      a quota, and a full datastore
       faults     a new disk, a drain, and a takeover under local durability
       partition  no snapshot takes a disk from a writer whose site is cut off, nor does the rollback of another disk
       loss       an accepted loss damages a snapshot that only the lost disks had
"""

import errno
import fcntl
import json
import os
import re
import shlex
import shutil
import signal
import struct
import sys
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.durability import commits, homes
from lab.faults.own_files import start_apart
from lab.monitoring.alerting import firing
from lab.monitoring.watching import Writer, cut_off, host, need, request, serve_http
from lab.nbd import nbd_lab
from lab.operations.draining import state
from lab.operations.tenants import NFS, STALE, NfsClient, opaque
from lab.snapshots.images import (MIB, PAGE, Image, command, dies_at, in_snapshot, interrupted, names, read, refused, same,
                                  snapshot)
import workload
from cluster import Cluster, Failure, main_guard, mounts, run, wait_for
from drill.guard import expect, step

SLOTS = 16
NOBODY = 65534
READ, WRITE, FILE_SYNC = 6, 7, 2


def mount(cluster, site=0):
    return cluster.mount(cluster.sites[site])


def metrics(cluster):
    return request(host(wait_for("a leader", cluster.leader)), "/metrics")[1]


def fails_with(codes, call):
    try:
        call()
    except OSError as e:
        return e.errno in codes
    return False


# --- daily ---

class Turns(threading.Thread):
    """Writes odd numbers to one file and even ones to another, each after the last has returned, and never syncs."""

    def __init__(self, paths):
        super().__init__(daemon=True)
        self.paths, self.begun, self.done, self.error, self.ends = paths, 0, 0, None, threading.Event()
        start_apart(self)

    def run(self):
        try:
            with open(self.paths[0], "r+b", buffering=0) as even, open(self.paths[1], "r+b", buffering=0) as odd:
                while not self.ends.wait(0.001):
                    n = self.begun = self.done + 1
                    os.pwrite((even, odd)[n % 2].fileno(), workload.record(1, n, 0), n // 2 % SLOTS * PAGE)
                    self.done = n
        except OSError as e:
            self.error = e

    def goes_on(self):
        wanted = self.done + 4 * SLOTS
        wait_for("the writes to go on", lambda: self.done >= wanted or self.error, 120)
        expect(f"no write fails: {self.error}", not self.error)

    @staticmethod
    def content(last, file):
        pages = {n // 2 % SLOTS: n for n in range(1, last + 1) if n % 2 == file}
        return b"".join(workload.record(1, pages[slot], 0) for slot in range(SLOTS))


def one_instant(cluster):
    files = [Image(cluster, f"/busy/{n}", SLOTS * PAGE) for n in range(2)]
    turns, lasts = Turns([file.at(site) for site, file in enumerate(files)]), {}
    for name in ("a", "b", "c"):
        turns.goes_on()
        before = turns.done
        command(cluster, "snapshot", "create", mount(cluster, 2) + "/busy", name)
        after, both = turns.begun, b"".join(read(file.of(name, 2)) for file in files)
        lasts[name] = max(workload.parse(both[at:at + PAGE])[1] for at in range(0, len(both), PAGE))
        expect(f"write {lasts[name]} is between {before} and {after}", before <= lasts[name] <= after)
    turns.goes_on()
    turns.ends.set()
    turns.join()
    for n, file in enumerate(files):
        file.bytes, file.taken = Turns.content(turns.done, n), {name: Turns.content(last, n) for name, last in lasts.items()}
        file.check(1 - n)
    return files


def export(cluster, disk, name, since, directory):
    """Restores it, too."""
    target, restored = f"{directory}/{name}.qcow2", f"{directory}/restored"
    said = snapshot(cluster, "export", disk.of(name, 1), *(["--since", disk.of(since, 1)] if since else []), "--to", target,
                    says="(100 %)")
    run(["qemu-img", "check", target])
    run(["qemu-img", "convert", "-O", "raw", target, restored])
    same(restored, disk.taken[name] + bytes(-len(disk.taken[name]) % 512))
    return said


def daily(cluster):
    busy = one_instant(cluster)
    disk = Image(cluster, "/vm/disk", 10 * MIB, 6 * MIB)
    disk.take("monday")
    disk.write(PAGE + 10, 20)
    disk.punch(MIB, MIB)
    disk.write(9 * MIB, 2 * PAGE, site=1)
    disk.take("tuesday")
    expect("a snapshot cannot be written", fails_with((errno.EPERM, errno.EROFS), lambda: open(disk.of("monday"), "r+b")) and
           fails_with((errno.EPERM, errno.EROFS), lambda: os.truncate(disk.of("monday"), 0)))
    ranges = [(r["offset"], r["length"], r["data"]) for r in snapshot(cluster, "diff", disk.of("monday"), disk.of("tuesday"))["ranges"]]
    expect(f"the changes are exact: {ranges}", ranges == [(PAGE, PAGE, True), (MIB, MIB, False), (9 * MIB, 2 * PAGE, True)])
    wait_for("list to tell what the snapshots hold", lambda: disk.retained() == MIB + PAGE, 60, 0.2)
    wait_for("status to tell it", lambda: cluster.status()["snapshots"]["retained_bytes"] >= 3 * (MIB + PAGE), 60, 0.2)
    expect("so does its text", "retained: " in cluster.distcloud("status", well=(0, 1)))
    wait_for("the metrics to tell it", lambda: sum(map(float, re.findall(r"(?m)^distcloud_space_retained_bytes{.*} (\S+)$",
                                                                          metrics(cluster)))) >= 3 * (MIB + PAGE), 60, 0.2)
    export(cluster, disk, "monday", None, cluster.root)
    expect("only changes are exported", export(cluster, disk, "tuesday", "monday", cluster.root)["data_bytes"] == 3 * PAGE)
    disk.scribble()
    disk.roll_back("monday", site=2)
    clone = disk.clone("tuesday", "/other/disk")
    clone.scribble()
    clone.take("first")
    disk.delete("tuesday")
    expect("the other one is left", names(cluster, mount(cluster) + "/vm") == ["monday"])
    cluster.kill_all()
    cluster.start()
    for image in (*busy, disk, clone):
        image.check(2)
    disk.delete("monday")
    os.unlink(disk.at())
    os.rmdir(os.path.dirname(disk.at()))
    clone.scribble()
    clone.check(1)


# --- errors ---

def tree(directory):
    return sorted(os.path.join(at, name) for at, dirs, files in os.walk(directory) for name in dirs + files)


def errors(cluster):
    top, disk = mount(cluster) + "/errors", Image(cluster, "/errors/vm/disk", MIB)
    vm, deepest = os.path.dirname(disk.at()), disk
    disk.take("a")
    disk.take("b")
    for n in range(4):
        deepest = deepest.clone(None, f"/errors/deep/{n}")
        deepest.scribble(2)
    for name in ("empty", "many"):
        os.mkdir(f"{top}/{name}")
    for n in range(33):
        open(f"{top}/many/{n}", "w").close()
    odd = Image(cluster, "/errors/odd/a\x1b[2J\nb", PAGE)
    odd.take("a")
    os.chmod(f"{top}/empty", 0o777)
    cluster.distcloud("project", "create", "other")
    before = tree(top)
    for name in ("", "a/b", "..", ".hidden", "a b", "x" * 129):
        refused(cluster, "a name has", "create", vm, name, well=64)
    refused(cluster, "choose another", "create", vm, "daily-2020-01-01", well=64)
    refused(cluster, "hour, day or week", "create", vm, "--every", "month", "--keep", 1, well=64)
    refused(cluster, "from 1 to 250", "schedule", vm, "--every", "day", "--keep", 0, well=64)
    refused(cluster, "add --each", "schedule", f"{top}/empty", "--every", "day", "--keep", 1)
    first, _ = next(mounts())    # the advice names the first mount, and the sites mount in any order
    for says, *words in (("that name exists", "create", vm, "a"), ("No such file", "create", f"{vm}/none", "c"),
                         ("has no files", "create", f"{top}/empty", "c"), ("more than 32", "create", f"{top}/many", "c"),
                         ("is a snapshot itself", "create", disk.of("a"), "c"), ("not on a FUSE mount", "list", cluster.root),
                         (f"write {first}/errors/vm", "list", "/errors/vm"),
                         (f"write {first}/errors/vm/disk", "diff", "/errors/vm/disk", disk.of("a")),
                         ("has no snapshot", "delete", vm, "c", "--yes"), ("has no snapshot", "delete", vm, "..", "--yes"),
                         ("has no snapshot", "rollback", vm, "c", "--yes"), ("is no snapshot", "diff", disk.of("a"), disk.at()),
                         ("is newer", "diff", disk.of("b"), disk.of("a")), ("unrelated", "diff", disk.of("a"), odd.of("a"))):
        refused(cluster, says, *words)
    for verb in ("delete", "rollback"):
        refused(cluster, "add --yes", verb, vm, "a", well=1)
    for says, source, target in (("four deep", deepest.at(), f"{vm}/new"), ("that name exists", disk.of("a"), disk.at()),
                                 ("different projects", disk.at(), mount(cluster) + "/other/new"), ("is a directory", disk.at(), vm)):
        command(cluster, "clone", source, target, well=2, says=says)
    command(cluster, "clone", disk.at(), f"{top}/empty/new", well=2, says="only its owner", user=NOBODY, cwd="/")
    command(cluster, "snapshot", "delete", vm, "a", "--yes", well=2, says="Permission denied", user=NOBODY, cwd="/")
    expect("nothing has changed", tree(top) == before)
    expect("a name does not steer the terminal", "a\\x1b[2J\\nb" in command(cluster, "snapshot", "list", f"{top}/odd"))
    deepest.check(1)

    own = Image(cluster, "/errors/own/disk", MIB)
    for path in (own.at(), os.path.dirname(own.at())):
        os.chown(path, NOBODY, NOBODY)
    own.take("by-root")
    own.scribble()
    for words in (("create", own.at(), "mine"), ("rollback", own.at(), "by-root", "--yes"), ("delete", own.at(), "by-root", "--yes")):
        command(cluster, "snapshot", *words, user=NOBODY, cwd="/")
    same(own.at(), own.taken["by-root"])
    snapshots = f"{top}/own/.snapshots"
    for path in (snapshots, f"{snapshots}/mine"):
        os.chown(path, 0, 0)
        os.chmod(path, 0o755)
    for path, *words in ((snapshots, "create", own.at(), "more"), (snapshots, "rollback", own.at(), "mine", "--yes"),
                         (f"{snapshots}/mine", "delete", own.at(), "mine", "--yes")):
        command(cluster, "snapshot", *words, well=2, says=f"cannot write in {path}: Permission denied", user=NOBODY, cwd="/")
    same(own.at(), own.taken["by-root"])


# --- exports ---

def chain(cluster, disk, change):
    directory = f"{cluster.root}/backups{os.path.dirname(disk.path)}"
    os.makedirs(directory)
    for n in range(7):
        change(n)
        disk.take(f"day{n}")
        export(cluster, disk, f"day{n}", n and f"day{n - 1}", directory)
        if n > 1:
            disk.delete(f"day{n - 1}")
    return directory


def huge(cluster):
    """Its image has clusters of more than a page."""
    path, far = mount(cluster) + "/huge", 4 << 40
    with open(path, "wb", buffering=0) as f:
        f.truncate(far + (1 << 30))
        for name, off, byte in (("a", far, b"a"), ("b", far + PAGE, b"b")):
            os.pwrite(f.fileno(), byte * 2 * PAGE, off)
            command(cluster, "snapshot", "create", path, name)
            command(cluster, "snapshot", "export", in_snapshot(path, name), "--to", f"{cluster.root}/huge-{name}",
                    *(["--since", in_snapshot(path, "a")] if name == "b" else []))
    reads = [f"-cread -P {byte} {far + page * PAGE} {PAGE}" for page, byte in enumerate(b"\0abb\0", -1)]
    run(["qemu-io", "-r", "-f", "qcow2", *reads, f"{cluster.root}/huge-b"])
    run(["qemu-img", "check", f"{cluster.root}/huge-b"])


def shortened(cluster):
    """By the how-to's own lines, after the disk has shrunk and grown."""
    disk, backups = Image(cluster, "/short/disk", 4 * MIB), f"{cluster.root}/short"
    os.mkdir(backups)
    days = [f"disk0-2031-03-0{day}" for day in (3, 4, 5, 6)]
    for day, since, size in zip(days, [None, *days], (4 * MIB, 3 * MIB, MIB, 5 * MIB)):
        disk.resize(size)
        disk.scribble(3)
        disk.take(day)
        export(cluster, disk, day, since, backups)
    how_to = read(f"{folders.SOURCE}/docs/how-to/back-up-a-guest.md").decode()
    recipe = re.search(r"(?s)## Shorten a chain.*?\ncd /backup/101\n(.*?)\n```", how_to)[1]
    run(["sh", "-ec", f"cd {shlex.quote(backups)}\n{recipe}"])
    expect("two files are left", sorted(os.listdir(backups)) == sorted([f"{days[2]}.qcow2", f"{days[3]}.qcow2", "restored"]))
    snapshot(cluster, "export", disk.of(days[3]), "--since", disk.of(days[2]), "--backing", f"{days[2]}.qcow2", "--yes",
             "--to", f"{backups}/next.qcow2")
    for name, day in ((days[2], days[2]), (days[3], days[3]), ("next", days[3])):
        run(["qemu-img", "convert", "-O", "raw", f"{backups}/{name}.qcow2", f"{backups}/restored"])
        same(f"{backups}/restored", disk.taken[day])


def changed_base(cluster):
    """The commit only overwrites data that the base has."""
    disk, backups = Image(cluster, "/changed/disk", MIB), f"{cluster.root}/changed"
    os.mkdir(backups)
    for n in (1, 2, 3):
        disk.write(n * PAGE, PAGE)
        disk.take(f"s{n}")
    export(cluster, disk, "s1", None, backups)
    export(cluster, disk, "s3", "s1", backups)
    shutil.copyfile(f"{backups}/s1.qcow2", f"{cluster.root}/copy")
    run(["qemu-img", "commit", "-b", f"{backups}/s1.qcow2", f"{backups}/s3.qcow2"])
    words = "export", disk.of("s2"), "--since", disk.of("s1"), "--to", f"{backups}/s2.qcow2"
    refused(cluster, "s1.qcow2 has been written to", *words)
    refused(cluster, "has been written to", *words, "--backing", "s1.qcow2", well=1)
    os.rename(f"{cluster.root}/copy", f"{backups}/the-copy")
    expect("a copy serves", export(cluster, disk, "s2", "s1", backups)["backing"] == "the-copy")


def exports(cluster):
    raw = Image(cluster, "/raw/disk", 10 * MIB, 7 * MIB)
    backups = chain(cluster, raw, lambda n: raw.scribble())

    def resize(n):
        for size in ([], [13 * MIB], [3 * MIB + 700], [9 * MIB], [MIB + 512, 9 * MIB], [0, 5 * MIB], [12 * MIB])[n]:
            resized.resize(size)
        resized.scribble(3)
    resized = Image(cluster, "/resized/disk", 10 * MIB)
    chain(cluster, resized, resize)
    resized = raw.clone("day0", "/clone/disk")
    chain(cluster, resized, resize)

    def as_guest(n):
        run(["qemu-io", "-f", "qcow2", f"-cwrite -P {n} {n}M 300k", f"-cdiscard {n // 2}M 64k", inner.at()] if n else
            ["qemu-img", "create", "-f", "qcow2", inner.at(), "64M"])
        inner.bytes = read(inner.at())
    inner = Image(cluster, "/qcow2/disk", 0)
    run(["qemu-img", "check", "-f", "qcow2", chain(cluster, inner, as_guest) + "/restored"])
    huge(cluster)

    new, target = raw.of("day6"), f"{backups}/again.qcow2"
    refused(cluster, "unrelated", "export", new, "--since", resized.of("day0"), "--to", target)
    refused(cluster, "exists", "export", new, "--to", f"{backups}/day0.qcow2")
    refused(cluster, "is a directory", "export", new, "--to", backups)
    refused(cluster, "to a pipe", "export", new, "--to", "-", well=64)
    refused(cluster, "--backing", "export", new, "--since", raw.of("day0"), "--to", f"{cluster.root}/alone.qcow2")
    refused(cluster, "was not exported from", "export", new, "--since", raw.of("day0"), "--backing", "day1.qcow2", "--to", target, well=1)
    command(cluster, "snapshot", "export", new, "--to", target, well=-signal.SIGXFSZ, preexec_fn=dies_at(3 * MIB))
    expect("a killed export has no name, and is no image", not os.path.exists(target) and
           "not in qcow2 format" in run(["qemu-img", "info", "-f", "qcow2", target + ".part"], well=(1,)))
    os.chown(target + ".part", NOBODY, NOBODY)
    command(cluster, "snapshot", "export", new, "--to", target)
    expect("it is nobody else's", os.stat(target).st_uid == 0)
    run(["qemu-img", "compare", target, f"{backups}/day6.qcow2"])

    said = interrupted(cluster, f"{backups}/late.part", "export", new, "--to", f"{backups}/late")
    expect(f"Ctrl-C tells what to do: {said}", "repeat the command" in said and f"{backups}/late.part" in said)
    shortened(cluster)
    changed_base(cluster)


# --- rollbacks ---

def nfs_call(client, procedure, arguments):
    return wait_for("NFS to answer", lambda: (said := client.call(NFS, 3, procedure, arguments))[0] != commits.JUKEBOX and said, 120)


def nfs_write(client, handle, data):
    return nfs_call(client, WRITE, opaque(handle) + struct.pack(">QII", 0, len(data), FILE_SYNC) + opaque(data))[0]


def by_nfs(cluster, disk):
    client = NfsClient(cluster.of("access")[1], commits.CLIENT)
    client.socket.settimeout(None)      # or a long reply comes in parts
    old = client.lookup(wait_for("an export", lambda: client.mount("/guest/.snapshots/good"), 60), "a")
    for off in range(0, len(disk.taken["good"]), 256 << 10):
        status, rest = nfs_call(client, READ, opaque(old) + struct.pack(">QI", off, 256 << 10))
        expect(f"NFS reads a snapshot at {off}", status == 0 and rest.endswith(opaque(disk.taken["good"][off:off + (256 << 10)])))
    expect("NFS does not write it", nfs_write(client, old, b"no") != 0)
    directory = client.mount("/guest")
    handle = client.lookup(directory, "a")
    expect("NFS writes the disk", nfs_write(client, handle, b"ghost") == 0)
    disk.roll_back("good")
    expect("the old handle is stale", nfs_write(client, handle, b"ghost") == STALE)
    disk.check()
    expect("a new one works", nfs_write(client, client.lookup(directory, "a"), b"heir") == 0)
    disk.bytes[:4] = b"heir"

    opened = struct.pack(">4IQ", 18, 0, 3, 0, 0) + opaque(b"owner") + struct.pack(">II", 0, 0) + opaque(b"a")
    expect("no state is reclaimed", client.status4(struct.pack(">II", 58, 0)) == 0)
    expect("NFS 4 opens the disk", client.status4(struct.pack(">I", 24), struct.pack(">I", 15) + opaque(b"guest"), opened) == 0)
    refused(cluster, "stop its guest", "rollback", disk.at(), "good", "--yes")
    disk.check()


def nbd_refuses(cluster, path, says):
    server = cluster.of("access")[2]
    for verb, given in (("uri", server.mount + path), ("xml", server.mount + path), ("uri", path)):
        nbd_lab.expect_in(f"nbd {verb} {given}", says, nbd_lab.command(server, "nbd", verb, given, well=(2,)).stderr)


def by_nbd(cluster, disk):
    nbd_refuses(cluster, in_snapshot(disk.path, "good"), "--read-only")
    server = cluster.of("access")[2]
    old = nbd_lab.export(server, in_snapshot(disk.path, "good")[1:], "--read-only")
    run(["qemu-img", "convert", "-f", "raw", old["uri"], f"{cluster.root}/by-nbd"])
    same(f"{cluster.root}/by-nbd", disk.taken["good"])
    for options in ((), ("--read-only",)):
        image = nbd_lab.export(server, disk.path[1:], *options)
        client = nbd_lab.Raw(image["socket"], image["export"])
        refused(cluster, "stop its guest", "rollback", disk.at(), "good", "--yes")
        client.leave()      # or it would be the one that refuses the next rollback
        nbd_lab.wait_clients(server, 0)
    disk.check()


def at_the_limit(cluster):
    disk = Image(cluster, "/limit/disk", 8 * PAGE)
    for n in range(256):
        disk.write(n % 8 * PAGE, PAGE)
        disk.take(f"n{n}")
    refused(cluster, "at most 256", "create", disk.at(), "more")
    disk.roll_back("n3")
    disk.check(1)
    expect("all are listed", names(cluster, disk.at()) == sorted(disk.taken))
    for n in (1, 2):
        os.rename(os.path.dirname(disk.of(f"n{n}")), os.path.dirname(disk.of(f"daily-2020-01-0{n}")))
    (turn,) = snapshot(cluster, "create", disk.at(), "--every", "day", "--keep", 1)
    expect("a schedule that keeps fewer gets below the limit", turn["taken"] and len(turn["deleted"]) == 2)


def rollback_warning(cluster):
    return "".join(c["text"] for c in cluster.status()["checks"] if c["code"] == "rollback-interrupted")


def list_tells_of_any_name(cluster):
    directory = mount(cluster) + "/odd"
    path = directory + os.fsdecode(b"/\xff")
    os.mkdir(directory)
    with open(path, "wb") as f:
        f.truncate(MIB)
    command(cluster, "snapshot", "create", directory, "good")
    os.rename(path, path + ".rollback")
    expect("list tells of a name that is not UTF-8", snapshot(cluster, "list", directory)["rolling_back"] == ["\\xff"])
    os.rename(path + ".rollback", path)


def rollbacks(cluster):
    need("promtool")
    list_tells_of_any_name(cluster)
    guest = mount(cluster) + "/guest"
    disks = a, b = [Image(cluster, f"/guest/{name}", 9 * MIB, 7 * MIB) for name in "ab"]
    command(cluster, "snapshot", "create", guest, "good")
    for disk in disks:
        disk.note("good")
    a.write(PAGE, MIB)
    b.scribble()
    b.write(6 * MIB, 2 * MIB)
    b.take("later")
    for site, mode, lock in ((0, "rb", False), (1, "rb", False), (2, "r+b", False), (1, "r+b", True)):
        with open(b.at(site), mode) as f:
            if lock:
                fcntl.lockf(f, fcntl.LOCK_SH, 1, 100)
            refused(cluster, "stop its guest", "rollback", guest, "good", "--yes")
            expect("its user reads on", f.read(PAGE) == b.bytes[:PAGE])
    for disk in disks:
        disk.check(2)

    with open(a.at()) as f:
        inode = os.fstat(f.fileno()).st_ino
    a.resize(2 * MIB)
    a.resize(9 * MIB)
    a.write(5 * MIB, PAGE)
    command(cluster, "snapshot", "rollback", guest, "good", "--yes", well=-signal.SIGXFSZ, preexec_fn=dies_at(6 * MIB),
            says="This destroys")       # so that has not waited in a buffer
    expect("no disk has its name", not any(os.path.exists(disk.at(site)) for disk in disks for site in range(3)))
    expect("list tells", snapshot(cluster, "list", guest)["rolling_back"] == ["a", "b"])
    wait_for("status to count both", lambda: "/guest/a and 1 more was interrupted" in rollback_warning(cluster), 60, 0.2)
    warns(cluster, "rollback-interrupted", "/guest/a")
    wait_for("its alert", lambda: ("DistcloudWarning", "rollback-interrupted", "/guest/a") in firing(cluster), 60, 1)
    with open(a.at(1) + ".rollback", "r+b") as f:
        fcntl.lockf(f, fcntl.LOCK_EX)       # as a command that runs does
        wait_for("status to spare that one", lambda: "/guest/b was interrupted" in rollback_warning(cluster), 60, 0.2)
    for path in (guest, a.at() + ".rollback"):
        refused(cluster, "amid a rollback", "create", path, "mixed")
    command(cluster, "clone", a.at() + ".rollback", f"{guest}/mixed", well=2, says="amid a rollback")
    nbd_refuses(cluster, a.path + ".rollback", "amid a rollback")
    command(cluster, "snapshot", "rollback", mount(cluster, 1) + "/guest", "good", "--yes")
    for disk in disks:
        disk.bytes = bytearray(disk.taken["good"])
        disk.check(2)
    expect("it is the same file, and holes are holes", os.stat(a.at()).st_ino == inode and os.stat(b.at()).st_blocks * 512 <= 7 * MIB)
    expect("nothing is left over", sorted(os.listdir(f"{guest}/.snapshots")) == ["good", "later"] and not os.listxattr(guest))
    expect("nor is the warning", not rollback_warning(cluster))

    for image in (b, b.clone("good", "/guest-clone/disk")):
        image.take("whole")
        for size in (MIB + 700, 12 * MIB):
            image.resize(size)
            image.scribble()
            image.take(f"size{size}")
        for name in (f"size{MIB + 700}", "whole", f"size{12 * MIB}", "whole"):
            image.roll_back(name)
            same(image.at(1), image.bytes)
        image.check(2)
    by_nfs(cluster, a)
    by_nbd(cluster, b)
    os.rename(b.at(), b.at() + "2")
    refused(cluster, "distcloud clone", "rollback", b.at(), "good", "--yes")
    os.unlink(a.at())
    refused(cluster, "roll the others back one by one", "rollback", guest, "good", "--yes")
    command(cluster, "clone", f"{guest}/.snapshots/good/a", a.at())
    command(cluster, "snapshot", "create", a.at(), "back")
    said = command(cluster, "snapshot", "list", guest)
    expect(f"the list tells two files of one name apart: {said}",
           said.count("a (inode ") == 2 and f"a (inode {os.stat(a.at()).st_ino})" in said)

    disk = Image(cluster, "/stopped/disk", MIB)
    disk.take("good")
    disk.scribble()
    said = interrupted(cluster, disk.at() + ".rollback", "rollback", disk.at(), "good", "--yes")
    expect(f"Ctrl-C tells what to do: {said}", "repeat the command" in said)
    disk.roll_back("good")
    disk.check(1)
    disk.take("spare")
    disk.scribble()
    interrupted(cluster, disk.at() + ".rollback", "rollback", disk.at(), "good", "--yes")
    warns(cluster, "rollback-interrupted", disk.path)
    expect("why tells", "was interrupted" in cluster.distcloud("why", disk.path + ".rollback", well=(1,)))
    open(disk.at() + "2.rollback", "w").close()
    expect("not of a file that only has such a name", "interrupted" not in cluster.distcloud("why", disk.path + "2.rollback"))
    second = Image(cluster, "/stopped/second", MIB)
    second.take("good")
    second.scribble()
    interrupted(cluster, second.at() + ".rollback", "rollback", second.at(), "good", "--yes")
    wait_for("why to tell of each such disk", lambda: all(
        "was interrupted" in cluster.distcloud("why", one.path + ".rollback", well=(0, 1)) for one in (disk, second)), 60, 0.2)
    second.roll_back("good")
    command(cluster, "snapshot", "delete", disk.at(), "spare", "--yes", says="whose rollback has not ended")
    refused(cluster, "is its last snapshot", "delete", disk.at(1), "good", "--yes")
    os.unlink(disk.at() + ".rollback")
    command(cluster, "snapshot", "delete", disk.at(), "good", "--yes")
    wait_for("the warning to go with the disk", lambda: not rollback_warning(cluster), 60, 0.2)
    at_the_limit(cluster)


# --- schedules ---

def warns(cluster, code, culprit):
    """In status, and in the metric that the alert DistcloudWarning watches."""
    wait_for(f"status to say {code}", lambda: (code, culprit) in [(c["code"], c["culprit"]) for c in cluster.status()["checks"]], 60, 0.2)
    wait_for(f"the metric of {code}", lambda: f'distcloud_problem{{code="{code}",severity="warning",culprit="{culprit}"' in
             metrics(cluster), 60, 0.2)


def is_quiet(cluster):
    wait_for("no warning of a schedule", lambda: not any(c["code"].startswith("schedule-") for c in cluster.status()["checks"]), 60, 0.2)


def earlier_turn(cluster, disk, day):
    """A turn, whose snapshot then gets the name of that day."""
    disk.scribble(2)
    vm, name = os.path.dirname(disk.at()), f"daily-2020-01-{day:02}"
    (turn,) = snapshot(cluster, "run", vm)
    os.rename(f"{vm}/.snapshots/{turn['taken']}", f"{vm}/.snapshots/{name}")
    disk.note(name)
    for gone in turn["deleted"]:
        del disk.taken[gone]
    return name


def timer(cluster, vm, *words, **kw):
    """What the command asks of systemd, which is not in this test's namespace."""
    log = f"{cluster.root}/systemctl.log"
    with open(f"{cluster.root}/systemctl", "w") as f:
        f.write(f'#!/bin/sh\nprintf "%s\\n" "$*" >{shlex.quote(log)}\n')
    os.chmod(f.name, 0o755)
    command(cluster, "snapshot", *words, vm, env={**os.environ, "PATH": cluster.root}, **kw)
    return read(log).decode().split()


def schedules(cluster):
    disk = Image(cluster, "/my vm-1/disk", MIB)
    vm = os.path.dirname(disk.at())
    refused(cluster, "cron", "schedule", vm, "--every", "day", "--keep", 2, well=1)
    os.makedirs("/run/systemd/system")
    asked = timer(cluster, vm, "schedule", "--every", "day", "--keep", 2)
    expect(f"the cluster's timer is started: {asked}", asked[-2:] == ["start", "distcloud-schedules.timer"])
    *_, unit = timer(cluster, vm, "unschedule")
    if shutil.which("systemd-escape"):
        expect(f"{unit} names the path", unit == run(["systemd-escape", "--path", "--template=distcloud-snapshot@.timer", vm]).strip())
    snapshot(cluster, "create", vm, "--every", "day", "--keep", 2)      # a local one, from here on
    shutil.rmtree(f"{vm}/.snapshots")
    refused(cluster, "has a schedule", "schedule", disk.at(), "--every", "day", "--keep", 1)
    refused(cluster, "250 in all", "schedule", vm, "--every", "hour", "--keep", 249)
    disk.take("manual")
    base = earlier_turn(cluster, disk, 1)
    export(cluster, disk, base, None, cluster.root)
    days = [earlier_turn(cluster, disk, day) for day in (2, 3, 4)]
    expect("the newest, the manual one and the export's base are left", names(cluster, vm) == [base, *days[1:], "manual"])
    export(cluster, disk, days[1], base, cluster.root)
    days += [earlier_turn(cluster, disk, day) for day in (5, 6)]
    expect("only the last export's base is kept", names(cluster, vm) == [days[1], *days[3:], "manual"])
    disk.check(1)
    is_quiet(cluster)

    os.rename(disk.at(), disk.at() + ".rollback")
    refused(cluster, "amid a rollback", "run", vm)
    warns(cluster, "schedule-failed", "/my vm-1")
    expect("a failed turn deletes nothing", names(cluster, vm) == sorted(disk.taken))
    os.rename(disk.at() + ".rollback", disk.at())
    service = read(f"{folders.SOURCE}/cli/systemd/distcloud-snapshot@.service.in").decode()
    command(cluster, *[vm if word == "%f" else word for word in re.search(r"(?m)^ExecStart=\S+ (.*)$", service)[1].split()])
    is_quiet(cluster)

    attribute = "user.distcloud.schedule.day"
    inode, keep, last, rest = os.getxattr(vm, attribute).split(b" ", 3)
    os.setxattr(vm, attribute, b" ".join([inode, keep, b"%d" % (int(last) - 25 * 3600), rest]))     # as if no timer had run since
    warns(cluster, "schedule-stopped", "/my vm-1")
    expect("the timer is stopped", timer(cluster, vm, "unschedule")[-3:] == ["disable", "--now", unit])
    is_quiet(cluster)
    refused(cluster, "has no schedule", "run", vm, well=1)

    turns = [snapshot(cluster, "create", disk.at(site), "--every", "hour", "--keep", 24)[0] for site in (0, 1)]
    expect("two hosts take one snapshot in an hour", turns[0]["taken"] and
           (not turns[1]["taken"] or turns[0]["time_ms"] // 3600_000 != turns[1]["time_ms"] // 3600_000))
    os.unlink(disk.at())
    shutil.rmtree(f"{vm}/.snapshots")
    refused(cluster, "No such file", "run", disk.at())
    warns(cluster, "schedule-failed", disk.path)
    os.rmdir(vm)
    is_quiet(cluster)


# --- space ---

def fill(path, off=0):
    """Writes new data until that is refused. How far it came."""
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    try:
        while True:
            off += os.pwrite(fd, b"\xff" * MIB, off)
    except OSError as e:
        expect(f"it ends with ENOSPC, not {e}", e.errno == errno.ENOSPC)
        os.fsync(fd)
        return off
    finally:
        os.close(fd)


def free(path):
    found = os.statvfs(path)
    return found.f_bavail * found.f_frsize


def quota(cluster):
    cluster.distcloud("project", "create", "geo", "--quota", "200M")
    disk, vm = Image(cluster, "/geo/vm/disk", 40 * MIB), mount(cluster) + "/geo/vm"
    disk.take("old")
    disk.write(0, 30 * MIB)
    disk.take("new")
    wait_for("snapshots to count against the quota", lambda: 128 * MIB <= free(vm) <= 130 * MIB, 60, 0.2)
    cluster.distcloud("project", "set", "geo", "--quota", "75M")
    wait_for("the new quota", lambda: free(vm) <= 5 * MIB, 60, 0.2)
    refused(cluster, "less than 10 %", "create", vm, "--every", "hour", "--keep", 1, well=1)
    warns(cluster, "schedule-skipped", "/geo/vm")
    for how in ("--dry-run", "--yes"):
        refused(cluster, "needs 30.0 MiB", "rollback", vm, "old", how)
    expect("neither has left anything", sorted(os.listdir(f"{vm}/.snapshots")) == ["new", "old"])
    disk.check(1)
    disk.delete("new")
    with open(disk.at(), "r+b") as f:
        fcntl.lockf(f, fcntl.LOCK_EX)
        command(cluster, "snapshot", "rollback", vm, "old", "--dry-run", says="that needs 0 B")
    disk.check(1)
    disk.roll_back("old")       # no snapshot sees the pages that it replaces
    disk.take("again")
    expect("overwrites that retain pages stop at the quota", fill(disk.at()) < 40 * MIB)
    for name in ("old", "again"):
        same(disk.of(name), disk.taken[name])
        disk.delete(name)
    wait_for("the quota to be free again", lambda: free(vm) >= 30 * MIB, 120, 0.2)
    command(cluster, "snapshot", "run", vm)
    is_quiet(cluster)
    shutil.rmtree(vm)


def space(cluster):
    quota(cluster)
    disk = Image(cluster, "/full/disk", 48 * MIB)
    disk.take("old")
    disk.write(0, 48 * MIB)
    disk.take("new")
    fill(mount(cluster) + "/filler")
    before = wait_for("df to show it", lambda: [n] if (n := free(disk.at())) < 24 * MIB else None, 120, 0.2)[0]
    disk.check(1)
    disk.delete("old")
    wait_for("the space to be back", lambda: free(disk.at()) >= before + 24 * MIB, 180, 0.2)
    time.sleep(1)       # for so long an access server believes that a core server is full
    disk.write(0, 4 * MIB)
    disk.check(2)
    os.unlink(mount(cluster) + "/filler")


# --- faults ---

def start_empty(core):
    shutil.rmtree(core.directory)
    os.makedirs(core.directory)
    core.format()
    core.start()


def faults(cluster):
    disk = Image(cluster, "/faults/disk", 14 * MIB, 11 * MIB)
    for name in "abc":
        disk.take(name)
        disk.scribble()
    disk.resize(6 * MIB)
    template = Image(cluster, "/faults/template", 9 * MIB)
    images = [disk, disk.clone("b", "/faults/clone"), template.clone(None, "/faults/heir")]
    os.unlink(template.at())
    for image in images[1:]:
        image.scribble()
        image.take("own")
        image.scribble()
    cluster.wait_healthy()
    for core in cluster.of("core", cluster.sites[1]):
        core.stop()
        start_empty(core)
        wait_for(f"{core} to be up", lambda: state(cluster, core) == "up", 120, 0.2)
        cluster.wait_healthy()
    drained = cluster.of("core", cluster.sites[2])[0]
    cluster.distcloud("server", "drain", str(drained.id))
    wait_for("the drain to end", lambda: state(cluster, drained) == "drained", 180, 0.2)
    cluster.wait_healthy()
    drained.kill()
    step("one site has only new disks, and another has drained one")

    commits.make_files(mount(cluster) + "/local")
    group = homes.Group(cluster, "/local", 10)
    committer, bounds = commits.Committer(cluster.of("access")[0], "/local"), {}
    for name in ("x", "y"):
        committer.goes_on()
        committer.goes_on()
        group.wait_logs(cluster.sites[0], count=commits.FILES)
        before = max(committer.confirmed.copy())
        command(cluster, "snapshot", "create", mount(cluster) + "/local", name)
        bounds[name] = before, max(committer.confirmed.copy()) + 1
    committer.goes_on()
    group.wait_logs(cluster.sites[0])
    homes.kill(cluster.of(site=cluster.sites[0]))
    committer.end()
    group.take_over()
    for site in (1, 2):
        for name, (least, most) in bounds.items():
            last = commits.last_left(f"{mount(cluster, site)}/local/.snapshots/{name}")
            expect(f"after a takeover, commit {last} is between {least} and {most}", least <= last <= most)
        for image in images:
            image.check(site)


def partition(cluster):
    disk, other = Image(cluster, "/cut/disk", MIB), Image(cluster, "/beside/disk", MIB)
    other.take("good")
    other.write(0, PAGE, site=1)
    there, vm = disk.at(1), os.path.dirname(disk.at(1))
    command(cluster, "snapshot", "create", there, "--every", "day", "--keep", 1)
    (name,) = names(cluster, there)
    os.rename(f"{vm}/.snapshots/{name}", f"{vm}/.snapshots/old")
    disk.note("old")
    access, writer = cluster.of("access")[0], Writer(1, disk.at(), 0.002)

    def file():
        return json.loads(cluster.distcloud("--json", "file", "show", disk.path))
    writer.start()
    if (hint := wait_for("a leader", cluster.leader)).site == access.site:     # or each question would wait for it
        hint.stop()
        wait_for("another leader", lambda: cluster.leader() not in (None, hint), 120, 0.2)
        hint.start()
        cluster.wait_healthy()
    wait_for("the writer to have the disk", lambda: file()["holder"] == access.id, 120)
    with cut_off(cluster, access.site):
        wait_for("its session to lapse", lambda: (leader := cluster.leader()) and leader.site != access.site and
                 state(cluster, access) == "lapsed", 120, 0.2)
        for words in (("create", there, "new"), ("create", vm, "new"), ("run", there)):
            refused(cluster, "do not answer", *words)
        expect("list works", names(cluster, there) == ["old"])
        same(disk.of("old", 1), disk.taken["old"])
        command(cluster, "clone", disk.of("old", 1), other.at(1) + "2")
        expect("the writer still has the disk", file()["holder"] == access.id)
        other.roll_back("good", site=1)
        other.check(1)
    cluster.wait_healthy()
    command(cluster, "snapshot", "run", there)
    expect("it has met no error", writer.stop())


def loss(cluster):
    disk, (*lost, left) = Image(cluster, "/loss/disk", MIB), cluster.of("core")
    cluster.wait_healthy()
    left.stop()
    disk.write(0, PAGE)
    disk.take("late")
    disk.write(0, PAGE)
    homes.kill([cluster.of("access")[0], *lost])
    for core in lost:
        start_empty(core)
    left.start()
    wait_for("file recover to ask for consent", lambda: "needs its own --accept-loss" in
             cluster.distcloud("file", "recover", disk.path, well=(0, 1)), 120, 0.3)
    late = in_snapshot(disk.path, "late")
    expect("it names the snapshot", f"{late} reads from it, and is damaged" in cluster.distcloud("file", "recover", "--accept-loss", disk.path))
    expect("so does status", ("snapshots-damaged", late) in [(c["code"], c["culprit"]) for c in cluster.status()["checks"]])
    expect("it gives no older data", fails_with((errno.EIO,), lambda: read(disk.of("late", 2))))
    expect("list tells", "(damaged)" in command(cluster, "snapshot", "list", disk.at(2)))
    refused(cluster, "damaged", "rollback", disk.at(2), "late", "--yes")
    refused(cluster, "damaged", "export", disk.of("late", 2), "--to", f"{cluster.root}/late.qcow2")
    command(cluster, "snapshot", "delete", disk.at(2), "late", "--yes")
    homes.start(cluster.of("access")[:1])
    cluster.wait_healthy()


PARTS = {part.__name__: part for part in (daily, errors, exports, rollbacks, schedules, space, faults, partition, loss)}
WANTED = sys.argv[3:] or ["daily"]


def test(cluster):
    serve_http(cluster)
    cluster.of("access")[1].options = dict(commits.EXPORT)
    nbd_lab.turn_on(cluster)
    cluster.start()
    cluster.wait_healthy()
    for name in WANTED:
        began = time.monotonic()
        PARTS[name](cluster)
        step(f"{name}: {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    if set(WANTED) - PARTS.keys():
        raise Failure(f"the parts are {', '.join(PARTS)}")
    OPTIONS = {"hint": {"recover_after": "60min" if "partition" in WANTED else "1s"}, "core": {"capacity": "256MiB", "journal": "8MiB"}}
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=2 if "faults" in WANTED else 1, options=OPTIONS)))
