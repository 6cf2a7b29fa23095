#!/usr/bin/env python3
"""`distcloud rescue` gets the tree of a release out of its core servers' directories. Those of 0.1.0 have no images and
no notes.

usage: rescue_released.py BINDIR DIRECTORY COMMIT
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import Rescue, images, make_targets, quick_dump, refused
from lab.posix.posix_calls import Opened, expect
from lab.released.kept import archive, kept_cluster, kept_dump, unpack
from lab.released.released_dump import content
from lab.released.released_images import TOP
from cluster import clear, main_guard, run, wait_for

IMAGED_AT_STOP = ("b19c7470", "4932decb")     # their core servers have an image of the last catalog, so the disks leave no doubt


def after_stop(cluster):
    """Names from a hint server's directory; disks that are mounted read-only."""
    unpack(cluster, archive(f"{sys.argv[3]}-stopped"))
    tree, cores, hint = kept_dump(cluster), cluster.of("core"), cluster.of("hint")[0]
    run(["mount", "--bind", "-o", "ro", cluster.root, cluster.root])
    try:
        Rescue(cluster, cores, "--image", hint.directory, "--snapshots", well=(0,)).compare("all disks", tree)
        bare = Rescue(cluster, cores, well=(0 if sys.argv[3] in IMAGED_AT_STOP else 1,))
        refused(cluster, [hint.directory, "--to", f"{cluster.root}-targets/no"], "is not a core server's directory")
    finally:
        run(["umount", cluster.root])
    expect("whether the disks alone give names", bool(os.listdir(bare.files)), bool(images(cores[0])))
    files = {e["ino"]: e for e in tree.values() if "content" in e and e["blocks"]}
    expect("files with data that are not rescued", [ino for ino in files if bare.verdict(ino) == "missing"], [])
    certain = [ino for ino in files if bare.verdict(ino) == "certain"]
    expect("whether some are certain", bool(certain), True)
    found = {e.get("content") for e in quick_dump(bare.to).values()}
    for ino in certain:
        if images(cores[0]):     # the image is older than the last renames
            expect(f"whether inode {ino} has its content", files[ino]["content"] in found, True)
            continue
        with Opened(f"{bare.lost}/inode-{ino}", os.O_RDONLY) as fd:
            expect(f"the content of inode {ino}", content(fd, 0), files[ino]["content"])


def after_kill(cluster):
    """The last site lagged, and the journals have data. Today's hint servers give the image, before any upgrade."""
    unpack(cluster, archive(f"{sys.argv[3]}-killed"))
    tree, cores, image = kept_dump(cluster), cluster.of("core"), f"{cluster.root}/saved.img"
    for hint in cluster.of("hint"):
        hint.start()
    wait_for("a leader", cluster.leader)
    cluster.distcloud("catalog", "save", image)
    cluster.kill_all()
    Rescue(cluster, cores, "--image", image, "--snapshots").is_exactly("all disks", tree)
    others = Rescue(cluster, cores[1:], "--image", image, "--snapshots")
    if logged := tree.get(f"./{TOP}/local/disk"):     # its intent log is on the first disk
        others.compare("without the home", tree, but=[logged["ino"]])
        expect("files in doubt", {key: others.verdict(e["ino"]) for key, e in tree.items() if "content" in e and e["blocks"] and
                                  others.verdict(e["ino"]) != "certain"}, {f"./{TOP}/local/disk": "may be old"})
    else:
        others.is_exactly("the disk that lagged and another", tree)
    alone = Rescue(cluster, cores[2:], "--image", image, well=(1,))
    expect("files that one disk calls certain",
           [key for key, e in tree.items() if "content" in e and alone.verdict(e["ino"]) == "certain"], [])


def test(cluster):
    make_targets(cluster)
    after_stop(cluster)
    clear(cluster)
    after_kill(cluster)


if __name__ == "__main__":
    sys.exit(main_guard(test, kept_cluster(sys.argv[1], sys.argv[2])))
