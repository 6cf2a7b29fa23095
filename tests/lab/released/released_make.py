#!/usr/bin/env python3
"""Has a release write a random tree, and keeps its servers' directories for released.py.

usage: released_make.py COMMIT stopped|killed DIRECTORY [SEED]     # writes released/COMMIT-HOW.tar.xz
       released_make.py COMMIT rooms-stopped|rooms-killed DIRECTORY [SEED]     # for released_rooms.py, from 0.5.0 on

The release is built from the repository's history. The dump that is kept with the directories is what the same
release shows on a copy of them. A release that has projects also writes a smaller tree into one, and its servers keep
images of the catalog. One that has snapshots also writes what released_images.py describes, which needs libfaketime.
One that has a trash also does what released_upkeep.py describes.
"""

import contextlib
import glob
import json
import os
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import wait_for_images
from lab.posix.posix_calls import Opened, expect, read
from lab.released.kept import (DUMP, KEPT, PROJECT, PROJECT_SETTINGS, ROOT, archive, check_variety, configurations,
                               dump_as_kept, kept_cluster, replace, unpack)
from lab.released.kept_rooms import Rooms, machine, rooms_cluster
from lab.released.released_dump import compare, content
from lab.released.released_images import EXPORTS, ONLY_LOGGED, Written
from lab.released.released_tree import Tree
from lab.released.released_upkeep import MACHINE, Prepared
from cluster import Failure, clear, main_guard, run

ROUNDS = 3


def stop(cluster, tree, images):
    tree.round()
    if images:
        images.go_on()
    tree.leave_open()
    tree.last_changes()
    cluster.wait_healthy()
    for server in cluster.of("access"):
        server.stop()
    time.sleep(2)     # a hint server's catalog, which a rescue reads, follows its log within half a second
    if cluster.stop(60):
        raise Failure("some servers did not stop")
    tree.unsynced.clear()     # a clean stop loses nothing


def kill(cluster, tree, images):
    """It leaves stale replicas, files to recover, and entries that are in the log but not yet in the catalog. No write
    is under way, though: else what survives would depend on which servers come up first."""
    cluster.of("core")[-1].kill()
    tree.round()
    if images:
        images.go_on()
    tree.leave_open()
    time.sleep(5)
    tree.last_changes()
    if images:
        images.leave_log()
    for server in cluster.of("core"):
        server.signal(signal.SIGSTOP)
    tree.write_open()
    for server in cluster.of("access"):
        server.signal(signal.SIGKILL)
    time.sleep(0.05)
    cluster.kill_all()


def write_project(cluster, twins):
    """The inode numbers of the files that it leaves unsynced."""
    cluster.distcloud("project", "create", PROJECT, "--sites", ",".join(cluster.sites),
                      *(word for option, _, value in PROJECT_SETTINGS for word in (option, str(value))))
    tree = Tree(f"{SEED} {PROJECT}", [f"{cluster.mount(site)}/{PROJECT}" for site in cluster.sites], twins)
    tree.begin()
    tree.burst()
    wait_for_images(cluster)
    return tree.unsynced


def write(cluster, twins):
    """What the files must contain that are known to be on the disks, by inode number; and the images, if it has any."""
    for server, block in zip(cluster.of("access"), ("4MiB", "64KiB", "1MiB")):
        server.options["block"] = block
    has_projects = " 0.1.0" not in cluster.distcloud("--version")
    has_snapshots = "snapshot" in cluster.distcloud("--help")
    for site in cluster.sites if has_projects else ():
        cluster.of("hint", site)[0].options["backup_every"] = "1s"
        cluster.of("core", site)[0].options["machine"] = f"{site}-1"     # instead of this host's name
    upkeep = "trash" in cluster.distcloud("--help") and Prepared(cluster)
    cluster.start()
    cluster.wait_healthy()
    os.umask(0o022)
    os.makedirs(twins)
    tree = Tree(SEED, [cluster.mount(site) for site in cluster.sites], twins)
    images = has_snapshots and Written(cluster)
    if has_projects:
        tree.unsynced |= write_project(cluster, twins)
    tree.begin()
    for _ in range(ROUNDS - 1):
        tree.round()
    if upkeep:
        upkeep.go_on(reboots=HOW == "killed")
    {"stopped": stop, "killed": kill}[HOW](cluster, tree, images)
    for fd in tree.open + ([images.fd] if images and images.fd else []):
        with contextlib.suppress(OSError):     # its mount is dead
            os.close(fd)
    return safe_contents(twins, tree.unsynced), images


