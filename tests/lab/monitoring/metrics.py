#!/usr/bin/env python3
"""/metrics, `distcloud top` and the I/O in `status` tell what programs do, whatever their files are called. HTTP is
read-only, bounded, and only for http_clients and http_names.

usage: metrics.py BINDIR DIRECTORY
"""

import contextlib
import json
import os
import pty
import re
import select
import shutil
import signal
import socket
import subprocess
import sys
import termios
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import PORT, WEB, expect, host, need, request, scrape, serve_http, total
import workload
from cluster import Cluster, main_guard, run, wait_for

ODD = b'a"\\\n\x1b[2J\xff<b>'
SHOWN = '/a"\\\\n\\x1b[2J\\xff<b>'
MIB = 1 << 20
WIDE = "\u5e83"     # takes two columns


def configuration(cluster):
    hint = cluster.of("hint")[0]
    with open(hint.config) as f:
        good = re.sub(r"(?m)^http.*\n", "", f.read())
    for keys, code, words in (("http = 192.0.2.1:80", 2, "needs http_clients"), ("http = 0.0.0.0:80", 2, "needs http_clients"),
                              ("http = 192.0.2.1:80\nhttp_clients = 192.0.2.0/24", 0, ""), ("http = [::1]:80", 0, "any host name"),
                              ("http_clients = 192.0.2.0/24", 2, "add http ="), ("http = 80", 2, "ADDRESS:PORT, such as 127.1.0.1:7280")):
        with open(hint.base + "-other.conf", "w") as f:
            f.write(good + keys + "\n")
        said = run([os.path.join(cluster.bindir, "distcloud"), "check", f.name], well=(code,))
        expect(words in said, f"{keys}: {said}")


def figures(cluster):
    with open(os.fsencode(cluster.mount("kanazawa")) + b"/" + ODD, "wb") as f:
        f.write(bytes(3 * MIB))
        f.flush()
        os.fsync(f.fileno())
    for hint in cluster.of("hint")[:2]:
        def counted():
            samples = scrape(hint)
            return total(samples, "image_bytes_total", image=SHOWN, op="write", site="kanazawa") == 3 * MIB and \
                total(samples, "io_duration_seconds_count", op="flush", site="kanazawa") and \
                total(samples, "disk_bytes_total", kind="core", op="write") >= 6 * MIB and \
                total(samples, "hypervisor_guest_info", guest='web,"1"\\n\\x1b\\xff') and total(samples, "votes_spare") and samples
        samples = wait_for(f"{hint} to know the image, its flush, what the disks wrote, and the guest", counted, 30, 0.3)
        expect(total(samples, "server_up") == len(cluster.servers), "not all servers are up")
        expect(total(samples, "io_bytes_total", op="write", site="kanazawa") == 3 * MIB, "the bytes are not those written")
        expect(total(samples, "io_duration_seconds_count", op="flush", site="kanazawa") == 1, "there was one flush")
        expect(total(samples, "link_round_trip_seconds", **{"from": "nara", "to": "hiroshima"}) > 0, "no round trip")
        series = [(name, tuple(labels.items())) for name, labels, _ in samples]
        expect(len(set(series)) == len(series), "a series is there twice")
    text = request(host(hint), "/metrics")[1]
    said = run(["promtool", "check", "metrics"], input=text)
    expect(not said.strip(), said)
    run(["promtool", "check", "rules", "--lint-fatal", f"{WEB}/prometheus-rules.yml"])
    for name in ("prometheus-rules.yml", "grafana-dashboard.json"):
        with open(f"{WEB}/{name}") as f:
            missing = set(re.findall(r"distcloud_\w+", f.read())) - set(re.findall(r"(?m)^distcloud_\w+", text))
        missing -= {"distcloud_problem"}    # a healthy cluster has no sample of it: see alarms.py
        expect(not missing, f"{name} uses {missing}")


