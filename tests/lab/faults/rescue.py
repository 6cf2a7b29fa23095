#!/usr/bin/env python3
"""A random tree is written, all servers are killed, and `distcloud rescue` gets it out of all disks, one site's, or a
single one; with a new image, an old one, or none; and from damaged disks. No wrong file is ever called certain.

usage: [SEED=n] [ROUNDS=n] rescue.py BINDIR DIRECTORY
"""

import os
import random
import re
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import Rescue, images, make_targets, quick_dump, refused, wait_for_images
from lab.posix.posix_calls import MIB, PAGE, Opened, expect, pattern, read, write
from lab.released.released_tree import Tree
from cluster import Cluster, main_guard

SEED = os.environ.get("SEED", "1")
ROUNDS = int(os.environ.get("ROUNDS", "0"))    # of further changes to the tree
SPREAD = random.Random(1).randbytes(2 * MIB)
ROTTING = b"this page will rot ".ljust(PAGE, b".")


def synced(path, data, mode=0o644):
    """Returns its inode number."""
    with Opened(path, os.O_WRONLY | os.O_CREAT, mode) as fd:
        os.write(fd, data)
        os.fsync(fd)
        return os.fstat(fd).st_ino


class Story:
    """What happened in the cluster. ino: of the files that it is about, by name."""

    def __init__(self, cluster):
        self.cluster, self.image, self.outside = cluster, f"{cluster.root}/old.img", f"{cluster.root}/outside"
        self.top = f"{cluster.mount(cluster.sites[0])}/story"
        self.ino, self.tree = {}, {}

    def add(self, name, data, mode=0o644):
        self.ino[name] = synced(f"{self.top}/{name}", data, mode)

    def before_image(self):
        for path in (self.outside, self.top):
            os.mkdir(path)
        self.add("spread", SPREAD)
        self.add("rotting", pattern(64 * PAGE, 2) + ROTTING + pattern(64 * PAGE, 3))
        for name in ("replaced", "deleted", "lagging", "grown"):
            self.add(name, b"old " + name.encode())
        os.symlink(self.outside, f"{self.top}/trap")
        with Opened(self.top, os.O_RDONLY) as fd:
            os.fsync(fd)
        self.cluster.distcloud("project", "create", "geo")
        self.cluster.distcloud("catalog", "save", self.image)

    def after_image(self):
        os.unlink(f"{self.top}/deleted")
        os.unlink(f"{self.top}/trap")
        os.makedirs(f"{self.top}/new/deep")
        os.mkdir(f"{self.top}/trap")
        self.add("trap/caught", b"stays inside")
        self.add("new/deep/file", b"noted", 0o640)
        self.add("temporary", b"new replaced")
        os.rename(f"{self.top}/temporary", f"{self.top}/replaced")
        self.add("../geo/noted", b"of a project")
        write(f"{self.top}/../geo/unsynced", b"of a project, too")
        self.ino["../geo/unsynced"] = os.stat(f"{self.top}/../geo/unsynced").st_ino
        write(f"{self.top}/unsynced", b"never synced")
        write(f"{self.top}/grown", b", and more" * 1000, "ab")
        self.ino["unsynced"] = os.stat(f"{self.top}/unsynced").st_ino

    def under_later_leases(self):
        """Another site changes two synced images without a sync. What it has shown to others is durable."""
        other = f"{self.cluster.mount(self.cluster.sites[1])}/story"
        self.add("overwritten", pattern(2 * PAGE, 4))
        with Opened(f"{self.top}/cut", os.O_WRONLY | os.O_CREAT, 0o644) as fd:
            os.ftruncate(fd, MIB)
            os.fsync(fd)
            self.ino["cut"] = os.fstat(fd).st_ino
        write(f"{other}/overwritten", pattern(2 * PAGE, 5), "r+b")
        os.truncate(f"{other}/cut", 3 * PAGE)
        for name in ("overwritten", "cut"):
            read(f"{self.top}/{name}")

    def tell(self):
        cluster = self.cluster
        os.mkdir(f"{cluster.root}/twins")
        tree = Tree(SEED, [cluster.mount(site) for site in cluster.sites], f"{cluster.root}/twins")
        tree.begin()
        for _ in range(ROUNDS):
            tree.round()
        self.before_image()
        self.after_image()
        self.under_later_leases()
        refused(cluster, [cluster.of("core")[0].directory, "--to", f"{cluster.root}-targets/no"], "is in use by a server")
        for core in cluster.of("core", cluster.sites[2]):
            core.kill()
        self.add("lagging", b"new lagging")
        self.tree = quick_dump(cluster.mount(cluster.sites[1]))
        wait_for_images(cluster, cluster.of("core")[:4])
        cluster.kill_all()


