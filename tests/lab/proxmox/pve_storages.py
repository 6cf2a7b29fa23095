"""Parts of proxmox.py: a storage as a whole."""

import json
import os
import re
import signal
import time

from lab.monitoring.watching import expect
from lab.proxmox.pve_nodes import VERSION, Content, Node, read, tree_of, write
from cluster import run, wait_for

MIB = 1 << 20


def defaults(lab):
    node = lab.east1
    directory = node.directory("dc")
    expect(directory == f"{node.datastore}/proxmox/east/dc", f"the default directory is {directory}")
    info = lab.east2.poll()["dc"]
    expect(info["active"] and int(info["shared"]) and info["format"] == [{"raw": 1}, "raw"], str(info))

    def has_space_of_df():
        info, df = lab.east2.poll()["dc"], os.statvfs(node.mount)
        return info["total"] == df.f_blocks * df.f_frsize and info["avail"] > 0
    wait_for("the datastore's space in the status", has_space_of_df, 60, 0.2)
    node.refuses("always shared", "update", {"storage": "dc", "shared": 0})
    node.refuses("not on a mounted datastore", "create", {"storage": "local-disk", "type": "distcloud", "path": "/run/disk"})
    lab.west.set_quorate(True, name="east")     # two clusters of one name
    lab.west.refuses("belongs to another Proxmox cluster", "create", {"storage": "dc", "type": "distcloud"})
    before = read(f"{lab.west.etc}/storage.cfg")
    lab.west.add("dc", disable=1)
    lab.west("update", {"storage": "dc", "disable": 0})
    volid = node("vdisk_alloc", "dc", 105, "raw", None, 4096)
    for call in ("volume_list", "dc"), ("vdisk_free", volid), ("vdisk_alloc", "dc", 105, "raw", None, 4096):
        lab.west.refuses("belongs to another Proxmox cluster", *call)
    expect(not lab.west.ask("storage_info")["result"]["dc"]["active"], "two clusters use one directory")
    expect(os.listdir(os.path.dirname(node.file(volid))) == ["vm-105-disk-0.raw"], "west has changed east's disks")
    node("vdisk_free", volid)
    write(f"{lab.west.etc}/storage.cfg", before)
    lab.west.set_quorate(True)
    if VERSION < 9:
        node.refuses("needs Proxmox VE 9", "update", {"storage": "dc", "distcloud-nbd": 1})


def package(lab):
    control = read(f"{lab.east1.tree}/DEBIAN/control")
    expect(not any(word in control for word in ("Breaks", "Conflicts", "Replaces", "<<", "(=")), control)
    said = lab.east1.run(f"{lab.east1.tree}/DEBIAN/prerm", "remove", well=(1,))
    expect("distcloud-proxmox convert dc --to dir" in said, said)
    lab.east1.run(f"{lab.east1.tree}/DEBIAN/prerm", "upgrade")
    unused = Node(lab.cluster, "north", "north1", lab.east1.site)
    unused.run(f"{unused.tree}/DEBIAN/prerm", "remove")
    unused.end()
    said = lab.east1.run("perl", "-T", "-e", "use PVE::Storage")
    expect(not said, f"each command of Proxmox VE would say: {said}")
    expect(lab.east1.command("--help").startswith("usage:"), "no help")
    for why, *arguments in (("the commands are",), ("takes DIRECTORY VMID", "move", "/"), ("unknown option", "guests", "--x"),
                            ("--storage names", "move", "/", 100), ("from 100", "move", "/", "1;", "--storage", "dc"),
                            ("not the directory", "guests", "/"), ("--to takes", "convert", "dc"),
                            ("no storage 'x'", "convert", "x", "--to", "dir")):
        lab.east1.command(*arguments, refused=why)
    for code, why, *arguments in ((0, "site-failover", "--help"), (64, "go together", "--node", "env", "--power-off", "true"),
                                  (1, "no root on a node of Proxmox VE", "--node", "env", "--output", f"{lab.cluster.root}/report")):
        said = lab.east1.run("/usr/sbin/distcloud-proxmox-test", *arguments, well=(code,))
        expect(why in "".join(said.split("\n")), f"the acceptance test with {arguments} says: {said}")


def quota(lab):
    node = lab.east1
    lab.cluster.distcloud("project", "create", "geo")
    lab.cluster.distcloud("project", "set", "geo", "--quota", "64M")
    node.add("geo", path=f"{node.datastore}/geo/pve")
    volid = node("vdisk_alloc", "geo", 110, "raw", None, 16 << 10)
    with open(node.file(volid), "r+b", buffering=0) as f:
        f.write(os.urandom(4 * MIB))
        os.fsync(f.fileno())

    def shown():
        info = node.poll()["geo"]
        return info["total"] == 64 * MIB and 4 * MIB <= info["used"] < 5 * MIB and info["avail"] == 64 * MIB - info["used"]
    wait_for("the project's space in the status", shown, 60, 0.2)
    node("vdisk_free", volid)


