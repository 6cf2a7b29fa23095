#!/usr/bin/env python3
"""Clusters with fewer than three data sites: they store files, say what they are worth, grow by themselves and
shrink when the administrator confirms it.

usage: small.py BINDIR DIRECTORY disks|grow|burnt

disks: one machine with one disk gets two more and a second machine, and is drained down to one disk.
grow:  three machines vote and one stores. The storage grows to three sites, and the first machine is destroyed.
burnt: a room has gone on alone and is lost for good. The other goes on after --accept-loss."""

import json
import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
import workload
from cluster import DISK, Cluster, Failure, main_guard, wait_for

FILES = 20


def content(n):
    return bytes([n + 1]) * (n * 300_000)


def make_files(mount):
    for n in range(FILES):
        with open(os.path.join(mount, f"file-{n}"), "wb") as f:
            f.write(content(n))
            os.fsync(f.fileno())


def check_files(mount):
    for n in range(FILES):
        with open(os.path.join(mount, f"file-{n}"), "rb") as f:
            if f.read() != content(n):
                raise Failure(f"file-{n} is not whole")


def start_with(cluster, cores):
    """Returns the core servers that are left out."""
    later = [s for s in cluster.of("core") if s not in cores]
    cluster.servers = [s for s in cluster.servers if s not in later]
    cluster.start()
    return later


def add(cluster, server):
    cluster.servers.append(server)
    server.write_config()
    server.format()
    server.start()
    wait_for(f"{server} to register", cluster.knows_cores)


def destroy(cluster, servers):
    for s in servers:
        s.kill()
        cluster.servers.remove(s)
        shutil.rmtree(s.directory)


def show(cluster, name):
    return json.loads(cluster.distcloud("--json", "file", "show", "/" + name))


def expect_shape(cluster, copies, sites, words):
    """Healthy means that every file has it."""
    cluster.wait_healthy()
    for name in ("file-0", f"file-{FILES - 1}", "written"):
        have = show(cluster, name)["sites"]
        if (len(have), len(set(have))) != (copies, sites):
            raise Failure(f"healthy with {copies} copies in {sites} sites, but {name} is in {have}")
    said = cluster.distcloud("status", well=(0, 1))
    if not any(line.startswith("safety: ") and words in line for line in said.splitlines()):
        raise Failure(f"status does not say '{words}':\n{said}")


def start_writer(mount):
    writer = workload.Writer(1, os.path.join(mount, "written"))
    writer.start()
    goes_on(writer)
    return writer


def goes_on(writer):
    before = writer.count()
    wait_for("the writer to go on", lambda: writer.error or writer.count() > before + 10, 60)
    if writer.error:
        raise Failure(f"the writer failed: {writer.error}")


def check_writer(writer, mount):
    goes_on(writer)
    writer.stop()
    problems = workload.check(os.path.join(mount, "written"), writer)
    if problems:
        raise Failure("; ".join(problems[:5]))


def shrink(cluster, server):
    refused = cluster.distcloud("server", "drain", str(server.id), well=(2,))
    if "files would have" not in refused or "--accept-less-safety" not in refused:
        raise Failure(f"the drain does not say what it costs: {refused}")
    cluster.distcloud("server", "drain", "--accept-less-safety", str(server.id))
    wait_for(f"{server} to be drained", lambda: any(s["id"] == server.id and s["state"] == "drained"
                                                    for s in cluster.status()["servers"]), 90, 0.3)
    if server.running():
        destroy(cluster, [server])


def disks(cluster):
    first, second, third, elsewhere = cluster.of("core")
    elsewhere.options["machine"] = "second-machine"
    start_with(cluster, [first])
    mount = cluster.mount(cluster.sites[0])
    make_files(mount)
    writer = start_writer(mount)
    expect_shape(cluster, 1, 1, "one copy: if this disk fails, everything is lost. One machine has the only vote")
    if os.statvfs(mount).f_blocks * os.statvfs(mount).f_frsize < (int(DISK["capacity"].removesuffix("GiB")) << 30) * 15 // 16:
        raise Failure("df does not show the whole disk")
    add(cluster, second)
    expect_shape(cluster, 2, 1, "two copies on one machine")
    add(cluster, third)
    expect_shape(cluster, 3, 1, "three copies on one machine")
    add(cluster, elsewhere)
    expect_shape(cluster, 3, 1, "copies on two machines")
    if show(cluster, "written")["quorums"] != [[0, 1], [1, 2]]:
        raise Failure(f"a flush does not need both machines: {show(cluster, 'written')}")
    cluster.distcloud("server", "drain", str(third.id))     # three copies on two machines are left
    wait_for("the drain", lambda: sum(s["state"] == "drained" for s in cluster.status()["servers"]) == 1, 90, 0.3)
    shrink(cluster, second)
    destroy(cluster, [first])
    shrink(cluster, first)
    expect_shape(cluster, 1, 1, "one copy")
    cluster.distcloud("server", "drain", "--accept-less-safety", str(elsewhere.id), well=(2,))
    check_writer(writer, mount)
    check_files(mount)


def grow(cluster):
    first = cluster.sites[0]
    later = start_with(cluster, cluster.of("core", first))
    make_files(cluster.mount(first))
    writer = start_writer(cluster.mount(cluster.sites[1]))
    expect_shape(cluster, 1, 1, "one copy")
    add(cluster, later[0])
    expect_shape(cluster, 2, 2, "writes made while a site is away would be lost with the other site")
    goes_on(writer)
    add(cluster, later[1])
    expect_shape(cluster, 3, 3, "three copies in three sites")
    destroy(cluster, cluster.of(site=first))
    check_writer(writer, cluster.mount(cluster.sites[2]))
    check_files(cluster.mount(cluster.sites[2]))


def burnt(cluster):
    first, second = cluster.sites
    cluster.start()
    make_files(cluster.mount(first))
    writer = start_writer(cluster.mount(first))
    expect_shape(cluster, 2, 2, "the other goes on alone")
    check_files(cluster.mount(second))
    cluster.of("core", second)[0].kill()
    goes_on(writer)
    destroy(cluster, [s for s in cluster.of(site=first) if s.kind != "hint"])
    cluster.of("core", second)[0].start()
    wait_for("status to name the room", lambda: f"{first} has to come back: 1 file" in cluster.health(), 30, 0.3)
    check_files(cluster.mount(second))
    wait_for("file recover to ask for consent",
             lambda: "--accept-loss" in cluster.distcloud("file", "recover", "/written", well=(0, 1)), 30, 0.3)
    cluster.distcloud("file", "recover", "--accept-loss", "/written")
    with open(os.path.join(cluster.mount(second), "written"), "r+b", buffering=0) as f:
        if not workload.parse(f.read(workload.PAGE)):
            raise Failure("what both rooms had confirmed is gone")
        f.write(b"after the fire")
        os.fsync(f.fileno())
    cluster.distcloud("policy", "set", "--alone", "wait")
    if "wait" not in cluster.distcloud("policy", "show"):
        raise Failure("policy show does not say what was set")


PARTS = {"disks": (disks, {"sites": 1, "cores": 4}), "grow": (grow, {"cores": 1}),
         "burnt": (burnt, {"sites": 2, "cores": 1, "hints": (1, 1, 1)})}

if __name__ == "__main__":
    part, shape = PARTS[sys.argv[3]]
    sys.exit(main_guard(part, Cluster(sys.argv[1], sys.argv[2], **shape)))
