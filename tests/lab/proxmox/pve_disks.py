"""Parts of proxmox.py: the calls behind the buttons for disks. One node writes, and another site compares."""

import os
import time

from lab.monitoring.watching import expect
from lab.proxmox.pve_nodes import IS_REAL, Content, read, tree_of, write
from lab.snapshots.images import is_not_yet
from cluster import run, wait_for

MIB = 1 << 20


def new_disk(node, storage, vmid, name=None, mib=4):
    volid = node("vdisk_alloc", storage, vmid, None, name, mib << 10)
    node("activate_volumes", [volid])
    return volid, Content(mib * MIB).write(node.file(volid))


def nothing_is_left(node, storage, *vmids):
    node.wait_idle()
    left = [p for p in tree_of(node.outside(node.directory(storage))) if any(str(vmid) in p for vmid in vmids)]
    expect(not left, f"left behind: {left}")


def roll_back(node, volids, snapshot):
    with node.task():
        for volid in volids:
            node("volume_rollback_is_possible", volid, snapshot, [])
        for volid in volids:
            node("volume_snapshot_rollback", volid, snapshot)


def snapshots(lab):
    node, other = lab.east1, lab.east2
    disks = dict(new_disk(node, "dc", 200) for _ in range(2))
    expect(list(disks) == [f"dc:200/vm-200-disk-{n}.raw" for n in (0, 1)], str(list(disks)))
    first = next(iter(disks))
    taken = {}
    with open(node.file(first), "r+b"):     # the guest runs
        state, memory = new_disk(node, "dc", 200, "vm-200-state-two.raw")
        for name in "one", "two", "three":
            for volid, content in disks.items():
                expect(node("volume_has_feature", "snapshot", volid, None, 1), "no snapshots")
                node("volume_snapshot", volid, name)
                taken[volid, name] = content.copy()
                content.write(node.file(volid))
        node.refuses("snapshot one .* that name exists", "volume_snapshot", first, "one")
    node("volume_resize", first, 6 * MIB, 0)
    expect(other.patiently("volume_size_info", first, 5) == 6 * MIB, "it has not grown")
    for (volid, name), content in taken.items():
        other("activate_volumes", [volid], name)
        content.check(other.file(volid, name))

    node.refuses("has no snapshot 'four'", "volume_rollback_is_possible", first, "four", [])
    for name, where in ("one", node), ("three", other), ("two", node):
        roll_back(where, disks, name)
        for volid in disks:
            taken[volid, name].check(other.file(volid))
            taken[volid, name].copy().write(where.file(volid))
    memory.check(other.file(state))
    for _ in range(2):
        node("volume_snapshot_delete", first, "two", 0)
    node.refuses("does not exist", "activate_volumes", [first], "two")
    listed = [v["volid"] for v in other.patiently("volume_list", "dc") if int(v["vmid"]) == 200]
    expect(sorted(listed) == [*disks, state], str(listed))

    new_disk(node, "dc", 201)
    expect(node("volume_has_feature", "rename", first), "it cannot be reassigned")
    node.refuses("exists already", "rename_volume", first, 201, "vm-201-disk-0.raw")
    reassigned = node("rename_volume", first, 201, None)
    expect(reassigned == "dc:201/vm-201-disk-1.raw", reassigned)
    roll_back(other, [reassigned], "three")
    taken[first, "three"].check(node.file(reassigned))
    node.configure(201, f"scsi0: {reassigned}\n", "dc")
    for volid in reassigned, "dc:201/vm-201-disk-0.raw", state, list(disks)[1]:
        other("vdisk_free", volid)
    os.unlink(node.config_path(201))
    nothing_is_left(node, "dc", 200, 201)


def tpm(lab):
    """Each start of a guest whose TPM has no state yet deletes that file, and makes a smaller one."""
    node, other = lab.east1, lab.east2
    volid = node("vdisk_alloc", "dc", 202, None, None, 4 << 10)
    taken = {"blank": bytes(4 * MIB).decode()}
    node("volume_snapshot", volid, "blank")
    for name in "first", "second":
        os.unlink(node.file(volid))
        write(node.file(volid), taken.setdefault(name, name * 1000))
        node("volume_snapshot", volid, name)
        roll_back(node, [volid], "blank")
    for name in "first", "blank", "second":
        roll_back(other, [volid], name)
        expect(read(node.file(volid)) == taken[name], f"the state is not that of {name}")
    node("volume_snapshot_delete", volid, "first", 0)
    node("vdisk_free", volid)
    nothing_is_left(node, "dc", 202)