def queries(cluster):
    """The dashboard in a partition, and the trend of a disk that fills, on made-up series."""
    def series(name, values, **labels):
        return {"series": f"distcloud_{name}{{" + ",".join(f'{k}="{v}"' for k, v in {"job": "j", **labels}.items()) + "}",
                "values": values}
    with open(f"{WEB}/grafana-dashboard.json") as f:
        unheard, = (p["targets"][0]["expr"] for p in json.load(f)["panels"] if p["title"] == "Servers not heard")
    # All is well, then site 3 is cut off, then each site is alone.
    partition = [series("has_leader", f"1 {int(i != 3)} 0", instance=i) for i in (1, 2, 3)] + \
        [series("server_up", f"1 {int((i == 3) == (s == 3))} {int(i == s)}", instance=i, server=s)
         for i in (1, 2, 3) for s in (1, 2, 3)]
    tests = [{"interval": "10m", "input_series": given, "promql_expr_test": [
        {"expr": expr, "eval_time": at, "exp_samples": [{"labels": "{}", "value": n}]} for at, n in expected.items()]}
        for given, expr, expected in (
            (partition, unheard.replace("$job", "j"), {"0m": 0, "10m": 1, "20m": 2}),
            ([series("space_free_bytes", "5000-10x80", instance=1)], "count(ALERTS) or vector(0)", {"2h": 0, "13h": 1}))]
    with open(f"{cluster.root}/queries.yml", "w") as f:
        json.dump({"rule_files": [f"{WEB}/prometheus-rules.yml"], "evaluation_interval": "5m", "tests": tests}, f)
    run(["promtool", "test", "rules", f.name])


def on_a_terminal(cluster, columns, lines, screens, end):
    """The first screen of top, and its exit code. It leaves the terminal as it was."""
    ours, its = pty.openpty()
    termios.tcsetwinsize(its, (lines, columns))
    usual, shown = termios.tcgetattr(its), bytearray()
    top = subprocess.Popen(cluster.distcloud_argv("top"), stdin=its, stdout=its)

    def refreshed():
        shown.extend(os.read(ours, 65536) if select.select([ours], [], [], 0)[0] else b"")
        return shown.count(b"\x1b[2J") >= screens and shown.endswith(b"\n") and termios.tcgetattr(its) != usual
    try:
        wait_for("top to refresh on a terminal", refreshed)
        os.write(ours, end) if end == b"q" else top.send_signal(end)
        code = top.wait(30)
    finally:
        top.kill()
    expect(termios.tcgetattr(its) == usual, f"after {end} the terminal is not as it was")
    screen = shown.split(b"\x1b[2J")[1].removesuffix(b"\x1b[H").decode()
    print(screen, flush=True)
    rows = screen.split("\r\n")
    expect(len(rows) <= lines and all(len(row) + row.count(WIDE) <= columns for row in rows), "it does not fit")
    return screen, code


def commands(cluster):
    long = workload.Writer(2, f"{cluster.mount('kanazawa')}/{WIDE * 40}.raw")
    long.start()
    writer = workload.Writer(1, os.fsencode(cluster.mount("kanazawa")) + b"/" + ODD)
    writer.start()
    wait_for("status to show flushes", lambda: re.search(r"I/O: .* flushes/s, [\d.]+ ms each", cluster.distcloud("status", well=(0, 1))))
    said = wait_for("top to show the image", lambda: (s := cluster.distcloud("top")) and SHOWN in s and WIDE in s and s)
    expect(all(line.isprintable() for line in said.split("\n")) and "core 21 in kanazawa" in said, said)
    expect(SHOWN in [i["path"] for i in json.loads(cluster.distcloud("--json", "top"))["images"]], "top --json has another path")
    screen, code = on_a_terminal(cluster, 80, 24, 2, b"q")
    expect(code == 0 and f"{WIDE}.raw on " in screen, f"top lacks the end of the long name, or q ends it with {code}")
    expect(on_a_terminal(cluster, 40, 8, 1, signal.SIGTERM)[1] == -signal.SIGTERM, "top ignores a signal")
    expect(long.stop() and not long.error, f"the writer: {long.error}")
    expect(writer.stop() and not writer.error, f"the writer: {writer.error}")


