#!/usr/bin/env python3
"""Classes are refused until the upgrade from 0.4.0 is finished, by that release's leader and by today's. The upgrade
moves nothing, and afterwards that release's files change their class.

usage: classes_early.py BINDIR DIRECTORY RELEASE     # as for upgrade.py
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.classes.tiers import ask, bulk, compare, says, set_class, store, wait_changed, wait_on
from lab.faults.filling import OPTIONS
from lab.released import upgrading
from lab.released.upgrading import expect
from cluster import Cluster, main_guard, wait_for


def is_refused(cluster):
    for words in "disk set --yes --class bulk 12", "project create archive --class bulk", "project set geo --class default":
        says(cluster, words, "upgrade", well=2)
    expect([project["name"] for project in ask(cluster, "project list")] == ["geo"], "a project was made without its class")


def placement(cluster):
    return {part["server"]: part["blocks"] for part in ask(cluster, "file show /geo/disk")["blocks"]}


def test(cluster):
    for server in cluster.servers:
        upgrading.install(server, "old")
    cluster.start()
    says(cluster, "project create geo")
    data = store(cluster, "/geo/disk", 32)
    wait_for("three copies of eight blocks", lambda: sum(placement(cluster).values()) == 24, 60, 0.3)
    before = placement(cluster)
    is_refused(cluster)
    cluster.stop()
    for server in cluster.servers:
        upgrading.install(server, "new")
    cluster.start()
    cluster.wait_healthy()
    is_refused(cluster)
    wait_for("the upgrade to be finished", lambda: cluster.distcloud("upgrade", "--finish", "--yes", well=(0, 1, 2))
             and cluster.status()["level"] >= 29, 60, 1)
    says(cluster, "rebalance start")
    compare(cluster, "/geo/disk", data)
    expect(placement(cluster) == before and "classes" not in cluster.status(), "the upgrade has moved blocks, or made classes")
    set_class(cluster, "bulk", bulk(cluster))
    says(cluster, "project set geo --class bulk")
    wait_changed(cluster, "geo")
    wait_on(cluster, "/geo/disk", bulk(cluster))
    compare(cluster, "/geo/disk", data)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(*sys.argv[1:3], options=OPTIONS), upgrading.find_programs))