def odd_sizes(lab):
    """An imported disk has any number of sectors, and QEMU starts only with whole pages."""
    node = lab.east1
    volid = node("vdisk_alloc", "dc", 204, None, None, 4097)
    expect((size := os.path.getsize(node.file(volid))) == 4 * MIB + 4096, f"the new disk has {size} bytes")
    node("volume_resize", volid, 5 * MIB + 1024, 0)
    expect((size := os.path.getsize(node.file(volid))) == 5 * MIB + 4096, f"the enlarged disk has {size} bytes")
    node("vdisk_free", volid)


def destroyed(lab):
    """A guest that was once rolled back is destroyed, and comes back as the how-to says."""
    node, other, distcloud = lab.east1, lab.east2, lab.cluster.distcloud
    top = node.outside(node.directory("dc"))
    distcloud("policy", "set", "--trash", "7d")
    volid, content = new_disk(node, "dc", 203)
    node("volume_snapshot", volid, "one")
    taken = content.copy()
    roll_back(node, [volid], "one")
    content.write(node.file(volid))
    node.configure(203, f"scsi0: {volid}\n", "dc")
    for name in "fleece-0", "state-suspend-2031-05-06":     # these must not come back
        node("vdisk_free", node("vdisk_alloc", "dc", 203, "raw", f"vm-203-{name}.raw", 1024))
    node("vdisk_free", volid)
    os.unlink(node.config_path(203))
    nothing_is_left(node, "dc", 203)

    for path in "images/203", "guests/203.json":
        distcloud("trash", "restore", f"{top}/{path}")
    expect([name for name in os.listdir(f"{top}/images/203") if name[0] != "."] == [os.path.basename(volid)],
           f"the trash has given back {tree_of(f'{top}/images/203')}")
    config = run(["perl", "-MJSON::PP", "-0777", "-ne", "print JSON::PP->new->decode($_)->{config}", f"{top}/guests/203.json"])
    expect(config == f"scsi0: {volid}\n", config)
    node.configure(203, config, "dc")
    other("activate_volumes", [volid])
    content.check(other.file(volid))
    roll_back(other, [volid], "one")
    taken.check(node.file(volid))
    distcloud("policy", "set", "--trash", "off", "--yes")
    node("vdisk_free", volid)
    os.unlink(node.config_path(203))
    nothing_is_left(node, "dc", 203)


def interrupted_rollback(lab):
    node = lab.east1
    volid, content = new_disk(node, "dc", 205)
    node("volume_snapshot", volid, "one")

    def killed():
        said = node.run("strace", "-f", "-o", "/dev/null", "-e", "trace=ftruncate", "-e", "inject=ftruncate:signal=KILL",
                        "distcloud", "snapshot", "rollback", "--yes", node("path", volid), "one", well=(-9, 137, 2))
        expect("distcloud: " not in said or is_not_yet(said), said)
        return "distcloud: " not in said
    for repeated in True, False:
        content.copy().write(node.file(volid))
        wait_for("the rollback to be killed", killed, 60, 0.5)
        node.refuses("rollback was interrupted", "activate_volumes", [volid])
        node.refuses("cannot rename", "rename_volume", volid, 206, None)
        if repeated:
            roll_back(lab.east2, [volid], "one")
            content.check(node.file(volid))
    other, _ = new_disk(node, "dc", 205)
    expect(other != volid, "the hidden disk's name is used again")
    node.ask("vdisk_free", volid)
    node("vdisk_free", other)
    nothing_is_left(node, "dc", 205, 206)


