#!/usr/bin/env python3
"""Core servers at level 28 on disks beyond 16 TiB: `upgrade --finish` changes no capacity, `disk grow`
does, and a new server needs no command. A real release then refuses the store.

usage: disk_grow.py BINDIR DIRECTORY 28|b19c7470
"""

import json
import os
import random
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.released import upgrading
from lab.released.upgrading import expect
from cluster import PROGRAM, Cluster, Server, main_guard, run, wait_for

MIB, GIB, TIB = 1 << 20, 1 << 30, 1 << 40
BLOCKS, BLOCK_BYTES = 400, 4 * MIB


def make_disk(cluster):
    """One file system for all servers. ext4 cannot hold its image."""
    ram, disk = f"{cluster.root}/ram", f"{cluster.root}/disk"
    os.makedirs(ram)
    os.makedirs(disk)
    run(["mount", "-t", "tmpfs", "ram", ram])
    run(["truncate", "-s", "200T", f"{ram}/image"])
    run(["mkfs.xfs", "-qK", "-l", "size=64m", f"{ram}/image"])
    run(["mount", "-o", "loop", f"{ram}/image", disk])
    return disk


def has(cluster, sizes):
    """In GiB, by the leader's status."""
    wanted = {core.id: size // GIB for core, size in sizes.items()}
    wait_for(f"the sizes {wanted}", lambda: wanted.items() <= {
        s["id"]: round(s.get("total", 0) / GIB) for s in cluster.status()["servers"]}.items())


def ask(cluster, *words):
    return json.loads(subprocess.run(cluster.distcloud_argv("--json", *words), stdout=subprocess.PIPE, check=True).stdout)


def grow(cluster, which, *words, well=0, yes=True):
    said = run(cluster.distcloud_argv("disk", "grow", str(which), *["--yes"] * yes), (well,), stdin=subprocess.DEVNULL)
    expect(all(w in said for w in words), f"disk grow says {said!r}, without one of {words}")


def to_spread(cluster):
    return wait_for("files to be counted", lambda: (m := ask(cluster, "rebalance", "status"))["counted"] and m)["files_to_spread"]


def upgrade(cluster, old):
    first = cluster.of("core")[0]
    cluster.stop()
    for server in cluster.servers:
        upgrading.install(server, "new")
    cluster.start()
    has(cluster, old)
    grow(cluster, first.id, "needs level 29", "upgrade --finish", well=2)
    wait_for("the end of the upgrade", lambda: cluster.distcloud("upgrade", "--finish", well=(0, 1, 2)) and
             cluster.status()["level"] == upgrading.NEW_LEVEL, 60, 0.2)
    wait_for("the level", lambda: all(ask(cluster, "server", "show", str(c.id))["level"] == upgrading.NEW_LEVEL for c in old))
    first.kill()
    first.start()
    cluster.wait_healthy()
    has(cluster, old)
    expect(all(ask(cluster, "server", "show", str(c.id))["capacity_limit"] == 16 * TIB for c in old), "a store is large")


def test(cluster):
    upgrading.find_programs(cluster)
    disk = make_disk(cluster)
    first, second = cluster.of("core", cluster.sites[0])
    little, full = cluster.of("core", cluster.sites[1])
    for core in cluster.of("core"):
        core.directory = f"{disk}/{core.id}"
    first.options["capacity"], little.options["capacity"], full.options["capacity"] = "48TiB", "17TiB", "16TiB"
    upgrading.start_old(cluster)
    path, draw = f"{cluster.mount(cluster.sites[0])}/image", random.Random(1)
    pages = [draw.randbytes(16384) for _ in range(BLOCKS)]
    with open(path, "wb", buffering=0) as f:
        for i, page in enumerate(pages):
            os.pwrite(f.fileno(), page, i * BLOCK_BYTES)
        os.fsync(f.fileno())
    old = dict.fromkeys(cluster.of("core"), 16 * TIB)
    upgrade(cluster, old)

    for wrong in ("core9", 99, cluster.of("hint")[0].id):
        grow(cluster, wrong, "is no core server's id", well=2)
    grow(cluster, full.id, "nothing to do", "the capacity in its configuration")
    grow(cluster, first.id, "from 16.0 TiB to 48.0 TiB", "move to it", "13.0 GiB of memory",
         "spinning disk it needs 193", "instead of 65.0 GiB", "disk move-index", "add --yes", well=1, yes=False)
    has(cluster, old)
    cluster.distcloud("rebalance", "stop")
    expect(to_spread(cluster) == 0, "files move already")
    expect(ask(cluster, "disk", "grow", "--yes", str(little.id))["total"] == 17 * TIB, "the JSON")
    wait_for("even one TiB more to change the map", lambda: to_spread(cluster) > 0)
    session = next(s["session"] for s in cluster.status()["servers"] if s["id"] == first.id)
    grow(cluster, first.id, "has 48.0 TiB")
    grow(cluster, first.id, "nothing to do")
    expect(session == next(s["session"] for s in cluster.status()["servers"] if s["id"] == first.id), "it lost its session")
    cluster.distcloud("rebalance", "start")
    wait_for("its three quarters", lambda: ask(cluster, "server", "show", str(first.id))["replica"]["installs"] > BLOCKS // 8 and
             to_spread(cluster) == 0, 120, 0.2)

    first.kill()
    if upgrading.RELEASE:
        said = run([os.path.join(upgrading.PROGRAMS["old"], PROGRAM["core"]), "--config", first.config], (1,), timeout=60)
        expect("format is of another version" in said, f"the earlier release says {said!r}")
    first.start()
    new = Server(cluster, cluster.sites[2], "core", 3)
    new.directory, new.options["capacity"] = f"{disk}/{new.id}", "500TiB"
    cluster.servers.append(new)
    new.write_config()
    new.format()
    new.start()
    has(cluster, {first: 48 * TIB, second: 16 * TIB, little: 17 * TIB, new: 128 * TIB})
    grow(cluster, new.id, "nothing to do", "the most that a core server stores")
    wait_for("df to show the smallest site", lambda: round(
        (s := os.statvfs(cluster.mount(cluster.sites[1]))).f_blocks * s.f_frsize / TIB) == 33)
    with open(f"{cluster.mount(cluster.sites[1])}/image", "rb", buffering=0) as f:
        expect(all(os.pread(f.fileno(), len(p), i * BLOCK_BYTES) == p for i, p in enumerate(pages)), "the image has changed")
    cluster.stop()
    run(["umount", disk])
    run(["umount", "-l", f"{cluster.root}/ram"])


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], options={"core": {"capacity": "20TiB", "journal": "16MiB"}})))
