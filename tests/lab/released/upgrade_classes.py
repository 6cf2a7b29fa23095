#!/usr/bin/env python3
"""A release's real programs serve the two rooms of kept_rooms.py: four copies, classes, and core servers on two disks. Under a
writer in each room they are upgraded, all go back, and are upgraded again. At each stage the files that the other release
has written are read and changed, and new ones get four copies in their class.

usage: upgrade_classes.py BINDIR DIRECTORY RELEASE     # a commit from 0.5.0 on
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.classes.tiers import bulk, says, wait_changed
from lab.released import upgrading
from lab.released.kept_rooms import MOVING, Rooms, check_placement, check_settings, rooms_cluster, wait_four_copies, write_on
from lab.released.upgrading import NEW_LEVEL, expect
from cluster import main_guard


def upgrade(cluster, load):
    for server in cluster.servers:
        upgrading.install(server, "new")
    expect(set(upgrading.follow(cluster, load)) == set(cluster.servers), "not all servers were named")


def test(cluster):
    for server in cluster.servers:
        upgrading.install(server, "old")
    cluster.bindir = upgrading.PROGRAMS["old"]
    rooms = Rooms(cluster)
    cluster.bindir = upgrading.PROGRAMS["new"]
    disks, load = [*rooms.disks, rooms.clone], upgrading.Load(cluster)
    upgrade(cluster, load)
    write_on(cluster, disks, "upgraded")
    upgrading.go_back(cluster, load, cluster.servers)
    check_settings(cluster)
    check_placement(cluster)
    write_on(cluster, disks, "back")
    says(cluster, "rebalance start")     # the old release begins the change of a class
    upgrade(cluster, load)
    says(cluster, "upgrade --finish", f"is at level {NEW_LEVEL}")
    wait_changed(cluster, "geo")
    wait_four_copies(cluster, MOVING, bulk(cluster))
    write_on(cluster, disks, "finished")
    load.goes_on()
    load.verify()


if __name__ == "__main__":
    sys.exit(main_guard(test, rooms_cluster(sys.argv[1], sys.argv[2]), upgrading.find_programs))
