#!/usr/bin/env python3
"""A guest sets ext4's journal_async_commit as docs/how-to/speed-up-commits.md says: on one disk with data=journal, and
on one with data=writeback. It commits to both, and is killed at random moments: with all servers, or with its own site,
and then it starts in another. Each time e2fsck and the guest's kernel both replay the journals. The file systems are
sound after either, and have all that fsync has confirmed.

A kill seldom tears a commit, though a power cut may. So the test also takes each block out of a last commit.

Two planted faults have to be noticed: metadata_csum, which the page turns off, and QEMU's cache=unsafe.
ROUNDS (default 10), COMMITS and SEED choose the cuts.

usage: async_commit.py BINDIR DIRECTORY
"""

import os
import random
import shutil
import signal
import struct
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability import homes
from lab.install.pages import Page, shows
from lab.vm import ext4_guest
from cluster import Failure, run, wait_for
from drill import guard
from drill.guard import expect, step

ROUNDS, SEED = int(os.environ.get("ROUNDS", "10")), int(os.environ.get("SEED", "1"))
MIB, BLOCK, SLOTS = 32, 4096, 8
COMMITS_MAX = int(os.environ.get("COMMITS", "60"))      # in a round: enough for the journal to wrap
OUTLIVES = 2            # seconds
COMMIT_RECORD = bytes.fromhex("c03b3998" "00000002")
# For each disk, the words that differ from the page's.
DISKS = {"vda": {"vdb": "vda", "/data": "/vda", "o journal_data": "o journal_data_writeback", "=journal\n": "=writeback\n"},
         "vdb": {}}
WITH_CHECKSUMS = {"vdb": "vdc", "/data": "/vdc", "-O ^metadata_csum ": "", "csum: 0": "csum: 1"}
PLACES = {"vda": "/vda", "vdb": "/data", "vdc": "/vdc"}
# Commit n replaces a file and appends to a log, with three calls of fsync.
WRITER = ("(cd {place}; mkdir {round}; sync .; cd {round}; n=0; while n=$((n+1)); x={round}.$n,; "
          "for i in 1 2 3 4 5 6 7 8 9; do x=$x$x; done; y=$x; i=0; while [ $((i+=1)) -le $((n%4)) ]; do y=$y$y; done; "
          "echo -n $y >new && sync new && mv new $((n%{slots})) && sync . && echo -n $x >>log && sync log; "
          "do echo w {disk} {round} $n .; done) &")


class Damage(Failure):
    pass


def record(number, n):
    return f"{number}.{n},".encode() * 512


def content(path):
    try:
        with open(path, "rb") as f:
            return f.read()
    except FileNotFoundError:
        return b""


def check_round(directory, number, last):
    """The guest may have gone on for some commits of which its console has not told."""
    if not content(f"{directory}/log").startswith(b"".join(record(number, n) for n in range(1, last + 1))):
        raise Damage(f"{directory}/log lacks some of {last} confirmed commits")
    for n in range(max(1, last - SLOTS + 1), last + 1):
        if content(f"{directory}/{n % SLOTS}") not in (record(number, m) * 2 ** (m % 4) for m in range(n, n + 100, SLOTS)):
            raise Damage(f"{directory}/{n % SLOTS} lacks the confirmed commit {n}")


def fsck(option, image):
    """Exit code 0: it has repaired nothing, but may have replayed the journal."""
    try:
        run(["e2fsck", option, image])
    except Failure as e:
        raise Damage(str(e)) from None


def check_torn(image, scratch):
    """The last commit's record has reached the disk, and one of its other blocks has not. Returns how many it tried,
    and leaves one such disk in `scratch`."""
    def tear(i):
        with open(scratch, "wb") as f:
            f.write(whole[:journal[i]] + bytes(BLOCK) + whole[journal[i] + BLOCK:])

    whole = content(image)
    journal = [int(word) * BLOCK for word in run(["debugfs", "-R", "blocks <8>", image]).splitlines()[-1].split()]
    *_, (_, before), (_, last) = sorted((struct.unpack_from(">I", whole, at + 8), i) for i, at in enumerate(journal)
                                        if whole.startswith(COMMIT_RECORD, at))
    expect("the last commit has blocks", last - before > 3)
    for i in range(before + 1, last):
        tear(i)
        fsck("-p", scratch)
        fsck("-fn", scratch)
    tear(last - 1)
    return last - before - 1


def notices(check):
    try:
        check()
    except Damage as e:
        step(f"the planted fault is noticed: {' '.join(str(e).split())[:400]}")
        return True
    return False


