#!/usr/bin/env python3
"""Looking does no harm: IOCTL_LAST_KNOWN agrees with stat, and no listing of the command or the page fences a partitioned
writer or waits for a lost home. Nor do ls -l, du and find, while an open does fence it.
`ok-to-stop` tells open files from unknown ones.

usage: listings.py BINDIR DIRECTORY
"""

import errno
import json
import os
import select
import signal
import stat
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability.homes import Group
from lab.monitoring.watching import cut_off, expect, host, request, serve_http, state_of
from lab.operations.last_known import error_of, last_known
from cluster import Cluster, main_guard, run, wait_for

HOST = os.uname().nodename
HELD, OPEN, OLD, UNCLEAN, WAITS, SNAPSHOT, CLONE = 1, 2, 4, 8, 16, 32, 64
SIZE = 8 << 20

# For each line it writes that text and says so, and then flushes and gives the errno.
WRITER = f"""
import os, sys
fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
os.ftruncate(fd, {SIZE})
for line in sys.stdin:
    try:
        os.pwrite(fd, line.encode(), 0)
        print("written", flush=True)
        os.fsync(fd)
        print(0, flush=True)
    except OSError as e:
        print(e.errno, flush=True)
"""


class Writer:
    def __init__(self, path):
        os.makedirs(os.path.dirname(path), exist_ok=True)
        self.process = subprocess.Popen([sys.executable, "-c", WRITER, path], text=True, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE)
        expect(self.commit("first") == 0, f"cannot write {path}")

    def write(self, text):
        print(text, file=self.process.stdin, flush=True)
        expect(self.process.stdout.readline() == "written\n", "a write has failed")

    def flushed(self):
        return int(self.process.stdout.readline())

    def commit(self, text):
        self.write(text)
        return self.flushed()

    def end(self):
        self.process.stdin.close()
        self.process.wait(60)


def agrees_with_stat(cluster):
    """Over several pages, with names that are not written back yet."""
    mount = cluster.mount(cluster.sites[1])
    for guest in range(3):
        os.makedirs(f"{mount}/tree/{guest}/deep/er")
        for n in range(40):
            with open(f"{mount}/tree/{guest}/{'deep/' * (n % 2)}{n:0200}", "wb") as f:
                f.write(b"x" * n)
    os.symlink("0", f"{mount}/tree/link")
    os.setxattr(f"{mount}/tree/1", "user.note", b"a value")
    os.setxattr(f"{mount}/tree/2", "user.note", b"x" * 1025)
    known = last_known(mount, "tree", 4, "user.note")
    names = {os.path.relpath(f"{top}/{name}", f"{mount}/tree") for top, dirs, files in os.walk(f"{mount}/tree")
             for name in dirs + files}
    expect(set(known) == names | {""}, f"missing or too many: {set(known) ^ names}")
    for name, k in known.items():
        st = os.lstat(f"{mount}/tree/{name}")
        expect(k[:8] == (st.st_ino, st.st_size, k.used, st.st_mtime_ns, k.ctime, st.st_mode, st.st_uid, st.st_gid) and
               (k.used == st.st_blocks * 512 or not stat.S_ISREG(k.mode)), f"{name}: {k}, but {st}")
        expect(k.value == ("a value" if name == "1" else ""), f"{name} has the attribute {k.value}")
    expect(list(last_known(f"{mount}/tree", "", 1)) == ["", "0", "1", "2", "link"], "depth 1 goes deeper")
    for path, depth, wanted in (("none", 0, errno.ENOENT), ("tree/link/deep", 0, errno.ENOTDIR), ("tree/..", 0, errno.EINVAL),
                                ("tree", 5, errno.EINVAL), ("x" * 1024, 0, errno.EINVAL)):
        expect(error_of(mount, path, depth) == wanted, f"{path}, depth {depth}: errno {error_of(mount, path, depth)}")
    fd = os.open(mount, os.O_RDONLY)
    os.seteuid(1234)
    try:
        expect(error_of(f"/proc/self/fd/{fd}", "tree") == errno.EPERM, "a user may look into every directory")
    finally:
        os.seteuid(0)
        os.close(fd)


def all_listings(cluster, mount, disks):
    """Side by side, since each may first try the hint server that is cut off."""
    def distcloud(words):
        return run(cluster.distcloud_argv(*words), (0, 1), timeout=60)

    calls = [(*words, f"{mount}/{path}") for disk in disks for path in (disk, os.path.dirname(disk))
             for words in (("snapshot", "list"), ("file", "show"), ("why",), ("durability", "show"), ("image", "list"))]
    calls += [("status",), ("top",), ("incidents",), ("project", "list"), ("project", "show", "team"), ("server", "list"),
              ("durability", "show"), ("scrub", "status"), ("rebalance", "status"), ("site", "ok-to-stop", cluster.sites[0]),
              ("image", "list", "--site", cluster.sites[0]), ("machine", "list"), ("disk", "list"),
              ("snapshot", "diff", f"{mount}/busy/.snapshots/one/disk", f"{mount}/busy/.snapshots/two/disk")]
    with ThreadPoolExecutor(16) as pool:
        said = dict(zip(calls, pool.map(distcloud, calls)))
    expect("rollback: " in said["snapshot", "list", f"{mount}/rolling"], "the interrupted rollback is not listed")
    expect("schedule: " in said["snapshot", "list", f"{mount}/busy"], "the schedule is not listed")
    for hint in cluster.of("hint"):
        for page in "/overview.json", "/history.json", "/metrics":
            expect(request(host(hint), page)[0] == 200, f"{hint} does not serve {page}")


