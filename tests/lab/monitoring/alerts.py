#!/usr/bin/env python3
"""A real Prometheus scrapes three hint servers. No alert fires under ordinary load, each fires once when its cause
is made, and each query of the dashboard has an answer.

The rules are the shipped ones with shorter times (FASTER). Needs loop devices.

usage: alerts.py BINDIR DIRECTORY [PART...]
"""

import contextlib
import glob
import json
import os
import re
import signal
import socket
import subprocess
import sys
import threading
import time
import urllib.parse

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.classes import tiers
from lab.faults import filling
from lab.monitoring.watching import PORT, WEB, Writer, expect, host, need, request, serve_http
from lab.operations.troubles import own_disk
from cluster import Cluster, main_guard, run, wait_for

FASTER = {r"for: \w+": "for: 4s", r"\[5m\]": "[8s]", r"\[1d\], 7 \* 86400": "[15s], 7 * 15",
          r"\[12h\] offset 12h": "[8s] offset 7s"}
PROMETHEUS_PORT = 9090
CALM_SECONDS = 30
HISTORY_STEPS_SECONDS = 15      # in which the history has to be written several times
OPTIONS = {"core": {"capacity": "1GiB", "journal": "8MiB"}, "hint": {"follow": "never"}}
FIRED = set()


def rules():
    with open(f"{WEB}/prometheus-rules.yml") as f:
        text = f.read()
    for pattern, instead in FASTER.items():
        text, n = re.subn(pattern, instead, text)
        expect(n, f"the rules have no {pattern}")
    return text


@contextlib.contextmanager
def prometheus(cluster):
    config = {"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["rules.yml"],
              "scrape_configs": [{"job_name": "distcloud",
                                  "static_configs": [{"targets": [f"{host(h)}:{PORT}" for h in cluster.of("hint")]}]}]}
    for name, text in (("rules.yml", rules()), ("prometheus.yml", json.dumps(config))):
        with open(f"{cluster.root}/{name}", "w") as f:
            f.write(text)
    with open(f"{cluster.root}/prometheus.log", "w") as log:
        process = subprocess.Popen(["prometheus", f"--config.file={cluster.root}/prometheus.yml",
                                    f"--storage.tsdb.path={cluster.root}/tsdb",
                                    f"--web.listen-address=127.0.0.1:{PROMETHEUS_PORT}"], stderr=log)
    try:
        wait_for("Prometheus", lambda: request("127.0.0.1", "/-/ready", port=PROMETHEUS_PORT)[0] == 200, 60)
        wait_for("three targets", lambda: len(query("distcloud_has_leader == 1")) == 3, 60, 0.5)
        yield
    finally:
        process.kill()
        process.wait()


def query(expression):
    status, text = request("127.0.0.1", "/api/v1/query?" + urllib.parse.urlencode({"query": expression}),
                           port=PROMETHEUS_PORT)
    expect(status == 200, f"{expression}: {text}")
    return json.loads(text)["data"]["result"]


def firing(selector=""):
    return [alert["metric"] for alert in query(f'ALERTS{{alertstate="firing",{selector}}}')]


def fires(name, **labels):
    selector = ",".join(f'{key}="{value}"' for key, value in {"alertname": f"Distcloud{name}", **labels}.items())
    found = wait_for(f"{selector} to fire", lambda: firing(selector), 60, 0.5)
    expect(len(found) == 1, f"it fires more than once: {found}")
    FIRED.add(name)
    print(f"{selector} fires", flush=True)


def calms_down(cluster):
    cluster.wait_healthy()
    wait_for("all alerts to end", lambda: not firing(), 90, 0.5)


def ordinary_load(cluster):
    time.sleep(CALM_SECONDS)
    fired = query(f'count_over_time(ALERTS{{alertstate="firing"}}[{CALM_SECONDS}s])')
    expect(not fired, f"under ordinary load: {fired}")
    with open(f"{WEB}/grafana-dashboard.json") as f:
        panels = json.load(f)["panels"]
    for panel in panels:
        for target in panel["targets"]:
            expression = target["expr"].replace("$job", "distcloud").replace("$__rate_interval", "20s")
            target["result"] = query(expression.removesuffix(" > 0"))
            expect(target["result"], f"{panel['title']} is empty")
    operations, = (panel["targets"][0]["result"] for panel in panels if panel["title"] == "Operations")
    shown, = (float(r["value"][1]) for r in operations if r["metric"]["op"] == "flush")
    real = json.loads(cluster.distcloud("--json", "top"))["io"]["flush"]["ops"]
    expect(0.6 < shown / real < 1.6, f"the dashboard shows {shown} flushes a second, and top {real}")


