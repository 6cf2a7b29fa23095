#!/usr/bin/env python3
"""A virtual machine writes to its disk while all servers are upgraded as `distcloud upgrade` says, go back, and are
upgraded again. Then its access server is killed a few times, under the keeper of the old release. The guest meets no
error, reads back what it wrote, and its filesystem is clean.

usage: upgrade_guest.py BINDIR DIRECTORY [RELEASE]     # as for upgrade.py, but one with a keeper
"""

import os
import shutil
import sys

import lab_paths  # noqa: F401
import guest as vm
import guest_image
import upgrade
from cluster import Cluster, main_guard, run, wait_for

KILLS = 5


class Load:
    def __init__(self, guest):
        self.guest = guest

    def goes_on(self):
        count = len(self.guest.written)
        wait_for("the guest to go on", lambda: len(self.guest.written) > count + 1, 300)


def prepare(cluster):
    upgrade.find_programs(cluster)
    vm.kernel(cluster)


def upgrade_all(cluster, load):
    for server in cluster.servers:
        upgrade.install(server, "new")
    done = upgrade.follow(cluster, load)
    upgrade.expect(set(done) == set(cluster.servers), f"restarted: {list(map(str, done))}")


def disturb(cluster, load):
    upgrade_all(cluster, load)
    upgrade.go_back(cluster, load, cluster.servers)
    upgrade_all(cluster, load)
    cluster.distcloud("upgrade", "--finish")
    for _ in range(KILLS):
        upgrade.survives_kill(load, cluster.of("access")[0], "old")


def test(cluster):
    scratch = cluster.root + "-scratch"
    os.makedirs(scratch, exist_ok=True)
    guest_image.make_image(vm.kernel(cluster), f"{scratch}/vm.raw")
    upgrade.start_old(cluster)
    cluster.wait_healthy()
    here, there = (f"{cluster.mount(site)}/vm.qcow2" for site in cluster.sites[:2])
    vm.qemu_img("convert", "-O", "qcow2", f"{scratch}/vm.raw", here)
    guest = vm.Guest(here)
    try:
        guest.ready()
        vm.start_writer(guest)
        disturb(cluster, Load(guest))
        vm.refused_elsewhere(there)
        guest.stop_writer()
        guest.command("echo 3 >/proc/sys/vm/drop_caches")
        print(f"{len(guest.written)} files written, the last {vm.check_files(guest, guest.written)} read back", flush=True)
        upgrade.expect("error" not in guest.console().lower(), f"the guest says:\n{guest.console()}")
        guest.shut_down()
    finally:
        guest.kill()
    vm.qemu_img("check", "-q", there)
    vm.qemu_img("convert", "-O", "raw", there, f"{scratch}/after.raw")
    run(["e2fsck", "-fn", f"{scratch}/after.raw?offset={guest_image.DATA_AT}"])
    shutil.rmtree(scratch)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1), prepare))
