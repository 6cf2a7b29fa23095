#!/usr/bin/env python3
"""The cluster's schedules of snapshots, with real servers. A machine is a mount namespace with one site's mount, in
which the command of distcloud-schedules.service runs.

usage: schedules.py BINDIR DIRECTORY [PART...]

PART:  guests     (the default) --each on three machines at once; mv; a guest that fails; a disk that is left out or deleted
       clocks     wrong clocks of one machine, of the leader and of all servers; a schedule that nobody runs
       owners     users and a project's member, their links and attributes; handing over; single files; more schedules than a page has
       together   three machines take and prune at once, again and again
       silent     a guest whose host stands still stops no other's snapshot
"""

import datetime
import glob
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.operations.tenants import becomes_member
from lab.snapshots.images import MIB, Image, command, is_not_yet, read, refused, same, snapshot
from cluster import Cluster, Failure, main_guard, mounts, run, wait_for
from drill.guard import expect, step

NOBODY = 65534
SERVICE = re.search(r"(?m)^ExecStart=\S+ (.*)$", read(f"{folders.SOURCE}/cli/systemd/distcloud-schedules.service.in").decode())[1].split()
FAKETIME = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
SKIPPED = 77
# No test may see the hour change. So the servers' clocks begin at ten past noon, or else it waits for the next hour.
while not FAKETIME and time.time() % 3600 > 3600 - 90:
    time.sleep(1)
NOW = datetime.datetime(2031, 3, 5, 12, 10, tzinfo=datetime.timezone.utc) if FAKETIME else datetime.datetime.now(datetime.timezone.utc)
START = NOW.timestamp() - time.time()
TODAY, THIS_WEEK = f"daily-{NOW:%F}", f"weekly-from-{NOW - datetime.timedelta(days=NOW.weekday()):%F}"


