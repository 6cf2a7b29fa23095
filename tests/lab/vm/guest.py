#!/usr/bin/env python3
"""Virtual machines on the datastore: qemu-img, a guest that boots there, sites that die under it.

A guest (QEMU without KVM, Debian's cloud kernel) boots from a qcow2 image in one site, writes to its
own filesystem while another site is killed, shuts down, boots again from another site's mount. Then
its own site dies with it, and it is started elsewhere: every write that the guest's fsync
acknowledged is there, and its filesystem is clean.

usage: guest.py BINDIR DIRECTORY
"""

import os
import shutil
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.vm.writing_guest import Guest, check_files, kernel, qemu_img, refused_elsewhere, start_writer
import guest_image
from cluster import Cluster, Failure, main_guard, run, wait_for
from pauses import Pauses

GAP_MAX = float(os.environ.get("GAP_MAX", "3.0"))


def image_tools(cluster, raw):
    """qemu-img: create, convert there and back, compare, check - between sites."""
    a, b = cluster.mount(cluster.sites[0]), cluster.mount(cluster.sites[1])
    qemu_img("create", "-q", "-f", "qcow2", f"{a}/empty.qcow2", "10G")
    qemu_img("check", "-q", f"{b}/empty.qcow2")
    qemu_img("convert", "-t", "none", "-O", "qcow2", raw, f"{a}/vm.qcow2")
    qemu_img("check", "-q", f"{b}/vm.qcow2")
    qemu_img("compare", "-q", raw, f"{b}/vm.qcow2")
    qemu_img("convert", "-T", "none", "-t", "none", "-O", "raw", f"{b}/vm.qcow2", f"{b}/vm.raw")
    run(["cmp", raw, f"{a}/vm.raw"])
    os.unlink(f"{a}/vm.raw")


def other_site_dies(cluster, guest, site, pauses):
    """The guest goes on writing while all servers of another site are killed."""
    start_writer(guest)
    began = time.monotonic()
    for s in cluster.of(None, site):
        s.kill()
    count = len(guest.written)
    wait_for(f"the guest to go on without {site}", lambda: len(guest.written) > count + 30, 300)
    gap = guest.longest_gap(began, pauses)
    guest.stop_writer()
    print(f"{site} killed: longest gap between the guest's writes {gap:.2f} s", flush=True)
    if gap > GAP_MAX:
        raise Failure(f"the guest waited {gap:.2f} s when {site} died (limit {GAP_MAX} s)")


def revive(cluster, site):
    os.system(f"umount -l {cluster.mount(site)} 2>/dev/null")
    for s in cluster.of(None, site):
        s.start()
    cluster.wait_mounted(60, [site])
    cluster.wait_healthy()


def test(cluster):
    scratch = cluster.root + "-scratch"
    os.makedirs(scratch, exist_ok=True)
    raw = f"{scratch}/vm.raw"
    guest_image.make_image(kernel(cluster), raw)
    cluster.start()
    cluster.wait_healthy()
    pauses = Pauses(cluster.root)
    home, away, third = cluster.sites[:3]
    image_tools(cluster, raw)
    print("qemu-img: create, convert, check, compare are right in all sites", flush=True)
    path = {site: f"{cluster.mount(site)}/vm.qcow2" for site in cluster.sites}
    guests = []

    def boot(site):
        qemu_img("info", path[site])
        guests.append(Guest(path[site]))
        return guests[-1], guests[-1].ready()
    try:
        guest, _ = boot(home)
        refused_elsewhere(path[away])
        other_site_dies(cluster, guest, third, pauses)
        guest.shut_down()
        written = guest.written

        guest, code = boot(away)
        n = check_files(guest, written)
        print(f"booted in {away}: fsck {code}, {n} files as acknowledged", flush=True)
        if code != 0:
            raise Failure(f"the guest's fsck ended with {code} after a clean shutdown")
        revive(cluster, third)

        # Its site burns, and it is started again elsewhere.
        start_writer(guest, first=max(w[1] for w in written))
        guest.kill()
        for s in cluster.of(None, away):
            s.kill()
        written = written + guest.written
        guest, code = boot(third)
        n = check_files(guest, written)
        print(f"{away} killed with the guest; booted in {third}: fsck {code}, {n} files as acknowledged",
              flush=True)
        if code > 1:
            raise Failure(f"the guest's fsck ended with {code}")
        guest.shut_down()
        revive(cluster, away)
        qemu_img("check", "-q", path[home])
        qemu_img("convert", "-O", "raw", path[home], f"{scratch}/after.raw")
        run(["e2fsck", "-fn", f"{scratch}/after.raw?offset={guest_image.DATA_AT}"])
        print("image and filesystem are clean", flush=True)
    except BaseException:
        for i, g in enumerate(guests, 1):
            print(f"--- console of guest {i}, which wrote {len(g.written)} files\n{g.console()}",
                  file=sys.stderr)
        raise
    finally:
        for g in guests:
            g.kill()
    shutil.rmtree(scratch)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2]), prepare=kernel))
