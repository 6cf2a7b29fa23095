#!/usr/bin/env python3
"""A disk that was rebuilt counts no more.

dead       It died nearly full and with a bad page. It is not missed during a later drain, and does not stand in for its site.
hanging    Its core server still reports, and a disk was added shortly before. The rebuild ends all the same.

usage: rebuilt.py BINDIR DIRECTORY dead|hanging
"""

import errno
import json
import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.spoiling import PAGE, page, spoil
from lab.operations.draining import state
from lab.operations.troubles import own_disk
from cluster import Cluster, Failure, Server, main_guard, run, wait_for

MIB = 1 << 20
SPACE = {"core-space-low", "core-nearly-full", "core-full"}


def codes(cluster):
    return {check["code"] for check in cluster.status()["checks"]}


def wait_for_code(cluster, code):
    wait_for(code, lambda: code in codes(cluster), 120, 0.5)


def write(path, data):
    with open(path, "wb") as f:
        f.write(data)
        os.fsync(f.fileno())


def with_bad_page(cluster, core):
    """A file whose page is bad on every replica, so that no repair takes it from the server's report."""
    path = f"{cluster.mount(core.site)}/spoiled"
    for number in range(64):
        write(path, b"".join(map(page, range(256 * number, 256 * (number + 1)))))
        if any(b["server"] == core.id and b["blocks"] for b in json.loads(cluster.distcloud("--json", "file", "show", "/spoiled"))["blocks"]):
            break
        os.unlink(path)
    cluster.wait_healthy()
    cluster.stop(120)   # what is in journals goes to its place
    cluster.start()
    for each in cluster.of("core"):
        spoil(each, {page(256 * number)}, 1)
    try:
        with open(path, "rb", buffering=0) as f:
            os.pread(f.fileno(), PAGE, 0)
        raise Failure("a page that is bad on every replica is read")
    except OSError as e:
        if e.errno != errno.EIO:
            raise
    wait_for("the report of the bad page",
             lambda: any(s["id"] == core.id and s["stale_blocks"] for s in cluster.status()["servers"]), 60, 0.2)
    return path


def dead(cluster):
    first, second, last = cluster.sites
    small, heir = cluster.of("core", last)
    small.options["capacity"] = "128MiB"
    cluster.start()
    spoiled = with_bad_page(cluster, small)
    mount, n = cluster.mount(first), 0
    while not codes(cluster) & SPACE:
        write(f"{mount}/{(n := n + 1)}", os.urandom(4 * MIB))
    small.kill()
    os.unlink(spoiled)
    cluster.distcloud("policy", "set", "--rebuild-after", "2s")
    wait_for_code(cluster, "rebuilt")
    wait_for("the dead disk's last report to count no more", lambda: not codes(cluster) & {"blocks-stale", *SPACE}, 60, 0.2)

    cluster.distcloud("rebuild", "pause")
    drained, rest = cluster.of("core", second)
    with open(f"{mount}/nameless", "wb") as f:      # it holds the drain open
        f.write(os.urandom(64 * MIB))
        os.fsync(f.fileno())
        os.unlink(f.name)
        cluster.distcloud("server", "drain", str(drained.id))
        if (states := [state(cluster, small), state(cluster, drained)]) != ["drained", "draining"]:
            raise Failure(f"during a later drain, the rebuilt disk and the other are {states}")
        cluster.distcloud("server", "forget", str(small.id), "--yes")
    wait_for("the drain to end", lambda: state(cluster, drained) == "drained", 120, 0.2)
    for core in (drained, rest, heir):
        core.kill()
    wait_for_code(cluster, "sites-down")
    rest.start()
    heir.start()


def hanging(cluster):
    first, second, last = cluster.sites
    cluster.start()
    sick = cluster.of("core", last)[0]
    with own_disk(sick):
        cluster.wait_healthy()
        image = f"{cluster.mount(first)}/image"
        write(image, os.urandom(64 * MIB))
        added = Server(cluster, second, "core", 3)
        cluster.servers.append(added)
        added.write_config()
        added.format()
        added.start()
        wait_for("the added disk", cluster.knows_cores)
        cluster.distcloud("policy", "set", "--rebuild-after", "4s")
        run(["fsfreeze", "--freeze", sick.directory])
        data = os.urandom(64 * MIB)
        with open(image, "r+b") as f:
            f.write(data)
            os.fsync(f.fileno())
            wait_for_code(cluster, "rebuilt")
        with open(f"{cluster.mount(last)}/image", "rb") as f:
            if f.read() != data:
                raise Failure("the image is not as it was written")


if __name__ == "__main__":
    sys.exit(main_guard({"dead": dead, "hanging": hanging}[sys.argv[3]], Cluster(sys.argv[1], sys.argv[2])))
