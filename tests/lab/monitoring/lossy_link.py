#!/usr/bin/env python3
"""Servers choose BBR between sites, on machines whose default is another. status and the metrics name the links that
lose packets, and the server that cannot get BBR; they name neither a busy link that is clean nor that to a dead
machine, and the warnings end with the loss. check --network names the cost of lacking BBR and of small buffers.

usage: lossy_link.py BINDIR DIRECTORY
"""

import contextlib
import json
import os
import re
import sys
import threading

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.operations.machines import expect, no_cluster, world_of
from lab.operations.network_checks import SHARED, check, says
from cluster import main_guard, run, wait_for
from drill import hosts, netns

LOSSY = {"hiroshima to kanazawa", "hiroshima to nara", "kanazawa to hiroshima", "kanazawa to nara"}
FETCH = ("import http.client as h; c = h.HTTPConnection('10.3.0.1', 7280); c.request('GET', '/metrics'); "
         "print(c.getresponse().read().decode())")


@contextlib.contextmanager
def writing(machine):
    """Up to 1 MiB a second."""
    done = threading.Event()

    def write():
        with open(f"{machine.mount}/{machine.name}", "wb", buffering=0) as f:
            while not done.wait(0.25):
                os.pwrite(f.fileno(), os.urandom(256 << 10), 0)
                os.fdatasync(f.fileno())
    thread = threading.Thread(target=write, daemon=True)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join(30)


def chooses_bbr(a, b):
    for way in ("sport", "le", ":7200"), ("dport", "le", ":7200"):
        wait_for(f"all connections with {way} to use BBR",     # one that is not accepted yet has the default
                 lambda: hosts.algorithms(a.name, "not", "dst", a.address, "and", *way) == {"bbr"})
    expect(hosts.algorithms(a.name, "dst", a.address) == {"reno"}, "the machine's default is not left alone in the site")
    expect(hosts.algorithms(b.name, "not", "dst", b.address) == {"reno"}, "the route's lock does not hold")
    expect("net.no_bbr" not in a.log("core") and b.log("core").count("net.no_bbr") == 1, b.log("core"))


def warned(machine):
    """{culprit: text}, of which none may be about a link that is not lossy."""
    found = {c["culprit"]: c["text"] for c in machine.json("status", well=(0, 1, 2)).get("checks", [])
             if c["code"] in ("link-lossy", "no-bbr")}
    expect(all(who in LOSSY or re.match(r"\w+ server 2\d", who) for who in found), f"wrongly blamed: {found}")
    return found


def metrics_with_problems(machine):
    """None while one is missing. Each hint server judges the links at its own times, and status asks the leader."""
    metrics = run(netns.inside(machine.name, [sys.executable, "-c", FETCH]))
    problems = [line for line in metrics.splitlines() if line.startswith("distcloud_problem{")]
    wanted = ('code="link-lossy"', 'culprit="hiroshima to nara"'), ('code="no-bbr"', "modprobe tcp_bbr")
    return metrics if all(any(code in line and words in line for line in problems) for code, words in wanted) else None


def names_loss(a, b, c, dead):
    """b loses so little that only its lack of BBR makes it matter."""
    dead.link(loss=1)
    a.link(there={"loss": 0.02})
    b.link(there={"loss": 0.003})
    with writing(a), writing(b), writing(c):
        found = wait_for("status to name four ways and a server", lambda: len(w := warned(c)) == len(LOSSY) + 1 and w, 120, 1)
        metrics = wait_for("the metrics to name a way and the remedy for the server", lambda: metrics_with_problems(c), 60, 1)
    print(*found.values(), sep="\n")
    percent = float(re.search(r"loses ([\d.]+) %", found["hiroshima to nara"]).group(1))
    expect(0.5 < percent < 4, f"it loses 2 %: {found}")

    def share(sender):
        lost, sent = (float(re.search(f'^distcloud_link_{what}_packets_total{{from="{sender}",to="kanazawa"}} (.*)',
                                      metrics, re.M).group(1)) for what in ("lost", "sent"))
        return lost / sent
    expect(share("nara") < 0.0025 and 0.005 < share("hiroshima") < 0.04, f"{share('nara')}, {share('hiroshima')}")
    a.link(loss=0)
    b.link(loss=0)


