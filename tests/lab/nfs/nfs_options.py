#!/usr/bin/env python3
"""Options that a real Linux client and its server may have: `nfs_squash = all`, and version 3 with locks, which are
refused at once.

usage: nfs_options.py BINDIR DIRECTORY
"""

import errno
import fcntl
import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nfs import nfs_client, nfs_cluster
from cluster import Failure, run

NOBODY = 65534


def expect(what, well):
    if not well:
        raise Failure(what)


def refused(error, call, *args):
    try:
        call(*args)
    except OSError as e:
        return e.errno == error
    return False


def mount(address, at, options):
    os.makedirs(at)
    run(["mount", "-t", "nfs", "-o", options, f"{address}:/", at])


def squashed(at):
    """Root is nobody, too."""
    expect("nobody writes where only root may", refused(errno.EACCES, open, f"{at}/made", "w"))
    expect("nobody reads what is root's", refused(errno.EACCES, open, f"{at}/secret"))
    with open(f"{at}/open/made", "w") as f:
        f.write("x")
        f.flush()
        os.fchmod(f.fileno(), 0)
        f.write("y")
    made = os.stat(f"{at}/open/made")
    expect(f"what it makes belongs to {made.st_uid}:{made.st_gid}", (made.st_uid, made.st_gid) == (NOBODY, NOBODY))
    expect("nobody gives files away", refused(errno.EPERM, os.chown, f"{at}/open/made", 0, 0))
    os.unlink(f"{at}/open/made")


def run_statd():
    """A client needs it for version 3 with locks. The guest's files are this machine's: it gets a place of its own."""
    run(["mount", "-t", "tmpfs", "tmpfs", "/var/lib/nfs"])
    for name in ("sm", "sm.bak"):
        os.mkdir(f"/var/lib/nfs/{name}")
    run(["/bin/chown", "-R", "statd", "/var/lib/nfs"])
    run(["/usr/sbin/rpcbind"])
    run(["/usr/sbin/rpc.statd", "--no-notify"])


def in_guest(first, second):
    for version in ("4.2", "3"):
        mount(second, f"/mnt/all{version}", f"vers={version}" + (",nolock" if version == "3" else ""))
        squashed(f"/mnt/all{version}")
    run_statd()
    mount(first, "/mnt/locks", "vers=3")
    with open("/mnt/locks/open/locked", "w") as f:
        expect("a lock of version 3 is refused", refused(errno.ENOLCK, fcntl.lockf, f, fcntl.LOCK_EX | fcntl.LOCK_NB))
        f.write("x")
    print("options are obeyed")


def test(cluster):
    first, second = (nfs_cluster.ADDRESS[s] for s in cluster.sites[:2])
    shared = cluster.mount(cluster.sites[2])
    nfs_client.network(nfs_cluster.ADDRESS.values())
    cluster.of("access", cluster.sites[1])[0].options = {"nfs_squash": "all"}
    cluster.start()
    os.mkdir(f"{shared}/open")
    os.chmod(f"{shared}/open", 0o1777)
    with open(f"{shared}/secret", "w") as f:
        os.fchmod(f.fileno(), 0o600)
    guest = nfs_client.Guest(cluster.root, nfs_client.in_guest(first, second))
    try:
        print(guest.wait(600))
    finally:
        guest.end()


if __name__ == "__main__":
    nfs_client.main(test, nfs_cluster.NfsCluster, in_guest)
