#!/usr/bin/env python3
"""The trash with real servers. What comes back is compared with a whole copy.

usage: trash.py BINDIR DIRECTORY [PART...]

PART:  daily      (the default) rm -r of a guest with snapshots; rm of a running guest's disk; purge; the time runs out;
                  a restore without the disk, which a quota has taken or which has another name
       lacks      whatever else a restored tree can lack; fallocate and a rollback beside a large trash
       mistakes   rsync --delete, mv over a disk, into a project and into a group; paths that are deleted twice, made
                  again or made by a stranger; an opened directory; a shell in the deleted directory; bad input
       container  a deleted directory that a host has seen whose server lacks a capability
       space      a writer and deleter beside a neighbour; the oldest goes first; a quota; a removed project; a drain
       elsewhere  a short disk takes only the trash that lies in its site
       catalog    the trash gives way before the catalog is full
       warning    deleted images of guests on the mount and on NBD, beside a temporary file, with the trash off
       lost       rescue and restore of the catalog, from a copy in which a file was in the trash
"""

import itertools
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import Rescue, make_targets
from lab.faults.restoring import bring_back, start_core
from lab.monitoring.watching import host, request, serve_http
from lab.nbd import nbd_lab
from lab.operations.draining import state
from lab.operations.troubles import grow_catalog
from lab.snapshots.images import MIB, PAGE, Image, command, names, read, same, snapshot
from cluster import Cluster, Failure, main_guard, run, wait_for
from drill import lost_votes
from drill.guard import expect, step

OWNER, NOBODY = 107, 65534


def mount(cluster, site=0):
    return cluster.mount(cluster.sites[site])


def trash(cluster, *words, well=0, says="", **kw):
    done = subprocess.run(cluster.distcloud_argv("trash", *map(str, words)), stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=120, **kw)
    if done.returncode != well or says not in done.stdout + done.stderr:
        raise Failure(f"trash {words} should end with {well} and say {says!r}; it ends with {done.returncode}:\n"
                      f"{done.stdout}{done.stderr}")
    return done.stdout


def entries(cluster, path="/"):
    return json.loads(trash(cluster, "list", "--json", path))["entries"]


def kept(cluster, path, n):
    """Waits until so many are there, and nobody has them open."""
    return wait_for(f"{n} entries of {path} to be kept",
                    lambda: [found] if len(found := entries(cluster, path)) == n and not any(e["open"] for e in found) else None,
                    60, 0.2)[0]


def checks(cluster, code):
    return [check for check in cluster.status()["checks"] if check["code"] == code]


def tree(top):
    """All that a user can see of it."""
    found = {}
    for place, _, files in os.walk(top):
        for path in [place] + [f"{place}/{name}" for name in files]:
            s = os.lstat(path)
            content = os.readlink(path) if os.path.islink(path) else None if path == place else read(path)
            xattrs = {} if os.path.islink(path) else {name: os.getxattr(path, name) for name in os.listxattr(path)}
            found[path[len(top):]] = (s.st_ino, s.st_mode, s.st_uid, s.st_gid, s.st_nlink, content, xattrs)
    return found


def is_back(top, before):
    now = tree(top)
    expect(f"{top} is as it was, but for {[p for p in {*now, *before} if now.get(p) != before.get(p)]}", now == before)


def guest(cluster, path):
    """A disk with two snapshots, beside small things."""
    disk = Image(cluster, f"{path}/disk.raw", 2 * MIB)
    top = os.path.dirname(disk.at())
    os.chown(disk.at(), OWNER, OWNER)
    os.chmod(disk.at(), 0o640)
    os.chmod(top, 0o750)
    for name in ("mon", "tue"):
        disk.take(name)
        disk.scribble(3)
    with open(f"{top}/guest.xml", "w") as f:
        f.write(path)
    os.symlink("disk.raw", f"{top}/boot")
    os.setxattr(top, "user.note", b"mail")
    return disk, top


def commit(io, disk, page):
    io.do(f"write -P {page + 1} {page * PAGE} {PAGE}")
    io.do("flush")
    disk.bytes[page * PAGE:(page + 1) * PAGE] = bytes([page + 1]) * PAGE


