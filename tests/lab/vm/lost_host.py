#!/usr/bin/env python3
"""Follows docs/how-to/restart-a-lost-guest.md with stock libvirt. Of three guests, two run on a host that dies. They have
no operating system: QEMU's monitor writes to their disks.

usage: lost_host.py BINDIR DIRECTORY            exit status 77: this machine has no libvirt
"""

import os
import re
import shlex
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.pages import Page, shows
from lab.vm import hypervisor
from lab.vm.hypervisor import DATASTORE
from lab.vm.libvirt_guest import SHARED, SKIPPED, hypervisors
from cluster import Cluster, main_guard, run, wait_for
from drill.guard import expect

DOMAIN = """<domain type='qemu'><name>{name}</name><memory unit='MiB'>32</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>
<devices><disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='{datastore}/vm/{name}/disk0.raw'/>
<target dev='hda' bus='ide'/></disk></devices></domain>
"""


def has(host, name, pattern):
    host.run("qemu-io", "-Ur", "-f", "raw", "-c", f"read -P {pattern} 4k 4k", f"{DATASTORE}/vm/{name}/disk0.raw")


def write(host, name, pattern):
    for command in (f"write -P {pattern} 4k 4k", "flush"):
        host.run("virsh", "qemu-monitor-command", name, "--hmp", f'qemu-io -d ide0-0-0 "{command}"')
    has(host, name, pattern)


def start(host, name):
    host.run("mkdir", "-p", f"{DATASTORE}/vm/{name}")
    host.run("qemu-img", "create", f"{DATASTORE}/vm/{name}/disk0.raw", "8M")
    with open(host.outside(f"/var/tmp/{name}.xml"), "w") as f:
        f.write(DOMAIN.format(name=name, datastore=DATASTORE))
    host.run("virsh", "define", f"/var/tmp/{name}.xml")
    host.run("virsh", "start", "--paused", name)
    write(host, name, 7)


def type_in(page, host, section, name="web"):
    for step in page.take(section):
        said = host.run("sh", "-ec", step.commands.replace("/datastore", DATASTORE).replace("web", name))
        expect(f"{step.commands}says:\n{said}", shows(step.shown, said.replace(DATASTORE, "/datastore") + "\n"))


def test(cluster):
    page, (safe, lost) = Page("how-to/restart-a-lost-guest"), cluster.sites[:2]
    cluster.start()
    cluster.wait_healthy()
    access = cluster.of("access", lost)[0]
    with hypervisors(cluster, (safe, lost), apart=False) as (first, second):
        for host, name in ((first, "mail"), (second, "web"), (second, "db")):
            start(host, name)
            type_in(page, host, "Beforehand", name)
        access.kill()
        second.end()

        step, = page.take("1.")     # here all machines have one host name, so the address stands for it
        words = shlex.split(step.commands.replace("st2", access.address.rpartition(":")[0]).replace("/datastore", cluster.mount(safe)))

        def as_shown():
            said = run(cluster.distcloud_argv(*words[1:]))
            print(said, flush=True)
            return shows(step.shown, re.sub(r"\S+ \(down\)", "st2 (down)", said))
        wait_for("the list that the page shows", as_shown, 60, 2)
        type_in(page, first, "2.")
        page.check_all_taken()
        expect("only the chosen guest is started", sorted(first.run("virsh", "list", "--name").split()) == ["mail", "web"])
        has(first, "web", 7)
        write(first, "web", 8)
        said = run(cluster.distcloud_argv(*words[1:]))
        expect(f"the other guest is left in the list:\n{said}", "db/disk0.raw" in said and "web/disk0.raw" not in said)


if __name__ == "__main__":
    if not hypervisor.installed():
        print("skipped: libvirt is not installed; .ci/install-packages brings it")
        sys.exit(SKIPPED)
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={"access": SHARED})))