def conversion(lab):
    node, path = lab.east1, f"{lab.east1.datastore}/old"
    node("create", {"storage": "old", "type": "dir", "path": path, "is_mountpoint": node.datastore, "shared": 1, "format": "qcow2"})
    raw = node("vdisk_alloc", "old", 120, "raw", "vm-120-disk-0.raw", 4096)
    qcow2 = node("vdisk_alloc", "old", 120, "qcow2", "vm-120-disk-1.qcow2", 4096)
    base = node("vdisk_alloc", "old", 121, "raw", "base-121-disk-0.raw", 4096)
    overlay = "old:121/base-121-disk-0.raw/122/vm-122-disk-0.qcow2"
    content, template = Content(4 * MIB).write(node.file(raw)), Content(4 * MIB).write(node.file(base))
    os.mkdir(os.path.dirname(node.file(overlay)))
    run(["qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", "../121/base-121-disk-0.raw", node.file(overlay)])
    run(["qemu-io", "-c", "write -P 1 0 64k", node.file(qcow2)])
    node("volume_snapshot", qcow2, "before")
    inode = os.stat(node.file(raw)).st_ino

    for _ in range(2):
        node.command("convert", "old", "--to", "distcloud")
    listed = {v["volid"]: (v["format"], v["size"]) for v in lab.east2.patiently("volume_list", "old")}
    expect(listed == {v: (v.rpartition(".")[2], 4 * MIB) for v in (raw, qcow2, base, overlay)}, str(listed))
    expect(VERSION < 9 or node.poll()["old"]["format"] == [{"raw": 1, "qcow2": 1}, "qcow2"], "qcow2 is not offered")
    run(["qemu-io", "-c", "write -P 2 0 64k", node.file(qcow2)])
    node("volume_snapshot_rollback", qcow2, "before")
    run(["qemu-io", "-r", "-c", "read -P 1 0 64k", node.file(qcow2)])
    node("volume_snapshot_delete", qcow2, "before", 0)
    overlay = node("rename_volume", overlay, 123, None)
    expect(overlay == "old:121/base-121-disk-0.raw/123/vm-123-disk-0.qcow2", overlay)
    run(["qemu-img", "compare", node.file(overlay), node.file(base)])
    node.configure(123, f"scsi0: {overlay}\n", "old")
    node.configure(121, f"scsi0: {base}\ntemplate: 1\n", "old")
    for vmid in 121, 123:
        lab.west.command("move", path, vmid, "--storage", "pool", refused="backing file")
    clone = node("vdisk_clone", base, 124, None)
    node("volume_snapshot", raw, "ours")
    node.command("convert", "old", "--to", "dir", refused="cannot use the snapshot .*/ours/")
    node("volume_snapshot_delete", raw, "ours", 0)

    node.command("convert", "old", "--to", "dir")
    expect("dir: old\n" in read(f"{node.etc}/storage.cfg"), "the type has not changed")
    node("activate_volumes", [raw, clone])
    content.check(node.file(raw))
    template.check(node.file(clone))
    expect(os.stat(node.file(raw)).st_ino == inode, "the disk was copied")


def durability(lab):
    node = lab.east1
    node.add("near", **{"distcloud-durability": "local", "distcloud-lag": 500, "distcloud-takeover": 90})
    disks = [node("vdisk_alloc", "near", vmid, "raw", None, 4096) for vmid in (130, 130, 131)]
    node("activate_volumes", disks)

    def groups():
        shown = json.loads(lab.cluster.distcloud("durability", "show", "/proxmox/east/near", "--json"))["groups"]
        return {os.path.basename(g["path"]): (g["lag_ms"], g["takeover_s"]) for g in shown if g["durability"] == "local"}
    expect(groups() == {"130": (500, 90), "131": (500, 90)}, str(groups()))
    content = Content(4 * MIB).write(node.file(disks[0]))
    node("volume_snapshot", disks[0], "one")
    disks[0] = node("rename_volume", disks[0], 131, None)
    content.check(lab.east2.file(disks[0], "one"))
    node("update", {"storage": "near", "distcloud-durability": "default"})
    node("activate_volumes", disks[2:])
    expect(list(groups()) == ["130"], str(groups()))
    for volid in disks:
        node("vdisk_free", volid)
    left = tree_of(node.outside(node.directory("near") + "/images"))
    expect(not left, f"left behind: {left}")
    wait_for("the group to go", lambda: not groups(), 60)     # with the inode, which is collected later


