#!/usr/bin/env python3
"""Machines are known by the catalog's records, also when disks have moved and names have changed.

usage: moved_machines.py BINDIR DIRECTORY PART

PART: adopt   `disk adopt` refuses all but the current disks, and takes those into a successor with the dead machine's address
      pair    both disks of a machine move as soon as their servers are killed, and that machine runs on without them
      restore a disk of another cluster is refused, and one that has missed a restore is let in as its refusal says
      names   a renamed hypervisor is fenced and removed after a power cut; a project's member cannot take its name
"""

import os
import re
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.administering import CONFIG, state, stop
from lab.install.bootstrapped import FAILED, SITES
from lab.install.cities import expect, tokens_in
from lab.install.page_reader import Reader, mount_disk, share_disk
from cluster import wait_for

HOLD_LOCK = ("setsid python3 -c 'import fcntl, time; f = open(\"{0}\", \"w\"); fcntl.lockf(f, fcntl.LOCK_EX); "
             "open(\"/run/locked\", \"w\"); time.sleep(900)' >/dev/null 2>&1 & until [ -e /run/locked ]; do sleep 0.1; done")


def machines(host):
    return sorted((m["name"], sorted(s["id"] for s in m["servers"])) for m in host.json("machine list"))


def lists(host, *wanted):
    def has_them():
        found = machines(host)
        print(found, flush=True)
        return all(m in found for m in wanted)
    wait_for(f"the machines {wanted}", has_them, 30, 1)


def copy_disks(owner, spare, name):
    """Returns the arguments of `disk adopt` for the copy."""
    stop(owner, "core")
    spare.run(f"mkdir /srv/{name}; cp -a --sparse=always /srv/ssd/core /srv/slow /srv/{name}; "
              f"mount --bind /srv/{name}/slow /srv/{name}/slow")
    return f"/srv/{name}/core --data-on /srv/{name}/slow"


def refuses(host, arguments, *words):
    before = host.run(f"cat {CONFIG}")
    said = host.says(f"distcloud disk adopt --yes {arguments}", *words, well=FAILED)
    expect(host.run(f"cat {CONFIG}") == before, f"the refused {arguments} has changed the configuration")
    return said


