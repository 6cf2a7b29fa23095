#!/usr/bin/env python3
"""An export either restores, by the real qemu-img, or says what is wrong.

usage: exports.py BINDIR DIRECTORY [PART...]

PART:  chains   names that are used again, rings, wrong, changed and cut-off parents, files on tape or lost, chains of 0.3.0
       headers  disks that need other files; damaged and foreign headers, whose paths are never opened
       orphans  a schedule and the last export of a deleted disk
       holes    what a clone has punched is a hole for SEEK_DATA, NBD, cp and exports
"""

import ctypes
import errno
import json
import os
import shutil
import struct
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nbd import nbd_lab
from lab.snapshots.images import MIB, PAGE, Image, command, names, read, refused, same, snapshot
from cluster import Cluster, Failure, main_guard, run
from drill.guard import expect, step

LABEL_EXTENSION, PARENT_EXTENSION = bytes.fromhex("dc5a9e01"), bytes.fromhex("dc5a9e02")
IN_OPEN = 0x20


def words(disk, name, since, to):
    return "export", disk.of(name), *(["--since", disk.of(since)] if since else []), "--to", to


def restores(cluster, export, content):
    run(["qemu-img", "convert", "-f", "qcow2", "-O", "raw", export, f"{cluster.root}/restored"])
    same(f"{cluster.root}/restored", content)


def patch(path, off, data):
    with open(path, "r+b") as f:
        f.seek(off)
        f.write(data)


def rebase(path, backing, backing_format="qcow2"):
    run(["qemu-img", "rebase", "-u", "-f", "qcow2", "-b", backing, *(["-F", backing_format] if backing else []), path])


def as_of_0_3_0(path):
    """Takes the extension out that names the parent."""
    page = read(path)[:PAGE]
    at, (name_at,) = page.index(PARENT_EXTENSION), struct.unpack_from(">Q", page, 8)
    patch(path, 0, page[:8] + struct.pack(">Q", name_at and name_at - 40) + page[16:at] + page[at + 40:] + bytes(40))


class Week:
    """A disk with four snapshots, and the chain mon, tue, wed of the first three."""

    def __init__(self, cluster, name):
        self.cluster, self.disk, self.top = cluster, Image(cluster, f"/{name}/disk", MIB), f"{cluster.root}/{name}"
        os.makedirs(f"{self.top}/good")
        for since, day in zip((None, "mon", "tue", "wed"), ("mon", "tue", "wed", "thu")):
            self.disk.scribble(3)
            self.disk.take(day)
            if day != "thu":
                said = snapshot(cluster, *words(self.disk, day, since, f"{self.top}/good/{day}"))
                expect(f"nothing is amiss: {said}", (said["backing"], said["missing"], said["may_need"]) == (since, None, []))
        self.at, self.copies = None, 0

    def fresh(self, old=False):
        self.copies += 1
        self.at = shutil.copytree(f"{self.top}/good", f"{self.top}/{self.copies}")
        for day in os.listdir(self.at) if old else ():
            as_of_0_3_0(f"{self.at}/{day}")
        return self.at

    def goes_on(self, *more, to="thu", **kw):
        return snapshot(self.cluster, *words(self.disk, "thu", "wed", f"{self.at}/{to}"), *more, **kw)

    def restores(self, name="thu"):
        restores(self.cluster, f"{self.at}/{name}", self.disk.taken["thu"])

    def refuses(self, says, *more, to="thu", since="wed", well=2):
        before = sorted(os.listdir(self.at))
        refused(self.cluster, says, *words(self.disk, "thu", since, f"{self.at}/{to}"), *more, well=well)
        expect("nothing is written", sorted(os.listdir(self.at)) == before)


# --- chains ---

