#!/usr/bin/env python3
"""Core servers whose data lies on another disk than their journal and index. One is formatted so, and one moves its index
later. Wrong disks and configurations are refused, and nothing is made on them.

usage: data_directory.py BINDIR DIRECTORY
"""

import json
import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.filling import OPTIONS, Writer
from lab.faults.rescuing import state_of
from cluster import Cluster, Failure, copy_of, main_guard, run


def new_disk(cluster, name, mib):
    path = f"{cluster.root}-disks/{name}"
    os.makedirs(path, exist_ok=True)
    run(["mount", "-t", "tmpfs", "-o", f"size={mib}M", name, path])
    return path


def expect_names(directory, present, absent):
    names = set(os.listdir(directory))
    if not names >= set(present) or names & set(absent):
        raise Failure(f"{directory} has {sorted(names)}: it should have {present}, and none of {absent}")


def refused(server, config, watched, *sentences, option=()):
    before = state_of(watched)
    said = run([server.program(), "--config", config, *option], well=(1,), timeout=60)
    if not all(s in said for s in sentences):
        raise Failure(f"{server} says {said!r}, without {sentences}")
    if state_of(watched) != before:
        raise Failure(f"{server} has changed something in {watched} before it said {said!r}")


def with_places(server, directory, data):
    """Its configuration with other directories; None leaves the key out."""
    path = copy_of(server, "-wrong", directory=directory, data_directory=data)
    with open(path) as f:
        lines = [line for line in f if line != "data_directory = None\n"]
    with open(path, "w") as f:
        f.writelines(lines)
    return path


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
    first.kill()
    wrong_disks(cluster, first, second, third)
    first.start()
    cluster.wait_healthy()
    third.kill()
    file.write(4)
    file.check(cluster.mount(cluster.sites[2]))


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(*sys.argv[1:3], cores=1, options=OPTIONS)))
