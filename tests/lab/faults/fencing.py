#!/usr/bin/env python3
"""Trap A9 on real mounts. A host has images open with QEMU's locks, and its access server stands still for longer than
its session. Another site does something else with each image. The host is fenced from those that were taken.

usage: fencing.py BINDIR DIRECTORY [qemu]    (qemu-io itself, instead of its locks)
"""

import os
import signal
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.fenced_images import Locks, Qemu, check_host, check_others, make_images, meanwhile, start_host
from cluster import Cluster, main_guard


def test(cluster):
    machine = Qemu if sys.argv[3:] == ["qemu"] else Locks
    here, there = cluster.mount(cluster.sites[0]), cluster.mount(cluster.sites[2])
    server = cluster.of("access", cluster.sites[0])[0]
    cluster.start()
    make_images(here)
    host = start_host(machine, here)
    server.signal(signal.SIGSTOP)
    try:
        running = meanwhile(machine, there)
    finally:
        server.signal(signal.SIGCONT)
    check_host(host)
    check_others(running, there)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
