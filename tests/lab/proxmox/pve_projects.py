"""Parts of proxmox.py: guests with disks in two projects, as they have with two classes of disks."""

import contextlib
import json
import os
import types

from lab.monitoring.watching import expect
from lab.proxmox.pve_disks import new_disk, nothing_is_left
from lab.proxmox.pve_guests import block_options, boot, install
from lab.proxmox.pve_moves import killed_at
from lab.proxmox.pve_nodes import VERSION, read, tree_of, write
from lab.proxmox.pve_sites import add_guests, await_copies, move_all, schedules_of, starts, two_clusters
from lab.vm.writing_guest import qemu_img
import qemu
from cluster import wait_for


@contextlib.contextmanager
def with_project(lab, name):
    """As two_clusters(), and the nodes also have the storages `bulk` and `slow`, in one project."""
    lab.cluster.distcloud("project", "create", name)
    with two_clusters(lab, name) as nodes:
        for node, storage in zip(nodes, ("bulk", "slow")):
            node.add(storage, path=f"{node.datastore}/{name}/{node.pve}", content="images")
        yield nodes


def add_split_guest(node, vmid):
    """The contents of its disks in `dc` and `bulk`, which have the same name."""
    (first, in_dc), (second, in_bulk) = new_disk(node, "dc", vmid), new_disk(node, "bulk", vmid)
    write(node.config_path(vmid), f"onboot: 1\nscsi0: {first}\nscsi1: {second},size=4M\nvmstatestorage: dc\n")
    for storage in "dc", "bulk":
        await_copies(node, storage, [vmid])
    return in_dc, in_bulk


def has_split_guest(node, vmid, storages, contents):
    first, second = (f"{storage}:{vmid}/vm-{vmid}-disk-0.raw" for storage in storages)
    config = read(node.config_path(vmid))
    expect(config == f"onboot: 1\nscsi0: {first}\nscsi1: {second},size=4M\nvmstatestorage: {storages[0]}\n", config)
    for volid, content in zip((first, second), contents):
        content.check(node.file(volid))


def split_failover(lab):
    with with_project(lab, "split") as (old, new):
        source, both = old.directory("dc"), ("pool", "--storage", "slow")
        archive = add_guests(old, {601: "onboot: 1\n"}, "bulk")[601]
        expect(list(move_all(new, source, *both, "--check")[0]) == [601], "an empty storage hides the guests of the others")
        contents = add_split_guest(old, 600)
        add_guests(old, {602: "hostname: small\nonboot: 1\n"})
        old("volume_snapshot", "bulk:600/vm-600-disk-0.raw", "monday")
        for storage, keep in ("dc", 24), ("bulk", 3):
            old.run("distcloud", "snapshot", "schedule", f"{old.directory(storage)}/images/600", "--every", "hour", "--keep", keep,
                    well=(0, 1))

        guests, _ = move_all(new, source, "pool", "--check", code=3)
        expect(["add --storage" in str(guest["obstacles"]) for guest in guests.values()] == [True, True, False], str(guests))
        new.command("move", source, 600, "--storage", "pool", "--force", refused="another project.*add --storage")
        new.add("twin")
        new.command("move", source, 600, "--storage", "pool", "--storage", "twin", refused="are in one project")
        move_all(new, source, *both, "--check")
        has_split_guest(old, 600, ("dc", "bulk"), contents)

        new_disk(new, "slow", 600)      # a leftover in any of the targets takes the number
        guests, said = move_all(new, source, *both, "--start", "--yes")
        expect(list(starts(new)) == [100, 601, 602] and not any(guest["notes"] for guest in guests.values()), said)
        has_split_guest(new, 100, ("pool", "slow"), contents)
        contents[1].check(new.file("slow:100/vm-100-disk-0.raw", "monday"))
        archive.check(new.file("slow:601/vm-601-disk-0.raw"))
        for storage, keep in ("pool", 24), ("slow", 3):
            expect((found := schedules_of(new, storage, 100)) == [("100", "hour", keep)], f"{storage}: {found}")
            expect(read(new.outside(f"{new.directory(storage)}/guests/100.json")), f"{storage} has no copy")
        guests, said = move_all(new, old.directory("bulk"), *both, "--start", "--yes")
        expect([guest["start"] for guest in guests.values()] == ["runs"] * 3, said)

        os.unlink(old.config_path(600))     # qm destroy
        move_all(old, new.directory("slow"), "bulk", "--storage", "dc", "--returning", "--yes")
        has_split_guest(old, 600, ("dc", "bulk"), contents)


