#!/usr/bin/env python3
"""The demo's promise: it starts fast, stops cleanly, and starts again with its data. What the
administrator's command and SIGUSR1 show of running servers.

usage: restart.py BINDIR DIRECTORY
"""

import contextlib
import errno
import json
import os
import re
import signal
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, copy_of, main_guard, mounts, run, wait_for


def test(cluster):
    began = time.monotonic()
    cluster.start()
    took = time.monotonic() - began
    if took > 30:
        raise Failure(f"took {took:.0f} s to start; the demo promises 30")
    data = os.urandom(3 << 20)
    with open(f"{cluster.mount(cluster.sites[0])}/kept", "wb") as f:
        f.write(data)
    os.makedirs(f"{cluster.mount(cluster.sites[1])}/a/b/c")
    run(["setfacl", "-m", "u:1001:rx", "-d", "-m", "u:1002:rwx", f"{cluster.mount(cluster.sites[1])}/a/b"])
    acl = run(["getfacl", "-cp", f"{cluster.mount(cluster.sites[0])}/a/b"])
    for site in cluster.sites:
        with open(f"{cluster.mount(site)}/kept", "rb") as f:
            if f.read() != data:
                raise Failure(f"{site} reads other bytes than were written")
    cluster.wait_healthy()
    cluster.stop()
    reader = cluster.of("access")[-1]
    reader.options = {"mount_options": "ro,noexec"}
    cluster.start()
    check_read_only(reader.mount)
    for site in cluster.sites:
        with open(f"{cluster.mount(site)}/kept", "rb") as f:
            if f.read() != data:
                raise Failure(f"{site} reads other bytes after a restart")
        if not os.path.isdir(f"{cluster.mount(site)}/a/b/c"):
            raise Failure(f"{site} misses a directory after a restart")
        if run(["getfacl", "-cp", f"{cluster.mount(site)}/a/b"]) != acl:
            raise Failure(f"{site} has another ACL after a restart than {acl}")
    cluster.wait_healthy()
    show = cluster.distcloud("file", "show", "/kept")
    for word in ("size", "home", "replica"):
        if word not in show:
            raise Failure(f"file show does not tell its {word}:\n{show}")
    check_counters(cluster)
    check_trace(cluster)
    check_mount_taken(cluster)
    check_mount_type(cluster)
    check_one_core(cluster)
    check_at_once(cluster)
    check_given_up(cluster)
    check_not_given_back(cluster)


def check_mount_taken(cluster):
    """Another server with the same mount point, by mistake, says so, and leaves alone whoever is mounted there."""
    one = cluster.of("access")[0]
    said = run([one.program(), "--config", copy_of(one, "2", id=one.id + 900)], well=(1,))
    if "another server is mounted there" not in said:
        raise Failure(f"a second server at {one.mount} says {said}")
    if not os.path.exists(f"{one.mount}/kept"):
        raise Failure("the mount is gone that another server was to use, too")


def check_mount_type(cluster):
    """mount_type = fuse.glusterfs: known as ours all the same, also when it is dead. A real one, dead or alive, stays."""
    one = cluster.of("access")[0]
    one.kill()
    one.options = {"mount_type": "fuse.glusterfs"}
    one.write_config()
    dead_fuse_mount(one.mount, "fuse.glusterfs", "distcloud:/volume")
    said = run([one.program(), "--config", one.config], well=(1,))
    if "another filesystem is mounted there, and dead" not in said or not foreign(one.mount):
        raise Failure(f"{one} at a dead mount of GlusterFS says {said}")
    run(["umount", one.mount])
    for _ in range(2):
        one.start()
        cluster.wait_mounted(sites=[one.site])
        if [source for place, source in mounts() if place == one.mount] != ["distcloud@demo"]:
            raise Failure(f"{one} is mounted as {list(mounts())}")
        if "home" not in cluster.distcloud("file", "show", f"{one.mount}/kept"):
            raise Failure(f"distcloud does not know {one.mount} as a datastore")
        one.kill()      # the next one detaches what is left
    one.options = {}
    one.write_config()
    one.start()
    cluster.wait_mounted(sites=[one.site])


def foreign(place):
    with open("/proc/self/mounts") as f:
        return any(line.split()[:2] == ["distcloud:/volume", place] for line in f)


def dead_fuse_mount(place, kind, source):
    """As a killed process of another program leaves one."""
    device = os.open("/dev/fuse", os.O_RDWR)
    run(["mount", "-i", "-t", kind, "-o", f"fd={device},rootmode=40000,user_id=0,group_id=0", source, place],
        pass_fds=[device])
    os.close(device)


