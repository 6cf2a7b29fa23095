#!/usr/bin/env python3
"""A disk dies under a guest, and no operator comes. After a pause its data is rebuilt in its site, the status goes on
naming it, and it is used again when it returns.

usage: rebuild.py BINDIR DIRECTORY
"""

import json
import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.operations.draining import Guest, state
from cluster import Cluster, Failure, main_guard, wait_for

MIB = 1 << 20
BLOCKS = 8


def check(cluster, code):
    return next((c for c in cluster.status()["checks"] if c["code"] == code), None)


def says(cluster, code, *words):
    def found():
        problem = check(cluster, code)
        return problem and all(word in problem["text"] for word in words)
    wait_for(f"{code} with {words}", found, 90, 0.2)


def blocks_on(cluster, server):
    shown = json.loads(cluster.distcloud("--json", "file", "show", "/image"))["blocks"]
    return sum(b["blocks"] or 0 for b in shown if b["server"] == server.id)


def test(cluster):
    first, _, last = cluster.sites
    cluster.start()
    says(cluster, "rebuild-off")
    cluster.distcloud("status")
    for wrong in ("0s", "31d", "soon"):
        cluster.distcloud("rebuild", "pause", wrong, well=(64,))
    cluster.distcloud("policy", "set", "--rebuild-after", "2s")
    if json.loads(cluster.distcloud("--json", "rebuild", "pause")) != {"changed": True, "paused_s": 4 * 3600}:
        raise Failure("a pause does not last four hours")
    image = f"{cluster.mount(first)}/image"
    with open(image, "wb") as f:
        f.write(os.urandom(32 * MIB))
        os.fsync(f.fileno())
    dead, heir = sorted(cluster.of("core", last), key=lambda core: -blocks_on(cluster, core))
    guest = Guest(image, 1, None)
    try:
        dead.kill()
        says(cluster, "rebuild-held", f"core server {dead.id} ", "rebuilds are paused")
        cluster.distcloud("rebuild", "pause", "1s")
        says(cluster, "rebuilt", f"core server {dead.id} ", last)
        cluster.wait_healthy()
        seq = guest.seq
        wait_for("the guest to go on", lambda: guest.seq > seq + 10 or guest.error, 60)
    finally:
        guest.stopping.set()
        guest.join()
    if guest.error or blocks_on(cluster, heir) < BLOCKS:
        raise Failure(f"the guest: {guest.error}; the other disk in {last} has {blocks_on(cluster, heir)} blocks")
    guest.check(f"{cluster.mount(last)}/image")
    print(cluster.distcloud("status"), flush=True)
    if "not paused" not in cluster.distcloud("rebuild", "resume"):
        raise Failure("the pause has not ended by itself")
    dead.start()
    wait_for("the disk to be used again", lambda: state(cluster, dead) == "up", 60, 0.2)
    if check(cluster, "rebuilt"):
        raise Failure("the status still calls the disk dead")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