def with_new_image(cluster, story):
    cores = cluster.of("core")
    whole = Rescue(cluster, cores)
    whole.is_exactly("all disks", story.tree)
    expect("whether it shows progress", bool(re.search(r"^file \d+ of \d+ ", whole.progress, re.M)), True)
    Rescue(cluster, cores[:1:-1]).is_exactly("a site that lagged, and another", story.tree)

    files = {e["ino"] for e in story.tree.values() if "content" in e}
    site = Rescue(cluster, cores[:2] + cores[:1], well=(1,))     # a disk that is named twice is no second replica
    site.compare("one site", story.tree)
    expect("verdicts of one site", {site.verdict(ino) for ino in files}, {"may be old"})

    lagged = Rescue(cluster, cores[4:], well=(1,))
    lagged.says(story.ino["lagging"], "may be old", "files/story/lagging", "another disk may have newer data")
    expect("the file of the site that lagged", read(f"{lagged.files}/story/lagging"), b"old lagging")

    one = Rescue(cluster, cores[:1], well=(1,))
    one.says(story.ino["spread"], "incomplete", "files/story/spread.incomplete", "read as zeros")
    one.compare("one disk of two", story.tree, but={ino for ino in files if one.verdict(ino) != "may be old"})
    (_, _, remarks), = one.lines[story.ino["spread"]]
    wanted = bytearray(SPREAD)
    for first, last in (map(int, gap.split("-")) for gap in remarks.partition(": bytes ")[2].split()):
        wanted[first:last + 1] = bytes(last + 1 - first)
    expect("whether the report names exactly the gaps", read(f"{one.files}/story/spread.incomplete") == wanted, True)


def check_unsynced(old, ino, path, guessed_path, data):
    """A busy access server writes an attribute record where an idle one only tells the catalog."""
    if old.verdict(ino) == "certain":
        old.says(ino, "certain", path)
        expect(path, read(f"{old.to}/{path}"), data)
    else:
        old.says(ino, "may be old", guessed_path, "its size is a guess")
        expect(guessed_path, read(f"{old.to}/{guessed_path}"), data + bytes(-len(data) % PAGE))


def with_old_image(cluster, story):
    old, ino = Rescue(cluster, cluster.of("core"), "--image", story.image, well=(1,)), story.ino
    old.says(ino["new/deep/file"], "certain", "files/story/new/deep/file", "when it was last written")
    old.says(ino["temporary"], "certain", "files/story/replaced")
    expect("the name of the replaced file", old.lines[ino["replaced"]][0][1].removesuffix(".incomplete"),
           f"files/story/replaced.~{ino['replaced']}~")
    check_unsynced(old, ino["unsynced"], "files/story/unsynced", f"lost+found/inode-{ino['unsynced']}", b"never synced")
    old.says(ino["../geo/noted"], "certain", "files/geo/noted")
    check_unsynced(old, ino["../geo/unsynced"], "files/geo/unsynced", f"lost+found/project-1/inode-{ino['../geo/unsynced']}",
                   b"of a project, too")
    check_unsynced(old, ino["grown"], "files/story/grown", "files/story/grown", b"old grown" + b", and more" * 1000)
    expect("the noted mode", os.stat(f"{old.files}/story/new/deep/file").st_mode, 0o100640)
    for path, data in (("files/story/replaced", b"new replaced"), ("files/story/trap/caught", b"stays inside")):
        expect(path, read(f"{old.to}/{path}"), data)
    expect("what was written through the link", os.listdir(story.outside), [])
    if old.verdict(ino["deleted"]) == "missing":
        expect("whether a deleted file is there", os.path.exists(f"{old.files}/story/deleted"), False)
    elif read(f"{old.files}/story/deleted") != b"old deleted":    # it has been collected
        old.says(ino["deleted"], "may be old", "files/story/deleted", "it may have been deleted")