def limits(cluster):
    free, guarded, _ = map(host, cluster.of("hint"))
    expect(re.search(r"hint server 38 on \S+ cannot serve HTTP", cluster.distcloud("status")),
           "status is silent about a port that was taken")
    expect(request(guarded, "/metrics", source="127.0.0.1")[0] == 200, "a client of http_clients is refused")
    for path in ("/", "/metrics", "/overview.json"):
        expect(request(guarded, path, source="127.0.0.2")[0] == 403, f"another one gets {path}")
    for path in ("/", "/metrics", "/overview.json", "/history.json", "/page.js"):
        status, text = request(guarded, path, headers={"Host": f"other.example.com:{PORT}"}, source="127.0.0.1")
        expect(status == 421 and "http_names" in text, f"{path} by a name that is not listed: {status}")
    for address, name in ((guarded, f"ST2.example.com:{PORT}"), (guarded, "localhost"), (free, "other.example.com")):
        expect(request(address, "/", headers={"Host": name}, source="127.0.0.1")[0] == 200, f"{address} refuses {name}")
    noticed = [n for n in cluster.status()["notices"] if "http_names" in n]
    expect(len(noticed) == 1 and "hint server 18 " in noticed[0], f"the notices of pages without names: {noticed}")
    for status, *asked in ((405, "/metrics", "POST"), (404, "/none"), (400, "/history.json?span=year"), (200, "/", "HEAD")):
        expect(request(free, *asked)[0] == status, f"{asked} does not get {status}")
    expect(request(free, "/", headers={"Cookie": "x" * 20000})[0] in (0, 431), "a large request is served")
    term = cluster.status()["term"]
    with contextlib.ExitStack() as stack:
        slow = []
        for i in range(100):    # half of them never finish their request, and the others never read
            slow.append(stack.enter_context(socket.socket()))
            slow[-1].setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1024)
            slow[-1].connect((free, PORT))
            slow[-1].sendall(b"GET /metrics HTTP/1.1\r\nHost: x\r\n" + b"\r\n" * (i % 2))
        expect(request(free, "/metrics")[0] == 200, "slow readers keep another one out")
        expect(not select.select([slow[-2]], [], [], 0)[0], "the other one was served only after a timeout")
        began = time.monotonic()
        wait_for("an idle connection to be closed", lambda: select.select([slow[-2]], [], [], 0)[0])
        print(f"closed after {time.monotonic() - began:.0f} s")
    expect(cluster.status()["term"] == term, "there was an election")


def test(cluster):
    serve_http(cluster)
    cluster.of("hint")[1].options["http_clients"] = "127.0.0.1/32"
    cluster.of("hint")[1].options["http_names"] = "st2 st2.example.com"
    taken = socket.create_server((host(cluster.of("hint")[2]), PORT))
    os.makedirs(cluster.root)
    qemu = shutil.copy("/bin/sh", os.path.join(cluster.root, "qemu-system-x86"))   # only its command line matters
    guest = subprocess.Popen([qemu, "-c", "read line", "-name", b'guest=web,,"1"\n\x1b\xff,debug-threads=on'],
                             stdin=subprocess.PIPE)
    try:
        cluster.start()
        cluster.wait_healthy()
        taken.close()
        for part in (configuration, figures, queries, commands, limits):
            part(cluster)
            print(part.__name__, flush=True)
    finally:
        guest.kill()
    hint = cluster.of("hint")[0]
    hint.signal(signal.SIGTERM)
    expect(hint.process.wait(60) == 0, "a hint server with http does not end cleanly")
    del hint.options["http"]
    hint.write_config()
    hint.start()
    wait_for("it to be back", lambda: hint.log_tail(1000).count(" hint.up: ") == 2)
    expect(request(host(hint), "/")[0] == 0, "a hint server without http listens")


if __name__ == "__main__":
    need("promtool")
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={
        "core": {"capacity": "1GiB", "journal": "8MiB"}, "hint": {"follow": "never", "election": "2s"}})))
