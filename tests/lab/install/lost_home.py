#!/usr/bin/env python3
"""A writer with local durability fails with its disk, and later with its machine. disk replace and machine remove ask for
the takeover first. A project's member sets, sees and takes over only its own groups.

usage: lost_home.py BINDIR DIRECTORY [leave]

With `leave`: the machines of the home leave, one under the writer, and one with the only copy of its last commits.
That one waits until the file is recovered.
"""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.administering import state, stop
from lab.install.bootstrapped import FOURTH, SITES
from lab.install.cities import expect, tokens_in
from lab.install.remedy_steps import told
from cluster import wait_for

FAILED = (2,)
COMMITS = "while dd if=/dev/urandom of={} bs=4k count=1 conv=fsync,notrunc status=none; do echo >>/run/commits; sleep 0.1; done"
SLOTS = 64
NUMBERED = ("exec 3<>/datastore/vm/disk; n=0; while n=$((n+1)); printf %4096d $n | dd of=/datastore/vm/disk bs=4k iflag=fullblock "
            f"seek=$((n % {SLOTS})) conv=fdatasync,notrunc status=none; do echo $n >>/run/commits; sleep 0.05; done")


def wait_for_state(host, path, wanted):
    wait_for(f"{path} to be {wanted}", lambda: [wanted] == [
        f["state"] for g in host.json(f"durability show {path}").get("groups", []) for f in g["files"]], 60, 0.3)


def commit(host, directory):
    host.run(f"({COMMITS.format(f'/datastore{directory}/disk')}) >/dev/null 2>&1 &")
    wait_for_state(host, directory, "in-use")
    host.run(": >/run/commits")     # a store's first log record may take so long that the log ends and begins again
    wait_for("more commits", lambda: int(host.run("wc -l </run/commits")) > 20, 120, 0.3)
    wait_for_state(host, directory, "in-use")


def member_keeps_to_its_own(first, member):
    first.run("distcloud durability set --yes /other local")
    member.says("distcloud durability set --yes /datastore/vm local", "is now local")
    expect([g["path"] for g in member.json("durability show")["groups"]] == ["/geo/vm"], "the member sees another group")
    member.says("distcloud status", "1 group has local durability", "are the exception", well=(0, 1))
    for command in ("set /other default", "show /other", "takeover --yes /other", "set --yes / local"):
        member.says(f"distcloud durability {command}", "no such file", well=FAILED)


def disk_is_lost(first, home):
    commit(home, "/other")
    wait_for("ok-to-stop to name the log", lambda: "will commit more slowly" in
             first.run("distcloud server ok-to-stop 21", (0, 1)), 60, 0.3)
    stop(home, "access")
    stop(home, "core")
    wait_for_state(first, "/other", "waits")
    home.run("find /srv/distcloud -mindepth 1 -delete")
    home.says("distcloud disk replace --yes 21", "run distcloud durability takeover", well=FAILED)
    first.run("distcloud durability takeover --yes /other; cat /datastore/other/disk >/dev/null")
    home.says("distcloud disk replace --yes 21", "has its data again")


def machine_is_lost(cities, first, home, member):
    commit(home, "/geo/vm")
    stop(home, "access")    # first, or it might give up its log
    cities.destroy(home)
    wait_for_state(member, "/datastore/vm", "waits")
    wait_for("the sessions of the machine to end", lambda: "up" not in [state(first, server) for server in (31, 38, 39)], 60, 0.3)
    member.says("distcloud status", "/geo/vm waits for its home", well=(1,))
    first.says(f"distcloud machine remove --yes --accept-less-safety {home.name}", "durability takeover", well=FAILED)
    member.says("distcloud durability takeover --yes /datastore", "/geo/vm is taken over")
    member.run("cat /datastore/vm/disk >/dev/null")
    wait_for("the member's incident", lambda: "were taken over" in member.run("distcloud incidents"), 60, 0.3)
    expect("/other" not in member.run("distcloud incidents; distcloud status", (0, 1)), "the member learns of /other")
    first.says(f"distcloud machine remove --yes --accept-less-safety {home.name}", "is removed")


def story(cities):
    first, second, third = (cities.installed(f"st{n}", address) for n, address in enumerate(SITES.values(), 1))
    member, sites = cities.installed("guest", FOURTH), list(SITES)
    tokens = tokens_in(first.run(f"distcloud bootstrap --site {sites[0]}"))
    first.says("distcloud durability set --yes / local", "only one copy", well=FAILED)
    for host, token, site in zip((second, third), tokens, sites[1:]):
        host.run(f"distcloud join {token} --site {site}")
    first.healthy(9)
    first.run("distcloud project create geo; mkdir /datastore/geo/vm /datastore/other; sync /datastore")
    member.run(f"distcloud join {first.invite('--project geo')} --site {sites[0]}")
    member_keeps_to_its_own(first, member)
    disk_is_lost(first, second)
    machine_is_lost(cities, first, third, member)


def confirmed(writer):
    return len(writer.run("cat /run/commits").split())


def goes_on(writer):
    wanted = confirmed(writer) + 20
    wait_for("more commits", lambda: confirmed(writer) > wanted, 120, 0.3)
    wait_for_state(writer, "/vm", "in-use")


def runs_ahead(writer, others):
    """Until the home alone has confirmed something. A flush may be on its way that waits for the others."""
    for host in others:
        host.firewall()
    goes_on(writer)
    for host in others:
        host.firewall(f"ip saddr {writer.address} tcp dport 7100 drop")
    before = confirmed(writer)
    time.sleep(1)
    return confirmed(writer) > before + 1


def home_leaves(cities):
    first, *others = [cities.installed(f"st{n}", address) for n, address in enumerate(SITES.values(), 1)]
    beside, writer = cities.installed("beside", "192.0.2.20"), cities.installed("guest", "192.0.2.30")
    for host, token in zip(others, tokens_in(first.run("distcloud bootstrap --site home"))):
        host.run(f"distcloud join {token}")
    beside.run(f"distcloud join {first.invite()} --site home --no-mount")
    writer.run(f"distcloud join {first.invite()} --site home --no-data")
    writer.run(f"mkdir /datastore/vm; for n in $(seq {SLOTS}); do printf %4096d 0; done | dd of=/datastore/vm/disk conv=fsync status=none; "
               f"distcloud durability set --yes /vm local --lag 60s; : >/run/commits; ({NUMBERED}) >/dev/null 2>&1 &")
    goes_on(writer)
    first.says("distcloud leave", "has left")
    goes_on(writer)

    wait_for("commits that only the home has", lambda: runs_ahead(writer, others), 300)
    stop(writer, "access")
    for host in others:
        host.firewall()
    with ThreadPoolExecutor(1) as pool:
        leave = pool.submit(beside.run, "distcloud leave --accept-less-safety", seconds=600)
        told(others[0], "stall-unclean", "opening it")
        others[0].run("head -c 1 /datastore/vm/disk")
        expect("has left" in leave.result(), leave.result())
    beside.is_clean()
    found, last = sorted(map(int, others[0].run("tr -s ' ' </datastore/vm/disk").split())), confirmed(writer)
    wanted = [[max(n, 0) for n in range(end - SLOTS + 1, end + 1)] for end in (last, last + 1)]
    expect(found in wanted, f"commit {last} was confirmed, and the file has {found}")
    expect("last_takeover" not in others[0].json("durability show /vm")["groups"][0], "there was a takeover")


if __name__ == "__main__":
    sys.exit(world.main(home_leaves if sys.argv[3:] == ["leave"] else story))
