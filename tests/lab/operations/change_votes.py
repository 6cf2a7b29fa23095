#!/usr/bin/env python3
"""Votes change while a writer in each site syncs, and names are made. No file of a running server is edited.

One vote becomes three. The first machine is lost, is replaced, and comes back. All servers restart with files
that name only the lost one. TLS is turned on, three votes become one again, and that one moves with
the CA's key. What must be refused on the way gets a sentence.

usage: change_votes.py BINDIR DIRECTORY
       change_votes.py BINDIR DIRECTORY 8171c3a     # instead: a cluster that this release made is upgraded and gets
                                                    # TLS, and its votes move; no rename may take a second
"""

import json
import os
import socket
import sys
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.released import upgrading
from lab.released.upgrading import Load, expect, log_of
from cluster import Cluster, Server, main_guard, run, wait_for
from workload import longest_gap

STALL_MAX = 1.0


class Newcomer(Server):
    """A hint server that no other file names. Its own names those that it is to ask first."""

    def __init__(self, cluster, site, number, asks):
        super().__init__(cluster, site, "hint", number)
        self.asks = asks
        self.write_config()
        self.format()
        cluster.newcomers.append(self)
        cluster.servers.append(self)

    def write_config(self):
        self.cluster.named, before = [*self.asks, self], self.cluster.named
        super().write_config()
        self.cluster.named = before


class Changing(Cluster):
    def __init__(self, *args, **kw):
        super().__init__(*args, **kw)
        self.named, self.newcomers = self.of("hint"), []

    def common_config(self):
        everybody, self.servers = self.servers, self.named
        lines = super().common_config()
        self.servers = everybody
        return lines

    def distcloud_argv(self, *args):
        """As on the machine of a core server, which has learned where the hint servers are."""
        return [os.path.join(self.bindir, "distcloud"), "--config", self.of("core")[-1].config, *args]

    def vote(self, *args, well=(0,)):
        """With a file that has the sections of all that have ever run."""
        self.named, before = self.named + self.newcomers, self.named
        path = self.of("core")[-1].base + "-votes.conf"
        with open(path, "w") as f:
            f.write("\n".join(self.common_config()))
        self.named = before
        return run([os.path.join(self.bindir, "distcloud"), "--config", path, "vote", *map(str, args)], well,
                   timeout=120)

    def votes(self):
        return {v["id"]: v["vote"] for v in self.status()["votes"]}


