#!/usr/bin/env python3
"""The datastore by NFS, from a real Linux kernel: calls through two sites' servers at once, then a server dies under a
client that writes. Its address leads to the server of another site from then on, as an operator's routing would have
it: the client goes on, and nothing that was acknowledged is missing.

usage: nfs.py BINDIR DIRECTORY [VERSION VERSION]

The versions of NFS in the two sites: what the client takes by default, and 3.
"""

import fcntl
import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import scrape, serve_http, total
from lab.nfs import nfs_client
from lab.nfs.nfs_cluster import ADDRESS, RECORD, RECORDS, NfsCluster, lead
from cluster import Failure, wait_for

HERE = os.path.dirname(os.path.abspath(__file__))


def acknowledged(path):
    try:
        with open(path) as f:
            return int(f.read() or 0)
    except FileNotFoundError:
        return 0


def look_at_locks(mount, clients):
    """The clients of version 4 have claimed theirs at the other server."""
    for n, version in enumerate(clients):
        with open(f"{mount}/unstable{n}", "rb") as f:
            try:
                fcntl.lockf(f, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                continue
        if version != "3":
            raise Failure(f"what a client with version {version} had locked is free since its server died")


def check(mount, clients):
    for i in range(RECORDS):
        with open(f"{mount}/records{i % clients}", "rb") as f:
            f.seek(i * RECORD)
            if f.read(RECORD) != i.to_bytes(4, "big") * (RECORD // 4):
                raise Failure(f"record {i} was acknowledged, and is not there")
    for n in range(clients):
        with open(f"{mount}/unstable{n}", "rb") as f:
            if f.read() != b"\xa5" * (4 << 20):
                raise Failure("what the client had not committed when its server died did not come again")


def is_a_hypervisor(hint):
    """The guest is one. Its writes come from the address of lead() by now."""
    samples = scrape(hint)
    clients = {labels["hypervisor"] for _, labels, _ in samples if labels.get("protocol") == "nfs"}
    return nfs_client.GUEST in clients and any(
        total(samples, "hypervisor_up", hypervisor=client) and
        total(samples, "image_bytes_total", hypervisor=client, op="write", image="/records0") for client in clients)


def test(cluster):
    first, second = (ADDRESS[s] for s in cluster.sites[:2])
    versions = sys.argv[3:] or ["default", "3"]
    clients = sorted(set(versions))
    nfs_client.network(ADDRESS.values())
    serve_http(cluster)
    cluster.start()
    shared = os.path.join(cluster.root, "shared")
    os.makedirs(shared)
    guest = nfs_client.Guest(cluster.root, f"exec {sys.executable} {HERE}/nfs_in_guest.py {first} {second} {shared} {' '.join(versions)}\n")

    def has_written(records):
        return guest.ended() or acknowledged(f"{shared}/acknowledged") >= records
    try:
        wait_for("the guest to write", lambda: has_written(100), 120)
        if not guest.ended():
            cluster.of("access", cluster.sites[0])[0].kill()
            lead(first, second)
        wait_for("the guest to go on", lambda: has_written(RECORDS - 50), 120)
        if not guest.ended():
            look_at_locks(cluster.mount(cluster.sites[2]), clients)
            wait_for("the guest to be a hypervisor", lambda: is_a_hypervisor(cluster.of("hint")[0]), 30, 0.3)
        with open(f"{shared}/looked", "w"):
            pass
        print(guest.wait())
    finally:
        guest.end()
    check(cluster.mount(cluster.sites[2]), len(clients))


if __name__ == "__main__":
    nfs_client.main(test, NfsCluster)
