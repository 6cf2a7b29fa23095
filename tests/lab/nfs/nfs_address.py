#!/usr/bin/env python3
"""A service address moves between access servers, under a Linux client that writes: first when one is told to end, then
when the machine of the other one dies without a word. Nothing acknowledged is missing, and the client waits for no
more than a session's end and a few seconds.

usage: nfs_address.py BINDIR DIRECTORY [VERSION]    (of NFS: 3, or 4.2)
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nfs import nfs_client
from lab.nfs.floating_address import ADDRESS, OPTIONS, WRITER, AddressCluster, check, goes_on, holder, told
from cluster import Failure, run, wait_for


def test(cluster):
    version = sys.argv[3] if len(sys.argv) > 3 else "3"
    cluster.make_network()
    cluster.start()
    shared = os.path.join(cluster.root, "shared")
    os.makedirs(shared)
    with open(f"{shared}/writer.py", "w") as f:
        f.write(WRITER)
    wait_for("one server to have the address", lambda: holder(cluster), 60)
    guest = nfs_client.Guest(cluster.root, f"""mkdir /mnt/a
mount -t nfs -o {OPTIONS[version]} {ADDRESS}:/ /mnt/a
{sys.executable} {shared}/writer.py {shared}
""")
    try:
        goes_on("the start", shared, guest)
        first = holder(cluster)
        first.stop(60)
        goes_on("a server was told to end", shared, guest)
        first.start()
        wait_for("the other one to have the address", lambda: holder(cluster) not in (None, first), 30)
        second = holder(cluster)
        run(["ip", "link", "set", cluster.machines[second].name, "down"])
        second.kill()
        goes_on("a machine died", shared, guest)
        if holder(cluster) != first:
            raise Failure("the address is not where it should be")
        with open(f"{shared}/end", "w"):
            pass
        guest.wait()
    finally:
        guest.end()
        for m in cluster.machines.values():
            m.holder.kill()
    check(cluster, *told(shared))


if __name__ == "__main__":
    nfs_client.main(test, AddressCluster)
