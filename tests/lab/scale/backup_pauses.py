#!/usr/bin/env python3
"""Images of a large catalog are written, fetched by all core servers and saved, while the catalog changes. No event
loop may be held up for 50 ms. The time in which other programs had the processor does not count.

usage: [MIB=700] backup_pauses.py BINDIR DIRECTORY
"""

import json
import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import images
from lab.posix.posix_calls import read
from lab.scale.large_catalog import Changes, fill
from cluster import Cluster, Failure, main_guard, run, wait_for

MIB = int(os.environ.get("MIB", "700"))
TURN_MS_MAX = 50


def longest_turns(cluster):
    """In ms, since each server's start."""
    return {str(s): json.loads(cluster.distcloud("--json", "server", "show", str(s.id)))["loop"]["longest_own_us"] / 1000
            for s in cluster.of("hint") + cluster.of("core")}


def long_turns(cluster):
    """How many each server has logged: a longer turn at its start would hide them."""
    return {str(s): read(f"{s.base}.log").count(b" loop.long: ") for s in cluster.of("hint") + cluster.of("core")}


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    fill(cluster, MIB)
    for server in cluster.of("hint") + cluster.of("core"):    # their counters start anew, and images are due at once
        server.stop()
        if server.kind == "hint":
            server.options["backup_every"] = "20s"
            server.write_config()
        server.start()
    cluster.wait_healthy()
    changes = Changes(cluster.mount(cluster.sites[0]), 200)
    try:
        before, logged, began = longest_turns(cluster), long_turns(cluster), time.monotonic()
        for server in cluster.of("hint") + cluster.of("core"):
            wait_for(f"{server} to have an image", lambda: images(server), 600, 0.5)
        print(f"all servers have an image after {time.monotonic() - began:.0f} s", flush=True)
        began = time.monotonic()
        said = run(cluster.distcloud_argv("catalog", "save", f"{cluster.root}/saved.img"))
        print(f"{said.strip()}; that took {time.monotonic() - began:.1f} s", flush=True)
        after, logged_after = longest_turns(cluster), long_turns(cluster)
    finally:
        changes.end()
    for name, ms in after.items():
        print(f"{name}: longest turn {before[name]:.1f} ms before, {ms:.1f} ms after", flush=True)
    print(f"the longest change of the catalog took {changes.longest * 1000:.0f} ms", flush=True)
    if held := [name for name, ms in after.items() if ms > max(before[name], TURN_MS_MAX) or logged_after[name] > logged[name]]:
        raise Failure(f"the loops of {held} were held up for more than {TURN_MS_MAX} ms")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={
        "core": {"capacity": "4GiB", "journal": "8MiB"}, "hint": {"backup_every": "never", "follow": "never"}})))
