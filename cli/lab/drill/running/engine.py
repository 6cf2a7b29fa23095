"""Carries a drill out: network, servers, workers, events, and at the end the checks.

    story = engine.Engine(drill, rundir, bindir).run()

Everything is put back whatever happens. What a worker was told stays in rundir/workers, the servers' logs in
rundir/sites."""

import json
import os
import shutil
import signal
import subprocess
import threading
import time

from cluster import Failure, wait_for

from . import checks, disks, evidence, losses, net, oplog, origin, plain, vm
from .drillfile import VISITORS, Worker
from .faults import parse as parse_fault
from .progress import Progress
from .recorder import Recorder
from .servers import NetCluster
from .story import Round, Story

START_SECONDS, HEALTHY_SECONDS, END_SECONDS = 120, 180, 120
INCIDENT_SECONDS = 20


def lab(drill, rundir, bindir):
    """The network of a drill, and what makes the cluster in it."""
    words = [fault for event in drill.events.values() for fault in event.faults]
    return (net.Network(drill.topology, rundir, bindir),
            lambda network: NetCluster(network, drill.options, disks.needed(words, drill.topology)))


class Engine:
    def __init__(self, drill, rundir, bindir, say=print, world=lab):
        """world(drill, rundir, bindir): where it happens, see lab()."""
        self.drill, self.rundir, self.bindir, self.say = drill, os.path.abspath(rundir), bindir, say
        self.world, self.beside = world, []     # the latter: threads that take snapshots
        self.story, self.processes, self.faults = Story(drill), {}, {}
        self.network = self.cluster = self.recorder = self.progress = None

    # --- from beginning to end ---

    def run(self):
        self.network, make_cluster = self.world(self.drill, self.rundir, self.bindir)
        with self.network:
            for name in ("workers", "sites", "report"):     # of an earlier run
                shutil.rmtree(os.path.join(self.rundir, name), ignore_errors=True)
            os.makedirs(os.path.join(self.rundir, "workers"))
            self.network.wait_converged(START_SECONDS)
            self.cluster = make_cluster(self.network)
            try:
                self.work()
            finally:
                self.put_back()
        return self.story

    def work(self):
        self.cluster.start(START_SECONDS)
        self.cluster.wait_healthy(START_SECONDS)
        self.story.pauses = self.cluster.pauses()
        self.story.origin = origin.look(self.cluster.distcloud_in(self.cluster.sites[0], "--version"),
                                        self.cluster.real_name)
        self.say(f"{len(self.cluster.servers)} servers in {len(self.drill.topology.sites)} sites run")
        for name, settings in self.drill.projects.items():
            self.cluster.distcloud("project", "create", name, *(f"--{key}={value}" for key, value in settings.items()))
        for name, group in self.drill.groups.items():
            os.mkdir(os.path.join(self.cluster.mount(self.cluster.sites[0]), name))
            self.cluster.distcloud("durability", "set", self.cluster.full_name(name), "local", "--yes",
                                   f"--lag={group.lag * 1e3:.0f}ms", f"--takeover={group.takeover * 1e3:.0f}ms")
        for worker in self.drill.workers.values():
            if worker.kind == "file":
                self.prepare(worker)
            elif worker.kind == "vm":
                self.boot(worker)
        self.story.began = time.monotonic()
        with Recorder(self.network, self.cluster, self.story, self.watched_pairs()) as self.recorder:
            for worker in self.drill.workers.values():
                if worker.kind not in ("file", "vm", *VISITORS) and not worker.values["begin"]:
                    self.start(worker.name, self.spec(worker))
            self.progress = Progress({w.name: self.log_of(w.name) for w in self.drill.workers.values()
                                      if w.kind not in ("file", *VISITORS)})
            for number in range(1, self.drill.rounds + 1):
                self.sleep_until(time.monotonic() + self.drill.settle)
                self.round(number)
            self.stop_workers()
            self.wait_healthy(time.monotonic())
            self.snapshot("after")
        self.story.ended = time.monotonic()
        self.verify()

    def put_back(self):
        """A second Ctrl-C does not stop this half-way; what it cannot do the network's end does."""
        before = signal.signal(signal.SIGINT, signal.SIG_IGN)
        try:
            self.story.ended = self.story.ended or time.monotonic()
            for process in self.processes.values():
                process.kill()
            try:
                self.network.faults.forget()    # nothing dies that waits for a frozen disk
            finally:
                self.cluster.remove()
            for process in self.processes.values():
                process.wait()
        finally:
            signal.signal(signal.SIGINT, before)

    def tell(self, when, what):
        """By the same clock as tables and pictures."""
        self.say(f"{self.story.clock(when):5.1f} s  {what}")

    # --- workers ---

    def watched_pairs(self):
        """The ways that an expectation looks at."""
        words = [e.words.split() for e in self.drill.expectations]
        return sorted({(w[1], w[3]) for w in words if w[0] == "path"})

    def log_of(self, name):
        return os.path.join(self.rundir, "workers", name + ".log")

    def spec(self, worker, **more):
        path = os.path.join(self.cluster.mount(worker.site), worker.path)
        if worker.kind == "reader":
            more["after"] = self.log_of(worker.values["of"])
        return {"kind": worker.kind, "log": self.log_of(worker.name), "path": path, "number": worker.number,
                "slots": worker.slots, "pages": worker.pages, **worker.values, **more}

    def start(self, name, spec, site=None):
        """Runs a worker in its site's network, as a program on a host there would."""
        site = site or self.drill.workers[name].site
        self.processes[name] = self.cluster.start_worker(site, spec)
        self.story.logs[name], self.story.started[name] = spec["log"], time.monotonic()

    def prepare(self, worker):
        self.start(worker.name, self.spec(worker, kind="preparer"))
        self.end(worker.name)
        if not self.story.ops(worker.name, oplog.DONE):
            raise Failure(f"the file {worker.name} could not be prepared")

    def boot(self, worker):
        self.say(f"the virtual machine {worker.name} boots")
        vm.install(self.rundir, os.path.join(self.cluster.mount(worker.site), worker.path))
        self.start(worker.name, self.spec(worker, **vm.spec(self, worker)))
        vm.ready(self, worker.name)

    def move(self, worker):
        process = self.processes[worker.name]
        process.stdin.write(b"move\n")
        process.stdin.flush()
        self.tell(time.monotonic(), f"{worker.name} moves to {worker.values['to']}")

    def end(self, name, seconds=END_SECONDS):
        """Asks a worker to end and waits; a breach if it does not."""
        process = self.processes.pop(name)
        process.stdin.close()
        if not self.ends(name, process, seconds / 2) and not self.ends(name, process, seconds / 2):
            self.story.breaches.append(f"{name} hangs {seconds} s after everything was put back")
            process.kill()
        elif process.returncode != 0:
            self.story.breaches.append(f"{name} ended with {process.returncode}")

    def ends(self, name, process, seconds):
        """Whether it does in this time; if not, what is known about it is told."""
        try:
            process.wait(seconds)
            return True
        except subprocess.TimeoutExpired:
            worker = self.drill.workers.get(name) or self.drill.workers[name.rpartition("-")[0]]
            for line in [f"{name} hangs", *evidence.of(self.cluster, worker.path)]:
                self.say(f"       {line}")
            return False

    def stop_workers(self):
        for process in self.processes.values():
            process.stdin.close()
        for name in list(self.processes):
            self.end(name)

    # --- rounds ---

    def round(self, number):
        rnd, drill = Round(time.monotonic()), self.drill
        self.story.rounds.append(rnd)
        self.snapshot(f"before round {number}")
        takeovers = {w.name: self.last_takeover(w) for w in drill.workers.values() if w.kind == "heir"}
        rnd.begin = time.monotonic()
        self.tell(rnd.begin, f"round {number} of {drill.rounds}")
        actions = []
        for event in drill.events.values():
            actions += [(event.at, 1, event.name, lambda e=event: self.begin(rnd, e)),
                        (event.until, 0, event.name, lambda e=event: self.undo(rnd, e)),
                        ((event.at + event.until) / 2, 2, event.name, lambda e=event: self.snapshot_beside(f"in {e.name}"))]
        for worker in drill.workers.values():
            if worker.kind in VISITORS:
                actions.append((worker.values["at"], 3, worker.name, lambda w=worker: self.collect(rnd, w, number)))
            elif worker.values.get("to"):
                actions.append((worker.values["at"], 3, worker.name, lambda w=worker: self.move(w)))
            elif number == 1 and worker.values.get("begin"):
                actions.append((worker.values["begin"], 3, worker.name, lambda w=worker: self.start(w.name, self.spec(w))))
        late = 0.0      # what takes long on a busy machine moves all that follows: distances stay
        for at, _, _, action in sorted(actions, key=lambda a: a[:3]):
            self.sleep_until(rnd.begin + at + late)
            action()
            late = max(late, time.monotonic() - rnd.begin - at)
        self.sleep_until(rnd.begin + drill.length + late)
        rnd.end = time.monotonic()
        while self.beside:
            self.beside.pop().join(END_SECONDS)
        last = max((end for _, end in rnd.events.values()), default=rnd.end)
        rnd.healthy = self.wait_healthy(last)
        self.collect_incidents(rnd)
        for name, (began, log, _) in rnd.collected.items():
            self.end(f"{name}-{number}")
            ops = oplog.read(log)
            rnd.collected[name] = (began, log, ops[-1].end if ops else began)
        for name, before in takeovers.items():
            losses.measure(self.story, rnd, drill.workers[name], self.last_takeover(drill.workers[name]) != before)

    def collect_incidents(self, rnd: Round) -> None:
        """A hint server that was cut off tells its own view, until the others have closed their record and sent it."""
        asked = [e for e in self.drill.expectations if e.words.startswith("incident ")]
        end = time.monotonic() + INCIDENT_SECONDS
        while asked:
            rnd.incidents = evidence.incidents(self.cluster, time.monotonic() - rnd.first_event)
            if all(e.look(self.story, rnd)[0] for e in asked) or time.monotonic() > end:
                return
            time.sleep(1)

    def last_takeover(self, heir: Worker) -> object:
        group = self.drill.workers[heir.values["of"]].values["group"]
        shown = self.cluster.distcloud("--json", "durability", "show", self.cluster.full_name(group), well=(0, 1))
        return json.loads(shown)["groups"][0].get("last_takeover")

    def begin(self, rnd, event):
        began = time.monotonic()
        self.faults[event.name] = [parse_fault(words, self.drill.topology) for words in event.faults]
        for fault in self.faults[event.name]:
            fault.apply(self.network, self.cluster)
        rnd.events[event.name] = (began, float("inf"))
        rnd.in_place[event.name] = (time.monotonic(), float("inf"))
        said = ", ".join(" ".join(plain.phrase(words, self.drill.topology)) for words in event.faults)
        self.tell(began, f"{event.name}: {' and '.join(event.faults)} ({said})")

    def undo(self, rnd, event):
        rnd.in_place[event.name] = (rnd.in_place[event.name][0], time.monotonic())
        for fault in self.faults.pop(event.name)[::-1]:
            fault.undo()
        rnd.events[event.name] = (rnd.events[event.name][0], time.monotonic())
        self.tell(rnd.events[event.name][1], f"end of {event.name}")

    def collect(self, rnd, worker, number):
        name = f"{worker.name}-{number}"
        rnd.collected[worker.name] = (time.monotonic(), self.log_of(name), None)
        of = self.drill.workers[worker.values["of"]]
        made = [op.seq for op in self.story.ops(of.name, oplog.DONE) if op.end >= rnd.begin]
        self.start(name, self.spec(worker, log=self.log_of(name), number=of.number, names=made), worker.site)

    def snapshot(self, label):
        self.recorder.snapshot(label, [w.path for w in self.drill.workers.values() if w.kind in ("file", "writer", "vm")])

    def snapshot_beside(self, label):
        """Where things are broken some answers take seconds, and no undo is to wait for them."""
        def take():
            try:
                self.snapshot(label)
            except (Failure, OSError, ValueError, subprocess.SubprocessError) as e:
                self.say(f"       no snapshot {label}: {e}")
        self.beside.append(threading.Thread(target=take, daemon=True))
        self.beside[-1].start()

    def sleep_until(self, when):
        """Tells how it goes meanwhile, and notices what should not be."""
        progress = self.progress
        while time.monotonic() < when:
            time.sleep(max(0.0, min(when - time.monotonic(), progress.due - time.monotonic())))
            line = progress.line()
            if line:
                self.say(f"       {line}")
            crashed = self.cluster.crashed() + self.network.broken()
            if crashed:
                raise Failure("ended by itself: " + "\n".join(crashed))

    def wait_healthy(self, since):
        """Seconds from `since` until all sites say so."""
        def healthy():
            with self.recorder.lock:
                latest = {s["site"]: s for s in self.story.samples if s["site"]}
            if len(latest) == len(self.cluster.sites) and \
                    all(s["health"] == "healthy" and s["time"] > since for s in latest.values()):
                return max(s["time"] for s in latest.values())
            return None
        try:
            return wait_for("a healthy cluster", healthy, HEALTHY_SECONDS, 0.2) - since
        except Failure:
            return float("inf")

    # --- the end ---

    def verify(self):
        """What every site's mount has against what the workers were told."""
        story = self.story
        shown = {}      # path: the workers that write there
        for w in self.drill.workers.values():
            if w.kind in ("file", "writer", "creator"):
                shown.setdefault(w.path, []).append(w)
        files = {path: checks.File([story.ops_as_logged(w.name) for w in ws]) for path, ws in shown.items()}
        losses.forgive(story, files)
        for site in self.cluster.sites:
            for path, ws in shown.items():
                self.verify_in(site, path, ws, files[path])
        for w in self.drill.workers.values():
            if w.kind == "vm":
                for site in self.cluster.sites:
                    story.breaches += vm.breaches(os.path.join(self.cluster.mount(site), w.path),
                                                  story.ops_as_logged(w.name), f"{w.path} in {site}")
            if w.kind == "reader":
                story.breaches += files[w.path].breaches(story.ops(w.name), w.name)
            story.breaches += [f"{w.name}: {checks.error_text(op.code)}" for op in
                               (story.ops(w.name, oplog.ERROR) if w.name in story.logs else [])
                               if op.code == checks.BAD_CONTENT]
        for name in self.drill.projects:
            story.breaches += checks.project_breaches(json.loads(self.cluster.distcloud("--json", "project", "show", name)))
        story.verified = True

    @staticmethod
    def reads_all(process, log):
        """After many rounds there is much to read: it may take any time, but each part of it only so long."""
        said = -1
        while True:
            try:
                process.wait(END_SECONDS)
                return True
            except subprocess.TimeoutExpired:
                before, said = said, os.path.getsize(log)
                if said == before:
                    process.kill()
                    return False

    def verify_in(self, site, path, workers, file):
        name, worker = f"verify-{site}-{path.replace('/', '.')}", workers[0]
        made = self.story.ops(worker.name)
        names = sorted(op.seq for op in made if op.kind == oplog.DONE) if worker.kind == "creator" else None
        self.start(name, {"kind": "verifier", "log": self.log_of(name), "names": names,
                          "path": os.path.join(self.cluster.mount(site), path)}, site)
        if not self.reads_all(self.processes.pop(name), self.log_of(name)):
            self.story.breaches.append(f"nothing more of {path} can be read in {site} within {END_SECONDS} s")
            return
        ops, who = self.story.ops(name), f"{path} in {site}"
        self.story.breaches += checks.created_breaches(made, ops, who) if names is not None else \
            checks.final_breaches(file, worker.pages, ops, who)
