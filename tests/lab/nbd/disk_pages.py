#!/usr/bin/env python3
"""Follows docs/how-to/resize-a-disk.md and limit-a-guest.md with libvirt, for raw and qcow2 disks on the mount and by NBD.
The guests have no operating system: QEMU's monitor uses their disks.

usage: disk_pages.py BINDIR DIRECTORY            exit status 77: this machine has no libvirt
"""

import itertools
import os
import re
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.pages import Page
from lab.nbd import nbd_lab as lab
from lab.nbd.nbd_hypervisors import start_cluster, start_hosts
from lab.nbd.nbd_lab import expect
from lab.vm import backports, hypervisor
from lab.vm.hypervisor import DATASTORE
from lab.vm.libvirt_guest import SKIPPED
from lab.vm.page_guest import DOMAIN, type_in
from cluster import main_guard, run

IMAGE = "vm/web/disk0.raw"
ON_THE_MOUNT = "<disk type='file'><driver name='qemu' type='{}'/><source file='{}'/><target dev='vda' bus='virtio'/></disk>"
GIB, LIMIT, MEGABYTES = 1 << 30, 50_000_000, 150


def use_disk(host, command):
    return host.run("virsh", "qemu-monitor-command", "web", "--hmp", f'qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend "{command}"')


def gibibytes(host):
    return int(re.search(r"Capacity: *(\d+)", host.run("virsh", "domblkinfo", "web", "vda"))[1]) / GIB


def start(host, server, kind, by_nbd):
    path = f"{server.mount}/{IMAGE}"
    run(["qemu-img", "create", "-f", kind, path, "20G"])
    os.chown(path, hypervisor.USER_ID, hypervisor.USER_ID)
    path = f"{DATASTORE}/{IMAGE}"
    disk = host.run("distcloud", "nbd", "xml", "--format", kind, "--target", "vda", path) if by_nbd else ON_THE_MOUNT.format(kind, path)
    host.write("var/tmp/web.xml", DOMAIN.format(disk=disk))
    host.run("sh", "-ec", "virsh define /var/tmp/web.xml; virsh start --paused web")


def limit(host):
    page = Page("how-to/limit-a-guest")
    type_in(host, page.steps[0].commands)
    began = time.monotonic()
    for _ in range(MEGABYTES // 10):
        use_disk(host, "read -q 0 10000000")
    expect("the limit holds", (MEGABYTES - 20) * 1e6 / (time.monotonic() - began) <= LIMIT)
    expect("the definition has it", f">{LIMIT}<" in host.run("virsh", "dumpxml", "--inactive", "web"))
    type_in(host, re.sub(r"\d\d+", "0", page.steps[0].commands))
    expect("limits after 0", re.findall(r"sec *: [1-9]\d*", host.run("virsh", "blkdeviotune", "web", "vda")), [])


def resize(host, kind, by_nbd):
    page, grows = Page("how-to/resize-a-disk"), not (by_nbd and kind == "raw")
    said = type_in(host, f"{page.take('While the guest runs')[0].commands.strip()} 2>&1 || echo refused")
    expect(f"the running guest's disk: {said}", (gibibytes(host), "refused" in said), (30, False) if grows else (20, True))
    host.run("virsh", "destroy", "web")
    type_in(host, page.take("While it is off")[0].commands.replace("-f raw", f"-f {kind}"))
    page.check_all_taken()
    host.run("virsh", "start", "--paused", "web")
    expect("the size after the start", gibibytes(host), 40 if grows else 30)


def test(cluster):
    start_cluster(cluster)
    hosts, (server, *_, elsewhere) = start_hosts(cluster), cluster.of("access")
    os.makedirs(f"{server.mount}/vm/web")
    try:
        for kind, by_nbd in itertools.product(("raw", "qcow2"), (False, True)):
            start(hosts[0], server, kind, by_nbd)
            limit(hosts[0])
            resize(hosts[0], kind, by_nbd)
            use_disk(hosts[0], "write -P 7 29G 4k")
            use_disk(hosts[0], "flush")
            hosts[0].run("sh", "-ec", "virsh destroy web; virsh undefine web")
            run(["qemu-io", "-r", "-U", "-f", kind, "-c", "read -P 7 29G 4k", f"{elsewhere.mount}/{IMAGE}"])
            os.unlink(f"{server.mount}/{IMAGE}")
            print(f"{kind} {'by NBD' if by_nbd else 'on the mount'}: ok", flush=True)
    finally:
        for host in hosts:
            host.end()


if __name__ == "__main__":
    if not hypervisor.installed():
        print("skipped: libvirt is not installed; .ci/install-packages brings it")
        sys.exit(SKIPPED)
    sys.exit(main_guard(test, lab.new_cluster(sys.argv), lambda cluster: backports.fetch(cluster.root)))