def adopt(cities):
    reader = Reader(cities, "move-disks")
    first, second, old = (reader.install(f"st{n}", address) for n, address in enumerate(SITES.values(), 1))
    spare = reader.install("spare", "203.0.113.20")
    mount_disk(old, "/srv/nvme", "1G")
    mount_disk(old, "/srv/hdd", "1G")
    for host in (second, spare):
        share_disk(old, "/srv/nvme", host, "/srv/ssd")
        share_disk(old, "/srv/hdd", host, "/srv/slow")
    tokens = tokens_in(first.run("distcloud bootstrap"))
    second.run(f"distcloud join {tokens[0]}")
    old.run(f"distcloud join {tokens[1]} --site nara --data /srv/nvme/core --data-on /srv/hdd")
    spare.says(f"distcloud join {first.invite()} --site nara --data /srv/ssd/core", "core server 31", "disk adopt", well=FAILED)
    spare.run(f"distcloud join {first.invite()} --site nara --no-data")
    current = "/srv/ssd/core --data-on /srv/slow"

    replaced = copy_disks(old, spare, "replaced")
    old.run("rm -r /srv/hdd/*; distcloud disk replace --yes core")
    earlier = copy_disks(old, spare, "earlier")
    old.run("distcloud disk add --yes /srv/nvme/core")
    reader.store(first, "web")
    first.healthy(10)
    refuses(spare, current, "in use by a server that runs")
    refuses(spare, earlier, "in use on another machine")
    old.stop("core")    # its last checkpoint records the slow disk's generation
    cities.destroy(old)

    refuses(spare, replaced, "has replaced this one")
    refuses(spare, earlier, "rolled back")
    refuses(spare, "/srv/ssd/core --data-on /srv/earlier/slow", "the data disk is older than the index")
    refuses(spare, "/srv/earlier/core --data-on /srv/slow", "older than the data disk")
    refuses(spare, "/srv/ssd/core --data-on /srv/replaced/slow", "Mount the disks that belong together")
    refuses(spare, "/srv/ssd/core", "was last in /srv/hdd", "--data-on")
    refuses(spare, "/srv/slow", "has only the data of core server 31")
    refuses(spare, "/srv/ssd", "is not the directory of a core server")
    refuses(second, current, "has the replicas of site nara")
    spare.run("touch /srv/ssd/core/journal.damaged")
    refuses(spare, current, "marked as damaged")
    spare.run("rm /srv/ssd/core/journal.damaged")
    spare.says(f"distcloud disk add --yes {current}", "core server 31", "disk adopt", well=FAILED)

    heir = reader.install("heir", SITES["nara"])
    share_disk(spare, "/srv/ssd", heir, "/srv/nvme")
    share_disk(spare, "/srv/slow", heir, "/srv/hdd")
    heir.run(f"hostname st3; distcloud join {first.invite()} --site nara --no-data")
    # The state of a command that was killed after its first change.
    heir.run(f"sed -i '/^access = /a core = 31 /srv/nvme/core' {CONFIG}; "
             f"printf '[server core]\\ndata_directory = /srv/hdd\\n' >>{CONFIG}")
    heir.says("distcloud disk adopt --yes /srv/nvme/core", "serves on this machine as core server 31")
    heir.says("distcloud disk adopt --yes /srv/nvme/core", "nothing to do")
    heir.run(HOLD_LOCK.format("/datastore/locked"))
    lists(first, ("st3", [39]), ("st3-5", [31, 58, 59]))
    for name in ("st3", "st3-5"):       # a cluster manager may know the successor by its host name
        first.soon_says(f"distcloud --timeout 1s machine fenced {name}", "no: ", "access server 59 has a session", well=(1,))
    first.run("distcloud machine remove --yes st3")
    first.healthy(10)
    reader.compare(heir)

    mount_disk(heir, "/srv/disk2", "1G")
    heir.says("distcloud disk add --yes /srv/disk2", "core server 51")
    heir.run("distcloud disk remove --yes core")
    refuses(heir, "/srv/nvme/core", "was removed from the cluster")


def pair(cities):
    reader = Reader(cities, "move-disks")
    first, old, heir = (reader.install(f"st{n}", f"192.0.2.{n}0") for n in (1, 2, 3))
    for number in (1, 2):
        mount_disk(old, f"/srv/old{number}", "1G")
        share_disk(old, f"/srv/old{number}", heir, f"/srv/new{number}")
    first.run("distcloud bootstrap --site nara")
    old.run(f"distcloud join {first.invite()} --data /srv/old1 --data /srv/old2")
    heir.run(f"distcloud join {first.invite()} --no-data")
    reader.store(first, "web")
    old.run(HOLD_LOCK.format("/datastore/locked"))
    stop(old, "core"), stop(old, "core2")
    for number in (1, 2):       # the first begins while the status has both servers as running
        heir.says(f"distcloud disk adopt --yes /srv/new{number}", f"serves on this machine as core server 2{number}")
    first.healthy(9)
    lists(first, ("st2", [28, 29]), ("st3", [21, 22, 38, 39]))
    places = {disk["id"]: disk["directory"] for disk in old.json("disk list")}
    expect((places[21], places[22]) == ("/srv/new1", "/srv/new2"), f"the old machine lists {places}")
    first.says("distcloud machine fenced st3", "yes: access server 39 holds no lock")
    old.says("distcloud disk remove --yes core", "runs on another machine", "remove its line", well=FAILED)
    reader.compare(old)


