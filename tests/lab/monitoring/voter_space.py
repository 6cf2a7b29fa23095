#!/usr/bin/env python3
"""Other files nearly fill the file system of the leader, and that of another voter. Status, the metrics for the alert and a mail
name both, long before either is full.

usage: voter_space.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.bootstrapped import three
from lab.install.cities import expect, tokens_in
from cluster import wait_for

CODE, PLACE, RESERVE_MIB = "hint-space-low", "/var/lib/distcloud", 16
METRICS = "python3 -c 'import urllib.request as u; print(u.urlopen(\"http://{}:7280/metrics\").read().decode())'"


def leave(host, percent):
    wait_for("the voter to take its reserve, which is 5 % here",
             lambda: int(host.run(f"du -sm {PLACE}/hint/catalog").split()[0]) >= RESERVE_MIB, 60, 0.1)
    host.run(f"rm -f {PLACE}/other; set -- $(stat -f -c '%a %b %S' {PLACE}); "
             f"fallocate -l $((($1 - $2 * {percent * 10 + 5} / 1000) * $3)) {PLACE}/other")


def warned(host):
    return {c["server"]: c["text"] for c in host.json("status").get("checks", []) if c["code"] == CODE}


def test(cities):
    hosts = first, second, third = three(cities)
    for host in hosts:
        host.run(f"mkdir -p {PLACE}; mount -t tmpfs -o size=400M,mode=755 state {PLACE}")
        host.write("/usr/local/sbin/sendmail", "#!/bin/sh\ncat >>/run/mails\n", 0o755)
        host.run(": >/run/mails")
    tokens = tokens_in(first.run(f"distcloud bootstrap --data /srv/data --page {first.address}/32"))
    for host, token in zip(hosts[1:], tokens):
        host.run(f"distcloud join --witness {token}")
    first.run("distcloud notify set --after 1s ops@example.org")
    leader = first.json("status")["leader"]
    filled = {leader: hosts[leader // 10 - 1], **({28: second} if leader == 38 else {38: third})}
    for host in filled.values():
        leave(host, 12)
    expect(not warned(first), "12 % are enough")
    for host in filled.values():
        leave(host, 5)
    wait_for("a warning of both, with 5 %",     # a voter may have looked while the file still grew
             lambda: {s for s, text in warned(first).items() if "has 5 % of its space left" in text} == filled.keys(), 60, 0.3)
    first.soon_says(METRICS.format(first.address), f'code="{CODE}"')
    wait_for("the mail", lambda: "% of its space left" in "".join(
        host.run("distcloud notify run >/dev/null || true; cat /run/mails") for host in hosts), 120, 0.5)
    for host in filled.values():
        host.run(f"rm {PLACE}/other")
    wait_for("the warnings to end", lambda: not warned(first), 60, 0.3)


if __name__ == "__main__":
    sys.exit(world.main(test))
