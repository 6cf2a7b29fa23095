"""What a release from 0.3.0 on keeps in /images: snapshots, clones, schedules and a file with local durability. A chain of
exports lies beside the servers' directories. Written is the part of the release, and Found that of today's programs."""

import glob
import json
import os
import random
import signal

from lab.posix.posix_calls import Opened, expect
from lab.snapshots.images import MIB, PAGE, Image, command, names, read, same, snapshot
from cluster import run, wait_for

TOP, EXPORTS = "images", "exports"
SIZE = MIB // 2
LAG_MS = 60_000
ONLY_LOGGED = b"only the intent log has this"
SCHEDULES = {"backed-up": ("day", 2), "vm/disk1": ("hour", 24)}
DAYS = [f"daily-2020-01-0{day}" for day in range(1, 6)]
EXPORTED = 3     # of the days


class Dice(random.Random):
    def randbytes(self, n):
        """It compresses well, but no two pages are alike."""
        mark = self.getrandbits(24)
        return b"".join((b"%x.%d " % (mark, at)).ljust(512, b"~") for at in range(n // 512 + 1))[:n]


class Disk(Image):
    """Its first site is the one that makes small blocks."""

    def at(self, site=0):
        return super().at((site + 1) % len(self.cluster.sites))

    def write(self, off, length, site=0):
        self.random = Dice(self.random.random())
        super().write(off, length, site)


class FoundDisk(Disk):
    """What is there counts as right, so the tree has to be compared first."""

    def __init__(self, cluster, path):
        self.cluster, self.path, self.random = cluster, path, random.Random(f"{path} today")
        self.bytes = bytearray(read(self.at()))
        self.taken = {name: read(self.of(name)) for name in names(cluster, self.at())}


def clock_of(day):
    """Variables that put a process at noon of that day."""
    (library,) = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    return {"LD_PRELOAD": f"{library} libc.so.6", "FAKETIME": f"@{day} 12:00:00", "TZ": "UTC",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1"}


def export(disk, name, since):
    return snapshot(disk.cluster, "export", disk.of(name), *(["--since", disk.of(since)] if since else []),
                    "--to", f"{disk.cluster.root}/{EXPORTS}/{name}.qcow2")


def restores(disk, name):
    restored = f"{disk.cluster.root}/restored"
    run(["qemu-img", "convert", "-O", "raw", f"{disk.cluster.root}/{EXPORTS}/{name}.qcow2", restored])
    same(restored, disk.taken[name])


def note_turn(disk, turn):
    disk.note(turn["taken"])
    for name in turn["deleted"]:
        del disk.taken[name]


def group(cluster):
    (only,) = json.loads(cluster.distcloud("--json", "durability", "show", well=(0, 1)))["groups"]
    return only


def has_log(cluster):
    return [f["state"] for f in group(cluster)["files"]] == ["in-use"]


# --- by the release ---

class Written:
    def __init__(self, cluster):
        self.cluster, self.disks, self.fd = cluster, [], None
        self.guest = [self.new(f"vm/disk{n}") for n in range(2)]
        self.with_snapshots()
        self.with_clones()
        self.with_schedules()
        self.local = self.new("local/disk")
        cluster.distcloud("durability", "set", f"/{TOP}/local", "local", "--lag", f"{LAG_MS}ms", "--yes")
        self.sync()

    def new(self, name):
        self.disks.append(Disk(self.cluster, f"/{TOP}/{name}", SIZE, SIZE // 2))
        return self.disks[-1]

    def clone(self, disk, snapshot_name, name):
        self.disks.append(disk.clone(snapshot_name, f"/{TOP}/{name}"))
        self.disks[-1].scribble(3)
        return self.disks[-1]

    def sync(self):
        for disk in self.disks:
            with Opened(disk.at(), os.O_RDWR) as fd:
                os.fsync(fd)

    def take_guest(self, name):
        command(self.cluster, "snapshot", "create", os.path.dirname(self.guest[0].at()), name)
        for disk in self.guest:
            disk.note(name)
            disk.scribble(4)

    def with_snapshots(self):
        first, second = self.guest
        for name, size in (("first", SIZE - 5000), ("deleted", 2 * SIZE), ("third", SIZE)):
            self.take_guest(name)
            second.resize(size)
        for disk in self.guest:
            disk.delete("deleted")
        first.roll_back("first")

    def with_clones(self):
        """The template is gone, but for one of its snapshots."""
        template = self.new("templates/disk")
        for name in ("deleted", "outlives"):
            template.take(name)
            template.scribble(3)
        child = self.clone(template, "deleted", "clones/child")
        child.take("of-clone")
        child.scribble(3)
        self.clone(child, None, "clones/grandchild").resize(SIZE + PAGE)
        self.clone(self.guest[0], "third", "clones/of-guest")
        template.delete("deleted")
        os.unlink(template.at())
        self.disks.remove(template)
        self.orphan = template

    def turn(self, disk, when, *words):
        """In the past, so that every later clock finds the schedule overdue."""
        note_turn(disk, *snapshot(self.cluster, *words, env=clock_of(when)))

    def with_schedules(self):
        disk, top = self.new("backed-up/disk"), f"{self.cluster.mount(self.cluster.sites[1])}/{TOP}"
        of_directory, of_file = (("create", f"{top}/{path}", "--every", every, "--keep", keep)
                                 for path, (every, keep) in SCHEDULES.items())
        os.mkdir(f"{self.cluster.root}/{EXPORTS}")
        for n, day in enumerate(DAYS):
            disk.scribble(3)
            self.turn(disk, day.removeprefix("daily-"), *of_directory)
            if n < EXPORTED:
                export(disk, day, n and DAYS[n - 1])
        self.turn(self.guest[1], "2020-01-01", *of_file)

    def go_on(self):
        self.take_guest("late")
        self.clone(self.guest[1], "late", "clones/late")
        self.sync()

    def commit(self, off, data):
        os.pwrite(self.fd, data, off)
        os.fdatasync(self.fd)
        self.local.bytes[off:off + len(data)] = data

    def leave_log(self):
        """In the first site, while the core servers of the others stand still. From the second commit on, none gets
        beyond the intent log."""
        def is_logged():
            self.commit(0, bytes(self.local.bytes[:PAGE]))
            return has_log(self.cluster)
        self.fd = os.open(self.local.at(-1), os.O_RDWR)
        wait_for("the file to have a log", is_logged)
        for _ in range(3):
            self.commit(0, bytes(self.local.bytes[:PAGE]))
        for core in filter(lambda core: core.running(), self.cluster.of("core")[1:]):
            core.signal(signal.SIGSTOP)
            wait_for(f"{core} to stop", lambda: read(f"/proc/{core.pid()}/stat").rpartition(b")")[2].split()[0] == b"T")
        for off, length in ((0, PAGE), (100, 50), (65536 - 3000, 6000), (SIZE - 9000, 100), (SIZE - 8950, PAGE)):
            self.commit(off, self.local.random.randbytes(length))
        self.commit(9 * PAGE, ONLY_LOGGED)

    def check(self):
        for disk in self.disks:
            disk.check(-1)
        same(self.orphan.of("outlives", -1), self.orphan.taken["outlives"])


# --- by today's programs ---

def with_holes_of_clones(tree, found, mount):
    """0.3.0 showed what a clone had punched as data, and let a clone look full. Only zeros may have become holes."""
    def pages(entry):
        return {at for start, end in entry["extents"] for at in range(start, end, PAGE)}

    tree = dict(tree)
    for key, then in tree.items():
        if key.startswith(f"./{TOP}/clones/") and "extents" in then and "extents" in (now := found.get(key, {})):
            data = read(f"{mount}/{key}")
            if pages(now) <= pages(then) and not any(any(data[at:at + PAGE]) for at in pages(then) - pages(now)):
                tree[key] = {**tree[key], "extents": now["extents"]}
            if now["blocks"] == then["blocks"] - PAGE // 512 and then["blocks"] * 512 == then["size"]:
                tree[key] = {**tree[key], "blocks": now["blocks"]}
    return tree


def overdue(cluster):
    return any(check["code"] == "schedule-stopped" for check in cluster.status()["checks"])


class Found:
    def __init__(self, cluster, tree):
        self.cluster, self.top = cluster, f"{cluster.mount(cluster.sites[1])}/{TOP}"
        self.disks = {key.removeprefix(f"./{TOP}/"): FoundDisk(cluster, key[1:]) for key, entry in tree.items()
                      if key.startswith(f"./{TOP}/") and "content" in entry and "/.snapshots/" not in key}
        self.backed_up, self.exported, self.rounds = self.disks["backed-up/disk"], DAYS[EXPORTED - 1], 0

    def as_left(self, killed):
        expect("the snapshots", {name: sorted(disk.taken) for name, disk in self.disks.items() if disk.taken}, {
            "vm/disk0": ["first", "late", "third"], "vm/disk1": ["first", "hourly-2020-01-01-12", "late", "third"],
            "clones/child": ["of-clone"], "backed-up/disk": DAYS[EXPORTED - 1:]})
        expect("whether the intent log's last commit is there", ONLY_LOGGED in self.disks["local/disk"].bytes, killed)
        restores(self.backed_up, self.exported)
        self.schedules_go_on()

    def schedules_go_on(self):
        wait_for("status to find the schedules overdue", lambda: overdue(self.cluster))
        for (path, setting), name, deleted in zip(SCHEDULES.items(), ("backed-up/disk", "vm/disk1"), ([DAYS[EXPORTED]], [])):
            (turn,) = snapshot(self.cluster, "run", f"{self.top}/{path}")
            expect(f"the turn of {path}", ((turn["every"], turn["keep"]), turn["deleted"]), (setting, deleted))
            note_turn(self.disks[name], turn)
        wait_for("status to see the turns", lambda: not overdue(self.cluster))
        self.chain_goes_on(DAYS[-1])

    def chain_goes_on(self, name):
        expect("what an export builds on", export(self.backed_up, name, self.exported)["backing"], f"{self.exported}.qcow2")
        restores(self.backed_up, name)
        self.exported = name

    def stays_local(self):
        def is_logged():
            os.pwrite(fd, disk.bytes[:PAGE], 0)
            os.fdatasync(fd)
            return has_log(self.cluster)
        disk = self.disks["local/disk"]
        expect("the lag", group(self.cluster)["lag_ms"], LAG_MS)
        with Opened(disk.at(-1), os.O_RDWR) as fd:
            wait_for("the file to have a log again", is_logged)

    def write_on(self):
        """No write, rollback or deletion shows in any other disk or snapshot."""
        self.rounds += 1
        name, first = f"today-{self.rounds}", self.disks["vm/disk0"]
        self.disks[f"clones/{name}"] = first.clone("late", f"/{TOP}/clones/{name}")
        for disk in self.disks.values():
            disk.scribble(2)
        self.backed_up.take(name)
        self.chain_goes_on(name)
        first.roll_back("late")
        first.delete(min(first.taken.keys() - {"late"}))
        self.stays_local()
        for disk in self.disks.values():
            disk.check(1)
