#!/usr/bin/env python3
"""Migration with stock libvirt: two hypervisors in two sites, and a guest that writes and syncs all the time. Its disk is qcow2.
It moves from a far site to one near the catalog's leader, and back; then its power is cut, and both sites have everything
that it was told is safe.

usage: migration.py BINDIR DIRECTORY            exit status 77: this machine has no libvirt
"""

import os
import sys
import threading

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.vm import hypervisor, unequal
from lab.vm.hypervisor import DATASTORE
from lab.vm.libvirt_guest import SHARED, Guest, check, hypervisors, kernel, main, move, start
from lab.vm.unequal import FAR, LEADER, NEAR
import guest_image
from cluster import Failure
from drill import guard

DISTANCES = unequal.Distances(2, 100, 100)


def owner(host, guest):
    return host.run("stat", "-c", "%U", f"{DATASTORE}/{guest.name}.{guest.form}")


def test(bindir, root):
    raw, guest = os.path.join(root, "vm.raw"), Guest("vm")
    making = threading.Thread(target=guest_image.make_image, args=[kernel(root), raw])
    making.start()
    with unequal.sites(bindir, root, SHARED) as cluster:
        sites = cluster.by_role()
        # The hypervisors talk by loopback, so that the target is as early as it can be.
        with hypervisors(cluster, (sites[FAR], sites[NEAR]), apart=False) as hosts:
            making.join()
            start(guest, hosts[0], raw)
            cluster.spread(sites, DISTANCES)
            for source, target in (hosts, hosts[::-1]):
                gap = move(guest, source, target)
                print(f"moved to {target.name}; longest time without a safe write: {gap:.2f} s", flush=True)
                if owner(target, guest) != hypervisor.USER:
                    raise Failure(f"the image belongs to {owner(target, guest)} after the move")
            guard.expect("the leader has stayed", cluster.leader_site() == sites[LEADER])
            cluster.spread(sites, unequal.CLOSE)
            hosts[0].run("virsh", "destroy", guest.name)
            check(guest, hosts)
            print(f"{guest.newest} writes were safe, and both sites have them", flush=True)


if __name__ == "__main__":
    main(test)
