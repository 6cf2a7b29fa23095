#!/usr/bin/env python3
"""Programs outlive their access server (P10). It is reloaded, killed and aborted at random moments: first in one site,
then in two at once. No program meets an error, and each finds all its writes afterwards (outlive_programs.py).

usage: outlive.py BINDIR DIRECTORY [partition | memory] [PROGRAM...]
KILLS (default 20) how often, SEED (default 1). With `partition` the link between the two sites, or all links of the third
one, are cut for half of the time. With `memory` the server is killed for lack of memory, while it mostly answers reads.
"""

import faulthandler
import mmap
import os
import random
import signal
import sys
import time
import traceback

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.restart import outlive_programs
from lab.restart.successors import FOR_MEMORY, WAYS, Killer, together
from cluster import Cluster, Failure, main_guard, run, wait_for

KILLS, SEED = int(os.environ.get("KILLS", "20")), int(os.environ.get("SEED", "1"))
WORDS = set(sys.argv[3:])
CHOSEN = WORDS - {"partition", "memory"}
MEMORY = "memory" in WORDS
KILLS_PER_CUT = 10


class Programs:
    def __init__(self, cluster, local):
        self.shared, self.running = memoryview(mmap.mmap(-1, 4096)).cast("Q"), {}
        mounts = [cluster.mount(site) for site in cluster.sites]
        first = outlive_programs.MOSTLY_READING if MEMORY else outlive_programs.FIRST_SITE
        for site, programs in enumerate((first, outlive_programs.SECOND_SITE)):
            for program in (p for p in programs if not CHOSEN or p.__name__ in CHOSEN):
                place = len(self.running) + 1
                self.start(program, outlive_programs.Stage(f"{program.__name__}-{site + 1}", mounts[site], mounts[1 - site],
                                                           local, (SEED * 100 + place) * 100_000, self.shared, place))

    def start(self, program, stage):
        pid = os.fork()
        if pid:
            self.running[pid] = stage
            return
        code = 1
        try:
            faulthandler.register(signal.SIGUSR2)
            program(stage)
            code = 0
        except BaseException:
            print(f"{stage.name}: {traceback.format_exc()}", flush=True)
        finally:
            os._exit(code)

    def reap(self):
        for pid in list(self.running):
            ended, status = os.waitpid(pid, os.WNOHANG)
            stage = self.running.pop(pid) if ended else None
            if status:
                raise Failure(f"{stage.name} has failed with {os.waitstatus_to_exitcode(status)}: see above")
        return not self.running

    def go_on(self):
        before = self.shared.tolist()
        for stage in list(self.running.values()):
            wait_for(f"{stage.name} to go on", lambda: self.reap() or self.shared[stage.place] > before[stage.place], 60)

    def finish(self):
        stages, self.shared[0] = list(self.running.values()), 1
        wait_for("all programs to end", self.reap, 120)
        print("turns: " + ", ".join(f"{s.name} {self.shared[s.place]}" for s in stages))

    def kill(self):
        for pid in self.running:
            os.kill(pid, signal.SIGUSR2)    # it says where it is
        time.sleep(0.2 if self.running else 0)
        for pid in self.running:
            os.kill(pid, signal.SIGKILL)


def cut(cluster, number):
    """Every second time it heals. A majority of the hint servers stays within reach of both sites."""
    a, b, c = (cluster.prefix(site) for site in cluster.sites)
    if number % 2 == 0:
        run(["nft", "add table ip lab; delete table ip lab"])
        return
    one, other = (a, b) if number % 4 == 1 else (c, f"{{ {a}, {b} }}")
    run(["nft", f"table ip lab {{ chain in {{ type filter hook input priority 0; ip saddr {one} ip daddr {other} drop; "
                f"ip saddr {other} ip daddr {one} drop; }}; }}"])


def disturb(cluster, programs):
    killers = [Killer(s, SEED, FOR_MEMORY if MEMORY else WAYS) for s in cluster.of("access")[:2]]
    pause = random.Random(SEED)
    for n in range(KILLS):
        if n % KILLS_PER_CUT == 0:
            programs.go_on()
            if "partition" in WORDS:
                cut(cluster, n // KILLS_PER_CUT)
        time.sleep(pause.uniform(0.1, 1.2))
        together(killers[:1] if n % 20 < 10 else killers)
        programs.reap()
    if "partition" in WORDS:
        cut(cluster, 0)
    programs.go_on()
    programs.finish()
    for killer in killers:
        killer.check_log()
    print(f"{killers[0].count} restarts, {killers[1].count} of them in two sites at once")


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    local = f"{cluster.root}/local"
    os.mkdir(local)
    run(["mount", "-t", "tmpfs", "-o", "noatime", "none", local])
    programs = Programs(cluster, local)
    try:
        disturb(cluster, programs)
    finally:
        programs.kill()
        run(["umount", "-l", local])
    cluster.wait_healthy()
    if cluster.stop():
        raise Failure("servers had to be killed")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
