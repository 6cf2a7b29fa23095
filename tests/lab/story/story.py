#!/usr/bin/env python3
"""Everything together, with TLS over lossy links and by the commands of the manual. The guests of an earlier release use the
mount, NFS and NBD, some with local durability, and get scheduled snapshots in quick motion. The cluster is upgraded under them.
They migrate, and go through a rebuild, the trash, a restore from a backup, a replaced disk, a replaced machine, a lost site and a
restore of the catalog. Every disk, snapshot and backup is compared with a model (disk_model.py).

usage: story.py BINDIR DIRECTORY RELEASE
"""

import contextlib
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
from lab.story.story_backups import TARGET, Backups
from lab.story.story_guests import KEEP, LAG, PATIENCE, Timer, digest, read
from lab.story.story_world import CONFIG, PACE, SITES, SNAPSHOT_EVERY, World, say
from cluster import Failure

PROGRAMS = ("distcloud", "distcloud-hint", "distcloud-core", "distcloud-access")
AGE = 24    # scheduled snapshots of each guest before the upgrade
SECOND_DISK, SECOND_CORE = "/srv/disk2", 12
# From then on ext4 fails every request, and writes nothing back.
SHUT_DOWN = "import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack('I', 2))"


def put_programs(host, bindir):
    """As a package does it: what runs keeps its file."""
    for name in PROGRAMS:
        host.unpack(bindir, name, "/tmp")
        host.run(f"mv /tmp/{name} $(command -v {name})")