# --- daily ---

def missing(cluster, *words, well=1):
    found = json.loads(trash(cluster, "restore", "--json", *words, well=well))["missing"]
    return {entry["path"]: entry["why"] for entry in found}


def without_disk(cluster):
    cluster.distcloud("project", "create", "small", "--quota", "8M")
    os.makedirs(top := mount(cluster) + "/small/mail/disks")
    write(f"{top}/disk0.raw", 4 * MIB)
    shutil.rmtree(top := os.path.dirname(top))
    kept(cluster, "/small", 3)
    cluster.distcloud("project", "set", "small", "--quota", "4M")
    wait_for("the disk to be given up", lambda: "gone: /small/mail" in trash(cluster, "list", top), 30, 0.2)
    trash(cluster, "restore", top, well=1, says="was given up at " + time.strftime("%Y-"))
    expect("a repeated restore says it again", list(missing(cluster, top).values()) == ["quota"])
    cluster.distcloud("project", "remove", "small", "--delete-files", "--yes")

    os.mkdir(top := mount(cluster) + "/web")
    write(f"{top}/disk.raw", MIB)
    run(["cp", "-al", top, top + ".before"])
    shutil.rmtree(top)
    trash(cluster, "restore", top, well=1, says="lives on as /web.before/disk.raw")
    os.link(f"{top}.before/disk.raw", f"{top}/disk.raw")
    sync_names(top)
    trash(cluster, "restore", top, says="nothing is left to restore")
    run(["rm", "-r", top, top + ".before"])
    step("a restore says that the disk was given up, or has another name")


def daily(cluster):
    running = Image(cluster, "/vm/mail/disk0.raw", MIB)
    io = nbd_lab.on_mount(running.at(1))
    commit(io, running, 0)
    os.unlink(running.at())
    commit(io, running, 1)
    trash(cluster, "restore", running.at(), says="restored /vm/mail/disk0.raw")
    commit(io, running, 2)
    io.quit()
    running.check(2)
    step("a running guest has its disk back, with the trash off")

    cluster.distcloud("policy", "set", "--trash", "7d")
    disk, top = guest(cluster, "/vm/old")
    disk.take("unwanted")
    with open(f"{top}/.snapshots/unwanted/disk.raw", "rb"):    # so that the catalog still has it, and its directory
        disk.delete("unwanted")
        trash(cluster, "restore", top, well=2, says="is not in the trash")
    before = tree(top)
    run(["rm", "-r", mount(cluster, 2) + "/vm/old"])
    expect("it is gone", not os.path.exists(top))
    listed = kept(cluster, "/", len(before))
    expect(f"all of it is listed: {listed}", sorted(e["path"] for e in listed) == sorted("/vm/old" + path for path in before))
    expect("status has its size", cluster.status()["trash"]["entries"] == len(before) and
           "trash:    9 entries" in cluster.distcloud("status", well=(0, 1)))
    trash(cluster, "restore", top)
    trash(cluster, "restore", top, says="nothing is left to restore")
    for site in range(3):
        is_back(mount(cluster, site) + "/vm/old", before)
    disk.roll_back("mon")
    disk.check(2)
    step("a guest is back with its snapshots, and is rolled back")

    shutil.rmtree(top)
    kept(cluster, "/", len(before))
    trash(cluster, "purge", disk.at(), well=1, says="add --yes")
    trash(cluster, "purge", disk.at(), "--yes", says="1 entry is purged")
    trash(cluster, "restore", disk.at(), well=2, says="is not in the trash")
    cluster.distcloud("policy", "set", "--trash", "1d")
    for shorter in ("off", "7m"):
        done = subprocess.run(cluster.distcloud_argv("policy", "set", "--trash", shorter), stdin=subprocess.DEVNULL,
                              capture_output=True, text=True)
        expect(f"{shorter} asks first: {done}", done.returncode == 1 and "deletes 8 entries" in done.stdout and
               cluster.status()["trash"]["keep_s"] == 86400)
    trash(cluster, "restore", disk.of("mon"), says="is gone for good; distcloud clone")
    disk.clone("mon", "/vm/new/disk.raw").check()
    run(["rm", "-r", top, mount(cluster) + "/vm/new"])
    without_disk(cluster)
    cluster.distcloud("policy", "set", "--trash", "1s", "--yes")
    wait_for("the rest to go", lambda: cluster.status()["files"]["total"] == 1 and not entries(cluster), 60, 0.2)


