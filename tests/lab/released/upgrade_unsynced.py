#!/usr/bin/env python3
"""Changes that only an access server's ledger has are taken over from the previous release, and by it. So are those
that only a core server's journal has. The previous release also serves a disk that today's has formatted and filled.

usage: upgrade_unsynced.py BINDIR DIRECTORY RELEASE     # as for upgrade.py
"""

import errno
import filecmp
import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.buffered_writes import INLINE_MAX, OLD, stand_still, synced_file
from lab.operations.last_known import error_of, last_known
from lab.posix.posix_calls import read
from lab.released import upgrading
from lab.released.upgrading import expect
from lab.restart import successors
from cluster import Cluster, main_guard, run, wait_for

WRITES = ((3, 1), (100, 16), (200, INLINE_MAX), (2000, INLINE_MAX + 1), (8192, 8192), (9000, 32), (len(OLD) - 10, 50))


def change(fd):
    """Returns what the file is then."""
    wanted = bytearray(OLD)
    for at, length in WRITES:
        wanted[at:at + length] = data = os.urandom(length)
        os.pwrite(fd, data, at)
    os.ftruncate(fd, len(wanted) + 5000)
    return wanted + bytes(5000)


def takes_over(cluster, which):
    server, fd = cluster.of("access")[0], synced_file(cluster, which)
    upgrading.install(server, which)
    for core in cluster.of("core"):
        stand_still(core)
    wanted = change(fd)
    for core in cluster.of("core"):     # with the copies in their sockets
        core.kill()
    said = successors.reload(server, server.program())
    expect(not said, said)
    expect(filecmp.cmp(f"/proc/{server.pid()}/exe", server.program(), shallow=False), f"the {which} program does not run")
    for core in cluster.of("core"):
        core.start()
    os.fsync(fd)
    if upgrading.HAS_TRASH:
        expect(which in last_known(server.mount, depth=1), f"the {which} program does not list the file")
    else:
        expect(last_known(server.mount) is None if which == "new" else error_of(server.mount) == errno.ENOTTY,
               f"the {which} program does not refuse a listing that the cluster's level lacks")
    os.close(fd)
    expect(read(f"{cluster.mount(cluster.sites[1])}/{which}") == wanted, f"the {which} program has stored other data")


def schedules_stay_local(cluster):
    """Before the upgrade is finished, today's command sets what the earlier one can run."""
    run(["mount", "-t", "tmpfs", "-o", "mode=755", "run", "/run"])      # hides the machine's systemd
    vm = cluster.mount(cluster.sites[0]) + "/scheduled"
    os.mkdir(vm)
    open(vm + "/disk", "wb").close()
    for words, code, text in ((["--every", "day"], 1, "let cron call"), (["--every", "week"], 2, "finish the upgrade"),
                              (["--every", "day", "--each"], 2, "finish the upgrade")):
        said = cluster.distcloud("snapshot", "schedule", vm, "--keep", "2", *words, well=(code,))
        expect(text in said, said)
    expect(os.listxattr(vm) == ["user.distcloud.schedule.day"], f"the attributes are {os.listxattr(vm)}")


def replays_retained_pages(cluster):
    """A small write logs the page that it retains again. The old core servers find that in their journals."""
    directory, before = cluster.mount(cluster.sites[0]) + "/vm", os.urandom(1 << 20)
    os.mkdir(directory)
    fd, now = os.open(directory + "/disk", os.O_RDWR | os.O_CREAT), bytearray(before)
    os.write(fd, before)
    os.fsync(fd)
    for core in cluster.of("core"):
        core.stop()
        upgrading.install(core, "new")
        core.start()
        cluster.wait_healthy()
    cluster.distcloud("snapshot", "create", directory, "before")
    for at in range(4096, len(now), 20 * 4096):
        now[at:at + 4096] = os.urandom(4096)
        os.pwrite(fd, now[at:at + 4096], at)
        os.fsync(fd)
    for core in cluster.of("core"):
        core.kill()
    for core in cluster.of("core"):
        upgrading.install(core, "old")
        core.start()
    os.close(fd)
    for site in cluster.sites[1:]:
        expect(read(cluster.mount(site) + "/vm/disk") == now, f"{site} has another image")
        expect(read(cluster.mount(site) + "/vm/.snapshots/before/disk") == before, f"{site} has another snapshot")


def new_disk_goes_back(cluster):
    core, other = cluster.of("core")[:2]
    path = cluster.mount(core.site) + "/new"
    before = read(path)
    cluster.wait_healthy()
    core.stop()
    shutil.rmtree(core.directory)
    upgrading.install(core, "new")
    core.format()
    for which in ("new", "old"):
        upgrading.install(core, which)
        core.start()
        wait_for(f"the {which} program to serve the disk", lambda: cluster.distcloud(
            "server", "ok-to-stop", str(other.id), well=(0, 1)).startswith("yes"), 120, 0.2)
        core.stop()
    core.start()
    cluster.wait_healthy()
    other.stop()
    expect(read(cluster.mount(cluster.sites[2]) + "/new") == before, "the file differs with the new disk")
    other.start()


def test(cluster):
    for server in cluster.servers:
        upgrading.install(server, "old")
    cluster.start()
    for which in ("new", "old"):
        takes_over(cluster, which)
    if upgrading.HAS_SNAPSHOTS:
        replays_retained_pages(cluster)
        new_disk_goes_back(cluster)
    if upgrading.HAS_SNAPSHOTS and not upgrading.HAS_TRASH:
        schedules_stay_local(cluster)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1), upgrading.find_programs))