def lock_is_lifted(b):
    """As check --network in another site has advised. bbr_module.py has the other remedy of no-bbr."""
    netns.batch(["route replace default dev wan"], b.name)
    b.kill()
    b.start()
    wait_for("all connections to use BBR", lambda: hosts.algorithms(b.name, "not", "dst", b.address) == {"bbr"}, 60, 0.3)


def warnings_with_lists(machine, allowed, available):
    """The kernel's lists are the whole machine's, so the command is shown others."""
    script = ""
    for name, text in ("allowed", allowed), ("available", available):
        with open(f"{machine.root}/{name}", "w") as f:
            f.write(text + "\n")
        script += f"mount --bind {machine.root}/{name} /proc/sys/net/ipv4/tcp_{name}_congestion_control; "
    said = run(netns.inside(machine.name, ["unshare", "--mount", "sh", "-ec", script + '"$@" 2>/dev/null || true', "sh",
                                           f"{machine.world.bindir}/distcloud", "--config", machine.config, "--json",
                                           "check", "--network"]))
    return json.loads(said)["warnings"]


def names_costs(a, c):
    for machine, key in (a, "tcp_wmem"), (c, "tcp_rmem"):
        netns.sysctl(machine.name, [f"net.ipv4.{key}=4096 65536 131072"])
    found = check(c)
    print(*found["warnings"], sep="\n")
    far = found["sites"]["hiroshima"]
    least = far["least_rtt_us"]
    expect(0 < least <= far["rtt_us"], f"TCP's round trip is not below that of a question: {far}")
    limit = f"{8 * 65536 / least:.0f} Mbit/s, at a round trip of {least / 1000:.1f} ms"
    says(found, "warnings", ("servers of 10.2.0.1 in kanazawa use reno", "Mbit/s", "modprobe tcp_bbr there", "lock, restart"),
         ("buffers on 10.1.0.1 in hiroshima", limit, "tcp_wmem from 131072 to"),
         ("buffers on this machine", "Mbit/s", "tcp_rmem from 131072 to"))
    expect([found["network"]["congestion"], *(found["sites"][s]["congestion"] for s in ("hiroshima", "kanazawa"))] ==
           ["bbr", "bbr", "reno"], f"{found}")
    for available, remedy in ("reno cubic", "run modprobe tcp_bbr"), ("reno cubic bbr", "add bbr to net.ipv4.tcp_allowed"):
        warnings = warnings_with_lists(c, "reno cubic", available)
        expect(any("servers of this machine use reno" in w and remedy in w for w in warnings), f"{warnings}")


def test(cluster):
    with world_of(cluster) as world:
        a, b, c, dead = (world.machine(name, f"10.{i + 1}.0.1") for i, name in enumerate(("a", "b", "c", "dead")))
        for i, m in enumerate(world.machines):
            netns.sysctl(m.name, ["net.ipv4.tcp_congestion_control=reno"])
            m.configure(SHARED, i + 1, hint=f"http = {m.address}:7280\nhttp_clients = 10.0.0.0/8\n")
            m.link(delay=0.005)
        netns.batch(["route replace default dev wan congctl lock reno"], b.name)
        for m in a, b, c:
            m.distcloud("format")
            m.start()
        with open(dead.config, "w") as f:
            f.write(f"{SHARED}[machine]\naddress = {dead.address}\naccess = 49 {dead.mount}\n"
                    f"[server access]\ndirectory = {dead.root}/access\n")
        dead.start("access")
        a.wait_healthy(10)
        wait_for("the mounts", lambda: all(os.path.ismount(m.mount) for m in world.machines))
        chooses_bbr(a, b)
        names_loss(a, b, c, dead)
        chooses_bbr(a, b)       # those writes have restarted it, by way of Reno
        names_costs(a, c)
        wait_for("the warnings to end", lambda: not warned(c), 120, 1)
        lock_is_lifted(b)


if __name__ == "__main__":
    sys.exit(main_guard(test, no_cluster(*sys.argv[1:3])))
