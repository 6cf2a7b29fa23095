#!/usr/bin/env python3
"""Two clusters share a target, and both keep their guests in the same directory. Runs that record no cluster are made
by the previous release's command, which also has to read all that today's writes.

usage: backup_clusters.py BINDIR DIRECTORY RELEASE     # as for upgrade.py
"""

import json
import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.released import upgrading
from lab.snapshots.backing_up import INDEX, backup, content, files_in, killed, new_target
from lab.snapshots.images import MIB, PAGE, Image, read
from cluster import Cluster, clear, kill_servers, main_guard
from drill.guard import expect, step

SMALL = {"sites": 1, "cores": 1, "options": {"core": {"capacity": "256MiB", "journal": "8MiB"}}}
USER = 1234


class SecondCluster(Cluster):
    def __init__(self, first):
        super().__init__(first.bindir, f"{first.root}/second", **SMALL)
        for server in self.servers:
            host, port = server.address.split(":")
            server.address = f"{host}:{int(port) + 10}"

    def common_config(self):
        lines = super().common_config()
        lines[lines.index("[cluster]") + 1] = "id = 2"
        return lines


class Machine:
    """A host name and a file of jobs. It backs up one directory of a cluster, or has none."""

    def __init__(self, shared, name, cluster=None):
        self.name, self.cluster, self.path, self.target = name, cluster, shared.path, shared.target
        self.root, self.bindir = f"{shared.target}-machine{len(shared.machines)}", None
        self.top = cluster and cluster.mount(cluster.sites[0]) + self.path
        os.mkdir(self.root)

    def backup(self, *words, release="new", **kw):
        self.bindir = upgrading.PROGRAMS[release]
        return backup(self, *words, before=["unshare", "--uts", "sh", "-c", f'hostname {self.name} && exec "$@"', "-"], **kw)

    def guest(self, name):
        disk = Image(self.cluster, f"{self.path}/{name}/disk", MIB, 0)
        disk.random.seed(self.root + name)
        disk.write(0, PAGE)
        return disk

    def schedule(self, keep, *more, **kw):
        os.makedirs(self.top, exist_ok=True)
        self.backup("schedule", self.top, "--each", "--to", self.target, "--keep", keep, "--min-age", "0s", "--full-every", "0s", *more,
                    well=1, says="let cron call", **kw)

    def night(self, *more, **kw):
        return {row["guest"]: row for row in self.backup("run", *more, **kw)}

    def old_run(self, guest):
        """Of that guest alone, since the previous release takes other clusters' guests for deleted ones. It also takes its own
        snapshot for that of a moved guest, if another cluster's last run happens to have the same inode number."""
        row = self.night(f"{self.top}/{guest}", "--to", self.target, "--full-every", "0s", release="old", well=(0, 1))[guest]
        expect(f"it is saved: {row}", row["state"] == "saved" and all("was moved out" in text for text in row["warnings"]))
        return row["run"]

    def prune(self, *more, **kw):
        """{guest: how many runs it has lost}"""
        return {row["guest"]: len(row["deleted"]) for row in self.backup("prune", "--yes", self.target, *more, **kw) or []}

    def restores(self, disk, *more, **kw):
        self.backup("restore", self.target, disk.path.split("/")[-2], *more, "--to", place := f"{self.root}/restored", **kw)
        expect(f"{disk.path} is restored with {more}", {"disk": read(f"{place}/disk")} == content(disk))
        shutil.rmtree(place)

    def record(self):
        return next(job for job in self.cluster.status()["guest_backups"]["list"] if job["path"] == self.path)


class Shared:
    """A target, and a file server that sees only that."""

    def __init__(self, cluster, name):
        self.path, self.target, self.machines = f"/{name}", new_target(cluster, name), []
        self.server = self.machine("files")

    def machine(self, name, cluster=None):
        self.machines.append(Machine(self, name, cluster))
        return self.machines[-1]

    def state(self, guest):
        """All that the target has and says of it."""
        entry = next(e for e in json.loads(read(f"{self.target}/{INDEX}"))["content"]["guests"] if e["path"] == guest)
        return entry, {path: read(path) for path in files_in(f"{self.target}/{guest}")}

    def clusters(self, guest):
        return [row.get("cluster") for row in self.server.backup("list", self.target, guest)]

    def is_read_by_both(self):
        listed = [[row["run"] for row in self.server.backup("list", self.target, release=which)] for which in ("old", "new")]
        verified = [self.server.backup("verify", self.target, release=which)["runs"] for which in ("old", "new")]
        expect(f"both releases read all runs: {listed} {verified}", listed[0] == listed[1] and verified == [len(listed[0])] * 2)


def flip(path):
    data = read(path)
    with open(path, "wb") as f:
        f.write(data[:-1] + bytes([data[-1] ^ 1]))


