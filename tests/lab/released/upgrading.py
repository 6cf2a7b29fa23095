"""Upgrades a cluster server by server under load, and takes it back.

The third argument of the test names the old programs: a release's commit, or one of STAND_INS."""

import filecmp
import json
import os
import shutil
import subprocess
import sys

from lab import folders
from lab.restart import successors
import workload
from cluster import PROGRAM, Failure, wait_for
from pauses import Pauses

COMMIT_MAX = 0.5
SKIPPED = 77
NEW_LEVEL, NEW_VERSION = 30, "0.6.0"
LEVEL_REPORTS, LEVEL_SNAPSHOTS, LEVEL_TRASH = 26, 27, 28
STAND_INS = {"previous": NEW_LEVEL - 1, "28": 28, "oldest": 25}      # today's code at these levels
RELEASES = {"4932decb": 29, "b19c7470": 28, "0a1e1cad": 27, "b82d76bf": 26, "8171c3a": 25, "4a15d32": 25}
OLD = sys.argv[3] if len(sys.argv) > 3 else "previous"
OLD_LEVEL = {**STAND_INS, **RELEASES}.get(OLD)
RELEASE = OLD if OLD in RELEASES else None
HAS_KEEPER = OLD not in ("8171c3a", "4a15d32")
HAS_SNAPSHOTS = OLD_LEVEL and OLD_LEVEL >= LEVEL_SNAPSHOTS      # and NBD and local durability
HAS_TRASH = OLD_LEVEL and OLD_LEVEL >= LEVEL_TRASH      # and backups, the cluster's schedules, and listings of what was last known
TIMED = RELEASE and os.environ.get("TIMED") != "0"
PROGRAMS = {}    # "old", "new": their directories


def expect(ok, what):
    if not ok:
        raise Failure(what)


def log_of(server):
    with open(server.base + ".log", errors="replace") as f:
        return f.read()


def install(server, which):
    """As a package does it: the file is replaced, and a running server keeps the program that it has."""
    path = os.path.join(server.base + ".bin", PROGRAM[server.kind])
    os.makedirs(os.path.dirname(path), exist_ok=True)
    shutil.copy(os.path.join(PROGRAMS[which], PROGRAM[server.kind]), path + ".new")
    os.rename(path + ".new", path)
    server.program = lambda: path


class Load:
    """A writer in each site, which pauses for `pace` seconds after each commit."""

    def __init__(self, cluster, pace=workload.PACE):
        self.cluster, self.pace, self.writers, self.ended = cluster, pace, {}, []
        self.snapshots = []     # (path, the writer as it was then)
        self.pauses = Pauses(cluster.root) if TIMED else None
        for site in cluster.sites:
            self.start(site)

    def start(self, site, writer=None):
        name = f"image-{len(self.ended) + len(self.writers)}"
        self.writers[site] = writer or workload.Writer(1, os.path.join(self.cluster.mount(site), name), pace=self.pace)
        self.writers[site].start()
        wait_for(f"a commit in {site}", lambda: self.writers[site].count() > 0 or self.writers[site].error)

    def stop(self, site):
        writer = self.writers.pop(site)
        writer.slowest = writer.longest_gap(pauses=self.pauses)
        expect(writer.stop(), f"the writer in {site} hangs")
        expect(not writer.error, f"the writer in {site} met an error: {writer.error}")
        self.ended.append(writer)

    def goes_on(self):
        for site, writer in self.writers.items():
            then = writer.count()
            wait_for(f"more commits in {site}", lambda: writer.count() > then + 3 or writer.error)
            expect(not writer.error, f"the writer in {site} met an error: {writer.error}")

    def verify(self):
        for site in list(self.writers):
            self.stop(site)
        for writer in self.ended:
            for site in self.cluster.sites:
                problems = workload.check(os.path.join(self.cluster.mount(site), os.path.basename(writer.path)), writer)
                expect(not problems, "\n".join(problems))
        for path, then in self.snapshots:
            problems = workload.check(path, then)
            expect(not problems, "\n".join(problems))
        slowest = max(w.slowest for w in self.ended)
        print(f"{sum(w.count() for w in self.ended)} commits, the slowest took {slowest:.3f} s")
        expect(not TIMED or slowest <= COMMIT_MAX, f"a commit took {slowest:.3f} s")


