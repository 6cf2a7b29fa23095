#!/usr/bin/env python3
"""A hypervisor joins with a project's token. It mounts that project, and root there sees and may do nothing else.
After a restore it leaves, and joins anew.

usage: join_project.py BINDIR DIRECTORY
"""

import os
import re
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.cities import expect
from cluster import wait_for

FAILED = (2,)
BUSY = "until [ -e /run/enough ]; do dd if=/dev/zero of={} bs=64k count=4 conv=fsync,notrunc status=none; sleep 0.1; done"


def joins(first, member):
    first.says("distcloud invite --project none", "no project has that name", well=FAILED)
    token = first.invite("--project geo")
    member.says(f"distcloud join {token} --data /srv/distcloud", "only mount", well=FAILED)
    member.says(f"distcloud join {token} --site hiroshima", "the project is mounted on /datastore")
    expect(member.run("ls /datastore; cat /datastore/own") == "own\nhello\n", "the member sees something else")
    member.says("df -h /datastore", ":/geo", "1.0G")
    keys = member.run("find /etc/distcloud /var/lib/distcloud -name '*.pem' -printf '%f '; ls /run/distcloud/*.pid")
    expect(keys.split() == ["cert.pem", "cert.pem", "/run/distcloud/access.pid"], f"the member has {keys}")
    member.says("distcloud status", "healthy")
    first.says("distcloud cert show", "only project number 1")
    shown = first.json("project show geo")
    expect(shown["isolated"] and [m["state"] for m in shown["members"]] == ["up"], str(shown))


def sees_its_own(first, member):
    first.run(f"({BUSY.format('/datastore/bio/secret')}) >/dev/null 2>&1 &")
    member.run(f"({BUSY.format('/datastore/busy')}) >/dev/null 2>&1 &")
    wait_for("both files in top", lambda: all(w in str(first.json("top")) for w in ("/bio/secret", "busy")))
    first.run("core=$(cat /run/distcloud/core*.pid); kill -STOP $core; sleep 2.5; kill -CONT $core")
    wait_for("both files in an incident",
             lambda: all(w in str(first.json("incidents")) for w in ("/bio/secret", "/geo/busy")))
    wait_for("its file in the member's top", lambda: "busy" in member.says("distcloud --json top", well=(0, 1)))
    first.run("for p in '' /bio /geo; do cd /datastore$p; echo x >t; distcloud clone t clone-in-${p#/}; rm t; done; "
              "cd /datastore; mv clone-in- secret; sync . bio geo")
    for command, word in (("image list", '"needed_by": "/geo/clone-in-geo"'), ("image list /datastore --site hiroshima", "/geo/busy"),
                          ("status", "geo"), ("top", "busy"), ("incidents", "/geo/busy"),
                          ("project list", "geo"),
                          ("why /datastore/own", "/geo/own"), ("file show /geo/own", "/geo/own")):
        said = member.says(f"distcloud --json {command}", word, well=(0, 1))
        expect("bio" not in said and "secret" not in said, f"{command} tells a member:\n{said}")
    first.run("cd /datastore; touch bio/disk.raw geo/disk.raw; sync bio geo")
    counts = [host.json("status")["guests"]["count"] for host in (first, member)]
    expect(counts[0] > counts[1] == 1, f"a member counts only its own guests: {counts}")
    expect(member.json("backup jobs") == [], "a member has jobs")
    first.run("rm /datastore/*/disk.raw")
    member.run("dd if=/dev/urandom of=/datastore/closed bs=12345 count=1 conv=fsync")
    member.soon_says("distcloud --json image list /datastore/closed", '"size": 12345', '"may_be_old": false')
    member.run("rm /datastore/closed")
    member.says("distcloud status", "project:  geo", well=(0, 1))
    member.run("distcloud server list; distcloud check")
    first.run("cd /datastore; rm secret */clone-in-*")
    wait_for("the member's side to serve", lambda: member.json("quorate").get("quorate"))
    for host in first, member:
        host.run("touch /run/enough")
    for command in "why /bio/secret", "file show /bio/secret", "why /bio/absent", "image list /bio", "image list /":
        member.says(f"distcloud {command}", "no such file", well=FAILED)
    member.says("distcloud project show bio", "no project has that name", well=FAILED)


def is_no_administrator(first, member):
    before = first.members(), first.json("project show geo")["quota_bytes"]
    core = next(s["id"] for s in first.json("status")["servers"] if s["kind"] == "core")
    for command in ("invite", "invite --project geo", "project set geo --quota 1T", "project create more",
                    "project remove --delete-files bio", "cert issue admin", "cert show", "cert withdraw",
                    f"cert revoke {core}", f"server drain {core}", f"server forget {core}", "scrub", "rebalance start",
                    f"server ok-to-stop {core}", "upgrade",
                    "catalog save /root/catalog.img", "catalog restore --confirm /root", "catalog finish"):
        member.run(f"distcloud --timeout 2s {command}", FAILED)
    expect((first.members(), first.json("project show geo")["quota_bytes"]) == before, "a member has changed the cluster")


def after_restore(first, member):
    """The image is older than the member. Returns what the cluster has without it."""
    def ids():
        return [m["id"] for m in first.json("project show geo")["members"]]
    old = ids()
    first.stop("hint", "KILL")
    first.run("distcloud catalog restore --confirm /root/early.img; distcloud catalog rejoin")
    said = member.says("distcloud leave", "has left", "look for machine guest")
    expect(not re.search(r"cert revoke \d", said) and said.count("no leader") == 1, f"leave says:\n{said}")
    wait_for("the servers to be back", lambda: {s["state"] for s in first.json("status")["servers"]} == {"up"})
    before = first.members()
    member.run(f"distcloud join {first.invite('--project geo')} --site hiroshima")
    expect(len(ids()) == 1 and ids() != old, f"a new machine gets {ids()}, and the image did not know of {old}")
    return before


def story(cities):
    first, member = cities.installed("hiroshima", "192.0.2.10"), cities.installed("guest", "198.51.100.10")
    first.run("distcloud bootstrap --site hiroshima; distcloud project create geo --quota 1G; "
              "distcloud project create bio; echo hello >/datastore/geo/own; echo x >/datastore/bio/secret")
    first.run("distcloud catalog save /root/early.img")
    joins(first, member)
    sees_its_own(first, member)
    is_no_administrator(first, member)
    before = after_restore(first, member)
    member.says("distcloud leave", "has left")
    member.is_clean()
    expect(first.members() == before, f"the cluster had {before}, and has {first.members()}")


if __name__ == "__main__":
    sys.exit(world.main(story))
