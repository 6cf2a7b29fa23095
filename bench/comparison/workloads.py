"""What is measured. Each workload also checks that no cache has answered in place of a disk or another site."""

import time
from collections.abc import Callable
from typing import NamedTuple

from cluster import Failure

from .client import Job, Report
from .system import RTT_MS, System

MIB, PAGE = 1 << 20, 4096
LOSS = 0.01
SNAPSHOTS, KEPT = 10, 5
BULK = ["--bs=4M", "--iodepth=8"]


class Doubtful(Failure):
    """The figure is not to be trusted."""


class Figure(NamedTuple):
    value: float
    reports: list[Report]


def rate(side: Report) -> float:
    """Bytes a second."""
    if not side["io_bytes"]:
        raise Doubtful("no request ended in time; give a longer RUNTIME")
    return float(side["io_bytes"] / side["runtime"] * 1e3)


class Guest:
    """Has two images, which are written whole first: `small` gets small writes, and `bulk` all else."""

    def __init__(self, system: System) -> None:
        self.system, self.sites, self.is_aged = system, system.sites, False
        self.runtime, self.has_written = "", False
        self.small, self.bulk = (system.create(name, self.sites.image_bytes) for name in ("small", "bulk"))
        for image in (self.small, self.bulk):
            report = self.writer(image, "--rw=write", "--bs=4M", "--iodepth=16").report()
            if report["write"]["io_bytes"] != self.sites.image_bytes:
                raise Failure(f"fio wrote only {report['write']['io_bytes']} bytes of an image")

    def turn(self, workload: "Workload", seconds: float) -> Figure:
        self.runtime = f"--runtime={seconds * 1e3:.0f}ms"
        return workload.measure(self)

    def writer(self, image: list[str], *options: str) -> Job:
        self.has_written = True
        return Job(self.system, [*image, *options, *(["--end_fsync=1"] if self.system.flushed else [])])

    def committer(self, image: list[str], *options: str) -> Job:
        return Job(self.system, [*image, "--rw=randwrite", "--bs=4k", *(["--fsync=1"] if self.system.flushed else []), *options])

    def commits(self, image: list[str] | None = None) -> Figure:
        """The mean time of a write of 4 KiB and its flush."""
        before = self.sites.flushes()
        report = self.committer(image or self.small, self.runtime, "--ramp_time=500ms").report()
        count, after = report["write"]["total_ios"], self.sites.flushes()
        ms = 1e3 * PAGE / rate(report["write"])
        if ms < 0.98 * self.sites.rtt_ms:
            raise Doubtful(f"a commit took {ms:.1f} ms, less than the way to another site")
        if before is not None and after is not None and after - before < count:
            raise Doubtful(f"{count} commits made only {after - before} flushes of the disk")
        return Figure(ms, [report])

    def writes(self, image: list[str], unit: int, *options: str) -> Figure:
        """Units a second, until the last flush has returned. No page is written twice."""
        before = self.sites.traffic()
        report = self.writer(image, self.runtime, *options).report()
        sent, written = self.sites.traffic() - before, report["write"]["io_bytes"]
        if sent < written:
            raise Doubtful(f"of {written} bytes only {sent} have left the site")
        if self.system.left_a_replica_out():
            raise Doubtful("a replica was left out")
        return Figure(rate(report["write"]) / unit, [report])

    def copy(self) -> Figure:
        return self.writes(self.bulk, MIB, "--rw=write", *BULK)

    def reads(self, unit: int, *options: str) -> Figure:
        """Units a second. No page is read twice."""
        if self.has_written:
            self.system.prepare_reads()
            self.has_written = False
        self.system.drop_caches()
        before, received = self.sites.bytes_read(), self.sites.traffic(inward=True)
        report = Job(self.system, [*self.bulk, self.runtime, *options]).report()
        from_disk, read = self.sites.bytes_read() - before, report["read"]["io_bytes"]
        if from_disk < 0.9 * read:
            raise Doubtful(f"of {read} bytes only {from_disk} came from the disk")
        received = self.sites.traffic(inward=True) - received
        if self.system.must_read_here and received > MIB + 0.2 * read:
            raise Doubtful(f"of {read} bytes {received} came from other sites, though this one has a replica")
        return Figure(rate(report["read"]) / unit, [report])

    def scan(self) -> Figure:
        return self.reads(MIB, "--rw=read", "--bs=4M", "--iodepth=4")

    def beside_a_copy(self) -> Figure:
        copy = self.writer(self.bulk, "--rw=write", *BULK, "--time_based", "--runtime=600")
        try:
            figure = self.commits()
            if not copy.running():
                raise Doubtful("the copy ended before the commits")
        finally:
            copy.stop()
        return Figure(figure.value, [*figure.reports, copy.report()])

    def age(self) -> None:
        """After each snapshot 1 % of the pages is overwritten. The oldest snapshots are deleted."""
        if self.is_aged:
            return
        for number in range(SNAPSHOTS):
            self.system.take_snapshot("bulk", f"s{number}")
            if number >= KEPT:
                self.system.delete_snapshot("bulk", f"s{number - KEPT}")
            self.writer(self.bulk, "--rw=randwrite", "--bs=4k", "--iodepth=32",
                        f"--io_size={self.sites.image_bytes // PAGE // 100 * PAGE}").report()
        self.system.wait_idle()
        self.is_aged = True

    def after_a_snapshot(self) -> Figure:
        self.system.take_snapshot("bulk", f"s{time.monotonic_ns()}")
        return self.commits(self.bulk)

    def stall(self) -> Figure:
        """The longest wait of a commit. fio outlasts its time while it waits."""
        self.system.wait_idle()
        site = self.system.expect_failures()
        job = self.committer(self.small, "--runtime=12")
        time.sleep(2)
        self.sites.cut_off(site)
        if not job.running():
            raise Doubtful("the commits ended before the cut")
        report = job.report()
        return Figure(max(report["write"]["lat_ns"]["max"], report["sync"]["lat_ns"]["max"]) / 1e9, [report])


