#!/usr/bin/env python3
"""Heavy loads, one after another, that nobody else notices (bystanders.py): a small writer in each site never waits
for more than half a second, but for the site whose server is killed, and no loop is busy for more than 50 ms at a time.

usage: heavy_loads.py BINDIR DIRECTORY
SHARE (default 1): a part of the full size, which is a catalog of 4 GiB, 160,000 files in a directory, a walk through
1.2 million, and a file of a million blocks. LOADS: some of those below, by name. TIMED=0: only results and hangs count.
"""

import itertools
import json
import os
import shutil
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.scale import many_blocks
from lab.scale.bystanders import Bystanders
from lab.scale.large_catalog import Changes, fill, filled
from cluster import Cluster, Failure, main_guard, wait_for

SHARE = float(os.environ.get("SHARE", "1"))
CATALOG_MIB = int(4096 * SHARE)
FILES = int(160_000 * SHARE)
BLOCKS = int(1_000_000 * SHARE)
WALKED = int(1_200_000 * SHARE)
KNOWN_MAX = 1_000_000
AWAKE_MAX = 200_000     # 131,072 that do not rest, and those that are asked for ahead
MISSED = BLOCKS // 20
CHANGES = 1000      # a second
WRITTEN = 1000      # files that a server holds when it ends
CATCH_UP_SECONDS = 900


def make(directory):
    os.mkdir(directory)
    for i in range(FILES):
        os.close(os.open(f"{directory}/file-{i:06}", os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o644))


class Loads:
    """Each is a method, and they come in this order: later ones use what earlier ones made."""

    def __init__(self, cluster):
        self.cluster, self.problems = cluster, []
        leader = wait_for("a leader of the catalog", cluster.leader).site
        self.home, self.other = [site for site in cluster.sites if site != leader]
        self.files = {site: f"{cluster.mount(site)}/files" for site in cluster.sites}

    def beside(self, what, load, sites=None):
        with Bystanders(self.cluster, what, sites) as b:
            load()
        self.problems += b.problems

    def look(self):
        subprocess.run(["ls", "-l", self.files[self.other]], stdout=subprocess.DEVNULL, check=True)

    def leader_moves(self):
        """To where files are made, and others changed."""
        def work():
            make(self.files[self.home])
            changes = Changes(self.cluster.mount(self.home), CHANGES)
            try:
                wait_for("the leader to follow", lambda: self.cluster.leader() in self.cluster.of("hint", self.home),
                         120, 0.5)
            finally:
                changes.end()
        self.beside(f"{FILES} files are made and the leader follows", work)

    def listing(self):
        self.beside(f"ls -l of {FILES} files", self.look)

    def change(self):
        """Of the directory that was listed: its names are recalled."""
        self.look()
        self.beside(f"a directory of {FILES} known files changes", lambda: os.mkdir(f"{self.files[self.home]}/one-more"))

    def leader_dies(self):
        """All shared leases of a server that knows all files run out."""
        self.look()
        leader = wait_for("a leader of the catalog", self.cluster.leader)

        def work():
            leader.kill()
            os.rmdir(f"{self.files[self.home]}/one-more")
            leader.start()
            self.cluster.wait_healthy()
        self.beside(f"the leader dies, and a server knows {FILES} files", work)

    def normal_stop(self):
        """Of a server that knows all files, and holds some."""
        server, = self.cluster.of("access", self.other)

        def work():
            for name in itertools.islice(os.listdir(self.files[self.other]), WRITTEN):
                with open(f"{self.files[self.other]}/{name}", "wb") as f:
                    f.write(b"data")
            server.stop(60)
        self.beside(f"a server that knows {FILES} files ends", work, [s for s in self.cluster.sites if s != self.other])
        files = self.cluster.status()["files"]
        if files["unclean"]:
            self.problems.append(f"{server} left {files['unclean']} files to recover")
        self.cluster.start()

    def removing(self):
        self.beside(f"rm -rf of {FILES} files", lambda: subprocess.run(["rm", "-rf", self.files[self.home]], check=True))

    def hint_catches_up(self):
        leader = wait_for("a leader of the catalog", self.cluster.leader)
        lost = next(s for s in self.cluster.of("hint") if s != leader)

        def work():
            changes = Changes(self.cluster.mount(leader.site), CHANGES)
            try:
                lost.kill()
                shutil.rmtree(lost.directory)
                lost.format()
                lost.start()
                time.sleep(1)
                self.cluster.wait_healthy(CATCH_UP_SECONDS)
                wait_for(f"{lost} to vote, as status says", lambda: "hint.votes" in lost.log_tail(1000).rpartition("hint.new")[2], 2)
            finally:
                changes.end()
        self.beside(f"an erased hint server gets {CATALOG_MIB} MiB", work)
        self.problems += [f"status takes {lost} for a copy" for w in self.cluster.status()["warnings"] if "copy" in w]

    def walk(self):
        """Through more files than the leader has leases for, and at full size than the kernel may know."""
        server, = self.cluster.of("access", self.other)

        def stats():
            return json.loads(self.cluster.distcloud("server", "show", str(server.id), "--json"))

        def work():
            for n, entry in enumerate(itertools.islice(filled(self.cluster.mount(self.other)), WALKED)):
                entry.stat()
                if n < WALKED // 5 and n % 1000 == 0:
                    time.sleep(0.1)     # a slow walk gives files more time to stay awake
                if n % 20_000 == 0 and (awake := stats()["volume"]["files"]) > AWAKE_MAX:
                    raise Failure(f"{server} has {awake} files in memory")
            wait_for(f"{server} to know at most {KNOWN_MAX} files", lambda: stats()["mount"]["inodes_known"] <= KNOWN_MAX)
        self.beside(f"a program looks at {WALKED} files", work)

    def core_catches_up(self):
        """It was away while a part of a large file was written."""
        core, = self.cluster.of("core", self.other)
        path = f"{self.cluster.mount(self.home)}/large"

        def work():
            core.kill()
            os.close(many_blocks.fill(path, 0, MISSED))
            core.start()
            self.large = many_blocks.fill(path, MISSED)
            self.cluster.wait_healthy(CATCH_UP_SECONDS)
        self.beside(f"a core server catches up with {MISSED} of {BLOCKS} blocks", work)

    def recovery(self):
        """Of that file, whose writer dies: large_file.py judges how long it takes."""
        self.beside(f"a file of {BLOCKS} blocks is recovered",
                    lambda: many_blocks.die_and_open(self.cluster, self.large, self.home, self.other),
                    [s for s in self.cluster.sites if s != self.home])


LOADS = [name for name in vars(Loads) if name not in ("beside", "look") and not name.startswith("_")]


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    names = os.environ.get("LOADS", " ".join(LOADS)).split()
    if {"hint_catches_up", "walk"} & set(names):
        fill(cluster, CATALOG_MIB)
    loads = Loads(cluster)
    for name in names:
        getattr(loads, name)()
    if loads.problems:
        raise Failure("; ".join(loads.problems))


if __name__ == "__main__":
    many_blocks.BLOCKS = BLOCKS
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
