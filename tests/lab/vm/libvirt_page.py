#!/usr/bin/env python3
"""Follows docs/how-to/libvirt.md with stock libvirt: its one layout works with pools, migration, schedules and backups.
The guests have no operating system: QEMU's monitor writes to their disks.

usage: libvirt_page.py BINDIR DIRECTORY            exit status 77: this machine has no libvirt
"""

import os
import shlex
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.pages import Page, shows
from lab.snapshots.backing_up import backup, new_target
from lab.snapshots.images import is_not_yet
from lab.vm import hypervisor
from lab.vm.libvirt_guest import SHARED, SKIPPED, hypervisors
from lab.vm.page_guest import DOMAIN, type_in
from cluster import Cluster, main_guard, run, wait_for
from drill.guard import expect


def write(host, name, pattern):
    for command in (f"write -P {pattern} 4k 4k", "flush"):
        host.run("virsh", "qemu-monitor-command", name, "--hmp", f'qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend "{command}"')


def create(page, host, name):
    pool, definition = page.take("2.")
    type_in(host, pool.commands, name)
    type_in(host, f"echo {shlex.quote(DOMAIN.format(disk=page.xml[0]))} | virsh define /dev/stdin; virsh start --paused web", name)
    type_in(host, definition.commands, name)
    write(host, name, 7)


def administer(cluster, commands):
    """Without systemd, the commands that set a schedule end with 1."""
    def answered(line):
        line = line.replace("/datastore", cluster.mount(cluster.sites[0])).replace("/backup", f"{cluster.root}/backup")
        said = run(["sh", "-c", f"{{ {line.replace('distcloud', shlex.join(cluster.distcloud_argv()), 1)}; }} 2>&1; echo $?"])
        *lines, code = said.splitlines(keepends=True)
        if is_not_yet(said):
            return None
        expect(f"{line} succeeds:\n{said}", int(code) == (" schedule " in line))
        return ["".join(lines)]
    return "".join(wait_for(line, lambda: answered(line), 60, 0.5)[0] for line in commands.splitlines())


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    page, target = Page("how-to/libvirt"), new_target(cluster, "backup")
    with hypervisors(cluster, cluster.sites[:2], apart=False) as (first, second):
        create(page, first, "web")
        type_in(first, page.take("3.")[0].commands)
        second.run("virsh", "resume", "web")      # QEMU takes the disk over only then
        second.run("virsh", "suspend", "web")
        write(second, "web", 8)
        administer(cluster, page.take("4.")[0].commands)
        look, = page.take("5.")
        said = administer(cluster, look.commands)
        expect(f"the page shows what it says:\n{said}", shows(look.shown, said) and "1 of 1" in said)
        page.check_all_taken()

        create(page, first, "shop")
        type_in(first, "virsh pool-refresh web; virsh vol-create-as web disk1.qcow2 1G --format qcow2")
        said = administer(cluster, look.commands)
        expect(f"new volumes are not protected yet:\n{said}", "0 of 2" in said and "/vm/shop/disk0.raw" in said and
               "/vm/web/disk1.qcow2" in said and "/vm/web/disk0.raw" not in said)
        administer(cluster, "distcloud backup run")
        said = administer(cluster, look.commands)
        expect(f"the job includes them by itself:\n{said}", "2 of 2" in said and "no images without" in said)
        said = administer(cluster, "distcloud snapshot run /datastore/vm\ndistcloud image list /datastore/vm/shop")
        expect(f"and so does the schedule:\n{said}", said.count(" hour ") >= 2 and "hour:" not in said)
        volumes = [line.split()[0] for line in first.run("virsh", "-q", "vol-list", "web").splitlines()]
        expect(f"the pool has what the page says: {volumes}", volumes == [".snapshots", "disk0.raw", "disk1.qcow2", "web.xml"])
        backup(cluster, "restore", target, "web", "--to", back := f"{cluster.root}/back")
        run(["qemu-io", "-r", "-f", "raw", "-c", "read -P 8 4k 4k", f"{back}/disk0.raw"])


if __name__ == "__main__":
    if not hypervisor.installed():
        print("skipped: libvirt is not installed; .ci/install-packages brings it")
        sys.exit(SKIPPED)
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={"access": SHARED})))
