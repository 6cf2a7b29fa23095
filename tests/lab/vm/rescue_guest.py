#!/usr/bin/env python3
"""A guest writes while its site is killed. Its image is rescued from that site's disks alone, and it boots from there.

Another site is down meanwhile, so each fsync needed this one: all that the guest has synced must be in the image.

usage: rescue_guest.py BINDIR DIRECTORY
"""

import os
import random
import signal
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import Rescue, make_targets, wait_for_images
from lab.posix.posix_calls import expect
from lab.vm.writing_guest import Guest, check_files, kernel, qemu_img, start_writer
import guest_image
from cluster import Cluster, main_guard, run, wait_for


def write_and_die(cluster, image):
    home, _, third = cluster.sites
    guest = Guest(image)
    try:
        guest.ready()
        wait_for_images(cluster)
        for server in cluster.of("core", third):
            server.kill()
        start_writer(guest)
        wait_for("the guest to write more", lambda: len(guest.written) > 30, 300)
        time.sleep(random.random())
        for server in cluster.of(None, home):
            server.signal(signal.SIGKILL)
    finally:
        guest.kill()
    cluster.kill_all()
    return guest.written


def test(cluster):
    os.makedirs(cluster.root)
    make_targets(cluster)
    raw, image = f"{cluster.root}/vm.raw", f"{cluster.mount(cluster.sites[0])}/vm.qcow2"
    guest_image.make_image(kernel(cluster), raw)
    cluster.start()
    cluster.wait_healthy()
    qemu_img("convert", "-t", "none", "-O", "qcow2", raw, image)
    ino = os.stat(image).st_ino
    written = write_and_die(cluster, image)

    rescue = Rescue(cluster, cluster.of("core", cluster.sites[0]), well=(1,))
    print(rescue.said, end="", flush=True)
    rescue.says(ino, "may be old", "files/vm.qcow2")
    rescued = f"{cluster.root}/rescued.qcow2"     # tmpfs may lack O_DIRECT
    run(["cp", f"{rescue.files}/vm.qcow2", rescued])
    run(["qemu-img", "check", rescued], well=(0, 3))     # 3: leaked clusters, as after any crash
    guest = Guest(rescued)
    try:
        expect("whether the guest's file system needs more than its journal", guest.ready() > 1, False)
        print(f"the guest has booted; {check_files(guest, written)} files are as it synced them", flush=True)
        guest.shut_down()
    finally:
        guest.kill()


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], options={"hint": {"backup_every": "1s"}}), kernel))