def stats(mount, disks):
    run(["ls", "-lR", *(f"{mount}/{os.path.dirname(disk)}" for disk in disks)], timeout=60)
    run(["du", "-s", f"{mount}/busy", f"{mount}/near"], timeout=60)
    paths = [f"{mount}/{disk}" for disk in disks]
    found = run(["find", *paths, "-size", f"{SIZE}c"], timeout=60).split()
    expect(found == paths, f"only these have their synced size: {found}")


def may_stop(cluster, server, open_files, unknown):
    """Only --idle changes the answer."""
    for idle in (), ("--idle",):
        ok = not (idle and (open_files or unknown))
        said = json.loads(cluster.distcloud("--json", "--timeout", "3s", "server", "ok-to-stop", *idle, str(server.id),
                                            well=(0 if ok else 1,)))
        expect((said["ok"], said["open_files"], said["unknown"]) == (ok, open_files, [server.id] * unknown) and
               ("no file is open" in said["why"]) == (not open_files and not unknown), f"ok-to-stop {idle}: {said}")


def partition(cluster):
    a, b = cluster.sites[:2]
    there, here, server = cluster.mount(a), cluster.mount(b), cluster.of("access", a)[0]
    cluster.distcloud("project", "create", "team")
    os.mkdir(f"{there}/near")
    os.fsync(fd := os.open(there, os.O_RDONLY))
    os.close(fd)
    group = Group(cluster, "/near", 5)
    writers = {name: Writer(f"{there}/{name}") for name in ("busy/disk", "rolling/disk", "team/disk", "near/disk", "seen/disk",
                                                            "busy/.snapshots/stray/disk")}
    k = last_known(here, "seen/disk")[""]
    expect((k.size, k.flags, k.server, k.host) == (SIZE, HELD | OPEN, server.id, HOST), f"a disk in use is {k}")
    for words in (("create", f"{there}/busy", "one"), ("create", f"{there}/rolling", "one"), ("create", f"{there}/busy", "two"),
                  ("create", f"{there}/near", "one"), ("create", f"{there}/busy", "--every", "day", "--keep", "2")):
        cluster.distcloud("snapshot", *words)
    expect(last_known(here, "busy/.snapshots/one/disk")[""].flags == SNAPSHOT, "a snapshot is not marked")
    os.rename(f"{there}/rolling/disk", f"{there}/rolling/disk.rollback")
    wait_for("an intent log", lambda: all(w.commit("second") == 0 for w in writers.values()) and group.logs("in-use", a), 120)
    wait_for("no directory to be delegated", lambda: all(os.listdir(f"{here}/{os.path.dirname(name)}") for name in writers))
    may_stop(cluster, server, len(writers), False)
    may_stop(cluster, cluster.of("access", cluster.sites[2])[0], 0, False)
    waiting = {name: w for name, w in writers.items() if name != "near/disk"}
    with cut_off(cluster, a):
        for w in waiting.values():
            w.write("unflushed")
        wait_for("the writers' session to lapse", lambda: state_of(cluster, server) == "lapsed", 120, 0.5)
        group.wait_stuck()
        all_listings(cluster, here, ("busy/disk", "rolling/disk.rollback", "team/disk", "near/disk"))
        os.symlink("../near/disk", f"{here}/team/link")
        said = cluster.distcloud("snapshot", "export", f"{here}/busy/.snapshots/one/disk", "--to", f"{here}/team/export")
        expect(all(f"{here}/team/{name} builds on" in said for name in ("disk", "link")), f"an export beside disks says: {said}")
        known = last_known(here, "", 2)
        for name, flags in ("busy/disk", HELD | OLD), ("near/disk", HELD | OLD | WAITS):
            expect((known[name].flags, known[name].server) == (flags, server.id), f"{name} is {known[name]}")
        expect(known["busy/disk"].size == SIZE, "the size of its last snapshot is not known")
        stats(here, ("busy/disk", "team/disk", "near/disk", "seen/disk"))
        expect(state_of(cluster, server) == "lapsed", "a listing has ended the writers' session")
        answered = select.select([w.process.stdout for w in waiting.values()], [], [], 0)[0]
        expect(not answered, "P5: a flush has returned in the minority")

        os.close(os.open(f"{here}/seen/disk", os.O_RDONLY))     # This also ends the session.
        stats(here, ("busy/disk", "team/disk", "near/disk", "seen/disk"))
        all_listings(cluster, here, ("busy/disk", "rolling/disk.rollback", "near/disk"))
        known = last_known(here, "", 2)
        for name, flags in ("busy/disk", UNCLEAN | OLD), ("near/disk", UNCLEAN | OLD | WAITS):
            expect((known[name].flags, known[name].server) == (flags, server.id), f"{name} is {known[name]}")
    expect(waiting.pop("seen/disk").flushed() == errno.EIO, "an open has not fenced the writer, so the test shows nothing")
    for name, w in waiting.items():
        expect(w.flushed() == 0, f"the writer of {name} was fenced")
    with open(f"{here}/busy/disk") as f:
        expect(f.readline() == "unflushed\n", "the write that has waited is lost")
    for name, w in writers.items():
        expect(name == "seen/disk" or w.commit("third") == 0, f"the writer of {name} does not go on")
        w.end()


def test(cluster):
    serve_http(cluster)
    cluster.start()
    cluster.wait_healthy()
    agrees_with_stat(cluster)
    partition(cluster)
    silent = cluster.of("access")[0]
    silent.signal(signal.SIGSTOP)
    try:
        wait_for("its session to lapse", lambda: state_of(cluster, silent) == "lapsed", 60, 0.5)
        may_stop(cluster, silent, 0, True)
    finally:
        silent.signal(signal.SIGCONT)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