def restart(cluster, load, server):
    if server.kind == "access" and HAS_KEEPER:
        said = successors.reload(server, server.program())
        expect(not said, said)
        load.goes_on()
    else:
        stop_and_start(cluster, load, server)


def stop_and_start(cluster, load, server):
    if server.kind == "access":
        load.stop(server.site)
    server.stop()
    server.start()
    if server.kind == "access":
        cluster.wait_mounted(sites=[server.site])
        load.start(server.site)
    load.goes_on()


def survives_kill(load, server, keeper):
    """Under a keeper of the "old" or the "new" release. Its successor has the same program as it had."""
    def runs(pid, which):
        return filecmp.cmp(f"/proc/{pid}/exe", os.path.join(PROGRAMS[which], PROGRAM["access"]), shallow=False)
    was_new = runs(server.pid(), "new")
    successors.kill(server)
    load.goes_on()
    expect(runs(server.main_pid(), keeper), f"the keeper of {server} is not of the {keeper} release")
    expect(runs(server.pid(), "new") == was_new, f"a kill has changed the release of {server}")


def plan(cluster):
    said = subprocess.run(cluster.distcloud_argv("--json", "upgrade"), capture_output=True, text=True, timeout=60)
    if said.returncode == 2:
        return {"safe": False, "why": said.stderr}
    answer = json.loads(said.stdout)
    expect(said.returncode == (0 if answer["safe"] else 1), f"upgrade ends with {said.returncode}: {said.stdout}")
    return answer


def safe_plan(cluster):
    last = {}

    def safe():
        last.update(plan(cluster))
        return last["safe"] and all("version" in s for s in last["servers"])
    try:
        wait_for("a safe next step", safe, 120, 0.1)
    except Failure as e:
        raise Failure(f"{e}: {last['why']}") from None
    return last


def follow(cluster, load, kinds=("hint", "core", "access")):
    """Restarts what `distcloud upgrade` names, when it says that this is safe. The servers in that order."""
    done = []
    while (step := safe_plan(cluster))["next"] == "restart":
        server = next(s for s in cluster.servers if s.id == step["server"])
        if server.kind not in kinds:
            break
        expect(server not in done, f"{server} is named again")
        leads = server is cluster.leader()
        expect(not leads or not any(s["kind"] == "hint" and s["old_program"] and s["id"] != server.id
                                    for s in step["servers"]), "the leader is named before another hint server")
        restart(cluster, load, server)
        done.append(server)
    return done


def go_back(cluster, load, servers):
    for server in servers:
        safe_plan(cluster)
        wait_for(f"{server} may stop", lambda: cluster.distcloud("server", "ok-to-stop", str(server.id),
                                                                 well=(0, 1)).startswith("yes"), 120)
        install(server, "old")
        restart(cluster, load, server)
    known = {s["id"]: s["level_known"] for s in safe_plan(cluster)["servers"]}
    expect(all(known[s.id] == OLD_LEVEL for s in servers), f"they have not gone back: {known}")


def start_old(cluster):
    for server in cluster.servers:
        install(server, "old")
    cluster.bindir = PROGRAMS["old" if RELEASE else "new"]      # for the command that sees it start
    cluster.start()
    cluster.bindir = PROGRAMS["new"]


def programs_of(commit):
    built = subprocess.run([os.path.join(folders.TESTS, "released", "build"), commit], capture_output=True, text=True)
    if built.returncode == SKIPPED:
        print(built.stderr, end="")
        sys.exit(SKIPPED)
    expect(built.returncode == 0, built.stderr)
    return built.stdout.strip()


def find_programs(cluster):
    expect(OLD_LEVEL, f"{OLD} is none of {', '.join([*STAND_INS, *RELEASES])}")
    PROGRAMS["new"] = cluster.bindir
    PROGRAMS["old"] = programs_of(RELEASE) if RELEASE else os.path.join(cluster.bindir, f"{OLD}-level")
