"""A booted guest that reads, writes and commits at once, with its disks on the mount and by NBD; and sixteen such disks,
driven by fio. The cluster has TLS. Each figure is the median of five turns, in which the ways alternate."""

import glob
import json
import os
import statistics
import tempfile
from typing import Any, Iterator

import guest_image
import guests
import qemu
from cluster import Failure, run

TURNS, GUEST_MS, FIO_SECONDS = 5, 1000, 2
IMAGES, DISK_BYTES, IMAGE_BYTES = 16, 64 << 20, 16 << 20
NBD = "NBD"
WAYS = {NBD: "vda", "mount, io_uring": "vdb", "mount, threads": "vdc"}
ROWS = {    # the jobs of guest_load, of which the first counts
    "a writer alone, /s": "w", "the writer beside a commit loop, /s": "wc",
    "a reader alone, /s": "r", "the reader beside both, /s": "rwc",
    "a commit loop alone, /s": "c", "the commit loop beside a copy, /s": "ck",
}
RATIOS = {"the writer beside commits, to the writer alone": ("wc", "w", 0.65),
          "the reader beside both, to the reader alone": ("rwc", "r", 0.35)}
READ_TRIPS = 0.2
INIT = """#!/bin/sh
mount -t proc proc /proc
mount -t devtmpfs dev /dev
for m in {modules}; do modprobe $m; done
exec </dev/ttyS0 >/dev/ttyS0 2>&1
stty -echo
echo "guest ready"
while read -r line; do eval "$line"; echo "done $?"; done
"""


def uri(server: Any, path: str, form: str = "raw") -> str:
    said = run([os.path.join(server.cluster.bindir, "distcloud"), "--config", server.config, "--json", "nbd", "uri",
                "--format", form, path])
    return str(json.loads(said)["uri"])


def boot(server: Any, directory: str, scratch: str) -> Any:
    os.environ["PATH"] += ":/sbin:/usr/sbin"
    tree, load = guest_image.fetch_kernel(os.path.join(directory, "guest")), f"{server.cluster.bindir}/guest_load"
    initrd = guest_image.make_initramfs(tree, scratch, INIT, files=[load])
    disks = [guests.image(f"{server.mount}/{name}", DISK_BYTES) for name in WAYS.values()]
    extra = ["-kernel", glob.glob(f"{tree}/boot/vmlinuz-*")[0], "-initrd", initrd, "-append", "console=ttyS0 quiet no_timer_check"]
    for disk, aio in zip(disks[1:], ("io_uring", "threads")):
        extra += ["-drive", f"file={disk},if=virtio,format=raw,cache=none,aio={aio}"]
    guest = qemu.Guest(uri(server, disks[0]), "raw", extra)
    guest.expect("guest ready")
    return guest


def guest_rows(server: Any, directory: str, scratch: str) -> Iterator[str]:
    found: dict[tuple[str, str], list[float]] = {}
    guest = boot(server, directory, scratch)
    try:
        for _ in range(TURNS):
            for way, disk in WAYS.items():
                for jobs in ROWS.values():
                    guest.send(f"{server.cluster.bindir}/guest_load /dev/{disk} {GUEST_MS} {jobs}")
                    said = guest.expect(("rates ", "done "), 60)
                    if said.startswith("done ") or guest.expect("done ") != "done 0":
                        raise Failure(f"the guest's I/O has failed:\n{guest.console()}")
                    found.setdefault((way, jobs), []).append(float(said.split()[1]))
    finally:
        guest.kill()
    for name, jobs in ROWS.items():
        yield f"| {name} | " + " | ".join(f"{statistics.median(found[way, jobs]):,.0f}" for way in WAYS) + " | | |"
    for name, (beside, alone, least) in RATIOS.items():
        ratio = {way: statistics.median(a / b for a, b in zip(found[way, beside], found[way, alone])) for way in WAYS}
        yield f"| {name} | " + " | ".join(f"{r:.2f}" for r in ratio.values()) + \
            f" | >= {least} | {'yes' if ratio[NBD] >= least else 'NO'} |"


def many(targets: list[list[str]]) -> tuple[float, float]:
    """Requests a second, and the median read in ms."""
    jobs = [word for i, target in enumerate(targets) for word in (f"--name={i}", *target)]
    # Threads: the first process of fio connects too, and a second process would be a second writer.
    said = run(["fio", "--thread", "--output-format=json", "--group_reporting", "--time_based", f"--runtime={FIO_SECONDS}s", "--rw=randrw",
                "--rwmixread=70", "--bs=4k", "--iodepth=4", "--fsync=16", f"--size={IMAGE_BYTES}", *jobs])
    job = json.JSONDecoder().raw_decode(said[said.index("{"):])[0]["jobs"][0]
    return job["read"]["iops"] + job["write"]["iops"], job["read"]["clat_ns"]["percentile"]["50.000000"] / 1e6


def image_rows(server: Any, rtt_ms: float) -> Iterator[str]:
    paths = [guests.image(f"{server.mount}/image{i}", IMAGE_BYTES) for i in range(IMAGES)]
    ways = [[["--ioengine=nbd", f"--uri={uri(server, path)}"] for path in paths],
            [["--ioengine=io_uring", "--direct=1", f"--filename={path}"] for path in paths]]
    turns = [[many(targets) for targets in ways] for _ in range(TURNS)]
    (rate, read), (mount_rate, mount_read) = ([statistics.median(turn[way][k] for turn in turns) for k in (0, 1)] for way in (0, 1))
    yield f"| sixteen images: requests, /s | {rate:,.0f} | {mount_rate:,.0f} | | >= the mount | {'yes' if rate >= mount_rate else 'NO'} |"
    yield (f"| sixteen images: the median read, in round trips | {read / rtt_ms:.2f} | {mount_read / rtt_ms:.2f} | | "
           f"<= {READ_TRIPS} | {'yes' if read / rtt_ms <= READ_TRIPS else 'NO'} |")


def rows(cluster: Any, directory: str, rtt_ms: float) -> Iterator[str]:
    """The lines of a table."""
    server = cluster.of("access")[0]
    cluster.demand_tls()
    with tempfile.TemporaryDirectory(dir="/run") as sockets, tempfile.TemporaryDirectory(dir=directory) as scratch:
        server.options.update(nbd="yes", nbd_directory=sockets)
        server.write_config()
        run([server.program(), "--reload", str(server.main_pid())])
        yield f"| at {rtt_ms:g} ms | {' | '.join(WAYS)} | bound for NBD | met |\n|{' --- |' * (len(WAYS) + 3)}"
        if os.environ.get("WHAT") != "images":
            yield from guest_rows(server, directory, scratch)
        yield from image_rows(server, rtt_ms)
