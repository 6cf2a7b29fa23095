"""Guests that commit all the time and note it in their models, and a timer that takes their snapshots and checks them."""

import collections
import contextlib
import functools
import glob
import hashlib
import io
import json
import random
import shlex
import subprocess
import tarfile
import tempfile
import threading
import time
import traceback

from lab.install.cities import expect
from lab.snapshots.images import NOT_YET, is_not_yet
from lab.story.disk_model import PAGE, Model, Step, page_of, write_numbers, writes_in
from lab.story.virtio_machine import FLUSH, READ, WRITE, WRITE_ZEROES, Request, VirtioMachine
from cluster import Failure, run, wait_for

PAGES = 1280        # of a disk: two blocks
RUN_MAX = 20        # pages of a request
PATIENCE = 900      # seconds, after which something hangs
KEEP = 3
LAG = 1
BEHIND = 20_000     # hours, at which the timer's clock begins. So its snapshots are older than those of the cluster's clock

Digest = collections.namedtuple("Digest", "content size")     # content: without the zeros at its end


def read(host, *paths):
    """The contents of these files."""
    done = subprocess.run(host.argv(shlex.join(["tar", "-cPb", "2048", *paths])), stdin=subprocess.DEVNULL, capture_output=True,
                          timeout=PATIENCE)
    expect(done.returncode == 0, f"{host.name}: {done.stderr.decode()}")
    with tarfile.open(fileobj=io.BytesIO(done.stdout), mode="r:") as files:
        return [files.extractfile(path).read() for path in paths]


def digest(data):
    return Digest(hashlib.md5(data.rstrip(b"\0")).hexdigest(), len(data))


class Worker:
    """Repeats turn() in a thread."""
    thread, error = None, None

    def begin(self):
        self.enough = threading.Event()
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def work(self):
        try:
            while not self.enough.wait(self.pause()):
                self.turn()
        except Exception as e:
            self.error = str(e) if isinstance(e, Failure) else traceback.format_exc()

    def check(self):
        expect(not self.error, self.error)

    def end(self):
        self.enough.set()
        wait_for(f"the last turn of {self.name}", lambda: not self.thread.is_alive(), PATIENCE)


