#!/usr/bin/env python3
"""A core server gets a data directory before the upgrade from level 28 is finished. The real 0.4.0 refuses its store and
changes nothing, and today's does not serve until the cluster has the level.

usage: data_directory_early.py BINDIR DIRECTORY 28|b19c7470
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.two_disks.places import with_places
from lab.faults.filling import OPTIONS, Writer, said_since_start
from lab.faults.rescuing import state_of
from lab.released import upgrading
from lab.released.upgrading import expect
from cluster import Cluster, main_guard, run, wait_for


def old_program_refuses(core):
    own, data = core.directory, core.options["data_directory"]
    before = state_of([data, f"{own}/data"])
    upgrading.install(core, "old")
    for directory, key, sentence in ((own, data, "data_directory"), (own, None, "the data file cannot be opened"),
                                     (data, None, "is its disk mounted?")):
        said = run([core.program(), "--config", with_places(core, directory, key)], well=(1, 2), timeout=60)
        expect(sentence in said and "server.rebuild" not in said, said)
    expect(state_of([data, f"{own}/data"]) == before, "the old program has changed the data or its labels")
    upgrading.install(core, "new")


def test(cluster):
    for server in cluster.servers:
        upgrading.install(server, "old")
    cluster.start()
    file = Writer(f"{cluster.mount(cluster.sites[1])}/file")
    file.write(2)
    cluster.wait_healthy()
    core, *_, last = cluster.of("core")
    core.stop()
    core.directory, core.options["data_directory"] = core.directory + "-ssd", core.directory
    core.write_config()
    upgrading.install(core, "new")
    said = run([core.program(), "--config", core.config, "--move-index"])
    expect("serves only at level 29" in said, f"the move does not warn: {said}")
    if upgrading.RELEASE:
        old_program_refuses(core)
    core.start()
    wait_for(f"{core} to say that it waits", lambda: said_since_start(core, "core.level"), 60)
    for server in cluster.servers:
        if server is not core:
            server.stop()
            upgrading.install(server, "new")
            server.start()
    cluster.wait_mounted()
    expect(not said_since_start(core, "session.up"), f"{core} serves before the upgrade is finished")
    wait_for("the upgrade to be finished", lambda: cluster.distcloud("upgrade", "--finish", "--yes", well=(0, 1, 2))
             and said_since_start(core, "session.up"), 60, 1)
    cluster.wait_healthy()
    last.kill()
    file.write(1)
    file.check(cluster.mount(cluster.sites[0]))


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options=OPTIONS), upgrading.find_programs))
