#!/usr/bin/env python3
"""Thirty nights of backups in quick motion, by libfaketime. Guests are added, written, resized, rolled back and deleted,
disks are added and replaced, and runs are killed. Every kept run equals a model, by backup restore and by qemu-img. The
target stays bounded, and a run reads at most twice what has changed, as strace counts it.

usage: backup_nights.py BINDIR DIRECTORY        SEED in the environment chooses another month
"""

import glob
import os
import random
import re
import shutil
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.snapshots.backing_up import backup, content, files_in, held, killed, new_target, restores
from lab.snapshots.images import MIB, PAGE, Image
from cluster import Cluster, main_guard
from drill.guard import expect

NIGHTS, KEEP, CHAIN, DISK_MOST, TABLES = 30, 5, 4, 6 * MIB, 64 * 1024
SEED = int(os.environ.get("SEED", 1))
CALLS = {"pwrite64": 25, "fsync": 40, "renameat": 12, "renameat2": 8, "unlinkat": 20, "ioctl": 30}


class Disk(Image):
    """It notes the night in which each page has changed. A hole is a change only where it ends amid a page."""
    night = 0

    def __init__(self, *args):
        self.changed = {}
        super().__init__(*args)

    def touch(self, pages):
        self.changed.update(dict.fromkeys(pages, Disk.night))

    def write(self, off, length, site=0):
        super().write(off, length, site)
        self.touch(range(off // PAGE, -(-(off + length) // PAGE)))

    def punch(self, off, length):
        super().punch(off, length)
        self.touch(at // PAGE for at in (off, off + length) if at % PAGE)

    def resize(self, size):
        self.touch(at // PAGE for at in [min(size, len(self.bytes))] if at % PAGE)
        super().resize(size)

    def roll_back(self, name, site=0):
        now, then = bytes(self.bytes), self.taken[name]
        super().roll_back(name, site)
        self.touch(at // PAGE for at in range(0, len(then), PAGE) if now[at:at + PAGE] != then[at:at + PAGE])

    def bytes_changed_after(self, night):
        return PAGE * sum(when > night for when in self.changed.values())


class Month:
    def __init__(self, cluster):
        self.cluster, self.random, self.target = cluster, random.Random(SEED), new_target(cluster, "target")
        self.top, self.began = cluster.mount(cluster.sites[1]) + "/vm", time.time()
        self.words = ("run", self.top, "--each", "--to", self.target, "--keep", KEEP, "--full-every", f"{CHAIN}d")
        self.guests, self.model, self.made = {}, {}, 0
        self.saved, self.kept, self.gone = {}, {}, {}       # by guest: the nights of all runs, the kept runs, the last ones
        self.replaced = {}      # by guest: the nights before which a disk was replaced
        self.worst, self.kills, self.chains_deleted, self.largest = 0, 0, 0, 0

    def new_disk(self, guest, name=None):
        self.made += 1
        disk = Disk(self.cluster, f"/vm/{guest}/{name or f'disk{self.made}'}", 3 * MIB, 2 * MIB)
        disk.random = random.Random(SEED * 1000 + self.made)
        return disk

    def add(self):
        guest = f"g{self.made}"
        self.guests[guest] = [self.new_disk(guest)]

    def day(self, night):
        several = [g for g in sorted(self.guests) if g in self.saved and len(self.model[max(self.saved[g].values())][g]) > 1]
        guest = self.random.choice(several if night % 8 == 7 and several else sorted(self.guests))
        disks, place = self.guests[guest], f"{self.top}/{guest}"
        if night % 7 == 2:
            self.add()
        if night % 9 == 5:
            shutil.rmtree(place)
            self.gone[guest] = self.kept.get(guest, [])
            del self.guests[guest]
        elif night % 8 == 3 or night % 8 == 7 and not several:     # with all files new it would be a new guest
            disks.append(self.new_disk(guest))
        elif night % 8 == 7:
            os.unlink(disks[0].at())
            self.replaced.setdefault(guest, []).append(night)
            disks[0] = self.new_disk(guest, os.path.basename(disks[0].path))
        elif night % 2 == 0:
            disks[0].resize(self.random.randrange(MIB, DISK_MOST) & self.random.choice([-1, -PAGE]))
        for disk in (disk for disks in self.guests.values() for disk in disks):
            if self.random.random() < 0.8:
                disk.scribble(3)
            if night % 6 == 1:
                disk.take(f"day{night}")
            elif night % 6 == 4 and disk.taken and self.random.random() < 0.7:
                disk.roll_back(max(disk.taken))
        self.model[night] = {guest: content(*disks) for guest, disks in self.guests.items()}

    def counted(self, night):
        """The rows of a run, and a function for the bytes that it has read of a guest in the datastore."""
        trace = f"{self.cluster.root}/trace"
        shutil.rmtree(trace, ignore_errors=True)
        os.mkdir(trace)
        rows = backup(self.cluster, *self.words, ahead=f"+{night}d", before=[
            "strace", "-ff", "-qq", "-y", "-s0", "--seccomp-bpf", "-o", f"{trace}/of", "-e", "trace=read,pread64,readv,preadv"])
        reads = []
        for path in glob.glob(f"{trace}/*"):
            with open(path) as f:
                reads += re.findall(r"^\w+\(\d+<([^>]*)>.* = (\d+)$", f.read(), re.M)
        return rows, lambda guest: sum(int(n) for path, n in reads if path.startswith(f"{self.top}/{guest}/"))

    def back_up(self, night):
        if self.random.random() < 0.4:
            call = self.random.choice(sorted(CALLS))
            self.kills += killed(self.cluster, call, self.random.randint(1, CALLS[call]), *self.words, ahead=f"+{night}d")
            self.look()
            if self.random.random() < 0.5:
                return      # nobody repeats it before the next night
        rows, read_of = self.counted(night)
        for row in (row for row in rows if row["state"] == "saved"):
            guest, read = row["guest"], read_of(row["guest"])
            self.chains_deleted += bool(row["deleted"])
            expect(f"it compares before it deletes: {row}", row["compared"] == bool(row["deleted"]))
            expect(f"a chain begins for a reason: {row}", row["new_chain"] in (None, "first", "interval"))
            expect(f"strace sees what it reads: {read}, {row}", read >= row["data_bytes"] - PAGE * len(self.guests[guest]))
            if not row["new_chain"] and not row["compared"]:
                changed = sum(disk.bytes_changed_after(max(self.saved[guest].values())) for disk in self.guests[guest])
                expect(f"night {night}: {guest} has changed {changed} bytes, and {read} are read", read <= 2 * changed)
                self.worst = max(self.worst, read / max(changed, 1))
            expect("one snapshot is held", len(held(f"{self.top}/{guest}")) == 1)
        named = {row["guest"]: row["former"] for row in rows if row["state"] == "gone"}
        expect(f"deleted guests are named: {named}", named == {guest: runs for guest, runs in self.gone.items() if runs})
        self.look()
        self.is_bounded()

    def look(self):
        """Runs are compared when they are new, and again when a chain beside them has gone."""
        backup(self.cluster, "verify", self.target)
        listed, before, self.kept = backup(self.cluster, "list", self.target), self.kept, {}
        for row in listed:
            self.kept.setdefault(row["guest"], []).append(row["run"])
            self.saved.setdefault(row["guest"], {})[row["run"]] = round((row["time_ms"] / 1000 - self.began) / 86400)
        for guest, nights in self.saved.items():
            kept, old = self.kept.get(guest, []), before.get(guest, [])
            expect(f"{guest} keeps its last {KEEP} runs: {kept}", set(sorted(nights)[-KEEP:]) <= set(kept))
            self.compare(guest, set(kept) - set(old) if set(old) <= set(kept) else kept)

    def compare(self, guest, runs):
        for name in runs:
            restores(self.cluster, self.target, guest, name, self.model[self.saved[guest][name]][guest])

    def is_bounded(self):
        """No chain is older than the runs to keep and the replaced disks need, and no file lies beside the runs."""
        listed = backup(self.cluster, "list", self.target)
        for guest in self.guests:
            rows = [row for row in listed if row["guest"] == guest]
            nights = self.saved[guest]
            first = rows[-KEEP:][0]["chain"]
            needed = {row["chain"] for row in rows if nights[row["run"]] in self.last_nights_of_replaced_disks(guest)}
            expect(f"{guest} has no chain too many: {rows}", all(row["chain"] >= first or row["chain"] in needed for row in rows))
            expect(f"and the last run of each replaced disk: {rows}", self.last_nights_of_replaced_disks(guest) <= {nights[row["run"]] for row in rows})
            expect(f"nor one too long: {rows}", all(nights[row["run"]] - nights[row["chain"]] < CHAIN for row in rows))
        size = sum(os.path.getsize(path) for path in files_in(self.target))
        data = sum(file["data_bytes"] + TABLES for row in listed for file in row["files"])
        expect(f"the target has {size} bytes, and its runs need {data}", size <= data)
        self.largest = max(self.largest, size / sum(len(data) for files in self.last_states() for data in files.values()))

    def last_nights_of_replaced_disks(self, guest):
        return {max(n for n in self.saved[guest].values() if n < night) for night in self.replaced.get(guest, [])}

    def last_states(self):
        return [self.model[max(nights.values())][guest] for guest, nights in self.saved.items()]


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    month = Month(cluster)
    for _ in range(3):
        month.add()
    backup(cluster, *month.words)
    month.model[0] = {guest: content(*disks) for guest, disks in month.guests.items()}
    month.look()
    for Disk.night in range(1, NIGHTS + 1):
        month.day(Disk.night)
        month.back_up(Disk.night)
    cluster.stop()
    for guest, runs in month.kept.items():
        month.compare(guest, runs)
    print(f"seed {SEED}: {sum(map(len, month.saved.values()))} runs of {len(month.saved)} guests, {sum(map(len, month.kept.values()))} kept, "
          f"{month.kills} kills, {month.chains_deleted} deletions; at most {month.worst:.2f} times the changes were read, and "
          f"the target had {month.largest:.1f} times the disks' size")
    expect("the month had kills and deletions", month.kills > 0 and month.chains_deleted > 5)
    expect("the target stayed small", month.largest < 4)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={"core": {"capacity": "1GiB", "journal": "8MiB"}})))
