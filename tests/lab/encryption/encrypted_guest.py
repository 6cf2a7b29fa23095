#!/usr/bin/env python3
"""Follows docs/how-to/encrypt-a-guest.md with libvirt and a booted guest. It migrates only to a host that has its key, grows,
is backed up, restored, cloned and rescued from bare disks, and gets a new key. What it wrote is in no server's directory
and in no backup, unlike the content of a plain file.

usage: encrypted_guest.py BINDIR DIRECTORY [nbd]          exit status 77: this machine has no libvirt
"""

import os
import re
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import Rescue, make_targets, wait_for_images
from lab.install.pages import Page, shows
from lab.nbd import nbd_hypervisors
from lab.snapshots.backing_up import backup, new_target
from lab.vm import hypervisor, libvirt_guest
from lab.vm.hypervisor import DATASTORE, Hypervisor
import guest_image
from cluster import Cluster, main_guard, run
from drill import vm
from drill.guard import expect
from drill.vm_worker import LOOP

PAGE = Page("how-to/encrypt-a-guest")
NBD = sys.argv[3:] == ["nbd"]
SECRET, PUBLIC = "what-the-guest-wrote", "what-a-plain-file-has"


def follow(host, section, name="web"):
    """Deriving a key takes 10 ms instead of two seconds."""
    step, = PAGE.take(section)
    commands = step.commands.replace("/datastore", DATASTORE).replace("web", name).replace("=luks", "=luks,encrypt.iter-time=10")
    said = host.run("sh", "-ec", commands) + "\n"
    if not shows(step.shown, said):
        raise PAGE.differs(step, said)


def define(host, image, key):
    guest = libvirt_guest.Guest("web")
    disk = PAGE.xml[0].replace("/datastore", DATASTORE).replace("disk0.qcow2", image).replace("'web'", f"'{key}'")
    if NBD:
        printed = host.run("distcloud", "nbd", "xml", "--format", "qcow2", f"{DATASTORE}/vm/web/{image}")
        disk = printed.replace("</source>", re.search("<encryption.*", disk)[0] + "</source>")
    host.write("var/tmp/web.xml", re.sub("<disk.*</disk>", disk, guest.xml, flags=re.S))
    return guest


def boot(host, image, key):
    guest = define(host, image, key)
    host.run("virsh", "create", "/var/tmp/web.xml")
    guest.listen(host)
    guest.wait("be up", lambda: "guest ready" in guest.said, libvirt_guest.BOOT_SECONDS)
    return guest


def refuses(host, why, *words):
    said = host.run("virsh", *words, well=(1,))
    expect(f"virsh {words} says '{why}': {said}", why in said)


def compare(host, image, safe):
    """With the key, the image has the guest's secret and the writes that were safe."""
    plain = host.outside("/var/tmp/plain")
    run(["qemu-img", "convert", "--object", f"secret,id=key,file={host.base}/libvirt/web.key", "-O", "raw", "--image-opts",
         f"driver=raw,offset={guest_image.DATA_AT},file.driver=qcow2,file.encrypt.key-secret=key,file.file.filename={image}", plain])
    run(["e2fsck", "-fp", plain], well=(0, 1))
    expect(f"{image} has the secret", SECRET in run(["debugfs", "-R", "cat secret", plain]))
    for slot, n in safe.items():
        expect(f"{image} has write {n}", vm.contents(plain, slot, 0) >= n)


def migrate(guest, first, second):
    refuses(first, "Secret not found", "migrate", "web", f"qemu+tcp://{second.name}/system")
    guest.goes_on()
    shutil.copy(f"{first.base}/libvirt/web.key", f"{second.base}/libvirt")
    follow(second, "2.")
    libvirt_guest.move(guest, first, second)


def change_key(host):
    for section in "1.", "2.":
        follow(host, section, "web2")
    follow(host, "Change the key")
    define(host, "new.qcow2", "web")
    refuses(host, "Invalid password", "create", "/var/tmp/web.xml")
    guest = boot(host, "new.qcow2", "web2")
    guest.console.sendall(b"cat /mnt/secret\n")
    guest.wait("read its secret", lambda: SECRET in guest.said, 60)
    host.run("virsh", "destroy", "web")


def story(cluster, first, second):
    foreign, target = cluster.mount(cluster.sites[2]), new_target(cluster, "backup")
    guest_image.make_image(libvirt_guest.kernel(cluster.root), first.outside("/var/tmp/web.raw"))
    for section in "1.", "2.", "3.":
        follow(first, section)
    run(["dd", f"of={foreign}/vm/web/plain.raw", "bs=4k", "conv=sync,fsync"], input=PUBLIC)
    guest = boot(first, "disk0.qcow2", "web")
    backup(cluster, "run", f"{foreign}/vm/web", "--to", target)
    guest.console.sendall(f"echo {SECRET} >/mnt/secret; sync; {LOOP.format(slots=vm.SLOTS)}\n".encode())
    guest.goes_on()
    migrate(guest, first, second)
    second.run("virsh", "blockresize", "web", "vda", "160M")
    guest.goes_on()
    second.run("virsh", "destroy", "web")

    backup(cluster, "run", f"{foreign}/vm/web", "--to", target)
    backup(cluster, "restore", target, "web", "--to", f"{foreign}/restored")
    run([*cluster.distcloud_argv(), "clone", f"{foreign}/vm/web/disk0.qcow2", f"{foreign}/clone.qcow2"])
    for image in "restored/disk0.qcow2", "clone.qcow2":
        compare(first, f"{foreign}/{image}", guest.safe)
    change_key(first)
    PAGE.check_all_taken()

    wait_for_images(cluster)
    cluster.kill_all()
    compare(first, f"{Rescue(cluster, cluster.of('core')).files}/vm/web/disk0.qcow2", guest.safe)
    for directory in target, *(server.directory for server in cluster.of("core")):
        run(["grep", "-rqF", PUBLIC, directory])
    run(["grep", "-rlF", "-e", SECRET, "-f", f"{first.base}/libvirt/web.key", target,
         *(server.directory for server in cluster.servers)], well=(1,))


def test(cluster):
    make_targets(cluster)
    if NBD:
        nbd_hypervisors.start_cluster(cluster)
        hosts = nbd_hypervisors.start_hosts(cluster)
    else:
        cluster.start()
        hosts = [Hypervisor(name, libvirt_guest.HOSTS, cluster.root, cluster.mount(site))
                 for name, site in zip(libvirt_guest.HOSTS, cluster.sites)]
    try:
        cluster.wait_healthy()
        story(cluster, *hosts)
    except BaseException:
        for host in hosts:
            print(f"--- {host.name}\n{host.log()}", file=sys.stderr)
        raise
    finally:
        for host in hosts:
            host.end()


if __name__ == "__main__":
    if not hypervisor.installed():
        print("skipped: libvirt is not installed; .ci/install-packages brings it")
        sys.exit(libvirt_guest.SKIPPED)
    options = {"access": libvirt_guest.SHARED, "hint": {"backup_every": "1s"}, "core": {"capacity": "1GiB"}}
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options=options),
                        nbd_hypervisors.prepare if NBD else lambda cluster: libvirt_guest.kernel(cluster.root)))
