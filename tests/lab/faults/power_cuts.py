#!/usr/bin/env python3
"""kill_all.py with the disks of all servers on a file system that loses its power too (file_systems.py).

usage: [FILE_SYSTEM=xfs] [SECTOR=4096] [ROUNDS=n] [SEED=n] power_cuts.py BINDIR DIRECTORY
"""

import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults import kill_rounds
from lab.faults.file_systems import FileSystem
from cluster import Cluster, Failure, main_guard


class Powered(Cluster):
    def __init__(self, bindir, root):
        super().__init__(bindir, root, cores=1, options={"core": {"journal": "16MiB", "capacity": "512MiB"}})
        self.disk = FileSystem(f"{self.root}-disks/all", 2048)
        self.cuts = self.lost = 0
        for s in self.servers:
            s.directory = os.path.join(self.disk.mount, str(s.id))

    def kill_all(self):
        super().kill_all()
        unsynced = os.path.join(self.disk.mount, f"unsynced{self.cuts}")
        with open(unsynced, "w") as f:
            f.write("only in memory")
        self.disk.cut_power()
        self.cuts += 1
        self.lost += not os.path.exists(unsynced) or os.path.getsize(unsynced) == 0


def test(cluster):
    shutil.rmtree(cluster.root + "-disks", ignore_errors=True)
    cluster.disk.make()
    try:
        kill_rounds.test(cluster)
    finally:
        cluster.disk.remove()
    if not cluster.lost:
        raise Failure("no cut has lost a file that was not synced, so they prove nothing")
    shutil.rmtree(cluster.root + "-disks")


if __name__ == "__main__":
    sys.exit(main_guard(test, Powered(*sys.argv[1:3])))
