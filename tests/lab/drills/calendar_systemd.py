#!/usr/bin/env python3
"""Timers, drills and NBD under real systemd, in three containers with the package.

usage: [PACKAGE=FILE] calendar_systemd.py BINDIR DIRECTORY [PART...]      exit status 77: no systemd-nspawn or no debootstrap

Without PACKAGE it runs common/package/build.

PART, all by default:
  page       docs/how-to/schedule-drills.md
  timer      the timer of a drill fires; that of a machine without the schedule ends itself
  dies       the machine that runs a drill is killed amid its fault, also while the target's service hangs
  real       a real fault appears amid a drill
  nbd        an NBD client outlives a reload and a restart of the installed unit
  snapshots  the timer of a schedule of snapshots fires, which takes up to 12 minutes
  backups    the timer of backups fires, and ends with its last job
  leave      leave and the removal of the package end all timers
"""

import os
import shutil
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.drills.calendar_runs import LONG, PATIENT, Drill, drill_warnings, reports, undisturbed, warns
from lab.install import cities as world
from lab.install.bootstrapped import SKIPPED
from lab.install.cities import Writer, expect
from lab.install.containers import Container, Systems, nothing_is_left
from lab.install.page_reader import IMAGES, Reader
from cluster import run, wait_for

PARTS = ("page", "timer", "dies", "real", "nbd", "snapshots", "backups", "leave")


def timers(host):
    return host.run("systemctl list-units --plain --no-legend --state=active 'distcloud-drill.timer' 'distcloud-snapshot@*.timer' | cut -d' ' -f1; "
                    "ls /etc/systemd/system/timers.target.wants | grep distcloud || true").split()


def states(host):
    """Of the processes of its core and hint server: T is paused, and - is none."""
    return "".join(host.run(f"ps -o state= -p $(systemctl show -P MainPID distcloud@{name}) 2>/dev/null", (0, 1)).strip() or "-"
                   for name in ("core", "hint"))


def all_run(host):
    return not set(states(host)) & set("T-Z")


def schedule_soon(host, options):
    host.soon_says(f"distcloud drill schedule --at $(date -d '+75 sec' +%H:%M) {options}", "drills run every day at")


def page(reader, first, _second, _third):
    reader.follow("1.", "2.", "3.")
    expect(set(timers(first)) == {"distcloud-drill.timer"}, f"the timers are {timers(first)}")
    first.says("systemctl show -P TimersCalendar distcloud-drill.timer", "Sun *-*-* 03:00:00")
    reader.follow("To end")
    reader.page.check_all_taken()
    first.run("distcloud drill unschedule")
    expect(not timers(first), "the timer stays")


def timer(reader, first, second, third):
    before, writer = len(reports(first)), Writer(second, "w")
    schedule_soon(third, "")
    schedule_soon(first, f"--site kanazawa --length 10s {PATIENT}")
    wait_for("the timer to pause a site", lambda: states(second) == "TT", 180, 0.3)
    (report,) = wait_for("its report", lambda: reports(third)[before:], 180, 1)
    print(report, flush=True)
    expect(report["result"] == "passed" and report["scheduled"] and report["host"] == "st1", "it has not passed")
    wait_for("the other machine's timer to end", lambda: not timers(third), 120, 1)
    expect(len(reports(first)) == before + 1 and not drill_warnings(first), "the other timer has run a drill")
    writer.finish(third)
    first.run("distcloud drill unschedule")


def dies(reader, first, second, third):
    def amid(options, broken):
        first.healthy(9)
        drill = Drill(first, options)
        wait_for(f"the fault of {options}", lambda: states(second) == broken, 60, 0.1)
        return drill, time.monotonic()

    def power_cut(drill, since, what):
        first.end()
        drill.process.communicate()
        wait_for("the target to undo its fault", lambda: all_run(second), 90, 0.1)
        seconds = time.monotonic() - since
        print(f"{what}: undone {seconds:.1f} s after it began", flush=True)
        second.run(f"echo x | dd of={IMAGES}/meanwhile conv=fsync status=none")
        warns(third, "drill-failed", "the command that ran it on st1 has ended")
        first.boot()
        first.healthy(9)
        reader.compare(first)
        return seconds

    power_cut(*amid(f"--site kanazawa {LONG}", "TT"), "a pause of 120 s, and the runner's machine dies")
    drill, since = amid(f"--site kanazawa --fault kill --length 20s {PATIENT}", "--")
    second.run("systemctl kill --signal=STOP distcloud-fault; systemctl is-enabled distcloud@core distcloud@hint")
    seconds = power_cut(drill, since, "a kill of 20 s, and the target's service hangs too")
    expect(15 < seconds < 35, f"a kill of 20 s was undone after {seconds:.0f} s")


def real(reader, first, second, third):
    def strike(drill):
        if drill.is_down(third, 21, 28):
            third.run("systemctl kill --signal=KILL distcloud@core; systemctl stop distcloud@core")
            since = time.monotonic()
            wait_for("the target to undo its fault", lambda: all_run(second), 20, 0.1)
            print(f"undone {time.monotonic() - since:.1f} s after a real fault", flush=True)
    writer = Writer(first, "r")
    undisturbed(first, f"--site kanazawa --fault kill {LONG}", "aborted", "core server 31 on st3 is down", strike)
    expect(states(third).startswith("-"), "the drill has started a server that it had not stopped")
    warns(second, "drill-skipped", "aborted")
    third.run("systemctl start distcloud@core")
    first.healthy(9)
    writer.finish(third)


