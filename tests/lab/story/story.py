#!/usr/bin/env python3
"""Everything together, with TLS over lossy links and by the commands of the manual. A cluster of an earlier release is
upgraded under running guests. These use the mount, NFS and NBD, some with local durability, and then get scheduled snapshots in
quick motion. They migrate, and go through a replaced disk, a replaced machine, a lost site and a restore of the catalog.
Every disk and snapshot is compared with a model (disk_model.py).

usage: story.py BINDIR DIRECTORY RELEASE
"""

import os
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.cities import expect
from lab.install.page_reader import mount_disk
from lab.released.upgrading import NEW_LEVEL, programs_of
from lab.story import story_world
from lab.story.disk_model import PAGE
from lab.story.story_guests import LAG, digest, read
from lab.story.story_world import CONFIG, PACE, SITES, World, say
from cluster import Failure

PROGRAMS = ("distcloud", "distcloud-hint", "distcloud-core", "distcloud-access")


def put_programs(host, bindir):
    """As a package does it: what runs keeps its file."""
    for name in PROGRAMS:
        host.unpack(bindir, name, "/tmp")
        host.run(f"mv /tmp/{name} $(command -v {name})")


class Story(World):
    def named(self, names):
        return [thing for name in names.split() for thing in self.hosts + self.guests if thing.name == name]

    def join(self, name, site, options=""):
        host = self.install(name, site)
        self.type(host, f"distcloud join {self.hosts[0].invite()} --site {site} {options}")
        self.serve_nfs(host)
        self.serve_nbd(host)
        return host

    def chapter_ends(self, name):
        """Each guest gets a snapshot that stays, and the newest host reads all that there are."""
        self.healthy()
        self.timer.use(self.hosts)
        self.all_go_on()
        self.timer.goes_on()
        for guest in self.guests:
            guest.take(self.hosts[0], name)
        say(f"=== {name}: {sum(guest.compare_snapshots(self.hosts[-1]) for guest in self.guests)} snapshots are as they were")

    def begin_with(self, old):
        first, second, third = (self.install(f"st{n}", site) for n, site in enumerate(SITES, 1))
        for host in self.hosts:
            put_programs(host, old)
        self.bootstrap()
        for host in self.hosts:
            self.serve_nfs(host)
        self.new_guest("web", "mount", first, form="qcow2")
        self.new_guest("db", "mount", second, disks=2)
        self.new_guest("wiki", "nfs", second)
        self.new_guest("mail", "nfs", first)
        self.new_guest("shop", "mount", third, disks=2)
        self.all_go_on()
        expect(self.status()["level"] < NEW_LEVEL, "the cluster has today's level from the start")
        self.type(first, "distcloud status; distcloud cert show", (0, 1))

    def upgrade(self):
        first = self.hosts[0]
        for host in self.hosts:
            put_programs(host, self.sites.bindir)

        def safe_step():
            plan = first.json("upgrade")
            return plan.get("safe") and all("version" in server for server in plan["servers"]) and plan
        while (plan := self.wait("a safe step", safe_step, 0.5))["next"] == "restart":
            (server,) = (server for server in plan["servers"] if server["id"] == plan["server"])
            say(f"restarting {server['kind']} server {server['id']}")
            self.restart(self.hosts[server["id"] // 10 - 1], server["kind"])
            self.all_go_on()
            self.healthy()
        self.type(first, "distcloud upgrade --finish")
        self.wait("today's level", lambda: self.status().get("level") == NEW_LEVEL)
        self.schedule_snapshots()
        self.chapter_ends("upgraded")

    def use_more_features(self):
        first, second, third = self.hosts
        db, wiki, shop = self.named("db wiki shop")
        self.type(first, "distcloud policy set --compression on")
        for host in self.hosts:
            self.serve_nbd(host)
        shop.shut_down()
        shop.way = "nbd"
        shop.start(third)
        for guest in (db, wiki, self.new_guest("queue", "nbd", third)):
            self.make_local(guest)
        self.guests.append(db.clone(first, "template", "twin", "nbd"))
        self.guests[-1].start(first)
        self.all_go_on()

    def migrate(self):
        for names in ("web st3", "web st1", "web st3", "mail st3", "queue st2", "twin st3", "shop st1", "db st1", "wiki st1", "wiki st2"):
            guest, host = self.named(names)
            say(f"{guest.name} migrates from {guest.host.name} to {host.name}")
            guest.migrate(host)
        self.chapter_ends("migrated")

    def replace_a_disk(self):
        """It is in the home of guests with local durability."""
        (host,) = self.named("st2")
        with self.trouble():
            host.stop("core", "KILL")
            self.wait("status to miss the disk", lambda: "core server 21" in self.status()["health"])
            self.all_go_on()
            self.timer.goes_on()
            host.run("find /srv/distcloud -mindepth 1 -delete")
            mount_disk(host, "/srv/distcloud", "4G")
            expect("has its data again" in self.type(host, "distcloud disk replace --yes 21"), "the disk is not rebuilt")
        self.chapter_ends("new-disk")

    def lose(self, hosts):
        """Returns their guests."""
        victims = [guest for guest in self.guests if guest.host in hosts]
        for guest in victims:
            guest.is_about_to_crash()
        for host in hosts:
            self.hosts.remove(host)
            self.sites.destroy(host)
        return victims

    def start_elsewhere(self, guests, lag=None):
        for n, guest in enumerate(guests):
            commits, seconds = guest.recover(self.hosts, lag if guest.is_local else None)
            say(f"{guest.name} has lost {commits} confirmed commits" + f", of {seconds:.2f} s or more" * bool(commits))
            guest.start(self.hosts[n % len(self.hosts)])

    def replace_a_machine(self):
        (lost,) = self.named("st3")
        self.timer.use(set(self.hosts) - {lost})
        with self.trouble():
            self.start_elsewhere(self.lose([lost]))
            self.all_go_on()
            self.type(self.join("st4", lost.site), "distcloud machine remove --yes st3")
        self.chapter_ends("new-machine")

    def take_over(self, guests):
        """A guest whose snapshot was just taken has no log, and needs no takeover."""
        takeovers = []
        with ThreadPoolExecutor(len(guests)) as pool:
            reads = [pool.submit(read, self.hosts[0], *guest.paths()) for guest in guests]

            def readable():
                groups = self.hosts[0].json("durability show").get("groups", [])
                if any(file["state"] == "waits" for group in groups for file in group["files"]):
                    takeovers.append(self.type(self.hosts[0], "distcloud durability takeover --yes /", (0, 2)))
                return all(one.done() for one in reads)
            self.wait("the disks of the lost site's guests", readable)
        expect(takeovers, "no disk has waited for a takeover")

    def lose_a_site(self):
        """Its link goes first, so that it confirms commits that no other site gets."""
        old, hypervisor = self.named("st2")[0], self.join("hv", "kanazawa", "--no-data")
        local = [guest for guest in self.guests if guest.is_local]
        for guest, host in zip(local, (hypervisor, old, old)):
            if guest.host is not host:
                guest.migrate(host)
        self.timer.use(set(self.hosts) - {old, hypervisor})
        with self.trouble():
            with self.timer.in_turn:
                for guest in local:
                    guest.pace = PACE / 8
                for guest in local:
                    guest.goes_on(30)
                self.type(self.hosts[0], "distcloud durability show")
                self.sites.set_loss(old.site, 1)
            time.sleep(3 * LAG)
            victims = self.lose([old, hypervisor])
            self.take_over(local)
            for guest in local:
                guest.pace = PACE
            self.start_elsewhere(victims, LAG)
            self.all_go_on()
            self.timer.goes_on()
            self.sites.set_loss(old.site)
            heir = self.join("st5", old.site)
            for name in ("st2", "hv"):
                self.type(heir, f"distcloud machine remove --yes {name}")
        local[0].migrate(heir)
        self.chapter_ends("new-site")

    def put_snapshots_back(self, host, guest, found):
        """found: {content: paths in lost+found}. A deleted snapshot may be back, or unreadable. A size may be guessed."""
        there = host.run(f"find {guest.directory}/.snapshots -type f").split()
        for name, digests in guest.deleted.items():
            for path, wanted in zip(guest.paths(name), digests):
                if path in there and host.run(f"cat {path} >/dev/null 2>&1 && echo readable", (0, 1)):
                    expect(digest(*read(host, path)).content == wanted.content, f"{path} is back, with another content")
            if set(guest.paths(name)) & set(there):
                host.run(f"rm -r {guest.directory}/.snapshots/{name}")
        for name, digests in list(guest.snapshots.items()):
            for path, origin, wanted in zip(guest.paths(name), guest.paths(), digests):
                if path not in there and found.get(wanted.content):
                    host.run(f"mkdir -p $(dirname {path}); mv '{found[wanted.content].pop()}' {path}")
                elif path not in there:     # no core server had heard of it
                    expect(digest(*read(host, origin)).content == wanted.content,
                           f"{path} is gone, and its origin has changed since")
                    guest.snapshots.pop(name, None)
            if name not in guest.snapshots:
                host.run(f"rm -rf {guest.directory}/.snapshots/{name}")
                continue
            restored = map(digest, read(host, *guest.paths(name)))
            guest.snapshots[name] = [wanted._replace(size=now.size) for wanted, now in zip(digests, restored)]

    def restore(self):
        """All hint servers lose their directories under running guests. The source is a core server's image."""
        first, *others = self.hosts
        self.timer.end()
        for guest in self.guests:       # after the source, unless a new one comes just now
            guest.take(first, "young")
            guest.delete(first, "migrated")
        self.all_go_on()
        for host in self.hosts:
            host.stop("hint", "KILL")
            host.run("rm -r /var/lib/distcloud/hint")
        self.wait("the end of the sessions", lambda: all(host.run("distcloud quorate", (0, 1)).startswith("no") for host in self.hosts))
        for guest in self.guests:
            guest.is_about_to_crash()
            guest.machine.qemu.kill()
        self.type(first, "distcloud catalog restore /srv/distcloud", (0, 1))
        report = re.search(r"the report is (\S+)\. ", self.type(first, "distcloud catalog restore --confirm /srv/distcloud"))[1]
        self.type(first, "distcloud catalog rejoin")
        for host in others:
            self.type(host, f"distcloud catalog rejoin {first.invite()}")
        voters = [host.run(f"sed -n 's/^hint = //p' {CONFIG}").split()[0] for host in others]
        self.type(first, f"distcloud vote add {' '.join(voters)}")
        findings = {line.split()[0] for line in self.type(first, f"grep -v '^#' {report}", (0, 1)).splitlines()}
        expect(findings <= {"found", "deleted", "damaged", "size"}, f"with all disks, the report has {findings}")
        found = {}
        for path in first.run("find /datastore -path '/datastore/lost+found/*' -type f").splitlines():
            found.setdefault(digest(*read(first, path)).content, []).append(path)
        for guest in self.guests:
            self.put_snapshots_back(first, guest, found)
        self.start_elsewhere(self.guests)
        first.run("rm -rf /datastore/lost+found")
        self.type(first, "distcloud catalog finish")
        self.timer.begin()
        self.chapter_ends("restored")

    def plant_a_difference(self):
        """One page of a disk goes back to what an old snapshot has."""
        host, (guest,) = self.hosts[0], self.named("db")
        old, path = guest.paths("upgraded")[0], guest.paths()[0]
        then, now = read(host, old, path)
        page = next(at // PAGE for at in range(0, len(now), PAGE) if then[at:at + PAGE] != now[at:at + PAGE])
        host.run(f"dd if={old} of={path} bs={PAGE} skip={page} seek={page} count=1 conv=notrunc,fsync status=none")
        try:
            guest.compare(self.hosts[-1])
        except Failure as e:
            expect(f"page {page} of disk 0" in str(e), str(e))
            say(f"a planted difference is found: {e}")
        else:
            raise Failure("a planted difference is not found")


def test(sites):
    story = Story(sites)
    story.begin_with(sites.old_programs)
    story.use_more_features()
    story.upgrade()
    story.migrate()
    story.replace_a_disk()
    story.replace_a_machine()
    story.lose_a_site()
    story.restore()
    story.compare_all()
    story.type(story.hosts[0], "distcloud status")
    story.plant_a_difference()
    story.verdict()


def find_programs(sites):
    sites.old_programs = programs_of(sys.argv[3])


if __name__ == "__main__":
    sys.exit(story_world.main(test, find_programs))
