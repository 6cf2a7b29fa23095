#!/usr/bin/env python3
"""Fast and slow disks in one cluster. Each part has a cluster of its own, and its docstring says what it shows.

usage: classes.py BINDIR DIRECTORY short|guest|full|stalled|rebuild|missing|rooms|restore|restore_old
"""

import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.classes.tiers import (MIB, ask, bulk, checks, classes, compare, df, fast, holders, plan_core, read_direct, says,
                               set_class, start, store, wait_changed, wait_check, wait_on)
from lab.faults import filling
from lab.faults.restoring import bring_back, start_core
from lab.monitoring.alerting import rings
from lab.monitoring.browser import Browser
from lab.monitoring.watching import PORT, expect, host, scrape, serve_http, total
from lab.operations.draining import state
from lab.proxmox.pve_disks import new_disk, roll_back
from lab.proxmox.pve_nodes import Node
from lab.snapshots.images import command
from lab.vm.writing_guest import kernel
import guest_image
import qemu
from cluster import Cluster, main_guard, wait_for
from drill import lost_votes
from workload import PAGE, Writer, record


class BusyImage(Writer):
    """A file of random bytes. All the time, some page of it is overwritten and synced."""

    def __init__(self, cluster, path, mib):
        super().__init__(1, cluster.mount(cluster.sites[0]) + path, pace=0.02)
        self.cluster, self.name, self.data = cluster, path, bytearray(store(cluster, path, mib))
        self.start()

    def step(self, fd):
        at, page = self.seq * 1021 * PAGE % len(self.data), record(1, self.seq, 0)
        self.commit(fd, page, at)
        self.data[at:at + PAGE] = page
        self.seq += 1

    def goes_on(self):
        seq = self.seq
        wait_for(f"commits to {self.name}", lambda: self.seq > seq + 5 or self.error, 90)
        expect(not self.error, f"the writer of {self.name}: {self.error}")

    def finish(self, sites=None):
        self.goes_on()
        self.stopping.set()
        self.join()
        compare(self.cluster, self.name, self.data, sites)


def short(cluster):
    """Files lie on their class, and follow their project to the other one and back while they are written."""
    start(cluster, "1GiB", "512MiB")
    says(cluster, "project create typo --class bluk", "no disk has the class bluk", "default, bulk", well=2)
    says(cluster, "project set geo --class NVMe!", "--class", well=64)
    says(cluster, "project show typo", well=2)
    image = BusyImage(cluster, "/geo/disk", 12)
    for path, cores in ("/archive/disk", bulk(cluster)), ("/plain", fast(cluster)):
        store(cluster, path, 12)
        wait_on(cluster, path, cores)
    wait_for("df to tell each class", lambda: max(df(cluster, ""), df(cluster, "/geo")) <= 512 * MIB < df(cluster, "/archive"))
    for name, cores in ("bulk", bulk(cluster)), ("default", fast(cluster)):
        term, said = cluster.status()["term"], says(cluster, f"project set geo --class {name}")
        expect("estimate: about" in said or cluster.status()["term"] != term, said)     # a new leader may find it done
        wait_changed(cluster, "geo")
        wait_on(cluster, "/geo/disk", cores)
        image.goes_on()
    cluster.wait_healthy()
    for core in bulk(cluster):
        core.kill()
    image.finish()