def same_host_name(first, second):
    """The jobs then have the same mark, and only the cluster tells them apart."""
    shared = Shared(first, "same")
    live, test = shared.machine("backup", first), shared.machine("backup", second)
    web, _ = live.guest("web"), test.guest("scratch")
    live.schedule(30), test.schedule(1, "--verify-every", "0s")
    last = [live.night()["web"]["run"] for _ in range(3)][-1]
    before = shared.state("web")
    expect("a job has rows of its own guests only", [list(test.night("--keep", 9)) for _ in range(3)] == [["scratch"]] * 3)
    expect("--keep is for the job's cluster", test.prune("--keep", 2, says="web is left alone") == {"scratch": 1})
    expect("and so is the job's retention", test.prune() == {"scratch": 1})
    test.prune("web", "--keep", 1, well=2, says="backups of cluster 1")
    twin = test.guest("web")
    rows = test.night(well=2, says="has the backups of cluster 1")
    expect(f"a second web is refused: {rows}", [row["state"] for row in rows.values()] == ["saved", "failed"])
    expect("the first is untouched", shared.state("web") == before)
    shared.server.restores(web)
    shutil.rmtree(os.path.dirname(twin.at()))

    flip(export := f"{shared.target}/web/{last}/disk.qcow2")
    os.unlink(f"{shared.target}/distcloud-backups.verified.2")      # so the next verification is due
    test.night(says="scratch: reading")
    expect("a job does not verify the other cluster's runs", not os.path.exists(f"{shared.target}/web/{last}.damaged"))
    live.night("--verify-every", "weekly", well=1, says="has changed")
    test.night()
    expect("damage counts only for its own cluster", (live.record().get("damaged"), test.record().get("damaged", 0)) == (1, 0))
    flip(export)
    live.backup("verify", shared.target)
    shared.is_read_by_both()

    shared.server.prune("--keep", 1, well=2, says="clusters 2 and 1; choose one with --cluster")
    shared.server.prune("--keep", 1, "--cluster", 3, well=2, says='no run of cluster "3"')
    expect("without a cluster it prunes one guest", shared.server.prune("web", "--keep", 3) == {"web": 1})
    expect("or one cluster", shared.server.prune("--keep", 1, "--cluster", 1) == {"web": 2})
    expect("the list tells them apart", "CLUSTER" in shared.server.backup("list", shared.target, text=True))


def two_jobs(first, _):
    """Two machines of one cluster back up one guest."""
    shared = Shared(first, "jobs")
    long, short = shared.machine("long", first), shared.machine("short", first)
    long.guest("web"), long.schedule(30), short.schedule(1)
    short.night(), short.night("--keep", 9)
    kept = [long.night()["web"]["run"] for _ in range(3)]
    expect("a job's retention takes only its own runs", short.prune() == {"web": 1})
    expect("the other's stay", sorted(os.listdir(f"{shared.target}/web"))[1:] == kept)


def two_mounts(first, second):
    """One machine backs up both clusters."""
    shared = Shared(first, "mounts")
    one, other = shared.machine("both", first), shared.machine("both", second)
    other.root = one.root
    one.guest("web"), other.guest("scratch"), one.schedule(30), other.schedule(1)
    expect("it has a job for each", [list(one.night("--keep", 9)) for _ in range(2)] == [["web", "scratch"]] * 2)
    expect("each with its retention", one.prune() == {"scratch": 1})
    expect("a path names its own", list(one.night(other.top)) == ["scratch"])


def older_runs(first, second):
    """The test cluster is upgraded first."""
    shared = Shared(first, "older")
    live, test = shared.machine("live", first), shared.machine("test", second)
    web, _ = live.guest("web"), test.guest("scratch")
    live.schedule(30, release="old"), test.schedule(1, release="old")
    for machine, guest in [(test, "scratch")] * 3 + [(live, "web")] * 4:
        machine.old_run(guest)
    before = shared.state("web")
    expect("the job prunes its own older runs", list(test.night("--keep", 9)) == ["scratch"] and test.prune() == {"scratch": 3})
    expect("--keep leaves the others", test.prune("--keep", 1, says="cluster unknown-") == {})
    twin = test.guest("web")
    test.night(well=2, says="has the backups of cluster unknown-")
    expect("they are untouched", shared.state("web") == before)
    shared.server.restores(web)
    expect("they are pruned without a cluster", shared.server.prune("web", "--keep", 3) == {"web": 1})
    row = shared.machine("spare", first).night(live.top, "--each", "--to", shared.target)["web"]
    expect(f"another machine of their cluster goes on: {row}", row["new_chain"] == "other-job" and shared.clusters("web") == ["1"] * 4)

    theirs = test.old_run("web")        # that release refuses nothing
    shared.server.backup("restore", shared.target, "web", "--to", f"{shared.server.root}/no", well=2, says="choose one with --cluster")
    shared.server.restores(web, "--cluster", 1, "--date", "today")
    shared.server.restores(twin, theirs)
    shared.server.restores(twin, "--cluster", shared.clusters("web")[-1])
    for machine, disk in (live, web), (test, twin):
        machine.night("--keep", 9)
        disk.write(PAGE, PAGE)
    for machine in live, test:
        row = machine.night("--keep", 9, "--full-every", "1d")["web"]
        expect(f"each cluster then continues its own chain: {row}", (row["new_chain"], row["former"]) == (None, []))
    expect("and expires only its own", len(test.night()["web"]["deleted"]) == 3 and shared.clusters("web") == ["1"] * 6 + ["2"])
    shared.server.restores(web, "--cluster", 1), shared.server.restores(twin, "--cluster", 2)
    shutil.rmtree(os.path.dirname(twin.at()))
    expect("one of them is deleted", test.night()["web"]["state"] == "gone")
    rows = shared.server.backup("list", shared.target, "web")
    expect(f"which does not mark the other: {rows}", not any(row["gone"] for row in rows if row["cluster"] == "1"))
    shared.is_read_by_both()