class Renamer(threading.Thread):
    """Renames a file in one site and back in another, so that each rename goes through the catalog's log."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.mounts, self.times, self.error, self.ends = [cluster.mount(s) for s in cluster.sites[1:]], [], None, False
        with open(os.path.join(self.mounts[0], "name-0"), "w"):
            self.start()

    def run(self):
        try:
            while not self.ends:
                turn = len(self.times) % 2
                os.rename(f"{self.mounts[turn]}/name-{turn}", f"{self.mounts[turn]}/name-{1 - turn}")
                self.times.append(time.monotonic())
                time.sleep(0.01)
        except OSError as e:
            self.error = e

    def stop(self, pauses=None):
        count = len(self.times)
        wait_for("more renames", lambda: len(self.times) > count + 3 or self.error)
        longest = longest_gap(self.times, pauses=pauses)
        self.ends = True
        self.join(60)
        expect(not self.error and not self.is_alive(), f"renaming: {self.error or 'hangs'}")
        print(f"{len(self.times)} renames, the slowest took {longest:.3f} s")
        return longest


def says(said, *parts):
    expect(all(p in said for p in parts), f"{parts} are missing in: {said}")


def ends_with(cluster, server, code, sentence):
    process = server.process
    server.wait_gone(60)
    expect(process.returncode == code, f"{server} has ended with {process.returncode}")
    says(log_of(server), sentence)
    cluster.servers.remove(server)


def one_becomes_three(cluster, first):
    says(cluster.vote("remove", first.id, well=(2,)), "no vote would be left")
    says(cluster.vote("add", 77, well=(2,)), "[hint 77]")
    says(cluster.vote("add", cluster.of("core")[0].id, well=(2,)), "a core or access server has the id")
    says(cluster.vote("remove", 77, well=(2,)), "has no hint server 77")
    says(cluster.vote("move", first.id, first.id, well=(2,)), "named twice")
    second, third = (Newcomer(cluster, site, 1, [first]) for site in cluster.sites[1:])
    second.start()
    says(cluster.vote("add", "--no-vote", second.id), "without a vote")
    says(cluster.vote("add", "--timeout", "2s", second.id, third.id, well=(1,)), "not finished")
    wait_for("status to name it", lambda: f"the votes are changing: hint server {third.id} is not heard" in
             cluster.status()["notices"])
    says(cluster.vote("add", "--no-vote", first.id, well=(2,)), "another change of the votes is not finished")
    expect(cluster.votes() == {first.id: True, second.id: False, third.id: False}, "a vote was given too early")
    third.start()
    wait_for("three votes", lambda: list(cluster.votes().values()) == [True] * 3)
    says(cluster.vote("add", second.id, third.id), "nothing to do")
    cluster.wait_healthy()
    return second, third


def first_is_replaced(cluster, first, others):
    first.kill()
    wait_for("another leader", lambda: cluster.leader() in others)
    says(cluster.vote("remove", others[0].id, well=(2,)), "only 1 of 2 votes would count")
    alone = Newcomer(cluster, first.site, 3, [])
    alone.start()
    wait_for(f"{alone} to lead", lambda: " server.hints: " in log_of(alone))
    term = cluster.status()["term"]
    cluster.vote("move", "--timeout", "1s", first.id, alone.id, well=(1,))
    ends_with(cluster, alone, 1, "it was formatted as a cluster of its own")
    time.sleep(2)       # longer than a server counts as heard
    status = cluster.status()
    expect("hint-foreign" in [c["code"] for c in status["checks"] if c["server"] == alone.id]
           or status["term"] != term, f"status says {status['checks']}")    # a later leader may not have met it
    cluster.vote("remove", alone.id)
    new = Newcomer(cluster, first.site, 2, others[:1])
    new.start()
    says(cluster.vote("move", first.id, new.id), f"{first.id} is removed", f"{new.id} votes")
    cluster.wait_healthy()
    first.start()
    ends_with(cluster, first, 2, "was removed from the cluster")
    says(cluster.vote("add", first.id, well=(2,)), "never used again")
    top = json.loads(cluster.distcloud("--json", "top"))["servers"]
    expect(sorted(s["id"] for s in top if s["up"]) == sorted(s.id for s in cluster.servers), f"top shows {top}")
    return new


def command_finds_them(cluster):
    """With a file in which all addresses are out of date, and with a directory that does not answer."""
    core = cluster.of("core")[-1]
    with open(core.config) as f:
        sections = [s for s in f.read().split("\n\n") if "[hint " not in s]
    hints, path = os.path.join(core.directory, "hints"), core.base + "-other.conf"

    def ask(addresses, *args):
        with open(path, "w") as f:
            f.write("\n\n".join(sections + [f"[hint {i}]\naddress = {a}\n" for i, a in addresses.items()]))
        run([os.path.join(cluster.bindir, "distcloud"), "--config", path, *args], timeout=60)

    deaf = {s.id: socket.socket() for s in cluster.of("hint")}
    for server in cluster.of("hint"):
        deaf[server.id].bind((server.address.split(":")[0], 0))
    ask({i: "%s:%d" % s.getsockname() for i, s in deaf.items()}, "site", "list")
    os.rename(hints, hints + ".aside")
    os.mkfifo(hints)
    ask({s.id: s.address for s in cluster.of("hint")}, "site", "list")
    os.rename(hints + ".aside", hints)


def three_become_one(cluster):
    leader = wait_for("a leader", cluster.leader)
    stays = next(s for s in cluster.of("hint") if s is not leader)
    going = [s for s in cluster.of("hint") if s is not stays]
    says(cluster.vote("remove", *(s.id for s in going)), f"votes: {stays.id}\n")
    last = Newcomer(cluster, stays.site, 4, [stays])
    cluster.distcloud("cert", "issue", last.config)
    last.start()
    for server in going:    # before the only one goes that they can ask
        ends_with(cluster, server, 2, "was removed from the cluster")
    cluster.vote("move", stays.id, last.id)
    stays.kill()
    cluster.servers.remove(stays)
    cluster.distcloud("cert", "renew", "admin")
    states = {c["id"]: c["state"] for c in json.loads(cluster.distcloud("--json", "cert", "show"))["certs"]}
    expect(all(states[s.id] == "revoked" for s in [*going, stays]), f"removed servers keep certificates: {states}")
    cluster.wait_healthy()
    expect(not any("revoked" in w for w in cluster.status().get("warnings", [])), "status warns of removed servers")


def test(cluster):
    cluster.start()
    first = cluster.of("hint")[0]
    load, renamer = Load(cluster), Renamer(cluster)
    others = one_becomes_three(cluster, first)
    first_is_replaced(cluster, first, others)
    command_finds_them(cluster)
    load.goes_on()
    renamer.stop()
    for site in cluster.sites:
        load.stop(site)
    expect(not cluster.stop(), "servers had to be killed")
    cluster.start()
    cluster.wait_healthy()
    for site in cluster.sites:
        load.start(site)
    cluster.demand_tls()
    three_become_one(cluster)
    load.goes_on()
    load.verify()


def after_upgrade(cluster):
    upgrading.start_old(cluster)
    cluster.wait_healthy()
    load = Load(cluster)
    old = cluster.of("hint")
    says(cluster.vote("remove", old[0].id, well=(2,)), "older release")
    for server in cluster.servers:
        upgrading.install(server, "new")
    upgrading.follow(cluster, load)
    says(cluster.vote("remove", old[0].id, well=(2,)), "finish the upgrade")
    cluster.distcloud("upgrade", "--finish")
    cluster.demand_tls()
    renamer = Renamer(cluster)
    for _ in old:
        leader = wait_for("a leader", cluster.leader)
        goes = leader if leader in old else next(s for s in old if s in cluster.servers)
        new = Newcomer(cluster, goes.site, 2, [leader])
        cluster.distcloud("cert", "issue", new.config)
        new.start()
        cluster.vote("move", goes.id, new.id)
        ends_with(cluster, goes, 2, "was removed from the cluster")
        cluster.wait_healthy()
        load.goes_on()
    longest = renamer.stop(load.pauses)
    expect(longest < STALL_MAX, f"a rename took {longest:.3f} s")
    expect(cluster.votes() == {s.id: True for s in cluster.newcomers}, f"the votes are {cluster.votes()}")
    load.verify()


if __name__ == "__main__":
    CLUSTER = Changing(sys.argv[1], sys.argv[2], cores=1, hints=() if upgrading.RELEASE else (1, 0, 0),
                       options={"core": {"capacity": "1GiB", "journal": "8MiB"}})
    sys.exit(main_guard(after_upgrade if upgrading.RELEASE else test, CLUSTER, upgrading.find_programs))