def restore(cities):
    reader = Reader(cities, "move-disks")
    first, second, old = reader.cluster("1G")
    heir, stranger = reader.install("st4", "203.0.113.20"), reader.install("stranger", "198.18.0.10")
    mount_disk(stranger, "/srv/distcloud", "1G")
    stranger.run("distcloud bootstrap")
    share_disk(stranger, "/srv/distcloud", heir, "/srv/foreign")
    share_disk(old, "/srv/distcloud", heir, "/srv/moved")
    identity = heir.run("cat /srv/moved/identity")
    cities.destroy(stranger), cities.destroy(old)
    first.stop("hint", "KILL"), second.stop("hint", "KILL")
    wait_for("the restore", lambda: "Next:" in first.run("distcloud catalog restore --confirm /var/lib/distcloud/hint", range(3)), 90, 1)
    first.run("distcloud catalog rejoin")
    second.run(f"distcloud catalog rejoin {first.invite()}")
    heir.run(f"distcloud join {first.invite()} --site nara --no-data")
    reader.store(first, "meanwhile")

    refuses(heir, "/srv/foreign", "core server 11 of cluster", "adopt it on a machine of its own cluster")
    said = " ".join(refuses(heir, "/srv/moved", "took no part in the restore").split())
    line, command = re.search(r'add "(.*?)" to \[machine\] .* run (distcloud .*) here', said).groups()
    heir.run(f"sed -i '/^access = /a {line}' {CONFIG}")
    heir.says(command, "core server 31 took no part in the restore, and is let in now")
    wait_for("the disk on st4", lambda: 31 in dict(machines(first))["st4"], 30, 1)
    first.run("distcloud machine remove --yes st3; distcloud catalog finish")
    first.healthy(9)
    expect(heir.run("cat /srv/moved/identity") == identity, "the disk was formatted")
    reader.compare_disk(heir, "core", "/srv/moved")


def names(cities):
    reader = Reader(cities, "rename-a-machine")
    first = reader.install("st1", "192.0.2.10")
    renamed, member = reader.install("st2", "192.0.2.20"), reader.install("tenant", "192.0.2.30")
    first.run("distcloud bootstrap --site nara; distcloud project create geo")
    renamed.run(f"distcloud join {first.invite()} --no-data")
    member.run(f"hostname store2; distcloud join {first.invite('--project geo')}")
    member.run(HOLD_LOCK.format("/datastore/locked"))
    lists(first, ("st2", [28, 29]), ("store2", [39]))

    renamed.run("hostname store2")
    reader.follow("1.")
    renamed.run(HOLD_LOCK.format("/datastore/locked"))
    renamed.run("systemctl restart distcloud@hint")
    lists(first, ("st2", [28, 29]), ("member-39", [39]))
    for name in ("st2", "store2"):      # half of its servers have the new name
        first.soon_says(f"distcloud --timeout 1s machine fenced {name}", "no: access server 29", well=(1,))
    renamed.stop("access", "KILL")
    renamed.run(f"umount -l /datastore; setsid distcloud-access --config {CONFIG} --name access >/dev/null 2>&1 &")
    wait_for("its new name", lambda: [s.get("machine") for s in first.json("status")["servers"] if s["id"] == 29] == ["store2"], 60, 0.3)
    first.says("distcloud ha corosync-conf st1 store2", "name: store2")

    cities.destroy(renamed)
    first.run("systemctl restart distcloud@hint")
    wait_for("its session to lapse", lambda: state(first, 29) in ("lapsed", "ended"), 60, 0.3)
    said = first.soon_says("distcloud machine fenced store2", "yes: access server 29")
    expect("39" not in said, said)
    first.soon_says("distcloud --timeout 1s machine fenced member-39", "no: access server 39", well=(1,))
    first.says("distcloud machine remove --yes store2", "machine store2 is removed", "the administrator's of st2")

    namesake = reader.install("namesake", "192.0.2.40")
    namesake.run(f"hostname st1; distcloud join {first.invite('--project geo')}; sed -i 's/^name = st1-4/name = st1/' {CONFIG}")
    namesake.stop("access")
    namesake.run(f"setsid distcloud-access --config {CONFIG} --name access >/dev/null 2>&1 &")
    lists(first, ("st1", [11, 18, 19]), ("member-49", [49]))


if __name__ == "__main__":
    sys.exit(world.main({part.__name__: part for part in (adopt, pair, restore, names)}[sys.argv[3]]))
