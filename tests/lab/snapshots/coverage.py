#!/usr/bin/env python3
"""Which guests have a fresh backup, by status, image list and the metrics; and backup jobs.

usage: coverage.py BINDIR DIRECTORY [PART...]

PART:  count      guests without a job, new and replaced disks, copies, failed and incomplete runs; the default
       kills      runs that are killed, and runs that leave no note, as those of 0.4.0
       clocks     a job's machine with a wrong clock, and backups that have grown old
       damage     a backup that verify rejects counts no more
       jobs       backup jobs, and who sees a target
       member     the backup by a project's member. The second site stays one
       partition  no look fences a guest whose host is cut off
       large      a tree that one status cannot walk is counted in the background
"""

import json
import os
import shutil
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import Writer, cut_off, host, request, serve_http
from lab.operations.draining import state
from lab.operations.tenants import becomes_member
from lab.snapshots.backing_up import backup, killed, new_target
from lab.snapshots.images import MIB, PAGE, Image, command
from cluster import Cluster, Failure, main_guard, run, wait_for
from drill.guard import expect, step

NOTE, HOUR, USER = "user.distcloud.last-backup.", 3600, 1234


def on_mount(cluster, path, site=0):
    return cluster.mount(cluster.sites[site]) + path


def listed(cluster, *words):
    rows = json.loads(cluster.distcloud("--json", "image", "list", *words))["images"]
    return {row["path"]: row["backup"] for row in rows if "path" in row}


def has(cluster, what, fresh, count, lacking):
    """`lacking`: {path: state} of all files without a fresh backup. New names reach the catalog in the background."""
    def found():
        guests = cluster.status()["guests"]
        return guests["fresh"], guests["count"], {path: b["state"] for path, b in listed(cluster, "--no-backup").items()}
    try:
        wait_for(what, lambda: found() == (fresh, count, lacking), 20, 0.2)
    except Failure:
        raise Failure(f"{what}: {found()} should be {(fresh, count, lacking)}") from None


def notes(directory):
    return [name for name in os.listxattr(directory) if name.startswith(NOTE)]


def age(directory, seconds):
    """As if so much time had passed."""
    for name in notes(directory):
        note = json.loads(os.getxattr(directory, name))
        os.setxattr(directory, name, json.dumps({**note, "time_ms": note["time_ms"] - 1000 * seconds}).encode())


def forget(directory):
    for name in notes(directory):
        os.removexattr(directory, name)


