#!/usr/bin/env python3
"""distcloud check --network on a machine whose servers do not exist yet, and on one where they run, in the clear and
with TLS: it finds distance, loss in one direction, the MTU, a tunnel that swallows large packets, blocked ports in
both directions, a port that is taken or leads elsewhere, and a wrong clock. A good network gets no complaint.

usage: check_network.py BINDIR DIRECTORY
"""

import glob
import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.operations.machines import ROUTER, expect, no_cluster, world_of
from lab.operations.network_checks import SHARED, check, says
from cluster import main_guard, run, wait_for
from drill import netns

NEW = SHARED + "[hint 48]\naddress = 10.4.0.1:7200\nvote = no\n"


def good_network(a, new):
    before = sorted(os.listdir(new.root))
    found = check(new)
    says(found, "errors")
    says(found, "warnings")
    expect(sorted(os.listdir(new.root)) == before, "the check has left something behind")
    expect([(s["runs"], s["reached_from"]) for s in found["network"]["own"]] == [(False, 3)] * 2, f"ports: {found}")
    for site, rtt_us in ("hiroshima", 4000), ("kanazawa", 14000), ("nara", 24000):
        m = found["sites"][site]
        expect(m["rtt_us"] >= rtt_us and m["mtu"] == 1500 and m["sync_us"] > 0 and m["packets_from"] > 50, f"{m}")

    found = check(a)
    says(found, "errors")
    expect([(s["runs"], s["reached_from"]) for s in found["network"]["own"]] == [(True, 2)] * 2, f"ports: {found}")
    own = next(s["sync_us"] for s in found["network"]["own"] if s["kind"] == "core")
    second = sorted([own, *(m["rtt_us"] + m["sync_us"] for m in found["sites"].values())])[1]
    expect(abs(found["network"]["commits_best"] - 1e6 / (second + 300)) <= 1, f"commits: {found}")
    text = a.distcloud("check", "--network", well=(0, 1))
    expect("databases here will commit about" in text, text)
    with open(os.path.join(a.mount, "database"), "wb", buffering=0) as f:
        took = []
        for _ in range(41):
            began = time.monotonic()
            os.pwrite(f.fileno(), bytes([1]) * 4096, 0)
            os.fdatasync(f.fileno())
            took.append(time.monotonic() - began)
    print(f"{text}and one does {1 / sorted(took)[20]:.0f} times")


def blocked_ports(new):
    new.nft("""table inet f {
        chain in { type filter hook input priority 0; ip saddr 10.2.0.1 tcp dport 7100 drop; }
        chain out { type filter hook output priority 0; ip daddr 10.3.0.1 tcp dport 7200 reject with tcp reset; }
    }""")
    says(check(new), "errors", ("10.2.0.1 in kanazawa cannot reach", "core server at 10.4.0.1:7100", "no answer"),
         ("this machine cannot reach hint server 38 in nara", "refused"))
    new.nft("")


def wrong_ports(new):
    """The core server's port is forwarded to another machine, and a program has that of the hint server."""
    run(netns.inside(ROUTER, ["nft", "-f", "-"]), input="""table ip n {
        chain in { type nat hook prerouting priority -100; ip saddr 10.1.0.1 ip daddr 10.4.0.1 dnat to 10.2.0.1; }
    }""")
    listen = "import socket, sys; s = socket.create_server(('10.4.0.1', 7200)); print(flush=True); sys.stdin.read()"
    with subprocess.Popen(netns.inside(new.name, [sys.executable, "-c", listen]), stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as other:
        other.stdout.readline()
        says(check(new), "errors", ("another program listens on 10.4.0.1:7200",),
             ("10.1.0.1 in hiroshima cannot reach", "10.4.0.1:7100", "something else takes"))
    run(netns.inside(ROUTER, ["nft", "flush", "ruleset"]))


def bad_links(a, b, c, new):
    """All at once, each on the way to another site."""
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    env = {**os.environ, "LD_PRELOAD": libraries[0], "FAKETIME": "-3h",
           "FAKETIME_DONT_FAKE_MONOTONIC": "1"} if libraries else None
    a.link(there={"loss": 0.04})
    b.link(mtu=1400)
    netns.batch([f"link set dev {c.name} mtu 1420"], ROUTER)
    netns.batch(["addr add 10.0.0.1/32 dev lo"], ROUTER)    # for its ICMP messages
    found = check(new, env=env)
    says(found, "errors")
    says(found, "warnings", ("of the packets from 10.1.0.1 in hiroshima are lost",),
         ("bytes vanish between here and 10.2.0.1",),
         *([("the clock of this machine is 3 hours behind",)] if env else []))
    print(*found["warnings"], sep="\n")
    expect(1280 <= found["sites"]["kanazawa"]["mtu"] <= 1400 and found["sites"]["nara"]["mtu"] == 1420, f"{found}")


def test(cluster):
    with world_of(cluster) as world:
        a, b, c, new = (world.machine(name, f"10.{i + 1}.0.1") for i, name in enumerate(("a", "b", "c", "new")))
        for i, (m, delay) in enumerate(((a, 0), (b, 0.005), (c, 0.010), (new, 0.002))):
            m.configure(NEW if m is new else SHARED, i + 1)
            m.link(delay=delay)
        text = new.distcloud("--timeout", "200ms", "check", "--network", well=(2,))
        expect("cannot reach hint server 18" in text and "will commit" not in text, text)
        for m in a, b, c:
            m.distcloud("format")
            m.start()
        a.wait_healthy(9)
        wait_for("the mount", lambda: os.path.ismount(a.mount))
        blocked_ports(new)
        for m in a, new:
            m.distcloud("cert", "offer")
        a.distcloud("cert", "demand")
        good_network(a, new)
        wrong_ports(new)
        bad_links(a, b, c, new)


if __name__ == "__main__":
    sys.exit(main_guard(test, no_cluster(*sys.argv[1:3])))