def older_mixture(first, second):
    """The previous release has mixed two guests of one name."""
    shared = Shared(first, "mixed")
    live, test = shared.machine("live", first), shared.machine("test", second)
    web, twin = live.guest("web"), test.guest("web")
    for machine in live, test, live, test:
        machine.old_run("web")
    shared.server.backup("restore", shared.target, "web", "--to", f"{shared.server.root}/no", well=2, says="each have a guest called web")
    for machine in live, test:
        machine.night(machine.top, "--each", "--to", shared.target)
    expect("each run finds its cluster", shared.clusters("web") == ["1", "2"] * 3)
    shared.server.restores(web, "--cluster", 1), shared.server.restores(twin, "--cluster", 2)


def adoption(first, second):
    """The second cluster replaces the first, beside the older runs of a third."""
    shared = Shared(first, "adopt")
    lost, new, third = shared.machine("lost", first), shared.machine("new", second), shared.machine("third", first)
    web, _, elsewhere = lost.guest("web"), lost.guest("web2"), Image(first, "/adopt-too/db/disk", PAGE)
    for _ in range(3):
        lost.night(lost.top, "--each", "--to", shared.target)
    lost.night(os.path.dirname(elsewhere.at()), "--to", shared.target)
    third.guest("mail"), third.old_run("mail")
    new.schedule(1)
    new.backup("restore", shared.target, "web", "--to", f"{new.top}/web")
    new.night(well=2, says="distcloud backup adopt")
    first_run = sorted(os.listdir(f"{shared.target}/web"))[0]
    os.chown(manifest := f"{shared.target}/web/{first_run}/manifest.json", USER, USER)
    before, files, adopt = shared.state("web"), files_in(shared.target), ("adopt", shared.target, new.top)
    new.backup(*adopt, "--yes", well=2, says="choose the one that is gone")
    new.backup(*adopt, "--yes", "--cluster", 2, well=2, says="leave --cluster out")
    new.backup("adopt", shared.target, new.root, "--yes", well=2, says="not on a FUSE mount")
    new.backup(*adopt, "--cluster", 1, well=1, says="web2: 3 runs")
    expect("it asks first", shared.state("web") == before)

    only_web = ("adopt", shared.target, f"{new.top}/web", "--yes")
    expect("it is killed", killed(new, "renameat,renameat2", 2, *only_web) and shared.clusters("web") == ["1", "1", "2"])
    shared.is_read_by_both()
    new.backup(*only_web)
    expect("its repetition takes that guest alone", (shared.clusters("web"), shared.clusters("web2")) == (["2"] * 3, ["1"] * 3))
    expect("and then the rest", [row["guest"] for row in new.backup(*adopt, "--cluster", 1, "--yes")] == ["web2"])
    expect("but no other directory", shared.clusters("db") == ["1"])
    expect("older runs too", new.backup(*adopt, "--yes")[0]["guest"] == "mail" and shared.clusters("mail") == ["2"])
    expect("nothing is left", new.backup(*adopt) == [])
    expect("nothing is deleted, or changes its owner", files_in(shared.target) == files and os.stat(manifest).st_uid == USER)
    rows = [new.night() for _ in range(2)][-1]
    expect(f"the job goes on, and keeps them: {rows}", (len(rows["web"]["former"]), rows["web2"]["state"]) == (3, "gone"))
    shared.server.restores(web), shared.server.restores(web, first_run, release="old")
    lost.night(f"{lost.top}/web", "--to", shared.target, well=2, says="has the backups of cluster 2")
    shared.is_read_by_both()


def test(first):
    second = SecondCluster(first)
    try:
        for cluster in first, second:
            cluster.start()
        for part in same_host_name, two_jobs, two_mounts, older_runs, older_mixture, adoption:
            part(first, second)
            step(part.__name__)
        expect("the second cluster's servers run", not second.crashed())
        clear(second)
    finally:
        kill_servers(second)
        second.unmount_dead()


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(*sys.argv[1:3], **SMALL), upgrading.find_programs))
