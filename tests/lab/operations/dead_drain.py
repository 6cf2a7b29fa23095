#!/usr/bin/env python3
"""A core server dies for good. The access server of a running guest restarts, so that it has never known the dead one,
and recovers the image. The drain ends all the same, and the guest goes on. Before that, df has to show no more than the
smallest site holds, since each site needs a whole copy.

usage: dead_drain.py BINDIR DIRECTORY
"""

import json
import os
import signal
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.operations.draining import Guest, state
from cluster import Cluster, Failure, main_guard, wait_for

MIB = 1 << 20
SMALL, LARGE = 256 * MIB, 4096 * MIB


def df_shows_what_fits(cluster):
    def available():
        st = os.statvfs(cluster.mount(cluster.sites[0]))
        if st.f_blocks * st.f_frsize > 2 * SMALL:
            raise Failure(f"df shows {st.f_blocks * st.f_frsize // MIB} MiB, and two sites have {2 * SMALL // MIB} MiB each")
        return st.f_bavail * st.f_frsize > SMALL
    wait_for("df to show the free space", available, 30, 0.2)


def goes_on(guest):
    seq = guest.seq
    wait_for("the guest to go on", lambda: guest.seq > seq + 10 or guest.error, 60)
    if guest.error:
        raise Failure(f"the guest has failed: {guest.error}")


def test(cluster):
    first, _, last = cluster.sites
    for core in cluster.of("core"):
        core.options["capacity"] = f"{(LARGE if core is cluster.of('core', first)[0] else SMALL) // MIB}MiB"
    cluster.start()
    df_shows_what_fits(cluster)
    image = f"{cluster.mount(first)}/image"
    with open(image, "wb") as f:
        f.write(os.urandom(32 * MIB))
        os.fsync(f.fileno())
    guest = Guest(image, 1, None)
    try:
        goes_on(guest)
        dead, access = cluster.of("core", last)[0], cluster.of("access", first)[0]
        dead.kill()
        before = access.pid()
        access.signal(signal.SIGHUP)
        wait_for("a successor", lambda: access.pid() not in (0, before))
        goes_on(guest)
        cluster.distcloud("server", "drain", str(dead.id))
        wait_for("the drain to end", lambda: state(cluster, dead) == "drained", 90, 0.3)
        cluster.wait_healthy()
        goes_on(guest)
    finally:
        guest.stopping.set()
        guest.join()
    blocks = {b["server"]: b["blocks"] for b in json.loads(cluster.distcloud("--json", "file", "show", "/image"))["blocks"]}
    if (blocks.get(cluster.of("core", last)[1].id) or 0) < 8:
        raise Failure(f"the core server that is left in {last} does not have the image: {blocks}")
    guest.check(f"{cluster.mount(last)}/image")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
