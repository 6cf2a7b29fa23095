"""A part of proxmox.py: a guest comes back from a backup, by the commands of the manual."""

import os
import re
import shutil

from lab import folders
from lab.monitoring.watching import expect
from lab.proxmox.pve_nodes import read, write
from lab.proxmox.pve_sites import add_guests, two_clusters


def restored(lab):
    page = read(f"{folders.SOURCE}/docs/how-to/back-up-a-guest.md")
    steps = re.findall(r"^\d[.] `(.*)`$", page.partition("\nA guest of Proxmox VE")[2].partition("\n## ")[0], re.M)
    accent = "#café\n".encode().decode("latin-1")
    rules = {100: f"[OPTIONS]\nenable: 1\n[RULES]\nIN SSH(ACCEPT) {accent}", 101: ""}
    with two_clusters(lab, "restore") as (node, _):
        images, target = f"{node.directory('dc')}/images", f"{lab.cluster.root}/restore-target"
        write(f"{node.etc}/firewall/100.fw", rules[100])
        write(f"{node.etc}/ha/resources.cfg", "vm: 100\n")
        contents = add_guests(node, dict.fromkeys(rules, accent))
        os.mkdir(target, 0o700)
        said = node.run("distcloud", "backup", "run", images, "--each", "--to", target)
        expect("incomplete" not in said, said)
        shutil.rmtree(f"{node.etc}/firewall")
        os.symlink(f"nodes/{node.name}/qemu-server", f"{node.etc}/qemu-server")
        for vmid, content in contents.items():
            config, volid = read(node.config_path(vmid)), f"dc:{vmid}/vm-{vmid}-disk-0.raw"
            node("vdisk_free", volid)
            os.unlink(node.config_path(vmid))
            node.run("distcloud", "backup", "restore", target, vmid, "--to", f"{images}/{vmid}")
            node.run("sh", "-ec", "\n".join([f"cd {images}/{vmid}", *(step.replace("100", str(vmid)) for step in steps)]))
            expect(read(node.config_path(vmid)) == config, f"the configuration is {read(node.config_path(vmid))!r}")
            expect((found := read(f"{node.etc}/firewall/{vmid}.fw")) == rules[vmid], f"the rules are {found!r}")
            expect(not os.path.exists(node.outside(f"{images}/{vmid}/{vmid}.json")), "the saved configuration stays among the disks")
            node.run("qm", "start", vmid)
            content.check(node.file(volid))
