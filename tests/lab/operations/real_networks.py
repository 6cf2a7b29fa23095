#!/usr/bin/env python3
"""Three sites as people have them: one has a public address, and two stand behind routers with NAT, both as
192.168.1.10. The routers forward ports, but not for those inside. Names come from the test's own hosts file: one
appears late, moves to another address, and vanishes. The cluster serves files, gets TLS, and keeps its sites.

usage: real_networks.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.operations.machines import ROUTER, expect, no_cluster, world_of
from lab.operations.network_checks import check, says
from cluster import main_guard, wait_for
from drill import netns

SHARED = """[cluster]
id = 1
name = lab
[site hiroshima]
id = 1
prefixes = 10.1.0.0/16
[site kanazawa]
id = 2
prefixes = 192.168.1.0/24
[site nara]
id = 3
prefixes = 192.168.1.0/24
[hint 18]
address = hiroshima.test:7200
[hint 28]
address = 10.2.0.1:17200
site = kanazawa
[hint 38]
address = nara.test:7200
"""
PRIVATE = "192.168.1.10"
SITES = {1: "hiroshima", 2: "kanazawa", 3: "nara"}
HOSTS = {"hiroshima.test": "10.1.0.0 10.1.0.1"}     # nothing answers at the first one


def configure_kanazawa(b, core=""):
    b.configure(SHARED, 2, f"address = {PRIVATE}\nadvertise = 10.2.0.1\n", hint=f"listen = {PRIVATE}:7200\n",
                core="advertise = 10.2.0.1:17100\n" + core)


def right_sites(status):
    expect(all(s["site"] == SITES[s["id"] // 10] for s in status["servers"]), f"sites: {status['servers']}")


def files_travel(machines, tag):
    """Each file has a replica in each site, also behind the writer's own router."""
    for m in machines:
        wait_for(f"the mount of {m.name}", lambda: os.path.ismount(m.mount))
        with open(os.path.join(m.mount, tag + m.name), "wb") as f:
            f.write(m.name.encode() * 100000)
            f.flush()
            os.fsync(f.fileno())
    for m in machines:
        wait_for(f"three replicas of the file of {m.name}", lambda: {
            b["site"] for b in m.json("file", "show", "/" + tag + m.name)["blocks"] or [] if b["blocks"]
        } == set(SITES.values()))
        for reader in machines:
            with open(os.path.join(reader.mount, tag + m.name), "rb") as f:
                expect(f.read() == m.name.encode() * 100000, f"{reader.name} reads other bytes")


def access_servers_answer(m):
    """No port leads to those behind NAT, and at the address of 29 the command in nara finds 39."""
    wait_for("the releases of all servers", lambda: all("version" in s for s in m.wait_healthy(9)["servers"]))
    expect(m.json("server", "show", "29")["server"] == 29, "server show")


def name_moves(world, a, c):
    before = len(a.log("access"))
    netns.batch(["route add blackhole 10.3.0.1/32"], ROUTER)    # nara's router forwards whatever reaches it
    netns.batch(["addr del 10.3.0.1/32 dev wan", "addr add 10.3.0.2/32 dev wan", "route replace default dev wan"],
                c.edge)
    wait_for("that nara is missed", lambda: "net.unreachable: server 31" in a.log("access")[before:])
    world.set_hosts({**HOSTS, "nara.test": "10.3.0.2"})
    wait_for("that nara is found", lambda: "net.reached: server 31" in a.log("access")[before:])
    a.wait_healthy(9)


def names_vanish(world, a, c):
    """Whoever has resolved a name goes on with that."""
    world.set_hosts(HOSTS)
    for _ in range(2):      # the first time, the old answer is used while the new one is awaited
        c.kill("core")
        wait_for("that the core server is missed", lambda: a.json("status", well=(0, 1))["health"] != "healthy")
        c.start("core")
        a.wait_healthy(9)
    with open(os.path.join(a.mount, "without-names"), "wb") as f:
        f.write(b"x" * 100000)
    world.set_hosts({**HOSTS, "nara.test": "10.3.0.2"})
    wait_for("a replica in nara", lambda: any(
        b["site"] == "nara" and b["blocks"] for b in a.json("file", "show", "/without-names")["blocks"] or []))


def sites_stay(a, b, c):
    configure_kanazawa(b, core="site = nara\n")
    b.kill("core")
    b.start("core")
    wait_for("a warning", lambda: any(w.startswith("core server 21 ") and "stays in kanazawa" in w
                                      for w in a.wait_healthy(9)["warnings"]))
    c.kill()
    for m in a, b:      # only the cluster's list says where hint server 38 is
        m.kill("hint")
        m.start("hint")
    right_sites(a.json("--timeout", "30s", "status", well=(1,)))


def test(cluster):
    os.environ["RESOLV_MULTI"] = "on"
    with world_of(cluster) as world:
        world.set_hosts(HOSTS)
        a, b, c = machines = (world.machine("a", "10.1.0.1"), world.machine("b", "10.2.0.1", PRIVATE),
                              world.machine("c", "10.3.0.1", PRIVATE))
        a.configure(SHARED, 1, "address = 10.1.0.1\n")
        configure_kanazawa(b)
        c.configure(SHARED, 3, "address = 0.0.0.0\nadvertise = nara.test\nsite = nara\n")
        b.forward({17200: 7200, 17100: 7100})
        c.forward({7200: 7200})
        for m in machines:
            m.distcloud("check")
            m.distcloud("format")
        a.start()
        b.start()
        wait_for("a word on the name", lambda: "nara.test:7200: the name cannot be resolved" in a.log("hint"))
        world.set_hosts({**HOSTS, "nara.test": "10.3.0.1"})
        c.start("hint")
        wait_for("the servers so far, in their sites", lambda: sum(
            s["state"] == "up" and s["site"] == SITES[s["id"] // 10]
            for s in c.json("status", well=(0, 1, 2)).get("servers", [])) == 7)
        says(check(c), "errors", *((f"{host} in", "cannot reach", "core server at nara.test:7100", "refused")
                                   for host in ("hiroshima.test", "10.1.0.1", "10.2.0.1")))
        c.forward({7200: 7200, 7100: 7100})
        says(check(c), "errors")
        c.start("core", "access")
        right_sites(a.wait_healthy(9))
        files_travel(machines, "clear-")
        access_servers_answer(c)
        for m in machines:
            m.distcloud("cert", "offer")
        b.distcloud("cert", "demand")
        access_servers_answer(c)
        name_moves(world, a, c)
        files_travel(machines, "moved-")
        names_vanish(world, a, c)
        sites_stay(a, b, c)


if __name__ == "__main__":
    sys.exit(main_guard(test, no_cluster(*sys.argv[1:3])))
