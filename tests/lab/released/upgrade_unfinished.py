#!/usr/bin/env python3
"""The directories of one release are served by a later one, whose upgrade was never finished. From there the cluster is
upgraded server by server under load, and --finish passes over a level. The first one's tree stays the same throughout.

usage: upgrade_unfinished.py BINDIR DIRECTORY RELEASE FIRST     # commits, as for upgrade.py
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.released import upgrading
from lab.released.kept import archive, dump_as_kept, kept_cluster, kept_dump, unpack
from lab.released.released_dump import compare, dump
from lab.released.released_images import TOP, with_holes_of_clones
from lab.released.upgrading import NEW_LEVEL, expect
from cluster import main_guard

FIRST = sys.argv[4]
FIRST_LEVEL = upgrading.RELEASES[FIRST]


def is_miscounted(key, entry):
    """Until a file is recovered and repaired, a page that never reached a disk can count, and one that did can be left out. The
    file with the intent log has a page too many until then."""
    if key.startswith(f"./{TOP}/") or "extents" not in entry:
        return key == f"./{TOP}/local/disk"
    return not entry["extents"] or entry["blocks"] * 512 < sum(end - start for start, end in entry["extents"])


def lasting(tree, miscounted):
    """The writers change the root's times."""
    return {key: {**e, "blocks": 0} if key in miscounted else e for key, e in tree.items() if key != "."}


def test(cluster):
    unpack(cluster, archive(f"{FIRST}-killed"))
    tree = kept_dump(cluster)
    for server in cluster.servers:
        upgrading.install(server, "old")
        server.start()
    cluster.wait_mounted()
    found = dump_as_kept(FIRST, mount := cluster.mount(cluster.sites[0]))
    tree = with_holes_of_clones(tree, found, mount)
    compare("under the release in between", found, tree)
    cluster.wait_healthy()
    load = upgrading.Load(cluster)
    step = upgrading.safe_plan(cluster)
    expect((step["level"], step["next"]) == (FIRST_LEVEL, "restart"), str(step))
    expect({s["level_known"] for s in step["servers"]} == {upgrading.OLD_LEVEL}, str(step))
    for server in cluster.servers:
        upgrading.install(server, "new")
    expect(set(upgrading.follow(cluster, load)) == set(cluster.servers), "not all servers were named")
    expect(cluster.status()["level"] == FIRST_LEVEL, "the level has risen by itself")
    expect(f"is at level {NEW_LEVEL}" in cluster.distcloud("upgrade", "--finish"), "not finished")
    load.goes_on()
    cluster.wait_healthy()
    load.verify()
    for writer in load.ended:
        os.unlink(writer.path)
    miscounted = {key for key, entry in tree.items() if is_miscounted(key, entry)}
    compare("after the upgrade", lasting(dump(cluster.mount(cluster.sites[1])), miscounted), lasting(tree, miscounted))


if __name__ == "__main__":
    sys.exit(main_guard(test, kept_cluster(sys.argv[1], sys.argv[2]), upgrading.find_programs))