class Workload(NamedTuple):
    title: str
    unit: str
    measure: Callable[[Guest], Figure]
    rtt_ms: float = RTT_MS
    loss: float = 0
    aged: bool = False
    cuts: bool = False
    once: bool = False      # the links decide, not the processor: one turn of twice the time

    @property
    def less_is_better(self) -> bool:
        return self.unit in ("ms", "s")


# In the order of a run. No copy follows `commit-0`: TCP and distcloud remember a short round trip for a while.
WORKLOADS = {
    "commit-30": Workload("a commit at 30 ms", "ms", Guest.commits, 30, once=True),
    "commit-10": Workload("a commit at 10 ms", "ms", Guest.commits, once=True),
    "read": Workload("sequential reads, 4 MiB", "MiB/s", Guest.scan),
    "read-64k": Workload("sequential reads, 64 KiB", "MiB/s",
                         lambda g: g.reads(MIB, "--rw=read", "--bs=64k", *g.system.read_ahead)),
    "randread-1": Workload("random reads, depth 1", "/s", lambda g: g.reads(PAGE, "--rw=randread", "--bs=4k")),
    "randread-32": Workload("random reads, depth 32", "/s",
                            lambda g: g.reads(PAGE, "--rw=randread", "--bs=4k", "--iodepth=32")),
    "write": Workload("sequential writes, 4 MiB", "MiB/s", Guest.copy),
    "beside": Workload("a commit beside a copy", "ms", Guest.beside_a_copy),
    "lossy-commit": Workload("1 % loss: a commit", "ms", Guest.commits, loss=LOSS, once=True),
    "lossy-write": Workload("1 % loss: sequential writes", "MiB/s", Guest.copy, loss=LOSS),
    "randwrite": Workload("random writes, depth 32", "/s",
                          lambda g: g.writes(g.small, PAGE, "--rw=randwrite", "--bs=4k", "--iodepth=32")),
    "aged-read": Workload("aged: sequential reads", "MiB/s", Guest.scan, aged=True),
    "aged-commit": Workload("aged: a commit", "ms", Guest.after_a_snapshot, aged=True, once=True),
    "commit-0": Workload("a commit, no distance", "ms", Guest.commits, 0),
    "cut": Workload("stall when a site is cut off", "s", Guest.stall, cuts=True, once=True),
}
