#!/usr/bin/env python3
"""`distcloud wait` after a power cut: it ends when a guest can read and commit, and no sooner, in whatever order votes and data
return. boot_guests.py has its service under systemd.

usage: power_returns.py BINDIR DIRECTORY [PART]

Without PART there are three sites.
PART:  one     one site with three disks
       two     two data sites and a witness, where flushes wait for both
       alone   ... or where one goes on
       home    three sites, and a disk with local durability
"""

import contextlib
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.posix.posix_calls import expect
from cluster import Cluster, main_guard, run, wait_for

SHAPE = "".join(sys.argv[3:])
ROOMS = dict(sites=2, cores=1, hints=(1, 1, 1))
DATA = os.urandom(1 << 20)


def argv(server, limit, *words):
    return [f"{server.cluster.bindir}/distcloud", "--config", server.config, "--timeout", limit, *words, "wait"]


class Waiter:
    def __init__(self, server):
        self.server, self.path = server, f"{server.cluster.root}/waiter"
        with open(self.path, "w") as log:
            self.process = subprocess.Popen(argv(server, "10min"), stdout=log, stderr=log)

    def said(self):
        with open(self.path) as f:
            return f.read()

    def waits_for(self, words):
        wait_for(f"it to wait for {words}", lambda: self.process.poll() is not None or words in self.said(), 60)
        expect(f"its exit code, after {self.said()}", self.process.poll(), None)

    def ends(self):
        wait_for("the wait to end", lambda: self.process.poll() is not None, 120)
        expect(f"its exit code, after {self.said()}", self.process.returncode, 0)
        with open(f"{self.server.mount}/vm/disk", "r+b") as f:
            expect("the disk has its data", f.read() == DATA, True)
            os.pwrite(f.fileno(), DATA[:4096], 0)
            os.fsync(f.fileno())


def start(servers):
    for server in servers:
        server.start()


def three_sites(cluster, access):
    first, second, third = cluster.sites
    start(cluster.of(site=first))
    waiter = Waiter(access)
    waiter.waits_for("no majority")
    said = json.loads(run(argv(access, "1s", "--json"), (1,)).split("\n", 1)[1])
    expect("at the limit", (said["ready"], "no majority" in said["why"]), (False, True))
    start(cluster.of("hint", third))
    waiter.waits_for("are down")
    start(cluster.of("core", second))
    waiter.ends()
    cluster.distcloud("wait", well=(2,))    # a machine without an access server


def two_sites(cluster, access):
    first, second = cluster.sites
    start([s for s in cluster.servers if s.site != second])
    waiter = Waiter(access)
    waiter.waits_for(f"every fsync waits for {second}")
    start(cluster.of(site=second))
    waiter.ends()


def alone(cluster, access):
    start([s for s in cluster.servers if s.site != cluster.sites[1]])
    Waiter(access).ends()


def home(cluster, access):
    (own,) = cluster.of("core", access.site)
    start([s for s in cluster.servers if s is not own])
    waiter = Waiter(access)
    waiter.waits_for("is down")
    start([own])
    waiter.ends()


def one_site(cluster, access):
    cores = cluster.of("core")
    start([*cluster.of("hint"), access, cores[0]])
    waiter = Waiter(access)
    waiter.waits_for("are down")
    start(cores[1:2])
    waiter.ends()


def test(cluster):
    cluster.start()
    if SHAPE in ("two", "alone"):
        cluster.distcloud("policy", "set", "--alone", "wait" if SHAPE == "two" else "go-on")
    cluster.wait_healthy()
    access = cluster.of("access")[0]
    os.mkdir(f"{access.mount}/vm")
    if SHAPE == "home":
        cluster.distcloud("durability", "set", "--yes", f"{access.mount}/vm", "local")
    disk = os.open(f"{access.mount}/vm/disk", os.O_WRONLY | os.O_CREAT)

    def commit():
        os.pwrite(disk, DATA, 0)
        os.fsync(disk)
        return SHAPE != "home" or cluster.status()["durability"]["logs"]
    wait_for("an intent log", commit, 60, 0.2)
    run(argv(access, "1min"))
    cluster.kill_all()
    with contextlib.suppress(OSError):
        os.close(disk)
    {"": three_sites, "two": two_sites, "alone": alone, "home": home, "one": one_site}[SHAPE](cluster, access)


if __name__ == "__main__":
    shape = {"two": ROOMS, "alone": ROOMS, "one": dict(sites=1, cores=3)}.get(SHAPE, dict(cores=1))
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], options={"core": {"capacity": "1GiB", "journal": "8MiB"}}, **shape)))
