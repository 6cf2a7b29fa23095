#!/usr/bin/env python3
"""Two of three core servers lose their disks, and the writer dies: the file is refused and named, until the operator
accepts what is lost. Then it is recovered from what is left, and has its replicas again: the third may go as well.

One file was whole on what is left; of another one the last writes were not: that is what is reported, and lost. A
file that was given back before needs no such word.

usage: accept_loss.py BINDIR DIRECTORY
"""

import json
import os
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.lost_reads import put, read_within
from cluster import Cluster, Failure, main_guard, wait_for

PAGE = 4096
BLOCKS = 3 * (4 << 20)      # bytes: three blocks


def recover(cluster, path, accept=False):
    """(exit code, what is said, the same as JSON without the word)"""
    words = ["file", "recover", *(["--accept-loss"] if accept else []), path]
    done = subprocess.run(cluster.distcloud_argv(*words), capture_output=True, text=True)
    told = None if accept else json.loads(cluster.distcloud("--json", *words, well=(done.returncode,)))
    return done.returncode, done.stdout + done.stderr, told


def expect(what, well, said=""):
    if not well:
        raise Failure(f"{what}: {said}")
    print(f"  {what}", flush=True)


def write(cluster):
    """{name: bytes}: kept and older are held by site 0 when it dies, given was read elsewhere."""
    here, there = cluster.mount(cluster.sites[0]), cluster.mount(cluster.sites[2])
    data = {name: os.urandom(BLOCKS) for name in ("kept", "older", "given")}
    for name, content in data.items():
        put(f"{here}/{name}", content)
    with open(f"{there}/given", "rb") as f:
        expect("given is read in another site", f.read() == data["given"])
    cluster.wait_healthy()
    put(f"{here}/kept", data["kept"][:PAGE])
    return data


def lose(cluster):
    """The writer and the disks of sites 0 and 1; of `older` site 2 misses the last write."""
    first, second, third = (cluster.of("core", site)[0] for site in cluster.sites)
    third.stop()
    newer = os.urandom(2 * PAGE)
    put(f"{cluster.mount(cluster.sites[0])}/older", newer, PAGE)
    cluster.of("access", cluster.sites[0])[0].kill()
    for core in (first, second):
        core.kill()
        shutil.rmtree(core.base)
        os.makedirs(core.base)
        core.format()
        core.start()
    wait_for("no replica to be left", lambda: "nothing could be recovered" in cluster.distcloud(
        "file", "recover", "/older", well=(0, 1)), 60, 0.5)
    code, said, _ = recover(cluster, "/older")
    expect("file recover fails while no replica is left", code == 1, said)
    third.start()
    return newer, third


def test(cluster):
    cluster.start()
    data = write(cluster)
    newer, third = lose(cluster)
    mount = cluster.mount(cluster.sites[2])
    wait_for("status to name them", lambda: all(f"/{name}, inode" in s and "two of its three disks" in s
             for s in [cluster.distcloud("status", well=(0, 1))] for name in ("kept", "older")), 120, 0.5)
    expect("given needs nothing", read_within(f"{mount}/given", 60) == data["given"])
    # Who reads it while it is being repaired may begin a recovery, and until that ends nobody can tell.
    wait_for("given to be given back", lambda: "clean" in json.loads(
        cluster.distcloud("--json", "file", "show", "/given"))["state"], 60)
    code, said, _ = recover(cluster, "/given", True)
    expect("nor is a word about it taken", code == 2 and "two of its replicas" in said or "all there was" in said, said)
    expect("kept waits", read_within(f"{mount}/kept", 4) is None)
    code, said, told = recover(cluster, "/older")
    expect("file recover tells what is left",
           code == 1 and sorted(r["state"] for r in told["replicas"]) == ["new disk", "new disk", "whole"] and
           "writer's session ended" in said and "--accept-loss" in said, said)
    expect("and changes nothing", read_within(f"{mount}/older", 4) is None)
    for name in "kept", "older":
        code, said, _ = recover(cluster, f"/{name}", True)
        expect(f"the loss of {name} is accepted", code == 0 and "this loss is accepted" in said, said)
    expect("kept is whole", read_within(f"{mount}/kept", 60) == data["kept"])
    old = data["older"]
    found = read_within(f"{mount}/older", 60)
    expect("older is what was left: its last write is gone", found == old and newer != old[PAGE:3 * PAGE])
    log = cluster.of("access", cluster.sites[2])[0].log_tail(400) + cluster.of("access", cluster.sites[1])[0].log_tail(400)
    expect("the log says so", "volume.loss_accepted" in log, log)
    cluster.of("access", cluster.sites[0])[0].start()
    # The holder ends the consent a second or more after its recovery.
    for name in "kept", "older":
        wait_for(f"file show to say so of {name}", lambda name=name: json.loads(
            cluster.distcloud("--json", "file", "show", f"/{name}")).get("loss_accepted_in_epoch", 0) > 0, 60)
    cluster.wait_healthy()
    put(f"{mount}/kept", b"x" * PAGE)
    third.kill()
    for name in data:
        want = b"x" * PAGE + data[name][PAGE:] if name == "kept" else data[name]
        expect(f"{name} is whole without the third disk",
               read_within(f"{cluster.mount(cluster.sites[1])}/{name}", 60) == want)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
