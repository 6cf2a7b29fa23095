#!/usr/bin/env python3
"""Two rooms and a witness, with the guests and models of story.py. The cluster changes to four copies under them. With cold
indexes it then loses a disk, the link between the rooms, a whole room, and a disk of the room that is left. Guests restart in the
other room by themselves. At last a room returns that is too full to catch up. Every disk, snapshot and backup is compared with a model (disk_model.py).

usage: story_rooms.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.cities import expect
from lab.install.page_reader import mount_disk
from lab.story import story_world
from lab.story.story_chapters import Chapters
from lab.story.story_cold import make_cold
from lab.story.story_failover import end_old_machines, protected
from lab.story.story_guests import LAG, PATIENCE
from lab.story.story_world import SITES

*ROOMS, FAR = SITES
LEFT_MIB = 150


class Rooms(Chapters):
    def begin(self):
        """st1 and st3 are in the first room, and st2 and st4 in the second."""
        first = self.install("st1", ROOMS[0])
        self.type(first, f"distcloud bootstrap --site {first.site} >/dev/null")
        self.serve_nfs(first)
        self.serve_nbd(first)
        second = self.join("st2", ROOMS[1])
        witness = self.install("witness", FAR)
        self.hosts.remove(witness)      # it has no mount
        self.type(witness, f"distcloud join {first.invite()} --witness")
        third, fourth = self.join("st3", ROOMS[0]), self.join("st4", ROOMS[1])
        self.healthy()
        self.type(first, "distcloud policy set --trash 7d --compression on")
        self.new_guest("web", "mount", third, form="qcow2")
        self.new_guest("mail", "nfs", first)
        self.new_guest("shop", "nbd", fourth, disks=2)
        self.make_local(self.new_guest("wiki", "mount", second))
        self.guests.append(self.new_guest("db", "mount", second, disks=2).clone(first, "template", "twin", "nbd"))
        self.guests[-1].start(first)
        self.schedule_snapshots()
        self.schedule_nights()
        self.chapter_ends("three-copies")

    def wait_says(self, words):
        self.wait(f"status to say '{words}'", lambda: words in self.hosts[0].run("distcloud status", (0, 1, 2)))

    def has_four_copies(self):
        """Once status says so, every disk must have them."""
        self.wait_says("four copies, two in each of two sites: if one machine fails")
        self.healthy()
        for path in (path for guest in self.guests for path in guest.paths()):
            shown = self.hosts[0].json(f"file show {path}")
            expect(sorted(shown["sites"]) == sorted(ROOMS * 2), f"{path} is not twice in each room: {shown}")
            self.wait(f"four servers to report blocks of {path}", lambda: sum(map(bool, self.blocks_of(path).values())) >= 4)

    def switch_to_four(self):
        """One guest lies in the trash meanwhile."""
        (mail,) = self.named("mail")
        mail.shut_down()
        with self.deleted(mail):
            self.type(self.hosts[0], "distcloud policy set --copies 4")
            self.has_four_copies()
        self.start_again(mail)
        self.has_four_copies()
        self.night()
        self.chapter_ends("four-copies")

    def lose_one_disk(self):
        """The policy forbids commits in one room, and the guests have to go on all the same."""
        self.type(self.hosts[0], "distcloud policy set --alone wait")
        self.replace_disk(*self.named("st4"))
        self.type(self.hosts[0], "distcloud policy set --alone go-on")
        self.has_four_copies()

    def cut_the_link(self):
        """Either room may get the verdict, so both have protected guests. The others wait, and get no error."""
        guests = self.named("web twin db shop")
        with self.timer.in_turn, protected(self, guests, self.named("st1 st2")) as manager:
            homes = {guest: guest.host for guest in guests}
            self.sites.set_loss(*ROOMS, loss=1)
            self.wait("a guest to restart", lambda: manager.restarted)
            stopped = homes[next(iter(manager.restarted))].site
            lost = [guest for guest in guests if homes[guest].site == stopped]
            manager.has_restarted(self, lost)
            self.for_all(lambda guest: guest.host.site == stopped or guest.goes_on())
            self.sites.set_loss(*ROOMS)
            self.has_four_copies()
        expect(set(manager.restarted) == set(lost), "a guest of the room that serves was restarted")
        end_old_machines(manager)
        for guest in lost:
            guest.migrate(homes[guest])
        self.night()
        self.chapter_ends("link-cut")

    def lose_a_disk_alone(self, host):
        """In a room that is alone, `disk replace` needs --accept-loss, and does not wait for the rebuild. Nothing may be lost."""
        is_safe = f"Every file would survive the loss of a disk in {host.site}"
        self.wait_says(is_safe)
        self.fail_disk(host)
        self.for_all(lambda guest: guest.compare_snapshots(host))
        expect("the new disk is in use" in self.put_new_disk(host, "--accept-loss", (1,)), "the new disk is not in use")
        self.wait_says(is_safe)

    def lose_a_room(self):
        """Then a disk of the other room fails, so that one copy of four is left."""
        left, lost = self.named("st1 st3"), self.named("st2 st4")
        guests, local = self.named("db shop"), self.named("wiki")
        last_disk = self.first_core(lost[-1])
        self.timer.use(left)
        with self.trouble():
            with self.timer.in_turn:
                with protected(self, guests, left) as manager:
                    self.destroy_with_unsent_commits(lost, local)
                    manager.has_restarted(self, guests)
                self.take_over(local)
                self.start_elsewhere(local, LAG)
            self.lose_a_disk_alone(left[1])
            self.sites.set_loss(ROOMS[1])
            heirs = [self.join(name, ROOMS[1]) for name in ("st5", "st6")]
            # Files move only once both dead disks are being drained, and the first removal waits for them.
            self.type(heirs[0], f"distcloud server drain {last_disk}")
            for host in lost:
                self.type(heirs[0], f"distcloud machine remove --yes {host.name}")
        self.has_four_copies()
        for guest, heir in zip(guests, heirs):
            guest.migrate(heir)
        self.night()
        self.chapter_ends("new-room")

    def return_too_full(self):
        """The second room's disks become small, and an import brings more than they can hold while they are off. With the disks
        that status asks for, that room alone has every byte."""
        first, small = self.hosts[0], self.named("st5 st6")
        mib = LEFT_MIB + max((server["total"] - server["free"]) >> 20 for server in self.status()["servers"]
                             if server["id"] in map(self.first_core, small))
        for host in small:
            self.configure(host, "core", f"capacity = {mib}MiB")
            self.restart(host, "core")
            self.healthy()
        with self.trouble():
            starts = [self.stop_for_a_while(host, "core", "KILL") for host in small]
            self.all_go_on()
            first.run(f"head -c {mib}M /dev/urandom | dd of=/datastore/import bs=1M conv=fsync status=none", seconds=PATIENCE)
            wanted = first.run("md5sum </datastore/import")
            for start in starts:
                start()
            self.wait("status to ask for disks", lambda: 2 == sum(
                check["code"] == "core-full" and "distcloud disk add" in check["remedy"] for check in self.status().get("checks", ())))
            self.type(first, "distcloud status", (1,))
            self.all_go_on()
            for host in small:
                mount_disk(host, "/srv/large", "4G")
                self.type(host, "distcloud disk add --yes /srv/large")
            self.has_four_copies()
            starts = [self.stop_for_a_while(host, "core", "KILL") for host in self.named("st1 st3")]
            expect(small[0].run("md5sum </datastore/import", seconds=PATIENCE) == wanted, "the room has other bytes of the import")
            for start in starts:
                start()
        self.chapter_ends("too-full")


def test(sites):
    story = Rooms(sites)
    story.begin()
    story.switch_to_four()
    make_cold(story)
    story.lose_one_disk()
    story.cut_the_link()
    story.lose_a_room()
    story.return_too_full()
    story.end("four-copies")


if __name__ == "__main__":
    sys.exit(story_world.main(test))