# --- mistakes ---

def rsyncs(cluster):
    disk, top = guest(cluster, "/rsync")
    os.utime(disk.at(), (0, 0))     # within one second rsync would take it for equal to its snapshot
    before = tree(top)
    subprocess.run(["rsync", "-a", "--delete", ".snapshots/mon/", "./"], cwd=top, capture_output=True)
    expect("rsync has deleted its own source", not os.path.exists(disk.of("mon")))
    os.chmod(top, 0o750)
    trash(cluster, "restore", top)
    is_back(top, before)

    with tempfile.TemporaryDirectory(dir=cluster.root) as copy:
        with open(f"{copy}/disk.raw", "wb") as f:
            f.write(b"older")
        run(["rsync", "-r", "--delete", f"{copy}/", top])
    trash(cluster, "restore", top, well=1, says="/rsync/disk.raw is not restored: that name is taken")
    expect("nothing is overwritten", read(disk.at()) == b"older")
    os.rename(disk.at(), mount(cluster) + "/older")
    trash(cluster, "restore", top)
    is_back(top, before)

    os.rename(disk.of("mon"), disk.at())
    trash(cluster, "restore", disk.at(), well=2, says="that name is taken")
    os.rename(disk.at(), disk.of("mon"))
    trash(cluster, "restore", disk.at())
    is_back(top, before)
    disk.roll_back("tue")
    disk.check(1)


def moves(cluster):
    cluster.distcloud("project", "create", "geo")
    os.mkdir(mount(cluster) + "/local")
    cluster.distcloud("durability", "set", mount(cluster) + "/local", "local", "--yes")
    for to in ("geo", "local"):
        disk, top = guest(cluster, f"/to-{to}")
        command(cluster, "snapshot", "create", top, "--every", "hour", "--keep", 3)
        taken, io = names(cluster, top), nbd_lab.on_mount(disk.at(1))
        commit(io, disk, 0)
        run(["mv", top, f"{mount(cluster)}/{to}/"])
        commit(io, disk, 1)
        trash(cluster, "restore", top)
        for place, _, files in os.walk(f"{mount(cluster)}/local{disk.path[:-len('/disk.raw')]}"):
            for name in files:      # into a group mv renames the files, and copies only the directories
                os.rename(f"{place}/{name}", f"{place}/{name}".replace("/local/", "/"))
        commit(io, disk, 2)
        io.quit()
        disk.check(2)
        expect("its snapshots and its schedule are back",
               names(cluster, top) == taken and len(snapshot(cluster, "list", top)["schedules"]) == 1)


def reused(cluster):
    top, made = mount(cluster) + "/100", []
    for name in ("first", "second"):
        os.mkdir(top)
        for file in (name, "both"):
            with open(f"{top}/{file}", "w") as f:
                f.write(name)
        made.append(tree(top))
        shutil.rmtree(top)
    for says in ("3 entries of other deletions stay", "nothing is left"):
        trash(cluster, "restore", top, says=says)
        is_back(top, made[1])
    os.rename(top, top + ".second")
    trash(cluster, "restore", top, "--id", made[0][""][0])
    is_back(top, made[0])


def new_guest(cluster):
    _, top = guest(cluster, "/101")
    before = tree(top)
    shutil.rmtree(top)
    os.mkdir(top)
    os.chmod(top, 0o750)
    open(f"{top}/disk.raw", "w").close()
    kept(cluster, "/101", len(before))
    trash(cluster, "restore", top, well=2, says="number is used again")
    expect("it has got nothing of the old one", os.listdir(top) == ["disk.raw"])
    trash(cluster, "restore", top, "--id", before[""][0], well=1, says="restored /101/guest.xml")