def guest(cluster):
    """A QEMU guest's project changes its class and back, with a snapshot, a clone, a file in the trash and a writer with
    local durability. Each time the disks of the former class are switched off, and every byte is compared."""
    start(cluster)
    top, disk = cluster.mount(cluster.sites[0]), "/geo/vm/disk.raw"
    os.mkdir(f"{top}/geo/vm")
    guest_image.make_image(kernel(cluster), top + disk, 48)
    files = dict.fromkeys(("/geo/vm/.snapshots/new/disk.raw", "/geo/clone"), read_direct(top + disk))
    command(cluster, "snapshot", "create", f"{top}/geo/vm", "new")
    command(cluster, "clone", top + disk, f"{top}/geo/clone")
    says(cluster, "policy set --trash 1d")
    files["/geo/deleted"] = store(cluster, "/geo/deleted", 4)
    machine = qemu.Guest(top + disk, "raw")
    machine.ready()
    for name, cores, others in ("bulk", bulk(cluster), fast(cluster)), ("default", fast(cluster), bulk(cluster)):
        os.unlink(f"{top}/geo/deleted")
        image = BusyImage(cluster, f"/geo/local-{name}", 8)
        says(cluster, f"durability set --yes {image.name} local")
        image.goes_on()
        machine.command("busybox rm -f /stop; (while [ ! -e /stop ]; do dd if=/dev/urandom of=/mnt/busy bs=4k count=1 conv=fsync 2>/dev/null; "
                        "cat /mnt/busy >>/mnt/all; cat /mnt/busy >>/all; busybox usleep 200000; done) & true")
        says(cluster, f"project set geo --class {name}")
        wait_changed(cluster, "geo")
        machine.command(": >/stop; wait; sync")
        wait_on(cluster, disk, cores)
        cluster.wait_healthy()
        for core in others:
            core.kill()
        machine.command("echo 3 >/proc/sys/vm/drop_caches; [ -s /all ] && busybox cmp /all /mnt/all")
        image.finish()
        says(cluster, f"trash restore {top}/geo/deleted")
        for path, data in files.items():
            compare(cluster, path, data)
        for core in others:
            core.start()
        cluster.wait_healthy()
    machine.shut_down()
    machine = qemu.Guest(top + disk, "raw")
    expect(machine.ready() == 0, "its file system needed a repair")
    machine.kill()


def space_is_told(cluster):
    """The default class is full, and bulk is not."""
    told = {one["name"]: one for one in cluster.status()["classes"]}
    for name, path, is_full in ("default", "/geo", True), ("bulk", "/archive", False):
        def agree():
            samples, size = scrape(cluster.leader()), told[name]["total"]
            frees = df(cluster, path), told[name]["free"], total(samples, "class_free_bytes", **{"class": name})
            return total(samples, "class_size_bytes", **{"class": name}) == size and all((n < size / 10) == is_full for n in frees)
        wait_for(f"df and the metrics to agree with {told[name]}", agree, 60, 0.5)
    says(cluster, "status", "class:    bulk has", "class:    default has")
    says(cluster, "disk list", "CLASS", "bulk")
    with Browser(cluster.root) as browser:
        browser.open(f"http://{host(cluster.leader())}:{PORT}/")
        wait_for("the page to tell the classes", lambda: all(
            f"class {name}" in "".join(browser.texts(part))
            for part, name in (("#space", "default"), ("#space", "bulk"), ("#disks", "bulk"))), 60, 0.5)
        expect(browser.texts("#space")[0].startswith("class "), "a class's name does not stand above its figure")
        expect(not browser.errors(), "the page has errors")


