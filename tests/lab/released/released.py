#!/usr/bin/env python3
"""Today's servers, started on the directories and configuration of a release, show exactly the tree that the release
showed, and everything in it can be written on. Its schedules and its chain of exports go on, and so do its trash, nightly
backups and mail. `upgrade --finish` and a power cut change nothing in it. released_make.py makes such directories.

usage: released.py BINDIR DIRECTORY NAME      # released/NAME.tar.xz beside this file, such as 8171c3a-killed
"""

import json
import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.operations.repairs import wait_repaired
from lab.posix.posix_acls import ACCESS, DEFAULT
from lab.posix.posix_calls import Opened, expect, read, write
from lab.released import released_upkeep
from lab.released.kept import (CAPABILITY, PROJECT, PROJECT_SETTINGS, archive, check_variety, dump_as_kept, kept_cluster,
                               kept_dump, unpack)
from lab.released.released_dump import compare, digest, dump, extents, path_of
from lab.released.released_images import TOP, Found, with_holes_of_clones
from cluster import Failure, main_guard, run, wait_for

MORE = b"written after the upgrade"


def owners(cluster):
    """Of the servers' directories and all below them, and of the mount points while nothing is mounted."""
    places = [place for s in cluster.servers for place, _, _ in os.walk(s.directory)]
    return {place: (os.stat(place).st_uid, os.stat(place).st_gid) for place in places + list(map(cluster.mount, cluster.sites))}


def check_identities(cluster):
    """Those of the first releases had no number."""
    for server in cluster.servers:
        lines = read(f"{server.directory}/identity").decode().splitlines()
        expect(f"{server}'s identity", [line.split()[0] for line in lines[:2]], [server.kind, "identity"])


def serves(core):
    return "session.up" in core.log_tail(10000).rpartition("core.up:")[2]


def seek_again(cluster, found, tree, mount):
    """In a snapshot or clone, a block that waits for a resync may count as data. `mount` has cached no extents yet."""
    differing = [key for key in tree.keys() & found.keys()
                 if ("/.snapshots/" in key or "/clones/" in key) and found[key].get("extents") != tree[key].get("extents")]
    if differing:
        wait_repaired(cluster)
    for key in differing:
        with Opened(f"{mount}/{key}", os.O_RDONLY) as fd:
            early, found[key]["extents"] = found[key]["extents"], extents(fd)
        expect(f"data of {key!a} that was a hole before the resync",
               [e for e in found[key]["extents"] if not any(start <= e[0] and e[1] <= end for start, end in early)], [])


def write_on(tree, a, b):
    """Every file gets more data, and every directory a file; both get an attribute. Site b has to see old and new."""
    for key, entry in {e["ino"]: (key, e) for key, e in tree.items() if e["mode"][0] in "-d"}.values():
        here, there = (os.path.join(os.fsencode(mount), path_of(key)) for mount in (a, b))
        xattrs = {**entry["xattrs"], "user.new": digest(MORE)}
        os.setxattr(here, "user.new", MORE)
        if "entries" in entry:
            write(here + b"/new", MORE)
            expect(f"a new file in {key!a}", read(there + b"/new"), MORE)
            expect(f"names in {key!a}", sorted(os.listdir(there)), sorted([b"new", *(path_of(e[0]) for e in entry["entries"])]))
            expect(f"whether {key!a} passes an ACL on", ACCESS in os.listxattr(there + b"/new"), DEFAULT in xattrs)
        else:
            size = entry["size"]
            with Opened(here, os.O_RDWR) as fd:
                tail = os.pread(fd, 8192, max(0, size - 8192))
                os.pwrite(fd, MORE, size)
                os.fsync(fd)
            with Opened(there, os.O_RDONLY) as fd:
                expect(f"the end of {key!a}", os.pread(fd, 16384, max(0, size - 8192)), tail + MORE)
            xattrs.pop(CAPABILITY, None)     # a write takes it away
        expect(f"attributes of {key!a}", {name: digest(os.getxattr(there, name)) for name in os.listxattr(there)}, xattrs)


def check_running(cluster):
    if crashed := cluster.crashed():
        raise Failure("ended by themselves: " + "\n".join(crashed))


def finish(cluster, access, after):
    """The access server is restarted, since it may have cached the extents that a snapshot had during the resync."""
    wait_repaired(cluster)
    access.stop()
    access.start()
    cluster.wait_mounted()
    tree = dump(access.mount, visitors=())
    expect("whether the level rises", json.loads(cluster.distcloud("--json", "upgrade", "--finish"))["changed"], True)
    cluster.wait_healthy()
    check_running(cluster)
    cluster.kill_all()
    for server in cluster.servers:
        server.start()
    cluster.wait_mounted()
    compare("at the new level", dump(after, visitors=()), tree)


def remove_project(cluster):
    shown = json.loads(cluster.distcloud("--json", "project", "show", PROJECT))
    expect("the project's settings", [shown[key] for _, key, _ in PROJECT_SETTINGS], [value for *_, value in PROJECT_SETTINGS])
    cluster.distcloud("project", "remove", "--delete-files", PROJECT)


def remove_all(a, b):
    for entry in list(os.scandir(a)):
        (shutil.rmtree if entry.is_dir(follow_symlinks=False) else os.unlink)(entry.path)
    expect("what is left", os.listdir(b), [])


def test(cluster):
    unpack(cluster, archive(sys.argv[3]))
    tree = kept_dump(cluster)
    check_variety(tree)
    for server in cluster.of(site=cluster.sites[0]):
        run(["chown", "-R", "1234:5678", server.directory])
    before = owners(cluster)
    for server in cluster.servers:
        server.start()
    cluster.wait_mounted()
    first, second, third = (cluster.mount(site) for site in cluster.sites)
    wait_for("all core servers to take part in recoveries", lambda: all(map(serves, cluster.of("core"))))
    found = dump_as_kept(sys.argv[3], third)
    seek_again(cluster, found, tree, first)
    upkeep = f"./{released_upkeep.TOP}" in tree and released_upkeep.Continued(cluster)
    compare("after the upgrade", found, tree if upkeep else with_holes_of_clones(tree, found, third))
    check_identities(cluster)
    images = f"./{TOP}" in tree and Found(cluster, tree)
    if images:
        images.as_left(killed=sys.argv[3].endswith("killed"))
        images.write_on()
    write_on({key: e for key, e in tree.items() if not key.startswith((f"./{TOP}/", f"./{released_upkeep.TOP}/"))},
             first, second)
    if upkeep:
        upkeep.as_left()
    cluster.wait_healthy()
    finish(cluster, cluster.of("access")[2], second)
    if images:
        images.write_on()
    if upkeep:
        upkeep.after_finish()
    if f"./{PROJECT}" in tree:
        remove_project(cluster)
    remove_all(third, first)
    check_running(cluster)
    cluster.kill_all()
    after = owners(cluster)
    expect("directories with another owner", {p: after[p] for p in before if after.get(p, before[p]) != before[p]}, {})


if __name__ == "__main__":
    sys.exit(main_guard(test, kept_cluster(sys.argv[1], sys.argv[2])))