class Story(World):
    backups = named_at = None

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
        self.for_all(lambda guest: guest.take(self.hosts[0], name))
        say(f"=== {name}: {sum(self.for_all(lambda guest: guest.compare_snapshots(self.hosts[-1])))} snapshots are as they were")

    def begin_with(self, old):
        first, second, third = (self.install(f"st{n}", site) for n, site in enumerate(SITES, 1))
        for host in self.hosts:
            put_programs(host, old)
        self.bootstrap()
        mount_disk(first, SECOND_DISK, "14G")
        self.type(first, f"distcloud disk add --yes {SECOND_DISK}")
        self.healthy()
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

    def age(self):
        self.timer = Timer(self.guests, self.hosts, SNAPSHOT_EVERY)
        self.for_all(lambda guest: self.timer.age(guest, AGE))
        self.timer.begin()
        say(f"=== aged: each guest has had {AGE} scheduled snapshots")

    def disks_listed(self, said):
        return all(path.removeprefix("/datastore") in said for guest in self.guests for path in guest.paths())

    def try_new_commands(self):
        """Before the upgrade is finished, each has to name the upgrade. The list may work instead."""
        for words, is_right in (("image list", self.disks_listed), ("trash list", None), ("trash restore /datastore/vm/web", None),
                                ("trash purge --yes", None), ("policy set --trash 7d", None)):
            said = self.hosts[0].run(f"distcloud {words} 2>&1 || echo exit code $?", seconds=PATIENCE)
            refuses = said.endswith("exit code 2\n") and "upgrade" in said
            works = "exit code" not in said and is_right and is_right(said)
            expect(works or refuses, f"distcloud {words} says:\n{said}")

    def upgrade(self):
        first = self.hosts[0]
        for host in self.hosts:
            put_programs(host, self.sites.bindir)
        self.backups = Backups(self)
        self.type(first, f"distcloud backup schedule /datastore/vm --each --to {TARGET} --keep 14", (1,))   # it has no timer
        self.backups.run("first")
        self.try_new_commands()

        def safe_step():
            plan = first.json("upgrade")
            return plan.get("safe") and all("version" in server for server in plan["servers"]) and plan
        while (plan := self.wait("a safe step", safe_step, 0.5))["next"] == "restart":
            (server,) = (server for server in plan["servers"] if server["id"] == plan["server"])
            say(f"restarting {server['kind']} server {server['id']}")
            self.restart(self.hosts[server["id"] // 10 - 1], "core2" if server["id"] == SECOND_CORE else server["kind"])
            self.all_go_on()
            self.healthy()
            self.try_new_commands()
            if server["id"] == 19:      # that of the job's machine
                self.backups.run()
        self.type(first, "distcloud upgrade --finish")
        self.wait("today's level", lambda: self.status().get("level") == NEW_LEVEL)
        self.type(first, "distcloud policy set --rebuild-after 15s; distcloud policy set --trash 7d")
        expect(self.disks_listed(self.type(first, "distcloud image list")), "a disk is not listed")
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

    def blocks_on(self, server, paths):
        rows = [row for path in paths for row in self.hosts[0].json(f"file show {path}")["blocks"]]
        return sum(row["blocks"] or 0 for row in rows if row["server"] == server)

    def rebuild(self):
        """Between the failure and the three copies, commands only look. The disk is in the home of a local guest."""
        first, disks = self.hosts[0], [path for guest in self.guests for path in guest.paths()]
        lost, others = (self.blocks_on(server, disks) for server in (SECOND_CORE, 11))
        expect(lost, "the second disk has no block of a guest")
        with self.trouble():
            first.run(f'mountpoint -q {SECOND_DISK}; python3 -c "{SHUT_DOWN}" {SECOND_DISK}')
            say(f"a disk with {lost} blocks of running guests has died")

            def is_rebuilt():
                status = self.status()
                return status.get("health") == "healthy" and any(check["code"] == "rebuilt" for check in status["checks"])
            self.wait("the rebuild", is_rebuilt)
        expect("three copies in three sites" in self.type(first, "distcloud status | grep -v '^ '"), "a copy is missing")
        expect(self.blocks_on(11, disks) >= lost + others, "the site's other disk lacks blocks")
        self.type(first, f"distcloud disk remove --yes {SECOND_DISK}")

    @contextlib.contextmanager
    def deleted(self, guest):
        """Another site's machine restores it, with its snapshots and its schedule."""
        with self.timer.without(guest):
            self.type(self.hosts[0], f"rm -r {guest.directory}; test ! -e {guest.directory}")
            yield
            guest.check()
            self.type(self.hosts[1], f"distcloud trash list {guest.directory} | tail -n 1; distcloud trash restore {guest.directory}")
            guest.compare_snapshots(self.hosts[0])

    def delete_and_rebuild(self):
        """One guest lies in the trash during the rebuild. Another runs on while it is deleted, and is a clone's origin."""
        web, db = self.named("web db")
        with self.deleted(db):
            db.goes_on(10)
        web.shut_down()
        with self.deleted(web):
            self.rebuild()
            self.timer.goes_on()
        with web.checking:
            web.compare(self.hosts[0])
        web.start(web.host)
        self.backups.run()
        self.backups.replace(*self.named("shop"))
        self.chapter_ends("rebuilt")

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
        self.backups.run(shop="first")
        self.named_at = time.time()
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
        self.wait("an image that is younger than the last backup", lambda: first.json(
            "catalog verify $(ls -d /srv/distcloud/backups/* | tail -n 1)").get("time_ms", 0) > 1000 * self.named_at)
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
        expect(findings <= {"found", "deleted", "damaged", "size", "trash"}, f"with all disks, the report has {findings}")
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
        self.backups.run("catalog-restored")

    def hand_schedules_over(self):
        """From now on they go by the cluster's clock, so each has one more turn."""
        self.timer.end()
        for guest in self.guests:
            self.hosts[0].run(f"distcloud snapshot schedule {guest.directory} --every hour --keep {KEEP}", (1,))    # it has no timer
        self.for_all(lambda guest: self.timer.run_schedule(guest, self.hosts[1], self.hosts[2]))
        self.wait("status to be content with the schedules",
                  lambda: not any(check["code"].startswith("schedule") for check in self.status()["checks"]))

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
    story.age()
    story.upgrade()
    story.migrate()
    story.delete_and_rebuild()
    story.replace_a_disk()
    story.replace_a_machine()
    story.lose_a_site()
    story.restore()
    story.hand_schedules_over()
    story.compare_all()
    story.backups.compare_all()
    story.type(story.hosts[0], "distcloud status")
    story.plant_a_difference()
    story.verdict()


def find_programs(sites):
    sites.old_programs = programs_of(sys.argv[3])


if __name__ == "__main__":
    sys.exit(story_world.main(test, find_programs))
