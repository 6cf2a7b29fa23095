#!/usr/bin/env python3
"""Migration with stock libvirt over a distance: every cache mode that libvirt accepts, qcow2 and raw, between a site
near the catalog's leader and one that is 10, 50 and 100 ms from both; hosts that die just before they would take the guest
over; and the home of the image, which comes after the guest.

usage: migration_far.py BINDIR DIRECTORY        exit status 77: this machine has no libvirt

RTTS="10 50 100" FORMATS="qcow2 raw" CACHES="default none writeback writethrough directsync unsafe" choose.
"""

import json
import os
import sys
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.vm import libvirt_guest, unequal
from lab.vm.libvirt_guest import Guest, check, move, start
from lab.vm.unequal import FAR, NEAR
import guest_image
from cluster import Failure, run, wait_for
from drill import guard

RTTS = [float(word) for word in os.environ.get("RTTS", "10 50 100").split()]
FORMATS = os.environ.get("FORMATS", "qcow2 raw").split()
CACHES = os.environ.get("CACHES", "default none writeback writethrough directsync unsafe").split()
FOLLOW_SECONDS = 20
STORAGE_TRIPS, TIMES = 8, 8


def lose(guest, source, target):
    """The target has everything and dies before it runs the guest, which goes on where it is."""
    before = guest.newest
    failed = []

    def migrate():
        failed.append(source.run("virsh", "migrate", "--live", "--bandwidth", "50", guest.name,
                                 f"qemu+tcp://{target.name}/system", well=range(1, 256)))
    moving = threading.Thread(target=migrate)
    moving.start()
    wait_for("the migration to begin", lambda: "Data processed" in source.run(
        "virsh", "domjobinfo", guest.name, well=range(256)) or failed, 60)
    libvirtd = target.run("cat", "/run/libvirtd.pid")
    target.run("kill", "-STOP", libvirtd)
    wait_for("the guest to rest", lambda: source.run("virsh", "domstate", guest.name) == "paused" or failed, 60)
    target.run("sh", "-c", f"kill -9 $(cat /run/libvirt/qemu/{guest.name}.pid)")
    target.run("kill", "-CONT", libvirtd)
    moving.join()
    guest.goes_on()
    guard.step(f"{target.name} died with the guest nearly there; it went on in {source.name} "
               f"from write {before} to {guest.newest}")


def takes(path):
    """Seconds of open, read, write and fdatasync: the storage's part of the pause, but for QEMU's locks."""
    began = time.monotonic()
    f = os.open(path, os.O_RDWR)
    page = os.pread(f, 4096, 0)
    os.pwrite(f, page, 0)
    os.fdatasync(f)
    os.close(f)
    return time.monotonic() - began


def waited(cluster):
    """Seconds that a server's loop has waited for a processor so far, on average."""
    total = 0
    for server in cluster.servers:
        with open(f"/proc/{server.pid()}/schedstat") as f:
            total += int(f.read().split()[1])
    return total / 1e9 / len(cluster.servers)


def storage_is_quick(cluster, sites, rtt):
    a, b = map(cluster.mount, sites)
    files = [open(f"{a}/taken{i}", "wb") for i in range(TIMES)]
    time.sleep(6)               # the directory is settled then
    took = []
    for i, f in enumerate(files):
        f.write(bytes(1 << 20))
        f.flush()
        os.fsync(f.fileno())
        before = waited(cluster)
        seconds = takes(f"{b}/taken{i}")
        took.append((seconds, waited(cluster) - before))
        f.close()
    took.sort()
    guard.step(f"{rtt:g} ms: an image is taken over in {1e3 * took[0][0]:.0f} ms")
    if min(seconds - waits for seconds, waits in took) > STORAGE_TRIPS * rtt / 1e3 + 0.01:
        raise Failure(f"taking a file over takes more than {STORAGE_TRIPS} round trips of {rtt:g} ms; seconds, and how long "
                      f"a server waited for a processor meanwhile: {took}")


def home_follows(cluster, site, path):
    """The home of what is written there."""
    wait_for(f"the home of {path} to be {site}",
             lambda: json.loads(cluster.distcloud("--json", "file", "show", path))["home"] == site, 10 * FOLLOW_SECONDS, 1)


def moves(cluster, sites, raw, rtt):
    with libvirt_guest.hypervisors(cluster, sites) as both:
        for form in FORMATS:
            for cache in CACHES:
                guest = Guest(f"vm-{cache}", form, None if cache == "default" else cache)
                start(guest, both[0], raw)
                gaps = [move(guest, *both), move(guest, *both[::-1])]
                if cache == "none":
                    lose(guest, *both)
                    move(guest, *both)
                    home_follows(cluster, sites[1], f"/{guest.name}.{form}")
                    move(guest, *both[::-1])
                both[0].run("virsh", "destroy", guest.name)
                check(guest, both)
                guard.step(f"{rtt:g} ms, {form}, cache {cache}: there and back, nothing lost; longest "
                           f"time without a safe write {max(gaps):.2f} s")


def test(bindir, root):
    raw = os.path.join(root, "vm.raw")
    guest_image.make_image(libvirt_guest.kernel(root), raw)
    for rtt in RTTS:
        options = {**libvirt_guest.SHARED, "follow_writer": f"{FOLLOW_SECONDS}s"}
        with unequal.sites(bindir, os.path.join(root, f"rtt{rtt:g}"), options) as cluster:
            sites = cluster.by_role()
            cluster.spread(sites, unequal.Distances(2, rtt, rtt))
            storage_is_quick(cluster, (sites[FAR], sites[NEAR]), rtt)
            moves(cluster, (sites[FAR], sites[NEAR]), raw, rtt)
    run(["rm", "-rf", raw])


if __name__ == "__main__":
    libvirt_guest.main(test)
