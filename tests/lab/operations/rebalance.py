#!/usr/bin/env python3
"""A core server is added to each site while files are written. Files stay where they are until the operator says so,
then they spread over old and new ones, and space on the old ones comes back; nobody waits for it. With an old server of any
site gone everything can be read.

usage: rebalance.py BINDIR DIRECTORY
"""

import json
import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.operations.draining import Guest, read_files, write_files
from cluster import Cluster, Failure, main_guard, wait_for
from pauses import Pauses

# Of a site's data, on either of its two servers. Each of some 75 blocks goes to one or the other by
# chance, which file numbers draw: less than 0.3 happens once in 700 runs, less than 0.2 once in a million.
SMALLEST_SHARE = 0.2
GROWN = 1.15            # what a site stores then, at most: what left is deleted
SMALL = 2 << 20         # what an empty server has


def stored(cluster, server):
    space = json.loads(cluster.distcloud("--json", "server", "show", str(server.id)))["space"]
    return space["total"] - space["free"] - space["granted"] - space["reserve"]


def moves(cluster):
    return json.loads(cluster.distcloud("--json", "rebalance", "status"))


def add(cluster, server):
    cluster.servers.append(server)
    server.write_config()
    server.format()
    server.start()
    wait_for(f"{server} to be up", lambda: any(
        s["id"] == server.id and s["state"] == "up" for s in cluster.status()["servers"]), 30)


def shares(cluster):
    """Per site, what each of its core servers stores."""
    return {site: [stored(cluster, s) for s in cluster.of("core", site)] for site in cluster.sites}


def is_even(cluster, before):
    return all(min(has) >= SMALLEST_SHARE * sum(has) and sum(has) <= GROWN * before[site][0]
               for site, has in shares(cluster).items())


def test(cluster):
    new = [cluster.of("core", site)[1] for site in cluster.sites]
    for s in new:
        cluster.servers.remove(s)
    cluster.start()
    pauses = Pauses(cluster.root)
    data = write_files(cluster)
    written = sum(map(len, data.values()))
    wait_for("all third copies", lambda: all(has[0] >= written for has in shares(cluster).values()), 60)
    before = shares(cluster)
    if "all files lie where they belong" not in cluster.distcloud("rebalance", "status"):
        raise Failure("a cluster that did not change has something to move")

    guests = [Guest(f"{cluster.mount(site)}/disk{i}", i, pauses) for i, site in enumerate(cluster.sites)]
    for s in new:
        add(cluster, s)
    wait_for("files to be counted", lambda: moves(cluster)["files_to_spread"] >= len(data), 60)
    time.sleep(3)
    said = cluster.distcloud("rebalance", "status")
    if "rebalance start" not in said or " min" not in said:
        raise Failure(f"rebalance status does not say when it begins: {said}")
    if max(stored(cluster, s) for s in new) > SMALL:
        raise Failure("files went to new core servers before it was time")
    cluster.distcloud("rebalance", "stop")
    if "stopped" not in cluster.distcloud("status", well=(0, 1)):
        raise Failure("status does not say that rebalancing is stopped")

    began = time.monotonic()
    cluster.distcloud("rebalance", "start")
    wait_for("files to lie where they belong", lambda: moves(cluster)["files_to_spread"] == 0, 300)
    print(f"{len(data)} files went in {time.monotonic() - began:.1f} s", flush=True)
    wait_for("the servers of each site to have their shares", lambda: is_even(cluster, before), 180, 0.5)
    for guest in guests:
        guest.stop()
    after = shares(cluster)
    for site in cluster.sites:
        print(f"{site}: {before[site][0] >> 10} KiB on one core server, now "
              f"{' and '.join(str(n >> 10) for n in after[site])} KiB", flush=True)

    cluster.wait_healthy()
    for i, site in enumerate(cluster.sites):
        old, reader = cluster.of("core", site)[0], cluster.sites[i - 1]
        old.kill()
        read_files(cluster, reader, data)
        for guest in guests:
            guest.check(guest.path.replace(f"/{cluster.sites[guest.number]}/", f"/{reader}/"))
        old.start()
        cluster.wait_healthy()
        print(f"without {old} everything can be read", flush=True)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], sites=3, cores=2,
                                      options={"access": {"block": "256KiB"}})))