def opened(cluster):
    _, top = guest(cluster, "/opened/vm")
    before = tree(top)
    os.chown(top, OWNER, OWNER)
    os.chmod(os.path.dirname(top), 0o700)
    os.unlink(f"{top}/guest.xml")
    os.rename(top, moved := mount(cluster) + "/public")
    trash(cluster, "restore", moved, well=2, says="users might reach it who could not")
    expect("it stays away", not os.path.exists(f"{moved}/guest.xml"))
    os.chown(moved, 0, 0)
    os.chmod(moved, 0o700)
    trash(cluster, "restore", moved)
    os.chmod(moved, 0o750)
    is_back(moved, before)


def siblings(cluster):
    """Their names do not lie in the order of their inodes, and fill more than one answer."""
    top, paths = mount(cluster) + "/many", []
    for n in range(600):
        os.makedirs(f"{top}/{n}")
        open(f"{top}/{n}/f", "w").close()
        os.unlink(f"{top}/{n}/f")
    for n in reversed(range(600)):
        paths.append(f"/many/{n}x/f" if n % 40 == 0 else f"/many/{n}/f")
        if n % 40 == 0:
            os.rename(f"{top}/{n}", f"{top}/{n}x")
    expect("all have their paths", [e["path"] for e in kept(cluster, "/many", 600)] == sorted(paths))
    expect("a path means only itself", [e["path"] for e in entries(cluster, "/many/1")] == ["/many/1/f"])


def sync_names(*directories):
    """A site that has a directory for itself tells the catalog of its changes later."""
    run(["sync", *directories])


def made_again(cluster):
    disk, top = guest(cluster, "/again")
    shutil.rmtree(f"{top}/.snapshots")
    disk.take("wed")
    trash(cluster, "restore", f"{top}/.snapshots", says="/again/.snapshots exists again")
    disk.check(1)

    shutil.rmtree(top)
    os.mkdir(mount(cluster) + "/open")
    os.symlink("open", top)
    sync_names(mount(cluster))
    trash(cluster, "restore", disk.at(), well=2, says="that name is taken")
    os.rename(top, top + ".link")
    os.mkdir(top)
    for uid, mode in ((NOBODY, 0o750), (0, 0o755)):
        os.chown(top, uid, 0)
        os.chmod(top, mode)
        sync_names(mount(cluster), top)
        trash(cluster, "restore", disk.at(), well=2, says="another owner, group, mode or ACL")
    expect("the stranger has got nothing", not os.listdir(top) and not os.listdir(mount(cluster) + "/open"))
    os.chmod(top, 0o750)
    sync_names(top)
    trash(cluster, "restore", disk.at())
    expect("only what was asked for is back", os.listdir(top) == ["disk.raw"])
    same(disk.at(2), disk.bytes)


def from_inside(cluster):
    _, top = guest(cluster, "/inside")
    before = tree(top)
    restore = " ".join(cluster.distcloud_argv("trash", "restore", "."))
    run(["bash", "-ec", f'cd {top}; rm -r {top}; {restore}; ls {top}; cd {top}; touch new; rm new'])
    is_back(top, before)
    shutil.rmtree(mount(cluster, 1) + "/inside")
    kept(cluster, "/inside", len(before) + 1)


def bad_input(cluster):
    name = os.fsencode(mount(cluster)) + b"/\x1b[31m\xff\n"
    open(name, "w").close()
    os.unlink(name)
    wait_for("it to be listed as text", lambda: "[31m" in trash(cluster, "list"))
    expect("no byte of it reaches the terminal", "\x1b" not in trash(cluster, "list"))
    trash(cluster, "restore", os.fsdecode(name))
    expect("it is back", os.path.exists(name))
    trash(cluster, "purge", "", "--yes", well=64, says="PATH is empty")
    trash(cluster, "purge", "/inside/..", "--yes", well=2, says="has . or ..")
    trash(cluster, "purge", "--id", "7", "--yes", well=64, says="needs the PATH")
    trash(cluster, "restore", "/inside", "--id", "x", well=64, says="--id is a number")
    trash(cluster, "restore", "/inside", "--id", "7", well=2, says="no entry 7")
    os.symlink(mount(cluster), link := f"{cluster.root}/link")
    trash(cluster, "restore", f"{link}/inside", well=2, says=f"you may mean {mount(cluster)}/inside")
    trash(cluster, "list", well=2, says="only root", user=NOBODY)