def templates(lab):
    node, other = lab.east1, lab.east2
    volid, content = new_disk(node, "dc", 210)
    node("volume_resize", volid, 4 * MIB, 1)
    expect(node("volume_has_feature", "template", volid) and not node("volume_has_feature", "clone", volid), "features")
    base = node("vdisk_create_base", volid)
    expect(base == "dc:210/base-210-disk-0.raw" and os.stat(node.file(base)).st_mode & 0o777 == 0o444, base)
    clones = {}
    for vmid, where in (211, node), (212, other):
        expect(where("volume_has_feature", "clone", base, None, 0, {"valid_target_formats": ["raw", "subvol"]}), "no clones")
        where("activate_volumes", [base])
        clone = where("vdisk_clone", base, vmid, None)
        expect(clone == f"dc:{vmid}/vm-{vmid}-disk-0.raw" and os.stat(where.file(clone)).st_mode & 0o777 == 0o640, clone)
        clones[clone] = content.copy().write(where.file(clone))
    content.check(other.file(base))
    node("vdisk_free", base)
    nothing_is_left(node, "dc", 210)

    first = next(iter(clones))
    node("volume_snapshot", first, "then")
    clones[node("vdisk_clone", first, 213, "then")] = then = clones[first].copy()
    clones[first].write(node.file(first))
    expect(node("volume_has_feature", "copy", first, "then"), "no full clone of a snapshot")
    full = node("vdisk_alloc", "dc", 214, "raw", None, node("volume_size_info", first, 10) >> 10)
    node("activate_volumes", [first], "then")
    run(["qemu-img", "convert", "-n", "-f", "raw", "-O", "raw", node.file(first, "then"), node.file(full)])
    clones[full] = then
    for volid, content in clones.items():
        content.check(other.file(volid))
        node("vdisk_free", volid)

    huge = node("vdisk_create_base", node("vdisk_alloc", "dc", 215, "raw", None, 1 << 30))
    began = time.monotonic()
    clone = node("vdisk_clone", huge, 216, None)
    node("volume_snapshot", clone, "large")
    print(f"a clone and a snapshot of 1 TiB in {time.monotonic() - began:.1f} s", flush=True)
    expect(node("volume_size_info", clone) == 1 << 40 and os.stat(node.file(clone)).st_size == 1 << 40, "another size")
    for volid in huge, clone:
        node("vdisk_free", volid)
    nothing_is_left(node, "dc", *range(211, 217))


def other_storages(lab):
    """A disk moves in from a qcow2 image on the node's own disk, and out again. A backup reads it the same way."""
    node, local = lab.east1, f"{lab.cluster.root}/local"
    write(f"{local}.raw", "\0" * 4 * MIB)
    content = Content(4 * MIB).write(f"{local}.raw")
    run(["qemu-img", "convert", "-O", "qcow2", f"{local}.raw", f"{local}.qcow2"])
    volid = node("vdisk_alloc", "dc", 220, "raw", None, 4096)
    node("activate_volumes", [volid])
    expect(node("volume_has_feature", "sparseinit", volid), "zeros would be written")
    node.run("qemu-img", "convert", "-n", "--target-is-zero", "-O", "raw", f"{local}.qcow2", node("path", volid))
    content.write(lab.east2.file(volid))
    expect(node("volume_has_feature", "copy", volid), "it cannot be moved")
    node.run("qemu-img", "convert", "-f", "raw", "-O", "raw", node("path", volid), f"{local}.raw")
    node("vdisk_free", volid)
    content.check(f"{local}.raw")
    nothing_is_left(node, "dc", 220)


def other_content(lab):
    """Backups and ISO images are the directory storage's business, which the stand-in does not have."""
    if not IS_REAL:
        return
    node, name = lab.east1, "vzdump-qemu-225-2026_01_02-03_04_05.vma.zst"
    directory = node.outside(node.add("all", **{"content": "images,iso,backup", "max-protected-backups": 5}))
    write(f"{directory}/dump/{name}", "backup")
    write(f"{directory}/template/iso/debian.iso", "iso")
    backup, iso = f"all:backup/{name}", "all:iso/debian.iso"
    node.patiently("update_volume_attribute", backup, "notes", "caf\u00e9")
    node.patiently("update_volume_attribute", backup, "protected", 1)
    listed = [(v["volid"], v.get("notes"), v["size"]) for v in lab.east2.patiently("volume_list", "all")]
    expect(listed == [(backup, "caf\u00e9", 6), (iso, None, 3)], str(listed))
    node.refuses("protected", "vdisk_free", backup)
    node("activate_volumes", [iso])
    expect(not node("volume_has_feature", "snapshot", iso), "an ISO image has snapshots")
    node("vdisk_free", iso)
    expect(not os.path.exists(f"{directory}/template/iso/debian.iso"), "it stays")


