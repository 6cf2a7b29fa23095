#!/usr/bin/env python3
"""Local durability as an administrator sees it (P14): a home that is lost with commits which only it has, what status,
why and the alerts say, and what a takeover keeps.

usage: local_durability.py BINDIR DIRECTORY [PART...]     without a part: refusals and lost_home
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability.committer import Committer, last_commit
from lab.monitoring.alerting import HOST, rings
from lab.monitoring.browser import Browser
from lab.monitoring.watching import PORT, expect, host, need, request, scrape, serve_http, total
from lab.operations.troubles import firewall
from cluster import Cluster, main_guard, wait_for

LAG = 1.0


def says(cluster, code, words, *args):
    done = subprocess.run(cluster.distcloud_argv(*args), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=300)
    print(f"$ distcloud {' '.join(args)}\n{done.stdout}", flush=True)
    expect(done.returncode == code and all(w in done.stdout for w in words), f"{args} ends with {done.returncode}: {done.stdout}")
    return done.stdout


def groups(cluster, *path):
    return json.loads(cluster.distcloud("--json", "durability", "show", *path))["groups"]


def wait_for_state(cluster, path, state):
    return wait_for(f"{path} to be {state}", lambda: next(
        (g for g in groups(cluster, path) if [f["state"] for f in g["files"]] == [state]), None), 60, 0.2)


def start_guest(cluster, name, *options):
    """In a site that does not lead. Returns that site, another one, and the writer."""
    leader = wait_for("a leader", cluster.leader).site
    home = next(site for site in cluster.sites if site != leader)
    os.mkdir(f"{cluster.mount(home)}/{name}")
    writer = Committer(f"{cluster.mount(home)}/{name}/disk", f"{cluster.root}/{name}.commits")
    writer.start()
    wait_for("a commit", writer.commits)
    says(cluster, 0, ["one disk", "is now local"], "durability", "set", f"/{name}", "local", "--yes", *options)
    expect(wait_for_state(cluster, f"/{name}", "in-use")["files"][0]["home"] == home, "another home")
    return home, next(site for site in cluster.sites if site != home), writer


@contextlib.contextmanager
def only_home_commits(cluster, name, home, writer):
    """Its sessions go on, but nothing reaches a core server of another site. A machine that stalls makes the writer give
    up its log, and if that is so at the cut, the next flush just waits."""
    def outcome():
        group, = groups(cluster, f"/{name}")
        no_log = any(f.get("obstacle") == "home-stale" for f in group["files"] + group["unlogged"])
        no_log |= time.monotonic() - writer.commits()[-1][1] > 5      # or a new one, which no other site has
        return "behind" if group["behind_ms"] > 2000 * LAG else "no log" if no_log and not group["behind_ms"] else None
    access, = cluster.of("access", home)
    for _ in range(10):
        cluster.wait_healthy()
        wait_for_state(cluster, f"/{name}", "in-use")
        before = len(writer.commits())     # a new log confirms only once a record of it is in two sites
        wait_for("commits by the log", lambda: len(writer.commits()) > before + 3, 60)
        with firewall(f"ip saddr {host(access)} ip daddr != {cluster.prefix(home)} tcp dport 7100"):
            if wait_for("the other sites to fall behind", outcome, 60, 0.2) == "behind":
                yield access
                return
    expect(False, "the writer never has a log at the cut")


def lose(cluster, home, writer):
    for server in cluster.of(site=home):
        server.kill()
    writer.end()


def bring_back(cluster, home):
    for server in cluster.of(site=home):
        if not server.running():
            server.write_config()
            server.start()
    cluster.wait_mounted()
    cluster.wait_healthy()


def check_loss(path, writer):
    commits, kept = writer.commits(), last_commit(path)
    expect(kept < len(commits), f"all {len(commits)} commits are there, so none was only in the home")
    expect(commits[-1][0] - commits[kept][1] <= LAG, f"commits {kept + 1} to {len(commits)} span more than the lag")


def check_incident(cluster, name, home, words):
    def records():
        return [i for i in json.loads(cluster.distcloud("--json", "incidents")) if f"/{name} was taken over" in i["text"]]
    found, = wait_for("the incident of the takeover", records, 60, 0.2)
    expect((found["lost"], found["sites"], found["files"]) == ("perhaps", [home], [f"/{name}/disk"]) and
           "up to 1 s" in found["text"] and words in found["text"], found)


def refusals(cluster):
    mount = cluster.mount(cluster.sites[0])
    os.makedirs(f"{mount}/a/b/c")
    os.symlink("a", f"{mount}/link")
    for words in (["fast"], ["local", "--lag", "0s"], ["local", "--lag", "61s"], ["local", "--lag", "1"],
                  ["local", "--takeover", "1500ms"], ["local", "--takeover", "soon"], ["default", "--lag", "1s"]):
        says(cluster, 64, [], "durability", "set", "/a", *words)
    says(cluster, 1, ["one disk", "cannot start elsewhere by themselves", "grows", "--yes"], "durability", "set", "/a/b", "local")
    says(cluster, 1, ["mere outage"], "durability", "set", "/a/b", "local", "--takeover", "60s")
    expect(not groups(cluster), "it is set without consent")
    says(cluster, 0, [], "durability", "set", f"{mount}/a/b", "local", "--yes")
    cluster.distcloud("project", "create", "one", "--sites", cluster.sites[0])
    for path, words in (("/a", "/a/b below it"), ("/a/b/c", "in the group /a/b"), ("/link", "no regular file"),
                        ("/none", "no such file"), ("/one", "one site only")):
        says(cluster, 2, [words], "durability", "set", path, "local", "--yes")
    says(cluster, 2, ["in the group /a/b"], "durability", "set", "/a/b/c", "default")
    says(cluster, 2, ["no file of it waits"], "durability", "takeover", "/a/b", "--yes")
    says(cluster, 0, [], "durability", "set", "/a/b", "default")
    expect(not groups(cluster), "a group is left")


def lost_home(cluster):
    home, other, writer = start_guest(cluster, "vm")
    core, = cluster.of("core", home)
    hint, = cluster.of("hint", other)
    wait_for("show to name the one disk",
             lambda: f"one disk in {home}" in cluster.distcloud("durability", "show", "/vm/disk"), 60, 0.2)
    expect("local durability are the exception" in cluster.status()["safety"]["text"], "safety names no exception")
    with only_home_commits(cluster, "vm", home, writer) as access:
        rings(cluster, "Critical", "commits-behind", f"access server {access.id} on {HOST}")
        wait_for("the metrics to have the lag", lambda: total(samples := scrape(hint), "local_behind_seconds") > LAG and
                 total(samples, "local_log_records_total") > 0, 60, 0.3)
        expect(json.loads(request(host(hint), "/overview.json")[1])["durability"]["groups"] == 1, "the page has no group")
        wait_for("the page to have the lag", lambda: json.loads(request(host(hint), "/overview.json")[1] or "{}").get(
            "durability", {}).get("behind_ms", 0) > 1000 * LAG, 60, 0.3)
        says(cluster, 2, ["still has its session"], "durability", "takeover", "/vm", "--yes")
        lose(cluster, home, writer)
        wait_for_state(cluster, "/vm", "waits")
        rings(cluster, "Critical", "home-away", "/vm")
        choices = ["loses nothing", "distcloud durability takeover", "last 1 s"]
        for command in (["status"], ["why", "/vm/disk"], ["file", "recover", "/vm/disk"]):
            said = says(cluster, 1, choices, *command)
            expect("can be read and written" not in said and "nothing of it is lost" not in said, "it is called fine")
        says(cluster, 2, [], "file", "recover", "--accept-loss", "/vm/disk")
        says(cluster, 1, ["last commits"], "server", "ok-to-stop", str(core.id))
        says(cluster, 1, ["/vm/disk", "1 s of them at most", "--yes"], "durability", "takeover", "/vm")
        wait_for_state(cluster, "/vm", "waits")
        says(cluster, 0, ["/vm is taken over"], "durability", "takeover", "/", "--yes")
        check_loss(f"{cluster.mount(other)}/vm/disk", writer)
    check_incident(cluster, "vm", home, "command")
    rings(cluster, "Warning", "taken-over", "/vm")
    says(cluster, 0, [f"from {home}, by command"], "file", "show", "/vm/disk")
    bring_back(cluster, home)
    check_loss(f"{cluster.mount(home)}/vm/disk", writer)

    again = Committer(f"{cluster.mount(other)}/vm/disk", f"{cluster.root}/again.commits")
    again.start()
    wait_for_state(cluster, "/vm", "in-use")
    says(cluster, 0, ["is now default"], "durability", "set", "/vm", "default")
    expect([(g["durability"], g["files"]) for g in groups(cluster, "/vm")] == [("default", [])], "a log is left")
    before = len(again.commits())
    wait_for("further commits", lambda: len(again.commits()) > before + 3)
    again.end()


def home_returns(cluster):
    """Nothing is lost, and the way back to the default waits for that."""
    home, other, writer = start_guest(cluster, "back")
    with only_home_commits(cluster, "back", home, writer):
        lose(cluster, home, writer)
    wait_for_state(cluster, "/back", "waits")
    with subprocess.Popen(cluster.distcloud_argv("durability", "set", "/back", "default"), stderr=subprocess.PIPE, text=True) as back:
        said = back.stderr.readline()
        expect("loses nothing" in said and "last 1 s" in said and back.poll() is None, f"set default says: {said}")
        bring_back(cluster, home)
        expect(back.wait(300) == 0, "set default has failed")
    expect(last_commit(f"{cluster.mount(other)}/back/disk") >= len(writer.commits()), "a commit is lost")


def timed(cluster):
    """An open for writing causes the takeover, and a look at the file does not."""
    home, other, writer = start_guest(cluster, "timed", "--takeover", "2s")
    path = f"{cluster.mount(other)}/timed/disk"
    with only_home_commits(cluster, "timed", home, writer):
        lose(cluster, home, writer)
        wait_for_state(cluster, "/timed", "waits")
        subprocess.run(["ls", "-l", os.path.dirname(path)], check=True, timeout=300)
        reader = subprocess.Popen(["cat", path], stdout=subprocess.DEVNULL)
        wait_for("the reader to wait", lambda: groups(cluster, "/timed")[0]["last_takeover"] if reader.poll() is not None else
                 any(w["reason"] == "home" and w["ms"] > 3000
                     for w in json.loads(cluster.distcloud("--json", "why", "/timed/disk", well=(0, 1)))["waits"]), 60, 0.3)
        says(cluster, 1, ["an open for writing does that too"], "why", "/timed/disk")
        expect("last_takeover" not in groups(cluster, "/timed")[0], "a reader has caused a takeover")
        with open(path, "r+b") as f:
            f.read(1)
        expect(reader.wait(300) == 0, "the reader has failed")
        check_loss(path, writer)
    expect(groups(cluster, "/timed")[0]["last_takeover"]["timed"], "the takeover is not called timed")
    check_incident(cluster, "timed", home, "takeover time")
    bring_back(cluster, home)


def new_disk(cluster):
    """The home comes back without its data."""
    home, other, writer = start_guest(cluster, "blank")
    core, = cluster.of("core", home)
    with only_home_commits(cluster, "blank", home, writer):
        lose(cluster, home, writer)
        shutil.rmtree(core.directory)
        core.format()
        core.start()
        rings(cluster, "Critical", "home-lost", "/blank")
        says(cluster, 1, ["the disk is new", "durability takeover"], "why", "/blank/disk")
        says(cluster, 0, ["is taken over"], "durability", "takeover", "/blank/disk", "--yes")
        check_loss(f"{cluster.mount(other)}/blank/disk", writer)
    bring_back(cluster, home)


def lag_on_page(cluster):
    """In Chromium, the lag rises beyond the bound while the other sites are cut off, and falls again."""
    def shown():
        text = browser.value("(e => e.checkVisibility() ? e.innerText : '')(document.getElementById('durability'))")
        found = re.search(r"^1 group of files has local durability.* The other sites are (\d+) ms behind", text)
        return [int(found[1])] if found else []
    need("chromium", "chromedriver")
    home, other, writer = start_guest(cluster, "shown")
    with Browser(cluster.root) as browser:
        browser.open(f"http://{host(cluster.of('hint', other)[0])}:{PORT}/")
        with only_home_commits(cluster, "shown", home, writer):
            wait_for("the page to show the lag", lambda: any(ms > 1000 * LAG for ms in shown()), 60, 0.3)
        wait_for("the lag on the page to fall", lambda: any(ms < 1000 * LAG for ms in shown()), 60, 0.3)
    writer.end()


def test(cluster):
    serve_http(cluster)
    cluster.start()
    cluster.wait_healthy()
    for part in (refusals, lost_home, home_returns, timed, new_disk, lag_on_page):
        if part.__name__ in (sys.argv[3:] or ("refusals", "lost_home")):
            part(cluster)
            print(part.__name__.replace("_", " "), flush=True)


if __name__ == "__main__":
    need("promtool")
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={
        "core": {"capacity": "1GiB", "journal": "8MiB"}, "hint": {"follow": "never"}})))
