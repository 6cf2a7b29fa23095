"""Parts of proxmox.py: lists do no harm, and what would wait for a lost home says so."""

import json
import os
import re

from lab.monitoring.watching import cut_off, expect
from lab.operations.draining import state
from lab.proxmox.pve_disks import new_disk
from lab.proxmox.pve_moves import Running
from lab.proxmox.pve_nodes import tree_of, write
from cluster import run, wait_for

MIB = 1 << 20


def listed(node, storage):
    """{volid: size}, and the warnings"""
    def answered():
        answer = node.ask("volume_list", storage, task=False)
        return "does not answer" not in answer["error"] and answer     # a leader is being elected
    answer = wait_for(f"the list of {storage}", answered, 60)
    expect(not answer["error"], answer["error"])
    return {v["volid"]: v["size"] for v in answer["result"]}, "".join(answer["warnings"])


def await_deletions(cluster):
    """One that waits for the answer of a host that is cut off ends that host's session."""
    wait_for("the catalog to drop what was deleted", lambda: cluster.status()["files"]["orphans"] == 0, 60, 0.2)


def first_page(path):
    with open(path, "rb") as f:
        return f.read(4096)


def overlay(node, base, vmid):
    """A linked clone that a dir storage has made."""
    name = base.partition(":")[2]
    volid = f"{base}/{vmid}/vm-{vmid}-disk-0.qcow2"
    os.mkdir(os.path.dirname(node.file(volid)))
    run(["qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", f"../{name}", node.file(volid)])
    return volid


def sizes(lab):
    """The size of a qcow2 disk follows its changes, also while it is open and its header is not read."""
    one, two = lab.east1, lab.east2
    one.add("sizes", format="qcow2")
    volid = one("vdisk_alloc", "sizes", 600, "qcow2", None, 4096)
    path = one.file(volid)

    def runs_with(mib, meanwhile=lambda: None):
        guest = Running(path)
        expect(guest.commit(first_page(path)) == 0, "it cannot commit")
        meanwhile()
        expect((found := listed(two, "sizes")) == ({volid: mib * MIB}, ""), f"{found}, and not {mib} MiB")
        guest.process.communicate()
    runs_with(4)
    one("volume_resize", volid, 8 * MIB, 0)
    runs_with(8)
    run(["qemu-img", "resize", path, "12M"])
    one("activate_volumes", [volid])
    runs_with(12)
    runs_with(16, lambda: one("volume_resize", volid, 16 * MIB, 1))
    wait_for("the size of the closed disk", lambda: listed(two, "sizes")[0] == {volid: 12 * MIB}, 30, 0.2)   # QEMU has not grown it
    one("vdisk_free", volid)

    link = f"{one.outside(one.directory('sizes'))}/images/601"     # no catalog answers there, as before an upgrade's end
    write(f"{lab.cluster.root}/elsewhere/vm-601-disk-0.raw", "r" * 4096)
    os.symlink(f"{lab.cluster.root}/elsewhere", link)
    run(["qemu-img", "create", "-f", "qcow2", f"{link}/vm-601-disk-1.qcow2", "2M"])
    expect((found := listed(two, "sizes")) == ({"sizes:601/vm-601-disk-0.raw": 4096, "sizes:601/vm-601-disk-1.qcow2": 2 * MIB}, ""),
           str(found))