def full(cluster):
    """What cannot fit is refused (C3, C4). A full class is a warning, and stops nothing in the other one (C5)."""
    serve_http(cluster)
    start(cluster, "1GiB", "128MiB")
    says(cluster, "policy set --trash 1d")
    data = store(cluster, "/archive/large", 140)
    store(cluster, "/archive/deleted", 2)
    os.unlink(deleted := f"{cluster.mount(cluster.sites[0])}/archive/deleted")
    before, (small, large) = classes(cluster), cluster.of("core", cluster.sites[0])
    says(cluster, "project set archive --class default --quota 1T", "does not fit", well=2)
    says(cluster, f"server drain --cross-classes {large.id}", "does not fit", well=2)
    set_class(cluster, "tiny", [small])
    says(cluster, "project set archive --class tiny", "does not fit", f"core server {small.id}", well=2)
    set_class(cluster, "default", [small])
    expect(classes(cluster) == before and "1.0 TiB" not in says(cluster, "project show archive", "class:    bulk"),
           "a refused command has changed something")

    node = Node(cluster, "east", "east1", cluster.sites[0])
    node.add("bulk", path=f"{node.datastore}/archive/east")
    volid, content = new_disk(node, "bulk", 100, mib=16)
    content.data[:] = store(cluster, node.file(volid).removeprefix(node.mount), 16)
    node("volume_snapshot", volid, "before")
    filler = filling.Writer(f"{cluster.mount(cluster.sites[0])}/geo/filler")
    expect(filler.write(200) < 128, "a full class spills into the other")
    for site in cluster.sites:
        check = wait_check(cluster, "class-full", f"class default in {site}", "add --class default")
    rings(cluster, "ClassFull", "class-full", check["culprit"])
    cluster.wait_healthy()
    space_is_told(cluster)
    BusyImage(cluster, "/archive/busy", 20).finish()
    store(cluster, node.file(volid).removeprefix(node.mount), 16)
    roll_back(node, [volid], "before")
    content.check(node.file(volid))
    expect(node.poll()["bulk"]["avail"] > 500 * MIB, "Proxmox VE does not see the space of its storage's class")
    node.end()
    says(cluster, f"trash restore {deleted}")     # to purge it would have freed nothing in the full class

    says(cluster, "project set geo --class bulk")     # the way out
    wait_changed(cluster, "geo")
    expect(filler.write(8) == 8, "the project stays full in its new class")
    wait_for("the warning to end", lambda: not checks(cluster, "class-full"), 120, 0.5)
    compare(cluster, "/geo/filler", filler.content)
    compare(cluster, "/archive/large", data, cluster.sites[:1])


def stalled(cluster):
    """A class runs full while two projects move to it. One goes back (C8), and the other gets there with further disks."""
    further = [plan_core(cluster, site, 3) for site in cluster.sites]
    serve_http(cluster)
    start(cluster, "128MiB", "1GiB")
    set_class(cluster, "spare", further)
    says(cluster, "project create bio")
    says(cluster, "rebalance stop")
    data = {path: store(cluster, path, 12) for path in ("/geo/first", "/geo/second", "/bio/disk")}
    for project in "geo", "bio":
        says(cluster, f"project set {project} --class bulk")
    filler = filling.Writer(f"{cluster.mount(cluster.sites[0])}/archive/filler")
    wait_for("the class to be full", lambda: filler.write(200) == 0, 60, 1)
    says(cluster, "rebalance start")
    way_back = "project set geo --class default"
    check = wait_check(cluster, "stall-no-space", "the move of /geo/", way_back, "disk add --class bulk")
    rings(cluster, "Degraded", "stall-no-space", check["culprit"])
    says(cluster, "rebalance status", "3 files have stopped moving", check["text"], check["remedy"])
    for path in data:
        says(cluster, f"why {path}", f"the move of {path} makes no progress", f"project set {path.split('/')[1]} ", well=1)

    says(cluster, way_back, "move back")
    wait_changed(cluster, "geo")
    wait_on(cluster, "/geo/first", [core for core in fast(cluster) if core not in further])
    wait_check(cluster, "stall-no-space", "the move of /bio/disk")
    set_class(cluster, "bulk", further)
    wait_changed(cluster, "bio")
    wait_for("the stall to end", lambda: not checks(cluster, "stall-no-space"), 60, 0.5)
    for path, content in data.items():
        compare(cluster, path, content)


