#!/usr/bin/env python3
"""Over links of 30 Mbit/s everything crosses once: what is written, and what a replica that was away gets.

What is sent again while it is on its way comes behind itself and makes the link slower still. Bytes are
counted, not seconds.

usage: slow_link.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from cluster import wait_for
from drill import guard, net, topology
from drill.guard import expect, step
from drill.servers import NetCluster

MBITS = 30
MIB = 1 << 20
FILE_MIB = 24
ONCE = 1.4          # with headers, what TCP itself repeats, and all that servers tell one another
ONCE_AGAIN = 2.0    # repair asks before it copies, and may begin while the last writes are under way


def crossed(n, site):
    """Bytes that have come to the site from the others."""
    gateway = f"gw-{site}"
    return sum(int(way["bytes"]) for link in n.topology.links.values() if gateway in link.ends
               for way in [n.wan.show()[link.name][1 - link.ends.index(gateway)]])


def write(path):
    with open(path, "wb") as f:
        for _ in range(FILE_MIB):
            f.write(os.urandom(MIB))
        f.flush()
        os.fsync(f.fileno())


def once(n, cluster):
    """With all replicas there."""
    home, *others = cluster.sites
    before = [crossed(n, site) for site in others]
    write(f"{cluster.mount(home)}/written")
    cluster.distcloud("file", "show", "/written")
    wait_for("all replicas to have it", lambda: min(c - b for c, b in zip(
        [crossed(n, site) for site in others], before)) > FILE_MIB * MIB, 120)
    for site, b in zip(others, before):
        times = (crossed(n, site) - b) / MIB / FILE_MIB
        expect(f"{times:.2f} times the file came to {site}", times < ONCE)
        step(f"written: {times:.2f} times the file came to {site}")


def repaired(n, cluster):
    """A replica that was away."""
    home, _, away = cluster.sites
    servers = cluster.of("core", away)
    for s in servers:
        s.kill()
    write(f"{cluster.mount(home)}/repaired")
    before = crossed(n, away)
    for s in servers:
        cluster.start_server(away, s.name)
    wait_for("the file to come", lambda: crossed(n, away) - before > FILE_MIB * MIB, 120)
    wait_for("no block to be stale", lambda: "no block" in cluster.distcloud("file", "show", "/repaired"), 120)
    times = (crossed(n, away) - before) / MIB / FILE_MIB
    expect(f"{times:.2f} times the file came to {away}", times < ONCE_AGAIN)
    step(f"repaired: {times:.2f} times the file came to {away}")


def test(bindir, root):
    t = topology.load(os.path.join(folders.TOPOLOGIES, "triangle.conf"))
    for site in t.sites.values():
        site.servers["hint"] = 1
    for link in t.links.values():
        link.delay, link.rate = 0.01, MBITS * 1e6
    with net.Network(t, os.path.join(root, "net"), bindir) as n:
        n.wait_converged(60)
        cluster = NetCluster(n, {"core": {"capacity": "1GiB", "journal": "128MiB"}})
        try:
            cluster.start(60)
            cluster.wait_healthy(120)
            once(n, cluster)
            repaired(n, cluster)
            expect(f"no server ended by itself: {cluster.crashed()}", not cluster.crashed())
        finally:
            cluster.remove()


if __name__ == "__main__":
    sys.exit(guard.main(test))