def degraded(lab):
    """A start says so in its log, once for all disks, and asks nobody for that."""
    node, core = Node(lab.cluster, "north", "north1", lab.east1.site), lab.cluster.of("core")[2]
    node.add("one")
    volids = [node("vdisk_alloc", "one", 150, "raw", None, 4096) for _ in range(2)]

    def logged():
        node.run("rm", "-f", "/run/distcloud-proxmox/health")   # instead of waiting until it is due
        node.poll()
        node.wait_idle()
        return node.ask("activate_volumes", volids)["logged"]
    lab.cluster.wait_healthy()
    expect(logged() == [], "a healthy datastore has a warning")
    core.kill()
    said = wait_for("a warning", logged, 60, 0.5)
    expect(len(said) == 1 and f"degraded: core server {core.id} " in said[0], f"the log has {said}")
    node.run("touch", "-d", "5 minutes ago", "/run/distcloud-proxmox/health")
    expect(node.ask("activate_volumes", volids)["logged"] == [], "an old answer is told, or the start has asked for a new one")
    core.start()
    lab.cluster.wait_healthy()
    node.end()


def advice(lab):
    """A start says how a disk on the mount gets aio=threads, and keeps its other options."""
    node = Node(lab.cluster, "alone", "alone1", lab.east1.site)
    node.add("one")
    volids = [node("vdisk_alloc", "one", 151, "raw", None, 4096) for _ in range(5)]
    write(node.config_path(151), f"scsi0: {volids[0]},iothread=1,size=4M\nvirtio1: {volids[1]},aio=native,size=4M\n"
          f"scsi2: {volids[2]},aio=threads\nefidisk0: {volids[3]}\nide2: {volids[4]},media=cdrom\n\n[old]\nscsi2: {volids[2]}\n")

    def advised(worker):
        return re.findall(r"qm set .*", node.ask("activate_volumes", volids, worker=worker)["printed"])
    expect((said := advised("qmstart:151")) == [f"qm set 151 --scsi0 {volids[0]},iothread=1,size=4M,aio=threads",
                                                f"qm set 151 --virtio1 {volids[1]},size=4M,aio=threads"], f"the log has {said}")
    expect(not advised("vzdump:151") and not advised("qmstart:152"), "another task has advice")
    if VERSION >= 9:
        node("update", {"storage": "one", "distcloud-nbd": 1})
        expect(not advised("qmstart:151"), "a disk that uses NBD has advice")
    node.end()


def hung(lab):
    """The access server stands still. A node of its own has the storage, since that of a dir storage would hang."""
    node = Node(lab.cluster, "south", "south1", lab.east1.site)
    access = lab.cluster.of("access", node.site)[0]
    node.add("one")
    node.add("two")
    volid = node("vdisk_alloc", "one", 140, "raw", None, 4096)
    node.configure(140, f"scsi0: {volid}\n", "one")
    other = Node(lab.cluster, "south", "south2", node.site)
    access.signal(signal.SIGSTOP)
    try:
        stopped = time.monotonic()
        other.begin("activate_volumes", [volid], task=False, container=140)
        for n in range(100):
            began = time.monotonic()
            answer = node.ask("storage_info", task=False)
            expect([answer["result"][s]["active"] for s in ("one", "two")] == [0, 0], str(answer))
            expect("does not answer; see distcloud status" in answer["warnings"][0], str(answer))
            if n == 0:
                print(f"inactive after {time.monotonic() - began:.1f} s", flush=True)
            if n % 10 == 0:
                for call in ("volume_list", "one"), ("volume_size_info", volid, 5), ("vdisk_alloc", "one", 140, "raw", None, 4):
                    node.refuses("does not answer", *call, task=False)
        waiting = {pid: line for pid, line in node.processes().items() if pid != node.process.pid}
        expect(1 <= len(waiting) <= 1 + 4, f"these processes wait: {waiting}")    # a probe, and the slots of queries
        for pid in waiting:
            held = {os.readlink(f"/proc/{pid}/fd/{fd}") for fd in os.listdir(f"/proc/{pid}/fd")}
            expect(os.readlink(f"/proc/{node.process.pid}/fd/0") not in held, f"{pid} keeps the daemon's files open: {held}")
    finally:
        access.signal(signal.SIGCONT)
    error = other.answer()["error"]
    expect(not error or time.monotonic() - stopped >= 30, f"a container's start waits less than 30 s: {error}")
    other.wait_idle()
    other.end()
    expect(node.poll()["one"]["active"], "the storage has not returned")
    expect([v["volid"] for v in node.patiently("volume_list", "one")] == [volid], "another list")
    node.wait_idle()
    node.end()
    lab.cluster.wait_healthy()


def unmounted(lab):
    node = Node(lab.cluster, "bare", "bare1", lab.east1.site)
    node.add("one")
    write(node.config_path(150), "scsi0: one:150/vm-150-disk-0.raw\n")
    node.run("umount", "-l", node.datastore)
    answer = node.ask("storage_info", task=False)
    expect(not answer["result"]["one"]["active"] and "not on a mounted datastore" in answer["warnings"][0], str(answer))
    node.refuses("not on a mounted datastore", "vdisk_alloc", "one", 150, "raw", None, 4096)
    node.refuses("no datastore is mounted", "create", {"storage": "two", "type": "distcloud"})
    expect(os.listdir(node.datastore) == [], "something was written to the local disk")
    node.end()