def rebuild(cluster):
    """A rebuild stays in its class, or waits for permission (C3). A new disk under a server keeps its class (C9)."""
    site = cluster.sites[2]
    heir = plan_core(cluster, site, 4)
    serve_http(cluster)
    start(cluster)
    dead, before = bulk(cluster, site)[0], classes(cluster)
    others = [core for core in bulk(cluster) if core.site != site]
    image = BusyImage(cluster, "/archive/disk", 48)
    cluster.wait_healthy()
    others[0].kill()
    shutil.rmtree(others[0].directory)
    others[0].format()
    others[0].start()
    wait_for("the new disk to get data", lambda: others[0].id in holders(cluster, image.name), 90, 0.5)
    cluster.wait_healthy()
    expect(classes(cluster) == before, f"after a replacement the classes are {classes(cluster)}")

    says(cluster, "policy set --rebuild-after 2s")
    dead.kill()
    wait_check(cluster, "rebuilt", f"core server {dead.id} ")
    wait_on(cluster, image.name, [*others, heir])
    says(cluster, f"server drain {heir.id}", "--cross-classes", site, well=2)
    heir.kill()
    check = wait_check(cluster, "rebuild-blocked", "class bulk", "server drain --cross-classes")
    rings(cluster, "Warning", "rebuild-blocked", check["culprit"])
    image.goes_on()
    expect(holders(cluster, image.name) == {core.id for core in others}, "the rebuild has crossed classes unasked")
    says(cluster, f"server drain --cross-classes {heir.id}")
    wait_on(cluster, image.name, others + fast(cluster, site))
    wait_for("the drain to end", lambda: state(cluster, heir) == "drained", 90, 0.3)
    wait_check(cluster, "class-missing", f"class bulk in {site}")
    dead.start()
    wait_for("the first disk to be used again", lambda: state(cluster, dead) == "up", 60, 0.3)
    says(cluster, "rebalance start")
    wait_on(cluster, image.name, [*others, dead])
    image.finish()


def missing(cluster):
    """A site without the class uses its other disks, and is named (C6). A change can be reversed (C8), and
    outlasts a power cut. A class ends with its last disk."""
    start(cluster)
    *equipped, lacking = cluster.sites
    late = bulk(cluster, lacking)
    says(cluster, f"disk set --class default {late[0].id}", "--yes", well=1)
    set_class(cluster, "default", late)
    data = {path: store(cluster, path, 16) for path in ("/archive/disk", "/geo/disk")}
    wait_check(cluster, "class-missing", f"class bulk in {lacking}")
    expect(ask(cluster, "project show archive")["sites_outside_class"] == [lacking], "project show names other sites")
    expect(sorted(ask(cluster, "file show /archive/disk")["sites"]) == cluster.sites, "the class has cost the file a site")
    set_class(cluster, "bulk", late)
    says(cluster, "rebalance start")
    wait_on(cluster, "/archive/disk", bulk(cluster))
    wait_on(cluster, "/geo/disk", fast(cluster))
    expect(not checks(cluster, "class-missing"), "the site is still named")

    cluster.wait_healthy()
    late[0].kill()      # so the change cannot end
    says(cluster, "project set geo --class bulk")
    wait_check(cluster, "class-changing", "geo")
    says(cluster, "project set geo --class default", "move back to class default")
    wait_changed(cluster, "geo")    # nothing had moved
    says(cluster, "project set geo --class bulk")
    says(cluster, "project set geo --class bulk")
    cluster.kill_all()
    cluster.start()
    wait_changed(cluster, "geo")
    wait_on(cluster, "/geo/disk", bulk(cluster))

    set_class(cluster, "hdd", bulk(cluster))
    says(cluster, "project create late --class bulk", "(default, hdd)", well=2)
    wait_check(cluster, "class-missing", f"class bulk in {equipped[0]}")
    for path, content in data.items():
        project = path.split("/")[1]
        says(cluster, f"project set {project} --class hdd")
        wait_changed(cluster, project)
        wait_on(cluster, path, bulk(cluster))
        compare(cluster, path, content)


