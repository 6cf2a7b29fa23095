#!/usr/bin/env python3
"""The cluster is lost with its snapshots and clones (traps S15 to S18). After a rescue and after a restore, from an image
that is older than all of them and from one that has most, each is equal byte for byte, or is reported.

usage: snapshots_lost.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import Rescue, make_targets
from lab.faults.restoring import bring_back, start_core
from lab.snapshots.images import MIB, PAGE, Image, in_snapshot, read, same
from cluster import Cluster, main_guard, wait_for
from drill import lost_votes
from drill.guard import expect, step
from drill.lost_votes import at


def sync(image):
    with open(image.at(), "r+b") as f:
        os.fsync(f.fileno())


def tell_cores(*images):
    """Until all core servers have their pins: only then does a holder count what they have pruned."""
    before = []
    for image in images:
        for name in ("told", "x", "y"):
            image.take(name)
            before += [image.retained()] if name == "x" else []
            image.write(0, PAGE)
        expect("a page more is retained", image.retained() >= before[-1] + PAGE)
        image.delete("y")
        image.delete("x")
    wait_for("the pages to be pruned", lambda: [image.retained() for image in images] == before, 120, 0.2)


class Story:
    def __init__(self, cluster):
        self.old, self.new = f"{cluster.root}/old.img", f"{cluster.root}/new.img"
        disk, template = Image(cluster, "/vm/disk", 5 * MIB, 4 * MIB), Image(cluster, "/templates/gone", 3 * MIB)
        self.save(cluster, self.old)
        for name in ("a", "deleted", "b"):
            disk.take(name)
            disk.scribble()
            disk.write(PAGE, PAGE)
        disk.resize(3 * MIB + 700)
        clone = disk.clone("a", "/clone/disk")
        clone.scribble()
        deep = clone.clone(None, "/deep/disk")
        deep.scribble(3)
        deep.take("whole")
        for image in (clone, deep):
            image.resize(MIB + 100)
            image.resize(4 * MIB)
        orphan, self.unwritten = template.clone(None, "/orphan/disk"), template.clone(None, "/unwritten/disk")
        orphan.scribble(2)
        tell_cores(template)
        sync(template)
        self.template_paths = (template.path, f"/lost+found/{os.stat(template.at()).st_ino}-gone")
        os.unlink(template.at())
        self.template = template
        self.save(cluster, self.new)
        self.named = {in_snapshot(i.path, name): data for i in (disk, deep, template)
                      for name, data in i.taken.items() if name != "deleted"}
        self.named[self.unwritten.path] = self.unwritten.bytes
        held = disk.retained()
        disk.delete("deleted")
        wait_for("the snapshot to be pruned", lambda: disk.retained() < held, 120, 0.2)
        young, late = Image(cluster, "/young/disk", 2 * MIB), orphan.clone(None, "/late/disk")
        for image in (disk, young):
            image.take("last")
            image.scribble(3)
        late.punch(PAGE, MIB)
        orphan.resize(2 * MIB)
        tell_cores(disk, young, clone, deep, orphan)
        self.files = [disk, young, clone, deep, orphan, late]
        for image in self.files:
            sync(image)
        self.inodes = [os.stat(image.at()).st_ino for image in self.files]
        self.named.update({i.path: i.bytes for i in (disk, clone, deep, orphan)})
        self.states = {(i.path, name): data for i in (*self.files, template) for name, data in i.taken.items()}
        self.states[self.unwritten.path, None] = bytes(self.unwritten.bytes)

    @staticmethod
    def save(cluster, path):
        at(cluster.of("hint")[0], "catalog", "save", path)

    def is_in(self, what, paths, by_inode):
        """Young snapshots have lost their names, so their contents are looked for."""
        for image, ino in zip(self.files, self.inodes):
            same(by_inode(ino), image.bytes)
        contents = {read(path) for path in paths}
        lacking = [key for key, data in self.states.items() if data not in contents]
        expect(f"{what} has every snapshot: {lacking}", not lacking)

    def is_gone_or_whole(self, top):
        """If the leader had not collected it yet when the image was saved, it is in lost+found."""
        for path in self.template_paths:
            if os.path.exists(top + path):
                same(top + path, self.template.bytes)

    def has_names(self, top):
        for path, data in self.named.items():
            same(top + path, data)


def files_below(top):
    return [os.path.join(place, name) for place, _, names in os.walk(top) for name in names]


def lose_catalog(cluster):
    for server in cluster.of("access") + cluster.of("core"):
        server.kill()
    lost_votes.destroy(cluster.of("hint"))


def own_path(rescue, ino):
    return next(f"{rescue.to}/{path}" for _, path, _ in rescue.lines[ino] if "@" not in path)


def rescues(cluster, story):
    cores, gone = cluster.of("core"), "files/vm/.snapshots/deleted/disk"
    for image in (story.old, story.new):
        whole = Rescue(cluster, cores, "--image", image, "--snapshots")
        story.is_in("a rescue", files_below(whole.to), lambda ino: own_path(whole, ino))
        doubts = [line[:2] for lines in whole.lines.values() for line in lines
                  if line[0] != "certain" and line[:2] != ("missing", "files" + story.template.path)]
        story.is_gone_or_whole(whole.files)
        expect(f"only a deleted snapshot is uncertain:\n{whole.doubts()}",
               doubts == ([("incomplete", gone + ".incomplete")] if image == story.new else []))
    story.has_names(whole.files)

    plain = Rescue(cluster, cores, "--image", story.new, well=(0,))
    listed = [path for lines in plain.lines.values() for verdict, path, _ in lines if verdict == "snapshot"]
    expect(f"snapshots are only listed: {listed}", gone in listed and len(listed) > 4 and "--snapshots" in plain.said and
           not any(os.path.exists(f"{plain.to}/{path}") for path in listed))

    incomplete = 0
    for some in (cores[:1], cores[1:2], cores[:2]):
        part = Rescue(cluster, some, "--image", story.new, "--snapshots", well=(1,))
        for verdict, path, _ in (line for lines in part.lines.values() for line in lines):
            incomplete += verdict == "incomplete" and path.startswith("files/clone/")
            if verdict in ("certain", "may be old") and path[len("files"):] in story.named:
                same(f"{part.to}/{path}", story.named[path[len("files"):]])
    expect("half a site has no whole clone", incomplete > 0)


def restore(cluster, story, image):
    for core in cluster.of("core"):
        start_core(core)
    at(cluster.of("hint")[0], "catalog", "restore", "--confirm", image)
    lines, top = bring_back(cluster), cluster.mount(cluster.sites[2])
    paths = {os.stat(path).st_ino: path for path in files_below(top)}
    story.is_in("a restore", paths.values(), paths.get)
    story.is_gone_or_whole(top)
    return {line.path: line.findings for line in lines      # sizes were compared
            if set(line.findings) - {"found", "size"} and not (line.path in story.template_paths and line.findings == ["deleted"])}


def test(cluster):
    make_targets(cluster)
    cluster.start()
    cluster.wait_healthy()
    story = Story(cluster)
    lose_catalog(cluster)
    step("rescue")
    rescues(cluster, story)

    step("restore from before all snapshots")
    others = restore(cluster, story, story.old)
    expect(f"the report has only what was found: {others}", not others)
    lose_catalog(cluster)

    step("restore from a later image")
    others = restore(cluster, story, story.new)
    expect(f"the report has the deleted snapshot: {others}", others == {"/vm/.snapshots/deleted/disk": ["deleted"]})
    story.has_names(cluster.mount(cluster.sites[1]))
    cluster.distcloud("catalog", "finish")
    cluster.wait_healthy()
    disk = story.files[0]
    del disk.taken["last"], disk.taken["told"]
    disk.take("after")
    disk.scribble()
    disk.check(1)
    story.unwritten.check(2)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=2, hints=(1, 0, 0), options={
        "core": {"capacity": "256MiB", "journal": "8MiB"}, "access": {"block": "256KiB"}, "hint": {"recover_after": "1s"}})))
