#!/usr/bin/env python3
"""Every wait has a name, in `distcloud why` and in the access server's log: a flush that two sites do not answer, a
lock, and an access server that is cut off from the hint servers.

usage: waits.py BINDIR DIRECTORY
"""

import contextlib
import json
import os
import re
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, main_guard, run, wait_for

HOST = os.uname().nodename
NAME = "vm\nhealth"     # must stay on one line, in the log and in the text of why
SHOWN = "/dir/vm\\nhealth"

# Only these programs have files open: with one here, starting `distcloud` would wait for the mount.
PROGRAM = """
import fcntl, os, sys
for line in sys.stdin:
    exec(line)
    print("done", flush=True)
"""


class Program:
    """A process that runs lines of Python."""
    all = []

    def __init__(self, first):
        self.process = subprocess.Popen([sys.executable, "-c", PROGRAM], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)
        Program.all.append(self.process)
        self.begin(first)

    def begin(self, line):
        print(line, file=self.process.stdin, flush=True)
        return self

    def finish(self):
        expect(self.process.stdout.readline() == "done\n", "a program failed")
        return self


def expect(ok, what):
    if not ok:
        raise Failure(str(what))


def why(cluster, path, *options):
    done = subprocess.run(cluster.distcloud_argv(*options, "why", path), text=True, capture_output=True, timeout=60)
    return done.returncode, done.stdout


def waits(cluster, path, *options):
    return json.loads(why(cluster, path, "--json", *options)[1] or "{}").get("waits", [])


def lines(server, key):
    return [line for line in server.log_tail(10000).splitlines() if re.search(rf" {re.escape(key)}:? ", line)]


def one_line(server, key, *words):
    wait_for(f"{key} in the log of {server}", lambda: lines(server, key), 60, 0.2)
    found = lines(server, key)
    expect(len(found) == 1 and all(word in found[0] for word in words), f"not once, with {words}: {found}")


def flush_and_lock(cluster):
    """Both at once, since each takes 5 s to be logged."""
    a, b, c = cluster.sites
    here, there = cluster.of("access", a)[0], cluster.of("access", b)[0]
    path = f"{cluster.mount(a)}/dir/{NAME}"
    writer = Program(f"os.mkdir('{cluster.mount(a)}/dir'); fd = os.open({path!r}, os.O_RDWR | os.O_CREAT); "
                     "os.write(fd, b'first'); os.fsync(fd)").finish()
    locker = Program(f"f = open('{cluster.mount(a)}/locked', 'w'); fcntl.flock(f, fcntl.LOCK_EX)").finish()
    second = Program(f"f = open('{cluster.mount(b)}/locked'); fcntl.flock(f, fcntl.LOCK_EX)")
    one = wait_for("the wait for the lock", lambda: waits(cluster, "/locked"), 60, 0.3)[0]
    expect((one["id"], one["op"], one["reason"], one["fault"]) == (there.id, "setlk", "lock", False), one)

    writer.begin("os.write(fd, b'second')").finish()
    cores = cluster.of("core", b) + cluster.of("core", c)
    with firewall(f"ip daddr != {cluster.prefix(a)} tcp dport 7100"):
        writer.begin("os.write(fd, b'third'); os.fsync(fd)")
        one_line(here, "volume.wait", "op=fsync reason=flush", SHOWN, *(f"core server {s.id}" for s in cores))
        one = waits(cluster, path)[0]
        expect((one["id"], one["op"], one["reason"], one["path"]) == (here.id, "fsync", "flush", f"/dir/{NAME}"), one)
        expect(one["ms"] >= 5000 and {(s["id"], s["site"]) for s in one["servers"]} == {(s.id, s.site) for s in cores},
               one)
        code, said = why(cluster, path)
        expect(code == 1 and f"- fsync of {SHOWN} on access server {here.id} on {HOST} in {a} has waited" in said and
               f"core server {cores[0].id} on {HOST} in {b} (" in said and "to do: start these core servers" in said, said)
        expect(not waits(cluster, "/dir"), "a wait for one file is shown for another")
    writer.finish()
    one_line(here, "volume.wait_over", "op=fsync reason=flush", "goes on after")

    one_line(there, "volume.lock_wait", "op=setlk reason=lock", "/locked")
    cluster.wait_healthy()
    code, said = why(cluster, "/locked")
    expect(code == 0 and "another program to release its lock" in said and
           f"access server {here.id} on {HOST} in {a} has all of it locked" in said, said)
    locker.begin("f.close()").finish()
    second.finish()
    one_line(there, "volume.lock_wait_over", "goes on after")
    expect(not lines(there, "volume.wait"), "the wait for a lock was logged as a fault")
    print("a flush, and a lock", flush=True)
    return writer


def cut_off(cluster, writer):
    """First only the access server cannot reach the hint servers, then `distcloud` cannot either."""
    a = cluster.sites[0]
    here, path = cluster.of("access", a)[0], f"{cluster.mount(a)}/dir/{NAME}"
    with firewall(f"ip saddr {here.address.split(':')[0]} tcp dport 7200"):
        wait_for("its session to lapse", lambda: any(s["id"] == here.id and s["state"] != "up"
                                                     for s in cluster.status()["servers"]), 60, 0.5)
        writer.begin("os.fsync(fd)")
        creator = Program(f"open('{cluster.mount(a)}/new', 'w').close()")
        wait_for("the fsync to be named", lambda: ("fsync", "session") in
                 [(w["op"], w["reason"]) for w in waits(cluster, path)], 60, 0.3)
        wait_for("the new file's wait to be named", lambda: waits(cluster, "/new"), 60, 0.3)
        code, said = why(cluster, "/new")
        expect(code == 2 and "session: it waits for a valid session" in said, said)
        with firewall("ip saddr 127.0.0.1 tcp dport 7200", "commands"):
            code, said = why(cluster, path, "--timeout", "500ms", "--config", here.config)
        expect(code == 2 and f"access server {here.id} in {a}, on this machine, has no valid session" in said and
               f"- fsync of {SHOWN} on" in said, said)
    writer.finish()
    creator.finish()
    print("an access server that is cut off", flush=True)


@contextlib.contextmanager
def firewall(match, table="lab"):
    run(["nft", f"table ip {table} {{ chain in {{ type filter hook input priority 0; {match} drop; }}; }}"])
    try:
        yield
    finally:
        run(["nft", f"delete table ip {table}"])


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    try:
        cut_off(cluster, flush_and_lock(cluster))
    finally:
        for process in Program.all:
            process.kill()


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