def check_at_once(cluster):
    """Told to end all at once, core and hint servers first, and started again as soon as those are gone: what was
    closed a moment before is there, and access servers that are still giving back what they hold are waited for."""
    data = os.urandom(1 << 20) * 60
    for site in cluster.sites[:2]:
        with open(f"{cluster.mount(site)}/held-{site}", "wb") as f:
            f.write(data)
    for server in cluster.of("core") + cluster.of("hint") + cluster.of("access"):
        server.signal(signal.SIGTERM)
    wait_for("hint and core servers to end",
             lambda: not any(s.running() for s in cluster.of("hint") + cluster.of("core")), 60)
    wait_for("access servers to have heard it",
             lambda: all(s.ending() or not s.running() for s in cluster.of("access")), 20)
    cluster.start()
    for site in cluster.sites[:2]:
        with open(f"{cluster.mount(cluster.sites[2])}/held-{site}", "rb") as f:
            found = f.read()
        if found != data:
            raise Failure(f"{len(found)} of {len(data)} bytes are there of a file closed before all were told to end")
    cluster.wait_healthy()


def check_one_core(cluster):
    """Who needs it not keeps a core server that is told to end no longer than a look around takes."""
    core = cluster.of("core")[0]
    began = time.monotonic()
    core.stop()
    took = time.monotonic() - began
    core.start()
    cluster.wait_healthy()
    if took > 5:    # a second, on a machine that does nothing else
        raise Failure(f"{core} took {took:.1f} s to end")


def check_given_up(cluster):
    """Told to end twice while only its own site answers, an access server says what it gives up, and ends with 1."""
    site, size = cluster.sites[0], 60 << 20
    access = cluster.of("access", site)[0]
    others = [s for s in cluster.of("core") if s.site != site]
    data = b"x" * size  # untouched memory, as of bytes(size), Linux sends in pieces of 2 KiB: none is left unwritten
    with open(f"{cluster.mount(site)}/given-up", "wb") as f:
        f.write(data)
        for core in others:
            core.signal(signal.SIGSTOP)
        access.signal(signal.SIGTERM)
        wait_for("it to have heard the first signal", access.ending)
        access.signal(signal.SIGTERM)
        status = access.process.wait(20)
        for core in others:
            core.signal(signal.SIGCONT)
        with contextlib.suppress(OSError):
            f.close()
    said = re.search(r"giving up (\d+) bytes .* /given-up \((\d+) bytes\)", access.log_tail())
    if status != 1 or not said:
        raise Failure(f"{access} gave up data, ended with {status} and said:\n{access.log_tail()}")
    access.process = None
    cluster.start()
    missing = size - os.path.getsize(f"{cluster.mount(site)}/given-up")
    if not missing <= int(said[2]) <= int(said[1]) <= size:
        raise Failure(f"{access} said: {said[0]}; {missing} bytes are missing")


def check_not_given_back(cluster):
    """While the catalog does not answer, an access server that ends names files that it still holds, as many as
    a line of the log has room for."""
    access = cluster.of("access", cluster.sites[0])[0]
    for n in range(5):
        with open(f"{access.mount}/still-held-{n}-" + "x" * 200, "wb") as f:
            f.write(b"all of it is written")
            os.fsync(f.fileno())
    hints = cluster.of("hint")
    for hint in hints:
        hint.signal(signal.SIGSTOP)
    access.signal(signal.SIGTERM)
    status = access.process.wait(60)
    for hint in hints:
        hint.signal(signal.SIGCONT)
    said = r"stop\.held: .* could not be given back: .*/still-held.* and others;"
    if status != 1 or not re.search(said, access.log_tail()):
        raise Failure(f"{access} ended with {status} and said:\n{access.log_tail()}")
    access.process = None
    cluster.start()


def check_read_only(mount):
    """mount_options: what the kernel refuses on such a mount, and reading goes on."""
    for what in (lambda: open(f"{mount}/kept", "r+b"), lambda: os.mkdir(f"{mount}/new")):
        try:
            what()
            raise Failure(f"{mount} is mounted ro and was changed")
        except OSError as e:
            if e.errno != errno.EROFS:
                raise Failure(f"{mount} is mounted ro and answers {e}")
    flags = os.statvfs(mount).f_flag
    if not flags & os.ST_NOEXEC or flags & os.ST_NOSUID:
        raise Failure(f"{mount} has the flags {flags:x}, its mount_options are ro,noexec")


def check_counters(cluster):
    """Every server tells an operator what it counted; a hint server even without a leader."""
    for server in cluster.servers:
        stats = json.loads(cluster.distcloud("--json", "server", "show", str(server.id)))
        if (stats["server"], stats["kind"], stats["site"]) != (server.id, server.kind, server.site):
            raise Failure(f"{server} shows itself as {stats}")
        if stats["loop"]["turns"] == 0 or stats["net"]["frames_in"] == 0:
            raise Failure(f"{server} counts nothing: {stats}")
    text = cluster.distcloud("server", "show", str(cluster.servers[0].id))
    if "longest_us" not in text:
        raise Failure(f"server show does not print its counters:\n{text}")


def check_trace(cluster):
    """SIGUSR1: the trace of the last events goes to the log."""
    for server in cluster.servers:
        size = os.path.getsize(server.base + ".log")
        server.signal(signal.SIGUSR1)
        wait_for(f"{server} to write its trace", lambda: os.path.getsize(server.base + ".log") > size)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
