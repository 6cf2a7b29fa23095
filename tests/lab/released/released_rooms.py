#!/usr/bin/env python3
"""Today's programs on the directories of a release with four copies, classes of disks, and core servers on two disks, as
kept_rooms.py describes them. A rescue and the servers show the release's tree. Old and new files lie on the disks of their
class, before and after `upgrade --finish`, and the release's change of a class goes on. In the end one machine has it all.

usage: released_rooms.py BINDIR DIRECTORY NAME      # released/NAME.tar.xz, such as 4932decb-rooms-killed
"""

import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.classes.tiers import ask, bulk, says, wait_changed
from lab.faults.rescuing import Rescue, make_targets
from lab.faults.stretched import wait_second_failure_is_survived
from lab.operations.repairs import wait_repaired
from lab.posix.posix_calls import Opened, expect
from lab.released.kept import archive, dump_as_kept, kept_dump, unpack
from lab.released.kept_rooms import (ARCHIVED, CLONE, LAST, MOVING, PLAIN, check_placement, check_settings, check_two_disks,
                                     machine, rooms_cluster, stores, wait_four_copies, write_on)
from lab.released.released_dump import PAGE, compare, content, dump, path_of
from lab.released.released_images import FoundDisk
from cluster import main_guard

KILLED = sys.argv[3].endswith("killed")


def check_lag(cluster):
    """The machine that was down first lacks the last writes, in its journals too."""
    behind = [core for core in cluster.of("core") if not stores(core.directory, "journal", LAST) and
              not stores(core.options.get("data_directory", core.directory), "data", LAST)]
    expect("the core servers that lag", list(map(str, behind)), list(map(str, machine(cluster, cluster.sites[1], 2) * KILLED)))


def rescue(cluster, tree):
    make_targets(cluster)
    second_disks = [core.options["data_directory"] for core in bulk(cluster)]
    Rescue(cluster, cluster.of("core") + second_disks, "--snapshots").is_exactly("rescued", tree)


def start(cluster):
    for server in cluster.servers:
        server.start()
    cluster.wait_mounted()
    cluster.wait_healthy()
    wait_repaired(cluster)


def last_machine_has_all(cluster, disks):
    """It is the one that lagged. With three copies it would lack some blocks."""
    lost, left = cluster.sites
    tree = dump(cluster.mount(left), visitors=())
    wait_repaired(cluster)
    for server in cluster.of(site=lost):
        server.kill()
    wait_second_failure_is_survived(cluster)
    (access,) = cluster.of("access", left)
    access.stop()     # and its cache is gone
    for core in machine(cluster, left, 1):
        core.kill()
        shutil.rmtree(core.directory)
    access.start()
    cluster.wait_mounted(sites=[left])
    for key, entry in tree.items():
        if "content" in entry:
            with Opened(os.path.join(os.fsencode(access.mount), path_of(key)), os.O_RDONLY) as fd:
                expect(f"the content of {key!a} on one machine", content(fd), entry["content"])
    for disk in disks:
        disk.check()


def test(cluster):
    unpack(cluster, archive(sys.argv[3]))
    tree = kept_dump(cluster)
    check_lag(cluster)
    rescue(cluster, tree)
    start(cluster)
    compare("after the upgrade", dump_as_kept(sys.argv[3], cluster.mount(cluster.sites[1])), tree)
    check_settings(cluster)
    check_placement(cluster)
    disks = [FoundDisk(cluster, path) for path in (PLAIN, ARCHIVED, MOVING, CLONE)]
    check_two_disks(cluster, disks[1].taken["before"][-PAGE:])
    write_on(cluster, disks, "before-finish")
    says(cluster, "rebalance start")
    wait_changed(cluster, "geo")
    wait_four_copies(cluster, MOVING, bulk(cluster))
    expect("whether the level rises", ask(cluster, "upgrade --finish")["changed"], True)
    write_on(cluster, disks, "after-finish")
    expect("servers that ended by themselves", cluster.crashed(), [])
    cluster.kill_all()
    start(cluster)
    last_machine_has_all(cluster, disks)


if __name__ == "__main__":
    sys.exit(main_guard(test, rooms_cluster(sys.argv[1], sys.argv[2])))
