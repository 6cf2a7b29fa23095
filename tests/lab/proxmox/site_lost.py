#!/usr/bin/env python3
"""Twenty guests with one disk and two snapshots each commit until their site dies. One command starts them in a Proxmox
cluster 30 ms away, with every synced write. When the site is back, the same command returns them. Prints the times.

usage: site_lost.py BINDIR DIRECTORY    (pve_nodes.py says how to choose the storage layer)
"""

import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability import homes
from lab.monitoring.watching import expect
from lab.proxmox.pve_moves import Running
from lab.proxmox.pve_nodes import Node
from lab.proxmox.pve_sites import add_guests, await_copies, move_all, schedules_of, starts
from drill import guard

GUESTS = range(100, 120)
SNAPSHOTS = "monday", "tuesday"


def disk(storage, vmid):
    return f"{storage}:{vmid}/vm-{vmid}-disk-0.raw"


def commit(guest, content):
    content.data[:4096] = os.urandom(4096)
    expect(guest.commit(content.data[:4096]) == 0, "a guest cannot commit")


def take_all(source, node, storage, contents, since):
    """source: a directory. contents: {(vmid, snapshot or None): Content}"""
    _, said = move_all(node, source, storage, "--yes")
    ready = time.monotonic() - since
    move_all(node, source, storage, "--yes", "--start")
    guard.step(f"{node.pve}: ready to start after {ready:.1f} s, and all started after {time.monotonic() - since:.1f} s")
    expect(list(starts(node)) == list(reversed(GUESTS)), f"the starts are {starts(node)}\n{said}")
    expect(all([s[1:] for s in schedules_of(node, storage, vmid)] == [("day", 7)] for vmid in GUESTS), "a schedule is lost")
    for (vmid, snapshot), content in contents.items():
        content.check(node.file(disk(storage, vmid), snapshot))


def fail_over(cluster, east, west):
    source, refuge = east.add("dc"), west.add("pool")
    disks = add_guests(east, {vmid: f"onboot: 1\nstartup: order={200 - vmid}\n" for vmid in GUESTS})
    east.run("distcloud", "snapshot", "schedule", f"{source}/images", "--each", "--every", "day", "--keep", 7, well=(0, 1))
    contents = {(vmid, None): content for vmid, content in disks.items()}
    for snapshot in SNAPSHOTS:
        for vmid, content in disks.items():
            east("volume_snapshot", disk("dc", vmid), snapshot)
            contents[vmid, snapshot] = content.copy()
            content.write(east.file(disk("dc", vmid)))
    running = {vmid: Running(east.file(disk("dc", vmid))) for vmid in GUESTS}
    began = time.monotonic()
    move_all(west, source, "pool", "--check")
    guard.step(f"checked in {time.monotonic() - began:.1f} s")
    for vmid, guest in running.items():
        commit(guest, disks[vmid])
    homes.kill(cluster.of(site=east.site))
    died = time.monotonic()
    east.end()
    for guest in running.values():
        guest.process.communicate()
    take_all(source, west, "pool", contents, died)
    for vmid, content in disks.items():
        content.write(west.file(disk("pool", vmid)))
    await_copies(west, "pool", GUESTS)
    return refuge, contents


def test(bindir, root):
    with homes.distant(bindir, root) as cluster:
        leader = cluster.leader().site      # it dies too
        nodes = [Node(cluster, "east", "east1", leader), Node(cluster, "west", "west1", min(set(cluster.sites) - {leader}))]
        try:
            refuge, contents = fail_over(cluster, *nodes)
            homes.start(cluster.of(site=leader))
            cluster.wait_mounted()
            cluster.wait_healthy()
            nodes.append(east := Node(cluster, "east", "east1", leader))
            for vmid in GUESTS:     # as qm destroy does
                east.ask("vdisk_free", disk("dc", vmid))
                os.unlink(east.config_path(vmid))
            take_all(refuge, east, "dc", contents, time.monotonic())
        finally:
            for node in nodes:
                node.end()


if __name__ == "__main__":
    sys.exit(guard.main(test))