def mistakes(cluster):
    cluster.distcloud("policy", "set", "--trash", "7d")
    for part in (rsyncs, moves, reused, new_guest, opened, siblings, made_again, from_inside, bad_input):
        part(cluster)
        step(part.__name__)
    trash(cluster, "purge", "--yes")
    expect("a purge leaves nothing", not entries(cluster))


# --- lacks ---

def make_files(top, *paths, content="x"):
    for path in paths:
        os.makedirs(os.path.dirname(f"{top}/{path}"), exist_ok=True)
        with open(f"{top}/{path}", "w") as f:
            f.write(content)


def purged(cluster):
    make_files(top := mount(cluster) + "/purged", "stays", "a/b/c/deep", "a/b/stays", "tree/1", "tree/sub/2")
    shutil.rmtree(top)
    kept(cluster, top, 11)
    for path in ("a/b/c/deep", "tree"):
        trash(cluster, "purge", "--yes", f"{top}/{path}")
    trash(cluster, "restore", f"{top}/tree/sub/2", well=2, says="/purged/tree, deleted with 3 entries")
    expect("what lies elsewhere is not missing", not missing(cluster, f"{top}/a/b/stays", well=0))
    expect("both are named", missing(cluster, top) == {"/purged/a/b/c/deep": "purged", "/purged/tree": "purged"})
    os.rename(top, top + ".moved")
    sync_names(mount(cluster))
    expect("they follow their directory", "/purged.moved/tree" in missing(cluster, top + ".moved"))


def versions(cluster):
    top = mount(cluster) + "/versions"
    for n in range(3):
        make_files(top, "disk", content=str(n))
        sync_names(top)
        os.unlink(f"{top}/disk")
    newest, _, oldest = kept(cluster, top, 3)
    trash(cluster, "purge", "--yes", "--id", oldest["id"], f"{top}/disk")
    trash(cluster, "restore", top)
    os.unlink(f"{top}/disk")
    kept(cluster, top, 2)
    trash(cluster, "purge", "--yes", "--id", newest["id"], f"{top}/disk")
    trash(cluster, "restore", "--id", newest["id"], f"{top}/disk", well=2, says="was purged at")
    expect("an older one does not pass for the newest", missing(cluster, f"{top}/disk") == {"/versions/disk": "purged"})
    expect("it is back", read(f"{top}/disk") == b"1")


def counted(cluster):
    """They fill several answers."""
    make_files(top := mount(cluster) + "/counted", "stays", *(f"{d}/{n}" for d in range(10) for n in range(20)))
    write(f"{top}/0/disk.raw", MIB)
    run(["cp", "-al", top, top + ".copy"])
    for d in range(10):
        for n in range(20):
            os.unlink(f"{top}/{d}/{n}")
    shutil.rmtree(top)
    kept(cluster, top, 11)
    found = json.loads(trash(cluster, "restore", "--json", top, well=1))["missing"]
    expect("names and counts add up", sum(e["entries"] if e["why"] == "unlisted" else 1 for e in found) == 202)
    expect("the disk has its name", any(e.get("other_path") == "/counted.copy/0/disk.raw" for e in found))
    trash(cluster, "restore", top, well=1, says="more; --json lists")


def links(cluster):
    make_files(top := mount(cluster) + "/links", "a/first", "b/stays")
    os.link(f"{top}/a/first", f"{top}/b/last")
    for path in ("a", "b"):
        shutil.rmtree(f"{top}/{path}")
        sync_names(top)
    kept(cluster, top, 4)
    trash(cluster, "restore", f"{top}/a", well=1, says="lives on as /links/b/last in the trash")
    trash(cluster, "purge", "--yes", f"{top}/b/last")
    trash(cluster, "restore", f"{top}/a", well=1, says="gone for good under its other name")