def count(cluster):
    web, _, _ = (Image(cluster, path, MIB) for path in ("/vm/web/a.raw", "/vm/db/a.raw", "/images/shop.raw"))
    top, target, shop = on_mount(cluster, "/vm"), new_target(cluster, "count"), {"/images/shop.raw": "none"}
    night = ("run", top, "--each", "--to", target)
    has(cluster, "none has a backup", 0, 3, {**shop, "/vm/web/a.raw": "none", "/vm/db/a.raw": "none"})
    backup(cluster, *night)
    has(cluster, "no job covers the third", 2, 3, shop)
    os.mkdir(f"{top}/linked")
    os.symlink("/elsewhere/a.raw", f"{top}/linked/a.raw")
    has(cluster, "a disk that is a symbolic link", 2, 4, shop)
    shutil.rmtree(f"{top}/linked")
    has(cluster, "that guest is gone", 2, 3, shop)
    age(f"{top}/db", 6 * HOUR + 5)      # the cluster's clock has whole seconds, and ages are rounded down
    expect("status tells", "backups:  2 of 3 guests have a fresh backup, and the oldest last backup is 6 h old; 0 nightly jobs; see " in cluster.distcloud("status"))
    expect("image list tells", " 6h " in cluster.distcloud("image", "list", "/vm/db"))
    wanted = ("\ndistcloud_guests 3\n", "\ndistcloud_guests_backed_up 2\n", "\ndistcloud_guest_backup_oldest_seconds 216")
    wait_for("the metrics", lambda: all(line in request(host(cluster.of("hint")[1]), "/metrics")[1] for line in wanted), 30, 0.5)

    Image(cluster, "/vm/web/b.raw", PAGE)
    shutil.copy(f"{top}/db/a.raw", f"{top}/db/new")
    os.rename(f"{top}/db/new", f"{top}/db/a.raw")
    changed = {**shop, "/vm/web/b.raw": "none", "/vm/db/a.raw": "none"}
    has(cluster, "a new and a replaced disk", 0, 3, changed)
    backup(cluster, "run", top, "--each", "--to", f"{target}/absent", well=2)
    has(cluster, "a failed run", 0, 3, changed)
    backup(cluster, *night)
    os.rename(f"{top}/db/a.raw", f"{top}/db/renamed.raw")
    has(cluster, "the next night, and a new name", 2, 3, shop)

    run(["cp", "-a", f"{top}/db", f"{top}/copy"])
    expect("the copy has the note", notes(f"{top}/copy"))
    os.mkdir(f"{top}/clone")
    command(cluster, "clone", web.at(), f"{top}/clone/a.raw")
    backup(cluster, "restore", target, "db", "--to", f"{top}/back")
    shutil.rmtree(f"{top}/copy/.snapshots")
    has(cluster, "none has the backup of its origin", 2, 6,
        {**shop, "/vm/copy/renamed.raw": "none", "/vm/clone/a.raw": "none", "/vm/back/a.raw": "none"})
    for name in ("copy", "clone", "back"):
        shutil.rmtree(f"{top}/{name}")
    os.symlink("/elsewhere", f"{top}/db/link")
    backup(cluster, *night)
    has(cluster, "an incomplete backup", 1, 3, {**shop, "/vm/db/renamed.raw": "incomplete"})


def kills(cluster):
    Image(cluster, "/vm/web/a.raw", MIB)
    top, target, disk = on_mount(cluster, "/vm"), new_target(cluster, "kills"), "/vm/web/a.raw"

    def killed_run():
        """Before its manifest is in place, and after its snapshot."""
        before = set(os.listdir(f"{top}/web/.snapshots")) if os.path.exists(f"{top}/web/.snapshots") else set()
        time.sleep(1)
        wait_for("a run that is killed", lambda: killed(cluster, "renameat", 1, "run") and
                 any(os.listdir(f"{top}/web/.snapshots/{name}") for name in set(os.listdir(f"{top}/web/.snapshots")) - before), 60, 0.5)

    backup(cluster, "schedule", top, "--each", "--to", target, "--keep", 3, well=1)
    killed_run()
    has(cluster, "a first run that was killed", 0, 1, {disk: "unconfirmed"})
    backup(cluster, "run")
    age(f"{top}/web", 40 * HOUR)
    killed_run()
    has(cluster, "a killed run renews nothing", 0, 1, {disk: "old"})
    backup(cluster, "run")
    forget(f"{top}/web")
    has(cluster, "a job's run counts without a note", 1, 1, {})
    Image(cluster, "/vm/web/b.raw", PAGE)
    killed_run()
    has(cluster, "but not the killed one after it", 0, 1, {"/vm/web/b.raw": "none"})
    os.rename(target, f"{target}-away")
    backup(cluster, "run", well=2)
    has(cluster, "nor any after a failure", 0, 1, {disk: "unconfirmed", "/vm/web/b.raw": "none"})
    backup(cluster, "unschedule", "--yes", top)


def clocks(cluster):
    Image(cluster, "/vm/web/a.raw", MIB)
    guest = on_mount(cluster, "/vm/web")
    for n, ahead in enumerate(("-400d", "+400d")):
        backup(cluster, "run", guest, "--to", new_target(cluster, f"clock{n}"), ahead=ahead)
        has(cluster, f"a clock at {ahead}", 1, 1, {})
        expect("it has the true age", cluster.status()["guests"]["oldest_age_s"] < 120)
        age(guest, 37 * HOUR + 5)
        has(cluster, "it grows old", 0, 1, {"/vm/web/a.raw": "old"})
    expect("image list tells", " 37h:old " in cluster.distcloud("image", "list"))
    age(guest, -100 * HOUR)
    has(cluster, "a date in the future", 0, 1, {"/vm/web/a.raw": "undated"})
    os.setxattr(guest, NOTE + "0", b'{"files": [')
    for n in range(9):
        backup(cluster, "run", guest, "--to", new_target(cluster, f"many{n}"))
    has(cluster, "many targets", 1, 1, {})
    expect("their notes are bounded", len(notes(guest)) == 8)