def during_partition(lab):
    """Busy guests and a backup wait in a partition, and their storage is listed in another site."""
    one, two = lab.east1, lab.east2
    directory = one.outside(one.add("seen", content="images,backup"))
    used, unused = (one("vdisk_create_base", one("vdisk_alloc", "seen", vmid, "raw", None, 4096)) for vmid in (610, 611))
    raw = one("vdisk_alloc", "seen", 612, "raw", None, 4096)
    known = overlay(one, used, 613)
    one("activate_volumes", [known])
    overlay(one, used, 614)     # which the plug-in has never seen
    unknown, name = "seen:614/vm-614-disk-0.qcow2", "vzdump-qemu-612-2026_01_02-03_04_05.vma.zst"
    older = f"{directory}/dump/{name.replace('01_02', '01_01')}"
    for path in older, f"{directory}/dump/{name}":
        write(path, "b" * 4096)
    one.configure(611, f"template: 1\nscsi0: {unused}\n", "seen")
    pages = {path: first_page(path) for path in (*map(one.file, (raw, known, unknown)), f"{directory}/dump/{name}")}
    writers = {Running(path): page for path, page in pages.items()}
    expect(not any(writer.commit(page) for writer, page in writers.items()), "they cannot commit")
    access = lab.cluster.of("access", one.site)[0]
    await_deletions(lab.cluster)
    with cut_off(lab.cluster, one.site):
        for writer, page in writers.items():
            print(page.hex(), file=writer.process.stdin, flush=True)
        wait_for("the session to lapse", lambda: state(lab.cluster, access) == "lapsed", 60, 0.5)
        found, warnings = listed(two, "seen")
        expect(found.pop(f"seen:backup/{name}", None) is not None, f"the backup is missing: {found}")
        found.pop(f"seen:backup/{os.path.basename(older)}")
        expect(found == {**dict.fromkeys((used, unused, raw, known), 4 * MIB), unknown: 0}, str(found))
        expect(f"{unknown} are not known" in warnings, warnings)
        two.refuses("linked clones|613.* has the template as its backing file", "vdisk_free", used)
        two.refuses("614.* may have the template as its backing file", "vdisk_free", unused)
        two.refuses(f"no backup is pruned: .*{name} may be incomplete", "prune_backups", "seen", {"keep-last": 1}, 612, "qemu", 0)
        expect(os.path.basename(older) in os.listdir(two.outside(two.directory("seen") + "/dump")), "the older backup is gone")
        lab.west.command("move", two.directory("seen"), 611, "--storage", "pool",
                         refused="613.* may have the template as its backing file: its writer does not answer")
    for (writer, page), path in zip(writers.items(), pages):
        expect((int(writer.process.stdout.readline()), writer.commit(page)) == (0, 0), f"the writer of {path} is fenced")
        writer.process.communicate()
    lab.cluster.wait_healthy()
    wait_for("the parent to be known", lambda: f"{used}/614/vm-614-disk-0.qcow2" in listed(two, "seen")[0], 60, 0.2)

    guest = Running(two.file(known))     # its note is not renewed while it is open
    run(["qemu-img", "rebase", "-u", "-F", "raw", "-b", "../611/base-611-disk-0.raw", two.file(known)])
    expect(guest.commit(first_page(two.file(known))) == 0, "it cannot commit")
    lab.west.command("move", two.directory("seen"), 611, "--storage", "pool", refused="613.* has the template as its backing file")
    guest.process.communicate()
    two("vdisk_free", known)

    write(corrupt := two.outside(two.directory("seen") + "/images/614/vm-614-disk-1.qcow2"), "no header")
    two.refuses("vm-614-disk-1.qcow2 may have the template .* qemu-img check -r all, or take it out", "vdisk_free", unused)
    os.unlink(corrupt)
    two("vdisk_free", unused)


def lost_home(lab):
    """A guest with local durability is lost with its site, and no time for a takeover is set."""
    one, two = lab.east1, lab.east2
    directory = one.add("homes", **{"distcloud-durability": "local"})
    raw, content = new_disk(one, "homes", 620)
    qcow2 = one("vdisk_alloc", "homes", 621, "qcow2", None, 4096)
    one("activate_volumes", [qcow2])
    healthy, _ = new_disk(two, "homes", 622)
    for volid in raw, qcow2:
        one("volume_snapshot", volid, "one")
    one.configure(620, f"scsi0: {raw}\n", "homes")
    guests = {Running(path): first_page(path) for path in map(one.file, (raw, qcow2))}

    def commit_locally():
        expect(not any(guest.commit(page) for guest, page in guests.items() for _ in range(5)), "they cannot commit")
        groups = json.loads(lab.cluster.distcloud("durability", "show", "/proxmox/east/homes", "--json"))["groups"]
        return sum(bool(group["logs"]) for group in groups if not group["path"].endswith("622")) == 2
    wait_for("their intent logs", commit_locally, 60)
    remedy = f"waits for its lost home.* distcloud durability takeover {directory}/images/62"
    before = tree_of(two.outside(f"{directory}/images"))
    with cut_off(lab.cluster, one.site):
        two.refuses(remedy, "activate_volumes", [raw])      # before its session has lapsed
        for _ in range(5):
            expect((found := listed(two, "homes")) == (dict.fromkeys((raw, qcow2, healthy), 4 * MIB), ""), str(found))
            two.refuses(remedy, "volume_size_info", qcow2, 5, task=False)
        expect(two.patiently("volume_size_info", healthy, 5) == 4 * MIB, "a healthy disk has another size")
        for volid in raw, qcow2:
            for name, *more in (("volume_size_info", 5), ("volume_resize", 8 * MIB, 0), ("volume_snapshot", "two"),
                                ("volume_rollback_is_possible", "one", []), ("rename_volume", 623, None)):
                two.refuses(remedy, name, volid, *more)
            two.refuses(remedy, "activate_volumes", [volid])
            two("deactivate_volumes", [volid])
        lab.west.command("move", directory, 620, "--storage", "pool", refused=remedy)
        said = two.run("distcloud", "snapshot", "rollback", "--yes", two("path", raw), "one", well=(2,))
        expect("durability takeover" in said and "This destroys" not in said, said)
        expect(tree_of(two.outside(f"{directory}/images")) == before, "a refusal has changed names")
        two("vdisk_free", qcow2)

        command = re.search("run (distcloud .*)", two.ask("activate_volumes", [raw])["error"]).group(1)
        two.run(*command.split(), "--yes")
        two("activate_volumes", [raw])
        content.check(two.file(raw))
    for guest in guests:
        guest.process.communicate()
    lab.cluster.wait_healthy()