def mount_container(node, volid, at, snapshot=None):
    """The loop device is set up for writing, also for a snapshot, and goes away with the mount."""
    node("activate_volumes", [volid], snapshot)
    os.makedirs(at, exist_ok=True)
    device = node.run("losetup", "--show", "-f", node("map_volume", volid, snapshot)).split()[-1]
    try:
        run(["mount", "-o", "ro,noload" if snapshot else "rw", device, at])
    finally:
        run(["losetup", "-d", device])


def container(lab):
    """It runs, is backed up from a snapshot, is stopped and rolled back, and starts on another node."""
    node, root, backup = lab.east1, f"{lab.cluster.root}/rootfs", f"{lab.cluster.root}/backup"
    volid = node("vdisk_alloc", "dc", 230, "raw", None, 16 << 10)
    node("activate_volumes", [volid])
    node.run("mkfs.ext4", "-q", node("map_volume", volid))
    node.configure(230, f"hostname: web\nrootfs: {volid},size=16M\n", "dc", "lxc")
    mount_container(node, volid, root)
    write(f"{root}/file", "old")
    expect(node("volume_snapshot_needs_fsfreeze", volid), "its journal would be needed")
    run(["fsfreeze", "--freeze", root])
    try:
        node("volume_snapshot", volid, "vzdump")
    finally:
        run(["fsfreeze", "--unfreeze", root])
    write(f"{root}/file", "new")
    run(["sync", "-f", root])
    mount_container(node, volid, backup, "vzdump")
    expect(read(f"{backup}/file") == "old", "the backup has other content")
    run(["umount", backup])
    lab.west.command("move", node.directory("dc"), 230, "--storage", "pool", refused="vm-230-disk-0.raw.* open")
    run(["umount", root])
    roll_back(node, [volid], "vzdump")
    node("volume_snapshot_delete", volid, "vzdump")
    mount_container(lab.east2, volid, root)
    expect(read(f"{root}/file") == "old", "the rollback has left other content")
    run(["umount", root])

    lab.west.command("move", node.directory("dc"), 230, "--storage", "pool")
    moved = "pool:230/vm-230-disk-0.raw"
    expect(read(lab.west.config_path(230, "lxc")) == f"hostname: web\nrootfs: {moved},size=16M\n", "another configuration")
    mount_container(lab.west, moved, root)
    expect(read(f"{root}/file") == "old", "the moved container has other content")
    run(["umount", root])


def odd_names(lab):
    """A shell would change these names."""
    node = lab.east1
    volid, content = new_disk(node, "dc", 240, "vm-240-$HOME;'a'\"b\"`c`*&|>x.raw")
    node("volume_snapshot", volid, "a-b_C")
    for name in "../up", "--yes", "a b", "$(true)", "a\n":
        node.refuses("cannot be the name of a snapshot", "volume_snapshot", volid, name)
    content.copy().write(node.file(volid))
    roll_back(node, [volid], "a-b_C")
    expect(volid in [v["volid"] for v in node.patiently("volume_list", "dc")], "it is not listed")
    base = node("vdisk_create_base", volid)
    content.check(node.file(base, "a-b_C"))
    clone = node("vdisk_clone", base, 241, None)
    content.check(lab.east2.file(clone))
    for volid in base, clone:
        node("vdisk_free", volid)
    nothing_is_left(node, "dc", 240, 241)


def wide_names(lab):
    """Proxmox VE passes a name as characters, and a listing has it as bytes. The last byte of à is a space in Latin-1."""
    node = lab.east1
    volid, content = new_disk(node, "dc", 242, "vm-242-広島-à.raw")
    expect(any(v["volid"].startswith("dc:242/") for v in node.patiently("volume_list", "dc")), "it is not listed")
    node("volume_snapshot", volid, "one")
    base = node("vdisk_create_base", volid)
    content.check(node.file(base, "one"))
    overlay = node("vdisk_alloc", "dc", 243, "qcow2", None, 4 << 10)
    run(["qemu-img", "rebase", "-u", "-F", "raw", "-b", "../" + base.removeprefix("dc:"), node.file(overlay)])
    node("activate_volumes", [overlay])
    note = os.getxattr(node.file(overlay), "user.distcloud.image")
    expect(note == f"{4 * MIB} ../242/base-242-広島-à.raw".encode(), f"the overlay's note is {note}")
    node.refuses("linked clones|has the template as its backing file", "vdisk_free", base)
    for volid in overlay, base:
        node("vdisk_free", volid)
    nothing_is_left(node, "dc", 242, 243)