def damage(cluster):
    def rot(run_name, file):
        with open(f"{target}/web/{run_name}/{file}", "r+b") as f:
            f.write(b"rot")
        backup(cluster, "verify", target, well=2)

    Image(cluster, "/vm/web/a.raw", MIB)
    top, target = on_mount(cluster, "/vm"), new_target(cluster, "damage")
    backup(cluster, "schedule", top, "--each", "--to", target, "--keep", 3, well=1)
    first = backup(cluster, "run")[0]["run"]
    then = listed(cluster)["/vm/web/a.raw"]["time_ms"]
    Image(cluster, "/vm/web/b.raw", PAGE)
    rot(backup(cluster, "run")[0]["run"], "b.raw.qcow2")
    has(cluster, "the run before counts", 0, 1, {"/vm/web/b.raw": "none"})
    expect("with its own time", listed(cluster)["/vm/web/a.raw"]["time_ms"] == then)
    forget(f"{top}/web")
    rot(first, "a.raw.qcow2")
    has(cluster, "none is sound, also without a note", 0, 1, {"/vm/web/a.raw": "none", "/vm/web/b.raw": "none"})
    backup(cluster, "run", "--full-every", "0s", well=1)
    has(cluster, "a new chain", 1, 1, {})
    backup(cluster, "unschedule", "--yes", top)


def jobs(cluster):
    def rows(**kw):
        return json.loads(run(cluster.distcloud_argv("--json", "backup", "jobs"), **kw))

    Image(cluster, "/vm/web/a.raw", MIB)
    top, target, file = on_mount(cluster, "/vm"), new_target(cluster, "secret-place"), f"{cluster.root}/backups.json"
    expect("there is none", rows() == [] and "no nightly jobs" in cluster.distcloud("backup", "jobs"))
    backup(cluster, "schedule", top, "--each", "--to", target, "--keep", 3, well=1)
    backup(cluster, "run")
    (row,) = rows()
    expect(f"root sees the target: {row}", (row["path"], row["result"]["state"], row["target"], row["keep"]) == ("/vm", "ok", target, 3))
    expect("also in the table", target in cluster.distcloud("backup", "jobs"))
    told = [rows(user=USER)]
    os.rename(file, f"{file}.away")     # as on another machine
    told += [rows()]
    expect(f"others see the job: {told}", all(one == [{key: row[key] for key in ("path", "machine", "result")}] for one in told))
    told += [cluster.distcloud("backup", "jobs"), cluster.status(), listed(cluster), [os.getxattr(f"{top}/web", n) for n in notes(f"{top}/web")]]
    expect(f"and nothing has its target: {told}", "secret-place" not in str(told))
    os.rename(f"{file}.away", file)
    for hint in cluster.of("hint"):
        hint.stop()
    said = cluster.distcloud("--timeout", "1s", "backup", "jobs", well=(2,))
    expect(f"root has it without a cluster: {said}", target in said and "unknown" in said and "only the jobs of this machine" in said)
    for hint in cluster.of("hint"):
        hint.start()
    cluster.wait_healthy()
    backup(cluster, "unschedule", "--yes", top)
    has(cluster, "its backups outlast the job", 1, 1, {})


def member(cluster):
    cluster.distcloud("project", "create", "geo")
    for path in ("/geo/g/a.raw", "/vm/web/a.raw"):
        Image(cluster, path, MIB)
    backup(cluster, "run", becomes_member(cluster, cluster.sites[1]), "--each", "--to", new_target(cluster, "member"))
    has(cluster, "administrators see its backup", 1, 2, {"/vm/web/a.raw": "none"})
    shutil.rmtree(on_mount(cluster, "/geo/g"))


