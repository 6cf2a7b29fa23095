#!/usr/bin/env python3
"""What the test of the NFS server does in the guest, whose kernel is the client.

usage: nfs_in_guest.py ADDRESS ADDRESS DIRECTORY VERSION VERSION

Both addresses are access servers, in two sites, each mounted with a version of NFS: "default" leaves it to the client.
DIRECTORY is one of the host: `acknowledged` there tells how many
records were written, so that the host knows when to kill the first server, and `looked` that it has seen what is locked.
"""

import fcntl
import os
import subprocess
import sys
import traceback

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nfs.nfs_cluster import RECORD, RECORDS
from lab.posix import (posix_aio, posix_attributes, posix_attributes_times, posix_data, posix_data_limits, posix_holes,
                       posix_locks, posix_names, posix_names_dirs, posix_names_links, posix_names_modes, posix_names_rename,
                       posix_names_special, posix_open, posix_xattrs)
from cluster import Failure, wait_for

OPTIONS = {"default": "hard", "3": "vers=3,nolock"}
FRESH = ",noac,lookupcache=none"

# Of lab_posix what every version can do, and what is quick in a guest without hardware support.
CALLS = [
    posix_open.open_excl, posix_open.open_errors, posix_open.open_trunc, posix_open.open_direct, posix_open.open_sync,
    posix_data.read_write_ends, posix_data_limits.arguments,
    posix_names.rename, posix_names.link, posix_names.symlink, posix_names.directories,
    posix_names_rename.rename_kinds, posix_names_rename.rename_trees, posix_names_rename.rename_same,
    posix_names_links.link_errors, posix_names_links.names_long, posix_names_dirs.mkdir_errors,
    posix_names_dirs.getcwd_stays, posix_names_special.mkfifo, posix_names_modes.chmod, posix_attributes.attributes,
    posix_xattrs.inode_numbers, posix_xattrs.handles,
    posix_aio.asynchronous_read,
]
# With version 4 Linux does not tell the server that an empty file is cut to nothing.
CALLS_3 = [posix_attributes_times.times_of_data]
# What came with version 4.
CALLS_4 = [posix_locks.locks_posix, posix_locks.locks_flock]
CALLS_42 = [posix_holes.seek_data_hole, posix_holes.grow_and_punch]


def mount(address, at, version, options=""):
    os.makedirs(at)
    options = OPTIONS.get(version, f"vers={version}") + options
    subprocess.run(["mount", "-t", "nfs", "-o", options, f"{address}:/", at], check=True)
    with open("/proc/mounts") as f:
        used = next(line for line in f if f" {at} " in line).split("vers=")[1].split(",")[0]
    if used != {"default": "4.2"}.get(version, version):
        sys.exit(f"{at} has version {used} instead of {version}")


def posix_calls(calls, a, b):
    failed = []
    for call in calls:
        os.mkdir(f"{a}/{call.__name__}")
        try:
            call(f"{a}/{call.__name__}", f"{b}/{call.__name__}")
        except (Failure, OSError):
            failed.append(call.__name__)
            traceback.print_exc()
    if failed:
        sys.exit(f"{len(failed)} of {len(calls)} calls: {', '.join(failed)}")
    print(f"{len(calls)} calls right in two sites", flush=True)


def records(paths, progress):
    """Each write is durable when it returns, and told to the host then. The files take turns."""
    told = os.open(progress, os.O_WRONLY | os.O_CREAT | os.O_SYNC)
    files = [os.open(path, os.O_WRONLY | os.O_CREAT | os.O_SYNC) for path in paths]
    for i in range(RECORDS):
        os.pwrite(files[i % len(files)], i.to_bytes(4, "big") * (RECORD // 4), i * RECORD)
        if i % 50 == 0:
            os.pwrite(told, f"{i}\n".encode(), 0)
    for fd in files:
        os.close(fd)


def server_dies(first, versions, shared):
    """Under a client of each version, which has more in its cache, and a lock that nobody else gets."""
    at = [f"/mnt/{version}" for version in versions]
    for version, path in zip(versions, at):
        mount(first, path, version)
    files = [open(f"{path}/unstable{n}", "wb") for n, path in enumerate(at)]
    for f in files:
        f.write(b"\xa5" * (4 << 20))
        f.flush()
        fcntl.lockf(f, fcntl.LOCK_EX)
    records([f"{path}/records{n}" for n, path in enumerate(at)], f"{shared}/acknowledged")
    wait_for("the host to look at the locks", lambda: os.path.exists(f"{shared}/looked"), 60)
    for f in files:
        os.fsync(f.fileno())
        f.close()
    print(f"{RECORDS} records written")


def main():
    first, second, shared, *versions = sys.argv[1:]
    mount(first, "/mnt/a", versions[0], FRESH)
    mount(second, "/mnt/b", versions[1], FRESH)
    posix_calls(CALLS + (CALLS_3 if set(versions) == {"3"} else []), "/mnt/a", "/mnt/b")
    if versions[0] != "3":
        if versions[1] == "3":
            subprocess.run(["umount", "/mnt/b"], check=True)
            os.rmdir("/mnt/b")
            mount(second, "/mnt/b", versions[0], FRESH)
        posix_calls(CALLS_4 + (CALLS_42 if "4.1" not in versions else []), "/mnt/a", "/mnt/b")
    subprocess.run(["umount", "/mnt/a", "/mnt/b"], check=True)
    server_dies(first, sorted(set(versions)), shared)


if __name__ == "__main__":
    main()
