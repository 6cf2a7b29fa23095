#!/usr/bin/env python3
"""Projects with real servers: the commands, a project's mount and its df, quotas, sites, limits, the figures, NFS
networks, and removal. install/join_project.py has the certificates; the simulator has times and faults.

usage: projects.py BINDIR DIRECTORY
"""

import errno
import json
import os
import struct
import sys
import threading

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import expect, host, request, scrape, serve_http, total
from lab.operations.tenants import MIB, NFS, STALE, NfsClient, becomes_member, opaque, show
from cluster import Cluster, main_guard, wait_for

EVERYBODY, OF_GEO, OF_BIO = "127.9.0.1", "127.9.1.1", "127.9.2.1"   # NFS clients


def refused(cluster, words, command, code=2):
    said = cluster.distcloud(*command.split(), well=(code,))
    expect(words in said, f"{command}: {said}")


def error_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return e.errno
    return 0


def write(path, size):
    with open(path, "wb") as f:
        f.write(b"x" * size)
        f.flush()
        os.fsync(f.fileno())


def commands(cluster, top):
    os.mkdir(f"{top}/taken")
    said = cluster.distcloud(*"project create geo --quota 8M --files 1K --nfs 127.9.1.0/24".split())
    expect("of 8.0 MiB" in said and "only prevents mistakes" in said and "fewer than three" not in said, said)
    said = cluster.distcloud("project", "create", "bio", "--sites", ",".join(cluster.sites[:2]), "--nfs", "127.9.2.0/24")
    expect("fewer than three sites" in said, said)
    for words, command in (("exists", "create geo"), ("exists", "create taken"), ("1 to 31", "create a/b"),
                           ("no site is called", "create x --sites moon"), ("no project", "set x --quota 1G"),
                           ("project geo is exported", "set bio --nfs 127.9.0.0/16"), ("no project", "show taken"),
                           ("is reserved", "create default"), ("is reserved", "create lost-5")):
        refused(cluster, words, f"project {command}")
    for size in "much", "1.5G", "10Gb", "10GBit":
        refused(cluster, "a whole number with K, M, G, T or P", f"project set geo --quota {size}", 64)
    expect([p["name"] for p in json.loads(cluster.distcloud("--json", "project", "list"))] == ["geo", "bio"], "list")
    write(f"{top}/bio/sample", MIB)
    expect(error_of(os.rename, f"{top}/bio/sample", f"{top}/geo/sample") == errno.EXDEV and
           error_of(os.link, f"{top}/bio/sample", f"{top}/sample") == errno.EXDEV and
           error_of(os.rename, f"{top}/geo", f"{top}/other") == errno.EPERM, "a file or a project changes places")


def quota(cluster, mount, top):
    expect(os.listdir(mount) == [], f"a member sees {os.listdir(mount)}")
    fd = os.open(f"{mount}/image", os.O_RDWR | os.O_CREAT)
    errors = [error_of(os.pwrite, fd, b"x" * MIB, n * MIB) for n in range(9)]
    expect(errors == [0] * 8 + [errno.ENOSPC], f"writes give {errors}")
    os.pwrite(fd, b"y" * MIB, MIB)
    os.fsync(fd)
    wait_for("the usage", lambda: show(cluster, "geo")["bytes"] == 8 * MIB)
    for path in mount, f"{top}/geo":
        df = os.statvfs(path)
        expect((df.f_blocks * df.f_frsize, df.f_bavail, df.f_files, df.f_ffree) == (8 * MIB, 0, 1000, 999), str(df))
    expect(any("project geo has used 100 %" in w for w in cluster.status()["warnings"]), "status does not warn")
    expect(error_of(os.pwrite, fd, b"x", 8 * MIB) == errno.ENOSPC, "a write goes beyond the quota")
    refused(cluster, "has used 8.0 MiB of its quota", "why /geo/image", 1)
    cluster.distcloud("project", "set", "geo", "--quota", "9M")
    expect(error_of(os.pwrite, fd, b"x", 8 * MIB) == 0, "a write is refused right after the quota was raised")
    cluster.distcloud("project", "set", "geo", "--quota", "8M")
    os.ftruncate(fd, 4 * MIB)
    os.pwrite(fd, b"z" * MIB, 8 * MIB)
    os.close(fd)
    cluster.distcloud("project", "set", "geo", "--quota", "1P")
    df = os.statvfs(mount)
    expect((df.f_blocks - df.f_bfree) * df.f_frsize <= 8 * MIB and df.f_bavail < df.f_bfree, f"beyond the disks: {df}")
    cluster.distcloud("project", "set", "geo", "--quota", "8M")
    expect("/geo/image" in cluster.distcloud("file", "show", f"{mount}/image"), "a member's path is not understood")


