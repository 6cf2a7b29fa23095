#!/usr/bin/env python3
"""Disks of 22 TiB: bootstrap, join, disk add and check say that a core server stores less. check offers a second server
on such a disk only with three machines, warns of one before that, and warns of too little memory.

usage: large_disks.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.bootstrapped import three
from lab.install.cities import expect, tokens_in
from cluster import wait_for

CUT = "is on a file system of 22.0 TiB, but a core server stores at most 16.0 TiB"
OFFER, TWO, MEMORY = "can use the rest of that disk", "one disk can hold two replicas", "of memory is far too little"
CAPACITIES = "[server core]\\ncapacity = 10TiB\\n[server core2]\\ncapacity = 10TiB\\n"


def check_says(host, *words):
    said = host.soon_says("distcloud check", *words)
    expect(not [w for w in (CUT, OFFER, TWO) if w in said and w not in words], f"more than {words}:\n{said}")


def test(cities):
    first, second, third = hosts = three(cities)
    for host in hosts:      # ext4 cannot hold a sparse file of that size
        host.run("mkdir -p /mnt/ram /srv/large; mount -t tmpfs ram /mnt/ram; truncate -s 22T /mnt/ram/disk; "
                 "mkfs.xfs -qK -l size=64m /mnt/ram/disk; mount -o loop /mnt/ram/disk /srv/large")
    tokens = tokens_in(first.says("distcloud bootstrap --data /srv/large/a", f"warning: /srv/large/a {CUT}"))
    check_says(first, CUT)
    first.says("distcloud disk add --yes /srv/large/b", f"warning: /srv/large/b {CUT}")
    check_says(first, TWO)
    second.says(f"distcloud join {tokens[0]} --data /srv/large/a", f"warning: /srv/large/a {CUT}")
    check_says(second, CUT)
    expect(CUT not in third.run(f"distcloud join {tokens[1]}"), "a small disk is called too large")
    check_says(second, CUT, OFFER)
    wait_for("the warning to end", lambda: TWO not in first.run("distcloud check"))
    first.run(f"printf '{CAPACITIES}' >>/etc/distcloud/distcloud.conf")
    check_says(first)

    for gib, warns in ((19, True), (21, False)):
        said = first.run(f"echo 'MemTotal: {gib << 20} kB' >/run/meminfo; "
                         "unshare -m sh -c 'mount --bind /run/meminfo /proc/meminfo && distcloud check'")
        expect((MEMORY in said and "give this machine 80.0 GiB" in said) == warns, f"with {gib} GiB:\n{said}")


if __name__ == "__main__":
    sys.exit(world.main(test))
