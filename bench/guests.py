"""Programs that commit as virtual machines do, and the bulk work that runs beside them."""

import json
import mmap
import os
import random
import subprocess
import threading
import time
from typing import NamedTuple

from cluster import Failure

PAGE = 4096
MIB = 1 << 20


class Lap(NamedTuple):
    """Commits in some time; the last three in ms."""
    commits: int
    median: float
    p99: float
    longest: float


class Guest:
    """Writes a random page of its image with O_DIRECT and calls fdatasync, again and again.
    journal: every other write goes to the first page."""

    def __init__(self, path: str, journal: bool = False) -> None:
        self.journal = journal
        self.fd = os.open(path, os.O_RDWR | os.O_DIRECT)
        self.pages = os.fstat(self.fd).st_size // PAGE
        self.commits: list[tuple[float, float]] = []     # when each began and ended
        self.error: OSError | None = None
        self.ends = False
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def work(self) -> None:
        page = mmap.mmap(-1, PAGE)
        try:
            while not self.ends:
                at = 0 if self.journal and len(self.commits) % 2 else random.randrange(self.pages)
                page[:] = random.randbytes(PAGE)
                began = time.monotonic()
                os.pwrite(self.fd, page, at * PAGE)
                os.fdatasync(self.fd)
                self.commits.append((began, time.monotonic()))
        except OSError as e:
            self.error = e

    def __enter__(self) -> "Guest":
        while not self.commits and self.thread.is_alive():
            time.sleep(0.01)
        return self

    def __exit__(self, *_: object) -> None:
        self.ends = True
        self.thread.join()
        os.close(self.fd)
        if self.error:
            raise Failure(f"a guest's commit failed: {self.error}")

    def lap(self, began: float, ended: float) -> Lap:
        """Of all commits that overlap this time. One that is under way is not known yet."""
        took = sorted(1e3 * (b - a) for a, b in self.commits if b > began and a < ended)
        if not took:
            raise Failure("a guest made no commit")
        return Lap(len(took), took[len(took) // 2], took[len(took) * 99 // 100], took[-1])


class Work(NamedTuple):
    """Bulk work that is over."""
    began: float
    ended: float
    mib_s: float


def image(path: str, size: int) -> str:
    """Writes it whole, and syncs it."""
    with open(path, "wb") as f:
        for _ in range(size // MIB):
            f.write(b"x" * MIB)
        f.flush()
        os.fsync(f.fileno())
    return path


def fio(path: str, seconds: float, *options: str) -> Work:
    """Writes count until they are synced."""
    done = subprocess.run(["fio", "--name=bulk", f"--filename={path}", "--time_based", f"--runtime={seconds}s",
                           "--fallocate=none", "--output-format=json", *options], capture_output=True, text=True)
    ended = time.monotonic()
    if done.returncode != 0:
        raise Failure(f"fio: {done.stderr or done.stdout}")
    job = json.loads(done.stdout[done.stdout.index("{"):])["jobs"][0]
    took = job["job_runtime"] / 1e3 / int(job["job options"].get("numjobs", 1))
    return Work(ended - took, ended, (job["read"]["io_bytes"] + job["write"]["io_bytes"]) / took / MIB)


def io_bytes(pids: list[int], key: str) -> int:
    """key: read_bytes, from disks, or rchar, which includes sockets."""
    total = 0
    for pid in pids:
        with open(f"/proc/{pid}/io") as f:
            total += next(int(line.split()[1]) for line in f if line.startswith(key + ":"))
    return total


class Progress:
    """Watches what servers read, for work that begins and ends by itself."""

    def __init__(self, pids: list[int], key: str) -> None:
        self.samples: list[tuple[float, int]] = []
        self.ends = threading.Event()
        self.thread = threading.Thread(target=self.watch, args=(pids, key), daemon=True)
        self.thread.start()

    def watch(self, pids: list[int], key: str) -> None:
        while not self.ends.wait(0.05):
            self.samples.append((time.monotonic(), io_bytes(pids, key)))

    def end(self, least: int) -> Work:
        """The busiest stretch of time in which `least` bytes passed: waits before and after do not count."""
        self.ends.set()
        self.thread.join()
        stretches = [next((Work(t0, t1, (b1 - b0) / (t1 - t0) / MIB) for t1, b1 in self.samples[i:] if b1 - b0 >= least),
                          None) for i, (t0, b0) in enumerate(self.samples)]
        found = [s for s in stretches if s]
        if not found:
            moved = self.samples[-1][1] - self.samples[0][1]
            raise Failure(f"the work moved {moved // MIB} MiB, less than the {least // MIB} that it should")
        return max(found, key=lambda s: s.mib_s)
