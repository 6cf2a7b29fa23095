#!/usr/bin/env python3
"""Drills, topologies and files of real clusters as people save them, and beyond their limits: no server runs.

usage: drill_files.py DIRECTORY"""

import codecs
import os
import re
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from drill import drillfile, topology
from drill.guard import expect, says, step
from drill.real import conf

DRILL = """\
[drill]
title = Köln is cut off
topology = triangle
length = 30s
[writer one]
site = nara
every = 5ms
[event cut]
at = 5s
do = interface gw-hiroshima all down
[expect]
it goes on = gap one under 1s
"""
CLUSTER = """\
[cluster]
name = trial
deadline = 90s
identity = my key
[site nara]
ssh = root@192.0.2.1
mount = /srv/datastore
[server nara/core1]
id = 311
kill = systemctl kill distcloud@core
"""
with open(topology.find("triangle")) as shipped:
    TOPOLOGY = re.sub(r" *#.*", "", shipped.read())


def put(data):
    path = os.path.join(ROOT, "saved")
    with open(path, "wb") as f:
        f.write(data if isinstance(data, bytes) else data.encode())
    return path


def read_drill(path):
    d = drillfile.load(path)
    return d.title, d.length, [(w.site, w.values) for w in d.workers.values()], d.events, len(d.expectations)


def read_cluster(path):
    c = conf.load(path)
    return c.name, c.deadline, c.sites["nara"].mount, [(s.id, s.login, s.commands) for s in c.servers.values()]


KINDS = (("a drill", DRILL, read_drill), ("a topology", TOPOLOGY, topology.load), ("a cluster", CLUSTER, read_cluster))


def quoted(text, left, right):
    return re.sub(r"(?m) = (.*)$", rf" = {left}\1{right}   # a comment", text)


def saved_otherwise():
    for kind, text, read in KINDS:
        windows = text.replace("\n", "\r\n")
        forms = {
            "a byte order mark": text.encode("utf-8-sig"), "CRLF": windows, "CR": text.replace("\n", "\r"),
            "UTF-16": windows.encode("utf-16"), "UTF-16BE": codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
            "UTF-16 without a mark": text.encode("utf-16-le"), "UTF-32": text.encode("utf-32"),
            "a comment in Windows-1252": "# Köln\n".encode("cp1252") + text.encode(),
            "double quotes": quoted(text, '"', '"'), "single quotes": quoted(text, "'", "'"),
            "curly quotes": quoted(text, "“", "”"), "no-break spaces": text.replace(" = ", "\xa0=\xa0"),
        }
        plain = read(put(text))
        for form, data in forms.items():
            expect(f"{kind} with {form} reads the same", read(put(data)) == plain)
    for written, title in (('"Drill #2"  ; the second', "Drill #2"), ('"A" and "B"', '"A" and "B"')):
        expect(f"the title {written}", read_drill(put(DRILL.replace("Köln is cut off", written)))[0] == title)
    c = conf.load(put(CLUSTER.replace("identity = my key", 'options = "ProxyCommand=ssh -W %h:%p gw"') +
                      'start = "/opt/my tools/start"\n'))
    server = c.servers["nara/core1"]
    expect("quotes keep an option together", server.login.options == ["ProxyCommand=ssh -W %h:%p gw"])
    expect("and a path for the shell", server.commands["start"] == '"/opt/my tools/start"')
    step("files read the same, however they are saved")


def refused():
    for kind, text, read in KINDS:
        last = text.count("\n") + 1
        cases = [
            ("nothing", "", ["saved: is empty"]),
            ("only comments", "# to do\n\n", ["saved: is empty"]),
            ("Windows-1252", text.encode() + "x = Köln\n".encode("cp1252"), [f"saved:{last}:", "save the file as UTF-8"]),
            ("half a letter of UTF-16", text.encode("utf-16")[:-1], ["UTF-16", "save it as UTF-8"]),
            ("a zip file", b"PK\3\4\0\0", ["not a text file"]),
            ("too many bytes", text + "# a comment\n" * 100_000, ["at most 1 MiB"]),
            ("a long line", text + "#" * 1_000_000, [f"saved:{last}:", "at most 16,384"]),
            ("an escape sequence", text + "\x1b[2J\n", [f"saved:{last}:", r"\x1b[2J"]),
        ]
        for what, data, words in cases:
            says(f"{kind} with {what}", words, lambda: read(put(data)))
    says("a size beyond all numbers", ["size = 999", "write a number"],
         lambda: read_drill(put(DRILL + f"[file f]\nsite = nara\nsize = {'9' * 400}MiB\n")))
    step("what cannot be read is refused with a reason")


def too_many():
    def more(text, n, section):
        return put(text + "".join(section(i) for i in range(n)))
    says("10,000 writers", ["at most 1,000"],
         lambda: read_drill(more(DRILL, 10_000, lambda i: f"[writer w{i}]\nsite = nara\n")))
    says("days of events", ["at most 100,000"], lambda: read_drill(more(
        DRILL.replace("30s", "1440min"), 2,
        lambda i: f"[random r{i}]\nfrom = 0\nuntil = 1000min\neach = 1s\npause = 0\ndo = site nara down\n")))
    says("10,000 sites", ["at most 250"], lambda: topology.load(more(
        TOPOLOGY, 10_000, lambda i: f"[site s{i}]\nprefix = 11.{i // 256}.{i % 256}.0/24\nrouter = gw-nara\n")))
    routers = "".join(f"[router r{i}]\nas = {i + 1}\n" for i in range(200))
    says("10,000 links", ["at most 2,000"], lambda: topology.load(more(
        TOPOLOGY + routers, 10_000, lambda i: f"[link r{i // 100} r{100 + i % 100}]\ndelay = 1ms\n")))
    step("too many of a thing are refused")


def check(path, **kw):
    return subprocess.run(["prlimit", "--as=2000000000", sys.executable, os.path.join(folders.DRILL, "distcloud-drill"),
                           "check", path], capture_output=True, text=True, check=False, **kw)


def streams():
    done = check("/dev/zero")
    expect(f"an endless file is refused: {done}", done.returncode == 2 and "at most 1 MiB" in done.stderr)
    done = check("/dev/stdin", input=DRILL)
    expect(f"a pipe is read: {done}", done.returncode == 0 and "1 workers" in done.stdout)
    step("a stream is read once, and not for ever")


if __name__ == "__main__":
    ROOT = os.path.abspath(sys.argv[1])
    os.makedirs(ROOT, exist_ok=True)
    for test in (saved_otherwise, refused, too_many, streams):
        test()
    shutil.rmtree(ROOT)