def holds_room(cluster):
    cluster.distcloud("project", "create", "room", "--quota", "160M")
    disk = Image(cluster, "/room/db/disk.raw", 40 * MIB)
    disk.take("good")
    disk.write(0, 40 * MIB)
    disk.take("bad")
    write(old := mount(cluster) + "/room/old.iso", 44 * MIB)
    os.unlink(old)
    kept(cluster, "/room", 1)
    with open(mount(cluster) + "/room/new", "wb") as f:
        os.posix_fallocate(f.fileno(), 0, 64 * MIB)
    done = subprocess.run(cluster.distcloud_argv("snapshot", "rollback", "--yes", os.path.dirname(disk.at()), "good"),
                          capture_output=True, text=True)
    expect(f"the rollback names the trash: {done}", done.returncode != 0 and "distcloud trash purge" in done.stderr)
    trash(cluster, "purge", "--yes", "/room")
    wait_for("the space", lambda: shutil.disk_usage(disk.at()).free > 64 * MIB, 30, 0.2)
    disk.roll_back("good")
    disk.check()


def expired(cluster):
    """An open file keeps its directory in the trash."""
    for time_kept, why in (("1s", "expired"), ("off", "trash-off")):
        cluster.distcloud("policy", "set", "--trash", "7d")
        make_files(top := f"{mount(cluster)}/{why}", "open", "sub/closed")
        with open(f"{top}/open"):
            shutil.rmtree(top)
            wait_for("the deletion", lambda: len(entries(cluster, top)) == 4, 30, 0.2)
            cluster.distcloud("policy", "set", "--trash", time_kept, "--yes")
            wait_for("the others to go", lambda: len(entries(cluster, top)) == 2, 30, 0.2)
            expect("they are named", missing(cluster, top) == {f"/{why}/sub": why})


def deleted_while_open(cluster):
    """Only its access server knows its size."""
    cluster.distcloud("policy", "set", "--trash", "7d")
    with open(path := f"{mount(cluster)}/growing", "wb", buffering=0) as f:
        f.write(os.urandom(MIB))
        os.fsync(f.fileno())
        os.unlink(path)
        (entry,) = wait_for("the deletion", lambda: entries(cluster, "/growing"), 30, 0.2)
        expect(f"it has its size: {entry}", entry["size"] == MIB and entry["bytes"] >= MIB)
    expect("and keeps it", kept(cluster, "/growing", 1)[0]["size"] == MIB)


def lacks(cluster):
    cluster.distcloud("policy", "set", "--trash", "7d")
    for part in (purged, versions, counted, links, holds_room, expired, deleted_while_open):
        part(cluster)
        step(part.__name__)


# --- space ---

