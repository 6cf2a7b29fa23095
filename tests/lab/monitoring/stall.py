#!/usr/bin/env python3
"""A page that is bad on every replica blocks a drain. That becomes a problem with the file and the cause, fires an alert
through promtool, and status gives no time estimate. Once the page is written anew, the drain ends.

usage: stall.py BINDIR DIRECTORY [repair]

With `repair`: a file has a stale replica, and no access server runs that could copy it.
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.spoiling import PAGE, page, spoil
from lab.monitoring.alerting import rings
from lab.monitoring.watching import expect, need, serve_http
from lab.operations.draining import state
from lab.operations.troubles import put
from cluster import Cluster, main_guard, wait_for


def test(cluster):
    serve_http(cluster)
    cluster.start()
    mount, pages = cluster.mount(cluster.sites[0]), [page(i) for i in range(256)]
    put(f"{mount}/image", b"".join(pages))
    put(f"{mount}/other", os.urandom(4 << 20))
    cluster.stop(120)   # what is in journals goes to its place
    spoiled = [s for s in cluster.of("core") if spoil(s, {pages[7]}, 1)]
    expect(len(spoiled) == 3, f"the page is on {len(spoiled)} disks")
    cluster.start()
    cluster.distcloud("server", "drain", str(spoiled[0].id))
    status, _ = rings(cluster, "Degraded", "stall-lost-page", "/image")
    said = cluster.distcloud("status", well=(1,))
    expect("the move of /image makes no progress: a page of it is bad" in said and "a second: about" not in said, said)
    expect(status["moves"]["stalled"] and not status["moves"]["bytes_a_second"], status["moves"])
    said = cluster.distcloud("why", "/image", well=(1,))
    expect(f"the first at byte {7 * PAGE}" in said, f"why does not name the page:\n{said}")
    with open(f"{mount}/image", "r+b", buffering=0) as f:
        os.pwrite(f.fileno(), pages[7], 7 * PAGE)
        os.fsync(f.fileno())
    wait_for("the drain to end", lambda: state(cluster, spoiled[0]) == "drained", 90, 0.3)
    wait_for("the problem to end with the drain",
             lambda: not any(c["code"].startswith("stall-") for c in cluster.status()["checks"]), 10, 0.3)


def repair(cluster):
    serve_http(cluster)
    cluster.start()
    away = cluster.of("core", cluster.sites[2])
    writer, *others = cluster.of("access")
    for access in others:   # first: one that stops just as it takes the file is waited for, which is no stall
        access.stop(60)
    for core in away:
        core.kill()
    put(f"{cluster.mount(writer.site)}/image", os.urandom(1 << 20))
    writer.stop(60)
    for core in away:
        core.start()
    wait_for("the stall", lambda: any(c["code"] == "stall-untaken" for c in cluster.status()["checks"]), 150, 2)
    rings(cluster, "Degraded", "stall-untaken", "/image")
    said = cluster.distcloud("status", well=(1,))
    expect("the repair of /image makes no progress: no access server copies it" in said, said)
    cluster.start()
    cluster.wait_healthy()


if __name__ == "__main__":
    need("promtool")
    sys.exit(main_guard(repair if sys.argv[3:] == ["repair"] else test, Cluster(sys.argv[1], sys.argv[2])))
