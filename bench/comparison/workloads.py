"""What is measured. Each workload also checks that no cache has answered in place of a disk or another site."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from cluster import Failure

from .client import Image, Job, Report
from .system import BUSY_IMAGES, BUSY_SHARE, RTT_MS, System

MIB, PAGE = 1 << 20, 4096
LOSS = 0.01
SNAPSHOTS, KEPT, AGING_BYTES = 10, 5, 32 << 10
BULK = ["--bs=4M", "--iodepth=8"]
FILL_RATE_MIN = 10 * MIB
READS_EACH, COMMITS_EACH = 14, 6        # a second, of the average busy image at the fixed rate
FIXED_RATE = BUSY_IMAGES * (READS_EACH + COMMITS_EACH)


class Doubtful(Failure):
    """The figure is not to be trusted."""


class Figure(NamedTuple):
    values: list[float]     # one for each row of the workload
    reports: list[Report]


def runtime(seconds: float) -> str:
    return f"--runtime={seconds * 1e3:.0f}ms"


def rate(side: Report) -> float:
    """Bytes a second."""
    if not side["io_bytes"]:
        raise Doubtful("no request ended in time; give a longer RUNTIME")
    return float(side["io_bytes"] / side["runtime"] * 1e3)


def commit_ms(report: Report) -> float:
    return float(report["write"]["lat_ns"]["mean"] + report["sync"]["lat_ns"]["mean"]) / 1e6


class Guest:
    """Has two large images: `small` gets small writes, and `bulk` all else. Only two workloads use the `busy` ones."""

    def __init__(self, system: System, seconds: float) -> None:
        self.system, self.sites, self.seconds = system, system.sites, seconds
        self.has_written, self.is_aged = False, False
        self.busy: list[Image] = []
        self.small, self.bulk = self.filled(["small", "bulk"], self.sites.image_bytes)

    def filled(self, names: list[str], size: int) -> list[Image]:
        """New images, written whole."""
        with ThreadPoolExecutor() as pool:
            images = list(pool.map(lambda name: Image(self.system.create(name, size), size), names))
        total = size * len(images)
        with self.sites.unlimited():
            report = self.writer(images, "--rw=write", "--bs=4M", f"--iodepth={BUSY_IMAGES // len(images)}").report(total / FILL_RATE_MIN)
            self.system.wait_idle()
        if report["write"]["io_bytes"] != total:
            raise Failure(f"fio wrote only {report['write']['io_bytes']} of the images' {total} bytes")
        return images

    def prepare(self, workload: "Workload") -> None:
        self.system.tell_links(workload.uplinks)
        self.sites.links(workload.rtt_ms, workload.loss, workload.uplinks)
        if workload.aged:
            self.age()
        if workload.busy and not self.busy:
            self.busy = self.filled([f"busy{number}" for number in range(BUSY_IMAGES)], self.sites.image_bytes // BUSY_SHARE)

    def writer(self, images: list[Image], *options: str) -> Job:
        self.has_written = True
        return Job(self.system, images, [*options, *(["--end_fsync=1"] if self.system.flushed else [])])

    def committer(self, images: list[Image], *options: str, flush_every: int = 1) -> Job:
        """Has one request under way on each image. With more, fio's engine for librbd waits for the oldest one, and
        would collect finished reads only after a flush."""
        return Job(self.system, images, ["--bs=4k", "--time_based", *([f"--fsync={flush_every}"] if self.system.flushed else []), *options])

    def check_commit(self, ms: float) -> None:
        if ms < 0.98 * self.sites.rtt_ms:
            raise Doubtful(f"a commit took {ms:.1f} ms, less than the way to another site")

    def check_replicated(self, report: Report, traffic_before: int) -> None:
        sent, written = self.sites.traffic() - traffic_before, report["write"]["io_bytes"]
        if sent < written:
            raise Doubtful(f"of {written} bytes only {sent} have left the site")
        self.count_catching_up(report)

    def count_catching_up(self, report: Report) -> None:
        """A replica that still lags when its image is closed becomes stale. Its repair is part of the writes."""
        began = time.monotonic()
        if self.system.left_a_replica_out():
            self.system.wait_idle()
            report["write"]["runtime"] += (time.monotonic() - began) * 1e3

    def commits(self, image: Image | None = None) -> Figure:
        """The mean time of a write of 4 KiB and its flush."""
        before = self.sites.flushes()
        report = self.committer([image or self.small], "--rw=randwrite", runtime(self.seconds), "--ramp_time=500ms").report(self.seconds)
        count, after = report["write"]["total_ios"], self.sites.flushes()
        ms = 1e3 * PAGE / rate(report["write"])
        self.check_commit(ms)
        if before is not None and after is not None and after - before < count:
            raise Doubtful(f"{count} commits made only {after - before} flushes of the disk")
        return Figure([ms], [report])

    def passes(self, side: str, unit: int, one_pass: Callable[[float], Report]) -> Figure:
        """Units a second. A pass touches no page twice, so a fast system needs several to fill the turn."""
        reports, seconds = [], 0.0
        while seconds < 0.999 * self.seconds:
            reports.append(one_pass(max(self.seconds - seconds, self.seconds / 10)))
            seconds += reports[-1][side]["io_bytes"] / rate(reports[-1][side])
        return Figure([sum(report[side]["io_bytes"] for report in reports) / seconds / unit], reports)

    def write_pass(self, seconds: float, image: Image, *options: str) -> Report:
        """Lasts until its flush has returned."""
        before = self.sites.traffic()
        report = self.writer([image], runtime(seconds), *options).report(seconds)
        self.check_replicated(report, before)
        return report

    def writes(self, image: Image, unit: int, *options: str) -> Figure:
        return self.passes("write", unit, lambda seconds: self.write_pass(seconds, image, *options))

    def copy(self) -> Figure:
        return self.writes(self.bulk, MIB, "--rw=write", *BULK)

    def read_pass(self, seconds: float, *options: str) -> Report:
        if self.has_written:
            self.system.prepare_reads()
            self.has_written = False
        self.system.drop_caches()
        before, received = self.sites.bytes_read(), self.sites.traffic(inward=True)
        report = Job(self.system, [self.bulk], [runtime(seconds), *options]).report(seconds)
        from_disk, read = self.sites.bytes_read() - before, report["read"]["io_bytes"]
        if from_disk < 0.9 * read:
            raise Doubtful(f"of {read} bytes only {from_disk} came from the disk")
        received = self.sites.traffic(inward=True) - received
        if self.system.must_read_here and received > MIB + 0.2 * read:
            raise Doubtful(f"of {read} bytes {received} came from other sites, though this one has a replica")
        return report

    def reads(self, unit: int, *options: str) -> Figure:
        return self.passes("read", unit, lambda seconds: self.read_pass(seconds, *options))

    def scan(self) -> Figure:
        return self.reads(MIB, "--rw=read", "--bs=4M", "--iodepth=4")

    def beside_a_copy(self) -> Figure:
        copy = self.writer([self.bulk], "--rw=write", *BULK, "--time_based", runtime(self.seconds + 600))
        try:
            figure = self.commits()
            if not copy.running():
                raise Doubtful("the copy ended before the commits")
        finally:
            copy.stop()
            report = copy.report(0)
        self.count_catching_up(report)
        return Figure([*figure.values, rate(report["write"]) / MIB], [*figure.reports, report])

    def mixed(self, images: list[Image], flush_every: int) -> Report:
        """Random reads and writes. Caches may answer the reads."""
        before = self.sites.traffic()
        report = self.committer(images, "--rw=randrw", "--rwmixread=70", runtime(self.seconds), "--ramp_time=2",
                                flush_every=flush_every).report(self.seconds)
        self.check_replicated(report, before)
        return report

    def flat_out(self) -> Figure:
        report = self.mixed(self.busy, 16)
        return Figure([(rate(report["read"]) + rate(report["write"])) / PAGE], [report])

    def at_a_fixed_rate(self) -> Figure:
        """The images' rates differ a little, or all would ask at the same moments. fio's Poisson process crashes at a flush."""
        shares = [0.9 + 0.2 * number / (BUSY_IMAGES - 1) for number in range(BUSY_IMAGES)]
        rates = [f"--rate={share * READS_EACH * PAGE:.0f},{share * COMMITS_EACH * PAGE:.0f}" for share in shares]
        report = self.mixed([Image([*image.options, option], image.size) for image, option in zip(self.busy, rates)], 1)
        reached, read = (rate(report["read"]) + rate(report["write"])) / PAGE, report["read"]
        if abs(reached / FIXED_RATE - 1) > 0.1:
            raise Doubtful(f"the images made {reached:.0f} requests a second, not {FIXED_RATE}")
        self.check_commit(commit_ms(report))
        return Figure([read["lat_ns"]["mean"] / 1e6, commit_ms(report)], [report])

    def age(self) -> None:
        """After each snapshot 1 % of the pages is overwritten. The oldest snapshots are deleted."""
        if self.is_aged:
            return
        for number in range(SNAPSHOTS):
            self.system.take_snapshot("bulk", f"s{number}")
            if number >= KEPT:
                self.system.delete_snapshot("bulk", f"s{number - KEPT}")
            self.writer([self.bulk], "--rw=randwrite", f"--bs={AGING_BYTES}", "--iodepth=32",
                        f"--io_size={self.bulk.size // AGING_BYTES // 100 * AGING_BYTES}").report(self.bulk.size / FILL_RATE_MIN)
        self.system.wait_idle()
        self.is_aged = True

    def after_a_snapshot(self) -> Figure:
        self.system.take_snapshot("bulk", f"s{time.monotonic_ns()}")
        return self.commits(self.bulk)

    def stall(self) -> Figure:
        """The longest wait of a commit. fio outlasts its time while it waits."""
        self.system.wait_idle()
        site = self.system.expect_failures()
        job = self.committer([self.small], "--rw=randwrite", runtime(12))
        time.sleep(2)
        self.sites.cut_off(site)
        if not job.running():
            raise Doubtful("the commits ended before the cut")
        report = job.report(12)
        return Figure([max(report["write"]["lat_ns"]["max"], report["sync"]["lat_ns"]["max"]) / 1e9], [report])


class Row(NamedTuple):
    title: str
    unit: str

    @property
    def less_is_better(self) -> bool:
        return self.unit in ("ms", "s")


class Workload(NamedTuple):
    rows: list[Row]
    measure: Callable[[Guest], Figure]
    rtt_ms: float = RTT_MS
    loss: float = 0
    uplinks: bool = False   # each site has one link, in place of one for each pair
    aged: bool = False
    busy: bool = False
    cuts: bool = False
    turns: int = 2          # three where the systems are close, and one where the links decide
    all_repeat: bool = False    # also the systems that otherwise have one turn


# In the order of a run. No copy follows `commit-0`: TCP and distcloud remember a short round trip for a while.
WORKLOADS = {
    "commit-30": Workload([Row("a commit at 30 ms", "ms")], Guest.commits, 30, turns=1),
    "commit-10": Workload([Row("a commit at 10 ms", "ms")], Guest.commits, turns=1),
    "read": Workload([Row("sequential reads, 4 MiB", "MiB/s")], Guest.scan),
    "read-64k": Workload([Row("sequential reads, 64 KiB", "MiB/s")],
                         lambda g: g.reads(MIB, "--rw=read", "--bs=64k", *g.system.read_ahead)),
    "randread-1": Workload([Row("random reads, depth 1", "/s")], lambda g: g.reads(PAGE, "--rw=randread", "--bs=4k")),
    "randread-32": Workload([Row("random reads, depth 32", "/s")],
                            lambda g: g.reads(PAGE, "--rw=randread", "--bs=4k", "--iodepth=32")),
    "write": Workload([Row("sequential writes, 4 MiB", "MiB/s")], Guest.copy, turns=3, all_repeat=True),
    "beside": Workload([Row("a commit beside a copy", "ms"), Row("a copy beside commits", "MiB/s")], Guest.beside_a_copy),
    "uplink": Workload([Row("one uplink: sequential writes", "MiB/s")], Guest.copy, uplinks=True, turns=3, all_repeat=True),
    "lossy-commit": Workload([Row("1 % loss: a commit", "ms")], Guest.commits, loss=LOSS, turns=1),
    "lossy-write": Workload([Row("1 % loss: sequential writes", "MiB/s")], Guest.copy, loss=LOSS, turns=3),
    "randwrite": Workload([Row("random writes, depth 32", "/s")],
                          lambda g: g.writes(g.small, PAGE, "--rw=randwrite", "--bs=4k", "--iodepth=32")),
    "busy": Workload([Row(f"{BUSY_IMAGES} images, flat out", "/s")], Guest.flat_out, busy=True),
    "busy-rate": Workload([Row(f"{BUSY_IMAGES} images at {FIXED_RATE}/s: {what}", "ms") for what in ("a read", "a commit")],
                          Guest.at_a_fixed_rate, busy=True),
    "aged-read": Workload([Row("aged: sequential reads", "MiB/s")], Guest.scan, aged=True),
    "aged-commit": Workload([Row("aged: a commit", "ms")], Guest.after_a_snapshot, aged=True, turns=1),
    "commit-0": Workload([Row("a commit, no distance", "ms")], Guest.commits, 0),
    "cut": Workload([Row("stall when a site is cut off", "s")], Guest.stall, cuts=True, turns=1),
}