def nbd(_reader, _first, second, third):
    def served_by():
        return second.run("pgrep -x distcloud-acces", (0, 1))

    def writes(n):
        client.stdin.write(f"write -f -P {n} {n}M 1M\n")
        client.stdin.flush()
        line = next((line for line in client.stdout if "wrote" in line or "fail" in line), "")
        expect("wrote 1048576/1048576" in line, f"write {n} by NBD: {line}")

    second.says("systemctl show -P NoNewPrivileges -P MemoryDenyWriteExecute distcloud@access", "yes\nyes")
    second.run("printf '[server access]\\nnbd = yes\\n' >>/etc/distcloud/distcloud.conf; systemctl reload distcloud@access; "
               f"truncate -s 4M {IMAGES}/nbd.raw")
    export = second.json(f"nbd uri {IMAGES}/nbd.raw")
    options = f"driver=nbd,server.type=unix,server.path={export['socket']},export={export['export']},reconnect-delay=120"
    with subprocess.Popen(second.argv(f"timeout 600 qemu-io --image-opts '{options}'"), stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as client:
        writes(1)
        for n, verb in ((2, "reload"), (3, "restart")):
            before = served_by()
            second.run(f"systemctl {verb} distcloud@access")
            wait_for("another process", lambda old=before: served_by() not in ("", old))
            writes(n)
    expect(client.returncode == 0, "qemu-io has failed")
    third.run(f"for n in 0 1 2 3; do head -c 1M /dev/zero | tr '\\0' \"\\\\$n\"; done | cmp - {IMAGES}/nbd.raw")


def snapshots(_reader, first, second, third):
    wait_for("the timer to take a snapshot", lambda: "hourly-" in first.run("distcloud snapshot list /datastore/kept"), 720, 5)
    first.run("cmp /datastore/kept/disk /datastore/kept/.snapshots/$(ls /datastore/kept/.snapshots | head -1)/disk")
    wait_for("its service to say so", lambda: any("is taken" in host.run("journalctl -q -u distcloud-schedules")
                                                  for host in (first, second, third)), 60, 1)


def backups(_reader, first, second, _third):
    second.says("mkdir /srv/backup; distcloud backup schedule /datastore/kept --to /srv/backup --keep 2 --at $(date -d '+75 sec' +%H:%M)",
                "every night, by distcloud-backup.timer")
    wait_for("the timer's result", lambda: first.json("status")["guest_backups"]["list"][0]["state"] == "ok", 240, 1)
    second.run("distcloud backup restore /srv/backup kept --to /srv/back; cmp /srv/back/disk /datastore/kept/disk; "
               "distcloud backup unschedule --yes /datastore/kept; rm -r /srv/back /srv/backup; ! ls -d /etc/systemd/system/distcloud-backup*")
    expect("distcloud-backup.timer" not in timers(second), "the timer stays")


def leave(_reader, first, _second, third):
    for host in (first, third):
        host.run("distcloud snapshot schedule --every day --keep 2 /datastore/kept")
        host.soon_says("distcloud drill schedule", "drills run every Sun 03:00")
    third.says("distcloud leave --accept-less-safety", "the timer distcloud-drill.timer has ended", "has left")
    expect(not timers(third) and not third.run("ls /run | grep distcloud-fault || true"), "leave has left a timer or the socket")
    first.run("systemctl disable --now distcloud@access distcloud@core distcloud@hint; apt-get -y purge distcloud; "
              "rm -r /etc/distcloud /var/lib/distcloud /srv/distcloud /datastore /etc/systemd/system/distcloud@*; userdel distcloud")
    expect(not first.run("ls /run | grep distcloud-fault || true"), "the package has left the socket")
    expect(not timers(first), f"the package has left {timers(first)}")
    nothing_is_left(first)


def test(cities):
    parts = sys.argv[3:] or PARTS
    reader = Reader(cities, "schedule-drills")
    reader.install = lambda name, address: reader.hosts.setdefault(name, Container(cities, name, address, systems.system))
    try:
        hosts = reader.cluster()
        expect(not any(map(timers, hosts)), "a timer is on by default")
        for host in hosts:
            host.run("systemctl is-active distcloud-schedules.timer")
        hosts[2].run("mkdir /datastore/kept; head -c 1M /dev/urandom >/datastore/kept/disk")
        for part in parts:
            if part == "dies" or (part == "snapshots" and "dies" not in parts):     # early, since it takes long
                hosts[2].says("distcloud snapshot schedule --every hour --keep 2 /datastore/kept", "the timer is")
            globals()[part](reader, *hosts)
            print(f"{part}: ok", flush=True)
    except Exception:
        for host in reader.hosts.values():
            if host.init():
                print(host.run("journalctl -q -n 40 -u 'distcloud*'", range(256)), flush=True)
        raise
    for host in hosts:
        host.end()
        run(["umount", "--recursive", host.root, f"{host.base}/data"])


if __name__ == "__main__":
    missing = [name for name in ("systemd-nspawn", "debootstrap") if not shutil.which(name)]
    if missing:
        print(f"not installed: {', '.join(missing)}")
        sys.exit(SKIPPED)
    systems = Systems("qemu-utils")
    sys.exit(world.main(test, systems.prepare))
