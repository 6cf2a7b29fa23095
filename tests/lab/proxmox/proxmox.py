#!/usr/bin/env python3
"""The plug-in for Proxmox VE on a real cluster, called in the order in which Proxmox VE calls it. pve_nodes.py says
what the nodes are made of. The Proxmox cluster east has nodes in two sites, and west has one in the third, without NBD.

usage: proxmox.py BINDIR DIRECTORY [PART...]    (all parts, if none is named)
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import registry
from lab.monitoring.watching import expect
from lab.nbd import nbd_lab
from lab.proxmox import (pve_disks, pve_guests, pve_large_hosts, pve_listings, pve_moves, pve_projects, pve_restore, pve_sites,
                         pve_starts, pve_storages, pve_tasks)
from lab.proxmox.pve_nodes import Node
from lab.vm.writing_guest import kernel
from cluster import Cluster, main_guard

PARTS = {part.__name__: part for part in (
    pve_storages.defaults, pve_storages.package, pve_storages.quota, pve_storages.conversion, pve_storages.durability,
    pve_disks.snapshots, pve_disks.tpm, pve_disks.odd_sizes, pve_disks.interrupted_rollback, pve_disks.templates, pve_disks.other_storages,
    pve_disks.other_content, pve_disks.container, pve_disks.odd_names, pve_disks.wide_names, pve_disks.destroyed,
    pve_tasks.rollback_space, pve_tasks.half_rolled_back, pve_tasks.durable_copies, pve_tasks.lost_copy,
    pve_tasks.large_qcow2, pve_tasks.parallel_clones, pve_tasks.late_datastore,
    pve_listings.sizes, pve_listings.during_partition, pve_listings.lost_home,
    pve_moves.copies, pve_moves.move, pve_moves.refused, pve_moves.interrupted, pve_moves.disturbed,
    pve_moves.partitioned, pve_moves.high_availability, pve_guests.by_file, pve_guests.by_nbd, pve_guests.qcow2_by_nbd,
    pve_sites.all_guests, pve_sites.foreseen, pve_sites.schedules_follow, pve_sites.schedules_fire,
    pve_starts.under_ha, pve_starts.unfit_node, pve_starts.firewall, pve_restore.restored,
    pve_large_hosts.second_mount, pve_large_hosts.by_second_server,
    pve_projects.split_failover, pve_projects.split_interrupted, pve_projects.split_named, pve_projects.by_mirror,
    pve_storages.degraded, pve_storages.advice, pve_storages.hung, pve_storages.unmounted)}
NAMES = sys.argv[3:] or list(PARTS)


class Lab:
    def __init__(self, cluster):
        self.cluster = cluster
        self.nodes = [Node(cluster, *node, site) for node, site in
                      zip((("east", "east1"), ("east", "east2"), ("west", "west1")), cluster.sites)]
        self.east1, self.east2, self.west = self.nodes
        self.east1.add("dc")
        self.west.add("pool")


def test(cluster):
    in_suite = [word for entry in registry.TESTS if entry.script == "proxmox/proxmox.py"
                for word in entry.words.split()]
    expect(set(PARTS) - set(in_suite) == {"other_content"}, "the manual says which parts need the real storage layer")
    nbd_lab.turn_on(cluster)
    cluster.of("access")[2].options.clear()
    cluster.start()
    cluster.wait_healthy()
    lab = Lab(cluster)
    try:
        for name in NAMES:
            PARTS[name](lab)
            print(name, flush=True)
    finally:
        for node in lab.nodes:
            node.end()


if __name__ == "__main__":
    if len(sys.argv) < 3 or not set(NAMES) <= set(PARTS):
        sys.exit(f"{__doc__}\nparts: {' '.join(PARTS)}")
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1),
                        prepare=kernel if any("by_" in name for name in NAMES) else None))