class Guest(Worker):
    def __init__(self, name, way, pace, form="raw", disks=1, parent="/datastore/vm"):
        """way: mount, nfs or nbd. pace: the mean of the seconds between two commits."""
        self.name, self.way, self.pace, self.form, self.parent = name, way, pace, form, parent
        self.directory, self.files = f"{parent}/{name}", [f"disk{n}.{form}" for n in range(disks)]
        self.model = Model([[0] * PAGES] * disks)
        self.host = self.machine = None
        self.is_local = self.has_crashed = False
        self.commits, self.random = 0, random.Random()
        self.snapshots, self.deleted = {}, {}       # {name: the digests of its files}
        self.checking = threading.Lock()

    def paths(self, snapshot=None):
        return [f"{self.directory}/{f'.snapshots/{snapshot}/' if snapshot else ''}{file}" for file in self.files]

    def create(self, host):
        host.run(f"mkdir -p {self.directory}")
        for path in self.paths():
            host.run(f"qemu-img create -q -f {self.form} {path} {PAGES * PAGE}; sync {path}")

    def drive(self, host, path):
        if self.way == "nbd":
            export = json.loads(host.run(f"distcloud --json nbd uri --format {self.form} {path}"))
            return (f"driver={self.form},file.driver=nbd,file.server.type=unix,file.server.path={export['socket']},"
                    f"file.export={export['export']},file.reconnect-delay={PATIENCE}")
        place = path if self.way == "mount" else path.replace("/datastore", f"nfs://{host.address}")
        return f"format={self.form},file={place}"

    def start(self, host):
        self.host, self.machine = host, VirtioMachine(host, self.name, [self.drive(host, path) for path in self.paths()])
        self.begin()

    def pause(self):
        return self.random.expovariate(1 / self.pace)

    def step(self, disk, ends_commit):
        """Some writes, and a read of other pages."""
        runs = [range(at + shift, at + shift + self.random.choice((1, 1, 1, 1, 2, 3, RUN_MAX)))
                for at in self.random.sample(range(0, PAGES, 2 * RUN_MAX), self.random.randint(2, 4))
                for shift in [self.random.randrange(RUN_MAX + 1)]]
        looked, step = runs.pop(), Step({}, ends_commit)
        requests = [Request(READ, looked.start * PAGE, len(looked) * PAGE)]
        for pages in runs:
            write = next(write_numbers) if self.random.random() < 0.9 else 0
            step.pages.update({(disk, page): write for page in pages})
            requests.append(Request(WRITE, pages.start * PAGE, b"".join(page_of(write, page) for page in pages)) if write else
                            Request(WRITE_ZEROES, pages.start * PAGE, len(pages) * PAGE))
        self.model.begins(step)
        (data,) = self.machine.do(disk, requests)
        self.model.has_returned(step)
        found, wanted = writes_in(self.name, data, looked.start), self.model.now[disk][looked.start:looked.stop]
        expect(found == wanted, f"{self.name} reads the writes {found} instead of {wanted} in {looked} of disk {disk}")
        return step

    def turn(self):
        disk = self.random.choice([0, *range(len(self.files))])
        if self.random.random() < 0.3:
            self.step(disk, False)
            time.sleep(self.pause() / 2)
        step = self.step(disk, True)
        step.flush_began = time.monotonic()
        self.machine.do(disk, [Request(FLUSH, 0, None)])
        step.flush_returned = time.monotonic()
        self.model.is_confirmed()
        self.commits += 1

    def goes_on(self, commits=3):
        wanted = self.commits + commits
        wait_for(f"{self.name} to go on", lambda: self.check() or self.commits >= wanted, PATIENCE)

    def migrate(self, host):
        drives = [self.drive(host, path) for path in self.paths()]
        if self.way == "nbd":
            host.run(f"distcloud nbd migrate {' '.join(self.paths())}")
        self.machine.migrate(host, drives, lambda: self.goes_on(2))
        self.host = host
        self.goes_on()

    def shut_down(self):
        self.end()
        self.check()
        self.machine.qemu.quit()

    def is_about_to_crash(self):
        """Up to here it must have had no error."""
        if not self.has_crashed:
            self.check()
        self.has_crashed = True

    def content(self, what, files):
        if self.form == "qcow2":
            files = list(map(as_raw, files))
        return [writes_in(f"{what}, disk {n}", data) for n, data in enumerate(files)]

    def compare(self, host, lag=None):
        """Its disks, while it is off. Returns their content, and what check_crash() does."""
        what = f"{self.name}, as {host.name} reads it,"
        found = self.content(what, read(host, *self.paths()))
        return found, self.model.check_crash(what, found, lag)

    def recover(self, hosts, lag=None):
        """After a crash: all hosts have to read the same, and the model begins anew with that."""
        self.end()
        if not self.machine.is_abandoned:
            self.machine.qemu.close()
        with self.checking:
            (found, lost), *others = (self.compare(host, lag) for host in hosts)
            expect(all(other == found for other, _ in others), f"the hosts do not read the same in the disks of {self.name}")
            self.model, self.error, self.has_crashed = Model(found), None, False
        return lost

    def note_snapshot(self, host, name, before):
        """before: the model's progress when the command began. Returns its content."""
        what, files = f"snapshot {name} of {self.name}, as {host.name} reads it,", read(host, *self.paths(name))
        found = self.content(what, files)
        self.model.check_snapshot(what, found, before, cached=self.form == "qcow2" or self.has_crashed)
        self.model.forget(before.confirmed)
        self.snapshots[name] = list(map(digest, files))
        return found

    def take(self, host, name):
        def taken():
            said = host.run(f"distcloud snapshot create {self.directory} {name} 2>&1 && echo done", (0, 2), PATIENCE)
            expect(said.endswith("done\n") or any(words in said for words in NOT_YET), f"{host.name}: {said}")
            return said.endswith("done\n")
        with self.checking:
            before = self.model.progress
            wait_for(f"a snapshot of {self.name}", taken, PATIENCE, 1)
            return self.note_snapshot(host, name, before)

    def delete(self, host, name):
        with self.checking:
            host.run(f"distcloud snapshot delete --yes {self.directory} {name}", seconds=PATIENCE)
            self.deleted[name] = self.snapshots.pop(name)

    def clone(self, host, snapshot, name, way):
        """A new guest, from a new snapshot."""
        twin = Guest(name, way, self.pace, self.form, len(self.files), self.parent)
        twin.model = Model(self.take(host, snapshot))
        host.run(f"mkdir {twin.directory}")
        for source, target in zip(self.paths(snapshot), twin.paths()):
            host.run(f"distcloud clone {source} {target}", seconds=PATIENCE)
        return twin

    def listed(self, host):
        """The names of its snapshots. Each has all files or none."""
        files = host.run(f"cd {self.directory}; find . -path './.snapshots/*' -type f -printf '%P\\n'", seconds=PATIENCE).split()
        names = {file.split("/")[1] for file in files}
        expect(len(files) == len(names) * len(self.files), f"a snapshot of {self.name} is not whole: {files}")
        return names

    def compare_snapshot(self, host, name):
        expect(list(map(digest, read(host, *self.paths(name)))) == self.snapshots[name],
               f"snapshot {name} of {self.name} has changed, as {host.name} reads it")

    def compare_snapshots(self, host):
        with self.checking:
            names = self.listed(host)
            expect(names == set(self.snapshots), f"{self.name} has the snapshots {sorted(names)}, not {sorted(self.snapshots)}")
            for name in names:
                self.compare_snapshot(host, name)
        return len(names)


