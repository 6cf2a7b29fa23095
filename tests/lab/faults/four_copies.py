#!/usr/bin/env python3
"""Two rooms change to four copies under guests, and then lose machines, disks and a room. Every synced byte is read.

usage: four_copies.py BINDIR DIRECTORY PART

PART:  short       without distance: a machine is away under --alone wait; a room dies, and then a disk of the other
       exposed     without distance: a room dies with a writer, and a disk of the other before the recovery; alerts and advice
       reboots     each machine in turn, under both policies: no flush takes a second, and no file is written alone
       wiped       a room dies, and both disks of the other are wiped in turn; with a project and local durability
       vote        a room dies, and then the machine with the other one's vote, which returns
       restore     that machine is lost for good, and the catalog is restored
       rescue      from the disks of one room, and from one of them
       refused     other numbers, too little space, and going back unconfirmed; what df shows
       third-site  it needs space and a confirmation; the way back to two sites
"""

import os
import re
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability import homes
from lab.faults.rescuing import Rescue, make_targets, wait_for_images
from lab.faults.restoring import append, says
from lab.faults.stretched import (GUEST_PAGES, OPTIONS, Load, add_spare, machine, name_machines, show, start_blank, two_rooms,
                                  wait_says, wait_second_failure_is_survived, wipe)
from lab.monitoring.alerting import firing
from lab.monitoring.watching import need, serve_http
from lab.operations.draining import state
from lab.posix.posix_calls import expect
from lab.snapshots.images import MIB, PAGE, in_snapshot, same
from cluster import Cluster, main_guard, run, wait_for
from drill import guard, lost_votes
from drill.guard import step

FLUSH_MAX = 1.0
SMALL_DISK = "128MiB"
BALLAST = 120 * MIB     # two small disks hold one copy of it, but one does not


def start_with_three(cluster):
    cluster.start()
    cluster.wait_healthy()
    load = Load(cluster)
    load.add_images("/old")
    for room in cluster.sites:
        load.start_guest(room, f"/{room}")
    return load


def start_with_four(cluster):
    load = start_with_three(cluster)
    load.switch_to_four()
    load.add_images("/new")
    step("all files have four copies")
    return load


def lose_first_room(cluster, load, unattended=False):
    """unattended: nobody restarts its guests, so their disks are recovered in the background."""
    load.kill(cluster.of(site=cluster.sites[0]))
    load.goes_on()
    if not unattended:
        load.compare_guests(cluster.mount(cluster.sites[1]))
    wait_second_failure_is_survived(cluster)
    step("the second room is alone, and has two current copies")


