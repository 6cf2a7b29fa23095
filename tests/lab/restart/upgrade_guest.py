#!/usr/bin/env python3
"""Virtual machines write to their disks while all servers are upgraded as `distcloud upgrade` says, go back, and are
upgraded again: one on the mount, and one on NBD if the old release has that. Then their access server is killed a few times,
under the keeper of the old release. At no step does a second QEMU get a disk. The guests meet no error, read back what they
wrote, and their filesystems are clean.

usage: upgrade_guest.py BINDIR DIRECTORY [RELEASE]     # as for upgrade.py, but one with a keeper
"""

import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nbd import nbd_lab
from lab.released import upgrading
from lab.vm import writing_guest as vm
import guest_image
from cluster import Cluster, main_guard, run, wait_for

KILLS = 5


class Load:
    def __init__(self):
        self.guests = {}    # by their image in another site

    def goes_on(self):
        for there, guest in self.guests.items():
            count = len(guest.written)
            wait_for(f"the guest of {there} to go on", lambda: len(guest.written) > count + 1, 300)
            vm.refused_elsewhere(there)


def drive(server, way):
    """What follows `file=` in QEMU's -drive."""
    if way == "mount":
        return f"{server.mount}/{way}.qcow2"
    return "," + nbd_lab.qemu_options(nbd_lab.export(server, f"{way}.qcow2", "--format", "qcow2")).partition(",")[2]


def prepare(cluster):
    upgrading.find_programs(cluster)
    vm.kernel(cluster)


def upgrade_all(cluster, load):
    for server in cluster.servers:
        upgrading.install(server, "new")
    done = upgrading.follow(cluster, load)
    upgrading.expect(set(done) == set(cluster.servers), f"restarted: {list(map(str, done))}")


def disturb(cluster, load):
    upgrade_all(cluster, load)
    upgrading.go_back(cluster, load, cluster.servers)
    upgrade_all(cluster, load)
    cluster.distcloud("upgrade", "--finish")
    for _ in range(KILLS):
        upgrading.survives_kill(load, cluster.of("access")[0], "old")


def test(cluster):
    scratch = cluster.root + "-scratch"
    os.makedirs(scratch, exist_ok=True)
    guest_image.make_image(vm.kernel(cluster), f"{scratch}/vm.raw")
    if upgrading.HAS_SNAPSHOTS:
        nbd_lab.turn_on(cluster)
    upgrading.start_old(cluster)
    cluster.wait_healthy()
    (here, other, _), load = cluster.of("access"), Load()
    try:
        for way in ("mount", "nbd") if upgrading.HAS_SNAPSHOTS else ("mount",):
            vm.qemu_img("convert", "-O", "qcow2", f"{scratch}/vm.raw", f"{here.mount}/{way}.qcow2")
            guest = load.guests[f"{other.mount}/{way}.qcow2"] = vm.Guest(drive(here, way))
            guest.ready()
        for guest in load.guests.values():
            vm.start_writer(guest)
        disturb(cluster, load)
        for there, guest in load.guests.items():
            guest.stop_writer()
            guest.command("echo 3 >/proc/sys/vm/drop_caches")
            print(f"{os.path.basename(there)}: {len(guest.written)} files written, the last "
                  f"{vm.check_files(guest, guest.written)} read back", flush=True)
            upgrading.expect("error" not in guest.console().lower(), f"the guest says:\n{guest.console()}")
            guest.shut_down()
    finally:
        for guest in load.guests.values():
            guest.kill()
    for there in load.guests:
        vm.qemu_img("check", "-q", there)
        vm.qemu_img("convert", "-O", "raw", there, f"{scratch}/after.raw")
        run(["e2fsck", "-fn", f"{scratch}/after.raw?offset={guest_image.DATA_AT}"])
    shutil.rmtree(scratch)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1), prepare))
