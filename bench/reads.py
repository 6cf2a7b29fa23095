"""The table of reads of bench/distance: the datastore beside an earlier build, the local disk, hops_bench and
volume_bench. Each figure is the median of TIMES runs."""

import glob
import mmap
import os
import statistics
import subprocess
import time

from cluster import Failure
from workloads import fio_jobs

TIMES = int(os.environ.get("TIMES", "3"))
BURST_SECONDS = 3
COLD = "sequential, 4 MiB, cold after remount, MiB/s"
DEEP, DEEP_TIME = "4 KiB random, depth 32, /s", "its processor time, us"
SINGLE, SINGLE_TIME = "4 KiB random, depth 1, /s", "its processor time at depth 1, us"
AFTER, SHARE = "depth 1 just after random writes, /s", "the same, % of the idle rate"
BURST = "those writes: 4 KiB, depth 32, /s"
RANDOM = ((32, DEEP, DEEP_TIME), (1, SINGLE, SINGLE_TIME))
ROWS = (COLD, DEEP, DEEP_TIME, SINGLE, SINGLE_TIME, AFTER, SHARE, BURST)
HEAD = ("| reads | round trip, ms | datastore | OLD | times | local disk | `hops_bench` | without FUSE |\n"
        "| --- | --- | --- | --- | --- | --- | --- | --- |")


def medians(measure):
    """measure() gives {row: value}."""
    runs = [measure() for _ in range(TIMES)]
    return {row: statistics.median(run[row] for run in runs) for row in runs[0]}


def processor_us(servers):
    """Of all their threads."""
    total = 0
    for path in (path for s in servers for path in glob.glob(f"/proc/{s.pid()}/task/*/schedstat")):
        with open(path) as f:
            total += int(f.read().split()[0])
    return total / 1e3


def rate(job, side):
    return job[side]["total_ios"] / max(job["job_runtime"] / 1e3, 1e-9)


class Reads:
    """Of the file `bench` in a directory. servers: whose processor time counts; none: the reader's own."""

    def __init__(self, directory, size, seconds, servers=(), remount=lambda: None):
        self.path, self.size, self.seconds = f"{directory}/bench", size, seconds
        self.servers, self.remount = servers, remount

    def fio(self, *jobs):
        return fio_jobs(self.path, self.size, jobs)

    def random(self, rw, depth, seconds=None):
        return [f"--rw={rw}", "--bs=4k", "--direct=1", "--time_based", f"--runtime={seconds or self.seconds}",
                *(["--ioengine=libaio", f"--iodepth={depth}"] if depth > 1 else [])]

    def cold(self):
        self.remount()
        with open(self.path, "rb") as f:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            # A virtual machine may have given its free memory to the host; to get it back takes longer than reading.
            mmap.mmap(-1, os.fstat(f.fileno()).st_size * 5 // 4, mmap.MAP_PRIVATE | mmap.MAP_POPULATE).close()
        return {COLD: 4 * rate(self.fio(["--rw=read", "--bs=4M"])[0], "read")}

    def idle(self):
        rows = {}
        for depth, row, time_row in RANDOM:
            before = processor_us(self.servers)
            job = self.fio(self.random("randread", depth))[0]
            own = (job["usr_cpu"] + job["sys_cpu"]) * job["job_runtime"] * 10
            rows[row] = rate(job, "read")
            rows[time_row] = (processor_us(self.servers) - before if self.servers else own) / job["read"]["total_ios"]
        return rows

    def after_writes(self):
        writes, reads = self.fio(self.random("randwrite", 32, BURST_SECONDS),
                                 [*self.random("randread", 1), "--randseed=8"])    # not the same pages
        return {BURST: rate(writes, "write"), AFTER: rate(reads, "read")}

    def fill(self):
        self.fio(["--rw=write", "--bs=4M", "--end_fsync=1"])

    def sequential(self):
        self.fill()
        rows = medians(self.cold)
        with open(self.path, "rb") as f:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        time.sleep(3)   # the machine is slow while it gives that memory to its host
        return rows

    def at_random(self):
        rows = {**medians(self.idle), **medians(self.after_writes)}
        return {**rows, SHARE: 100 * rows[AFTER] / rows[SINGLE]}


def by_program(command, seconds):
    """Rows from a program that takes SECONDS DEPTH KIB, and prints reads a second and perhaps processor time."""
    def run(depth, kib):
        done = subprocess.run([*command, str(seconds), str(depth), str(kib)], capture_output=True, text=True)
        if done.returncode != 0:
            raise Failure(f"{' '.join(command)}: {done.stderr}")
        return [float(word) for word in done.stdout.split()]

    def measure():
        rows = {COLD: run(8, 1024)[0]}
        for depth, *names in RANDOM:
            rows.update(zip(names, run(depth, 4)))
        return rows
    return medians(measure)


def datastore(cluster, site, size, seconds, remount, bindir):
    """Rows of the mount, and of volume_bench in its access server's place, unless bindir is None."""
    access = cluster.of("access", site)[0]
    reads = Reads(cluster.mount(site), size, seconds, [access, *cluster.of("core", site)], remount)
    rows, without = reads.sequential(), {}
    if bindir:
        access.stop()
        without = by_program(cluster.network.command(site, [f"{bindir}/volume_bench", access.config, "bench"]), seconds)
        cluster.start_server(site, access.name)
        cluster.wait_mounted(30, [site])
    rows.update(reads.at_random())
    os.remove(reads.path)
    return rows, without


def machine(directory, size, seconds, bindir):
    """Rows of the local disk, and of hops_bench."""
    reads = Reads(directory, size, seconds)
    try:
        rows, hops = reads.sequential(), by_program([f"{bindir}/hops_bench", reads.path], seconds)
        return {**rows, **reads.at_random()}, hops
    finally:
        if os.path.exists(reads.path):
            os.remove(reads.path)
