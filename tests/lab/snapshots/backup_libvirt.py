#!/usr/bin/env python3
"""A backup and `image list` name the parts of a guest of libvirt that are not in its directory, and still succeed.

usage: backup_libvirt.py BINDIR DIRECTORY
"""

import json
import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.snapshots.backing_up import backup, new_target
from lab.snapshots.images import MIB, Image
from cluster import Cluster, main_guard, wait_for
from drill.guard import expect

FLASH = "<loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader>"
ROM = "<loader type='rom' format='raw'>/usr/share/OVMF/OVMF.qemuvars.fd</loader>"
ON_HOST = "which its host keeps outside the datastore"
OUTSIDE = "which is outside the datastore"


def disk(source, kind="file", device="disk", more=""):
    return f"<disk type='{kind}' device='{device}'>\n  <source {source}/>\n  <target dev='vdb' bus='virtio'/>{more}\n</disk>\n"


def tpm(backend):
    return f"<tpm model='tpm-crb'>\n  {backend}\n</tpm>\n"


def emulator(source):
    return tpm(f"<backend type='emulator' version='2.0'><source {source}/></backend>")


OWN = disk("file='DIR/disk.raw'")
GUESTS = {      # name: (<os>, devices, what it lacks)
    "bios": ("<os><type>hvm</type></os>", OWN + disk("file='/srv/debian.iso'", device="cdrom") + disk("file='/srv/seed'", more="<readonly/>"), []),
    "whole": (f"<os firmware='efi'>{FLASH}<nvram template='/usr/share/VARS.fd'>DIR/VARS.fd</nvram></os>",
              OWN + emulator("type='dir' path='DIR'") + disk("pool='whole' volume='disk.raw'", "volume") +
              disk("protocol='nbd' name='vm/whole/disk.raw'", "network"), []),
    "stateless": ("<os firmware='efi'><loader stateless='yes'/></os>", OWN + emulator("type='file' path='DIR/VARS.fd'"), []),
    "other-mount": (f"<os>{FLASH}<nvram>/mnt/vm/other-mount/VARS.fd</nvram></os>", disk("file='/mnt/vm/other-mount/disk.raw'"), []),
    "windows": (f"<os>{FLASH}<nvram>/var/lib/libvirt/qemu/nvram/a&amp;b_VARS.fd</nvram></os>", OWN + tpm("<backend type='emulator' version='2.0'/>"),
                [f"its UEFI variables in /var/lib/libvirt/qemu/nvram/a&b_VARS.fd, {OUTSIDE}", f"its TPM state, {ON_HOST}"]),
    "varstore": (f"<os firmware='efi'>{ROM}<varstore template='/usr/share/vars.json' path='/var/lib/libvirt/qemu/varstore/a.json'/></os>", OWN,
                 [f"its UEFI variables in /var/lib/libvirt/qemu/varstore/a.json, {OUTSIDE}"]),
    "own-varstore": ("<os firmware='efi'><varstore path='DIR/VARS.fd'/></os>", OWN, []),
    "never-started": ("<os firmware='efi'><type>hvm</type></os>", OWN, [f"its UEFI variables, {ON_HOST}"]),
    "beside": (f"<os>{FLASH}<nvram type='file'>\n<source file='TOP/nvram/VARS.fd'/>\n</nvram></os>", OWN + emulator("type='dir' path='/srv/tpm'"),
               ["its UEFI variables in TOP/nvram/VARS.fd, which is outside its directory", f"its TPM state in /srv/tpm, {OUTSIDE}"]),
    "disks": ("", OWN + disk("file='/srv/disks/disk.raw'") + disk("dev='/dev/vg/data'", "block", "lun") + disk("pool='default' volume='b.qcow2'", "volume") +
              disk("protocol='rbd' name='pool/image'", "network") + disk("type='pci' namespace='1'", "nvme"),
              [f"the disk {name}, {OUTSIDE}" for name in ("/srv/disks/disk.raw", "/dev/vg/data", "default/b.qcow2", "rbd:pool/image", "vdb")]),
    "namesake": ("", OWN + disk("pool='default' volume='disk.raw'", "volume") + disk("protocol='nbd'", "network"),
                 ["the disk default/disk.raw, unless that pool is its directory: name it by its path", f"the disk vdb, {OUTSIDE}"]),
    "left-behind": ("", disk("file='/var/lib/libvirt/images/disk.raw'"), [f"the disk /var/lib/libvirt/images/disk.raw, {OUTSIDE}"]),
    "copy": ("<os firmware='efi'></os>", disk("file='TOP/original/copy/disk.raw'") + disk("dev='/dev/vg/data'", "block"), []),
    "many": ("", OWN + "".join(disk(f"file='/{'x' * 200}/{n}'") for n in range(20)), [f"the disk /{'x' * 200}/{n}, {OUTSIDE}" for n in range(20)]),
}


def define(top, name, system, devices):
    text = f"<domain type='kvm'>\n<name>{name}</name>\n{system}\n<devices>\n{devices}</devices>\n</domain>\n"
    with open(f"{top}/vm/{name}/guest.xml", "w") as f:
        f.write(text.replace("DIR", f"{top}/vm/{name}").replace("TOP", top))


def listed(cluster, name):
    return json.loads(cluster.distcloud("--json", "image", "list", f"/vm/{name}"))["images"][0]["backup"]


def test(cluster):
    cluster.start()
    top, target = cluster.mount(cluster.sites[0]), new_target(cluster, "target")
    for name, (system, devices, _) in GUESTS.items():
        Image(cluster, f"/vm/{name}/disk.raw", MIB, 1), Image(cluster, f"/vm/{name}/VARS.fd", 512)
        define(top, name, system, devices)
    rows = {row["guest"]: row for row in backup(cluster, "run", f"{top}/vm", "--each", "--to", target, says="it lacks its TPM state")}
    for name, (_, _, lacks) in GUESTS.items():
        lacks = [text.replace("TOP", top) for text in lacks]
        expect(f"{name} lacks {lacks}: {rows[name]}", (rows[name]["state"], rows[name]["lacks"]) == ("saved", lacks))
        told = wait_for(f"the leader to know the backup of {name}", lambda: (b := listed(cluster, name))["state"] in ("fresh", "incomplete") and b)
        wanted = lacks[:max(len(told.get("lacks", [])), 5) - 1] + ["more, which backup list names"] if name == "many" else lacks
        expect(f"image list says that of {name}: {told}", (told["state"] == "incomplete", told.get("lacks", [])) == (bool(lacks), wanted))
    said = cluster.distcloud("image", "list", "--no-backup")
    expect(f"once for each guest: {said}", said.count(f"\nincomplete: the backup of /vm/windows lacks its TPM state, {ON_HOST}\n") == 1)
    backup(cluster, "restore", target, "windows", "--to", f"{cluster.root}/windows", says="it lacks its UEFI variables")

    define(top, "windows", *GUESTS["stateless"][:2])
    backup(cluster, "run", f"{top}/vm/windows", "--to", target)
    wait_for("the remedy to end that", lambda: "incomplete" not in cluster.distcloud("image", "list", "/vm/windows"))


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(*sys.argv[1:3], sites=1, cores=1, options={"core": {"capacity": "256MiB", "journal": "8MiB"}})))
