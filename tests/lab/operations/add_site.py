#!/usr/bin/env python3
"""A site comes that the cluster was not formatted with, and goes again, while the others work: its core server is told
what is missing until the operator adds the site; then files are made there whose home it is.

usage: add_site.py BINDIR DIRECTORY
"""

import json
import os
import re
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import SITES, Cluster, Failure, Server, main_guard, wait_for

NEW = SITES[3]


def ask(cluster, *words):
    done = subprocess.run(cluster.distcloud_argv(*words), capture_output=True, text=True)
    return done.returncode, done.stdout + done.stderr


def expect(what, got, code, words):
    if got[0] != code or words not in got[1]:
        raise Failure(f"{what}: ended with {got[0]}, not {code}, and says: {got[1]}")


def state(cluster, server):
    return next((s["state"] for s in cluster.status()["servers"] if s["id"] == server.id), "unknown")


def put(path, data):
    with open(path, "wb") as f:
        f.write(data)
        os.fsync(f.fileno())


def get(path):
    with open(path, "rb") as f:
        return f.read()


def come(cluster):
    """The section is in the file of the new servers and of the command only."""
    expect("a site that is nowhere described", ask(cluster, "site", "add", NEW), 64, f"no [site {NEW}]")
    cluster.sites = SITES[:4]
    new = [Server(cluster, NEW, "core", 1), Server(cluster, NEW, "core", 2), Server(cluster, NEW, "access", 1)]
    with open(os.path.join(cluster.root, "distcloud.conf"), "w") as f:
        f.write("\n".join(cluster.common_config()))
    for s in new:
        cluster.servers.append(s)
        s.write_config()
    for s in new[:2]:
        s.format()
        s.start()
    wait_for("the core server to say what is missing", lambda: "see distcloud site add" in new[0].log_tail(20))
    expect("adding it", ask(cluster, "site", "add", NEW), 0, "added")
    expect("adding it again", ask(cluster, "site", "add", NEW), 0, "is there already")
    for s in new[:2]:
        wait_for(f"{s} to be up", lambda: state(cluster, s) == "up")
    new[2].start()
    cluster.wait_mounted(sites=[NEW])
    return new


def replace_hint(cluster, server):
    """As the manual says: formatted with what the command prints, started with today's sections."""
    printed = cluster.distcloud("site", "formatted")
    if NEW in printed:
        raise Failure(f"the cluster was not formatted with {NEW}: {printed}")
    server.stop()
    server.write_config()
    with open(server.config) as f:
        today = f.read()
    sites, _, times = printed.partition("[server hint]\n")
    with open(server.config, "w") as f:
        f.write(sites + re.sub(r"\[site [^[]*|(session|shared) = .*\n", "", today) + times)
    shutil.rmtree(server.directory)
    server.format()
    server.write_config()
    server.start()


def test(cluster):
    cluster.start()
    here = cluster.mount(SITES[0])
    put(f"{here}/old", b"o" * 100000)
    new = come(cluster)
    there = cluster.mount(NEW)
    if get(f"{there}/old") != b"o" * 100000:
        raise Failure("what was there cannot be read in the new site")
    put(f"{there}/new", b"n" * 100000)
    if get(f"{here}/new") != b"n" * 100000:
        raise Failure("what is made in the new site cannot be read elsewhere")
    shown = json.loads(cluster.distcloud("--json", "file", "show", f"{there}/new"))
    if shown["home"] != NEW:
        raise Failure(f"the home of a file that was made in {NEW} is elsewhere: {shown}")
    print(f"{NEW} came", flush=True)

    old = cluster.of("hint", SITES[0])[0]   # by the old list, and then by the new one
    for _ in range(2):
        old.stop()
        old.start()
        cluster.wait_healthy()
        old.write_config()

    cluster.distcloud("site", "remove", NEW)
    replaced = cluster.of("hint", SITES[1])[0]
    replace_hint(cluster, replaced)
    for s in new[:2]:
        wait_for(f"{s} to be drained", lambda: state(cluster, s) == "drained", 180, 0.5)
        s.stop()
    if get(f"{there}/new") != b"n" * 100000:
        raise Failure("a file is not whole without the site that left")
    print(f"{NEW} went", flush=True)
    cluster.wait_healthy()
    print(f"{replaced} has its vote again", flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
