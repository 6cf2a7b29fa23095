#!/usr/bin/env python3
"""Machines are cloned: one with a disk, and a project's hypervisor. No command on a clone harms the original, whether
that runs or is off. The clone leaves, and joins as a new machine.

usage: clone.py BINDIR DIRECTORY
"""

import os
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.cities import Writer, expect
from lab.install.without_systemd import FAILED, START, stop
from cluster import wait_for


def copy(original, clone):
    """All but the contents of its disk."""
    pack = original.argv("tar -C / -c --exclude=srv/*/data --exclude=srv/*/journal --exclude=srv/*/index "
                         "--exclude=catalog --exclude=backups --exclude=history.rrd --warning=none "
                         "etc/distcloud var/lib/distcloud srv || [ $? = 1 ]")
    subprocess.run(clone.argv("rm -f /etc/distcloud/*.left; mkdir -p /run/distcloud /var/log/distcloud; tar -C / -x"), check=True,
                   input=subprocess.run(pack, stdout=subprocess.PIPE, check=True).stdout)


def cluster_of(first):
    return ([(s["id"], s["state"], s["addr"]) for s in first.json("status")["servers"]],
            [(c["id"], c["state"], c["generation"]) for c in first.json("cert show")["certs"]])


def leaves_alone(clone, first):
    before = cluster_of(first)
    clone.says("distcloud leave", "is a clone", "has left")
    clone.is_clean()
    expect(cluster_of(first) == before, f"the cluster had {before}, and has {cluster_of(first)}")


def of_member(first, member, clone):
    writer = Writer(member, "guest")
    copy(member, clone)
    clone.run(START.format("access"))     # as after a boot: it waits for the original's address
    clone.says(f"distcloud join {first.invite('--project geo')}", "is a clone", "distcloud leave", well=FAILED)
    clone.says("distcloud quorate", "no:", well=(1,))
    leaves_alone(clone, first)

    copy(member, clone)     # as behind another router
    clone.run(f"ip addr add {member.address}/32 dev lo")
    leaves_alone(clone, first)
    clone.run(f"ip addr del {member.address}/32 dev lo")
    writer.finish(member)

    stop(member, "access")
    copy(member, clone)
    certs = cluster_of(first)[1]
    clone.says("distcloud leave", "has left", "Revoke nothing if this is a clone")
    clone.is_clean()
    expect(cluster_of(first)[1] == certs, "the clone has revoked a certificate while the original was off")
    member.run(START.format("access"))
    first.healthy(4)


def of_storage(first, second, clone):
    for name in "access", "core", "hint":
        stop(second, name)
    wait_for("the original to be missed", lambda: [s[1] for s in cluster_of(first)[0]].count("up") == 4)
    before = cluster_of(first)
    copy(second, clone)
    clone.says("distcloud leave --accept-less-safety", "nothing is changed", "start the original", well=FAILED)
    clone.says("distcloud cert issue core", "no address of this machine", well=FAILED)
    expect(cluster_of(first)[1] == before[1], "the clone has changed the certificates")
    for name in "hint", "core", "access":
        second.run(START.format(name))
    first.healthy(7)

    clone.run("cp /etc/distcloud/distcloud.conf /root/; cp -a /etc/distcloud/admin-* /root/")
    leaves_alone(clone, first)
    before = cluster_of(first)      # it was killed before it had deleted its keys
    clone.run("cd /etc/distcloud; cp /root/distcloud.conf leaving.conf; cp -a /root/admin-* .; touch spare-keys")
    clone.says("distcloud leave", "has left")
    clone.run("cd /etc/distcloud; cp /root/distcloud.conf joining.conf; cp -a /root/admin-* .")     # copied during a join
    clone.says("distcloud leave", "has left")
    clone.is_clean()
    expect(cluster_of(first) == before, f"the cluster had {before}, and has {cluster_of(first)}")


def story(cities):
    first, second = cities.installed("first", "192.0.2.10"), cities.installed("second", "192.0.2.11")
    member, clone = cities.installed("guest", "198.51.100.10"), cities.installed("copy", "203.0.113.10")
    first.run("distcloud bootstrap --site hiroshima; distcloud project create geo")
    member.run(f"distcloud join {first.invite('--project geo')} --site hiroshima")
    of_member(first, member, clone)
    second.run(f"distcloud join {first.invite()}")
    of_storage(first, second, clone)
    clone.run(f"distcloud join {first.invite('--project geo')} --site hiroshima")
    first.healthy(8)


if __name__ == "__main__":
    sys.exit(world.main(story))
