#!/usr/bin/env python3
"""As install/status_remedies.py, for states that need no machines of their own.

usage: rare_remedies.py BINDIR DIRECTORY PART

PART:  catalog   the catalog grows to its limit, which is raised
       drains    a drain waits for a replica that lags; a core server has moved to another site
       space     a drain finds no space, and is called off
       alone     the site that went on alone is lost for good
       journal   a hint server cannot write an incident
"""

import itertools
import json
import os
import re
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability.committer import Committer, last_commit
from lab.faults.lost_reads import put, read_within
from lab.install.remedy_steps import ends, follow, told
from lab.monitoring.watching import expect, incidents
from lab.operations.troubles import grow_catalog
from cluster import Cluster, Server, main_guard, run, wait_for

MIB = 1 << 20


class Shell:
    """The administrator's, with what status_remedies.py needs of a machine."""

    def __init__(self, cluster):
        self.cluster = cluster

    def run(self, command, well=(0,)):
        said = self.cluster.distcloud(*command.split()[1:], well=well)
        print(f"$ {command}\n{said}", flush=True)
        return said

    def json(self, words):
        try:
            return json.loads(self.cluster.distcloud("--json", *words.split(), well=(0, 1, 2)))
        except (ValueError, subprocess.TimeoutExpired):
            return {}


def configure(server, **options):
    server.stop()
    server.options.update(options)
    server.write_config()
    server.start()


# --- catalog ---

def catalog(cluster, shell):
    paths = (f"{cluster.mount(cluster.sites[0])}/{n}" for n in itertools.count())
    first = next(paths)
    grow_catalog(first)
    kept = os.getxattr(first, "user.0")
    expect(not all(grow_catalog(next(paths)) for _ in range(400)), "the catalog has no limit")
    told(shell, "hint-full", "raise catalog = in its configuration and restart it")
    told(shell, "catalog-nearly-full", "higher catalog =", "all hint servers and restart them")
    for hint in cluster.of("hint"):
        configure(hint, catalog="1GiB")
        wait_for(f"{hint} to count again", lambda h=hint: (status := shell.json("status")) and not any(
            c["code"].startswith("hint-") and c.get("server") == h.id for c in status["checks"]), 60, 0.5)
    ends(shell, "hint-full", "catalog-nearly-full")
    wait_for("the catalog to take more", lambda: grow_catalog(next(paths)), 60, 0.5)
    expect(all(grow_catalog(next(paths)) for _ in range(20)), "the catalog does not grow beyond its old limit")
    expect(os.getxattr(first, "user.0") == kept, "an attribute has changed")


# --- drains ---

def entry(shell, server):
    return next((s for s in shell.json("status").get("servers", []) if s["id"] == server.id), {})


def wait_drained(shell, server):
    wait_for(f"{server} to be drained", lambda: entry(shell, server).get("state") == "drained", 90, 0.5)


def drain_waits_for_a_replica(cluster, shell, leaving):
    dead, = cluster.of("core", cluster.sites[2])
    writer = Committer(f"{cluster.mount(leaving.site)}/disk", f"{cluster.root}/commits")
    writer.start()
    wait_for("a commit", writer.commits)
    dead.kill()
    before = len(writer.commits())
    wait_for("commits that it misses", lambda: len(writer.commits()) > before + 3, 60)
    shell.run(f"distcloud server drain {leaving.id}")
    told(shell, "stall-behind", "fix the other problems", "distcloud why PATH names the replica")
    expect(re.search(rf"(?s)core server {dead.id} on \S+ is down.*cannot be reached in {dead.site}",
                     shell.run("distcloud why /disk", (0, 1))),
           "why does not name the replica")
    told(shell, "core-down", "start it")
    dead.start()
    ends(shell, "stall-behind")
    wait_drained(shell, leaving)
    writer.end()
    expect(last_commit(f"{cluster.mount(dead.site)}/disk") >= len(writer.commits()), "a commit is lost")
    shell.run(f"distcloud server undrain {leaving.id}")


def server_has_moved(cluster, shell, moved):
    data, there = os.urandom(24 * MIB), cluster.sites[1]
    put(f"{cluster.mount(moved.site)}/image", data)
    configure(moved, site=there)
    remedy = told(shell, "core-other-site", "if it has moved", "restart it once it is drained")
    follow(shell, remedy)
    wait_drained(shell, moved)
    configure(moved)
    wait_for("its return", lambda: entry(shell, moved).get("site") == there, 60, 0.5)
    follow(shell, remedy, 1)
    ends(shell, "core-other-site")
    expect(entry(shell, moved)["site"] == there, f"it is {entry(shell, moved)}")
    cluster.wait_healthy()
    expect(read_within(f"{cluster.mount(there)}/image", 120) == data, "the file differs")


def drains(cluster, shell):
    small = cluster.servers[-1]
    drain_waits_for_a_replica(cluster, shell, small)
    cluster.wait_healthy()
    server_has_moved(cluster, shell, small)


