#!/usr/bin/env python3
"""Whatever stops or endangers guests is named by status and top, and fires a shipped alert with its culprit: promtool
gets the real metrics as if they had lasted for 20 minutes. A project at its own rate limit fires none.

usage: alarms.py BINDIR DIRECTORY [PART...]
"""

import errno
import json
import os
import re
import subprocess
import sys
import time

import lab_paths  # noqa: F401
from cluster import Cluster, main_guard, wait_for
from health import firewall, may_stop, put
from rot import PAGE, page, spoil
from watching import WEB, Writer, expect, host, need, request, scrape, serve_http, total

HOST = os.uname().nodename
SHELF = "shelf"         # the machine of the second site's core servers
QUEUED_MIB = 12         # at 1 MiB a second; a wait of 8 s is a problem


def firing(cluster):
    """{(alert, code, culprit)}"""
    series = []
    for hint in cluster.of("hint"):
        for line in request(host(hint), "/metrics")[1].splitlines():
            name, _, value = line.rpartition(" ")
            if line[0] != "#" and "_bucket{" not in name:
                name = name.replace("{", f'{{instance="{hint.id}",', 1) if "{" in name else f'{name}{{instance="{hint.id}"}}'
                series.append({"series": name, "values": f"{float(value):f}+0x5"})
    asked = {"expr": 'count by (alertname, code, culprit) (ALERTS{alertstate="firing"})', "eval_time": "20m", "exp_samples": []}
    with open(f"{cluster.root}/test.yml", "w") as f:
        json.dump({"rule_files": [f"{WEB}/prometheus-rules.yml"], "evaluation_interval": "4m",
                   "tests": [{"interval": "4m", "input_series": series, "promql_expr_test": [asked]}]}, f)
    done = subprocess.run(["promtool", "test", "rules", f.name], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    expect(done.returncode == 0 or "got:" in done.stdout, done.stdout)
    found = [dict(re.findall(r'(\w+)="([^"]*)"', labels)) for labels in re.findall(r'\{(alertname=.*?")\}', done.stdout)]
    return {(a["alertname"], a.get("code"), a.get("culprit")) for a in found}


def headline(cluster):
    return json.loads(cluster.distcloud("--json", "top"))["sentence"]


def rings(cluster, alert, code, culprit):
    """Returns the status, and all alerts."""
    def has_it():
        status = cluster.status()
        return (code, culprit) in {(c["code"], c["culprit"]) for c in status["checks"]} and status
    wait_for(f"the metrics to have {code} of {culprit}", lambda: all(
        total(scrape(hint), "problem", code=code, culprit=culprit) for hint in cluster.of("hint") if hint.running()), 60, 0.3)
    status = wait_for(f"status to have {code} of {culprit}", has_it, 60, 0.3)
    alerts = firing(cluster)
    expect((f"Distcloud{alert}", code, culprit) in alerts, f"{code} of {culprit} fires only {alerts}")
    expect("All is well" not in headline(cluster), f"all is well beside {code}")
    return status, alerts


def calms_down(cluster):
    cluster.wait_healthy()
    wait_for("all hint servers to say that all is well", lambda: all(
        json.loads(request(host(hint), "/overview.json")[1] or "{}").get("sentence") == "All is well."
        for hint in cluster.of("hint")), 60, 0.3)


def no_core_server_is_reached(cluster):
    access = cluster.of("access")[0]
    writer = Writer(1, f"{cluster.mount(access.site)}/vm", 0.05)
    writer.start()
    wait_for("a commit", lambda: os.path.exists(f"{cluster.mount(cluster.sites[1])}/vm"))
    with firewall(f"ip saddr {host(access)} tcp dport 7100"):
        rings(cluster, "Critical", "core-unreachable", f"access server {access.id} on {HOST}")
    expect(writer.stop(), "the writer has failed")


def quota_is_used_up(cluster):
    cluster.distcloud("project", "create", "full", "--quota", "8M")
    path = f"{cluster.mount(cluster.sites[0])}/full/image"
    subprocess.run(["dd", "if=/dev/urandom", f"of={path}", "bs=1M", "count=20", "conv=fsync"], stderr=subprocess.DEVNULL)
    status, _ = rings(cluster, "ProjectAtQuota", "project-full", "full")
    expect(status["health"] == "healthy", f"one project makes the cluster {status['health']}")
    expect("project full has used 100 %" in headline(cluster), f"top says: {headline(cluster)}")
    cluster.distcloud("project", "set", "full", "--quota", "8400K")
    rings(cluster, "Warning", "project-nearly-full", "full")
    os.unlink(path)


def rate_limit_is_reached(cluster):
    cluster.distcloud("project", "create", "slow", "--rate", "1M")
    folder, began = f"{cluster.mount(cluster.sites[0])}/slow", time.monotonic()
    writers = [subprocess.Popen(["dd", "if=/dev/urandom", f"of={folder}/{i}", "bs=1M", "count=1", "oflag=direct", "iflag=fullblock"],
                                stderr=subprocess.DEVNULL) for i in range(QUEUED_MIB)]
    while any(w.poll() is None for w in writers):
        slow = [p["text"] for p in cluster.status()["problems"] if p["code"] == "slow-request"]
        expect(not slow, f"a project at its limit is a problem: {slow}")
        time.sleep(0.3)
    expect(time.monotonic() - began > 9 and not any(w.returncode for w in writers), "the writers were not throttled")


def page_is_lost(cluster):
    """Its name has what a label, a format and a row of the table each take for their own."""
    name, pages = "{server} 100%s", [page(i) for i in range(256)]
    put(f"{cluster.mount(cluster.sites[0])}/{name}", b"".join(pages))
    spoiled = []
    wait_for("the page on three disks", lambda: spoiled.extend(
        s for s in cluster.of("core") if s not in spoiled and spoil(s, {pages[7]}, 1)) or len(spoiled) == 3, 60, 0.5)

    def is_lost():
        try:
            with open(f"{cluster.mount(cluster.sites[2])}/{name}", "rb", buffering=0) as f:
                os.pread(f.fileno(), PAGE, 7 * PAGE)
        except OSError as e:
            return e.errno == errno.EIO
    wait_for("EIO", is_lost, 60, 0.5)
    status, _ = rings(cluster, "Critical", "pages-lost", f"/{name}")
    said = [p["text"] for p in status["problems"] if p["code"] == "pages-lost"]
    expect(said == [f"/{name} has pages that are bad on every replica, the first at byte {7 * PAGE}"], said)
    os.unlink(f"{cluster.mount(cluster.sites[0])}/{name}")


def die(cluster, servers, code, culprit):
    """One problem for people and one alert, but an entry for each server."""
    for s in servers:
        s.kill()
    status, alerts = rings(cluster, "Degraded", code, culprit)
    down = [p["server"] for p in status["problems"] if p["code"].endswith("-down")]
    expect(sorted(down) == sorted(s.id for s in servers), f"the JSON has {status['problems']}")
    expect(len([a for a in alerts if (a[1] or "").endswith("-down")]) == 1, f"several alerts: {alerts}")
    said = cluster.distcloud("status", well=(1,))
    expect(len(re.findall(r"(?m)^to do: .* is down", said)) == 1 and status["health"].count(" is down") == 1, said)
    expect(f"{culprit} " in headline(cluster), f"top says: {headline(cluster)}")
    expect(all(s["host"] for s in status["servers"]), f"a dead server has lost its name: {status['servers']}")


def start(cluster, servers):
    for s in servers:
        s.start()
    cluster.wait_mounted()


def access_server_dies(cluster):
    access = cluster.of("access")[1]
    die(cluster, [access], "access-down", f"access server {access.id} on {HOST}")
    start(cluster, [access])


def machine_dies(cluster):
    cores = cluster.of("core", cluster.sites[1])
    expect(all(re.search(rf"(?m)^ *{s.id} .* {SHELF}$", cluster.distcloud("server", "list")) for s in cores), "no host names")
    die(cluster, cores, "machine-down", SHELF)
    start(cluster, cores)


def leaders_site_dies(cluster):
    leader = cluster.status()["leader"]
    site, = (s.site for s in cluster.of("hint") if s.id == leader)
    die(cluster, cluster.of(site=site), "site-down", site)
    expect(not any(may_stop(cluster, s) for s in cluster.servers if s.site != site and s.kind != "access"),
           "a server of another site may be stopped")
    start(cluster, cluster.of(site=site))


PARTS = (no_core_server_is_reached, quota_is_used_up, rate_limit_is_reached, page_is_lost, access_server_dies, machine_dies,
         leaders_site_dies)


def test(cluster):
    serve_http(cluster)
    for core in cluster.of("core", cluster.sites[1]):
        core.options["machine"] = SHELF
    cluster.start()
    calms_down(cluster)
    alerts = firing(cluster)
    expect(not alerts, f"in a healthy cluster: {alerts}")
    for part in PARTS:
        if part.__name__ in sys.argv[3:] or not sys.argv[3:]:
            part(cluster)
            calms_down(cluster)
            print(part.__name__.replace("_", " "), flush=True)


if __name__ == "__main__":
    need("promtool")
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], options={"core": {"capacity": "1GiB", "journal": "8MiB"}})))
