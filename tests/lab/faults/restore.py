#!/usr/bin/env python3
"""All hint servers are destroyed while guests write, files are made, renamed and deleted, and a drain runs. The catalog
is restored from an older image. Every synced byte is there, and the report names every file that differs.

usage: [FILES=20000] [SEED=n] restore.py BINDIR DIRECTORY [PART]

PART instead:  survivor  with TLS, from the one hint server that is left, while a site is away; and what is refused
               older     core servers of the previous release are refused, until they are upgraded
               thin      a trimmed thin image is whole, though some of its core servers have no block of it
               gaps      files with gaps block a drain, until the remedies of status are followed
               far       over 30 ms of round trip, within 15 minutes
"""

import errno
import json
import os
import random
import shutil
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.faults.rescuing import state_of, wait_for_images
from lab.faults.restoring import append, bring_back, says
from lab.operations.draining import state
from lab.posix.posix_calls import Opened, expect, read, write
import isolate
import workload
from cluster import DISK, PROGRAM, Cluster, Failure, main_guard, run, wait_for
from drill import guard, lost_votes, net, topology
from drill.lost_votes import at
from drill.servers import NetCluster

FILES = int(os.environ.get("FILES", "20000"))
SEED = int(os.environ.get("SEED", "1"))
WITH_DATA = 8           # one file in so many
PER_DIRECTORY = 500
THREADS = min(96, 6 + FILES // 5000)
BLOCK = 64 << 10
CHANGES = 120
SECONDS_FAR = 15 * 60
CLONE_FILES = 0x400
BEGAN = time.monotonic()
OPTIONS = {"core": {**DISK, "journal": "16MiB"}, "access": {"block": "64KiB"}}


@dataclass
class File:
    path: str               # in the image; "": it is younger
    data: bytes             # what is synced
    deleted: bool = False   # or being deleted
    maybe: bytes = b""      # what is being appended


def step(text):
    print(f"{time.monotonic() - BEGAN:5.0f} s  {text}", flush=True)


def content(dice):
    return dice.randbytes(dice.randrange(1, 4 * BLOCK if dice.random() < 0.05 else 5000))


def fill(cluster):
    """{inode: File}"""
    def directory(first):
        mount, dice = cluster.mount(cluster.sites[first // PER_DIRECTORY % len(cluster.sites)]), random.Random(first)
        os.mkdir(f"{mount}/d{first}")
        files = [File(f"/d{first}/{i}", b"" if i % WITH_DATA else content(dice))
                 for i in range(first, min(first + PER_DIRECTORY, FILES))]
        made = {append(mount + f.path, f.data): f for f in files}
        with Opened(f"{mount}/d{first}", os.O_RDONLY) as fd:
            os.fsync(fd)
        for f in files[::2 * WITH_DATA]:    # their writer gives them back; it still holds others in the image
            read(cluster.mount(cluster.sites[first // PER_DIRECTORY % len(cluster.sites) - 1]) + f.path)
        return made
    with ThreadPoolExecutor(THREADS) as pool:
        return {ino: f for made in pool.map(directory, range(0, FILES, PER_DIRECTORY)) for ino, f in made.items()}


def keep_files_apart():
    """From the main thread: its children would close them, which waits for the catalog."""
    isolate.libc_call("unshare", CLONE_FILES)


class Guest(workload.Writer):
    def run(self):
        keep_files_apart()
        super().run()


class Changes(threading.Thread):
    """Goes on until its mount fails."""

    def __init__(self, mount, files):
        super().__init__(daemon=True)
        self.mount, self.files, self.dice, self.done = mount, files, random.Random(SEED), 0
        self.now = {ino: f.path for ino, f in files.items() if f.data}
        self.error = None
        self.start()

    def run(self):
        keep_files_apart()
        try:
            while True:
                self.step(f"/new{self.done}", *self.dice.sample(list(self.now), 2))
                self.done += 1
                time.sleep(0.002)
        except OSError as e:
            self.error = e

    def step(self, new, one, other):
        kind, path, data = self.done % 5, self.mount + self.now[one], content(self.dice)
        if kind == 0:
            ino = append(self.mount + new, data)
            self.files[ino], self.now[ino] = File("", data), new
        elif kind == 1:
            self.files[one].maybe = data
            append(path, data)
            self.files[one].data += data
            self.files[one].maybe = b""
        elif kind == 2:
            os.rename(path, self.mount + new)
            self.now[one] = new
        elif kind == 3:
            self.files[other].deleted = True
            os.rename(path, self.mount + self.now[other])
            self.now[one] = self.now.pop(other)
        else:
            self.files[one].deleted = True
            os.unlink(self.mount + self.now.pop(one))


def listing(mount):
    """{inode: path} of all files."""
    found, directories = {}, [""]
    for directory in directories:
        for entry in os.scandir(mount + directory):
            if entry.is_dir():
                directories.append(f"{directory}/{entry.name}")
            else:
                found[entry.inode()] = f"{directory}/{entry.name}"
    return found


def check_file(mount, f, path, line):
    findings = line.findings if line else []
    if not path:
        if not f.deleted or (f.path and "deleted" not in findings):
            raise Failure(f"{f.path or 'a young file'} is gone; the report says {line}")
        return
    expect("a file's path", path, line.path if line else f.path)
    try:
        found = read(mount + path) if f.data else b""
    except OSError as e:
        if not (f.deleted and "damaged" in findings and e.errno == errno.EIO):
            raise Failure(f"{path}: {e}; the report says {line}") from None
        return
    shortened = f.deleted and line and f.data.startswith(found)
    more = found[len(f.data):]
    if not shortened and (not found.startswith(f.data) or (more.strip(b"\0") if "size" in findings else more) and not f.maybe):
        raise Failure(f"{path} has {len(found)} bytes that are not its {len(f.data)}; the report says {line}")


def check_files(mount, files, guests, report):
    paths = listing(mount)
    with ThreadPoolExecutor(THREADS + 10) as pool:
        list(pool.map(lambda ino: check_file(mount, files[ino], paths.get(ino), report.get(ino)), files))
    for ino, guest in guests.items():
        expect(f"what is wrong with the image of guest {guest.number}", workload.check(mount + paths[ino], guest), [])
    expect("unknown files that are not in the report", paths.keys() - files.keys() - guests.keys() - report.keys(), set())
    for finding in ("found", "deleted"):
        expect(f"whether any file is {finding}", any(finding in line.findings for line in report.values()), True)


def start_guest(cluster, number):
    guest = Guest(number, f"{cluster.mount(cluster.sites[number % 3])}/guest{number}", pace=0.01)
    guest.start()
    wait_for("a guest to write", lambda: guest.count() > 0)
    return os.stat(guest.path).st_ino, guest


def collected_by(cluster, core):
    return json.loads(cluster.distcloud("--json", "server", "show", str(core.id)))["replica"]["files_deleted"]


def collected(cluster, but=None):
    return sum(collected_by(cluster, s) for s in cluster.of("core") if s is not but)


def fences(cluster):
    return [read(f"{s.directory}/catalog.seen") for s in cluster.of("core")]


def interrupt(cluster, hint, image):
    """Kills a restore once it has changed a core server."""
    before = fences(cluster)
    process = hint.popen(lost_votes.argv_at(hint, "catalog", "restore", "--confirm", image), stdout=subprocess.DEVNULL)
    wait_for("the restore to fence a core server", lambda: fences(cluster) != before, every=0.002)
    process.kill()
    process.wait()


def close_unsynced(mount):
    """Returns the files by their paths. Their sizes are reported to the catalog a second later."""
    os.truncate(f"{mount}/grown", BLOCK - 7)
    write(f"{mount}/copied", b"x" * 5000)
    return {"/grown": File("/grown", b"old".ljust(BLOCK - 7, b"\0")), "/copied": File("", b"x" * 5000)}


def sync_later(cluster, mount, closed):
    """As `sync FILE` does, once the catalog has their sizes. Returns the files by their inodes."""
    for path, f in closed.items():
        wait_for(f"the catalog to have the size of {path}",
                 lambda: json.loads(cluster.distcloud("--json", "file", "show", path))["size"] == len(f.data))
        with Opened(mount + path, os.O_RDONLY) as fd:
            os.fsync(fd)
    return {os.stat(mount + path).st_ino: f for path, f in closed.items()}


def lose_all(cluster, files, image):
    """Returns the guests by their images' inodes."""
    guests = dict(start_guest(cluster, number) for number in range(3))
    mount = cluster.mount(cluster.sites[0])
    append(f"{mount}/grown", b"old")
    cluster.distcloud("policy", "set", "--compression", "on")
    at(cluster.of("hint")[0], "catalog", "save", image)
    guests.update([start_guest(cluster, 3)])
    changes = Changes(cluster.mount(cluster.sites[1]), files)
    wait_for("changes", lambda: changes.done > CHANGES or changes.error, 300)
    wait_for("every core server to collect deleted files", lambda: all(collected_by(cluster, s) > 20 for s in cluster.of("core")), 300, 0.3)
    # Not earlier: if a server stalls between close and sync, the lease is released and no path is recorded.
    files.update(sync_later(cluster, mount, close_unsynced(mount)))
    drained = cluster.of("core")[-1].id
    cluster.distcloud("server", "drain", str(drained))
    done = changes.done
    wait_for("changes during the drain", lambda: changes.done > done + 25 or changes.error, 300)
    expect("the drain's state", [s["state"] for s in cluster.status()["servers"] if s["id"] == drained], ["draining"])
    expect("errors before the loss", [w.error for w in (changes, *guests.values()) if w.error], [])
    lost_votes.destroy(cluster.of("hint"))
    return guests, changes


def all_lost(cluster):
    """Returns the seconds from the order to restore until all mounts are back."""
    cluster.start()
    (first, *others), image = cluster.of("hint"), f"{cluster.root}/saved.img"
    step("the cluster runs")
    files = fill(cluster)
    step(f"{FILES} files are made")
    guests, changes = lose_all(cluster, files, image)

    step("the hint servers are destroyed")
    says(at(first, "catalog", "restore", image, well=(1,)), " ago", "Nothing has been changed")
    expect("the hint server's directory after a dry run", os.listdir(first.directory), [])
    interrupt(cluster, first, image)
    acknowledged, began = [guest.count() for guest in guests.values()], time.monotonic()
    said = at(first, "catalog", "restore", "--confirm", image)
    print(said, flush=True)
    says(said, f"{len(cluster.of('core'))} core servers take part\n")
    first.start()
    for s in others:
        lost_votes.rejoin(s)
    lost_votes.add_votes(first, others)
    expect("what guests wrote with their old leases", [guest.count() for guest in guests.values()], acknowledged)
    left = cluster.of("access")[0]
    wait_for("an access server that was left running to be refused", lambda: b"the hint servers have an" in read(f"{left.base}.log"))
    expect("its problem", [p["code"] for p in cluster.status()["problems"] if p["server"] == left.id], ["not-rejoined"])
    for s in cluster.of("access"):
        lost_votes.rejoin(s)
    changes.join()
    cluster.wait_mounted()
    took = time.monotonic() - began
    step(f"the datastore is back after {took:.0f} s")

    says(cluster.distcloud("status", well=(1,)), "is not finished")
    says(cluster.distcloud("policy", "show"), "compression: on")
    says(lost_votes.report_of(first), "Names, owners and modes are as of")
    report, mount, before = lost_votes.lines_of(lost_votes.report_of(first)), cluster.mount(cluster.sites[2]), collected(cluster)
    append(f"{mount}/garbage", b"stays")
    os.unlink(f"{mount}/garbage")
    check_files(mount, files, guests, {line.ino: line for line in report})
    expect("a file that was synced long after its close",
           [(line.findings, line.size) for line in report if line.was == "/copied"], [(["found"], 5000)])
    step("all files are read")
    expect("files that were collected before the end", collected(cluster), before)
    for line in report:
        if "damaged" in line.findings:
            expect(f"whether {line.path}, which is damaged, was deleted", line.ino in files and files[line.ino].deleted, True)
            says(cluster.distcloud("why", line.path, well=(1,)), "gives EIO")
            os.unlink(mount + line.path)
    cluster.distcloud("catalog", "finish")
    wait_for("garbage to be collected", lambda: collected(cluster) > before, 120, 0.3)
    expect("whether the restore is open", cluster.status()["restore"]["open"], False)
    return took


def refusals(cluster, hint):
    """While the other two have their majority."""
    hint.stop()
    before = state_of([hint.directory])
    says(at(hint, "catalog", "restore", "--confirm", hint.directory, well=(2,)), "2 of the 3 old votes answer")
    expect("the directory after a refusal", state_of([hint.directory]), before)
    hint.start()
    says(cluster.distcloud("catalog", "finish", well=(2,)), "never been restored")


def survivor(cluster):
    cluster.start()
    cluster.demand_tls()
    (hint, *lost), cores, mount = cluster.of("hint"), cluster.of("core"), cluster.mount(cluster.sites[0])
    refusals(cluster, hint)
    append(f"{mount}/kept", b"old")
    wait_for_images(cluster, cores[:1])
    wait_for("the hint server to have the file", lambda: cluster.health() == "healthy")
    cores[2].kill()
    append(f"{mount}/kept", b" and new")
    lost_votes.destroy(lost)
    says(at(hint, "catalog", "restore", hint.directory, well=(2,)), "stop it first")
    hint.stop()
    write(f"{cluster.root}/cut.img", b"no image")
    at(hint, "catalog", "restore", "--confirm", f"{cluster.root}/cut.img", well=(2,))
    shutil.copytree(f"{hint.directory}/catalog", f"{cluster.root}/cut/catalog")
    os.truncate(f"{cluster.root}/cut/catalog/data.mdb", 9000)
    says(at(hint, "catalog", "restore", "--confirm", f"{cluster.root}/cut", well=(2,)), "is probably damaged")
    says(at(hint, "catalog", "restore", cores[0].directory, well=(1,)), "/backups/catalog-")
    cores[1].kill()
    says(at(hint, "catalog", "restore", "--confirm", hint.directory, well=(2,)), "--accept-loss")
    cores[1].start()
    wait_for("the core server to start", lambda: read(f"{cores[1].base}.log").count(b" core.up: ") == 2)
    says(at(hint, "catalog", "restore", "--confirm", hint.directory), f"new disk: {cores[2].id}")
    hint.start()

    def token():
        return at(hint, "invite").split("distcloud join ")[1].split()[0]
    at(hint, "catalog", "rejoin")
    says(at(hint, "invite"), "distcloud catalog rejoin TOKEN")
    problems = json.loads(at(hint, "--json", "status", well=(1,)))["problems"]
    expect("whether servers that wait are told to rejoin",
           {"catalog rejoin" in p["remedy"] for p in problems if p["server"] in {s.id for s in cluster.of("access")}}, {True})
    says(at(cores[1], "--timeout", "1s", "catalog", "rejoin", well=(2,)), "needs a token")
    cluster.distcloud("catalog", "rejoin", token())
    says(at(lost[0], "catalog", "rejoin", token()), f"distcloud vote add {lost[0].id}")
    for s in lost:
        lost_votes.rejoin(s, token())
    for s in cores + cluster.of("access"):
        lost_votes.rejoin(s)
    cluster.wait_mounted()
    expect("the file", read(f"{mount}/kept"), b"old and new")
    says(cluster.distcloud("status", well=(1,)), f"core server {cores[2].id} on {os.uname().nodename} took no part")
    says(at(cores[2], "catalog", "rejoin"), "is let in now")
    lost_votes.add_votes(hint, lost)
    cluster.distcloud("catalog", "finish")
    cluster.wait_healthy()
    for s in (hint, cores[0]):
        s.kill()
    expect("the file without the first site", read(f"{cluster.mount(cluster.sites[2])}/kept"), b"old and new")


def older(cluster):
    def upgrade(core):
        core.stop()
        del core.program
        core.start()
        wait_for("the core server to start", lambda: read(f"{core.base}.log").count(b" core.up: ") == 2)

    for s in cluster.servers:
        s.program = lambda kind=s.kind: f"{cluster.bindir}/previous-level/{PROGRAM[kind]}"
    cluster.start()
    hint, (new, *old), image = cluster.of("hint")[0], cluster.of("core"), f"{cluster.root}/saved.img"
    append(f"{cluster.mount(cluster.sites[0])}/kept", b"old")
    at(hint, "catalog", "save", image)
    lost_votes.destroy(cluster.of("hint"))
    upgrade(new)
    before = fences(cluster)
    for options in ([], ["--confirm"], ["--confirm", "--accept-loss"]):
        said = at(hint, "catalog", "restore", *options, image, well=(2,))
        says(said, "install this release", *(f"core server {s.id} at {s.address} runs an older release" for s in old))
        expect("whether the upgraded server is named", new.address in said, False)
    expect("the fences after the refusals", fences(cluster), before)
    expect("the files of a catalog", os.listdir(f"{hint.directory}/catalog"), [])
    for s in old:
        upgrade(s)
    says(at(hint, "catalog", "restore", "--confirm", image), "3 core servers take part\n")
    for s in [hint, *cluster.of("access")]:
        del s.program
    bring_back(cluster)
    expect("the file", read(f"{cluster.mount(cluster.sites[2])}/kept"), b"old")


def thin(cluster):
    cluster.start()
    cluster.wait_healthy()
    hint, image, size = cluster.of("hint")[0], f"{cluster.root}/saved.img", 32 * BLOCK
    path, data = f"{cluster.mount(cluster.sites[0])}/thin", random.Random(SEED).randbytes(size)
    append(path, data)
    read(f"{cluster.mount(cluster.sites[1])}/thin")     # its writer gives it back
    at(hint, "catalog", "save", image)
    run(["fallocate", "--punch-hole", "--offset", str(BLOCK), "--length", str(size - BLOCK), path])
    run(["sync", path])
    lost_votes.destroy(cluster.of("hint"))
    at(hint, "catalog", "restore", "--confirm", image)
    expect("damaged files", [line for line in bring_back(cluster) if "damaged" in line.findings], [])
    expect("whether the image has its first block, and zeros",
           read(f"{cluster.mount(cluster.sites[2])}/thin") == data[:BLOCK].ljust(size, b"\0"), True)


def gaps(cluster):
    """Two files are deleted after the image, while one disk of a site is away. Only that one keeps its blocks of them."""
    def stall():
        return next((c for c in cluster.status()["checks"] if c["code"] == "stall-damaged"), None)

    cluster.start()
    cluster.wait_healthy()
    hint, away, image = cluster.of("hint")[0], cluster.of("core")[0], f"{cluster.root}/saved.img"
    mount, data = cluster.mount(cluster.sites[0]), random.Random(SEED).randbytes(32 * BLOCK)
    for name in ("one", "two"):
        append(f"{mount}/{name}", data)
        read(f"{cluster.mount(cluster.sites[1])}/{name}")     # its writer gives it back
    cluster.wait_healthy()
    at(hint, "catalog", "save", image)
    away.stop()
    for name in ("one", "two"):
        os.unlink(f"{mount}/{name}")
    wait_for("the others to delete them", lambda: collected(cluster, but=away) == 2 * (len(cluster.of("core")) - 1), 120, 0.5)
    lost_votes.destroy(cluster.of("hint"))
    away.start()
    wait_for("the core server to start", lambda: read(f"{away.base}.log").count(b" core.up: ") == 2)
    at(hint, "catalog", "restore", "--confirm", image)
    expect("damaged files", [line.was for line in bring_back(cluster) if "damaged" in line.findings], ["/one", "/two"])
    cluster.distcloud("server", "drain", str(away.id))
    found = wait_for("the stall", stall, 120, 0.5)
    says(found["remedy"], "delete it, or accept them with distcloud ")
    os.unlink(mount + found["culprit"])
    found = wait_for("the other file's stall", lambda: (c := stall()) and c["culprit"] != found["culprit"] and c, 120, 0.5)
    cluster.distcloud(*found["remedy"].partition("distcloud ")[2].replace("PATH", found["culprit"]).split())
    wait_for("the drain to end", lambda: state(cluster, away) == "drained", 120, 0.5)
    expect("the problems", {c["code"] for c in cluster.status()["checks"]} & {"stall-damaged", "files-damaged"}, set())
    left = read(mount + found["culprit"])
    expect("whether blocks are as written, or zeros", {left[n:n + BLOCK] == data[n:n + BLOCK] for n in range(0, len(data), BLOCK)
                                                       if any(left[n:n + BLOCK])}, {True})


def far(bindir, root):
    with net.Network(topology.load(os.path.join(folders.TOPOLOGIES, "triangle-30ms.conf")), root, bindir) as network:
        network.wait_converged(60)
        cluster = NetCluster(network, OPTIONS)
        try:
            took = all_lost(cluster)
        finally:
            cluster.remove()
    guard.step(f"{FILES} files were restored in {took:.0f} s")
    guard.expect("within 15 minutes", took < SECONDS_FAR)


if __name__ == "__main__":
    if sys.argv[3:] == ["far"]:
        sys.exit(guard.main(far))
    if sys.argv[3:] == ["survivor"]:
        sys.exit(main_guard(survivor, Cluster(*sys.argv[1:3], cores=1, options={**OPTIONS, "hint": {"backup_every": "500ms"}})))
    if sys.argv[3:] == ["older"]:
        sys.exit(main_guard(older, Cluster(*sys.argv[1:3], cores=1, options=OPTIONS)))
    if sys.argv[3:] in (["thin"], ["gaps"]):
        sys.exit(main_guard(thin if sys.argv[3] == "thin" else gaps, Cluster(*sys.argv[1:3], options=OPTIONS)))
    sys.exit(main_guard(all_lost, Cluster(*sys.argv[1:3], options=OPTIONS)))
