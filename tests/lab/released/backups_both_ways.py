#!/usr/bin/env python3
"""The previous release and today's take turns with one nightly job and its target. Each lists, verifies, restores,
continues and expires what the other has written, also with a job that verifies and after damage was recorded.

usage: backups_both_ways.py BINDIR DIRECTORY RELEASE     # as for upgrade.py
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.released import upgrading
from lab.snapshots.backing_up import backup, content, held, new_target, restores, runs
from lab.snapshots.images import MIB, PAGE, Image, read
from cluster import Cluster, main_guard, wait_for
from drill.guard import expect, step

NEW_CHAIN = ("--full-every", "0s")
BOTH = ("old", "new")
KNOW_DAMAGE = ("new",) if upgrading.RELEASE == "b19c7470" else BOTH     # 0.4.0 ignores its records


class Job:
    """It keeps two runs of one guest."""

    def __init__(self, cluster):
        self.cluster, self.target, self.model = cluster, new_target(cluster, "target"), {}
        self.disks = [Image(cluster, f"/vm/web/{name}", size) for name, size in (("disk.raw", MIB // 4), ("vm.xml", 701))]
        self.top = cluster.mount(cluster.sites[0]) + "/vm"

    def by(self, which):
        """The cluster, with the command of that release."""
        self.cluster.bindir = upgrading.PROGRAMS[which]
        return self.cluster

    def schedule(self, which, *more):
        backup(self.by(which), "schedule", self.top, "--each", "--to", self.target, "--keep", 2, "--min-age", "0s", *more,
               well=1, says="let cron call")

    def night(self, which, *more, new_chain=None, deleted=(), **kw):
        self.disks[0].write(len(self.model) * PAGE, PAGE)
        (row,) = backup(self.by(which), "run", *more, **kw)
        expect(f"the {which} release has new_chain {new_chain}, and deletes {deleted}: {row}",
               (row["new_chain"], row["deleted"]) == (new_chain, list(deleted)))
        expect("the job holds one snapshot", len(held(f"{self.top}/web")) == 1)
        expect(f"names ascend: {row}", all(name < row["run"] for name in self.model))
        self.model[row["run"]] = content(*self.disks)
        return row["run"]

    def is_read_by_both(self, sound, damaged=()):
        for which in BOTH:
            cluster = self.by(which)
            listed = runs(cluster, self.target, "web", well=int(bool(damaged) and which in KNOW_DAMAGE))
            expect(f"the {which} release lists {listed}", listed == sorted([*sound, *damaged]))
            verdict = backup(cluster, "verify", self.target, well=2 if damaged else 0)
            expect(f"the {which} release finds {damaged} damaged: {verdict}", [one["run"] for one in verdict["damaged"]] == list(damaged))
            for name in sound:
                restores(cluster, self.target, "web", name, self.model[name], by_qemu=which == "new")
        for name in listed:
            found = sorted(os.listdir(f"{self.target}/web/{name}"))
            expect(f"{name} has no further file: {found}", found == ["disk.raw.qcow2", "manifest.json", "vm.xml.qcow2"])

    def has_problems(self, which, *codes):
        def found():
            return [check["code"] for check in self.by(which).status()["checks"] if check["code"].startswith("guest-backup")]
        wait_for(f"the status of the {which} release to have {codes}", lambda: found() == list(codes), 60, 0.2)

    def rot(self, name):
        data = read(path := f"{self.target}/web/{name}/disk.raw.qcow2")
        with open(path, "wb") as f:
            f.write(data[:-1] + bytes([data[-1] ^ 1]))
        backup(self.by("new"), "verify", self.target, well=2, says=path)
        expect("the damage is recorded", os.path.exists(f"{self.target}/web/{name}.damaged"))


def replace_servers(cluster):
    for server in cluster.servers:
        server.stop()
        upgrading.install(server, "new")
        server.start()
    cluster.wait_mounted()


def test(cluster):
    upgrading.start_old(cluster)
    cluster.wait_healthy()
    job = Job(cluster)
    job.schedule("old")
    first = [job.night("old", new_chain="first"), job.night("old"), job.night("new"), job.night("old")]
    job.is_read_by_both(first)
    step("today's command goes on with the job and the chain of the previous release, and back")

    job.schedule("new", "--verify-every", "weekly")
    second = [job.night("new", *NEW_CHAIN, new_chain="interval"), job.night("new", deleted=first)]
    job.has_problems("old")
    job.is_read_by_both(second)
    second.append(job.night("old"))
    third = [job.night("new", *NEW_CHAIN, new_chain="interval"), job.night("old", deleted=second)]
    step("each expires the other's chain, in a job that verifies")

    replace_servers(cluster)
    third += [job.night("new"), job.night("new")]
    job.rot(third[2])
    job.has_problems("new", "guest-backup-damaged")
    job.is_read_by_both(third[:2], third[2:])
    fourth = [job.night("new", new_chain="damaged", well=1)]
    job.is_read_by_both(third[:2] + fourth, third[2:])
    fourth.append(job.night("old", deleted=third, well=int("old" in KNOW_DAMAGE)))
    job.is_read_by_both(fourth)
    step("the previous release reads a target with recorded damage, and expires that chain")

    upgrading.safe_plan(job.by("new"))
    wait_for("the upgrade to be finished", lambda: cluster.distcloud("upgrade", "--finish", "--yes", well=(0, 1, 2)) and
             upgrading.plan(cluster).get("level") == upgrading.NEW_LEVEL, 60, 1)
    fourth.append(job.night("new"))
    job.has_problems("new")
    expect("no record of damage outlasts its run", sorted(os.listdir(f"{job.target}/web")) == fourth)
    job.is_read_by_both(fourth)
    step("the chain goes on after the upgrade")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={"core": {"capacity": "256MiB", "journal": "8MiB"}}),
                        upgrading.find_programs))
