#!/usr/bin/env python3
"""Core servers whose data lies on another disk than their journal and index. One is formatted so, and one moves its index
later. Wrong disks and configurations are refused, and nothing is made on them. Status says which of the two disks is full,
and a rescue reads both.

usage: data_directory.py BINDIR DIRECTORY
"""

import json
import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.filling import OPTIONS, Writer, said_since_start
from lab.faults.rescuing import Rescue, make_targets
from lab.faults.rescuing import refused as rescue_refused
from lab.operations.repairs import wait_repaired
from lab.two_disks.places import expect_names, new_disk, refused, wait_problem, with_places
from cluster import Cluster, Failure, main_guard, run


def wrong_disks(cluster, core, other, whole):
    """`core` is stopped. `other` has a data directory too, and `whole` has none."""
    own, data = core.directory, core.options["data_directory"]
    empty, foreign = new_disk(cluster, "empty", 40), other.options["data_directory"]
    watched = (own, data, empty)
    refused(core, with_places(core, own, empty), watched, empty, "is its disk mounted?")
    refused(core, with_places(core, own, empty), (f"{own}/data", empty), "holds a store already", option=["--format"])
    refused(core, with_places(core, empty, data), watched, empty, "is its disk mounted?")
    refused(core, with_places(core, empty, data), watched, data, "data already", option=["--format"])
    refused(core, with_places(core, own, None), watched, f"add data_directory = {data}")
    refused(core, with_places(core, own, whole.directory), watched, whole.directory, "a server's own directory")
    for option in ([], ["--format"]):
        refused(core, with_places(core, data, None), watched, data, "only the data", own, option=option)
        refused(core, with_places(core, empty, foreign), watched, foreign, f"core server {other.id}", option=option)
    run([core.program(), "--config", with_places(core, f"{empty}/index", f"{empty}/data"), "--format"])
    refused(core, with_places(core, own, f"{empty}/data"), watched, f"{empty}/data", "formatted anew")
    print("wrong disks are refused, and stay as they were", flush=True)


def move_index(cluster, core):
    old, new = core.directory, new_disk(cluster, "ssd2", 64)
    core.directory, core.options["data_directory"] = new, old
    core.write_config()
    refused(core, core.config, [new], "in use", option=["--move-index"])
    core.kill()
    refused(core, core.config, [old, new], "disk move-index")
    for _ in range(2):
        run([core.program(), "--config", core.config, "--move-index"])
    expect_names(old, ["data", "identity"], ["journal", "index", "catalog.seen", "catalog.notes"])
    expect_names(new, ["journal", "index", "catalog.seen", "identity"], ["moving"])
    core.start()
    print("a killed server has moved its index", flush=True)


def fill(directory):
    fs = os.statvfs(directory)
    with open(f"{directory}/foreign", "w") as f:
        os.posix_fallocate(f.fileno(), 0, fs.f_bavail * fs.f_frsize)


def full_index_disk(cluster, core, file):
    """The index has used up most of the blocks that it held in advance, and others have taken the rest of the SSD."""
    ssd, index = os.path.dirname(core.directory), f"{core.directory}/index/data.mdb"
    core.kill()
    size = os.path.getsize(index)
    os.truncate(index, size + 1)
    os.truncate(index, size)
    run(["fallocate", "--keep-size", "--length", "4MiB", index])
    fill(ssd)
    core.start()
    file.write(4)
    wait_problem(cluster, core, "core-full", "(its index disk)")
    wait_problem(cluster, core, "index-space-low", "index")
    if not said_since_start(core, f"core.full: no space for new data: the file system of {core.directory}"):
        raise Failure(f"the log of {core} does not name its index disk:\n{core.log_tail()}")
    os.unlink(f"{ssd}/foreign")
    cluster.wait_healthy()
    print("status and log name a full index disk, and the server goes on", flush=True)


def rescue(cluster, core, file):
    """Both disks are mounted elsewhere, and not in their old places."""
    own, data = core.directory, core.options["data_directory"]
    make_targets(cluster)
    Rescue(cluster, [own])
    places = [f"{cluster.root}-disks/{name}" for name in ("a", "b")]
    for old, new in zip((data, own), places):
        os.mkdir(new)
        run(["mount", "--bind", "-o", "ro", old, new])
    run(["umount", data])
    to = ["--to", f"{cluster.root}-targets/none"]
    rescue_refused(cluster, [places[0], *to], f"without its index: also name the directory with that, which was last in {own}")
    rescue_refused(cluster, [places[1], *to], "also name the directory with its data")
    file.check(Rescue(cluster, places).files)


def test(cluster):
    first, second, third = cluster.of("core")
    shutil.rmtree(cluster.root + "-disks", ignore_errors=True)
    first.directory = new_disk(cluster, "ssd", 64) + "/core"
    first.options["data_directory"] = new_disk(cluster, "slow", 200)
    cluster.start()
    file = Writer(f"{cluster.mount(cluster.sites[0])}/file")
    file.write(8)
    cluster.wait_healthy()
    shown = json.loads(cluster.distcloud("--json", "server", "show", str(first.id)))
    if shown.get("data_directory") != first.options["data_directory"] or shown["space"]["total"] < 190 << 20:
        raise Failure(f"server show does not have the slow disk and its size: {shown}")
    expect_names(first.options["data_directory"], ["data", "identity"], ["journal", "index"])
    move_index(cluster, second)
    full_index_disk(cluster, first, file)
    first.kill()
    wrong_disks(cluster, first, second, third)
    first.start()
    cluster.wait_healthy()
    wait_repaired(cluster)      # the rescue has only this server, which missed writes while it was full
    third.kill()
    file.write(4)
    file.check(cluster.mount(cluster.sites[2]))
    cluster.kill_all()
    rescue(cluster, first, file)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(*sys.argv[1:3], cores=1, options=OPTIONS)))
