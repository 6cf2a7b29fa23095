#!/usr/bin/env python3
"""The calls that Proxmox VE, oVirt, OpenNebula and CloudStack make on a storage directory, in two sites at once:
docs/reference/hypervisors.md. The managers themselves are not here.

usage: hypervisor_calls.py BINDIR DIRECTORY
"""

import json
import mmap
import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, main_guard, mounts, run
from isolate import open_way_to

VDSM = 36                   # user and group of oVirt's images
SECTOR, LEASES = 512, 1 << 20
RENEWALS = 50


def write(path, text):
    with open(path, "w") as f:
        f.write(text)


def read(path):
    with open(path) as f:
        return f.read()


def check(what, is_so):
    if not is_so:
        raise Failure(what)


def info(path):
    return json.loads(run(["qemu-img", "info", "--output=json", path]))


def proxmox(here, there):
    """A template and its clone, each snapshot a file of its own."""
    for directory in ("images/100", "images/101"):
        os.makedirs(f"{here}/{directory}")
    for preallocation in ("off", "metadata", "falloc", "full"):
        disk = f"{here}/images/100/vm-100-disk-0.qcow2"
        run(["qemu-img", "create", "-q", "-f", "qcow2", "-o", f"preallocation={preallocation}", disk, "16M"])
        run(["qemu-img", "resize", "-q", "-f", "qcow2", disk, "32M"])
    run(["qemu-io", "-f", "qcow2", "-c", "write -P 7 0 1M", disk])
    run(["qemu-img", "snapshot", "-c", "one", disk])
    os.rename(disk, f"{here}/images/100/base-100-disk-0.qcow2")
    os.chmod(f"{here}/images/100/base-100-disk-0.qcow2", 0o444)
    clone = "images/101/vm-101-disk-0.qcow2"
    run(["qemu-img", "create", "-q", "-f", "qcow2", "-F", "qcow2", "-b", "../100/base-100-disk-0.qcow2",
         f"{here}/{clone}"])
    check("a clone has another size elsewhere", info(f"{there}/{clone}")["virtual-size"] == 32 << 20)
    run(["qemu-io", "-f", "qcow2", "-t", "none", "-c", "read -P 7 0 1M", "-c", "write -P 8 0 1M", f"{there}/{clone}"])
    os.rename(f"{there}/{clone}", f"{there}/images/101/snap-one-vm-101-disk-0.qcow2")
    run(["qemu-img", "create", "-q", "-f", "qcow2", "-F", "qcow2", "-b", "snap-one-vm-101-disk-0.qcow2", f"{there}/{clone}"])
    run(["qemu-io", "-f", "qcow2", "-c", "read -P 8 0 1M", "-c", "write -P 9 0 1M", f"{here}/{clone}"])
    run(["qemu-img", "commit", "-q", f"{here}/{clone}"])
    run(["qemu-io", "-f", "qcow2", "-c", "read -P 9 0 1M", f"{there}/images/101/snap-one-vm-101-disk-0.qcow2"])


def probe(directory):
    """vdsm finds the block size by a direct write: any will do."""
    path, page = f"{directory}/.probe", mmap.mmap(-1, 4096)
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_DIRECT | os.O_DSYNC)
    try:
        return [os.pwrite(fd, memoryview(page)[:size], 0) for size in (1, SECTOR, 4096)]
    finally:
        os.close(fd)
        os.unlink(path)


def renew(fd, host, count):
    """As sanlock: reads the sectors of all hosts and writes its own, directly. What the others had written last."""
    page, sector = mmap.mmap(-1, LEASES), mmap.mmap(-1, SECTOR)
    check("the leases end early", os.preadv(fd, [page], 0) == LEASES)
    sector[:8] = count.to_bytes(8, "little")
    os.pwrite(fd, sector, host * SECTOR)
    return [int.from_bytes(page[i * SECTOR:i * SECTOR + 8], "little") for i in range(2)]


def ovirt(here, there):
    os.mkdir(f"{here}/ovirt")
    os.chown(f"{here}/ovirt", VDSM, VDSM)
    child = os.fork()
    if child == 0:
        try:
            os.setgid(VDSM)
            os.setuid(VDSM)
            os._exit(probe(f"{there}/ovirt") != [1, SECTOR, 4096])
        finally:
            os._exit(1)
    check("vdsm could not write directly", os.waitpid(child, 0)[1] == 0)
    write(f"{here}/ovirt/metadata.new", "VERSION=5\n")
    os.rename(f"{here}/ovirt/metadata.new", f"{here}/ovirt/metadata")
    check("other metadata elsewhere", run(["dd", "status=none", f"if={there}/ovirt/metadata", "bs=4096", "count=1",
                                           "iflag=direct"]) == "VERSION=5\n")
    with open(f"{here}/ovirt/ids", "wb") as f:
        f.truncate(LEASES)
    hosts = [os.open(f"{site}/ovirt/ids", os.O_RDWR | os.O_DIRECT | os.O_SYNC) for site in (here, there)]
    for count in range(1, RENEWALS + 1):
        for host, fd in enumerate(hosts):
            seen = renew(fd, host, count)
            check(f"host {host} sees {seen} at renewal {count}", seen == [count - (host == 0), count - 1])
    for fd in hosts:
        os.close(fd)


def opennebula(here, there):
    """An image is linked into the directory of the machine that uses it."""
    for directory in ("one/0/7", "one/1"):
        os.makedirs(f"{here}/{directory}")
    run(["qemu-img", "create", "-q", "-f", "qcow2", f"{here}/one/1/image", "16M"])
    os.symlink("../../1/image", f"{there}/one/0/7/disk.0")
    check("a linked image is another one elsewhere", info(f"{here}/one/0/7/disk.0")["format"] == "qcow2")


def cloudstack(here, there):
    """Heartbeats: each host replaces its own file, and the others judge it by that."""
    os.makedirs(f"{here}/cloudstack/KVMHA")
    for beat in range(RENEWALS):
        for site, other in ((here, there), (there, here)):
            path = f"cloudstack/KVMHA/hb-{site == here}"
            write(f"{site}/{path}.new", str(beat))
            os.rename(f"{site}/{path}.new", f"{site}/{path}")
            check("an old heartbeat elsewhere", read(f"{other}/{path}") == str(beat))


def test(cluster):
    open_way_to(cluster.root)
    cluster.start()
    cluster.wait_healthy()
    here, there = (cluster.mount(site) for site in cluster.sites[:2])
    check("no mount point in the mount table", here in dict(mounts()))
    for manager in (proxmox, ovirt, opennebula, cloudstack):
        manager(here, there)
        print(f"{manager.__name__}: its calls work", flush=True)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
