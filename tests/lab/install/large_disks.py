#!/usr/bin/env python3
"""Disks of 22 TiB. A server that joins at level 28 is told its limit, and check names the unused space until
disk grow. A later one uses all of it. check also warns of two replicas on one disk, and of too little memory.

usage: large_disks.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.administering import CONFIG, NO
from lab.install.bootstrapped import three
from lab.install.cities import expect, tokens_in
from lab.released.upgrading import NEW_LEVEL
from cluster import wait_for

CUT = "is on a file system of 22.0 TiB, but its core server stores at most 16.0 TiB so far, which leaves 6.0 TiB unused"
SILENT, TWO, MEMORY = "does not say how much", "one disk can hold two replicas", "of memory is too little"
CAPACITIES = "[server core]\\ncapacity = 10TiB\\n[server core2]\\ncapacity = 10TiB\\n"


def check_says(host, *words):
    said = host.soon_says("distcloud check", *words)
    expect(not [w for w in (CUT, SILENT, TWO) if w in said and w not in words], f"more than {words}:\n{said}")


def test(cities):
    first, second, third = hosts = three(cities)
    for host in hosts:      # ext4 cannot hold a sparse file of that size
        host.run("mkdir -p /mnt/ram /srv/large; mount -t tmpfs ram /mnt/ram; truncate -s 22T /mnt/ram/disk; "
                 "mkfs.xfs -qK -l size=64m /mnt/ram/disk; mount -o loop /mnt/ram/disk /srv/large")
    programs = os.path.dirname(first.run("command -v distcloud-core"))
    first.run(f"cp -a {programs} /run/new")
    first.unpack(os.path.join(cities.bindir, "28-level"), ".", programs)
    tokens = tokens_in(first.run("distcloud bootstrap --data /srv/large/a"))
    check_says(first, CUT, "distcloud disk grow core;")
    first.says("distcloud disk add --yes /srv/large/b", f"warning: /srv/large/b {CUT}")
    check_says(first, TWO)
    second.says(f"distcloud join {tokens[0]} --data /srv/large/a", f"warning: /srv/large/a {CUT}")
    check_says(second, CUT)

    first.run(f"cp -a --remove-destination /run/new/distcloud-* {programs}")
    for name in ("hint", "core", "core2", "access"):
        first.stop(name)
        first.run(f"distcloud-{name.rstrip('2')} --config {CONFIG} --name {name} </dev/null >>/var/log/distcloud/{name}.log 2>&1 & "
                  f"echo $! >/run/distcloud/{name}.pid")
    first.soon_says("distcloud upgrade --finish", f"level {NEW_LEVEL}")
    first.healthy(7)
    check_says(second, CUT)
    for rotational in (1, 0):
        said = second.run("unshare -m sh -ec 'mount -t tmpfs sys /sys; q=/sys/dev/block/$(mountpoint -d /srv/large)/queue; "
                          f"mkdir -p $q; echo {rotational} >$q/rotational; distcloud disk grow core'", NO)
        expect("of memory instead of 5.0 GiB" in said and ("instead of 65.0 GiB" in said) == bool(rotational), said)
    second.run("distcloud disk grow --yes core")
    check_says(second)
    expect("22.0 TiB" not in third.run(f"distcloud join {tokens[1]} --data /srv/large/a"), "a new server is told of a limit")
    check_says(third)
    wait_for("the warning to end", lambda: TWO not in first.run("distcloud check"))
    third.stop("core")
    check_says(third, SILENT)

    first.run(f"printf '{CAPACITIES}' >>{CONFIG}")
    for gib, warns in ((6, True), (7, False)):
        said = first.run(f"echo 'MemTotal: {gib << 20} kB' >/run/meminfo; "
                         "unshare -m sh -c 'mount --bind /run/meminfo /proc/meminfo && distcloud check'")
        expect((MEMORY in said and "give this machine 7.0 GiB" in said) == warns, f"with {gib} GiB:\n{said}")


if __name__ == "__main__":
    sys.exit(world.main(test))
