"""A catalog of many files, and many changes of it.

    fill(cluster, mib)              gives the hint servers of a running cluster so much of it
    filled(mount)                   the files that this made
    changes = Changes(mount, 1000)  so many changes a second, until changes.end()
"""

import os
import shutil
import threading
import time

from cluster import Failure, run, wait_for

THREADS = 32
FILES = 10000           # in a directory
LOGGED = 25000          # changes until no log has its beginning any more


class Changes:
    """Changes an extended attribute of files, so many times a second: each is an entry of the catalog's log."""

    def __init__(self, directory, rate):
        self.rate = rate
        self.count, self.longest, self.ends, self.errors = 0, 0.0, False, []
        self.files = [os.path.join(directory, f"changed-{i}") for i in range(THREADS)]
        for f in self.files:
            os.close(os.open(f, os.O_CREAT | os.O_WRONLY, 0o644))
        self.threads = [threading.Thread(target=self.work, args=(f,)) for f in self.files]
        for t in self.threads:
            t.start()

    def work(self, path):
        due = time.monotonic()
        while not self.ends:
            began = time.monotonic()
            try:
                os.setxattr(path, "user.changed", str(began).encode())
            except OSError as e:
                self.errors.append(e)
                return
            now = time.monotonic()
            self.longest = max(self.longest, now - began)
            self.count += 1
            due = max(due + THREADS / self.rate, now - 1)
            time.sleep(max(0.0, due - now))

    def end(self):
        self.ends = True
        for t in self.threads:
            t.join()
        if self.errors:
            raise Failure(f"a change fails: {self.errors[0]}")


def fill(cluster, mib, bindir=None, files=FILES):
    """Gives all hint servers the same large catalog while they do not run, with so many files in each of the
    directories filled-0, filled-1 and so on. bindir: of the program that makes it."""
    def same():
        status = cluster.status()
        return all(v["log"] == status["commit"] for v in status["votes"])
    changes = Changes(cluster.mount(wait_for("a leader", cluster.leader).site), 1e6)
    try:
        wait_for("the logs to be trimmed", lambda: cluster.status()["commit"] > LOGGED, 120, 1)
    finally:
        changes.end()
    hints = cluster.of("hint")
    wait_for("all votes to have the whole log", same)
    for s in hints:
        s.stop()
    first = os.path.join(hints[0].directory, "catalog")
    made = run([os.path.join(bindir or cluster.bindir, "names_fill"), first, str(mib), str(files)]).strip()
    print(f"catalog: {made}", flush=True)
    for s in hints[1:]:
        shutil.copy(os.path.join(first, "data.mdb"), os.path.join(s.directory, "catalog", "data.mdb"))
    os.sync()
    for s in hints:
        s.start()
    cluster.wait_healthy()


def filled(mount):
    for directory in os.scandir(mount):
        if directory.name.startswith("filled-"):
            yield from os.scandir(directory.path)
