"""Does a story's steps to the real datastore, target and servers, and to the model. The checker judges each answer.

A step's method returns what it has chosen, for the record of a failure, or SKIPPED if it does not apply now."""

import contextlib
import os
import random
import shutil
import signal

from lab.safety_net import outages
from lab.safety_net.checker import Checker
from lab.safety_net.host import Host, local_time
from lab.safety_net.model import DISK_BYTES_MIN, MANIFEST, File, Guest, Model, Night, pick
from lab.safety_net.rules import Broken
from lab.safety_net.steps import KIB, draw
from lab.snapshots.images import PAGE, read
from cluster import Cluster, Failure

SKIPPED = "skipped"
GUESTS_MAX, DISKS_MAX = 4, 3
CONFIGURATION = "domain.xml"
TOO_LONG = "n" * 255        # a name that cannot take the ending of an export


def small_cluster(bindir, root):
    return Cluster(bindir, root, cores=1, options={"core": {"capacity": "256MiB", "journal": "8MiB"}})


def start(cluster):
    cluster.start()
    cluster.wait_healthy()
    cluster.distcloud("policy", "set", "--trash", "7d")


def write(path, data):
    with open(path, "wb") as f:
        f.write(data)


def sync(directory):
    """The catalog learns of changed names a moment later."""
    os.fsync(fd := os.open(directory, os.O_RDONLY))
    os.close(fd)


