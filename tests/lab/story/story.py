#!/usr/bin/env python3
"""Everything together, with TLS over lossy links and by the commands of the manual. The guests of the previous release use the
mount, NFS and NBD, some with local durability, and have its trash, schedules and backups. The cluster is upgraded under them, and
gets a second class of disks and cold indexes. A voter and an index are damaged. The guests migrate, restart by themselves, and
go through a rebuild, the trash, a restore from a backup, a replaced disk, a replaced machine, a lost site and a restore of the
catalog. Every disk, snapshot and backup is compared with a model (disk_model.py).

usage: story.py BINDIR DIRECTORY RELEASE
"""

import os
import re
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.cities import expect
from lab.install.page_reader import mount_disk
from lab.released.upgrading import NEW_LEVEL, programs_of
from lab.story import story_world
from lab.story.story_chapters import Chapters
from lab.story.story_classes import ARCHIVE, PROJECT, add_slow_disk, move_archive, wait_in_their_classes
from lab.story.story_cold import make_cold
from lab.story.story_damage import damage_a_voter, damage_an_index
from lab.story.story_failover import end_old_machines, only_seems_lost, protected
from lab.story.story_guests import KEEP, LAG, PATIENCE, Timer, digest, read
from lab.story.story_world import CONFIG, SITES, SNAPSHOT_EVERY, say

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


def is_readable(host, path):
    return bool(host.run(f"cat '{path}' >/dev/null 2>&1 && echo readable", (0, 1)))


