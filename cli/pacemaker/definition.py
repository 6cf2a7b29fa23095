"""A libvirt guest's XML, and whether the datastore can fence all that the guest writes to (trap H4)."""

import os
import re
from collections.abc import Iterator
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

NBD_EXPORT = re.compile(r"(?:ro:)?(?:raw|qcow2):(/.*)")
NBD_SOCKET = re.compile(r".*/image-[0-9a-f]{24}")
UNSHARED = "fuse.distcloud"     # libvirt does not know this type of mount as shared storage
UNIT_SHIFTS = {"b": 0, "k": 10, "m": 20, "g": 30, "t": 40}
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


def mounts() -> dict[str, str | None]:
    """Each mount point, with its type if it is a datastore's, as in common/config/mount_type.h."""
    with open("/proc/self/mounts", errors="surrogateescape") as f:
        return {re.sub(r"\\(\d{3})", lambda code: chr(int(code[1], 8)), point):
                kind if kind == UNSHARED or (kind == "fuse.glusterfs" and source.startswith("distcloud@")) else None
                for source, point, kind, *_ in map(str.split, f)}


def mount_type(path: str, follow_links: bool) -> str | None:
    """None if it is not on a datastore. Links outside of one are always followed."""
    points, place = mounts(), os.path.realpath(path) if follow_links else os.path.abspath(path)
    while place not in points and place != os.path.dirname(place):
        place = os.path.dirname(place)
    return points.get(place) or (None if follow_links else mount_type(path, True))


def is_on_datastore(path: str, follow_links: bool = True) -> bool:
    return mount_type(path, follow_links) is not None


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


def disk_objections(disk: Element, follow_links: bool) -> Iterator[str]:
    name = "disk " + "".join(target.get("dev", "") for target in disk.findall("target"))
    for path in map(path_of, sources(disk)):
        if not path:
            yield f"{name} has the type '{disk.get('type')}': name a file on the mount, or use distcloud nbd xml"
        elif not is_on_datastore(path, follow_links):
            yield f"{name}: {path} is not on a mount of the datastore (NFS does not count): move it there, or detach it"
    if disk.find("readonly") is not None or not sources(disk):
        return
    if disk.find("shareable") is not None:
        yield f"{name} is shareable, so no lock keeps a second writer out: remove <shareable/>"
    if disk.find("driver[@error_policy='stop']") is None:
        yield f"libvirt would not report the loss of {name}: add error_policy='stop' to its <driver>"


class Definition:
    follows_links = True    # which looks at the images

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
            yield from disk_objections(disk, self.follows_links)
        if not self.writable_images():
            yield "it has no writable disk, so no lock shows where it runs: give it one"
        for nvram in self.root.findall("os/nvram"):
            path = next(map(path_of, sources(nvram)), nvram.text)
            if not path or not is_on_datastore(path, self.follows_links):
                yield "its UEFI variables are not on the datastore: move the file of <nvram> beside its disks"
        yield from (f"{why}: remove that" for where, why in UNFENCED.items() if self.root.find(where) is not None)

    def risks(self) -> Iterator[str]:
        """Unlike objections, these prevent no start: 0.5.0 has protected such guests."""
        stores = self.root.findall("os/varstore")
        # libvirt 9.0 adds <nvram> only when the guest starts.
        is_uefi = any(self.root.find(where) is not None for where in ("os[@firmware='efi']", "os/loader[@type='pflash']"))
        is_settled = any(self.root.find(f"os/{where}") is not None
                         for where in ("nvram", "varstore", "loader[@stateless='yes']", "loader[@type='rom']"))
        if (is_uefi and not is_settled) or not all(is_on_datastore(store.get("path", "/"), self.follows_links) for store in stores):
            yield "its UEFI variables would stay on one host: give <nvram> or <varstore> a path beside its disks"

    def has_unshared_files(self) -> bool:
        return any(mount_type(source.attrib["file"], self.follows_links) == UNSHARED for disk in self.disks
                   if disk.find("readonly") is None for source in sources(disk)[:1] if "file" in source.attrib)

    def memory_bytes(self) -> int:
        """0 for huge pages, which a host does not count as free."""
        memory = self.root.find("memory")
        if memory is None or self.root.find("memoryBacking/hugepages") is not None:
            return 0
        return int(memory.text or 0) << UNIT_SHIFTS.get(memory.get("unit", "k")[:1].lower(), 0)

    def check(self, state: str = "") -> None:
        if objections := list(self.objections()):
            raise Refusal("\n  ".join([f"the datastore cannot fence {self.name}{state}:", *objections]))


def load(guest: str, path: str) -> Definition:
    with open(path) as f:
        stat, definition = os.fstat(f.fileno()), Definition(f.read())
    if stat.st_uid != 0 or stat.st_mode & 0o022:
        raise Refusal(f"others than root can change {path}: check it, then run chown root and chmod 600 on it")
    if definition.name != guest:
        raise Refusal(f"{path} defines {definition.name}, and not {guest}: correct its <name>")
    return definition
