#!/usr/bin/env python3
"""`image list` agrees with what was written, snapshotted, cloned, deleted and restored, over many pages, and knows the images
of a dead host. `machine list` and `disk list` name it. `why` names a snapshot, and a clone that is too deep is flattened.

usage: inventory.py BINDIR DIRECTORY
"""

import json
import os
import re
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import expect
from lab.snapshots.images import MIB, PAGE, Image, command, same
from cluster import Cluster, Failure, main_guard, run, wait_for

GUEST = """
import fcntl, os, sys
fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
fcntl.lockf(fd, fcntl.LOCK_SH, 1, 100)
os.write(fd, b"boot")
os.fsync(fd)
print(flush=True)
sys.stdin.read()
"""


def listed(cluster, *words):
    return json.loads(subprocess.run(cluster.distcloud_argv("--json", "image", "list", *words), capture_output=True, check=True).stdout)


def becomes(cluster, words, keys, wanted):
    """wanted: {path or inode: the values of the keys}. A host tells the catalog of a closed file a moment later."""
    found = {}

    def agrees():
        found.clear()
        found.update({row.get("path", row["ino"]): keys(row) for row in listed(cluster, *words)["images"]})
        return found == wanted
    try:
        wait_for("the list", agrees, 60, 0.2)
    except Failure:
        raise Failure(f"image list {words} has\n{found}, and not\n{wanted}") from None


def space(row):
    return row["state"], row["size"], row["own_bytes"], row["snapshots"], row["snapshot_bytes"], row.get("origin")


def figures(cluster):
    mount = cluster.mount(cluster.sites[0])
    template, disk = Image(cluster, "/vm/templates/debian", 4 * MIB, MIB), Image(cluster, "/vm/1/disk", 2 * MIB)
    origin = {"ino": os.stat(template.at()).st_ino, "deleted": False, "path": template.path}
    clone = template.clone(None, "/vm/2/disk")
    clone.write(0, 3 * PAGE, site=1)
    clone.take("a")
    for name in "ab":
        disk.take(name)
        disk.write(0, 5 * PAGE)
    cluster.distcloud("snapshot", "create", f"{mount}/vm/1", "--every", "day", "--keep", "2")
    command(cluster, "snapshot", "schedule", f"{mount}/vm", "--each", "--every", "week", "--keep", "4", well=1)     # no systemd
    cluster.distcloud("durability", "set", "/vm/2", "local", "--takeover", "90s", "--yes")
    os.link(disk.at(), f"{mount}/vm/link")
    rows = {template.path: ("named", 4 * MIB, MIB, 0, 0, None), clone.path: ("named", 4 * MIB, 3 * PAGE, 1, 0, origin)}
    rows[disk.path] = rows["/vm/link"] = ("named", 2 * MIB, 2 * MIB, 3, 10 * PAGE, None)
    becomes(cluster, [f"{mount}/vm/"], space, rows)
    whole = listed(cluster, "--sort", "space")
    expect((whole["own_bytes"], whole["snapshot_bytes"]) == (3 * MIB + 3 * PAGE, 10 * PAGE), f"the sums of {whole}")
    expect([row["path"] for row in whole["images"]] == [disk.path, "/vm/link", template.path, clone.path], f"the order of {whole}")
    daily, weekly = {"every": "day", "keep": 2, "state": "ok"}, {"every": "week", "keep": 4, "state": "ok"}
    for image, wanted in ((disk, ("default", None, [daily, weekly], cluster.sites[0])),
                          (clone, ("local", 90, [weekly], cluster.sites[1]))):
        becomes(cluster, [image.path], lambda row: (row["durability"], row.get("group", {}).get("takeover_s"), row["schedules"],
                                                    row["writer"]["site"]), {image.path: wanted})

    os.unlink(template.at())
    deleted = {"ino": origin["ino"], "deleted": True}
    becomes(cluster, ["/vm/2"], space, {clone.path: ("named", 4 * MIB, 3 * PAGE, 1, 0, deleted)})
    becomes(cluster, ["/vm/templates"], lambda row: (row["state"], row["own_bytes"] + row["snapshot_bytes"], row["needed_by"]),
            {origin["ino"]: ("deleted", MIB, clone.path)})
    os.rmdir(f"{mount}/vm/templates")
    said = cluster.distcloud("image", "list")
    print(said)
    expect(f"inode {origin['ino']} (deleted, kept for /vm/2/disk)" in said and
           re.search(r"^ +2.0 MiB +2.0 MiB\*? +3 +40.0 KiB +default +day,week .* - +/vm/1/disk$", said, re.M), "the table is wrong")
    return disk, clone


