#!/usr/bin/env python3
"""A move of the index is killed at each of its steps, and meets a full SSD. Then the data's disk fills up, hangs and fails,
and the server names that disk each time.

usage: data_disk.py BINDIR DIRECTORY
"""

import hashlib
import itertools
import os
import shutil
import signal
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.two_disks.places import expect_names, new_disk, refused, wait_problem, with_places
from lab.faults.file_systems import FileSystem
from lab.faults.filling import OPTIONS, Writer, said_since_start
from lab.posix.posix_calls import expect, read
from cluster import Cluster, Failure, main_guard, run, wait_for

OWNER = 4711
CALLS = ("fsync", "renameat", "renameat2", "unlinkat")


def state(directory):
    """What a move has to keep: the owner, mode and content of all but data and lock."""
    found = {}
    for place, folders, names in os.walk(directory):
        folders[:] = [f for f in folders if f not in ("data", "lost+found")]
        for name in (".", *(n for n in names if n not in ("data", "lock"))):
            path = os.path.join(place, name)
            st = os.stat(path)
            found[os.path.relpath(path, directory)] = (
                st.st_uid, st.st_gid, st.st_mode, name == "." or hashlib.sha1(read(path)).digest())
    return found


def moved_whole(old, new, before):
    expect("what was moved", state(new), before)
    expect("what stays", sorted(os.listdir(old)), ["data", "identity", "lock"])
    owners = {os.stat(p).st_uid for p in (f"{old}/identity", f"{new}/lock", f"{new}/data", f"{new}/data/identity")}
    expect("the owners of the new files", owners, {OWNER})


def killed_moves(cluster, core):
    """On copies of the stopped server, with a stand-in for its data, which a move does not read."""
    disk = new_disk(cluster, "moves", 200)
    whole, old, new = (f"{disk}/{name}" for name in ("whole", "old", "new"))
    run(["cp", "-a", core.directory, whole])
    os.truncate(f"{whole}/data", 0)
    os.truncate(f"{whole}/journal", 1 << 20)
    run(["chown", "-R", f"{OWNER}:{OWNER}", whole])
    before, kills = state(whole), 0
    config = with_places(core, new, old)
    move = [core.program(), "--config", config, "--move-index"]
    for call in CALLS:
        for n in itertools.count(1):
            run(["rm", "-rf", old, new])
            run(["cp", "-a", whole, old])
            said = run(["strace", "-qq", "-e", f"trace=?{call}", "-e", f"inject=?{call}:signal=KILL:when={n}", *move],
                       well=(0, -signal.SIGKILL))
            if "killed by SIGKILL" not in said:
                break
            kills += 1
            if b"data of" not in read(f"{old}/identity"):
                expect(f"the old directory after a kill at {call} {n}",
                       {k: v for k, v in state(old).items() if k != "identity.new"}, before)
            if os.path.exists(f"{new}/moving"):
                refused(core, config, [old, new], "has not ended")
            run(move)
            moved_whole(old, new, before)
    if kills < 40:
        raise Failure(f"the move was killed only {kills} times")
    print(f"a move was killed at {kills} places, and repeated", flush=True)


def full_ssd(cluster, core):
    """It is too small for journal and index; then only for the rest."""
    before, ssd = state(core.directory), new_disk(cluster, "ssd", 8)
    config = with_places(core, ssd, core.directory)
    move = [core.program(), "--config", config, "--move-index"]
    pages = os.path.getsize(f"{core.directory}/journal") // 4096 + os.stat(f"{core.directory}/index/data.mdb").st_blocks // 8
    for size, sentence in ((8 << 20, "MiB free"), ((pages + 2) * 4096, "still whole")):
        run(["mount", "-o", f"remount,size={size}", ssd])
        if sentence not in (said := run(move, well=(1,))):
            raise Failure(f"a move to a full disk says {said!r}")
        expect("the full disk", os.listdir(ssd), ["lock"])
        expect("the old directory", state(core.directory), before)
    run(["mount", "-o", "remount,size=64M", ssd])
    run(move)
    core.directory, core.options["data_directory"] = ssd, core.directory
    core.write_config()
    expect_names(ssd, ["journal", "index"], ["moving"])


def data_disk_faults(cluster, core, disk, file):
    data = core.options["data_directory"]

    def logged(text):
        wait_for(f"the log of {core} to say {text!r}", lambda: file.write(1) and said_since_start(core, text), 60, 0.3)

    disk.fill()
    logged(f"core.full: no space for new data in {data}")
    wait_problem(cluster, core, "core-full", "(its data disk)")
    disk.free()
    cluster.wait_healthy()
    run(["fsfreeze", "--freeze", disk.mount])
    try:
        logged(f"core.hangs: the disk under {data}")
        wait_problem(cluster, core, "disk-hangs", "(its data disk)")
    finally:
        run(["fsfreeze", "--unfreeze", disk.mount])
    cluster.wait_healthy()
    disk.fail()
    logged(f"the data disk, under {data}, has failed")
    core.wait_gone()
    wait_problem(cluster, core, "core-down", f"its disk under {data} has failed")
    print("the data disk was named when it was full, hung and failed", flush=True)


def test(cluster):
    core = cluster.of("core")[0]
    shutil.rmtree(cluster.root + "-disks", ignore_errors=True)
    disk = FileSystem(f"{cluster.root}-disks/slow", 96, "ext4")
    try:
        disk.make()
        core.directory = f"{disk.mount}/core"
        cluster.start()
        file = Writer(f"{cluster.mount(cluster.sites[1])}/file")
        file.write(4)
        cluster.wait_healthy()
        core.kill()
        killed_moves(cluster, core)
        full_ssd(cluster, core)
        core.start()
        cluster.wait_healthy()
        data_disk_faults(cluster, core, disk, file)
        file.check(cluster.mount(cluster.sites[2]))
    finally:
        disk.remove()
    os.unlink(disk.image)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(*sys.argv[1:3], cores=1, options=OPTIONS)))
