#!/usr/bin/env python3
"""Local durability (P14) under one sequence of commits to the files of a group.

usage: local_homes.py BINDIR DIRECTORY PART

PART:  order     commits by FUSE and NFS in turn, some of which are only at home: a restart of the access server loses
                 none, and a takeover leaves a prefix
       project   a member of a project writes; its home's core server is drained, and then its site is lost
       rooms     two rooms and a witness: each room is lost in turn, and starting QEMU in the other causes the takeover
"""

import json
import os
import signal
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability import commits, homes
from lab.durability.commits import FILES, Committer
from lab.operations.draining import state
from lab.restart import successors
from cluster import Cluster, Failure, main_guard, run, wait_for
from drill.guard import expect, step

LAG = 10
TRIES = 20      # for a takeover that loses something


def begin(group, server, path):
    """A writer whose files all have a log."""
    committer = Committer(server, path)
    committer.goes_on()
    committer.goes_on()
    group.cluster.wait_healthy()
    group.wait_logs(server.site, count=FILES)
    return committer


def lose_home(committer, servers):
    homes.kill(servers)
    committer.end()


def what_is_left(group, committer, directory):
    """How many commits are lost."""
    last = commits.last_left(directory)
    lost, span = group.judge(committer.confirmed, last)
    step(f"a takeover has lost {lost} of {len(committer.confirmed)} commits, which span {span:.3f} s")
    return lost


def restarts(cluster, group, access):
    remote = [core for core in cluster.of("core") if core.site != access.site]
    committer = begin(group, access, group.path)
    for replace in (successors.reload, successors.kill):
        expect("it is replaced", not replace(access))
        committer.goes_on()
    committer.runs_ahead(remote)
    successors.kill(access)
    for core in remote:
        core.signal(signal.SIGCONT)
    committer.goes_on()
    committer.nothing_is_lost(cluster.mount(cluster.sites[1]) + group.path)
    cluster.wait_healthy()
    step("restarts have lost nothing")


def takeover(cluster, path, access):
    """One of two core servers in each other site stands still. So some files' logs stay at home, while later writes to
    other files could reach all sites."""
    stopped = [cluster.of("core", site)[0] for site in cluster.sites[1:]]
    commits.make_files(access.mount + path)
    group = homes.Group(cluster, path, LAG)
    committer = begin(group, access, path)
    committer.runs_ahead(stopped)
    lose_home(committer, cluster.of(site=access.site) + stopped)
    homes.start(stopped)
    group.take_over()
    lost = what_is_left(group, committer, cluster.mount(cluster.sites[1]) + path)
    last = commits.last_left(cluster.mount(cluster.sites[2]) + path)
    homes.start(cluster.of(site=access.site))
    cluster.wait_mounted()
    cluster.wait_healthy()
    expect("the old home's log counts no more", commits.last_left(access.mount + path) == last)
    return lost


def order(cluster):
    access = cluster.of("access")[0]
    access.options = dict(commits.EXPORT)
    cluster.start()
    cluster.wait_healthy()
    commits.make_files(access.mount + "/kept")
    restarts(cluster, homes.Group(cluster, "/kept", LAG), access)
    cluster.distcloud("durability", "set", "/kept", "default")
    if not any(takeover(cluster, f"/lost{n}", access) for n in range(TRIES)):
        raise Failure("no takeover has lost a commit, so they prove nothing")


def project(cluster):
    cluster.start()
    cluster.distcloud("project", "create", "geo", "--quota", "100M")
    member, elsewhere = cluster.of("access")[0], cluster.mount(cluster.sites[1]) + "/geo/vm"
    member.stop()
    member.options["project"] = f"{json.loads(cluster.distcloud('--json', 'project', 'show', 'geo'))['number']} geo"
    member.write_config()
    member.start()
    cluster.wait_mounted()
    cluster.wait_healthy()
    commits.make_files(member.mount + "/vm")
    group = homes.Group(cluster, "/geo/vm", LAG)
    committer, drained = begin(group, member, "/vm"), cluster.of("core", member.site)[0]
    cluster.distcloud("server", "drain", str(drained.id))
    wait_for("the drain to end", lambda: state(cluster, drained) == "drained", 120, 0.2)
    drained.kill()
    committer.goes_on()
    group.wait_logs(member.site, count=FILES)
    committer.nothing_is_lost(elsewhere)
    cluster.wait_healthy()
    step("a drain has lost nothing")

    committer = begin(group, member, "/vm")
    lose_home(committer, cluster.of(site=member.site))
    group.take_over()
    what_is_left(group, committer, elsewhere)


def start_qemu(image):
    """It reads the image before it opens it for writing."""
    run(["qemu-system-x86_64", "-accel", "tcg", "-m", "16", "-S", "-nodefaults", "-display", "none", "-monitor", "stdio",
         "-drive", f"file={image},if=virtio,format=raw,cache=none"], input="quit\n", timeout=300)


def rooms(cluster):
    cluster.start()
    for home, other in (cluster.sites, cluster.sites[::-1]):
        cluster.wait_healthy()
        path = f"/{home}"
        commits.make_files(cluster.mount(home) + path)
        group = homes.Group(cluster, path, LAG, "5s")
        committer = begin(group, cluster.of("access", home)[0], path)
        lose_home(committer, cluster.of(site=home))
        group.wait_stuck()
        start_qemu(f"{cluster.mount(other)}{path}/0")
        expect("the takeover is recorded", group.last_takeover())
        what_is_left(group, committer, cluster.mount(other) + path)
        heir = Committer(cluster.of("access", other)[0], path)
        heir.goes_on()
        homes.start(cluster.of(site=home))
        cluster.wait_mounted()
        heir.goes_on()
        heir.nothing_is_lost(cluster.mount(home) + path)


PARTS = {"order": (order, {}), "project": (project, {}), "rooms": (rooms, {"sites": 2, "hints": (1, 1, 1)})}

if __name__ == "__main__":
    TEST, SHAPE = PARTS[sys.argv[3]]
    OPTIONS = {"hint": {"recover_after": "1s"}, "core": {"capacity": "512MiB", "journal": "8MiB"}}
    sys.exit(main_guard(TEST, Cluster(sys.argv[1], sys.argv[2], options=OPTIONS, **SHAPE)))