class Story(Chapters):
    named_at = None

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
        self.type(first, f"distcloud policy set --trash 7d; distcloud project create {PROJECT}")
        self.new_guest("web", "mount", first, form="qcow2")
        self.new_guest("db", "mount", second, disks=2)
        self.new_guest("wiki", "nfs", second)
        self.new_guest("mail", "nfs", first, parent=ARCHIVE)
        self.new_guest("scans", "mount", second, parent=ARCHIVE)
        self.new_guest("shop", "mount", third, disks=2)
        self.all_go_on()
        expect(self.status()["level"] < NEW_LEVEL, "the cluster has today's level from the start")
        self.type(first, "distcloud status; distcloud cert show", (0, 1))

    def age(self):
        self.timer = Timer(self.guests, self.hosts, SNAPSHOT_EVERY)
        self.for_all(lambda guest: self.timer.age(guest, AGE))
        self.timer.begin()
        self.schedule_nights()
        self.night()
        say(f"=== aged: each guest has had {AGE} scheduled snapshots, and two nights")

    def disks_listed(self, said):
        return all(path.removeprefix("/datastore") in said for guest in self.guests for path in guest.paths())

    def try_commands(self):
        """Before the upgrade is finished, those of the previous release have to work, and new ones to name the upgrade."""
        first = self.hosts[0]
        expect(self.disks_listed(first.run("distcloud image list", seconds=PATIENCE)), "a disk is not listed")
        first.says("distcloud trash list", f"/{PROJECT}/scans/disk0.raw")
        first.says("distcloud policy set --links pairs", "upgrade", well=(2,))

    def upgrade(self):
        first = self.hosts[0]
        for host in self.hosts:
            put_programs(host, self.sites.bindir)
        self.night()
        self.try_commands()

        def safe_step():
            plan = first.json("upgrade")
            return plan.get("safe") and all("version" in server for server in plan["servers"]) and plan
        while (plan := self.wait("a safe step", safe_step, 0.5))["next"] == "restart":
            (server,) = (server for server in plan["servers"] if server["id"] == plan["server"])
            say(f"restarting {server['kind']} server {server['id']}")
            self.restart(self.hosts[server["id"] // 10 - 1], "core2" if server["id"] == SECOND_CORE else server["kind"])
            self.all_go_on()
            self.healthy()
            self.try_commands()
            if server["id"] == 19:      # that of the jobs' machine
                self.night()
        self.type(first, "distcloud upgrade --finish")
        self.wait("today's level", lambda: self.status().get("level") == NEW_LEVEL)
        expect(self.disks_listed(self.type(first, "distcloud image list")), "a disk is not listed")
        self.chapter_ends("upgraded")

    def upgrade_and_add_a_class(self):
        """The previous release deletes a guest, which lies in the trash until its project has moved to the new class."""
        (scans,) = self.named("scans")
        scans.shut_down()
        with self.deleted(scans):
            self.upgrade()
            move_archive(self)
        self.start_again(scans)
        wait_in_their_classes(self)
        self.night()
        self.chapter_ends("two-classes")

    def move_an_index(self):
        """That of a store which the previous release has made."""
        (host,) = self.named("st3")
        mount_disk(host, "/srv/ssd", "4G")
        host.stop("core")
        self.type(host, "distcloud disk move-index --yes core /srv/ssd/core")
        self.healthy()

    def use_more_features(self):
        first, second, third = self.hosts
        db, wiki, shop = self.named("db wiki shop")
        self.type(first, "distcloud policy set --compression on")
        for host in self.hosts:
            self.serve_nbd(host)
        shop.shut_down()
        shop.way = "nbd"
        shop.start(third)
        for guest in (db, wiki, self.new_guest("queue", "nbd", third, parent=ARCHIVE)):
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

    def restart_by_themselves(self):
        """The far site is cut off, and returns. Its guest on NFS is not protected: it waits, and gets no error."""
        far, guests = self.named("st3")[0], self.named("web twin")
        with protected(self, guests, self.named("st1 st2")) as manager:
            only_seems_lost(self, manager, far)
            with self.timer.in_turn:
                self.sites.set_loss(far.site, loss=1)
                manager.has_restarted(self, guests)
                self.sites.set_loss(far.site)
                self.healthy()
        end_old_machines(manager)
        for guest in guests:
            guest.migrate(far)
        self.chapter_ends("failed-over")

    def blocks_on(self, server, paths):
        return sum(self.blocks_of(path).get(server, 0) for path in paths)

    def rebuild(self):
        """Between the failure and the three copies, commands only look. The disk is in the home of a local guest."""
        first, disks = self.hosts[0], [path for guest in self.guests for path in guest.paths()]
        lost, others = (self.blocks_on(server, disks) for server in (SECOND_CORE, 11))
        expect(lost, "the second disk has no block of a guest")
        self.type(first, "distcloud policy set --rebuild-after 15s")
        with self.trouble():
            first.run(f'mountpoint -q {SECOND_DISK}; python3 -c "{SHUT_DOWN}" {SECOND_DISK}')
            say(f"a disk with {lost} blocks of running guests has died")

            def is_rebuilt():
                status = self.status()
                return status.get("health") == "healthy" and any(check["code"] == "rebuilt" for check in status["checks"])
            self.wait("the rebuild", is_rebuilt)
        expect("three copies in three sites" in self.type(first, "distcloud status | grep -v '^ '"), "a copy is missing")
        expect(self.blocks_on(11, disks) >= lost + others, "the site's other disk lacks blocks")
        self.type(first, f"distcloud disk remove --yes {SECOND_DISK}; distcloud policy set --rebuild-after 1h")

    def delete_and_rebuild(self):
        """One guest lies in the trash during the rebuild. Another runs on while it is deleted, and is a clone's origin."""
        web, db = self.named("web db")
        with self.deleted(db):
            db.goes_on(10)
        web.shut_down()
        with self.deleted(web):
            self.rebuild()
            self.timer.goes_on()
        expect(self.blocks_on(11, web.paths()), "the rebuild has left out the guest in the trash")
        self.start_again(web)
        self.night()
        self.backups.replace(*self.named("shop"))
        self.chapter_ends("rebuilt")

    def replace_a_machine(self):
        """Its protected guests restart by themselves. QEMU takes no locks on nfs://, so that guest is started by hand."""
        lost, guests = self.named("st3"), self.named("web twin")
        self.timer.use(set(self.hosts) - set(lost))
        with self.trouble():
            with protected(self, guests, self.named("st1 st2")) as manager:
                victims = self.lose(lost)
                manager.has_restarted(self, guests)
            self.start_elsewhere([guest for guest in victims if guest not in guests])
            self.all_go_on()
            heir = self.join("st4", lost[0].site)
            add_slow_disk(self, heir)
            self.type(heir, "distcloud machine remove --yes st3")
        wait_in_their_classes(self)
        self.chapter_ends("new-machine")

    def lose_a_site(self):
        old, hypervisor = self.named("st2")[0], self.join("hv", "kanazawa", "--no-data")
        local = [guest for guest in self.guests if guest.is_local]
        for guest, host in zip(local, (hypervisor, old, old)):
            if guest.host is not host:
                guest.migrate(host)
        self.timer.use(set(self.hosts) - {old, hypervisor})
        with self.trouble():
            with self.timer.in_turn:
                victims = self.destroy_with_unsent_commits([old, hypervisor], local)
            self.take_over(local)
            self.start_elsewhere(victims, LAG)
            self.all_go_on()
            self.timer.goes_on()
            self.sites.set_loss(old.site)
            heir = self.join("st5", old.site)
            add_slow_disk(self, heir)
            for name in ("st2", "hv"):
                self.type(heir, f"distcloud machine remove --yes {name}")
        wait_in_their_classes(self)
        self.night(shop="first")
        self.named_at = time.time()
        local[0].migrate(heir)
        self.chapter_ends("new-site")

    def put_snapshots_back(self, host, guest, found):
        """found: {content: paths in lost+found}. A deleted snapshot may be back, or unreadable. A size may be guessed."""
        there = host.run(f"find {guest.directory}/.snapshots -type f").split()
        for name, digests in guest.deleted.items():
            for path, wanted in zip(guest.paths(name), digests):
                if path in there and is_readable(host, path):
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
            guest.snapshots[name] = [wanted if path in there else wanted._replace(size=now.size)
                                     for path, wanted, now in zip(guest.paths(name), digests, restored)]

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
        lines = self.type(first, f"grep -v '^#' {report}", (0, 1)).splitlines()
        findings = {word for line in lines for word in line.split()[0].split(",")}
        expect(findings <= {"found", "deleted", "damaged", "size", "trash"}, f"with all disks, the report has {findings}")
        found = {}
        for path in first.run("find /datastore -path '*/lost+found/*' -type f").splitlines():
            if is_readable(first, path):    # a snapshot that was pruned after the catalog backup may not be
                found.setdefault(digest(*read(first, path)).content, []).append(path)
        for guest in self.guests:
            self.put_snapshots_back(first, guest, found)
        self.start_elsewhere(self.guests)
        first.run(f"rm -rf /datastore/lost+found {ARCHIVE}/lost+found")
        self.type(first, "distcloud catalog finish")
        self.timer.begin()
        self.chapter_ends("restored")
        wait_in_their_classes(self)
        self.night("catalog-restored")

    def hand_schedules_over(self):
        """The local ones. From now on they go by the cluster's clock, so each has one more turn."""
        self.timer.end()
        for guest in self.guests:
            self.hosts[0].run(f"distcloud snapshot schedule {guest.directory} --every hour --keep {KEEP}", (1,))    # it has no timer
        self.for_all(lambda guest: self.timer.run_schedule(guest, self.hosts[1], self.hosts[2]))
        self.wait("status to be content with the schedules",
                  lambda: not any(check["code"].startswith("schedule")
                                  for check in self.status().get("checks", [{"code": "schedule"}])))


def test(sites):
    story = Story(sites)
    story.begin_with(sites.old_programs)
    story.use_more_features()
    story.age()
    story.upgrade_and_add_a_class()
    story.move_an_index()
    make_cold(story)
    damage_a_voter(story, *story.named("st2 db"))
    damage_an_index(story, *story.named("st2 db"))
    story.migrate()
    story.restart_by_themselves()
    story.delete_and_rebuild()
    story.replace_disk(*story.named("st2"))     # the home of guests with local durability
    story.replace_a_machine()
    story.lose_a_site()
    story.restore()
    story.hand_schedules_over()
    story.end("upgraded")


def find_programs(sites):
    sites.old_programs = programs_of(sys.argv[3])


if __name__ == "__main__":
    sys.exit(story_world.main(test, find_programs))