def of_either_release(cluster, week, old):
    at = week.fresh(old)
    expect("it goes on", week.goes_on()["missing"] is None)
    week.restores()

    at = week.fresh(old)
    os.rename(f"{at}/mon", f"{week.top}/tape")
    for since in ("wed", None):
        week.refuses(f"{at}/tue builds on an earlier file called mon", to="mon", since=since)
    expect("the absent file is named", week.goes_on(says=f"without {at}/mon, which is not there")["missing"] == f"{at}/mon")
    os.rename(f"{week.top}/tape", f"{at}/mon")
    week.restores()

    at = week.fresh(old)
    snapshot(cluster, *words(week.disk, "thu", None, f"{at}/whole"))
    os.rename(f"{at}/whole", f"{at}/mon")
    week.refuses(f"{at}/mon, the backing file of {at}/tue, " + ("is of a later snapshot" if old else "was not exported from"))

    at = week.fresh(old)
    rebase(f"{at}/tue", "wed")
    week.refuses("closes a ring")

    at = week.fresh(old)
    run(["qemu-io", "-f", "qcow2", "-cwrite 0 4k", f"{at}/mon"])
    week.refuses(f"{at}/mon, the backing file of {at}/tue, has been written to")

    at = week.fresh(old)
    os.truncate(f"{at}/mon", os.path.getsize(f"{at}/mon") - 512)
    week.refuses("is cut off")

    at = week.fresh(old)
    run(["qemu-img", "convert", "-O", "qcow2", f"{at}/tue", f"{at}/mon.part"])
    os.rename(f"{at}/mon.part", f"{at}/tue")
    os.unlink(f"{at}/mon")
    expect("a whole image without a label ends a chain", week.goes_on()["missing"] is None)
    week.restores()
    os.truncate(f"{at}/tue", os.path.getsize(f"{at}/tue") // 2)
    week.refuses("is cut off", to="again")


def named_parents(cluster, week):
    at = week.fresh()
    week.refuses("was not exported from", "--backing", "tue", well=1)
    week.refuses("was not exported from", "--backing", "tue", "--yes")
    week.refuses("closes a ring", "--backing", "thu", "--yes")
    run(["qemu-img", "create", "-f", "qcow2", f"{at}/larger", "2M"])
    week.refuses("has another size", "--backing", "larger", "--yes")
    os.rename(f"{at}/wed", f"{week.top}/tape")
    expect("the absent parent is named", week.goes_on("--backing", "wed", "--yes")["missing"] == f"{at}/wed")
    os.rename(f"{week.top}/tape", f"{at}/wed")
    week.restores()

    at = week.fresh()
    run(["qemu-img", "rebase", "-f", "qcow2", "-b", "mon", "-F", "qcow2", f"{at}/wed"])
    week.refuses("has been written to")
    week.goes_on("--backing", "wed", "--yes")
    snapshot(cluster, *words(week.disk, "thu", "thu", f"{at}/fri"))     # nobody has to vouch for it again
    week.restores("fri")

    at = week.fresh()
    os.mkdir(f"{at}/later")
    week.goes_on("--backing", "../wed", to="later/thu")
    week.restores("later/thu")
    rebase(f"{at}/tue", "later/fri")
    week.refuses("closes a ring", "--backing", "../wed", to="later/fri")
    for spelt in ("./gone", f"{at}/gone", f"../{week.copies}//gone"):
        rebase(f"{at}/tue", spelt)
        week.refuses("builds on an earlier file called gone", to="gone", since=None)


def lost_parents(cluster, week):
    for since, day in (None, "mon"), ("mon", "tue"):
        os.unlink(f"{week.fresh()}/{day}")
        week.goes_on(says="export its snapshot again")
        snapshot(cluster, *words(week.disk, day, since, f"{week.at}/{day}"))
        week.restores()
        listed = snapshot(cluster, "list", week.disk.at())["snapshots"]
        expect("the last export stays the last", [s["name"] for s in listed if s["files"][0]["export_base"]] == ["thu"])
    os.unlink(f"{week.fresh(old=True)}/mon")
    refused(cluster, "builds on an earlier file", *words(week.disk, "mon", None, f"{week.at}/mon"))


def chains(cluster):
    week = Week(cluster, "chains")
    for old in (False, True):
        of_either_release(cluster, week, old)
    named_parents(cluster, week)
    lost_parents(cluster, week)
    for day, backing, says in (("tue", "", "has lost the name"), ("wed", "mon", "was not exported from")):
        rebase(f"{week.fresh()}/{day}", backing)
        week.refuses(says)
    snapshot(cluster, *words(week.disk, "wed", None, f"{week.at}/whole"))
    expect("of two exports the sound one is built on", week.goes_on()["backing"] == "whole")
    week.restores()


# --- headers ---

class Watched:
    """A file that tells whether anybody has opened it."""

    def __init__(self, path):
        self.path, libc = path, ctypes.CDLL(None)
        run(["qemu-img", "create", "-f", "qcow2", path, "1M"])
        self.events = libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        libc.inotify_add_watch(self.events, path.encode(), IN_OPEN)
        read(path)
        expect("an open is noticed", self.was_opened())

    def was_opened(self):
        try:
            return bool(os.read(self.events, 65536))
        except BlockingIOError:
            return False


def guests_headers(cluster, other):
    made, top = f"{cluster.root}/made", f"{cluster.root}/needs"
    os.mkdir(top)

    def image(kind, *options):
        run(["qemu-img", "create", "-f", kind, *options, made, "1M"])
        return read(made)

    run(["qemu-img", "create", "-f", "vmdk", f"{cluster.root}/base.vmdk", "1M"])
    backed, odd = ("-u", "-b", other.path, "-F", "qcow2"), "a\x1b[2J\nb"
    overlay = image("qcow2", *backed)
    cases = [(overlay, [("backing", other.path)]), (image("qcow2"), []), (b"QFI", []),
             *((image(*how, *backed), [("backing", other.path)]) for how in (("qcow2", "-ocompat=0.10"), ("qcow",), ("qed",))),
             (image("vmdk", "-b", "base.vmdk", "-F", "vmdk"), [("backing", "base.vmdk")]),
             (image("vmdk", "-osubformat=monolithicFlat"), [("data", None)]),
             (image("qcow2", f"-odata_file={made}.data"), [("data", f"{made}.data")]),
             (image("qcow2", "-u", "-b", odd, "-F", "raw"), [("backing", odd)]),
             *((overlay[:at] + b"\xff" * 4 + overlay[at + 4:], [("backing", None)]) for at in (4, 8, 16, 20, 100, 116))]
    other.was_opened()      # by qemu-img, perhaps
    disk = Image(cluster, "/needs/disk", 0)
    for n, (content, needs) in enumerate(cases):
        with open(disk.at(), "wb") as f:
            f.write(content)
        disk.take(f"s{n}")
        said = snapshot(cluster, *words(disk, f"s{n}", n and f"s{n - 1}", f"{top}/{n}"),
                        says="a\\x1b[2J\\nb" if needs == [("backing", odd)] else "back that file up too" if needs else "")
        expect(f"disk {n} may need {needs}: {said}", [(need["kind"], need["name"]) for need in said["may_need"]] == needs)
    for n, alone in ((0, False), (1, True)):
        said = command(cluster, "snapshot", *words(disk, f"s{n}", None, f"{top}/whole{n}"), says="-O raw")
        expect(f"it tells whether it is complete: {said}", ("needs no other file" in said) == alone)
    expect("no path in a guest's header is opened", not other.was_opened())
    restores(cluster, f"{top}/whole0", overlay + bytes(-len(overlay) % 512))
    return overlay


def headers(cluster):
    other, week = Watched(f"{cluster.root}/other"), Week(cluster, "headers")
    overlay, good = guests_headers(cluster, other), read(f"{week.top}/good/tue")

    def spoilt(off, data):
        return good[:off] + data + good[off + len(data):]

    files = [(overlay, "is no export, and has a backing file"), (b"", "is no qcow2 image"), (good[:50], "has a damaged header"),
             (spoilt(0, bytes(PAGE)), "is no qcow2 image"), (spoilt(48, b"\xff" * 8), "its tables are damaged"),
             (spoilt(79, b"\2"), "is marked as corrupt"), (spoilt(79, b"\4"), "keeps its data in another file"),
             *((spoilt(at, b"\xff" * 4), "has a damaged header") for at in (4, 8, 16, 20, 56, 96, 100, 108, 128))]
    for content, says in files:
        with open(f"{week.fresh()}/tue", "wb") as f:
            f.write(content)
        week.refuses(f"{week.at}/tue, the backing file of {week.at}/wed, ")
        week.refuses(says, "--backing", "tue", "--yes")
    for backing, backing_format in ((other.path, "raw"), (f"file:{other.path}", "qcow2")):
        rebase(f"{week.fresh()}/tue", backing, backing_format)
        week.refuses("is no plain qcow2 file")
    for make in (os.mkfifo, os.mkdir):
        os.unlink(f"{week.fresh()}/mon")
        make(f"{week.at}/mon")
        week.refuses("is not a regular file")

    at = week.fresh()       # a guest writes a header with a label into its raw disk, and names any file in it
    shutil.copy(f"{at}/tue", f"{at}/guest")
    patch(f"{at}/guest", good.index(LABEL_EXTENSION) + 8, b"invented")
    patch(f"{at}/guest", 60, bytes(4))
    rebase(f"{at}/guest", other.path)
    other.was_opened()
    week.refuses("was not exported from", "--backing", "guest", well=1)
    week.refuses("was not exported from", "--backing", "guest", "--yes")
    expect("a label does not make a guest's header an export's", not other.was_opened())
    run(["qemu-img", "commit", "-b", f"{at}/mon", f"{at}/wed"])
    week.goes_on("--backing", "mon", "--yes")
    week.restores()

    at = week.fresh()
    for n, (content, _) in enumerate(files):
        with open(f"{at}/stranger{n}", "wb") as f:
            f.write(content)
    os.mkfifo(f"{at}/pipe")
    os.symlink("loop", f"{at}/loop")
    expect("strangers beside a chain do it no harm", week.goes_on()["backing"] == "wed")
    week.restores()
    expect("no path in their headers is opened", not other.was_opened())


# --- orphans ---

def orphans(cluster):
    stays, goes = (Image(cluster, f"/orphans/{name}", MIB) for name in ("stays", "goes"))
    vm, first = os.path.dirname(stays.at()), "daily-2020-01-01"

    def turn(day):
        (said,) = snapshot(cluster, "create", vm, "--every", "day", "--keep", 1)
        os.rename(f"{vm}/.snapshots/{said['taken']}", f"{vm}/.snapshots/daily-2020-01-0{day}")
        return said["orphans"], sorted(os.listdir(f"{vm}/.snapshots/{first}"))

    turn(1)
    snapshot(cluster, *words(goes, first, None, f"{cluster.root}/goes"))
    stays.write(0, MIB)
    os.rename(goes.at(), goes.at() + "2")
    expect("while the disk is there, under any name, the guest can be rolled back", turn(2) == ([], ["goes", "stays"]))
    os.unlink(goes.at() + "2")
    wanted = [{"snapshot": first, "name": "goes"}]
    expect("then only its own snapshot is kept", turn(3) == (wanted, ["goes"]))
    same(goes.of(first), goes.bytes)
    expect("list names it", snapshot(cluster, "list", vm)["orphans"] == wanted)
    refused(cluster, "distcloud clone", "rollback", vm, first, "--yes")
    remedy = "snapshot", "delete", goes.at(), first
    for verb in ("list", "run"):
        command(cluster, "snapshot", verb, vm, says="distcloud " + " ".join(remedy))
    command(cluster, *remedy, "--yes")
    expect("the remedy ends it", first not in names(cluster, vm) and not snapshot(cluster, "list", vm)["orphans"])


# --- holes ---

def data_of(path):
    found, at = [], 0
    with open(path, "rb") as f:
        try:
            while True:
                at = os.lseek(f.fileno(), start := os.lseek(f.fileno(), at, os.SEEK_DATA), os.SEEK_HOLE)
                found.append((start, at))
        except OSError as e:
            if e.errno != errno.ENXIO:
                raise
    return found


def not_zero(content):
    found = []
    for at in range(0, len(content), PAGE):
        if any(content[at:at + PAGE]):
            found.append((found.pop()[0] if found and found[-1][1] == at else at, at + PAGE))
    return found


def has_exact_holes(cluster, path, content):
    wanted, copy = not_zero(content), f"{cluster.root}/copy"
    for server in cluster.of("access")[:2]:
        found = data_of(server.mount + path)
        expect(f"{server.mount}{path} has data in {wanted[:9]}, not in {found[:9]}", found == wanted)
    uri = nbd_lab.export(cluster.of("access")[0], path[1:], "--read-only")["uri"]
    mapped = json.loads(run(["qemu-img", "map", "--output=json", "-f", "raw", uri]))
    expect("so it has by NBD", [(r["start"], r["start"] + r["length"]) for r in mapped if not r["zero"]] == wanted)
    run(["cp", "--reflink=never", cluster.of("access")[0].mount + path, copy])
    same(copy, content)
    expect("cp skips the holes", os.stat(copy).st_blocks * 512 < len(content) * 3 // 4)
    os.unlink(copy)


def far_apart(cluster):
    """The writer's host has to look into more blocks than it does for one question of another site."""
    template, gap, last = Image(cluster, "/holes/sparse", 0), 8 * MIB, 150
    with open(template.at(), "r+b", buffering=0) as f:
        for n in range(last + 1):
            os.pwrite(f.fileno(), b"x" * PAGE, n * gap)
    clone = template.clone(None, "/holes/trimmed")
    with open(clone.at(), "r+b", buffering=0) as writer:
        run(["fallocate", "--punch-hole", "--length", str(last * gap), clone.at()])
        os.fsync(writer.fileno())
        for site in (1, 0):
            found = data_of(clone.at(site))
            expect(f"only the last page is data: {found[:9]}", found == [(last * gap, last * gap + PAGE)])


def holes(cluster):
    far_apart(cluster)
    template = Image(cluster, "/holes/template", 24 * MIB)
    clone = template.clone(None, "/holes/clone")
    clone.punch(PAGE + 512, 19 * MIB)
    clone.write(9 * MIB, PAGE)
    for n in range(300):        # more extents than a search takes at once
        clone.punch(20 * MIB + 2 * n * PAGE, PAGE)
    child = clone.clone(None, "/holes/child")
    child.write(2 * MIB, 2 * PAGE)
    child.punch(9 * MIB, 11 * MIB + 9 * PAGE)
    child.resize(23 * MIB)
    child.resize(26 * MIB)
    for disk in (clone, child):
        has_exact_holes(cluster, disk.path, disk.bytes)
        disk.take("s")
        has_exact_holes(cluster, disk.of("s").removeprefix(cluster.of("access")[0].mount), disk.bytes)
        said = snapshot(cluster, *words(disk, "s", None, to := f"{cluster.root}/{os.path.basename(disk.path)}"))
        expect(f"its export has no holes as data: {said}", said["data_bytes"] == sum(b - a for a, b in not_zero(disk.bytes)))
        restores(cluster, to, disk.bytes)
    with open(child.at(), "r+b", buffering=0) as writer:        # so its host answers for the other site
        os.pwrite(writer.fileno(), child.bytes[:PAGE], 0)
        found = data_of(child.at(1))
    expect("another site misses no data", all(any(a <= c and d <= b for a, b in found) for c, d in not_zero(child.bytes)))
    expect(f"and sees the blocks that were punched: {found[:9]}", not any(a < 16 * MIB and b > 8 * MIB for a, b in found))


PARTS = {part.__name__: part for part in (chains, headers, orphans, holes)}
WANTED = sys.argv[3:] or list(PARTS)


def test(cluster):
    nbd_lab.turn_on(cluster)
    cluster.start()
    cluster.wait_healthy()
    for name in WANTED:
        PARTS[name](cluster)
        step(name)


if __name__ == "__main__":
    if set(WANTED) - PARTS.keys():
        raise Failure(f"the parts are {', '.join(PARTS)}")
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={"core": {"capacity": "256MiB", "journal": "8MiB"}})))
