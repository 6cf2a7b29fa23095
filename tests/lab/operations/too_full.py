#!/usr/bin/env python3
"""A further disk ends a lack of space (trap B18). Each part has a cluster of its own, and its docstring says what it shows.

usage: too_full.py BINDIR DIRECTORY room|rebuild|recovery
"""

import contextlib
import os
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.classes.tiers import MIB, checks, compare, df, holders, read_direct, says, store, wait_check
from lab.faults.restoring import start_core
from lab.faults.stretched import OPTIONS, name_machines, start_blank, wait_says
from lab.monitoring.watching import expect
from cluster import Cluster, Server, main_guard, run, wait_for

SMALL = "128MiB"    # 112 MiB of it are for files


def start(cluster, small_site):
    for core in cluster.of("core", small_site):
        core.options["capacity"] = SMALL
    cluster.start()
    cluster.wait_healthy()


def add_large_disk(cluster, site, **options):
    core = Server(cluster, site, "core", len(cluster.of("core", site)) + 1)
    core.options.update(capacity="8GiB", **options)
    cluster.servers.append(core)
    start_blank(core)
    return core


def warns_of_absent(cluster, core):
    wait_check(cluster, "core-space-low", f"core server {core.id} ", "counting what it has to catch up on")


def room(cluster):
    """With four copies, an import writes more than the smaller room can hold while that is off. df and status say so.
    After its return each of its machines gets a large disk, and then that room alone has every byte."""
    small, large = cluster.sites
    cores = cluster.of("core", small)
    name_machines(cluster)
    start(cluster, small)
    says(cluster, "policy set --copies 4")
    says(cluster, "policy set --alone go-on")
    wait_says(cluster, "four copies, two in each of two sites: if one machine fails", "status")
    cluster.wait_healthy()
    for core in cores:
        core.kill()
    data = store(cluster, "/import", 160)
    wait_for("df to show no free space", lambda: df(cluster, "") < 8 * MIB, 20)
    for core in cores:
        warns_of_absent(cluster, core)

    for core in cores:
        start_core(core)
    wait_for("the repair to fill both disks", lambda: len(checks(cluster, "core-full")) == 2, 60, 0.3)
    for core in cores:
        add_large_disk(cluster, small, machine=core.options["machine"])
    cluster.wait_healthy(90)
    for core in cluster.of("core", large):
        core.kill()
    compare(cluster, "/import", data, [large])


def rebuild(cluster):
    """One of a site's two disks dies, and the other one fills. Status counts what the dead one would have to take. The
    automatic rebuild asks for a disk, and goes on when it has come."""
    site = cluster.sites[2]
    dead, heir = cluster.of("core", site)
    start(cluster, site)
    says(cluster, "policy set --rebuild-after 2s")
    data = {"/before": store(cluster, "/before", 140)}
    wait_for("the disk to report its usage",
             lambda: any(s["id"] == dead.id and s["free"] < 56 * MIB for s in cluster.status()["servers"]))
    dead.kill()
    wait_check(cluster, "rebuild-blocked", f"core server {heir.id} ", "too little space")
    data["/after"] = store(cluster, "/after", 100)
    warns_of_absent(cluster, dead)

    new = add_large_disk(cluster, site)
    wait_check(cluster, "rebuilt", f"core server {dead.id} ")
    cluster.wait_healthy(60)
    for core in cluster.of("core"):
        if core.site != site:
            core.kill()
    for path, content in data.items():
        expect(new.id in holders(cluster, path), f"the new disk has no block of {path}")
        compare(cluster, path, content, [cluster.sites[1]])


def mount_disk(image, size, path):
    os.makedirs(path, exist_ok=True)
    run(["mkfs.ext4", "-qF", image, size])
    run(["mount", "-o", "loop", image, path])


def recovery(cluster):
    """One disk is full, a second one dies, and then the writer. Its recovery has to copy to the full disk, and status names
    that. With a further disk a reader gets every byte. Later the full disk is copied to a larger one, as the manual says."""
    full, dead, _ = cluster.of("core")
    mount_disk(f"{cluster.root}/small.img", "200M", place := f"{cluster.root}/disk")
    full.directory = f"{place}/core"
    cluster.start()
    cluster.wait_healthy()
    data = store(cluster, "/import", 220)
    held = os.open(cluster.mount(full.site) + "/import", os.O_WRONLY | os.O_SYNC)
    os.write(held, data[:MIB])
    dead.kill()
    cluster.of("access", full.site)[0].kill()
    reading = ThreadPoolExecutor().submit(read_direct, cluster.mount(cluster.sites[2]) + "/import")
    wait_check(cluster, "stall-recovery", "/import", f"core server {full.id} ", "distcloud disk add")
    expect("distcloud disk add" in says(cluster, "status", well=1), "status hides the remedy")
    expect(not reading.done(), "the reader does not wait")
    add_large_disk(cluster, full.site)
    expect(reading.result(60) == data, "the file has other bytes")

    with contextlib.suppress(OSError):
        os.close(held)
    full.stop()
    mount_disk(f"{cluster.root}/large.img", "1G", new := f"{cluster.root}/new")
    run(["cp", "-a", "--sparse=never", f"{place}/.", new])
    run(["umount", place, new])
    run(["mount", "-o", "loop", f"{cluster.root}/large.img", place])
    start_core(full)
    start_core(dead)
    cluster.of("access", full.site)[0].start()
    cluster.wait_healthy(90)
    for core in cluster.of("core", cluster.sites[2]):
        core.kill()
    compare(cluster, "/import", data, [dead.site])
    full.stop()
    run(["umount", place])


if __name__ == "__main__":
    if len(sys.argv) != 4 or sys.argv[3] not in ("room", "rebuild", "recovery"):
        sys.exit(__doc__)
    if sys.argv[3] == "recovery":
        sys.exit(main_guard(recovery, Cluster(*sys.argv[1:3], cores=1, options={**OPTIONS, "core": {"journal": "8MiB"}})))
    if sys.argv[3] == "room":
        sys.exit(main_guard(room, Cluster(*sys.argv[1:3], sites=2, hints=(1, 2), options=OPTIONS)))
    sys.exit(main_guard(rebuild, Cluster(*sys.argv[1:3], options=OPTIONS)))