def dead_servers(cluster):
    for kind, last in (("hint", "NoLeader"), ("core", "SingleCopy")):
        _, second, third = cluster.of(kind)
        third.kill()
        fires("OneFailureFromStall")
        fires("Degraded", code=f"{kind}-down")
        second.kill()
        fires(last)
        if kind == "core":
            fires("Critical", code="sites-down")
        second.start()
        third.start()
        calms_down(cluster)


def hanging_disks(cluster):
    hint, core = cluster.of("hint")[2], cluster.of("core")[2]
    with own_disk(hint), own_disk(core):
        cluster.wait_healthy()
        run(["fsfreeze", "--freeze", hint.directory])
        os.mkdir(f"{cluster.mount('hiroshima')}/entry")
        os.listdir(cluster.mount("kanazawa"))     # so that it reaches the log
        fires("VoteLags", server=hint.id)
        time.sleep(HISTORY_STEPS_SECONDS)
        expect(not query(f'min_over_time(distcloud_server_up{{server="{hint.id}"}}[{HISTORY_STEPS_SECONDS}s]) == 0'),
               "the event loop has waited for the disk")
        run(["fsfreeze", "--unfreeze", hint.directory])
        slow = subprocess.Popen(["sh", "-c", 'while fsfreeze -f "$0"; do sleep 1; fsfreeze -u "$0"; done', core.directory],
                                start_new_session=True)
        try:
            fires("SlowDisk", server=core.id)
        finally:
            os.killpg(slow.pid, signal.SIGKILL)
            slow.wait()
    for server in (hint, core):
        run(["mount", "-o", "loop", server.base + ".img", server.directory])
        server.start()


def slow_link(cluster):
    """Packets that go round and round keep 0.1 s of queue on the way from nara to kanazawa."""
    run(["tc", "qdisc", "add", "dev", "lo", "root", "handle", "1:", "htb"])
    run(["tc", "class", "add", "dev", "lo", "parent", "1:", "classid", "1:1", "htb", "rate", "8mbit"])
    run(["nft", "table ip slow { chain out { type filter hook postrouting priority 0; "
                f"ip saddr {cluster.prefix('nara')} ip daddr {cluster.prefix('kanazawa')} meta priority set 0x10001; }}; }}"])
    done = threading.Event()
    with socket.socket(type=socket.SOCK_DGRAM) as there, socket.socket(type=socket.SOCK_DGRAM) as here:
        there.bind(("127.2.0.200", 0))
        here.bind(("127.3.0.200", 0))

        def circulate():
            for _ in range(12):
                here.sendto(bytes(8000), there.getsockname())
            while not done.is_set():
                here.sendto(there.recv(8000), there.getsockname())
        thread = threading.Thread(target=circulate, daemon=True)
        thread.start()
        try:
            fires("SlowLink", **{"from": "nara", "to": "kanazawa"})
            expect(not firing('alertname="DistcloudSlowLink",from="hiroshima"'), "another link is blamed")
            wait_for("status to name it", lambda: "the link between kanazawa and nara is slow" in
                     cluster.distcloud("status", well=(0, 1)), 60, 1)
        finally:
            done.set()
            thread.join(10)
    run(["nft", "delete table ip slow"])
    run(["tc", "qdisc", "del", "dev", "lo", "root"])


def filling_disks(cluster):
    """The trend alone: most of the space is still free."""
    path, done = f"{cluster.mount('hiroshima')}/growing", threading.Event()

    def grow():
        with open(path, "wb", buffering=0) as f:
            while f.tell() < 600 << 20 and not done.wait(0.1):
                f.write(os.urandom(2 << 20))
    thread = threading.Thread(target=grow)
    thread.start()
    try:
        fires("SpaceRunsOut", server=cluster.of("core")[0].id)
    finally:
        done.set()
        thread.join()
    os.unlink(path)


