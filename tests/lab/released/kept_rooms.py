"""A second cluster that is kept of a release from 0.5.0 on: two rooms with four copies, and a witness. Each room has two
machines, and each machine a core server of the default class and one of the class bulk. Those of the class bulk keep their
data apart from their journal and index. The project archive has the class bulk, and the project geo waits to move to it."""

import os

from lab.classes.tiers import ask, bulk, classes, fast, says, set_class
from lab.posix.posix_calls import Opened, expect
from lab.released.released_dump import PAGE, extents
from lab.released.released_images import Disk
from cluster import Cluster, wait_for

BLOCK, BLOCKS = 64 << 10, 8
PLAIN, ARCHIVED, MOVING = "/guest/disk", "/archive/guest/disk", "/geo/guest/disk"
CLONE = "/archive/guest/clone"
LAST = b"the last write of the release"


def rooms_cluster(bindir, root):
    options = {"core": {"capacity": "1GiB", "journal": "8MiB"}, "hint": {"backup_every": "1s"}, "access": {"block": "64KiB"}}
    cluster = Cluster(bindir, root, sites=2, cores=4, hints=(1, 1, 1), options=options)
    for core in cluster.of("core"):
        core.options["machine"] = f"{core.site}-{(core.number + 1) // 2}"
    for core in bulk(cluster):
        core.options["data_directory"] = core.directory + "-data"
    return cluster


def machine(cluster, room, number):
    return [core for core in cluster.of("core", room) if core.options["machine"] == f"{room}-{number}"]


def blocks_by_server(cluster, path):
    """By the word of the core servers."""
    return {part["server"]: part["blocks"] for part in ask(cluster, f"file show {path}")["blocks"] if part.get("blocks")}


def wait_four_copies(cluster, path, cores):
    """A class has two core servers in each room, so each of them has every block."""
    wanted = {core.id: BLOCKS for core in cores}
    wait_for(f"{path} to have the blocks {wanted}", lambda: blocks_by_server(cluster, path) == wanted, 90, 0.3)


def check_settings(cluster):
    """As the release has left them."""
    expect("the number of copies", ask(cluster, "policy show")["copies"], 4)
    expect("the classes of the disks", classes(cluster),
           {core.id: "bulk" if core in bulk(cluster) else "default" for core in cluster.of("core")})
    projects = {name: ask(cluster, f"project show {name}") for name in ("archive", "geo")}
    expect("the classes of the projects", {name: (p["class"], p.get("former_class")) for name, p in projects.items()},
           {"archive": ("bulk", None), "geo": ("bulk", "default")})


def check_placement(cluster):
    for path, cores in (PLAIN, fast(cluster)), (ARCHIVED, bulk(cluster)), (MOVING, fast(cluster)):
        wait_four_copies(cluster, path, cores)


def sync(disk):
    with Opened(disk.at(), os.O_RDWR) as fd:
        os.fsync(fd)


def stores(directory, name, data):
    """It reads no holes: the file is as long as the disk."""
    with open(f"{directory}/{name}", "rb", buffering=0) as f:
        return any(data in os.pread(f.fileno(), end - start, start) for start, end in extents(f.fileno()))


def check_two_disks(cluster, data):
    """A page of a file of the class bulk is on the second disks."""
    for core in bulk(cluster):
        own, other = core.directory, core.options["data_directory"]
        expect(f"whether {core} has a journal on each disk", [os.path.exists(f"{d}/journal") for d in (own, other)], [True, False])
        wait_for(f"{core} to have the page on its second disk", lambda: stores(other, "data", data), 60, 0.2)
        expect(f"whether {core} has a data file on its first disk", os.path.isfile(f"{own}/data"), False)


def write_on(cluster, disks, name):
    """Old files change, and new ones get four copies in their class."""
    for disk in disks:
        disk.write(3 * BLOCK - 1000, 5000)
        sync(disk)
    for directory, cores in ("", fast(cluster)), ("/geo", bulk(cluster)), ("/archive", bulk(cluster)):
        disks.append(Disk(cluster, f"{directory}/{name}", BLOCKS * BLOCK))
        sync(disks[-1])
        wait_four_copies(cluster, disks[-1].path, cores)
    check_two_disks(cluster, bytes(disks[-1].bytes[:PAGE]))
    for disk in disks:
        disk.check(1)


class Rooms:
    """The part of the release."""

    def __init__(self, cluster):
        self.cluster = cluster
        for core in bulk(cluster):
            os.makedirs(core.options["data_directory"])
        cluster.start()
        cluster.wait_healthy()
        set_class(cluster, "bulk", bulk(cluster))
        for command in "policy set --copies 4", "project create archive --class bulk", "project create geo":
            says(cluster, command)
        self.disks = [Disk(cluster, path, BLOCKS * BLOCK) for path in (PLAIN, ARCHIVED, MOVING)]
        for disk in self.disks:
            disk.take("before")
            disk.write(BLOCK - 1000, 5000)
            sync(disk)
        self.clone = self.disks[1].clone("before", CLONE)
        self.clone.scribble(3)
        sync(self.clone)
        cluster.wait_healthy()
        says(cluster, "rebalance stop")
        says(cluster, "project set geo --class bulk")
        check_settings(cluster)
        check_placement(cluster)

    def go_on(self):
        """Each block of each disk changes, so a core server that is down lacks the last write to all of them."""
        for disk in self.disks:
            with Opened(disk.at(), os.O_RDWR) as fd:
                for at in range(0, BLOCKS * BLOCK, BLOCK):
                    os.pwrite(fd, LAST, at)
                    disk.bytes[at:at + len(LAST)] = LAST
                os.fsync(fd)

    def check(self):
        for disk in (*self.disks, self.clone):
            disk.check(-1)
