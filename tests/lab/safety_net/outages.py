"""Failures of the real servers. Each function returns when `status` knows of what it has done."""

import contextlib
import errno
import mmap
import os

from lab.snapshots.images import MIB, PAGE
from cluster import wait_for

CODES = ("pages-lost", "core-down", "site-down", "access-down", "hint-down")


def codes(host):
    return {check["code"] for check in host.status()["checks"]}


def spoil(core, page):
    """Wherever its data file has that page. The rest of the file is reserved, and has never been written."""
    fd, at = os.open(f"{core.directory}/data", os.O_RDWR), 0
    with contextlib.suppress(OSError):      # ENXIO: no more data
        while True:
            at = os.lseek(fd, at, os.SEEK_DATA)
            data = os.pread(fd, min(4 * MIB, os.lseek(fd, at, os.SEEK_HOLE) - at), at)
            if (found := data.find(page)) >= 0:
                os.pwrite(fd, os.urandom(PAGE), at + found)
            at += len(data) if found < 0 else found + PAGE
    os.fsync(fd)
    os.close(fd)


def is_unreadable(path):
    fd = os.open(path, os.O_RDONLY | os.O_DIRECT)
    try:
        os.preadv(fd, [mmap.mmap(-1, PAGE)], 0)
        return False
    except OSError as e:
        return e.errno == errno.EIO
    finally:
        os.close(fd)


def write_page(path):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "wb", buffering=0) as f:
        f.write(page := os.urandom(PAGE))
        os.fsync(f.fileno())
    return page


def lose_page(cluster, host, path):
    """A new file, whose page goes bad on every replica."""
    page = write_page(path)

    def is_lost():
        for core in cluster.of("core"):
            spoil(core, page)
        return is_unreadable(cluster.mount(cluster.sites[1]) + path.removeprefix(host.mount))
    wait_for("a read of the page to fail", is_lost, 120, 0.5)
    wait_for("status to have the lost page", lambda: "pages-lost" in codes(host), 120, 0.3)


def kill_disk(cluster, host, site):
    (core,) = cluster.of("core", site)
    core.kill()
    wait_for("status to miss the disk", lambda: "core-down" in codes(host), 120, 0.3)
    return core.id


def kill_site(cluster, host, site):
    for server in cluster.of(site=site):
        if server.running():
            server.kill()
    wait_for("status to miss the site", lambda: "site-down" in codes(host), 120, 0.3)


def repair(cluster, host, lost_page):
    for server in cluster.servers:
        if not server.running():
            server.write_config()       # which removes a dead mount
            server.start()
    cluster.wait_mounted()
    if lost_page:
        write_page(lost_page)
    wait_for("status to have all servers and pages again", lambda: not codes(host).intersection(CODES), 180, 0.3)