def sites(cluster, top):
    def stored_in():
        return set(json.loads(cluster.distcloud("--json", "file", "show", "/bio/sample"))["sites"])
    expect(stored_in() == set(cluster.sites[:2]), f"it is in {stored_in()}")
    expect("two replicas in one site" not in cluster.distcloud("why", "/bio/sample", well=(0, 1)), "why wants three sites")
    said = [cluster.distcloud("server", "ok-to-stop", str(s.id)) for s in cluster.of("core")]
    expect("project bio" in said[0] and "project bio" not in said[-1], str(said))
    cluster.distcloud("project", "set", "bio", "--sites", cluster.sites[2])
    wait_for("the file to move", lambda: show(cluster, "bio")["outside"] == 0, 60, 0.2)
    with open(f"{top}/bio/sample", "rb") as f:
        expect(stored_in() == {cluster.sites[2]} and f.read() == b"x" * MIB, f"it is in {stored_in()}")
    refused(cluster, "project bio would have no core server", f"site remove {cluster.sites[2]} --accept-less-safety")


def narrowing_waits(cluster, mount):
    """A member that has just made many files holds the directory, and ids that the old list places."""
    cluster.distcloud("project", "set", "geo", "--files", "none")
    for n in range(20):
        write(f"{mount}/empty{n}", 0)
    said = cluster.distcloud("--json", "--timeout", "60s", "project", "set", "geo", "--sites", ",".join(cluster.sites[1:]))
    expect(not json.loads(said)["old_sites_in_use"], "set returns while a member may use the old sites")
    write(f"{mount}/later", 1)
    placed = json.loads(cluster.distcloud("--json", "file", "show", "/geo/later"))["sites"]
    expect(set(placed) == set(cluster.sites[1:]), f"a new file is in {placed}")


def figures(cluster, mount):
    hint = cluster.of("hint")[0]
    cluster.distcloud("project", "set", "geo", "--iops", "50")
    fd = os.open(f"{mount}/image", os.O_RDWR)

    def throttled():
        for _ in range(20):
            os.pwrite(fd, b"t", 0)
        return total(scrape(hint), "project_throttled_seconds_total", project="geo") > 0
    wait_for("throttling in the metrics", throttled)
    enough = threading.Event()

    def writes():
        while not enough.is_set():
            os.pwrite(fd, b"t", 0)
    writer = threading.Thread(target=writes, daemon=True)
    writer.start()
    wait_for("why to name the limit", lambda: "wait for its limit" in cluster.distcloud("why", "/geo/image", well=(0, 1)))
    enough.set()
    writer.join()
    os.close(fd)
    expect(total(scrape(hint), "project_quota_bytes", project="geo") == 8 * MIB, "the metrics lack the quota")
    expect(show(cluster, "geo")["throttled_ms"] > 0, "show lacks the throttling")
    rows = json.loads(request(host(hint), "/overview.json")[1])["projects"]
    expect({p["name"] for p in rows} == {"geo", "bio"}, f"the page has {rows}")


def nfs(cluster):
    server = cluster.of("access")[0]
    everybody, geo, bio = (NfsClient(server, address) for address in (EVERYBODY, OF_GEO, OF_BIO))
    root, image = geo.mount("/"), everybody.lookup(everybody.mount("/geo"), "image")
    expect(geo.lookup(root, "image") and bio.lookup(bio.mount("/"), "sample"), "a project's client lacks its files")
    expect(not geo.lookup(geo.lookup(root, ".."), "bio") and not geo.mount("/../bio"), "it leaves its project")
    expect([c.call(NFS, 3, 1, opaque(image))[0] for c in (geo, bio)] == [0, STALE], "a foreign handle is good")
    put, put_root, parent = struct.pack(">I", 22) + opaque(image), struct.pack(">I", 24), struct.pack(">I", 16)
    expect([c.status4(put) for c in (geo, bio)] == [0, STALE], "a foreign handle is good in version 4")
    expect(geo.status4(put_root, struct.pack(">I", 15) + opaque(b"image")) == 0 and
           geo.status4(put_root, parent) == errno.ENOENT and
           geo.status4(put_root, struct.pack(">I", 15) + opaque(b"..")) != 0, "the root of version 4")


def removal(cluster, top):
    refused(cluster, "--delete-files", "project remove bio")
    os.makedirs(f"{top}/bio/a/b")
    cluster.distcloud("project", "remove", "--delete-files", "bio")
    expect(sorted(os.listdir(top)) == ["geo", "taken"], f"left are {os.listdir(top)}")
    cluster.distcloud("project", "create", "bio")
    expect(os.listdir(f"{top}/bio") == [] and show(cluster, "bio")["number"] == 3, "it is the old project")
    cluster.distcloud("project", "remove", "bio")


def test(cluster):
    serve_http(cluster)
    cluster.of("access")[0].options = {"nfs": "yes", "nfs_clients": f"{EVERYBODY}/32"}
    cluster.start()
    top = cluster.mount(cluster.sites[0])
    commands(cluster, top)
    mount = becomes_member(cluster, cluster.sites[1])
    quota(cluster, mount, top)
    sites(cluster, top)
    narrowing_waits(cluster, mount)
    figures(cluster, mount)
    nfs(cluster)
    removal(cluster, top)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
