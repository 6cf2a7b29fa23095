#!/usr/bin/env python3
"""A sparse store of over 32 TiB on ext4 keeps data above 16 TiB through kills, snapshots, a scrub and a rescue.
It is the cluster's only one, so no other replica hides a loss.

usage: large_store.py BINDIR DIRECTORY
"""

import json
import os
import random
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.file_systems import FileSystem
from lab.faults.rescuing import Rescue, make_targets
from lab.monitoring.watching import expect
import workload
from cluster import Cluster, main_guard, run, wait_for

PAGE, MIB, TIB = 4096, 1 << 20, 1 << 40
FILE_PAGES = (1 << 32) - 3
NEAR = 2 * 8192     # pages that stay free before the end of a file: two chunks of the bitmap
IMAGE_BYTES = 192 * MIB
NAMES = ("data", "data.1", "data.2")


def enlarge(cluster, core):
    """Free is only what lies around the first border, and all from just before the second. The last file has
    the reserve of 2 %, and little more."""
    ends = (1 << 32, 2 << 32)
    run([f"{cluster.bindir}/mark_used", f"{core.directory}/index",
         *map(str, (0, ends[0] - NEAR // 2, ends[0] + NEAR // 2, ends[1] - NEAR // 2))])
    for name, pages in zip(NAMES, (FILE_PAGES, FILE_PAGES, 2 * FILE_PAGES // 49 + 2048 * MIB // PAGE)):
        with open(f"{core.directory}/{name}", "ab") as f:
            f.truncate(pages * PAGE)


def serves(cluster, core):
    wait_for("the core server", lambda: any(s["id"] == core.id and s["state"] == "up" and s["total"] > 32 * TIB
                                            for s in cluster.status()["servers"]), 180, 0.2)


def overwrite(path, content, draw):
    with open(path, "r+b", buffering=0) as f:
        for size in [PAGE] * 200 + [1000] * 20 + [MIB] * 8:
            at = draw.randrange((len(content) - size) // PAGE) * PAGE
            content[at:at + size] = data = draw.randbytes(size)
            os.pwrite(f.fileno(), data, at)
        os.fsync(f.fileno())


def same(path, content):
    with open(path, "rb") as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        expect(f.read() == content, f"{path} has changed")


def scrub(cluster):
    def ended():
        row = json.loads(cluster.distcloud("--json", "scrub", "status", well=(0, 1)))[0]
        return row["answered"] and not row["running"] and row
    cluster.distcloud("scrub")
    return wait_for("the scrub", ended, 120, 0.1)


def flip(core, name, page):
    """Inverts the stored page with these bytes."""
    with open(f"{core.directory}/{name}", "r+b", buffering=0) as f:
        at = f.read(IMAGE_BYTES * 2).find(page)
        expect(at >= 0 and at % PAGE == 0, f"the page is not in {name}")
        os.pwrite(f.fileno(), flipped := bytes(b ^ 255 for b in page), at)
        os.fsync(f.fileno())
    return flipped


def refuses(core, words):
    said = run([core.program(), "--config", core.config], well=(1,), timeout=120)
    expect(words in said, f"it says {said!r}, without {words!r}")


def without_a_file(cluster, core, files):
    second = f"{core.directory}/data.1"
    os.rename(second, f"{core.directory}/away")
    refuses(core, "the data file data.1 is missing")
    expect(not os.path.exists(second), "data.1 was made anew")
    part = Rescue(cluster, [core], well=(1,))
    expect("data.1" in part.said + part.progress, f"the rescue does not name the file:\n{part.said}")
    with open(second, "wb") as f:
        f.truncate(TIB)
    refuses(core, f"the data file data.1 has {TIB} bytes")
    os.rename(f"{core.directory}/away", second)
    whole = Rescue(cluster, [core], "--snapshots", "--image", cluster.of("hint")[0].directory, well=(0,))
    for name, content in files.items():
        same(f"{whole.files}/{name}", content)


def use(cluster, core):
    mount, draw = cluster.mount(cluster.sites[0]), random.Random(1)
    os.mkdir(f"{mount}/vm")
    content = bytearray(b"".join(draw.randbytes(MIB) for _ in range(IMAGE_BYTES // MIB)))
    with open(f"{mount}/vm/disk", "wb") as f:
        f.write(content)
        os.fsync(f.fileno())
    files = {}
    writer = workload.Writer(1, f"{mount}/guest")
    writer.start()
    for name in ("a", "b"):
        cluster.distcloud("snapshot", "create", f"{mount}/vm/disk", name)
        files[f"vm/.snapshots/{name}/disk"] = bytes(content)
        overwrite(f"{mount}/vm/disk", content, draw)
        core.kill()
        core.start()
        commits = writer.count()
        wait_for("further commits", lambda: writer.count() > commits + 3 or writer.error, 180)
    expect(writer.stop() and not writer.error, f"the writer has failed: {writer.error}")
    files["vm/disk"] = bytes(content)
    cluster.kill_all()
    cluster.start(180)
    serves(cluster, core)
    for name, then in files.items():
        same(f"{mount}/{name}", then)
    expect(not (problems := workload.check(f"{mount}/guest", writer)), "\n".join(problems))
    return files


def test(cluster):
    core, disk = cluster.of("core")[0], FileSystem(f"{cluster.root}/disk", 4096, "ext4")
    disk.make()
    core.directory = f"{disk.mount}/core"
    make_targets(cluster)
    cluster.start()
    wait_for("the new store to become large", lambda: json.loads(cluster.distcloud(
        "--json", "server", "show", str(core.id)))["capacity_limit"] == 128 * TIB)
    cluster.stop()
    enlarge(cluster, core)
    cluster.start(180)
    serves(cluster, core)
    space = os.statvfs(cluster.mount(cluster.sites[0]))
    expect(32 * TIB < space.f_blocks * space.f_frsize < 33 * TIB, f"df says {space}")
    files = use(cluster, core)
    for name in NAMES[1:]:
        expect(os.stat(f"{core.directory}/{name}").st_blocks * 512 > 48 * MIB, f"{name} has got too little")
    row = scrub(cluster)
    expect(row["bad_pages_found"] == 0 and row["bytes_scrubbed"] >= IMAGE_BYTES, f"the scrub: {row}")
    with open(f"{core.directory}/data.2", "rb") as f:
        page = next(p for p in iter(lambda: f.read(PAGE), b"") if any(p) and p in files["vm/disk"])
    page = flip(core, "data.2", page)
    expect(scrub(cluster)["bad_pages_found"] == 1, "the scrub does not find a bad page above 32 TiB")
    flip(core, "data.2", page)
    cluster.stop(120)
    without_a_file(cluster, core, files)
    disk.remove()


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], sites=1, cores=1,
                                      options={"core": {"capacity": "1000TiB", "journal": "64MiB"}})))