def as_raw(image):
    with tempfile.NamedTemporaryFile() as source, tempfile.NamedTemporaryFile() as target:
        source.write(image)
        source.flush()
        run(["qemu-img", "convert", "-f", "qcow2", "-O", "raw", source.name, target.name])
        return target.read()


class Timer(Worker):
    """Runs the guests' schedules in turn, each time on any host, and with a clock that is an hour further."""
    name = "the timer"

    def __init__(self, guests, hosts, every):
        self.guests, self.hosts, self.every = guests, list(hosts), every
        self.hours = self.taken = 0
        self.in_turn = threading.Lock()
        self.expects_refusals, self.refusals, self.unexpected = False, 0, []
        (self.library,) = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")

    def schedule(self, guest):
        """A local one, as 0.3.0 sets it: it goes by the clock of the command."""
        self.hosts[0].run(shlex.join(["python3", "-c", "import os, sys, time; os.setxattr(sys.argv[1], 'user.distcloud.schedule.hour', "
                                      f"b'%d {KEEP} %d 0 ' % (os.stat(sys.argv[1]).st_ino, time.time()))", guest.directory]))

    def use(self, hosts):
        with self.in_turn:
            self.hosts = list(hosts)

    @contextlib.contextmanager
    def without(self, guest):
        with self.in_turn:
            self.guests.remove(guest)
        yield
        self.guests.append(guest)

    def pause(self):
        return self.every

    def turn(self):
        self.hours += 1
        with self.in_turn:
            guest = self.guests[self.hours % len(self.guests)]
            with guest.checking:
                if not guest.has_crashed:
                    self.run_schedule(guest, random.choice(self.hosts), random.choice(self.hosts))

    def command(self, guest, host, hours):
        return host.run(f"LD_PRELOAD='{self.library} libc.so.6' FAKETIME={hours - BEHIND:+}h FAKETIME_DONT_FAKE_MONOTONIC=1 "
                        f"NO_FAKE_STAT=1 distcloud snapshot run {guest.directory} 2>&1 && echo done", (0, 1, 2), PATIENCE)

    def age(self, guest, turns):
        """Before it begins: a schedule, and its turns, with commits between them. Only the snapshots
        that stay are read: the last ones, and one from the middle."""
        self.schedule(guest)

        def has_run(hours):
            said = self.command(guest, guest.host, hours)
            expect(said.endswith("done\n") or is_not_yet(said), said)
            return said.endswith("done\n")
        for hours in range(-turns, 0):
            guest.goes_on(1)
            before = guest.model.progress
            wait_for(f"a turn of {guest.name}", functools.partial(has_run, hours), PATIENCE, 1)
            if hours >= -KEEP:
                guest.note_snapshot(guest.host, max(name for name in guest.listed(guest.host) if name.startswith("hourly-")), before)
            if hours == -turns // 2:
                guest.take(guest.host, "aged")
        expect(guest.listed(guest.host) == set(guest.snapshots), f"the schedule of {guest.name} has not pruned the others")

    def run_schedule(self, guest, host, reader):
        older = sorted(name for name in guest.snapshots if name.startswith("hourly-"))
        if len(older) >= KEEP:
            guest.compare_snapshot(reader, older[0])
        before, excused = guest.model.progress, self.expects_refusals
        said = self.command(guest, host, self.hours)
        names = guest.listed(reader)
        new, gone = sorted(names - set(guest.snapshots)), set(guest.snapshots) - names
        for name in new:
            guest.note_snapshot(reader, name, before)
        expect(gone <= set((older + new)[:-KEEP]), f"the schedule of {guest.name} has deleted {gone} of {older + new}")
        guest.deleted.update({name: guest.snapshots.pop(name) for name in gone})
        self.taken += len(new)
        if said.endswith("done\n"):
            expect(len(new) == 1 and gone == set((older + new)[:-KEEP]), f"after {older}, {guest.name} has {names}:\n{said}")
            return
        self.refusals += 1
        print(f"{time.strftime('%T')} {host.name}: {said.strip()}", flush=True)
        if not (excused or self.expects_refusals or any(words in said for words in NOT_YET)):
            self.unexpected.append(said)

    def goes_on(self, rounds=1):
        wanted = self.taken + rounds * len(self.guests)
        wait_for("more snapshots", lambda: self.check() or self.taken >= wanted, PATIENCE, 0.2)
