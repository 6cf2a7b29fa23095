"""What happens in both stories."""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

from lab.install.cities import expect
from lab.install.page_reader import mount_disk
from lab.story.disk_model import PAGE
from lab.story.story_backups import Backups
from lab.story.story_guests import LAG, read
from lab.story.story_schedules import DailySchedule
from lab.story.story_world import CONFIG, PACE, World, say
from cluster import Failure


class Chapters(World):
    backups = daily = None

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

    def schedule_nights(self):
        self.daily, self.backups = DailySchedule(self), Backups(self)
        self.night("first")

    def night(self, new_chain=None, **others):
        """The cluster's schedule and the backup jobs have a turn. The arguments are those of Backups.run()."""
        self.daily.run()
        self.backups.run(new_chain, **others)

    @contextlib.contextmanager
    def deleted(self, guest):
        """Another site's machine restores it, with its snapshots and its schedule."""
        with self.timer.without(guest):
            self.type(self.hosts[0], f"rm -r {guest.directory}; test ! -e {guest.directory}")
            yield
            guest.check()
            self.type(self.hosts[1], f"distcloud trash list {guest.directory} | tail -n 1; distcloud trash restore {guest.directory}")
            guest.compare_snapshots(self.hosts[0])

    def start_again(self, guest):
        """It was shut down."""
        with guest.checking:
            guest.compare(self.hosts[0])
        guest.start(guest.host)

    def first_core(self, host):
        return int(host.run(f"sed -n 's/^core = //p' {CONFIG}").split()[0])

    def fail_disk(self, host):
        host.stop("core", "KILL")
        host.run("find /srv/distcloud -mindepth 1 -delete")
        server = self.first_core(host)
        self.wait("status to miss the disk", lambda: any(
            row["id"] == server and row["state"] != "up" for row in self.status().get("servers", ())))
        self.all_go_on()
        self.timer.goes_on()

    def put_new_disk(self, host, options="", well=(0,)):
        mount_disk(host, "/srv/distcloud", "4G")
        return self.type(host, f"distcloud disk replace --yes {self.first_core(host)} {options}", well)

    def replace_disk(self, host):
        with self.trouble():
            self.fail_disk(host)
            expect("has its data again" in self.put_new_disk(host), "the disk is not rebuilt")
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

    def destroy_with_unsent_commits(self, hosts, local):
        """The links of their site go first, so that it confirms commits of the local guests that no other site gets. The
        caller keeps the timer from taking a snapshot, which would send them. Returns the guests of these hosts."""
        for guest in local:
            guest.pace = PACE / 8
        for guest in local:
            guest.goes_on(30)
        self.wait("the intent logs of the local guests", lambda: len(local) <= sum(
            bool(group["files"]) for group in self.hosts[0].json("durability show").get("groups", [])))
        self.type(self.hosts[0], "distcloud durability show")
        self.sites.set_loss(hosts[0].site, loss=1)
        time.sleep(3 * LAG)
        victims = self.lose(hosts)
        for guest in local:
            guest.pace = PACE
        return victims

    def start_elsewhere(self, guests, lag=None):
        for n, guest in enumerate(guests):
            commits, seconds = guest.recover(self.hosts, lag if guest.is_local else None)
            say(f"{guest.name} has lost {commits} confirmed commits" + f", of {seconds:.2f} s or more" * bool(commits))
            guest.start(self.hosts[n % len(self.hosts)])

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

    def plant_a_difference(self, snapshot):
        """One page of a disk goes back to what an old snapshot has."""
        host, (guest,) = self.hosts[0], self.named("db")
        old, path = guest.paths(snapshot)[0], guest.paths()[0]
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

    def end(self, old_snapshot):
        self.compare_all()
        self.backups.compare_all()
        self.type(self.hosts[0], "distcloud status")
        self.plant_a_difference(old_snapshot)
        self.verdict()