def space(cluster, shell):
    """A drain that cannot fit is refused. So the space is taken after it has begun, while its file has no name and stays."""
    def is_short():
        now = shell.json(f"server show {small.id}")["space"]
        if now["free"] < now["total"] * 0.04:
            return True
        put(f"{mount}/filler", bytes(MIB), os.path.getsize(f"{mount}/filler"))
        return False
    large, small = cluster.of("core", cluster.sites[0])
    mount, data = cluster.mount(large.site), os.urandom(48 * MIB)
    with open(os.open(mount, os.O_TMPFILE | os.O_RDWR, 0o644), "wb") as f:
        f.write(data)
        f.flush()
        os.fsync(f.fileno())
        shell.run(f"distcloud server drain {large.id}")
        put(f"{mount}/filler", b"x")
        wait_for(f"{small} to be short of space", is_short, 120, 0)
        run(["ln", "-L", f"/proc/{os.getpid()}/fd/{f.fileno()}", f"{mount}/image"])
    follow(shell, told(shell, "stall-no-place", "call a drain off"), 2, ID=large.id)
    ends(shell, "stall-no-place")
    expect(entry(shell, large)["state"] == "up" and not shell.json("status")["moves"]["files_left"], "the drain goes on")
    expect(read_within(f"{mount}/image", 120) == data, "the file differs")
    os.unlink(f"{mount}/filler")


# --- alone ---

def alone(cluster, shell):
    (lost, left), old = cluster.of("core"), os.urandom(8 * MIB)
    put(f"{cluster.mount(lost.site)}/image", old)
    cluster.wait_healthy()
    left.kill()
    put(f"{cluster.mount(lost.site)}/image", os.urandom(4096))
    for server in cluster.of(site=lost.site):
        server.kill()
    left.start()
    told(shell, "alone-site-down", "distcloud file recover PATH says what is left")
    wait_for("the other core server", lambda: entry(shell, left).get("state") == "up", 60, 0.5)
    wait_for("status to name the file", lambda: re.search(r"file: +/image, .* in one site alone", cluster.distcloud(
        "status", well=(1,))), 60, 0.5)
    said = shell.run("distcloud file recover /image", (1,))
    expect(f"{left.site}, core server {left.id}: whole" in said and "may be missing" in said and "--accept-loss" in said, said)
    shell.run("distcloud file recover --accept-loss /image")
    ends(shell, "alone-site-down")
    expect(read_within(f"{cluster.mount(left.site)}/image", 120) == old, "the file is not what the other site had")
    put(f"{cluster.mount(left.site)}/image", b"on")


# --- journal ---

def journal(cluster, shell):
    """The file alone lies on a full file system, so that nothing else is a problem."""
    (hint,), core, disk = cluster.of("hint"), cluster.of("core")[0], f"{cluster.root}/full"
    wait_for("the file", lambda: os.path.exists(f"{hint.directory}/incidents"))
    os.mkdir(disk)
    run(["mount", "-t", "tmpfs", "-o", "size=1M", "full", disk])
    run(["dd", "if=/dev/zero", f"of={disk}/other"], (1,))
    run(["touch", f"{disk}/incidents"])
    run(["mount", "--bind", f"{disk}/incidents", f"{hint.directory}/incidents"])
    core.kill()
    wait_for("an incident", lambda: incidents(cluster, ""), 60, 0.3)
    core.start()
    told(shell, "incidents-failed", "check its disk")
    cluster.wait_healthy()
    wait_for("all records", lambda: all(i["ended_ms"] for i in incidents(cluster, "")), 60, 0.3)
    before = {i["text"] for i in incidents(cluster, "")}
    expect("No space left" in hint.log_tail(1000), "the log does not have the cause")
    os.unlink(f"{disk}/other")
    ends(shell, "incidents-failed")
    configure(hint)
    wait_for("the incident to be read from the file", lambda: shell.json("status") and before <= {
        i["text"] for i in incidents(cluster, "")}, 60, 0.3)
    hint.stop()
    run(["umount", f"{hint.directory}/incidents", disk])
    hint.start()


def make_cluster(part):
    shape = {catalog: {"sites": 1, "hints": (3,)}, alone: {"sites": 2, "hints": (1, 1, 1)}, journal: {"sites": 1, "cores": 3}}
    cluster = Cluster(sys.argv[1], sys.argv[2], **{"cores": 1, **shape.get(part, {})}, options={
        "core": {"capacity": "1GiB", "journal": "8MiB"}, "hint": {"catalog": "256MiB", "follow": "never"}})
    if part in (drains, space):
        cluster.servers.append(Server(cluster, cluster.sites[0], "core", 2))
        cluster.servers[-1].options["capacity"] = "128MiB"
    return cluster


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    PART(cluster, Shell(cluster))
    if PART is not alone:
        cluster.wait_healthy()


if __name__ == "__main__":
    PART = {part.__name__: part for part in (catalog, drains, space, alone, journal)}[sys.argv[3]]
    sys.exit(main_guard(test, make_cluster(PART)))