class Story:
    def __init__(self, cluster, root):
        self.cluster, self.root, self.site = cluster, root, cluster.sites[0]
        self.system = ext4_guest.make_system(ext4_guest.fetch_kernel(root + "-kernel"), f"{root}/system")
        self.page, self.dice, self.guest = Page("how-to/speed-up-commits"), random.Random(SEED), None
        self.confirmed = {disk: {} for disk in DISKS}       # {round: its last commit}

    def image(self, disk):
        return f"{self.cluster.mount(self.site)}/{disk}.raw"

    def note(self, line):
        words = line.split()
        if len(words) != 5 or words[::4] != ["w", "."]:
            return False
        self.confirmed[words[1]][int(words[2])] = int(words[3])
        return True

    def boot(self, disks, cache="none", more=()):
        self.guest = ext4_guest.Guest(self.system, [*map(self.image, disks), *more], cache, self.note)
        self.guest.command(f"mkdir {' '.join(PLACES.values())}")
        self.mount(disks)

    def mount(self, disks):
        self.guest.command(" && ".join(f"mount -t ext4 /dev/{disk} {PLACES[disk]}" for disk in disks))

    def follow(self, section, words):
        def worded(text):
            for old, new in words.items():
                text = text and text.replace(old, new)
            return text

        for s in self.page.take(section):
            said = self.guest.says(" && ".join(worded(s.commands).splitlines()))
            if not shows(worded(s.shown), said):
                raise self.page.differs(s, said)

    def prepare(self):
        def torn(disk):
            self.guest.says(f"cd {PLACES[disk]} && mkdir a && echo 1 >a/f && sync a/f && mkdir b && mv a/f b && sync b")
            return check_torn(self.image(disk), f"{self.root}/torn-{disk}.raw")

        for disk in PLACES:
            ext4_guest.make_disk(f"{self.root}/new.raw", MIB)
            run(["cp", f"{self.root}/new.raw", self.image(disk)])
        self.boot(PLACES)
        for disk, words in DISKS.items():
            self.follow("ext4", words)
            step(f"{disk} is sound without any one of the {torn(disk)} blocks of its last commit")
        self.follow("ext4", WITH_CHECKSUMS)
        expect("with metadata_csum a torn commit does damage, as the page says", notices(lambda: torn("vdc")))

    def cut(self, number):
        """The guest outlives the disks or the links for a moment, in which it must not believe in further commits."""
        wanted, all_sites = self.dice.randint(3, COMMITS_MAX), (number + SEED) % 2
        for disk in DISKS:
            self.guest.command(WRITER.format(place=PLACES[disk], disk=disk, round=number, slots=SLOTS))
        wait_for("the guest to commit", lambda: all(c.get(number, 0) >= wanted for c in self.confirmed.values()), 300)
        time.sleep(self.dice.random() / 2)
        servers = self.cluster.of(site=None if all_sites else self.site)
        if all_sites:
            for core in self.cluster.of("core"):
                core.signal(signal.SIGSTOP)
        else:
            homes.break_links(self.cluster, self.site, "loss {} 100%")
        time.sleep(OUTLIVES)
        for server in servers:
            server.signal(signal.SIGKILL)
        self.guest.kill()
        homes.kill(servers)
        step(f"{number}: {'all sites' if all_sites else self.site} cut after {[c[number] for c in self.confirmed.values()]} commits")
        if not all_sites:
            self.site = self.dice.choice([site for site in self.cluster.sites if site != self.site])
            self.copy()
            self.cluster.network.faults.clear()
        homes.start(servers)
        self.cluster.wait_mounted(120)
        if all_sites:
            self.copy()

    def copy(self):
        for disk in DISKS:
            run(["cp", self.image(disk), f"{self.root}/{disk}.raw"])

    def check_copies(self):
        for disk, rounds in self.confirmed.items():
            copy, files = f"{self.root}/{disk}.raw", f"{self.root}/{disk}"
            fsck("-p", copy)
            fsck("-fn", copy)
            shutil.rmtree(files, ignore_errors=True)
            os.mkdir(files)
            run(["debugfs", "-R", f"rdump / {files}", copy])
            for number, last in rounds.items():
                check_round(f"{files}/{number}", number, last)

    def check_unmounted(self):
        self.guest.command(f"umount {' '.join(PLACES[disk] for disk in DISKS)}")
        self.copy()
        self.check_copies()
        self.mount(DISKS)
        self.cluster.wait_healthy()

    def boot_again(self, number):
        """The first time, its kernel also replays the torn commits."""
        torn = {name: f"{self.root}/torn-{disk}.raw" for name, disk in zip(("vdc", "vdd"), DISKS) if number == 1}
        self.boot(DISKS, "unsafe" if number >= ROUNDS else "none", torn.values())
        for name, image in torn.items():
            self.guest.command(f"mount -t ext4 /dev/{name} /mnt && cat /mnt/[ab]/f && umount /mnt")
            fsck("-fn", image)

    def take_back(self):
        for disk, words in DISKS.items():
            self.follow("Take ext4", words)
            said = self.guest.says(f"cat /proc/fs/ext4/{disk}/options; dumpe2fs -h /dev/{disk} | grep features")
            expect(f"{disk} is as at first: {said}", "async" not in said and "data=ordered" in said and "metadata_csum" in said)
        self.check_unmounted()


def test(bindir, root):
    with homes.distant(bindir, root) as cluster:
        story = Story(cluster, root)
        try:
            story.prepare()
            for number in range(1, ROUNDS + 1):
                story.cut(number)
                story.check_copies()
                story.boot_again(number)
                story.check_unmounted()
            story.take_back()
            for words in DISKS.values():
                story.follow("ext4", words)
            for number in range(ROUNDS + 1, ROUNDS + 6):
                story.cut(number)
                if notices(story.check_copies):
                    return
                story.boot_again(number)
            raise Failure("five cuts with cache=unsafe have lost nothing")
        finally:
            if story.guest:
                story.guest.kill()


if __name__ == "__main__":
    sys.exit(guard.main(test, lambda root: ext4_guest.fetch_kernel(root + "-kernel")))
