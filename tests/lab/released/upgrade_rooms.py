#!/usr/bin/env python3
"""Two rooms of an earlier release are upgraded under guests. Four copies are refused until the upgrade is finished. Then the
old files get them, and survive the loss of a room and of a disk in the other.

usage: upgrade_rooms.py BINDIR DIRECTORY RELEASE
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.restoring import says
from lab.faults.stretched import Load, two_rooms, wait_says, wait_second_failure_is_survived, wipe
from lab.released import upgrading
from drill import guard


def is_refused(cluster):
    says(cluster.distcloud("policy", "set", "--copies", "4", well=(2,)), "upgrade")


def test(bindir, root):
    with two_rooms(bindir, root) as cluster:
        upgrading.find_programs(cluster)
        upgrading.start_old(cluster)
        cluster.wait_healthy()
        load = Load(cluster)
        load.add_images("/old")
        for room in cluster.sites:
            load.start_guest(room, f"/{room}")
        is_refused(cluster)
        for server in cluster.servers:
            upgrading.install(server, "new")
        upgrading.follow(cluster, load)
        is_refused(cluster)
        cluster.distcloud("upgrade", "--finish")
        wait_says(cluster, "copies:   3", "policy", "show")
        load.switch_to_four()
        guard.step("the upgrade is finished, and all files have four copies")
        load.kill(cluster.of(site=cluster.sites[0]))
        load.compare_guests(cluster.mount(cluster.sites[1]))
        wait_second_failure_is_survived(cluster)
        wipe(cluster.of("core", cluster.sites[1])[1])
        load.goes_on()
        load.compare()


if __name__ == "__main__":
    sys.exit(guard.main(test))