def rooms(cluster):
    """Four copies, and a room that has the class on one machine only: the second copy goes to another machine (C6). Then
    the other room is lost."""
    whole, narrow = cluster.sites
    for core in cluster.of("core"):
        core.options["machine"] = f"{core.site}{core.number // 3 if core.site == whole else core.number % 2}"
    start(cluster)
    says(cluster, "policy set --copies 4 --alone go-on --yes")
    image = BusyImage(cluster, "/geo/disk", 32)
    says(cluster, "project set geo --class bulk")
    wait_changed(cluster, "geo")
    wait_check(cluster, "class-missing", f"class bulk in {narrow}", "too few")
    expect(ask(cluster, "project show geo")["sites_outside_class"] == [narrow], "project show names other sites")

    def copies():
        found = {part["server"]: part.get("bytes", 0) for part in ask(cluster, f"file show {image.name}")["blocks"]}
        return [sum(found.get(core.id, 0) for core in of(cluster, site)) / len(image.data) for site in cluster.sites for of in (fast, bulk)]
    wait_for("one copy on each machine", lambda: copies() == [0, 2, 1, 1], 90, 0.5)
    cluster.wait_healthy()
    for server in cluster.of(site=narrow):
        server.kill()
    image.finish([whole])


def restore_from(cluster, backup):
    for server in cluster.of("access") + cluster.of("core"):
        server.kill()
    lost_votes.destroy(cluster.of("hint"))
    for core in cluster.of("core"):
        start_core(core)
    lost_votes.at(cluster.of("hint")[0], "catalog", "restore", "--confirm", backup)
    bring_back(cluster)
    says(cluster, "catalog finish")


def has_classes_again(cluster, before, data):
    expect(classes(cluster) == before, f"after the restore the classes are {classes(cluster)}")
    says(cluster, "project show geo", "class:    bulk")
    compare(cluster, "/geo/disk", data)
    wait_changed(cluster, "geo")
    for path, cores in ("/geo/new", bulk(cluster)), ("/new", fast(cluster)):
        store(cluster, path, 16)
        wait_on(cluster, path, cores)
    wait_on(cluster, "/geo/disk", bulk(cluster))
    compare(cluster, "/geo/disk", data)


def restore(cluster):
    """The catalog is lost while a project changes its class."""
    start(cluster)
    data, before, backup = store(cluster, "/geo/disk", 16), classes(cluster), f"{cluster.root}/catalog.img"
    cluster.wait_healthy()
    bulk(cluster)[-1].kill()    # so the change cannot end
    says(cluster, "project set geo --class bulk")
    lost_votes.at(cluster.of("hint")[0], "catalog", "save", backup)
    wait_for("the first replica to move", lambda: bulk(cluster)[0].id in holders(cluster, "/geo/disk"), 60, 0.3)
    restore_from(cluster, backup)
    has_classes_again(cluster, before, data)


def restore_old(cluster):
    """The catalog's backup is older than all classes."""
    cluster.start()
    says(cluster, "project create geo")
    data, backup = store(cluster, "/geo/disk", 16), f"{cluster.root}/catalog.img"
    cluster.wait_healthy()
    lost_votes.at(cluster.of("hint")[0], "catalog", "save", backup)
    set_class(cluster, "bulk", bulk(cluster))
    says(cluster, "project set geo --class bulk")
    wait_changed(cluster, "geo")
    wait_on(cluster, "/geo/disk", bulk(cluster))
    before = classes(cluster)
    restore_from(cluster, backup)
    has_classes_again(cluster, before, data)


PARTS = {part.__name__: part for part in (short, guest, full, stalled, rebuild, missing, rooms, restore, restore_old)}

if __name__ == "__main__":
    if len(sys.argv) != 4 or sys.argv[3] not in PARTS:
        sys.exit(__doc__)
    shape = {"sites": 2, "cores": 4, "hints": (1, 1, 1)} if sys.argv[3] == "rooms" else {}
    sys.exit(main_guard(PARTS[sys.argv[3]], Cluster(*sys.argv[1:3], options=filling.OPTIONS, **shape),
                        prepare=kernel if sys.argv[3] == "guest" else None))