def pages(cluster):
    """More than fit into one answer, at all depths. One path is longer than a program could use."""
    top = f"{cluster.mount(cluster.sites[0])}/tree"
    paths = [f"{top}/{n % 7}/{'deep/' * (n % 5)}{n}" for n in range(300)] + [f"{top}/a\x1b[2J\nb"]
    for path in paths:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        open(path, "w").close()
    os.symlink("0", f"{top}/link")
    os.mkfifo(f"{top}/fifo")
    run(["bash", "-c", f"cd {top}; for n in {{1..17}}; do mkdir {'x' * 250}; cd {'x' * 250}; done; touch far; sync . {top}"])

    def complete():
        done = subprocess.run(cluster.distcloud_argv("--json", "image", "list", top), capture_output=True, text=True, check=True)
        return ("are left out" in done.stderr and
                sorted(top[:-5] + row["path"] for row in json.loads(done.stdout)["images"]) == sorted(paths))
    wait_for("each file to be listed once", complete, 60, 0.2)
    expect("\x1b" not in cluster.distcloud("image", "list", top), "a name reaches the terminal")
    for words, code, says in ((["/none"], 2, "no such file"), (["--machine", "none"], 2, "no machine is called none"),
                              (["--site", "none"], 2, "no site is called none"), (["--sort", "age"], 64, "path or space")):
        expect(says in cluster.distcloud("image", "list", *words, well=(code,)), f"{words} does not say {says}")


def flatten(cluster, disk, deepest):
    for n in range(3):
        deepest = deepest.clone(None, f"/deep/{n}")
        deepest.write(n * PAGE, PAGE)
    flat = deepest.at() + ".flat"
    done = subprocess.run(cluster.distcloud_argv("clone", deepest.at(), flat), capture_output=True, text=True)
    recipe = re.search("cp .*SOURCE FLAT", done.stderr)
    expect(done.returncode == 2 and recipe, f"the fifth clone: {done.stderr}")
    run([{"SOURCE": deepest.at(), "FLAT": flat}.get(word, word) for word in recipe[0].split()])
    os.rename(flat, deepest.at())
    same(deepest.clone(None, "/deep/fifth").at(1), deepest.bytes)
    becomes(cluster, [deepest.path], space, {deepest.path: ("named", 4 * MIB, MIB, 0, 0, None)})

    os.rename(disk.of("a"), disk.at() + ".old")
    for path, is_snapshot in ((disk.path + ".old", True), (disk.path, False)):
        said = cluster.distcloud("why", path, well=(0, 1))
        expect(("it is a snapshot" in said) == is_snapshot, f"why says:\n{said}")


def trash(cluster):
    """A template and a whole guest go there. The guest comes back."""
    mount = cluster.mount(cluster.sites[0])
    template = Image(cluster, "/bin/template", MIB)
    disk = template.clone(None, "/bin/guest/disk")
    disk.write(0, 2 * PAGE)
    disk.take("a")
    disk.write(0, PAGE)
    disk.take("b")
    inos = [os.stat(image.at()).st_ino for image in (template, disk)]
    cluster.distcloud("policy", "set", "--trash", "1h")
    run(["rm", "-r", template.at(), f"{mount}/bin/guest"])
    becomes(cluster, ["/bin"], lambda row: (row["state"], row["former_path"], row["own_bytes"], row["snapshot_bytes"]),
            {inos[0]: ("trash", template.path, MIB, 0), inos[1]: ("trash", disk.path, 2 * PAGE, PAGE)})
    said = cluster.distcloud("image", "list", "/bin")
    expect(re.search(r"/bin/template \(deleted\) +/bin/guest/disk \(in the trash\)", said), f"the table is\n{said}")
    cluster.distcloud("trash", "restore", "/bin/guest")
    cluster.distcloud("trash", "purge", "--yes", template.path)
    becomes(cluster, ["/bin"], lambda row: (row["state"], row["snapshots"]), {disk.path: ("named", 2), inos[0]: ("deleted", 0)})
    cluster.distcloud("policy", "set", "--trash", "off", "--yes")


