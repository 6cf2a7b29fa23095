#!/usr/bin/env python3
"""Scrubs that nobody orders (P7): they find a bad page, go on after a kill, can be stopped, and warn.

usage: scrubs.py BINDIR DIRECTORY
"""

import json
import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.spoiling import page, spoil
from lab.monitoring.watching import Writer, expect, host, request, serve_http
from cluster import Cluster, main_guard, wait_for

BLOCKS, BLOCK_BYTES = 4000, 4 << 20    # beside a writer the scrub rests after each, so a pass takes seconds


def report(cluster, core):
    rows = json.loads(cluster.distcloud("--json", "scrub", "status", well=(0, 1)))
    return next(row for row in rows if row["server"] == core.id)


def when(cluster, core, what, holds):
    def ask():
        row = report(cluster, core)
        return row["answered"] and holds(row) and row
    return wait_for(what, ask, 120, 0.1)


def warnings(cluster):
    return {check["code"] for check in cluster.status()["checks"] if check["code"].startswith("scrub-")}


def unasked(cluster, core):
    """Returns the report of a complete pass."""
    first = report(cluster, core)
    expect(not first["completed_ms"] and 20 * 3600 < first["next_in_s"] <= 30 * 86400, f"a new disk: {first}")
    expect(spoil(core, {page(7)}, 1) == 1, "the page is not on the disk")
    cluster.distcloud("policy", "set", "--scrub-every", "2s")
    when(cluster, core, "a scrub to find the page", lambda row: row["bad_pages_found"] == 1)
    cluster.distcloud("policy", "set", "--scrub-every", "never")
    done = when(cluster, core, "its end, and the repair",
                lambda row: not row["running"] and "next_in_s" not in row and row["bad_pages_now"] == 0)
    expect(BLOCKS <= done["blocks_scrubbed"] < BLOCKS + 10 and abs(done["completed_ms"] / 1000 - time.time()) < 600, done)
    expect(time.strftime("%F %R", time.localtime(done["completed_ms"] // 1000)) in
           cluster.distcloud("scrub", "status", well=(0, 1)), "scrub status does not show the last pass")
    sample = f'distcloud_scrub_completed_time_seconds{{server="{core.id}",kind="core",site="{core.site}"}} '
    wait_for("the metric", lambda: f"{sample}{done['completed_ms'] // 1000}" in
             request(host(cluster.of("hint")[0]), "/metrics")[1])
    return done


def recorded(core):
    """The blocks before the place of a running pass, by core-server/replica/background/scrub_record.c."""
    with open(f"{core.directory}/scrub", "rb") as f:
        numbers = memoryview(f.read()).cast("Q")
    return numbers[10] if numbers[2] & 1 else 0


def killed_and_stopped(cluster, core, done):
    cluster.distcloud("scrub")
    cluster.distcloud("scrub")  # a second pass follows, so that there is one to stop
    wait_for("the place to be recorded", lambda: recorded(core), 120, 0.01)
    core.kill()
    place = recorded(core)
    core.start()
    row = when(cluster, core, "it to answer", lambda _: True)
    expect(row["completed_ms"] > done["completed_ms"] or
           (row["running"] and row["blocks_scrubbed"] >= place and row["completed_ms"] == done["completed_ms"]),
           f"it was at block {place}: {row}")
    cluster.distcloud("scrub")
    expect(f"core server {core.id} ({core.site}): scrub stopped" in cluster.distcloud("scrub", "stop"), "not stopped")
    expect(not report(cluster, core)["running"], "it goes on")
    expect(not any(row["stopped"] for row in json.loads(cluster.distcloud("--json", "scrub", "stop"))), "stopped twice")


def unwritable(cluster, core):
    wait_for("the record of the stop", lambda: not recorded(core))
    os.mkdir(f"{core.directory}/scrub.new")
    cluster.distcloud("scrub")
    wait_for("the warning", lambda: warnings(cluster) == {"scrub-unsaved"}, 60, 0.2)
    os.rmdir(f"{core.directory}/scrub.new")
    cluster.distcloud("scrub", "stop")
    wait_for("its end", lambda: not warnings(cluster), 60, 0.2)
    expect("core.scrub" in core.log_tail(1000), "the log does not say why")


def test(cluster):
    serve_http(cluster)
    cluster.start()
    core, mount = cluster.of("core")[0], cluster.mount(cluster.sites[0])
    with open(f"{mount}/sparse", "wb", buffering=0) as f:
        for i in range(BLOCKS):
            os.pwrite(f.fileno(), page(i), i * BLOCK_BYTES)
        os.fsync(f.fileno())
    cluster.wait_healthy()
    core.stop(120)  # what is in its journal goes to its place
    core.start()
    cluster.wait_healthy()
    writer = Writer(1, f"{mount}/guest", pace=0.2)
    writer.start()
    killed_and_stopped(cluster, core, unasked(cluster, core))
    unwritable(cluster, core)
    expect(writer.stop(), "the writer has failed")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1,
                                      options={"core": {"capacity": "512MiB", "journal": "32MiB"}})))