def partition(cluster):
    disk, target, access = Image(cluster, "/vm/web/a.raw", MIB), new_target(cluster, "partition"), cluster.of("access")[0]
    name = backup(cluster, "run", on_mount(cluster, "/vm/web", 2), "--to", target)[0]["run"]
    os.unlink(f"{target}/web/{name}/a.raw.qcow2")

    def holder():
        return json.loads(cluster.distcloud("--json", "file", "show", disk.path))["holder"]
    (writer := Writer(1, disk.at(), 0.002)).start()
    if (hint := wait_for("a leader", cluster.leader)).site == access.site:     # or each question would wait for it
        hint.stop()
        wait_for("another leader", lambda: cluster.leader() not in (None, hint), 120, 0.2)
        hint.start()
        cluster.wait_healthy()
    wait_for("the writer to have the disk", lambda: holder() == access.id, 120)
    # The leader ends a lapsed session that may have a deleted file open, such as one of the part before.
    wait_for("deleted files to be gone", lambda: cluster.status()["files"]["orphans"] == 0, 120, 0.2)
    with cut_off(cluster, access.site):
        wait_for("its session to lapse", lambda: (leader := cluster.leader()) and leader.site != access.site and
                 state(cluster, access) != "up", 120, 0.2)
        expect(f"nothing has ended it: it is {(found := state(cluster, access))}", found == "lapsed")
        has(cluster, "it has its backup", 1, 1, {})
        cluster.distcloud("backup", "jobs")
        # This machine has the mounts of all sites, and verify takes the first.
        hide = ["unshare", "--mount", "sh", "-c", 'umount -l "$0" "$1" && shift && exec "$@"', on_mount(cluster, ""), on_mount(cluster, "", 1)]
        backup(cluster, "verify", target, well=2, before=hide)
        has(cluster, "until verify finds the damage", 0, 1, {disk.path: "none"})
        expect("the writer still has its session and the disk", (state(cluster, access), holder()) == ("lapsed", access.id))
    cluster.wait_healthy()
    expect("it has met no error", writer.stop())


def large(cluster):
    def counted(fresh, guests):
        wait_for(f"{fresh} of {guests}", lambda: [cluster.status().get("guests", {}).get(key) for key in ("fresh", "count")] == [fresh, guests], 120, 1)

    os.makedirs(notes_dir := on_mount(cluster, "/vm/.first/notes"))
    for n in range(12000):
        open(f"{notes_dir}/{n}.txt", "w").close()
    Image(cluster, "/vm/.first/hidden.raw", PAGE)
    Image(cluster, "/vm/web/a.raw", PAGE)
    counted(0, 1)
    os.rename(on_mount(cluster, "/vm/.first"), on_mount(cluster, "/vm/first"))
    Image(cluster, "/vm/last/a.raw", PAGE)
    backup(cluster, "run", on_mount(cluster, "/vm/last"), "--to", new_target(cluster, "large"))
    counted(1, 3)
    os.rename(on_mount(cluster, "/vm/first"), on_mount(cluster, "/vm/.first"))
    counted(1, 2)


PARTS = {part.__name__: part for part in (count, kills, clocks, damage, jobs, member, partition, large)}
WANTED = sys.argv[3:] or ["count"]


def test(cluster):
    serve_http(cluster)
    cluster.start()
    cluster.wait_healthy()
    for name in WANTED:
        PARTS[name](cluster)
        step(name)
        if name != WANTED[-1]:
            for top in ("/vm", "/images"):
                shutil.rmtree(on_mount(cluster, top), ignore_errors=True)


if __name__ == "__main__":
    if set(WANTED) - PARTS.keys():
        raise Failure(f"the parts are {', '.join(PARTS)}")
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={"core": {"capacity": "256MiB", "journal": "8MiB"}})))
