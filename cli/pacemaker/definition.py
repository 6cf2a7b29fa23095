"""A libvirt guest's XML, and whether the datastore can fence all that the guest writes to (trap H4)."""

import os
import re
from collections.abc import Iterator
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

NBD_EXPORT = re.compile(r"(?:ro:)?(?:raw|qcow2):(/.*)")
NBD_SOCKET = re.compile(r".*/image-[0-9a-f]{24}")
UNFENCED = {
    "devices/hostdev": "a device of the host is passed through",
    "devices/interface[@type='hostdev']": "a network card of the host is passed through",
    "devices/filesystem": "it shares a directory with the host",
    "devices/shmem": "it shares memory with the host",
    "devices/memory/source/path": "it has persistent memory on the host",
    "devices/tpm": "the state of its TPM is on the host",
    "os/loader[@type='pflash'][@readonly='no']": "its firmware is writable",
    "devices/disk/transient": "a disk is transient, so its overlay would be left behind",
    "{*}commandline": "it has arguments for QEMU, which may name any disk",
}


class Refusal(Exception):
    """Its text is for the administrator."""


def mounts() -> dict[str, bool]:
    """Each mount point, and whether it is a datastore's, as in common/config/mount_type.h."""
    with open("/proc/self/mounts", errors="surrogateescape") as f:
        return {re.sub(r"\\(\d{3})", lambda code: chr(int(code[1], 8)), point):
                kind == "fuse.distcloud" or (kind == "fuse.glusterfs" and source.startswith("distcloud@"))
                for source, point, kind, *_ in map(str.split, f)}


def is_on_datastore(path: str) -> bool:
    points, path = mounts(), os.path.realpath(path)
    while path not in points and path != "/":
        path = os.path.dirname(path)
    return points.get(path, False)


def path_of(source: Element) -> str | None:
    """None if it is neither a file nor an export of an access server."""
    export, host = NBD_EXPORT.fullmatch(source.get("name", "")), source.find("host")
    if source.get("protocol") == "nbd" and export and host is not None and NBD_SOCKET.fullmatch(host.get("socket", "")):
        for point, ours in mounts().items():
            if ours:
                return point + export[1]
        raise Refusal("this host has not mounted the datastore: see systemctl status distcloud@access")
    return source.get("file")


def sources(disk: Element) -> list[Element]:
    """Its image, and then the backing files. An empty drive has none."""
    return [source for source in disk.iter("source") if source.attrib.keys() - {"index", "startupPolicy"}]


def disk_objections(disk: Element) -> Iterator[str]:
    name = "disk " + "".join(target.get("dev", "") for target in disk.findall("target"))
    for path in map(path_of, sources(disk)):
        if not path:
            yield f"{name} has the type '{disk.get('type')}': name a file on the mount, or use distcloud nbd xml"
        elif not is_on_datastore(path):
            yield f"{name}: {path} is not on a mount of the datastore (NFS does not count): move it there, or detach it"
    if disk.find("readonly") is not None or not sources(disk):
        return
    if disk.find("shareable") is not None:
        yield f"{name} is shareable, so no lock keeps a second writer out: remove <shareable/>"
    if disk.find("driver[@error_policy='stop']") is None:
        yield f"libvirt would not report the loss of {name}: add error_policy='stop' to its <driver>"


class Definition:
    def __init__(self, text: str):
        try:
            self.text, self.root = text, ElementTree.fromstring(text)
        except ElementTree.ParseError as e:
            raise Refusal(f"the guest's definition is not XML: {e}") from None
        self.name, self.disks = self.root.findtext("name"), self.root.findall("devices/disk")

    def writable_images(self) -> list[str]:
        """Their paths on the mount, also if the guest reaches them by NBD."""
        return [path_of(source) or "" for disk in self.disks if disk.find("readonly") is None
                for source in sources(disk)[:1]]

    def layered_images(self) -> list[tuple[str, str]]:
        """The path and format of each image whose header can name further files."""
        return [(path_of(source) or "", driver.attrib["type"]) for disk in self.disks for source in sources(disk)[:1]
                for driver in disk.findall("driver[@type]") if driver.get("type") != "raw"]

    def objections(self) -> Iterator[str]:
        for disk in self.disks:
            yield from disk_objections(disk)
        if not self.writable_images():
            yield "it has no writable disk, so no lock shows where it runs: give it one"
        for nvram in self.root.findall("os/nvram"):
            path = next(map(path_of, sources(nvram)), nvram.text)
            if not path or not is_on_datastore(path):
                yield "its UEFI variables are not on the datastore: move the file of <nvram> beside its disks"
        yield from (f"{why}: remove that" for where, why in UNFENCED.items() if self.root.find(where) is not None)

    def check(self, state: str = "") -> None:
        if objections := list(self.objections()):
            raise Refusal("\n  ".join([f"the datastore cannot fence {self.name}{state}:", *objections]))
