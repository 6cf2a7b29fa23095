#!/usr/bin/env python3
"""A core server restarts several times while the leader pauses, so its processes greet and register at once.
Neither the status nor its log may advise to give up its directory.

usage: quick_restarts.py BINDIR DIRECTORY
"""

import os
import signal
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, main_guard, wait_for

ROUNDS = 24


def restart_unheard(cluster, core, life):
    leader = wait_for("a leader", cluster.leader)
    leader.process.send_signal(signal.SIGSTOP)
    try:
        for _ in range(4):
            core.kill()
            core.start()
            time.sleep(life)
    finally:
        leader.process.send_signal(signal.SIGCONT)


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    core = cluster.of("core")[0]
    for n in range(ROUNDS):
        restart_unheard(cluster, core, 0.01 + 0.01 * (n % 8))
        time.sleep(0.5)     # the leader reads what has come
        cluster.wait_healthy()
        if warned := [w for w in cluster.status()["warnings"] if "copy of the directory" in w]:
            raise Failure(f"after restarts of {core} status says: {warned}")
        if "server.rebuild" in core.log_tail(1000):
            raise Failure(f"{core} serves, and advises its own rebuild")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
