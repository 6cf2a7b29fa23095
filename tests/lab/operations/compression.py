#!/usr/bin/env python3
"""policy set --compression: writes, remote reads and repair cross the links smaller and arrive the same, and the
metrics say so. The setting outlives the leader and a restart of all servers.

usage: compression.py BINDIR DIRECTORY [COMMIT]

COMMIT: instead, during the upgrade from that release, with its real programs.
"""

import json
import os
import random
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.monitoring.watching import expect, serve_http
from lab.operations.compressing import Counted, compare, setting, slow_links, switch, write
from cluster import PROGRAM, Cluster, main_guard, run, wait_for

SIZE = 6 << 20


def text(seed):
    dice = random.Random(seed)
    return b"".join(dice.randbytes(128) + b"." * 384 for _ in range(SIZE // 512))


def writes(cluster, name):
    """A replica that is slow gets some blocks twice, so there is no upper limit to what is sent."""
    def beside_the_compressor():
        _, after, sent, _ = counted.since()
        return sent - after >= SIZE
    counted = Counted(cluster, kind="access", site=cluster.sites[0])
    write(cluster, name, text(name))
    before, _, sent = counted.shrinks(f"writing {name}", 2 * SIZE)
    expect(sent < before + SIZE, f"the sockets took {sent} bytes, as if nothing were compressed")
    wait_for("the replica in the writer's own site to get its data uncompressed", beside_the_compressor, 60, 0.2)


def stays_plain(cluster, name):
    for _ in range(2):      # the first may have been on its way
        Counted(cluster, kind="access", site=cluster.sites[0]).until("a new report", 2, 1)
    counted = Counted(cluster, kind="access", site=cluster.sites[0])
    write(cluster, name, text(name))
    expect(counted.until(f"writing {name}", 2, 3 * SIZE)[0] == 0, "it is compressed")


def start(cluster):
    serve_http(cluster)
    slow_links(cluster)
    cluster.start()
    cluster.wait_healthy()


def test(cluster):
    away = cluster.sites[2]
    start(cluster)
    expect(setting(cluster) == "off" and "compression: off" in cluster.distcloud("policy", "show"), "it is not off at first")
    for words, reason in ((("--compression", "yes"), "on or off"), (("--compression", "on", "--alone", "x"), "go-on or wait")):
        expect(reason in cluster.distcloud("policy", "set", *words, well=(2,)) and setting(cluster) == "off", f"{words} is taken")
    cluster.distcloud("policy", "set", "--links", "direct")     # relays/forwarding.py compresses with relays
    switch(cluster, "on")
    cluster.leader().kill()
    wait_for("another leader", cluster.leader)
    expect(setting(cluster) == "on", "the next leader has it off")
    cluster.stop()
    cluster.start()
    cluster.wait_healthy()
    writes(cluster, "written")
    compare(cluster, away, "written", text("written"))

    core, = cluster.of("core", away)
    core.kill()
    counted = Counted(cluster, kind="access")
    write(cluster, "missed", text("missed"))
    counted.shrinks("writing without a site", SIZE)
    counted = Counted(cluster, kind="core")
    compare(cluster, away, "missed", text("missed"))
    counted.shrinks("remote reads", SIZE)
    wait_for("its replica to be stale", lambda: json.loads(cluster.distcloud("--json", "file", "show", "/missed"))["stale_runs"], 120, 0.3)
    counted = Counted(cluster)
    core.start()
    cluster.wait_healthy()
    counted.shrinks("repair", SIZE)
    compare(cluster, away, "missed", text("missed"))

    switch(cluster, "off")
    stays_plain(cluster, "plain")


def mixed(cluster):
    def use(server, programs):
        server.program = lambda: os.path.join(programs, PROGRAM[server.kind])

    def upgrade(servers):
        for s in servers:
            s.stop()
            use(s, cluster.bindir)
            if s.kind == "access":
                s.prepare_mount()
            s.start()
        cluster.wait_mounted()
        cluster.wait_healthy()

    def refused(reason):
        said = cluster.distcloud("policy", "set", "--compression", "on", "--alone", "wait", well=(2,))
        expect(reason in said and "distcloud upgrade" in said, said)
        said = cluster.distcloud("policy", "show")
        expect("compression: off" in said and "go-on:" in said, said)

    for s in cluster.servers:
        use(s, OLD)
    start(cluster)
    refused("older release")
    first = [s for s in cluster.servers if s.kind == "hint" or s.site == cluster.sites[0]]
    upgrade(first)
    refused("needs level 27")
    said = run([os.path.join(OLD, "distcloud"), *cluster.distcloud_argv("policy", "show")[1:]])
    expect("go-on:" in said, f"the earlier command says {said}")
    stays_plain(cluster, "mixed")
    compare(cluster, cluster.sites[2], "mixed", text("mixed"))
    upgrade([s for s in cluster.servers if s not in first])
    cluster.distcloud("upgrade", "--finish")
    cluster.distcloud("policy", "set", "--links", "direct")
    switch(cluster, "on")
    writes(cluster, "upgraded")     # over the connections that were made at the earlier level
    compare(cluster, cluster.sites[2], "upgraded", text("upgraded"))


if __name__ == "__main__":
    if sys.argv[3:]:
        built = subprocess.run([os.path.join(folders.TESTS, "released", "build"), sys.argv[3]], stdout=subprocess.PIPE, text=True)
        if built.returncode:
            sys.exit(built.returncode)
        OLD = built.stdout.strip()
    sys.exit(main_guard(mixed if sys.argv[3:] else test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={
        "core": {"capacity": "256MiB", "journal": "32MiB"}, "hint": {"follow": "never"}})))