def wrong_clock(cluster):
    core = cluster.of("core")[1]
    library, = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    library += " libc.so.6"     # for its malloc: jemalloc and libfaketime wait for each other at the start
    core.stop()
    core.popen = lambda argv, **kw: subprocess.Popen(argv, start_new_session=True, env={
        **os.environ, "LD_PRELOAD": library, "FAKETIME": "+60", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}, **kw)
    core.start()
    fires("ClockSkew", server=core.id)
    expect(len(firing('alertname="DistcloudClockSkew"')) == 1, "another clock is blamed")
    core.stop()
    del core.popen
    core.start()


def failing_backups(cluster):
    core = cluster.of("core")[1]
    folder = f"{core.directory}/backups"
    os.makedirs(folder, exist_ok=True)
    run(["mount", "--bind", "-o", "ro", folder, folder])
    cluster.distcloud("catalog", "save", f"{cluster.root}/saved.img")
    fires("BackupOld", server=core.id)
    run(["umount", "-l", folder])


def quotas(cluster):
    cluster.distcloud("project", "create", "geo", "--files", "20")
    for i in range(19):
        os.mkdir(f"{cluster.mount('hiroshima')}/geo/{i}")
    fires("Warning", code="project-nearly-full", culprit="geo")
    cluster.distcloud("project", "set", "geo", "--files", "19")
    fires("ProjectAtQuota", culprit="geo")
    cluster.distcloud("project", "set", "geo", "--files", "100")


def room_alone(cluster):
    """Of two rooms and a witness."""
    serve_http(cluster)
    try:
        cluster.start()
        cluster.distcloud("policy", "set", "--alone", "go-on")
        cluster.wait_healthy()
        writer = Writer(1, f"{cluster.mount(cluster.sites[0])}/alone", pace=0.05)
        writer.start()
        with prometheus(cluster):
            core, = cluster.of("core", cluster.sites[1])
            core.kill()
            fires("OneSiteAlone")
            core.start()
            calms_down(cluster)
        expect(writer.stop(), "the writer has failed")
    finally:
        cluster.kill_all()


def class_is_full(cluster):
    serve_http(cluster)
    try:
        tiers.start(cluster, "1GiB", "128MiB")
        with prometheus(cluster):
            filling.Writer(f"{cluster.mount(cluster.sites[0])}/geo/filler").write(200)
            fires("ClassFull", culprit=tiers.wait_check(cluster, "class-full", cluster.sites[0])["culprit"])
    finally:
        cluster.kill_all()


PARTS = (ordinary_load, slow_link, filling_disks, wrong_clock, failing_backups, quotas, dead_servers, hanging_disks)


def test(cluster):
    serve_http(cluster)
    cluster.start()
    cluster.wait_healthy()
    writers = [Writer(i + 1, f"{cluster.mount(site)}/{site}", pace=0.05) for i, site in enumerate(cluster.sites)]
    for writer in writers:
        writer.start()
    with prometheus(cluster):
        for part in PARTS:
            if part.__name__ in sys.argv[3:] or not sys.argv[3:]:
                part(cluster)
                calms_down(cluster)
                print(part.__name__.replace("_", " "), flush=True)
    expect(all(writer.stop() for writer in writers), "a writer has failed")
    cluster.kill_all()
    for server in cluster.servers:
        if os.path.ismount(server.directory):
            run(["umount", server.directory])
    if not sys.argv[3:] or "room_alone" in sys.argv[3:]:
        room_alone(Cluster(cluster.bindir, f"{cluster.root}/rooms", sites=2, cores=1, hints=(1, 1, 1), options=OPTIONS))
    if not sys.argv[3:] or "class_is_full" in sys.argv[3:]:
        class_is_full(Cluster(cluster.bindir, f"{cluster.root}/classes", options=filling.OPTIONS))
    silent = set(re.findall(r"alert: Distcloud(\w+)", rules())) - FIRED
    expect(sys.argv[3:] or not silent, f"nothing makes {silent} fire")


if __name__ == "__main__":
    need("prometheus")
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options=OPTIONS)))