def flushes_reach_both_rooms(cluster, load):
    load.goes_on(GUEST_PAGES // 2)
    expect("the rooms that have written alone", list(cluster.status()["safety"].get("alone", ())), [])
    for path in load.writers:
        file = show(cluster, path)
        expect(f"the quorums of {path} within one room", [q for q in file["quorums"] if len({file["sites"][k] for k in q}) < 2], [])


def short(cluster):
    name_machines(cluster)
    load = start_with_three(cluster)
    load.switch_to_four()
    cluster.distcloud("policy", "set", "--alone", "wait")
    load.kill(machine(cluster, cluster.sites[0], 2))
    flushes_reach_both_rooms(cluster, load)
    cluster.distcloud("policy", "set", "--alone", "go-on")
    lose_first_room(cluster, load)
    wipe(cluster.of("core", cluster.sites[1])[1])
    load.goes_on()
    load.compare()


def fires_while_exposed(cluster, *wanted):
    wait_for(f"the alerts {wanted} while files are exposed",
             lambda: cluster.status()["files"].get("exposed") and {alert[:2] for alert in firing(cluster)} >= set(wanted), 60, 1)


def exposed(cluster):
    name_machines(cluster)
    serve_http(cluster)
    for hint in cluster.of("hint"):
        hint.options["recover_after"] = "600s"
    load, (first, second) = start_with_four(cluster), cluster.sites
    path, (left, lost), (writer,) = f"/{first}", cluster.of("core", second), cluster.of("access", first)
    load.kill([writer])
    wait_says(cluster, "recovers it", "why", path)
    load.kill([s for s in cluster.of(site=first) if s is not writer])
    fires_while_exposed(cluster, ("DistcloudDegraded", "no-second-site"))
    wipe(lost)
    fires_while_exposed(cluster, ("DistcloudDegraded", "no-second-site"), ("DistcloudSingleCopy", None))
    step("alerts fire while files are exposed")

    def advises_consent(condition):
        wait_says(cluster, f"core server {lost.id}: {condition}", "file", "recover", path)
        says(cluster.distcloud("file", "recover", path, well=(1,)), f"core server {left.id}: whole", "--accept-loss")

    advises_consent("out of reach")
    why = cluster.distcloud("why", path, well=(1,))
    guard.expect(f"why promises no recovery: {why}", "--accept-loss" in why and "recovers it" not in why)
    start_blank(lost)
    advises_consent("new disk")
    reader = subprocess.Popen(["cat", cluster.mount(second) + path], stdout=subprocess.DEVNULL)
    wait_says(cluster, "has been waiting for it", "why", path)
    says(cluster.distcloud("why", path, well=(1,)), "file recover")
    cluster.distcloud("file", "recover", "--accept-loss", path)
    wait_for("the file to be read", lambda: reader.poll() == 0, 60)
    load.stop_guests()


def reboots(cluster):
    load, pauses = start_with_four(cluster), cluster.pauses()
    for policy in ("go-on", "wait"):
        cluster.distcloud("policy", "set", "--alone", policy)
        for core in cluster.of("core"):
            servers, began = machine(cluster, core.site, core.number), time.monotonic()
            for s in servers:
                wait_says(cluster, "flushes still reach both sites" if s is core else "yes: ", "server", "ok-to-stop", str(s.id))
            for s in reversed(servers):
                s.stop()
            wait_for(f"{core} to be missed", lambda: state(cluster, core) != "up", 60, 0.3)
            for _ in range(2):
                flushes_reach_both_rooms(cluster, load)
            neighbour = next(s for s in cluster.of("core", core.site) if s is not core)
            says(cluster.distcloud("server", "ok-to-stop", str(neighbour.id), well=(1,)), "no: ")
            homes.start(servers)
            cluster.wait_healthy(60)
            longest = max(writer.longest_gap(began, pauses) for writer in load.running())
            step(f"--alone {policy}: {core.options['machine']} has rebooted, and the longest flush took {longest:.2f} s")
            guard.expect("no flush takes a second", longest < FLUSH_MAX)
    load.kill([s for room in cluster.sites for s in machine(cluster, room, 2)])
    flushes_reach_both_rooms(cluster, load)
    step("guests go on without one machine of each room")
    load.stop_guests()
    load.compare()


def start_local_guest(cluster, load, room):
    os.mkdir(f"{cluster.mount(room)}/local-{room}")
    writer = load.start_guest(room, f"/local-{room}/disk")
    group = homes.Group(cluster, f"/local-{room}", 1)
    group.wait_logs(room)
    return writer, group


def wiped(cluster):
    load, (first, second) = start_with_three(cluster), cluster.sites
    cluster.distcloud("project", "create", "geo", "--sites", f"{first},{second}")
    load.add_images("/geo")
    (doomed, group), _ = (start_local_guest(cluster, load, room) for room in cluster.sites)
    load.switch_to_four()
    load.add_images("/new")
    doomed.stop()
    time.sleep(2)       # a takeover may drop the commits of the group's lag
    load.kill(cluster.of(site=first))
    if group.show()["files"]:       # its log may have ended by now
        group.take_over()
    lose_first_room(cluster, load)
    for core in cluster.of("core", second):
        wipe(core)
        load.goes_on()
        wait_says(cluster, "No further disk may fail", "status")
        load.compare()
        step(f"all is read without {core}")
        load.start_guest(second, f"/without-{core.name}")
        start_blank(core)
        wait_second_failure_is_survived(cluster)
    homes.start(cluster.of(site=first))
    cluster.wait_healthy(90)
    step("the first room has caught up")
    load.kill(cluster.of("core", second))
    load.goes_on()
    load.compare()


def lose_majority(cluster, load):
    """Returns the servers of the second room's first machine, once the guests wait for it."""
    voter, (access,) = machine(cluster, cluster.sites[1], 1), cluster.of("access", cluster.sites[1])
    load.kill(voter)
    wait_for("the end of the session", lambda: lost_votes.at(access, "quorate", well=(0, 1)).startswith("no"), 60, 0.3)
    guard.expect("the guests wait", all(w.longest_gap(time.monotonic()) > FLUSH_MAX and not w.error for w in load.running()))
    return voter


def vote(cluster):
    load = start_with_four(cluster)
    lose_first_room(cluster, load, unattended=True)
    homes.start(lose_majority(cluster, load))
    load.goes_on()
    wait_second_failure_is_survived(cluster)
    wipe(cluster.of("core", cluster.sites[1])[1])
    load.goes_on()
    load.compare()


def restore(cluster):
    load, second = start_with_four(cluster), cluster.sites[1]
    lose_first_room(cluster, load)
    lose_majority(cluster, load)
    (witness,), (access,), (lost, left) = cluster.of("hint", "witness"), cluster.of("access", second), cluster.of("core", second)
    load.kill([witness, access])
    says(lost_votes.at(witness, "catalog", "restore", "--confirm", witness.directory, well=(2,)), "--accept-loss")
    print(lost_votes.at(witness, "catalog", "restore", "--confirm", "--accept-loss", witness.directory))
    witness.start()
    lost_votes.rejoin(access)
    cluster.wait_mounted(sites=[second])
    damaged = [line.path for line in lost_votes.lines_of(lost_votes.report_of(witness)) if "damaged" in line.findings]
    expect("the files that need a consent of their own", sorted(damaged),
           sorted(in_snapshot(image.path, "before") if image.taken else image.path for image in load.images))
    for path in damaged:
        cluster.distcloud("file", "recover", "--accept-loss", path)
    load.compare()
    load.start_guest(second, "/afterwards")
    lost_votes.at(witness, "catalog", "finish")
    wipe(lost)
    start_blank(lost)
    wait_second_failure_is_survived(cluster)
    wipe(left)
    load.goes_on()
    load.compare()


def rescue(cluster):
    make_targets(cluster)
    load = start_with_four(cluster)
    wait_for_images(cluster)
    inodes = [show(cluster, path)["ino"] for path in load.paths()]
    load.kill(cluster.servers)
    every = cluster.of("core")
    for cores in (every, *(cluster.of("core", room) for room in cluster.sites), *([core] for core in every)):
        rescued = Rescue(cluster, cores, "--snapshots")
        # The disks of one room cannot know whether the other has gone on alone.
        expect(f"the verdicts from {[s.id for s in cores]}", {rescued.verdict(ino) for ino in inodes},
               {"certain" if cores is every else "may be old"})
        if len(cores) > 1:      # a flush may have done without any one disk
            load.compare_guests(rescued.files)
        for image in load.images:
            same(rescued.files + image.path, image.bytes)
            for name, content in image.taken.items():
                same(in_snapshot(rescued.files + image.path, name), content)
    run(["umount", f"{cluster.root}-targets"])


def add_ballast(cluster):
    path = f"{cluster.mount(cluster.sites[0])}/ballast"
    append(path, os.urandom(BALLAST))
    cluster.wait_healthy()
    time.sleep(2)       # estimates rest on the space in the last heartbeats
    return path


def does_not_fit(cluster, site, *command):
    said = cluster.distcloud(*command, well=(2,))
    figures = re.search(rf"about ([\d.]+) MiB, and {site} can hold .* of only ([\d.]+) MiB", said)
    guard.expect(f"the refusal has the figures: {said}",
                 figures and float(figures[2]) < BALLAST / MIB and 0.9 < float(figures[1]) * MIB / BALLAST < 1.3)


def refused(cluster):
    def size():
        df = os.statvfs(cluster.mount(cluster.sites[0]))
        return df.f_blocks * df.f_frsize

    def stored():
        return sum(part.get("bytes", 0) for part in show(cluster, f"/{cluster.sites[0]}")["blocks"])

    for core in cluster.of("core", cluster.sites[1]):
        core.options["capacity"] = SMALL_DISK
    load = start_with_three(cluster)
    for number in ("0", "2", "5", "-4", "260", "four", ""):
        says(cluster.distcloud("policy", "set", "--copies", number, well=(64,)), "--copies")
    ballast = add_ballast(cluster)
    does_not_fit(cluster, cluster.sites[1], "policy", "set", "--copies", "4", "--compression", "on")
    says(cluster.distcloud("policy", "show"), "copies:   3", "compression: off")
    os.unlink(ballast)
    wait_says(cluster, "copies:   4", "policy", "set", "--copies", "4")
    load.switch_to_four()
    smallest = min(s["total"] for s in cluster.status()["servers"] if s["kind"] == "core")
    wait_for("df to show one small disk", lambda: 0.9 * smallest < size() <= smallest)
    wait_for("four whole copies", lambda: stored() == 4 * GUEST_PAGES * PAGE)

    says(cluster.distcloud("server", "drain", str(cluster.of("core")[0].id), well=(2,)), "three copies instead of four")
    says(cluster.distcloud("policy", "set", "--copies", "3", well=(2,)), "--accept-less-safety")
    says(cluster.distcloud("policy", "show"), "copies:   4")
    cluster.distcloud("policy", "set", "--copies", "3", "--accept-less-safety")
    wait_for("three copies", lambda: all(len(show(cluster, path)["sites"]) == 3 for path in load.paths()), 60, 0.3)
    wait_for("the fourth copy to be freed", lambda: stored() == 3 * GUEST_PAGES * PAGE, 120, 0.3)
    cluster.wait_healthy(60)
    load.stop_guests()
    load.compare()


def third_site(cluster):
    load, rooms = start_with_four(cluster), cluster.sites
    ballast, small = add_ballast(cluster), add_spare(cluster, "witness", capacity=SMALL_DISK)
    wait_says(cluster, "the core servers of witness get no data", "status")
    does_not_fit(cluster, "witness", "site", "restore", "--yes", "witness")
    os.unlink(ballast)
    large = add_spare(cluster, "witness")
    says(cluster.distcloud("site", "restore", "witness", well=(1, 2)), "ends the four copies")
    expect("the new disks", [state(cluster, core) for core in (small, large)], ["drained"] * 2)
    cluster.distcloud("site", "restore", "--yes", "witness")
    load.wait_placed([*rooms, "witness"])
    says(cluster.distcloud("policy", "show"), "four copies have no effect")
    step("all files are in three sites")
    cluster.distcloud("site", "remove", "--accept-less-safety", "witness")
    load.wait_placed(rooms * 2)
    step("all files have four copies again")

    large.signal(signal.SIGSTOP)        # so that the room dies before the third site has the files
    cluster.distcloud("site", "restore", "--yes", "witness")
    load.kill(cluster.of(site=rooms[0]))
    large.signal(signal.SIGCONT)
    load.goes_on()
    load.compare()
    homes.start(cluster.of(site=rooms[0]))
    load.wait_placed([*rooms, "witness"])
    load.kill(cluster.of("core", rooms[1]))
    load.compare()


NEARBY = {"short": short, "exposed": exposed}
PARTS = {"reboots": reboots, "wiped": wiped, "vote": vote, "restore": restore, "rescue": rescue, "refused": refused,
         "third-site": third_site}


def test(bindir, root):
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)    # on a terminal, commands would ask
    with two_rooms(bindir, root) as cluster:
        PARTS[sys.argv[3]](cluster)


if __name__ == "__main__":
    if sys.argv[3] == "exposed":
        need("promtool")
    if sys.argv[3] in NEARBY:       # with a witness, the first file would wait 10 s for a third site's disks
        sys.exit(main_guard(NEARBY[sys.argv[3]], Cluster(*sys.argv[1:3], sites=2, hints=(1, 2), options=OPTIONS)))
    sys.exit(guard.main(test))
