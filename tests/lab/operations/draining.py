"""Files and a writer that must not notice that their replicas move."""

import json
import os

from cluster import Failure, wait_for
from workload import PAGE, Writer, record

FILES = 12
SIZE = 1_500_000
GAP_MAX = 3.0       # seconds without a completed fsync; a busy machine, and the file is given back for the move
WRITES_MIN = 50


class Guest(Writer):
    """Writes and syncs pages of one file all the time, as a machine does with its disk."""

    def __init__(self, path, number, pauses):
        super().__init__(number, path, pace=0.005)
        self.pauses = pauses
        self.start()

    def stop(self):
        """On a slow disk it may have to go on for a while: few writes would prove little."""
        wait_for(f"{WRITES_MIN} writes to {self.path}", lambda: self.count() >= WRITES_MIN or self.error, 120)
        if not super().stop():
            raise Failure(f"the writer of {self.path} hangs")
        longest = self.longest_gap(pauses=self.pauses)
        if self.error:
            raise Failure(f"the writer of {self.path} ended after {self.count()} writes: {self.error}")
        if longest > GAP_MAX:
            raise Failure(f"the writer of {self.path} waited {longest:.1f} s for one write")
        print(f"{self.count()} writes and syncs meanwhile, the longest took {longest:.2f} s", flush=True)

    def check(self, path):
        with open(path, "rb") as f:
            for page, last in sorted(self.acked.items()):
                if os.pread(f.fileno(), PAGE, page * PAGE) != record(self.number, last, page):
                    raise Failure(f"{path}: page {page} is not that of write {last}")


def write_files(cluster):
    data = {}
    for n in range(FILES):
        data[n] = os.urandom(SIZE)
        with open(f"{cluster.mount(cluster.sites[n % len(cluster.sites)])}/f{n}", "wb") as f:
            f.write(data[n])
            os.fsync(f.fileno())
    return data


def read_files(cluster, site, data):
    for n, want in data.items():
        with open(f"{cluster.mount(site)}/f{n}", "rb") as f:
            if f.read() != want:
                raise Failure(f"/f{n} has other bytes in {site}")


def state(cluster, server):
    servers = json.loads(cluster.distcloud("--json", "server", "list"))
    return next(s["state"] for s in servers if s["id"] == server.id)
