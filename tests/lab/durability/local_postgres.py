#!/usr/bin/env python3
"""PostgreSQL with local durability (P14), in three sites 30 ms apart. Power cuts of the home or of all sites, with their
disks' file systems, lose no commit. A takeover leaves a sound database with a prefix of the commits, and those that are
missing span no more than the lag. Some rounds cut or slow the home's links first, and some come during a repair.

usage: [ROUNDS=20] [SEED=n] local_postgres.py BINDIR DIRECTORY      so many power cuts, and as many takeovers
"""

import json
import os
import random
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability import homes, postgres
from lab.faults.file_systems import FileSystem
import isolate
from cluster import Cluster, Failure
from drill import guard
from drill.guard import expect, step
from drill.servers import NetCluster

ROUNDS = int(os.environ.get("ROUNDS", "20"))
SEED = int(os.environ.get("SEED", "1"))
LAG = 1
# What happens to the home's links first, and for how many seconds at most.
LINKS = {"whole": ("", 0), "cut": ("loss {} 100%", 2 * LAG), "slow": ("rate {} 1Mbit", 3 * LAG)}
PACES = (0.001, 0.01, 0.1)      # with the last, the lag ends a run of commits sooner than the room in the log
BALLAST = 24 << 20


class Powered(NetCluster):
    """The servers of a site share a file system."""

    def __init__(self, *args):
        super().__init__(*args)
        self.disks = {site: FileSystem(f"{self.root}/{site}.disk/all", 2048) for site in self.sites}
        for s in self.servers:
            s.directory = os.path.join(self.disks[s.site].mount, s.name)

    def start(self, seconds=60):
        for disk in self.disks.values():
            disk.make()
        Cluster.start(self, seconds)

    def remove(self):
        self.kill_all()
        for disk in self.disks.values():
            disk.remove()


class Story:
    def __init__(self, cluster, database):
        self.cluster, self.database, self.draw = cluster, database, random.Random(SEED)
        self.home, self.last, self.results = cluster.sites[0], 0, []
        database.create(cluster.mount(self.home) + "/pg")
        self.group = homes.Group(cluster, "/pg", LAG)
        self.start_in(self.home)
        database.wait_ready()

    def start_in(self, site):
        self.home = self.group.site = site
        self.database.start(self.cluster.mount(site) + "/pg")

    def others(self):
        return [site for site in self.cluster.sites if site != self.home]

    def begin_repair(self, client):
        """A core server misses commits and a large file, and gets them over slow links."""
        core = self.cluster.of("core", self.draw.choice(self.cluster.sites))[0]
        core.kill()
        with open(self.cluster.mount(self.home) + "/ballast", "wb") as f:
            f.write(os.urandom(BALLAST))
            os.fsync(f.fileno())
        client.goes_on(10)
        homes.break_links(self.cluster, core.site, "rate {} 20Mbit")
        core.start()
        time.sleep(self.draw.uniform(1, 2))

    def work(self, links, repair):
        """Up to the moment of the loss. (the client, whether files were being repaired)"""
        client = postgres.Client(self.database, self.last + 1, self.draw.choice(PACES))
        client.goes_on(10)
        if repair:
            self.begin_repair(client)
        time.sleep(self.draw.uniform(0, 1.5))
        self.group.wait_logs(self.home, "pg_wal")
        repairs = repair and json.loads(self.group.command("--json", "status", well=(0, 1)))["health"] != "healthy"
        fault, longest = LINKS[links]
        if fault:
            homes.break_links(self.cluster, self.home, fault)
            time.sleep(self.draw.uniform(0.1, longest))
        expect(f"the client works: {client.said}", client.is_alive())
        return client, repairs

    def cut_power(self, sites, client):
        """What is on its way is lost, too."""
        homes.kill([s for s in self.cluster.servers if s.site in sites])
        homes.break_links(self.cluster, self.home, "cut {}")
        self.database.kill()
        client.join(120)
        for site in sites:
            self.cluster.disks[site].cut_power()
        self.cluster.network.faults.clear()

    def power_returns(self, sites):
        homes.start([s for s in self.cluster.servers if s.site in sites])
        self.cluster.wait_mounted(120, sites)

    def power_cut(self, client, everywhere):
        """The database may start elsewhere before the home is back, and has to wait for it then."""
        old, new = self.home, self.draw.choice(self.cluster.sites)
        self.cut_power(self.cluster.sites if everywhere else [old], client)
        if everywhere:
            self.power_returns(self.others())
        if new != old:
            self.start_in(new)
            time.sleep(self.draw.choice((0, 8)))
        self.power_returns([old])
        if new == old:
            self.start_in(new)
        self.database.wait_ready()

    def takeover(self, client):
        """False: the log had just ended, so there was nothing to take over."""
        old, new, early = self.home, self.draw.choice(self.others()), self.draw.random() < 0.3
        self.cut_power([old], client)
        self.group.site = new
        needed = bool(self.group.show()["files"])
        if needed:
            self.group.take_over()
        if early:
            self.power_returns([old])
        self.start_in(new)
        self.database.wait_ready()
        if not early:
            self.power_returns([old])
        return needed

    def round(self, kind, links, repair):
        began = time.monotonic()
        client, repairs = self.work(links, repair)
        if kind == "takeover":
            kind = kind if self.takeover(client) else "loss without a log"
        else:
            self.power_cut(client, kind == "power cut of all")
        self.last = self.database.last_left("--schema=public")
        expect(f"commit {self.last} was made", client.first - 1 <= self.last <= max(client.confirmed) + 1)
        lost, span = self.group.judge(client.confirmed, self.last)
        self.results.append((kind, repairs, lost, span))
        step(f"{len(self.results):2}: {kind}, links {links}{', in a repair' * repairs}: {len(client.confirmed)} commits, "
             f"{lost} lost in {span:.3f} s; the round took {time.monotonic() - began:.0f} s")
        if lost and kind != "takeover":
            raise Failure(f"{lost} confirmed commits are lost without a takeover")
        self.cluster.wait_healthy()

    def takeovers(self):
        return [result for result in self.results if result[0] == "takeover"]


def tell(story):
    for n in range(ROUNDS):
        links, repair = list(LINKS)[(n + 1) % len(LINKS)], n % 4 == 1
        story.round(story.draw.choice(("power cut of the home", "power cut of all")), links, repair)
        for _ in range(5):
            if len(story.takeovers()) == n:
                story.round("takeover", links, repair)
    story.database.last_left()
    _, repairs, lost, spans = zip(*story.takeovers())
    step(f"{story.last} commits; {ROUNDS} power cuts lost none; {len(lost)} takeovers, {sum(repairs)} in a repair; "
         f"{sum(map(bool, lost))} of them lost {sum(lost)} commits, and the largest span was {max(spans):.3f} s")
    expect("all takeovers were made, some in a repair, and some with a loss", len(lost) == ROUNDS and any(repairs) and any(lost))


def test(bindir, root):
    isolate.open_way_to(root)
    database = postgres.Postgres(os.path.join(root, "postgres"))
    try:
        with homes.distant(bindir, root, Powered) as cluster:
            tell(Story(cluster, database))
    finally:
        database.kill()


if __name__ == "__main__":
    if not postgres.PROGRAMS:
        print("not installed: postgresql")
        sys.exit(77)
    sys.exit(guard.main(test))
