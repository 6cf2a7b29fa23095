#!/usr/bin/env python3
"""A page is bad in two sites. The third takes a write to its first sector, and is away when the file is recovered. It then
has the only readable copy of the other synced bytes. No repair overwrites that, and the manual's remedy gets it back.

usage: last_good_page.py BINDIR DIRECTORY
"""

import errno
import os
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.lost_reads import put, read_within
from lab.faults.rescuing import Rescue, make_targets
from lab.faults.spoiling import PAGE, page, spoil
from cluster import Cluster, Failure, main_guard, wait_for

SECTOR = 512
WRITER = f"""
import os, sys
fd = os.open(sys.argv[1], os.O_RDWR)
os.pwrite(fd, os.pread(fd, {SECTOR}, 0), 0), os.fsync(fd), print(flush=True), input()
os.pwrite(fd, b'x' * {SECTOR}, {PAGE}), print(flush=True), os.fdatasync(fd)
"""


def read_page(path, number):
    """None if it gives EIO."""
    with open(path, "rb", buffering=0) as f:
        try:
            return os.pread(f.fileno(), PAGE, number * PAGE)
        except OSError as e:
            if e.errno != errno.EIO:
                raise
            return None


def drop_a_write(cluster, bad):
    """Afterwards the first site's core server is down, and has a write that the others never got."""
    (good, *others), host = cluster.of("core"), cluster.of("access", cluster.sites[0])[0]
    with subprocess.Popen([sys.executable, "-c", WRITER, f"{cluster.mount(cluster.sites[0])}/file"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0) as writer:
        writer.stdout.readline()
        for core in others:
            core.signal(signal.SIGSTOP)
            if spoil(core, {bad}, 1) != 1:
                raise Failure(f"{core} does not have the page")
        writer.stdin.write(b"\n")
        writer.stdout.readline()
        time.sleep(1)
        good.stop()
        host.kill()
        writer.kill()
    for core in others:
        core.kill()
        core.start()
    return good


def test(cluster):
    cluster.start()
    make_targets(cluster)
    pages = [page(i) for i in range(16)]
    path = f"{cluster.mount(cluster.sites[1])}/file"
    put(path, b"".join(pages))
    inode = os.stat(path).st_ino
    cluster.stop(120)   # what is in journals goes to its place
    cluster.start()
    good = drop_a_write(cluster, pages[1])
    if read_page(path, 2) != pages[2]:
        raise Failure("the recovered file has other bytes")
    good.start()
    wait_for("a repair to find the page bad", lambda: "bad on every replica" in cluster.distcloud("status", well=(0, 1)), 90, 0.5)
    time.sleep(5)
    if read_page(path, 1) is not None:
        raise Failure("a write that the recovery has dropped is served")

    good.stop()
    rescue = Rescue(cluster, [good])
    with open(os.path.join(rescue.to, rescue.lines[inode][0][1]), "rb") as f:
        saved = os.pread(f.fileno(), PAGE, PAGE)
    if saved[SECTOR:] != pages[1][SECTOR:]:
        raise Failure(f"the last readable copy of the page is gone:\n{rescue.doubts()}")
    good.start()
    put(path, saved, PAGE)
    cluster.of("access", cluster.sites[0])[0].start()
    cluster.wait_healthy()
    if read_within(f"{cluster.mount(cluster.sites[2])}/file", 60) != b"".join([pages[0], saved, *pages[2:]]):
        raise Failure("after the remedy other bytes are read")
    print("the page was kept, rescued and written back")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