def rot(core):
    """Whether the page lies on that disk."""
    with open(f"{core.directory}/data", "r+b") as f:
        at = f.read(64 * MIB).find(ROTTING)
        return at >= 0 and os.pwrite(f.fileno(), b"T", at) == 1


def from_damaged_disks(cluster, story):
    cores, ino = cluster.of("core"), story.ino["rotting"]
    write(images(cores[0])[-1], b"rot", "ab")
    expect("whether a page has rotted", any([rot(core) for core in cores[:4]]), True)
    Rescue(cluster, cores).is_exactly("a page that is good on one disk", story.tree)
    bad = Rescue(cluster, cores[:4], well=(1,))
    bad.says(ino, "incomplete", "files/story/rotting.incomplete", f"bytes {64 * PAGE}-{65 * PAGE - 1}")
    expect("whether only that page is lost", read(f"{bad.files}/story/rotting.incomplete") ==
           pattern(64 * PAGE, 2) + bytes(PAGE) + pattern(64 * PAGE, 3), True)
    for core in cores[:2]:
        os.unlink(f"{core.directory}/journal")
    lame = Rescue(cluster, cores[:2] + cores[4:], well=(1,))
    expect("whether it names the journal", "it may lack data that was synced" in lame.said, True)
    expect("the verdict without a journal", lame.verdict(story.ino["lagging"]), "may be old")


def without_image(cluster, story):
    for core in cluster.of("core"):
        if os.path.exists(f"{core.directory}/backups"):     # the third site may have died before its first image
            shutil.rmtree(f"{core.directory}/backups")
    bare = Rescue(cluster, cluster.of("core")[2:], well=(1,))
    bare.says(story.ino["spread"], "certain", "files/story/spread")
    expect("whether a file is found by its note", read(f"{bare.files}/story/spread") == SPREAD, True)
    expect("a new path", read(f"{bare.files}/story/new/deep/file"), b"noted")
    bare.says(story.ino["overwritten"], "certain", "files/story/overwritten")
    expect("an image whose last page was overwritten", read(f"{bare.files}/story/overwritten"), pattern(2 * PAGE, 5))
    expect("the size of an image that lost an empty end", os.path.getsize(f"{bare.files}/story/cut"), 3 * PAGE)
    disk = cluster.of("core")[2].directory
    refused(cluster, [disk, "--to", bare.to], "is not empty")
    refused(cluster, [disk, "--to", f"{disk}/index/here"], "must not be written to")
    refused(cluster, [f"{disk}-absent", "--to", f"{cluster.root}-targets/no"], "does not exist")
    os.truncate(story.image, 1000)
    refused(cluster, [disk, "--to", f"{cluster.root}-targets/no", "--image", story.image], "is truncated")
    expect("whether a refusal leaves a target", os.path.exists(f"{cluster.root}-targets/no"), False)


def test(cluster):
    make_targets(cluster)
    cluster.of("access")[0].options["block"] = "64KiB"
    cluster.of("access")[1].options["block"] = "16MiB"
    cluster.start()
    story = Story(cluster)
    story.tell()
    for part in (with_new_image, with_old_image, from_damaged_disks, without_image):
        part(cluster, story)
        print(part.__name__.replace("_", " "), flush=True)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], hints=(1, 0, 0), options={
        "core": {"capacity": "1GiB", "journal": "8MiB"}, "hint": {"backup_every": "1s", "session": "30s"}})))