def still_leased(cluster):
    """After an fsync the size is on the replicas, and a close tells the catalog nothing. One file has more names than fit
    into a question."""
    wanted = {}
    for n, site in enumerate(cluster.sites[:2], 1):
        mount = cluster.mount(site)
        os.makedirs(f"{mount}/leased/{n}")
        first, *others = names = [f"/leased/{n}/{k}" for k in range(260 if n == 1 else 1)]
        with open(mount + first, "wb", buffering=0) as f:
            for name in others:
                os.link(mount + first, mount + name)
            os.fsync(f.fileno())
            f.write(os.urandom(n * MIB))
            os.fsync(f.fileno())
        wanted |= dict.fromkeys(names, (n * MIB, n * MIB, False, "yes"))
    for _ in range(2):      # a list leaves the leases where they are
        becomes(cluster, ["/leased"], lambda row: (row["size"], row["own_bytes"], row["may_be_old"], row["held"]), wanted)


def dead_host(cluster):
    """A snapshot has taken the lease of one image, and another one is deleted."""
    site = cluster.sites[2]
    mount, access, core = cluster.mount(site), cluster.of("access", site)[0], cluster.of("core", site)[0]
    os.mkdir(f"{mount}/far")
    guests = [subprocess.Popen([sys.executable, "-c", GUEST, f"{mount}/far/{name}"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
              for name in ("web", "db", "gone", "stopped")]
    expect(all(guest.stdout.readline() for guest in guests), "a guest has not started")
    guests.pop().communicate()
    gone = os.stat(f"{mount}/far/gone").st_ino
    os.unlink(f"{mount}/far/gone")
    for name in ("db", "stopped"):
        command(cluster, "snapshot", "create", f"{mount}/far/{name}", "a")
    machine = next(m for m in json.loads(cluster.distcloud("--json", "machine", "list"))
                   if {"id": access.id, "kind": "access", "state": "up"} in m["servers"])

    def wait_held(words, up, wanted):
        """The leader may end a silent session at any time, for a repair."""
        becomes(cluster, words, lambda row: (row["held"].replace("silent", "lost"), row["writer"]["server"], row["writer"]["up"]),
                {path: (held, access.id, up) for path, held in wanted.items()})
    wait_held(["--site", site], True, {"/far/web": "yes", "/far/db": "yes", "/far/stopped": "no", gone: "yes"})
    guests.pop().communicate()
    disks = {d["id"]: (d["site"], d["directory"]) for d in json.loads(cluster.distcloud("--json", "disk", "list"))}
    expect(disks == {s.id: (s.site, s.directory) for s in cluster.of("core")}, f"the disks are {disks}")

    wait_held(["--site", site], True, {"/far/web": "yes", "/far/db": "yes", "/far/stopped": "no"})
    access.kill()
    core.kill()
    for guest in guests:
        guest.communicate()
    wait_held(["--machine", machine["address"]], False, {"/far/web": "lost", "/far/db": "lost", "/far/stopped": "no"})
    with open(f"{cluster.mount(cluster.sites[0])}/far/web", "rb") as f:     # ends its session, and recovers the file
        expect(f.read() == b"boot", "the write is lost")
    becomes(cluster, ["--site", site, "/far/web"], lambda row: (row["held"], row["writer"]["server"]), {"/far/web": ("lost", access.id)})
    with open(f"{cluster.mount(cluster.sites[0])}/far/web", "r+b") as f:
        f.write(b"anew")
    becomes(cluster, ["--site", site, "/far/web"], space, {})
    said = cluster.distcloud("machine", "list") + cluster.distcloud("disk", "list")
    print(said)
    expect(re.search(f"{machine['address']} +degraded .*access {access.id} .ended", said) and
           re.search(rf" {core.id} +{site} +(lapsed|ended) ", said), "the lists do not name what is dead")


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    disk, clone = figures(cluster)
    pages(cluster)
    flatten(cluster, disk, clone)
    trash(cluster)
    still_leased(cluster)
    dead_host(cluster)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
