#!/usr/bin/env python3
"""Files that the kernel remembers and nobody uses: they cost an access server little memory, and whatever uses one
without an open file keeps it. The servers let files rest as soon as they can, which they do otherwise only if the
kernel knows very many (fuse/inodes/known_inodes_sys.c). Then the kernel is made to forget, with a low limit as well (forget_sys.c).

usage: known_files.py BINDIR DIRECTORY
FILES (default 16,000).
"""

import json
import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders  # noqa: F401
import cluster as lab
from cluster import Cluster, Failure, main_guard, wait_for

FILES = int(os.environ.get("FILES", "16000"))
PARTS = 8
BYTES_MAX = 200  # for each: about 80, 33 in the cached listing, and what the allocator has set aside for threads
REST_EARLY, FORGET_EARLY = 256, 512     # enum fs_bug
KNOWN_MAX = 4000                        # with the latter


def memory(cluster):
    """Not the resident size: the heap keeps free memory, so that depends on how many files were awake at once."""
    server, = cluster.of("access", cluster.sites[0])
    with open(f"/proc/{server.pid()}/status") as f:
        shared = next(int(line.split()[1]) * 1024 for line in f if line.startswith("RssShmem"))
    return stats(cluster)["heap_bytes"] + shared


def make(directory, files):
    os.mkdir(directory)
    for i in range(files):
        os.close(os.open(f"{directory}/file-{i:06}", os.O_CREAT | os.O_WRONLY, 0o644))


def look_at(directory):
    with os.scandir(directory) as entries:
        for entry in entries:
            entry.stat()


def stats(cluster):
    server, = cluster.of("access", cluster.sites[0])
    return json.loads(cluster.distcloud("server", "show", str(server.id), "--json"))


def cost_little(cluster, here, there):
    """Where they were not made. Files cost more until they rest, and tables stay as large as they became. So the files
    come in parts, each when the last one rests, and the first part does not count."""
    sizes = []
    for part in range(PARTS):
        make(f"{there}/{part}", FILES // PARTS)
    for part in range(PARTS):
        look_at(f"{here}/{part}")
        wait_for("the files to rest", lambda: stats(cluster)["volume"]["files"] < 100, 60, 0.2)
        sizes.append(memory(cluster))
    each = (sizes[-1] - sizes[0]) / (FILES - FILES // PARTS)
    print(f"{each:.0f} bytes for each known file", flush=True)
    if each > BYTES_MAX:
        raise Failure(f"that is more than {BYTES_MAX}")


def changes_are_seen(here, there):
    for i in range(0, 200, 10):
        name = f"1/file-{i:06}"
        with open(f"{there}/{name}", "w") as f:
            f.write(f"{i} {name}")
        os.chmod(f"{there}/{name}", 0o600)
        with open(f"{here}/{name}") as f:
            if f.read() != f"{i} {name}" or os.fstat(f.fileno()).st_mode & 0o777 != 0o600:
                raise Failure(f"{name} is old")


def stay_in_use(cluster, here, there, meanwhile):
    """A directory that a process is in, a descriptor that only names a file, and a mount on a file."""
    os.mkdir(f"{here}/in")
    with open(f"{here}/named", "w") as f:
        f.write("still here")
    with open(f"{here}/covered", "w") as f:
        f.write("below")
    inside = subprocess.Popen(["sleep", "1000"], cwd=f"{here}/in")
    named = os.open(f"{here}/named", os.O_PATH)
    lab.run(["mount", "--bind", f"{here}/1/file-000000", f"{here}/covered"])
    try:
        meanwhile()
        os.rmdir(f"{there}/in")
        os.unlink(f"{there}/named")
        time.sleep(5)
        with open(f"/proc/self/fd/{named}") as f:
            if f.read() != "still here":
                raise Failure("a file that is in use lost its data")
        os.stat(f"/proc/{inside.pid}/cwd/")
        with open(f"{here}/covered") as f:
            if f.read() == "below":
                raise Failure("what was mounted on a file is gone")
        wait_for("two deleted files in use", lambda: cluster.status()["files"]["orphans"] == 2)
    finally:
        lab.run(["umount", f"{here}/covered"])
        inside.kill()
        inside.wait()
        os.close(named)
    wait_for("the deleted files to go", lambda: cluster.status()["files"]["orphans"] == 0, 120)


def options(mount):
    with open("/proc/self/mounts") as f:
        return next(line.split()[3] for line in f if line.split()[1] == mount)


def are_forgotten(cluster, here):
    before = options(here)
    for part in range(PARTS):
        look_at(f"{here}/{part}")
    wait_for(f"the kernel to know no more than {KNOWN_MAX} files",
             lambda: stats(cluster)["mount"]["inodes_known"] <= KNOWN_MAX)
    if options(here) != before:
        raise Failure(f"the mount's options were {before}, and are {options(here)}")


def test(cluster):
    os.environ["DISTCLOUD_FS_BUGS"] = str(REST_EARLY)
    cluster.start()
    here, there = (cluster.mount(s) for s in cluster.sites[:2])
    cost_little(cluster, here, there)
    changes_are_seen(here, there)
    stay_in_use(cluster, here, there, lambda: time.sleep(5))
    server, = cluster.of("access", cluster.sites[0])
    server.stop()
    os.environ["DISTCLOUD_FS_BUGS"] = str(FORGET_EARLY)
    server.options["mount_options"] = "noexec"
    cluster.start()
    stay_in_use(cluster, here, there, lambda: are_forgotten(cluster, here))


if __name__ == "__main__":
    lab.PROGRAM["access"] = "access_with_bugs"
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
