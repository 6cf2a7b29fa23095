#!/usr/bin/env python3
"""Core servers are drained, then a whole site is removed, while files are written: nobody waits for it, nothing
is left where it was, and what was emptied can be killed. A drained server that is dead already costs nothing either.

usage: drain.py BINDIR DIRECTORY
"""

import json
import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.operations.draining import FILES, SIZE, Guest, read_files, state, write_files
from cluster import Cluster, Failure, main_guard, wait_for
from pauses import Pauses


def blocks_on(cluster, servers):
    ids, n = {s.id for s in servers}, 0
    for name in list(range(FILES)):
        shown = json.loads(cluster.distcloud("--json", "file", "show", f"/f{name}"))["blocks"]
        n += sum(b["blocks"] or 0 for b in shown if b["server"] in ids)
    return n


def wait_drained(cluster, servers):
    for s in servers:
        wait_for(f"{s} to be drained", lambda: state(cluster, s) == "drained", 300)
    wait_for("the last blocks to go", lambda: blocks_on(cluster, servers) == 0, 180)


def open_and_deleted(cluster, path):
    f = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
    os.write(f, os.urandom(SIZE))
    os.fsync(f)
    os.unlink(path)
    wait_for("the catalog to know it", lambda: cluster.status()["files"]["orphans"] == 1, 60)
    return f


def waits_for_nameless(cluster, server):
    """Such a file does not move, so the server is needed until it is closed."""
    def moves():
        return cluster.status()["moves"]
    wait_for("all other files to have moved", lambda: (m := moves())["counted"] and m["files_left"] <= 1, 300)
    if state(cluster, server) != "draining":
        raise Failure(f"{server} is {state(cluster, server)}, and has blocks of a deleted file that is open")
    wait_for("status to say why", lambda: "1 of them are deleted but open" in cluster.distcloud("status", well=(0, 1)))


def refused(cluster, *words, says):
    out = cluster.distcloud(*words, well=(2, 64))
    if says not in out:
        raise Failure(f"{' '.join(words)}: {out!r} does not say {says!r}")


def test(cluster):
    cluster.start()
    pauses = Pauses(cluster.root)
    data = write_files(cluster)
    a, b, c, d = cluster.sites
    refused(cluster, "server", "drain", "4711", says="no core server")
    refused(cluster, "server", "drain", "first", says="no server's number")
    refused(cluster, "site", "remove", "atlantis", says="no core server")

    guest = Guest(f"{cluster.mount(a)}/disk", 1, pauses)
    first = cluster.of("core", b)[0]
    deleted = open_and_deleted(cluster, f"{cluster.mount(b)}/deleted")
    cluster.distcloud("server", "drain", str(first.id))
    waits_for_nameless(cluster, first)
    os.close(deleted)
    wait_drained(cluster, [first])
    guest.stop()
    first.kill()
    cluster.wait_healthy()
    wait_for("it to be forgotten", lambda: "is not missed" in
             cluster.distcloud("server", "forget", str(first.id), well=(0, 2)), 30)
    if str(first.id) in [line.split()[0] for line in cluster.distcloud("server", "list").splitlines()]:
        raise Failure(f"{first} is forgotten and still in the list")
    print(f"{first} is drained and dead, and forgotten", flush=True)

    dead = cluster.of("core", c)[0]
    dead.kill()
    cluster.distcloud("server", "drain", str(dead.id))
    wait_for(f"{dead} to be drained", lambda: state(cluster, dead) == "drained", 300)
    cluster.wait_healthy()
    print(f"{dead} was dead, and is drained", flush=True)

    guest = Guest(f"{cluster.mount(a)}/disk2", 2, pauses)
    cluster.distcloud("site", "remove", d)
    wait_drained(cluster, cluster.of("core", d))
    guest.stop()
    refused(cluster, "site", "remove", c, says="too little")
    for s in cluster.of("core", d):
        s.kill()
    cluster.wait_healthy()
    read_files(cluster, d, data)
    for s in cluster.of("core", c):
        if s is not dead:
            s.kill()
    read_files(cluster, b, data)
    guest.check(f"{cluster.mount(b)}/disk2")
    print(f"{d} has no core server any more, {c} is down: everything can be read", flush=True)

    for s in cluster.of("core", c):
        s.start()
    cluster.distcloud("server", "undrain", str(dead.id))
    wait_for(f"{dead} to be up", lambda: state(cluster, dead) == "up", 60)
    cluster.wait_healthy()


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], sites=4, cores=2,
                                      options={"access": {"block": "256KiB"}})))