class Story:
    def __init__(self, cluster, seed, **program):
        self.cluster, self.seed, self.random, self.made, self.done = cluster, seed, random.Random(f"bytes {seed}"), 0, []
        self.job, self.steps = draw(seed)
        self.model, self.host = Model(self.job), Host(cluster, **program)
        self.top = f"{self.host.mount}/story"
        self.guests_at = f"{self.top}/vm"
        self.checker = Checker(self.model, self.host, random.Random(f"checks {seed}"))

    def tell(self):
        """All its steps. If one fails, the error has the seed and the steps so far."""
        try:
            self.begin()
            for step in self.steps:
                self.done.append(f"{len(self.done) + 1:3} {step}")
                chosen = getattr(self, step.kind)(**step.arguments)
                self.done[-1] += f": {chosen}" if chosen else ""
                if chosen != SKIPPED:
                    for directory in (self.top, self.guests_at, *map(self.path, self.model.guests.values())):
                        sync(directory)
                    self.checker.after_step()
            self.checker.at_end()
        except Exception as e:
            record = "\n".join([f"SEED={self.seed}, {self.job}", *self.done])
            if isinstance(e, Broken):
                raise Broken(e.rule, f"{e.text}\n{record}") from None
            print(record, flush=True)
            raise

    def begin(self):
        job = self.job
        os.makedirs(self.guests_at)
        for _ in range(job.guests):
            self.add_guest()
        times = {"--min-age": job.min_age, "--full-every": job.full_every} | ({"--verify-every": job.verify_every} if job.verify_every else {})
        answer = self.host.ask("backup", "schedule", self.guests_at, "--each", "--to", self.host.target, "--keep", job.keep,
                               *(f"{option}={nights * job.night_s}s" for option, nights in times.items()))
        if "no timer runs it" not in answer.said:
            raise Failure(f"backup schedule: {answer}")

    def clear_away(self):
        """Also after a broken promise, the cluster is ready for the next story."""
        self.repair_cluster()
        self.host.repair_target()
        answers = [self.host.ask("backup", "unschedule", "--yes", self.guests_at)]
        shutil.rmtree(self.top)
        sync(self.host.mount)
        answers.append(self.host.ask("trash", "purge", "--yes", self.top))
        self.host.close()
        if any(answer.code for answer in answers):
            raise Failure(f"SEED={self.seed} cannot be cleared away: " + "\n".join(map(str, answers)))

    # --- guests and their disks ---

    def path(self, guest, name=""):
        return f"{self.guests_at}/{guest.name}/{name}".rstrip("/")

    def guest(self, number):
        return self.model.guests[pick(sorted(self.model.guests), number)]

    def new_file(self, guest, name, data):
        """By a rename over the one that has the name."""
        self.made += 1
        file = File(self.made, data)
        with open(f"{self.top}/new", "wb") as f:
            for at, page in file.changes_since().items():
                if at != f.tell():
                    f.seek(at)
                f.write(page)
            f.truncate(len(data))
        os.rename(f.name, self.path(guest, name))
        if name in guest.files:
            guest.deleted[name] = guest.files[name]
        guest.files[name] = file

    def new_disk(self, guest, name):
        """Most of it is a hole."""
        data = self.random.randbytes(self.random.choice([64, 128, 200]) * KIB)
        self.new_file(guest, name, data.ljust(DISK_BYTES_MIN + self.random.choice([0, 100, 3 * PAGE]), b"\0"))

    def overwrite(self, guest, name, at, length):
        file, data = guest.files[name], self.random.randbytes(length)
        with open(self.path(guest, name), "r+b") as f:
            f.seek(at)
            f.write(data)
        guest.files[name] = File(file.identity, file.bytes[:at] + data + file.bytes[at + length:])

    def create(self, name):
        guest = self.model.guests[name] = Guest(name)
        os.mkdir(self.path(guest))
        for number in range(self.random.randint(1, 2)):
            self.new_disk(guest, f"disk{number}.raw")
        if self.random.random() < 0.6:
            self.new_file(guest, CONFIGURATION, self.random.randbytes(300))

    def work(self):
        for guest in self.model.guests.values():
            for name in guest.disks():
                if self.random.random() < 0.85:
                    size = len(guest.files[name].bytes)
                    at = self.random.choice([self.random.randrange(64 * KIB), self.random.randrange(size), size])
                    self.overwrite(guest, name, at, self.random.choice([1, 512, PAGE]))
                if guest.is_compacted:
                    self.new_file(guest, name, guest.files[name].bytes)

    def add_guest(self):
        if len(self.model.guests) == GUESTS_MAX:
            return SKIPPED
        self.create(name := f"g{self.made}")
        return name

    def delete_guest(self, guest):
        if len(self.model.guests) == 1:
            return SKIPPED
        shutil.rmtree(self.path(chosen := self.guest(guest)))
        return self.model.guests.pop(chosen.name).name

    def move_guest_out(self, guest):
        if len(self.model.guests) == 1:
            return SKIPPED
        if any(self.held(chosen := self.guest(guest)).values()) and self.model.runs_of(chosen.name):
            self.model.moved_out.append(chosen.name)
        os.rename(self.path(chosen), f"{self.top}/moved-{chosen.name}")
        sync(self.top)
        return self.model.guests.pop(chosen.name).name

    def reuse_name(self, guest, keeps_directory):
        """Another guest gets the name. In a directory that is kept, the configuration is rewritten in place."""
        chosen = self.guest(guest)
        if not keeps_directory:
            shutil.rmtree(self.path(chosen))
            self.create(chosen.name)
            return chosen.name
        for name in chosen.disks():
            self.new_disk(chosen, name)
        if CONFIGURATION in chosen.files:
            self.overwrite(chosen, CONFIGURATION, 0, 300)
        return chosen.name

    def add_disk(self, guest):
        if len((chosen := self.guest(guest)).disks()) >= DISKS_MAX:
            return SKIPPED
        self.new_disk(chosen, name := f"added{self.made}.raw")
        return f"{chosen.name}/{name}"

    def remove_disk(self, guest, disk):
        if len((chosen := self.guest(guest)).disks()) == 1:
            return SKIPPED
        os.unlink(self.path(chosen, name := pick(chosen.disks(), disk)))
        chosen.deleted[name] = chosen.files.pop(name)
        return f"{chosen.name}/{name}"

    def replace_disk(self, guest, disk, same_bytes):
        name = pick((chosen := self.guest(guest)).disks(), disk)
        if same_bytes:
            self.new_file(chosen, name, chosen.files[name].bytes)
        else:
            self.new_disk(chosen, name)
        return f"{chosen.name}/{name}"

    def compact_nightly(self, guest):
        (chosen := self.guest(guest)).is_compacted = True
        return chosen.name

    def break_guest(self, guest):
        if not (well := sorted(name for name, one in self.model.guests.items() if not one.is_broken)):
            return SKIPPED
        (chosen := self.model.guests[pick(well, guest)]).is_broken = True
        write(self.path(chosen, TOO_LONG), b"x")
        return chosen.name

    def repair_guest(self, guest):
        if not (broken := sorted(name for name, one in self.model.guests.items() if one.is_broken)):
            return SKIPPED
        (chosen := self.model.guests[pick(broken, guest)]).is_broken = False
        os.rename(self.path(chosen, TOO_LONG), f"{self.top}/too-long")
        return chosen.name

    def delete_and_undelete(self, guest, disk, linked, nights):
        """linked: one disk has a second name elsewhere, so the trash does not get it."""
        if (chosen := self.guest(guest)).is_broken:
            return SKIPPED
        name = pick(chosen.disks(), disk)
        if linked:
            os.link(self.path(chosen, name), f"{self.top}/link")
        shutil.rmtree(self.path(chosen))
        sync(self.guests_at)
        del self.model.guests[chosen.name]
        for _ in range(nights):
            self.night()
        answer = self.host.ask("trash", "restore", self.path(chosen))
        chosen.files = chosen.deleted | chosen.files        # what was deleted earlier comes back too
        found = {entry.name: read(entry.path) for entry in os.scandir(self.path(chosen)) if entry.is_file()} if answer.code < 2 else {}
        self.checker.undeleted(chosen, answer, found, name if linked else None)
        if linked:
            os.rename(f"{self.top}/link", self.path(chosen, name))
        self.model.guests[chosen.name] = chosen
        return chosen.name

    # --- nights ---

    def held(self, guest):
        with contextlib.suppress(FileNotFoundError):
            return {entry.name: set(os.listdir(entry.path)) for entry in os.scandir(self.path(guest, ".snapshots"))}
        return {}

    def run_job(self, night, call=None, number=None, whole=False):
        """Its answer, or None if it was killed. whole: with all its processes, as by a power cut."""
        how = {"at": night.time, "zone": self.model.zone}
        if whole:
            with self.host.stopped(call, number, signal.SIGKILL, "backup", "run", **how) as answer:
                pass
            return None if self.host.has_traced("stopped by SIGSTOP") else answer[0]
        answer = self.host.ask("backup", "run", before=self.host.signalled(call, number, "KILL") if call else (), **how)
        return None if call and self.host.has_traced("killed by SIGKILL") else answer

    def night(self, off_s=0, **kill):
        model = self.model
        self.work()
        model.now += self.job.night_s
        night = Night(model.now + off_s, not off_s, self.host.free_bytes(), {name: self.held(g) for name, g in model.guests.items()})
        if answer := self.run_job(night, **kill):
            night.code, night.said, night.rows = answer.code, answer.said, {row["guest"]: row for row in answer.json or ()}
        self.checker.after_night(night)
        return "killed" if night.code is None else f"exit code {night.code}" + "".join(
            f"; {guest} {row.get('run') or row['state']} {row.get('new_chain') or ''}".rstrip() +
            (f", {len(row['deleted'])} deleted" if row.get("deleted") else "") for guest, row in night.rows.items())

    def night_with_wrong_clock(self, off_s):
        return self.night(off_s)

    def killed_night(self, **kill):
        return self.night(**kill)

    def change_zone(self, zone):
        self.model.zone = zone

    # --- the target ---

    def run(self, guest, run):
        """None if there is none to be had."""
        if self.model.is_unplugged or not self.model.runs:
            return None
        return pick(self.model.runs_of(pick(self.model.backed_up(), guest)), run)

    def backup(self, *words):
        return self.host.ask("backup", *words, at=self.model.now + 60, zone=self.model.zone)

    def restore(self, guest, run, by):
        if not (chosen := self.run(guest, run)):
            return SKIPPED
        when = local_time(chosen.time, self.model.zone)
        name = {"name": chosen.name, "prefix": chosen.name[:10]}.get(by)
        date = {"day": when[:10], "minute": when[:16], "whole time": when}.get(by)
        if by not in ("name", "nothing") and any(MANIFEST in other.rotten for other in self.model.runs_of(chosen.guest)):
            return SKIPPED      # the time of that run is unknown
        words = [chosen.guest, *([name] if name else ["--date", date] if date else [])]
        answer = self.backup("restore", self.host.target, *words, "--to", self.host.restored)
        self.checker.restored_by(chosen.guest, name, date, answer)
        return " ".join(words)

    def restore_during_nights(self, guest, run, stopped_at, nights, prune):
        if not (chosen := self.run(guest, run)) or chosen.is_damaged:
            return SKIPPED
        place = f"{self.host.restored}-slowly"
        with self.host.stopped(stopped_at, 1, signal.SIGCONT, "backup", "restore", self.host.target, chosen.guest, chosen.name,
                               "--to", place) as answer:
            self.model.restoring = chosen
            told = [self.night() for _ in range(nights)]
            if prune:
                self.prune(1, True)
        self.model.restoring = None
        with contextlib.suppress(FileNotFoundError):
            os.rename(place, self.host.restored)
        self.checker.restored(chosen, answer[0])
        return "\n        ".join([str(chosen), *told])

    def verify(self):
        if self.model.is_unplugged:
            return SKIPPED
        self.checker.verified(answer := self.backup("verify", self.host.target))
        return f"exit code {answer.code}"

    def prune(self, keep, yes):
        if self.model.is_unplugged:
            return SKIPPED
        answer = self.backup("prune", self.host.target, *(["--keep", keep, "--min-age", "0s"] if keep else []), *["--yes"] * yes)
        return f"exit code {answer.code}, {self.checker.pruned(answer, keep, yes)} deleted"

    def rot(self, guest, run, file, how, permille):
        if not (chosen := self.run(guest, run)):
            return SKIPPED
        name = MANIFEST if file == "manifest" else pick(sorted(chosen.files), file) + ".qcow2"
        if name in chosen.rotten:
            return SKIPPED
        good = chosen.rotten[name] = read(path := f"{self.host.target}/{chosen}/{name}")
        chosen.rotted_at, chosen.is_suspect = self.model.now, True
        at = len(good) * permille // 1000
        if how == "gone":
            os.unlink(path)
        else:
            write(path, good[:at] + (b"" if how == "cut" else bytes([good[at] ^ 1]) + good[at + 1:]))
        return f"{chosen}/{name}"

    def undo_rot(self):
        """The files are put back from a copy of the target."""
        rotten = [run for run in self.model.runs if run.rotten]
        if self.model.is_unplugged or self.model.is_full or not rotten:
            return SKIPPED
        for run in rotten:
            while run.rotten:
                name, good = run.rotten.popitem()
                write(f"{self.host.target}/{run}/{name}", good)
        return None

    def fill_target(self, free):
        self.host.fill_target(free)
        self.model.is_full = True

    def unplug_target(self, leaves_directory):
        if self.model.is_unplugged:
            return SKIPPED
        self.host.unplug_target(leaves_directory)
        self.model.is_unplugged = True
        return None

    def repair_target(self):
        if not (self.model.is_full or self.model.is_unplugged):
            return SKIPPED
        self.host.repair_target()
        self.model.is_full = self.model.is_unplugged = False
        return None

    # --- the servers: one site fails at a time, so the guests go on ---

    def failing_site(self, number):
        """None if it is down already."""
        dead = [core.site for core in self.cluster.of("core") if core.id == self.model.dead_disk]
        return None if self.model.dead_site else dead[0] if dead else self.cluster.sites[number]

    def lose_page(self):
        if self.model.lost_page or self.model.dead_disk or self.model.dead_site:
            return SKIPPED
        self.made += 1
        self.model.lost_page = f"{self.top}/lost{self.made}"
        return outages.lose_page(self.cluster, self.host, self.model.lost_page)

    def kill_disk(self, site):
        if self.model.dead_disk or not (name := self.failing_site(site)):
            return SKIPPED
        self.model.dead_disk = outages.kill_disk(self.cluster, self.host, name)
        return name

    def kill_site(self, site):
        if not (name := self.failing_site(site)):
            return SKIPPED
        outages.kill_site(self.cluster, self.host, name)
        self.model.dead_site = name
        return name

    def repair_cluster(self):
        model = self.model
        if not (model.lost_page or model.dead_disk or model.dead_site):
            return SKIPPED
        outages.repair(self.cluster, self.host, model.lost_page)
        model.lost_page = model.dead_disk = model.dead_site = None
        return None
