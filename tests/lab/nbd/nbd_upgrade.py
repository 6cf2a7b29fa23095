#!/usr/bin/env python3
"""A client that has a dirty qcow2 image open by NBD keeps its size through the upgrade of its access server, and one that has
opened such an image afterwards keeps its own through the way back.

usage: nbd_upgrade.py BINDIR DIRECTORY RELEASE
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nbd import nbd_lab as lab
from lab.nbd.dirty_qcow2 import LARGEST, crash, create
from lab.nbd.nbd_lab import QemuIo, Raw, expect
from lab.released import upgrading
from lab.restart import successors
from cluster import main_guard


def test(cluster):
    server = cluster.of("access")[0]
    lab.turn_on(cluster)
    upgrading.start_old(cluster)
    for which, largest in ("new", True), ("old", False):
        guests, clients = (create(server, f"{name}-{which}") for name in ("guest", "client"))
        crash(server, clients)
        guest, client = QemuIo(guests), Raw(clients["socket"], clients["export"])
        expect("the size is the largest", client.size == LARGEST, largest)
        guest.do("write -P 1 0 1M")
        upgrading.install(server, which)
        expect("the reload's complaint", successors.reload(server), "")
        again = Raw(clients["socket"], clients["export"])
        expect(f"the size under the {which} server", again.size, client.size)
        for command in "read -P 1 0 1M", "write -P 2 512M 1M", "flush":
            guest.do(command)
        guest.quit()
        again.leave()
        lab.wait_clients(server, 0)


if __name__ == "__main__":
    sys.exit(main_guard(test, lab.new_cluster(sys.argv), upgrading.find_programs))