def write_rooms(cluster, twins):
    """As write(), but all files are synced. The last machine is down before a kill, which leaves its replicas stale."""
    rooms = Rooms(cluster)
    os.makedirs(twins)
    trees = [Tree(f"{SEED} {top}", [f"{cluster.mount(site)}/{top}" for site in cluster.sites], twins) for top in ("guest", "archive")]
    for tree in trees:
        tree.begin()
        tree.burst()
    for place, _, names in os.walk(os.fsencode(cluster.mount(cluster.sites[0]))):
        for path in filter(os.path.isfile, (os.path.join(place, name) for name in names)):
            with Opened(path, os.O_RDONLY) as fd:
                os.fsync(fd)
    cluster.wait_healthy()
    lagging = machine(cluster, cluster.sites[1], 2) if HOW == "rooms-killed" else []
    for core in lagging:
        core.kill()
    rooms.go_on()
    if not lagging:
        cluster.wait_healthy()
        for server in cluster.of("access"):
            server.stop()
    wait_for_images(cluster, [core for core in cluster.of("core") if core.running()])
    if lagging:
        cluster.kill_all()
    elif cluster.stop(60):
        raise Failure("some servers did not stop")
    return safe_contents(twins, set()), rooms


def safe_contents(twins, unsynced):
    safe = {}
    for ino in set(map(int, os.listdir(twins))) - unsynced:
        with Opened(f"{twins}/{ino}", os.O_RDONLY) as fd:
            safe[ino] = content(fd)
    return safe


def pack(cluster, path):
    """Not compressed yet: the dump is still to be added."""
    replace(configurations(cluster), cluster.root, ROOT)
    for place, _, names in os.walk(cluster.root):
        for name in {"data", "journal", "votes.log"}.intersection(names):
            run(["fallocate", "--dig-holes", os.path.join(place, name)])     # zeros that were written
    paths = [path for path in configurations(cluster) if path.endswith(".conf")] + [s.directory for s in cluster.servers]
    paths += [s.options["data_directory"] for s in cluster.servers if "data_directory" in s.options]
    paths += [path for name in (EXPORTS, MACHINE) for path in glob.glob(f"{cluster.root}/{name}")]
    run(["tar", "--create", "--sparse", "--exclude=lock.mdb", "--sort=name", "--numeric-owner", "--file", path,
         "--directory", cluster.root, *(os.path.relpath(p, cluster.root) for p in paths)])


def shown_by_copy(cluster, path, site, absent=(), images=None):
    clear(cluster)
    unpack(cluster, path)
    for server in cluster.servers:
        if server not in absent:
            server.start()
    cluster.wait_mounted(sites=[site])
    tree = dump_as_kept(COMMIT, cluster.mount(site))
    if images:
        images.check()
    cluster.kill_all()
    return tree


def check_written(tree, safe):
    files = {key: entry for key, entry in tree.items() if entry["ino"] in safe}
    compare("the release's own data", files, {key: {**e, "content": safe[e["ino"]]} for key, e in files.items()})
    print(f"{len(tree)} entries; {len(files)} of {sum('content' in e for e in tree.values())} files were safe")


def make(cluster):
    plain = cluster.root + ".tar"
    safe, images = (write_rooms if ROOMS else write)(cluster, f"{cluster.root}/twins")
    pack(cluster, plain)
    if images and HOW == "killed":
        expect("copies of the intent log's last commit", read(plain).count(ONLY_LOGGED), 1)
    tree = shown_by_copy(cluster, plain, cluster.sites[0], images=images)
    if not ROOMS:
        check_variety(tree)     # if it fails, give another seed
    check_written(tree, safe)
    hints, cores = cluster.of("hint"), cluster.of("core")
    for site, absent in zip(cluster.sites, ([hints[0]], [hints[1]], [hints[2], cores[2]])):
        compare(f"another start, without {', '.join(map(str, absent))}", shown_by_copy(cluster, plain, site, absent), tree)
    with open(f"{cluster.root}/{DUMP}", "w") as f:
        json.dump(tree, f, indent=1)
    run(["tar", "--append", "--numeric-owner", "--file", plain, "--directory", cluster.root, DUMP])
    with open(archive(f"{COMMIT}-{HOW}"), "wb") as f:
        subprocess.run(["xz", "-9e", "--stdout", plain], stdout=f, check=True)
    os.unlink(plain)


if __name__ == "__main__":
    if len(sys.argv) not in (4, 5) or sys.argv[2] not in ("stopped", "killed", "rooms-stopped", "rooms-killed"):
        sys.exit(__doc__)
    COMMIT, HOW = sys.argv[1:3]
    ROOMS = HOW.startswith("rooms-")
    SEED = sys.argv[4] if len(sys.argv) == 5 else f"{COMMIT}-{HOW}"
    BUILT = subprocess.run([f"{KEPT}/build", COMMIT], stdout=subprocess.PIPE, text=True)
    sys.exit(BUILT.returncode or main_guard(make, (rooms_cluster if ROOMS else kept_cluster)(BUILT.stdout.strip(), sys.argv[3])))
