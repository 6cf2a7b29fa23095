#!/usr/bin/env python3
"""Deleted data is given back on every core server (P8), but never under a file that is open.

usage: space.py BINDIR DIRECTORY
"""

import json
import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, main_guard, wait_for

BYTES = 64 << 20


def stored(cluster):
    """Bytes that all core servers store; what is promised to writers comes and goes, so without."""
    total = 0
    for s in cluster.of("core"):
        space = json.loads(cluster.distcloud("--json", "server", "show", str(s.id)))["space"]
        total += space["total"] - space["free"] - space["granted"] - space["reserve"]
    return total


def orphans(cluster):
    return cluster.status()["files"]["orphans"]


def used_without_handle(cluster):
    """What is bound elsewhere, or a process' directory, stays when another site removes it; what the kernels only
    remember goes."""
    a, b, c = (cluster.mount(s) for s in cluster.sites[:3])
    target = os.path.join(cluster.root, "bound")
    open(target, "w").close()
    os.makedirs(f"{a}/dir/below")
    for name in ("bound", "linked", "read"):
        with open(f"{a}/dir/{name}", "w") as f:
            f.write(name)
    os.link(f"{a}/dir/linked", f"{a}/dir/also")
    for mount in (a, b, c):
        for name in ("bound", "linked", "also", "read"):
            with open(f"{mount}/dir/{name}") as f:
                f.read()
        if os.path.exists(f"{mount}/dir/below/nothing"):
            raise Failure("a file that was never made is there")
    subprocess.run(["mount", "--bind", f"{a}/dir/bound", target], check=True)
    here = os.open(".", os.O_RDONLY)
    os.chdir(f"{a}/dir/below")
    try:
        subprocess.run(["rm", "-r", f"{b}/dir"], check=True)
        wait_for("what nobody uses to go", lambda: orphans(cluster) <= 3, 30, 0.2)
        end = time.monotonic() + 5      # a round of questions whether it is in use takes 4 s
        while time.monotonic() < end:
            with open(target) as f:
                if f.read() != "bound":
                    raise Failure("a bound file that was removed elsewhere has another content")
            if os.listdir(".") or os.stat(".").st_nlink > 2:
                raise Failure("a directory that was removed elsewhere is not empty")
            time.sleep(0.1)
    finally:
        os.fchdir(here)
        os.close(here)
        subprocess.run(["umount", target], check=True)
    wait_for("what is not used any more to go", lambda: orphans(cluster) == 0, 30, 0.2)


def below_a_renamed_directory(cluster):
    """One site's kernel remembers a directory by a path that another site renames, before it removes the directory."""
    a, b = (cluster.mount(s) for s in cluster.sites[:2])
    os.makedirs(f"{a}/old/below")
    os.stat(f"{b}/old/below")
    os.rename(f"{a}/old", f"{a}/new")
    os.rmdir(f"{a}/new/below")
    wait_for("a directory that is only remembered to go", lambda: orphans(cluster) == 0, 30, 0.2)


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    used_without_handle(cluster)
    below_a_renamed_directory(cluster)
    before = stored(cluster)
    a, b = (cluster.mount(s) for s in cluster.sites[:2])
    data = os.urandom(1 << 20)
    with open(f"{a}/big", "wb") as f:
        for _ in range(BYTES >> 20):
            f.write(data)
        os.fsync(f.fileno())
    wait_for("three copies in use", lambda: stored(cluster) - before >= 3 * BYTES, 120, 0.5)
    reader = os.open(f"{b}/big", os.O_RDONLY)
    if os.pread(reader, 4096, 0) != data[:4096]:
        raise Failure("the other site reads other bytes")
    os.unlink(f"{a}/big")
    if os.path.exists(f"{b}/big"):
        raise Failure("a removed file is still there in the other site")
    os.posix_fadvise(reader, 0, 0, os.POSIX_FADV_DONTNEED)
    for i in range(BYTES >> 20):
        if os.pread(reader, 1 << 20, i << 20) != data:
            raise Failure(f"an open file that was removed elsewhere lost its data at {i} MiB")
    if stored(cluster) - before < 3 * BYTES - BYTES / 16:   # what was there before may need less by now
        raise Failure("space of an open file was given back")
    os.close(reader)
    wait_for("the space of three copies to be given back",
             lambda: stored(cluster) - before < BYTES / 16, 180, 0.5)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
