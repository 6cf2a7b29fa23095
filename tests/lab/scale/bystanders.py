#!/usr/bin/env python3
"""Whether others notice a load: a small writer in each site beside it, and how long the servers' loops are busy
at a time.

    with Bystanders(cluster, what, sites) as b:     in each of these sites a page is written and synced every 100 ms
        ...
    b.problems                                      sentences: who waited for too long, and which loop was too busy

Pauses of the machine and its disk do not count, nor the time for which a loop that has work waits for a processor.
A loop that waits in the kernel for other threads does count, and on a crowded machine that takes any time. So with
TIMED=0 the times are printed, and are no problems.
"""

import datetime
import os
import re
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Failure, wait_for
from pauses import Pauses

EVERY = 0.1
WAIT_MAX = 0.5
TURN_MAX = 0.05
TIMED = os.environ.get("TIMED", "1") == "1"
TOLD = 0.1          # a shorter wait is not worth a line
LONG_TURN = re.compile(r"^(\S+)Z \w+ .*? loop\.long: \D+(\d+) ms\D+(\d+) ms")


class Bystanders:
    def __init__(self, cluster, what, sites=None, turn_max=TURN_MAX):
        self.cluster, self.what, self.sites = cluster, what, sites or cluster.sites
        self.turn_max, self.problems = turn_max, []

    def __enter__(self):
        self.pauses = Pauses(self.cluster.root, short=TURN_MAX / 2)
        self.logs = {s: size(s) for s in self.cluster.servers}
        self.path = os.path.join(self.cluster.root, "bystanders.txt")
        files = [f"{self.cluster.mount(site)}/bystander-{site}" for site in self.sites]
        on_the_way = [s.base + ".pid" for s in self.cluster.of("access") + self.cluster.of("core")]
        with open(self.path, "w") as out:
            self.process = subprocess.Popen([sys.executable, os.path.realpath(__file__), *files, "--", *on_the_way],
                                            stdin=subprocess.PIPE, stdout=out)
        wait_for("the small writers to begin", lambda: len(self.said()) == len(self.sites), 60)
        self.began = time.monotonic()
        return self

    def said(self):
        """Waits of the writers: (index, begin, end, for a processor), and one of no length when each begins."""
        with open(self.path) as f:
            lines = [line.split() for line in f if line.endswith("\n")]
        return [(int(i), float(a), float(b), float(busy)) for i, a, b, busy in lines]

    def __exit__(self, kind, *_):
        if kind:
            self.process.kill()
        self.process.stdin.close()
        code = self.process.wait(120)
        if kind:
            return
        end = time.monotonic()
        if code:
            raise Failure(f"{self.what}: a small writer ended with {code}")
        waits = [self.longest_wait(i) for i in range(len(self.sites))]
        turns = [turn for s, at in self.logs.items() for turn in self.long_turns(s, at)]
        print(f"{self.what}: {end - self.began:.1f} s; longest fsync "
              + ", ".join(f"{site} {wait:.2f} s" for site, wait in zip(self.sites, waits))
              + f"; machine's longest pause {self.pauses.longest(self.began, end):.2f} s", flush=True)
        self.problems = [f"{self.what}: an fsync in {site} took {wait:.2f} s"
                         for site, wait in zip(self.sites, waits) if wait > WAIT_MAX]
        for server, took, own in turns:
            self.problems.append(f"{self.what}: the loop of {server} was busy for {1e3 * own:.0f} ms ({1e3 * took:.0f})")
        for problem in self.problems:
            print(f"    {problem}", flush=True)
        if not TIMED:
            self.problems = []

    def longest_wait(self, site):
        return max(max(0.0, b - a - busy - self.pauses.between(a, b)) for i, a, b, busy in self.said() if i == site)

    def long_turns(self, server, at):
        """Those that its log tells since it had `at` bytes."""
        apart = time.time() - time.monotonic()
        with open(server.base + ".log", "rb") as f:
            f.seek(at)
            lines = f.read().decode(errors="replace").splitlines()
        for stamp, took, own in (m.groups() for m in map(LONG_TURN.match, lines) if m):
            end = datetime.datetime.fromisoformat(stamp + "+00:00").timestamp() - apart
            took, own = int(took) / 1e3, int(own) / 1e3
            own -= self.pauses.between(end - took, end)
            if own > self.turn_max:
                yield server, took, own


def size(server):
    return os.path.getsize(server.base + ".log")


def say(index, began, ended, busy):
    """One line, whoever else says something."""
    os.write(1, f"{index} {began} {ended} {busy}\n".encode())


def waited(on_the_way):
    """How long the loop of each of these servers has waited for a processor since it began, in seconds."""
    found = []
    for path in on_the_way:
        try:
            with open(path) as f, open(f"/proc/{int(f.read())}/schedstat") as stat:
                found.append(int(stat.read().split()[1]) / 1e9)
        except (OSError, ValueError, IndexError):       # one that does not run, or a kernel that does not count
            found.append(0.0)
    return found


def write(index, path, on_the_way, ends):
    """Says when an fsync took long, and nothing of others."""
    page = os.urandom(4096)
    f = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
    os.pwrite(f, page, 0)
    os.fsync(f)
    now = time.monotonic()
    say(index, now, now, 0.0)
    while not ends.wait(EVERY):
        before, began = waited(on_the_way), time.monotonic()
        os.pwrite(f, page, 0)
        os.fsync(f)
        now = time.monotonic()
        if now - began > TOLD:
            say(index, began, now, sum(max(0.0, b - a) for a, b in zip(before, waited(on_the_way))))
    os.close(f)


def main():
    ends, errors = threading.Event(), []

    def work(*args):
        try:
            write(*args)
        except OSError as e:
            errors.append(e)
    end = sys.argv.index("--")
    files, on_the_way = sys.argv[1:end], sys.argv[end + 1:]
    threads = [threading.Thread(target=work, args=(i, path, on_the_way, ends)) for i, path in enumerate(files)]
    for t in threads:
        t.start()
    sys.stdin.read()
    ends.set()
    for t in threads:
        t.join()
    sys.exit(f"a small writer: {errors[0]}" if errors else 0)


if __name__ == "__main__":
    main()
