#!/usr/bin/env python3
"""Sixty migrations at unequal distances, none of which may fail. Ten booted guests commit all the time, and each takes every
route between three sites, so the catalog's leader is in the source's site, the target's and the third. Right after each migration a
second start has to fail, and again when the source has ended. Each guest also has three migrations cancelled at the switchover. In
the end its power is cut, and every site has all its commits.

usage: migration_anywhere.py BINDIR DIRECTORY

GUESTS="0 7" chooses among those of PLAN, by their numbers.
"""

import collections
import os
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability import homes
from lab.vm import backports, hypervisor, unequal
from lab.vm.libvirt_guest import SKIPPED
from lab.vm.moving_guest import Guest, Kind, boot_options
from lab.vm.unequal import FAR, LEADER, NEAR, Distances
import guest_image
from cluster import run
from drill import guard
from drill.guard import expect, step

# Two guests run at a time.
PLAN = {Distances(2, 100, 100): {0: Kind(1, "qcow2"), 1: Kind(2, "raw", newer=True)},
        Distances(2, 50, 50, 0.01): {2: Kind(3, "qcow2", newer=True), 3: Kind(1, "raw", nbd=True)},
        Distances(10, 30, 20): {4: Kind(2, "raw", local=True), 5: Kind(3, "qcow2", nbd=True, newer=True)},
        Distances(50, 50, 2): {6: Kind(3, "raw"), 7: Kind(2, "raw", nbd=True, local=True, newer=True)},
        Distances(20, 100, 80, 0.01): {8: Kind(2, "qcow2"), 9: Kind(1, "qcow2", nbd=True)}}
CHOSEN = [int(word) for word in os.environ.get("GUESTS", "").split()]
TOUR = (FAR, NEAR, LEADER, FAR, LEADER, NEAR, FAR)
CANCELS = (Guest.cancel_before, lambda guest, site: guest.cancel_after(site, False), lambda guest, site: guest.cancel_after(site, True))
LAG = 1


def tour(guest, number, sites):
    """Returns where the leader was at each migration."""
    cluster, places = guest.cluster, []
    with guest:
        group = homes.Group(cluster, f"/{guest.name}", LAG) if guest.kind.local else None
        guest.boot(sites[TOUR[0]])
        guest.start_again(sites[number % 3])
        for n, role in enumerate(TOUR[1:], number):
            source, target = guest.now.site, sites[role]
            if group:
                group.wait_logs(source, count=guest.kind.disks)
            if n % 2:
                CANCELS[(n // 2) % 3](guest, target)
            left = guest.migrate(target)
            guest.start_again(sites[n % 3])
            left.quit()
            guest.start_again(sites[(n + 1) % 3])
            guest.goes_on()
            places.append({source: "the source's site", target: "the target's"}.get(cluster.leader_site(), "the third"))
            step(f"{guest.name} has moved from {source} to {target}, with the leader in {places[-1]}")
    return places


def test(bindir, root):
    boot, places, commits = boot_options(guest_image.fetch_kernel(root + "-kernel"), root), collections.Counter(), 0
    qemus = {False: [], True: ["unshare", "--mount", "sh", "-ec", backports.mounts(backports.fetch(root)) + '\nexec "$@"', "-"]}
    for prefix in qemus.values():
        step(run([*prefix, "qemu-system-x86_64", "--version"]).splitlines()[0])
    with tempfile.TemporaryDirectory(dir="/run") as sockets, unequal.sites(bindir, root) as cluster:
        cluster.demand_tls()
        for server in cluster.of("access"):
            server.options.update(nbd="yes", nbd_directory=f"{sockets}/{server.site}")
            server.write_config()
            run([server.program(), "--reload", str(server.main_pid())])
        for distances, kinds in PLAN.items():
            guests = {n: Guest(cluster, f"guest{n}", kind, boot, sockets, qemus[kind.newer])
                      for n, kind in kinds.items() if n in CHOSEN or not CHOSEN}
            sites = cluster.by_role()
            for guest in guests.values():
                step(f"{guest.name}: {guest.kind}; {distances} between {', '.join(sites)}")
                guest.create(sites[TOUR[0]])
            cluster.spread(sites, distances)
            with ThreadPoolExecutor() as pool:
                for done in [pool.submit(tour, guest, n, sites) for n, guest in guests.items()]:
                    places.update(done.result())
            cluster.spread(sites, unequal.CLOSE)
            for guest in guests.values():
                for site in sites:
                    guest.compare(site)
                commits += guest.newest + 1
    expect(f"the leader was in every place: {places}", len(places) == 3)
    step(f"{places.total()} migrations, with the leader in {dict(places)}; every site has all {commits} commits")


def prepare(root):
    os.environ["PATH"] += ":/sbin:/usr/sbin"
    guest_image.fetch_kernel(root + "-kernel")
    backports.fetch(root)


if __name__ == "__main__":
    if not hypervisor.installed():
        print("skipped: libvirt is not installed; .ci/install-packages brings it")
        sys.exit(SKIPPED)
    sys.exit(guard.main(test, prepare))
