#!/usr/bin/env python3
"""The remedy of no-bbr, in a kernel of its own that has BBR as a module: after modprobe tcp_bbr, servers that run
change their connections to it.

usage: bbr_module.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nfs import nfs_client
from cluster import Cluster, run, wait_for


def in_guest(bindir):
    def algorithms():
        lines = run(["ss", "-HtinO", "state", "established", "dport", "=", ":7200"]).splitlines()
        return {" bbr " in line for line in lines}

    os.environ["PATH"] = "/usr/sbin:/usr/bin:/sbin:/bin"
    cluster = Cluster(bindir, "/mnt/cluster", sites=0, hints=(1, 1, 1))
    os.makedirs(cluster.root)
    cluster.write_configs()
    cluster.format()
    for server in cluster.servers:
        server.start()
    wait_for("a server to miss the module", lambda: any("tcp_bbr is not loaded" in s.log_tail(100) for s in cluster.servers), 120)
    wait_for("connections without BBR", lambda: algorithms() == {False}, 120, 0.5)
    run(["modprobe", "-d", "/run/r", "tcp_bbr"])
    wait_for("all connections to use BBR", lambda: algorithms() == {True}, 120, 0.5)
    print("running servers have changed to BBR")


def test(cluster):
    nfs_client.network([])
    guest = nfs_client.Guest(cluster.root, nfs_client.in_guest(cluster.bindir))
    try:
        print(guest.wait(600))
    finally:
        guest.end()


if __name__ == "__main__":
    nfs_client.main(test, lambda *args: Cluster(*args, sites=0), in_guest)
