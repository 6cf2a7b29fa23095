#!/usr/bin/env python3
"""A client that has a dirty qcow2 image open by NBD keeps its size through the upgrade of its access server, and one that has
opened such an image afterwards keeps its own through the way back.

usage: nbd_upgrade.py BINDIR DIRECTORY RELEASE
"""

import sys

import lab_paths  # noqa: F401
import nbd_lab as lab
import successors
import upgrade
from cluster import main_guard
from nbd_lab import QemuIo, Raw, expect
from nbd_qcow2 import LARGEST, crash, create


def test(cluster):
    server = cluster.of("access")[0]
    lab.turn_on(cluster)
    upgrade.start_old(cluster)
    for which, largest in ("new", True), ("old", False):
        guests, clients = (create(server, f"{name}-{which}") for name in ("guest", "client"))
        crash(server, clients)
        guest, client = QemuIo(guests), Raw(clients["socket"], clients["export"])
        expect("the size is the largest", client.size == LARGEST, largest)
        guest.do("write -P 1 0 1M")
        upgrade.install(server, which)
        expect("the reload's complaint", successors.reload(server), "")
        again = Raw(clients["socket"], clients["export"])
        expect(f"the size under the {which} server", again.size, client.size)
        for command in "read -P 1 0 1M", "write -P 2 512M 1M", "flush":
            guest.do(command)
        guest.quit()
        again.leave()
        lab.wait_clients(server, 0)


if __name__ == "__main__":
    sys.exit(main_guard(test, lab.new_cluster(sys.argv), upgrade.find_programs))
