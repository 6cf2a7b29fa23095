#!/usr/bin/env python3
"""While a site is dead, status and ok-to-stop of an earlier release's real command work with today's leader, and
today's with its leader. Its hint server also shows what today's leader finds.

usage: mixed_status.py BINDIR DIRECTORY COMMIT
"""

import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.monitoring.watching import expect, host, request, serve_http
from cluster import PROGRAM, Cluster, main_guard, run, wait_for


def use(server, programs):
    server.program = lambda: os.path.join(programs, PROGRAM[server.kind])


def ask(cluster, programs, *words):
    return run([os.path.join(programs, "distcloud"), *cluster.distcloud_argv(*words)[1:]], (0, 1), timeout=30)


def site_is_dead(cluster, programs, site):
    dead = {s.id for s in cluster.of(site=site)}
    wait_for("an entry for each dead server", lambda: dead <= {
        p["server"] for p in json.loads(ask(cluster, programs, "--json", "status"))["problems"]}, 60, 0.3)
    for s in cluster.servers:
        said = ask(cluster, programs, "server", "ok-to-stop", str(s.id))
        if s.site != site:
            expect(said.startswith("yes" if s.kind == "access" else "no"), said)
    said = ask(cluster, programs, "status")
    expect(said.startswith("health:   degraded: ") and "to do:" in said, said)
    print(said, flush=True)


def test(cluster):
    serve_http(cluster)
    for s in cluster.servers:
        use(s, OLD)
    cluster.start()
    cluster.wait_healthy()
    first, second, third = cluster.of("hint")
    for s in cluster.of(site=third.site):
        s.kill()
    site_is_dead(cluster, cluster.bindir, third.site)

    def restart_until_new_one_leads():
        if cluster.status()["leader"] == first.id:
            return True
        second.stop()
        second.start()
    first.stop()
    use(first, cluster.bindir)
    first.start()
    wait_for("today's hint server to lead", restart_until_new_one_leads, 120, 1)
    site_is_dead(cluster, OLD, third.site)
    wait_for("the earlier hint server to show the leader's problem", lambda: any(
        f"site {third.site} is down" in p["text"]
        for p in json.loads(request(host(second), "/overview.json")[1] or "{}").get("problems", [])), 60, 0.3)


if __name__ == "__main__":
    built = subprocess.run([os.path.join(folders.TESTS, "released", "build"), sys.argv[3]], stdout=subprocess.PIPE, text=True)
    if built.returncode:
        sys.exit(built.returncode)
    OLD = built.stdout.strip()
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