def clock(hours):
    if not FAKETIME:
        return dict(os.environ)
    return {**os.environ, "LD_PRELOAD": f"{FAKETIME[0]} libc.so.6", "FAKETIME": f"{START + hours * 3600:+.0f}",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1"}


def set_clock(server, hours):
    """From its next start on."""
    server.popen = lambda argv, **kw: subprocess.Popen(argv, start_new_session=True, env=clock(hours), **kw)


def jump(cluster, hours):
    cluster.stop()
    for server in cluster.servers:
        set_clock(server, hours)
    cluster.start()
    cluster.wait_healthy()


def mount(cluster, site=0):
    return cluster.mount(cluster.sites[site])


def start_on(cluster, site, words, hours=0):
    others = shlex.join(place for place, _ in mounts() if place != mount(cluster, site))
    faked = [f"{key}={value}" for key, value in clock(hours).items() if os.environ.get(key) != value]
    return subprocess.Popen(["unshare", "--mount", "sh", "-c", f'umount -l -c {others} && exec env "$@"', "sh", *faked,
                             f"{cluster.bindir}/distcloud", "--config", "/nowhere", "--json", *words],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def timers(cluster, sites=(0,), well=0, says="", hours=0):
    """The turns of the timers of these machines, which fire at once."""
    turns = []

    def have_run():
        runs = [(p, *p.communicate(timeout=600)) for p in [start_on(cluster, site, SERVICE, hours) for site in sites]]
        for _, out, _ in runs:
            turns.extend(json.loads(out))
        code, said = max(p.returncode for p, _, _ in runs), "".join(err for _, _, err in runs)
        if code == well and says in said:
            return True
        if code == 2 and is_not_yet(said):
            return False
        raise Failure(f"the timers should end with {well} and say {says!r}; they end with {code}:\n{said}")
    wait_for("the servers to be ready for the timers", have_run, 120, 0.5)
    return turns


def schedule(cluster, path, every, keep, *more, **kw):
    """There is no systemd here."""
    command(cluster, "snapshot", "schedule", path, "--every", every, "--keep", keep, *more, well=1, says="let cron call", **kw)


def taken(directory):
    return sorted(os.listdir(f"{directory}/.snapshots")) if os.path.isdir(f"{directory}/.snapshots") else []


def age(directory, old, new):
    os.rename(f"{directory}/.snapshots/{old}", f"{directory}/.snapshots/{new}")


def checks(cluster):
    return {c["code"]: c for c in cluster.status()["checks"] if c["code"].startswith("schedule")}


def warns(cluster, code, culprit, words=""):
    found = wait_for(f"status to say {code}", lambda: checks(cluster).get(code), 60, 0.2)
    expect(f"{found} names {culprit} and {words}", found["culprit"] == culprit and words in found["text"])


def is_quiet(cluster):
    wait_for("no warning of a schedule", lambda: not checks(cluster), 60, 0.2)


def listed(cluster, site=0):
    out, err = start_on(cluster, site, ["snapshot", "schedules"]).communicate(timeout=600)
    expect(f"the list has no error: {err}", not err)
    return [(s["path"].removeprefix(mount(cluster, site)), s["every"], s["keep"], s["each"], s["cluster"]) for s in json.loads(out)]


# --- guests ---

def next_day(cluster, top, day, **kw):
    """Today's snapshots become those of that day, and the schedule runs."""
    for path in glob.glob(f"{top}/*/.snapshots/{TODAY}"):
        age(os.path.dirname(os.path.dirname(path)), TODAY, f"daily-2020-02-{day:02}")
    schedule(cluster, top, "day", 2, "--each")
    return timers(cluster, **kw)


def guests(cluster):
    top, disks = f"{mount(cluster)}/vm", [Image(cluster, f"/vm/{n}/disk", MIB, 4096) for n in range(4)]
    second = Image(cluster, "/vm/0/second", MIB, 4096)
    os.mkdir(f"{top}/empty")
    cluster.distcloud("policy", "set", "--trash", "1d")
    schedule(cluster, top, "day", 2, "--each")
    schedule(cluster, f"{top}/1", "week", 1)
    timers(cluster, (0, 1, 2))
    expect("each guest has one snapshot", [taken(f"{top}/{n}") for n in (0, 1, 2, 3, "empty")] ==
           [[TODAY], [TODAY, THIS_WEEK], [TODAY], [TODAY], []])
    expect("a later timer finds nothing to do", timers(cluster, (1,)) == [])
    expect("a guest's list has both", [(s["every"], s["each"]) for s in snapshot(cluster, "list", f"{top}/1")["schedules"]] ==
           [("week", False), ("day", True)])
    for verb, code in (("unschedule", 0), ("run", 1)):
        command(cluster, "snapshot", verb, f"{top}/0", well=code, says=f"for each guest in {top} covers it every day")
    for day in (1, 2):
        next_day(cluster, top, day, sites=(0, 1, 2))
    snapshot(cluster, "run", top)       # two that prune at once may leave it to each other
    expect("two are kept", all(taken(f"{top}/{n}") == ["daily-2020-02-02", TODAY] for n in (0, 2, 3)))
    for disk in disks:
        same(disk.of(TODAY, 1), disk.bytes)
    is_quiet(cluster)

    step("mv, a new guest, and one that fails")
    os.rename(top, top := f"{mount(cluster)}/moved")
    Image(cluster, "/moved/new/disk", MIB, 4096)
    os.rename(f"{top}/2/disk", f"{top}/2/disk.rollback")
    next_day(cluster, top, 3, sites=(2,), well=2, says="amid a rollback")
    expect("the others have theirs", [TODAY in taken(f"{top}/{n}") for n in (0, 1, 2, 3, "new")] == [True, True, False, True, True])
    warns(cluster, "schedule-failed", "/moved", "2/disk.rollback")
    expect("one command lists all", listed(cluster, 1) == [("/moved", "day", 2, True, True), ("/moved/1", "week", 1, False, True)])
    os.rename(f"{top}/2/disk.rollback", f"{top}/2/disk")
    expect("the next timer tries again", [t["path"] for t in timers(cluster) if t["taken"]] == [f"{top}/2"])
    is_quiet(cluster)

    step("disks that are left out")
    os.makedirs(f"{top}/3/more")
    for name, what in (("3/more/disk", "3/more gets no snapshots"), ("stray", "stray gets no snapshots")):
        Image(cluster, f"/moved/{name}", MIB, 0)
        refused(cluster, what, "run", top, well=1)
        warns(cluster, "schedule-incomplete", "/moved", what)
        os.unlink(f"{top}/{name}")

    step("a disk that is deleted")
    os.unlink(f"{top}/0/second")
    next_day(cluster, top, 4)
    next_day(cluster, top, 5, well=1, says="daily-2020-02-04 is the last snapshot of")
    warns(cluster, "schedule-holding", "/moved", "0/second")
    expect("only its own is left of that day", os.listdir(f"{top}/0/.snapshots/daily-2020-02-04") == ["second"])
    same(f"{top}/0/.snapshots/daily-2020-02-04/second", second.bytes)
    snapshot(cluster, "delete", f"{top}/0", "daily-2020-02-04", "--yes")
    snapshot(cluster, "run", top)
    is_quiet(cluster)
    # The list also has what is not kept, until the kernel has let go of it.
    wait_for("the trash to have the disks, and nothing that was pruned", lambda: ["/moved/0/second", "/moved/3/more/disk", "/moved/stray"] == sorted(
        e["path"] for e in json.loads(cluster.distcloud("trash", "list", "--json"))["entries"] if "left_s" in e), 60, 0.3)
    snapshot(cluster, "unschedule", top)
    shutil.rmtree(f"{top}/1")
    expect("none is left", listed(cluster) == [] and timers(cluster) == [])


# --- clocks ---

def hourly(*hours):
    return [f"hourly-2031-03-05-{hour}" for hour in hours]


def clocks(cluster):
    vm = os.path.dirname(Image(cluster, "/clocks/disk", MIB, 4096).at())
    schedule(cluster, vm, "hour", 2)
    schedule(cluster, vm, "week", 1)
    timers(cluster, hours=9, says="this machine's clock is 5")
    expect("the cluster's clock names them", taken(vm) == [*hourly(12), THIS_WEEK])

    step("the leader's clock is wrong")
    cluster.stop()
    for server in cluster.servers:
        set_clock(server, 1 + 100 * (server.kind == "hint"))
    cluster.start()
    cluster.wait_healthy()
    timers(cluster, hours=1)
    expect("most clocks decide", taken(vm) == [*hourly(12, 13), THIS_WEEK])
    expect("the others are named", any(c["code"] == "clock-skew" for c in cluster.status()["checks"]))
    is_quiet(cluster)

    step("all clocks jump ahead, and return")
    jump(cluster, 365 * 24)
    warns(cluster, "schedule-unattended", "/clocks", "8759 h")
    timers(cluster, hours=365 * 24)
    future = ["hourly-2032-03-04-12", "weekly-from-2032-03-01"]
    expect(f"nothing is deleted: {taken(vm)}", taken(vm) == sorted([*hourly(12, 13), THIS_WEEK, *future]))
    jump(cluster, 2)
    warns(cluster, "schedule-clock", "/clocks", "its last turn is dated in the future")
    timers(cluster, hours=2, well=1)
    warns(cluster, "schedule-clock", "/clocks", future[0])
    expect(f"it goes on: {taken(vm)}", taken(vm) == sorted([*hourly(12, 13, 14), THIS_WEEK, *future]))
    for name in future:
        snapshot(cluster, "delete", vm, name, "--yes")
    snapshot(cluster, "run", vm)
    expect(f"two are kept again: {taken(vm)}", taken(vm) == [*hourly(13, 14), THIS_WEEK])
    is_quiet(cluster)

    step("nobody runs it")
    snapshot(cluster, "unschedule", vm, "--every", "hour")
    jump(cluster, 4)
    warns(cluster, "schedule-unattended", "/clocks")      # although its period is a week
    shutil.rmtree(vm)
    jump(cluster, 0)


# --- owners ---

def as_user(*argv, well=True):
    done = subprocess.run(argv, user=NOBODY, cwd="/", capture_output=True, text=True)
    expect(f"{argv} ends with {done.returncode}: {done.stderr}", (done.returncode == 0) == well)


def users(cluster):
    top, private = f"{mount(cluster)}/users", os.path.dirname(Image(cluster, "/private/disk", MIB, 0).at())
    own = os.path.dirname(Image(cluster, "/users/own/disk", MIB, 0).at())
    for path in (top, own, f"{own}/disk"):
        os.chown(path, NOBODY, NOBODY)
    user = {"user": NOBODY, "cwd": "/", "env": clock(0)}
    schedule(cluster, own, "day", 3, **user)
    expect("the cluster does not run a user's schedule", timers(cluster) == [] and taken(own) == [])
    warns(cluster, "schedules-local", "/users/own")
    expect("that is a notice", checks(cluster)["schedules-local"]["severity"] == "notice")
    for words, code in ((("schedule", top, "--each", "--every", "day", "--keep", 1), 2), (("schedules", top), 2), (("run",), 64)):
        command(cluster, "snapshot", *words, well=code, says="only root", **user)
    for day in (1, 2):
        command(cluster, "snapshot", "run", own, **user)
        age(own, TODAY, f"daily-2020-02-0{day}")

    schedule(cluster, top, "day", 1, "--each")
    command(cluster, "snapshot", "unschedule", top, says="had no such schedule", **user)
    as_user("ln", "-s", private, f"{top}/link")
    as_user("sh", "-c", f"mkdir {top}/other && touch {top}/other/disk && ln -s {private} {top}/other/.snapshots")
    timers(cluster, well=2, says="link gets no snapshots")
    expect("no link is followed", os.listdir(private) == ["disk"])
    expect("what the user's schedule keeps stays", taken(own) == ["daily-2020-02-01", "daily-2020-02-02", TODAY])
    as_user("rm", "-r", f"{top}/link", f"{top}/other")

    step("handing over, and a link in the place of a directory")
    schedule(cluster, own, "day", 2)
    expect("it is the cluster's alone", listed(cluster) == [("/users", "day", 1, True, True), ("/users/own", "day", 2, False, True)])
    as_user("sh", "-c", f"mv {own} {top}/.renamed && ln -s {private} {own}")
    timers(cluster, well=1, says="own gets no snapshots")
    expect("it has followed", taken(f"{top}/.renamed") == ["daily-2020-02-02", TODAY] and os.listdir(private) == ["disk"])
    for name in os.listxattr(f"{top}/.renamed"):
        os.setxattr(private, name, os.getxattr(f"{top}/.renamed", name))
    shutil.rmtree(top)
    expect("copied attributes are no schedule", listed(cluster) == [] and timers(cluster) == [])
    is_quiet(cluster)


def many(cluster):
    top, n = f"{mount(cluster)}/many/{'long' * 60}", 60
    os.makedirs(top)
    for name in [f"{i:02}" for i in range(n)]:
        os.mkdir(f"{top}/{name}")
        for directory in (top, f"{top}/{name}"):
            open(f"{directory}/f{name}", "wb").close()
            schedule(cluster, f"{directory}/f{name}", "day", 1)
    expect("all pages are listed", len(set(listed(cluster))) == 2 * n)
    timers(cluster)
    expect("and run", len(glob.glob(f"{top}/**/.snapshots/{TODAY}/f*", recursive=True)) == 2 * n)
    expect("a directory lists its own", len(snapshot(cluster, "schedules", f"{top}/07")) == 1)
    shutil.rmtree(top)


def single_files(cluster):
    vm = os.path.dirname(Image(cluster, "/single/a", MIB, 0).at())
    Image(cluster, "/single/b", MIB, 0)
    for day in (1, 2, 3):
        if day > 1:
            age(vm, TODAY, f"daily-2020-02-0{day}")
        schedule(cluster, f"{vm}/a", "day", 1)
        schedule(cluster, f"{vm}/b", "day", 3)
        timers(cluster)
    found = [sorted(os.listdir(f"{vm}/.snapshots/{name}")) for name in taken(vm)]
    expect(f"each file keeps its own number: {found}", found == [["b"], ["b"], ["a", "b"]])

    bound = f"{cluster.root}/bound"
    open(bound, "wb").close()
    done = subprocess.run(["unshare", "--mount", "sh", "-c", 'mount --bind "$1" "$2" && shift 2 && exec "$@"', "sh", f"{vm}/a", bound,
                           f"{cluster.bindir}/distcloud", "--config", "/nowhere", *SERVICE], capture_output=True, text=True, env=clock(0))
    expect(f"the mount of a single disk is no failure: {done.stderr}", done.returncode == 0)
    shutil.rmtree(vm)


def member(cluster):
    cluster.distcloud("project", "create", "geo")
    Image(cluster, "/geo/vm/disk", MIB, 0)
    outside = os.path.dirname(Image(cluster, "/outside/disk", MIB, 0).at())
    top = becomes_member(cluster, cluster.sites[1])
    schedule(cluster, outside, "day", 1)
    schedule(cluster, top, "day", 1, "--each")
    expect("a member sees its own", listed(cluster, 1) == [("", "day", 1, True, True)])
    timers(cluster, (1,))
    expect("and runs only that", taken(f"{top}/vm") == [TODAY] and taken(outside) == [])
    snapshot(cluster, "unschedule", outside)
    os.symlink(outside, f"{top}/link")
    inode, now = os.stat(outside).st_ino, os.getxattr(top, "trusted.distcloud.schedule.each-day").split()[2].decode()
    os.setxattr(f"{top}/vm", "trusted.distcloud.schedule.hour", f"{inode} 1 {now} 0 ".encode())
    os.setxattr(f"{top}/vm", "trusted.distcloud.schedule.hour/../../outside/disk", f"{os.stat(f'{top}/vm').st_ino} 1 {now} 0 ".encode())
    schedule(cluster, top, "week", 1, "--each")
    timers(cluster, well=1, says="link gets no snapshots")
    expect("other machines run it too, and stay in the project", taken(f"{top}/vm") == [TODAY, THIS_WEEK] and taken(outside) == [])
    snapshot(cluster, "unschedule", top)


def owners(cluster):
    users(cluster)
    many(cluster)
    single_files(cluster)
    member(cluster)


# --- silent ---

def silent(cluster):
    top, disks = f"{mount(cluster)}/silent", [Image(cluster, f"/silent/{n}/disk", MIB, 4096) for n in range(3)]
    (host,) = cluster.of("access", cluster.sites[2])
    schedule(cluster, top, "day", 1, "--each")
    writer = subprocess.Popen([sys.executable, "-c", "import os, sys; fd = os.open(sys.argv[1], os.O_WRONLY); os.write(fd, b'x'); "
                               "print(flush=True); input(); os.write(fd, b'y'); os.fsync(fd)", disks[1].at(2)],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    writer.stdout.readline()
    host.signal(signal.SIGSTOP)
    try:
        def others_are_taken():
            start_on(cluster, 0, SERVICE).communicate(timeout=600)
            return taken(f"{top}/0") == taken(f"{top}/2") == [TODAY] and all(os.path.exists(disks[n].of(TODAY)) for n in (0, 2))
        wait_for("the other guests' snapshots", others_are_taken, 120)
        warns(cluster, "schedule-failed", "/silent", "1/disk")
    finally:
        host.signal(signal.SIGCONT)
    writer.communicate(b"\n", timeout=120)
    expect("its guest goes on", writer.returncode == 0)
    timers(cluster)
    expect("and gets its snapshot", read(disks[1].of(TODAY))[:2] == b"xy")
    shutil.rmtree(top)


# --- together ---

def together(cluster):
    top, disks = f"{mount(cluster)}/together", [Image(cluster, f"/together/{n}/{name}", MIB, 4096) for n in range(12) for name in "ab"]
    for day in range(1, 13):
        for disk in disks:
            disk.write(0, 4096)
        next_day(cluster, top, day, sites=(0, 1, 2))
        for disk in disks:
            same(disk.of(TODAY), disk.bytes)
        for n in range(12 if day > 1 else 0):
            found = taken(f"{top}/{n}")
            expect(f"guest {n} has {found}", found[-2:] == [f"daily-2020-02-{day:02}", TODAY] and len(found) <= 4)
            expect("the older one is whole", sorted(os.listdir(f"{top}/{n}/.snapshots/{found[-2]}")) == ["a", "b"])
    is_quiet(cluster)
    shutil.rmtree(top)


PARTS = {part.__name__: part for part in (guests, clocks, together, silent, owners)}
WANTED = sys.argv[3:] or ["guests"]


def test(cluster):
    run(["mount", "-t", "tmpfs", "-o", "mode=755", "run", "/run"])      # hides the machine's systemd
    for server in cluster.servers:
        set_clock(server, 0)
    cluster.start()
    cluster.wait_healthy()
    for name in WANTED:
        began = time.monotonic()
        PARTS[name](cluster)
        step(f"{name}: {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    if set(WANTED) - PARTS.keys():
        raise Failure(f"the parts are {', '.join(PARTS)}")
    if "clocks" in WANTED and not FAKETIME:
        print("not installed: libfaketime")
        sys.exit(SKIPPED)
    OPTIONS = {"hint": {"recover_after": "60min"}, "core": {"capacity": "256MiB", "journal": "8MiB"}}
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options=OPTIONS)))