def split_interrupted(lab):
    """The move is killed when the disk of one project has moved, and when both have."""
    with with_project(lab, "halved") as (old, new):
        source, contents = old.directory("dc"), add_split_guest(old, 610)
        guest = types.SimpleNamespace(west=new, move=["move", source, 610, "--storage", "pool", "--storage", "slow"])

        def interrupt(disks):
            expect(killed_at(guest, 2 + disks), "it was not killed")
            moved = [path for storage in ("pool", "slow") for path in tree_of(new.outside(new.directory(storage))) if ".raw" in path]
            expect(len(moved) == disks, f"these have moved: {moved}")
        interrupt(2)
        for storage in "pool", "slow":
            await_copies(new, storage, [610])
        new.command("cancel", source, 610)
        for storage in "pool", "slow":
            nothing_is_left(new, storage, 610)
        has_split_guest(old, 610, ("dc", "bulk"), contents)
        interrupt(1)
        expect("in the storages pool and slow" in (said := new.command(*guest.move)), said)
        has_split_guest(new, 610, ("pool", "slow"), contents)


def split_named(lab):
    """What takes one storage's directory for the guest names its other disk."""
    with with_project(lab, "named") as (node, _):
        add_split_guest(node, 620)
        own, other = (f"{node.directory(storage)}/images/620" for storage in ("dc", "bulk"))
        volids, target = [f"{storage}:620/vm-620-disk-0.raw" for storage in ("dc", "bulk")], f"{lab.cluster.root}/named-target"
        node("activate_volumes", volids)
        node("volume_snapshot", volids[0], "by-proxmox")
        for words in ("snapshot", "create", own, "one"), ("durability", "set", "--yes", own, "local"):
            expect(f"also has the disk {other}/vm-620-disk-0.raw." in (said := node.run("distcloud", *words)), said)
        os.mkdir(target, 0o700)
        expect(f"it lacks scsi1, which is on {volids[1]}" in (said := node.run("distcloud", "backup", "run", own, "--to", target)), said)
        node("update", {"storage": "dc", "distcloud-durability": "local"})
        answer = node.ask("activate_volumes", volids)
        expect(not answer["error"] and "bulk and dc, which are not one group" in json.dumps(answer["warnings"]), str(answer))
        node.configure(620, f"scsi0: {volids[0]}\nunused0: {volids[1]}\n", "dc")
        expect("also has" not in (said := node.run("distcloud", "snapshot", "create", own, "two")), said)


def move_disk(node, guest, volid, storage, name):
    """The calls of "Move disk" with "Delete source", while the guest writes. `name` is the disk's block node, and the new
    one is called as its storage. Returns the new volume."""
    monitor = qemu.Qmp(guest.socket)
    with node.task():
        new = node("vdisk_alloc", storage, volid.partition(":")[2].partition("/")[0], "raw", None, node("volume_size_info", volid) >> 10)
        options = block_options(node, new)
        unlocked = {"locking": "off"} if options["driver"] == "file" else {}
        monitor.do("blockdev-add", driver="raw", cache={"direct": True}, file={**options, **unlocked}, **{"node-name": storage})
        monitor.do("blockdev-mirror", device=name, target=storage, sync="full", speed=1 << 16, **{"job-id": "mirror"})
        guest.write_file(f"during-{storage}")
        monitor.do("block-job-set-speed", device="mirror", speed=0)
        wait_for("the mirror", lambda: monitor.do("query-block-jobs")[0]["ready"], 120)
        monitor.do("stop")      # only so that the two can be compared
        monitor.do("block-job-complete", device="mirror")
        wait_for("the mirror's end", lambda: not monitor.do("query-block-jobs"), 120)
        monitor.do("blockdev-del", **{"node-name": name})
        node("volume_size_info", new)
        qemu_img("compare", "-q", "-U", "-f", "raw", "-F", "raw", node.file(volid), node.file(new))
        monitor.do("cont")
        node("deactivate_volumes", [volid])
        node("vdisk_free", volid)
    monitor.close()
    guest.write_file(f"in-{storage}")
    return new


def by_mirror(lab):
    """A running guest's disk goes to the other project, and back."""
    with with_project(lab, "mirror") as (node, _):
        volid = install(lab, "dc", 630, "raw", node)
        guest = boot(node, volid, "file")
        volid = move_disk(node, guest, volid, "bulk", "disk")
        nothing_is_left(node, "dc", 630)
        if VERSION >= 9:
            node("update", {"storage": "dc", "distcloud-nbd": 1})
        move_disk(node, guest, volid, "dc", "bulk")
        nothing_is_left(node, "bulk", 630)
        guest.check_files(4)
        guest.shut_down()
