"""What the clusters have before the test. Nothing here changes anything."""

import re
import shlex
from collections.abc import Iterator

from acceptance.nodes import Cluster, Failure, Node, expect

# Destroying a guest would remove its number from these, and a new one would inherit what they say.
SETTINGS = ["user.cfg", "jobs.cfg", "vzdump.cron", "replication.cfg", "ha/resources.cfg", "ha/rules.cfg"]
EVERYWHERE = {"distcloud-proxmox": "command -v distcloud-proxmox", "curl": "command -v curl", "socat": "command -v socat"}
TO_BUILD = {"busybox": "command -v busybox", "cpio": "command -v cpio", "grub-pc-bin": "ls /usr/lib/grub/i386-pc/boot.img",
            "grub-common": "command -v grub-mkimage", "proxmox-default-kernel": "ls /boot/vmlinuz-*"}


def check_packages(node: Node, packages: dict[str, str]) -> None:
    lacking = node.shell("\n".join(f"{test} >/dev/null 2>&1 || echo {name}" for name, test in packages.items())).split()
    expect(not lacking, f"{node.name} lacks packages: run apt install {' '.join(lacking)}")


def versions(node: Node) -> list[str]:
    packages = "pve-manager qemu-server pve-container libpve-storage-perl pve-qemu-kvm distcloud distcloud-proxmox"
    listed = node.shell(f"pveversion; kvm --version | head -n 1; dpkg-query -W {packages} 2>/dev/null || true")
    return [" ".join(line.split()) for line in listed.splitlines() if len(line.split()) > 1]


def major_version(node: Node) -> int:
    return int(node.get("/version")["version"].partition(".")[0])


def guests(cluster: Cluster) -> set[int]:
    return {int(guest["vmid"]) for guest in cluster.first.get("/cluster/resources", "--type", "vm")}


def owners_of_volumes(cluster: Cluster) -> Iterator[int]:
    """Of disks and backups, also on nodes that the test does not use."""
    shared: set[str] = set()
    for node in cluster.members:
        try:
            for storage in cluster.first.get(f"/nodes/{node}/storage", "--enabled", 1):
                if not storage["enabled"]:   # --enabled also lists those that are only for other nodes
                    continue
                if storage["storage"] in shared or not re.search("images|rootdir|backup", storage["content"]):
                    continue
                content = cluster.first.get(f"/nodes/{node}/storage/{storage['storage']}/content")
                yield from (int(volume["vmid"]) for volume in content if volume.get("vmid"))
                if storage.get("shared"):
                    shared.add(storage["storage"])
        except Failure as e:
            raise Failure(f"cannot tell which guest numbers have volumes, so all nodes and enabled storages must "
                          f"answer: {e}") from None


def trashed(node: Node, *path: str) -> list[str]:
    return [entry["path"] for entry in node.distcloud("trash", "list", *path)["entries"]]


def used_numbers(cluster: Cluster) -> set[int]:
    """Errs on the safe side: in settings and the trash every number counts."""
    settings = shlex.join(f"/etc/pve/{name}" for name in SETTINGS)
    text = cluster.first.shell(f"cat {settings} 2>/dev/null; ls /etc/pve/firewall 2>/dev/null; true")
    named = {int(number) for number in re.findall(r"[0-9]{3,9}", " ".join([text, *trashed(cluster.first)]))}
    return guests(cluster) | set(owners_of_volumes(cluster)) | named