def write(path, size):
    with open(path, "wb") as f:
        for _ in range(size // MIB):
            f.write(b"\xa5" * MIB)
        os.fsync(f.fileno())


def free_share(cluster):
    return min(s["free"] / s["total"] for s in cluster.status()["servers"] if s["kind"] == "core" and s["total"])


def neighbour(cluster):
    found = os.statvfs(mount(cluster))
    twentieth, errors, written, done = found.f_blocks * found.f_frsize // 20, [], [], threading.Event()

    def go_on():
        try:
            with open(mount(cluster, 1) + "/neighbour", "wb", buffering=0) as f:
                while not done.wait(0.05):
                    written.append(f.write(bytes([1]) * 16 * PAGE))
                    os.fsync(f.fileno())
        except OSError as e:
            errors.append(e)

    other, least, began = threading.Thread(target=go_on), 1, time.monotonic()
    other.start()
    try:
        for n in range(40):
            write(f"{mount(cluster)}/churn{n:02}", twentieth)
            os.unlink(f"{mount(cluster)}/churn{n:02}")
            least = min(least, free_share(cluster))
            time.sleep(max(0, began + n + 1 - time.monotonic()))
    finally:
        done.set()
        other.join()
    step(f"40 files of {twentieth // MIB} MiB in {time.monotonic() - began:.0f} s; at least {100 * least:.1f} % were free")
    expect(f"the neighbour has written without an error: {errors}", written and not errors)
    wait_for("15 % to be free", lambda: free_share(cluster) >= 0.15, 60, 0.2)
    left = [e["path"] for e in entries(cluster)]
    expect(f"the newest are left: {left}", len(left) >= 8 and left == [f"/churn{n:02}" for n in range(40 - len(left), 40)])
    expect("status says so", checks(cluster, "trash-gives-way"))
    wait_for("the metrics to have it", lambda: "distcloud_trash_entries " + str(len(entries(cluster))) in
             request(host(wait_for("a leader", cluster.leader)), "/metrics")[1], 30, 0.5)
    trash(cluster, "purge", "--yes")
    wait_for("the space to be back", lambda: free_share(cluster) > 0.5, 120, 0.2)


def quota(cluster):
    cluster.distcloud("project", "create", "geo", "--quota", "40M")
    write(mount(cluster) + "/elsewhere", MIB)
    os.unlink(mount(cluster) + "/elsewhere")
    for n in range(4):
        write(f"{mount(cluster)}/geo/{n}", 8 * MIB)
        os.unlink(f"{mount(cluster)}/geo/{n}")
        kept(cluster, "/geo", n + 1)
    write(f"{mount(cluster)}/geo/new", 4 * MIB)
    expect("the oldest has gone", [e["path"] for e in kept(cluster, "/geo", 3)] == ["/geo/1", "/geo/2", "/geo/3"])
    expect("status says so", [c["culprit"] for c in checks(cluster, "trash-over-quota")] == ["geo"])
    cluster.distcloud("project", "remove", "geo", "--delete-files", "--yes")
    wait_for("the project's trash to go with it", lambda: cluster.status()["trash"]["entries"] == 1, 60, 0.2)


def drain(cluster):
    disk, top = guest(cluster, "/drained")
    before = tree(top)
    shutil.rmtree(top)
    kept(cluster, "/drained", len(before))
    for site in cluster.sites:
        core = cluster.of("core", site)[0]
        cluster.distcloud("server", "drain", str(core.id))
        wait_for("the drain to end", lambda: state(cluster, core) == "drained", 180, 0.2)
        core.stop()
    trash(cluster, "restore", top)
    is_back(mount(cluster, 2) + "/drained", before)
    disk.check(1)


def space(cluster):
    cluster.distcloud("policy", "set", "--trash", "7d")
    for part in (neighbour, quota, drain):
        part(cluster)
        step(part.__name__)


def elsewhere(cluster):
    """One site gets short by live data."""
    cluster.distcloud("policy", "set", "--trash", "7d")
    cluster.distcloud("project", "create", "far", "--sites", ",".join(cluster.sites[:2]))
    cluster.distcloud("project", "create", "near", "--sites", cluster.sites[2])
    _, top = guest(cluster, "/far/vm")
    for n in range(2100):       # more than the leader looks at in one turn
        os.symlink("x", f"{top}/{n}")
    before = tree(top)
    shutil.rmtree(top)
    kept(cluster, "/far", len(before))
    write(mount(cluster) + "/near/old", MIB)
    os.unlink(mount(cluster) + "/near/old")
    kept(cluster, "/near", 1)
    for n in itertools.takewhile(lambda _: free_share(cluster) >= 0.14, range(200)):
        write(f"{mount(cluster, 2)}/near/{n}", (8 if n < 24 else 1) * MIB)
        time.sleep(0 if n < 23 else 0.5)
    wait_for("the trash in that site to go", lambda: not entries(cluster, "/near"), 60, 0.2)
    trash(cluster, "restore", top)
    is_back(top, before)


def catalog(cluster):
    """Each file takes 1 MiB of a catalog of 256."""
    cluster.distcloud("policy", "set", "--trash", "7d")
    began = time.monotonic()
    for n in range(320):
        expect(f"the catalog has space for file {n}", grow_catalog(path := f"{mount(cluster)}/{n:03}"))
        os.unlink(path)
        time.sleep(max(0, began + n / 10 - time.monotonic()))
    expect("status says so", "catalog" in str(checks(cluster, "trash-gives-way")))
    left = [e["path"] for e in entries(cluster)]
    step(f"{len(left)} are left")
    expect(f"they are the newest: {left}", left == [f"/{n:03}" for n in range(320 - len(left), 320)])


# --- the others ---

def warning(cluster):
    mounted, exported = Image(cluster, "/vm/a/disk", MIB), Image(cluster, "/vm/b/disk.raw", MIB)
    guests = {mounted: nbd_lab.on_mount(mounted.at(1)), exported: nbd_lab.QemuIo(nbd_lab.export(cluster.of("access")[2], exported.path[1:]))}
    with tempfile.NamedTemporaryFile(dir=mount(cluster), delete=False) as temporary:
        os.unlink(temporary.name)
        for disk, io in guests.items():
            commit(io, disk, 0)
        run(["rm", "-r", mount(cluster) + "/vm"])
        found = wait_for("two warnings", lambda: len(c := checks(cluster, "deleted-in-use")) >= 2 and c, 150, 1)
        expect(f"they name the images: {found}", sorted(c["culprit"] for c in found) == [mounted.path, exported.path])
    trash(cluster, "purge", "/vm", "--yes", well=1, says="/vm/a/disk is still open")
    for disk, io in guests.items():
        commit(io, disk, 1)
        trash(cluster, "restore", disk.path)
        commit(io, disk, 2)
    expect("the warnings have ended", not checks(cluster, "deleted-in-use"))
    for disk, io in guests.items():
        io.quit()
        disk.check()


def lost(cluster):
    make_targets(cluster)
    cluster.distcloud("policy", "set", "--trash", "7d")
    (disk, top), (other, other_top), image = guest(cluster, "/back"), guest(cluster, "/kept"), f"{cluster.root}/catalog.img"
    inodes = {os.stat(other.at()).st_ino: other.bytes, **{os.stat(other.of(name)).st_ino: data for name, data in other.taken.items()}}
    run(["rm", "-r", top, other_top])
    kept(cluster, "/", 18)
    lost_votes.at(cluster.of("hint")[0], "catalog", "save", image)
    trash(cluster, "restore", top)
    disk.write(0, 3 * PAGE)
    with open(disk.at(), "r+b") as f:
        os.fsync(f.fileno())
    for server in cluster.of("access") + cluster.of("core"):
        server.kill()
    lost_votes.destroy(cluster.of("hint"))

    rescue = Rescue(cluster, cluster.of("core"), "--image", image, "--snapshots")
    for ino, data in inodes.items():
        path = rescue.lines[ino][0][1]
        expect(f"{path} is in lost+found", path.startswith("lost+found/"))
        same(f"{rescue.to}/{path}", data)

    for core in cluster.of("core"):
        start_core(core)
    lost_votes.at(cluster.of("hint")[0], "catalog", "restore", "--confirm", image)
    found = [line.path for line in bring_back(cluster) if "trash" in line.findings]
    expect(f"the report has both guests: {found}", sorted(path.split("-")[-1] for path in found) == ["back", "kept"])
    for one in (disk, other):
        one.path = next(path for path in found if path.endswith(one.path.split("/")[1])) + "/disk.raw"
        one.check(1)


def container(cluster):
    step("a host that may not open files by their numbers has seen a directory, which another one deletes")
    access = cluster.of("access", cluster.sites[1])[0]
    access.stop()
    popen = access.popen
    access.popen = lambda argv, **kw: popen(["setpriv", "--bounding-set", "-dac_read_search", *argv], **kw)
    access.start()
    wait_for("its mount", lambda: os.path.ismount(mount(cluster, 1)))
    cluster.distcloud("policy", "set", "--trash", "7d")
    os.makedirs(f"{mount(cluster)}/seen/below")
    os.stat(f"{mount(cluster, 1)}/seen/below")
    shutil.rmtree(f"{mount(cluster)}/seen")
    kept(cluster, "/seen", 2)


PARTS = {part.__name__: part for part in (daily, mistakes, container, lacks, space, elsewhere, catalog, warning, lost)}
WANTED = sys.argv[3:] or ["daily"]


def test(cluster):
    serve_http(cluster)
    nbd_lab.turn_on(cluster)
    cluster.start()
    cluster.wait_healthy()
    for name in WANTED:
        PARTS[name](cluster)


if __name__ == "__main__":
    if set(WANTED) - PARTS.keys():
        raise Failure(f"the parts are {', '.join(PARTS)}")
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=2 if "space" in WANTED else 1,
                                      hints=(1, 0, 0) if "lost" in WANTED else (),
                                      options={"hint": {"recover_after": "1s", "catalog": "256MiB"},
                                               "core": {"capacity": "256MiB", "journal": "8MiB"}})))
