"""Troubles of servers that still run, such as a firewall or a disk that hangs, and whether one may stop."""

import contextlib
import errno
import os
import subprocess

from cluster import run


def ctl(cluster, *words):
    done = subprocess.run([os.fsencode(w) for w in cluster.distcloud_argv(*words)], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, timeout=60)
    return done.returncode, done.stdout


def may_stop(cluster, server):
    return ctl(cluster, "server", "ok-to-stop", str(server.id))[0] == 0


def grow_catalog(path):
    """By about 1 MiB. False: there is no space."""
    try:
        with open(path, "wb") as f:
            for n in range(15):
                os.setxattr(f.fileno(), f"user.{n}", os.urandom(60000))
    except OSError as e:
        if e.errno != errno.ENOSPC:
            raise
        return False
    return True


def put(path, data):
    with open(path, "ab") as f:
        f.write(data)
        f.flush()
        os.fsync(f.fileno())


@contextlib.contextmanager
def firewall(rule):
    run(["nft", f"table ip lab {{ chain in {{ type filter hook input priority 0; {rule} drop; }}; }}"])
    try:
        yield
    finally:
        run(["nft", "delete table ip lab"])


@contextlib.contextmanager
def own_disk(server):
    server.stop()
    image, before = server.base + ".img", server.base + ".before"
    os.rename(server.directory, before)
    os.mkdir(server.directory)
    run(["mkfs.ext4", "-q", "-m0", image, "2G"])
    run(["mount", "-o", "loop", image, server.directory])
    try:
        run(["cp", "-a", "--sparse=never", before + "/.", server.directory])
        server.start()
        yield
    finally:
        subprocess.run(["fsfreeze", "--unfreeze", server.directory], stderr=subprocess.DEVNULL)
        server.kill()
        run(["umount", server.directory])
