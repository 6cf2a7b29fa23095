#!/usr/bin/env python3
"""Reloads of an access server in quick succession are an incident each, with their own times, and lose nothing. A core
server that is away meanwhile has one incident around them all. One that no hint server has heard is named with its machine.

usage: incidents.py BINDIR DIRECTORY [shutdown]     # instead: an orderly stop is told from a crash
"""

import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import Writer, expect, incidents
from lab.operations.troubles import put
from lab.restart.successors import reload
from cluster import Cluster, main_guard, wait_for

HOST = os.uname().nodename
RELOADS = 5
EXACT_TO = 2    # seconds


def has_times(incident, began, ended):
    """Of each the test knows a time before and one after, which a busy machine moves apart."""
    return all(before - EXACT_TO < incident[key] / 1000 < after + EXACT_TO
               for key, (before, after) in (("began_ms", began), ("ended_ms", ended)))


def never_heard(cluster, access):
    """Its session ends when somebody wants its file."""
    hints = cluster.of("hint")
    put(f"{access.mount}/held", b"data")
    for server in [*hints, access]:
        server.kill()
    for server in hints:
        server.start()
    put(f"{cluster.mount(cluster.sites[1])}/held", b"more")
    wait_for("an incident with the machine", lambda: incidents(
        cluster, f"ccess server {access.id} on {HOST} in {access.site} had its session expired"), 60, 0.3)


def shutdown(cluster):
    """An orderly stop is told from a crash: of one access server, and of everything."""
    def recorded(action, words):
        before = len(incidents(cluster, words))
        action()
        wait_for(f"a record with: {words}", lambda: len(incidents(cluster, words)) > before, 90, 0.5)
        wait_for("its end", lambda: all(i["ended_ms"] for i in incidents(cluster, "")), 90, 0.5)
        return incidents(cluster, words)[-1]["text"]

    def again(end):
        put(f"{access.mount}/stopped", b"data")
        end()
        access.prepare_mount()
        access.start()
        cluster.wait_mounted()

    cluster.start()
    cluster.wait_healthy()
    wait_for("the start to be over", lambda: all(i["ended_ms"] for i in incidents(cluster, "")), 90, 0.5)
    time.sleep(3)       # as in test()
    access, orderly = cluster.of("access")[0], "had been stopped in good order"
    said = recorded(lambda: again(access.stop), orderly)
    expect(said.endswith("Nothing was lost."), said)
    said = recorded(lambda: again(access.kill), "not flushed are lost is not known")
    expect(orderly not in said, said)
    put(f"{access.mount}/stopped", b"recovered")
    cluster.wait_healthy()
    said = recorded(lambda: (cluster.stop(), cluster.start()), "All hint servers were down.")
    expect(orderly in said and said.endswith("Nothing was lost."), said)
    print(said, flush=True)


def test(cluster):
    cluster.of("access")[0].address = cluster.of("core")[0].address.replace(":7100", ":7300")     # the catalog knows its machine
    cluster.start()
    cluster.wait_healthy()
    access, core = cluster.of("access")[0], cluster.of("core")[2]
    writer = Writer(1, f"{cluster.mount(access.site)}/image", pace=0.05)
    writer.start()
    wait_for("the hint servers to have the figures", lambda: "/image" in cluster.distcloud("top", well=(0, 1, 2)))
    time.sleep(3)       # what happens within seconds of a hint server's start counts as one incident

    began = time.time()
    core.kill()
    away = began, time.time()
    wait_for("the outage to be noticed", lambda: incidents(cluster, f"ore server {core.id} "))
    time.sleep(3)       # nor is a server that fails with it told apart
    reloads = []
    for number in range(1, RELOADS + 1):
        began = time.time()
        said = reload(access)   # until it has ended, the keeper refuses the next one
        expect(not said, said)
        wait_for(f"reload {number} to be an incident of its own",
                 lambda: len(incidents(cluster, f"Access server {access.id} on {HOST} in {access.site} restarted.")) == number)
        reloads.append(((began, time.time()),) * 2)
    began = time.time()
    core.start()
    wait_for("the core server's return", lambda: incidents(cluster, f"Core server {core.id} on {HOST} in {core.site} restarted"))
    back = began, time.time()

    wait_for("all records", lambda: all(i["ended_ms"] for i in incidents(cluster, "")))
    print(cluster.distcloud("incidents"), flush=True)
    expect(writer.stop(), "the writer has failed")
    outages, found = incidents(cluster, f"Core server {core.id} "), incidents(cluster, f"Access server {access.id} ")
    expect(len(outages) == 1 and has_times(outages[0], away, back), f"from {away} to {back}, not {outages}")
    expect(len(found) == RELOADS, f"{RELOADS} reloads have {len(found)} records")
    for incident, times in zip(found, reloads):
        expect(has_times(incident, *times) and "not flushed" not in incident["text"], f"at {times}, not {incident}")
    expect(any("Nothing was lost." in incident["text"] for incident in found), "no reload is known to be harmless")
    never_heard(cluster, access)


if __name__ == "__main__":
    sys.exit(main_guard(shutdown if sys.argv[3:] else test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={
        "core": {"capacity": "1GiB", "journal": "8MiB"}, "hint": {"follow": "never", "election": "2s"}})))
