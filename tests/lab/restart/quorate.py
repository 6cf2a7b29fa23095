#!/usr/bin/env python3
"""`distcloud quorate` on a machine with only an access server. It says yes while that server is replaced, and no in
time when the majority is out of reach, also if the server crashes again and again.

usage: quorate.py BINDIR DIRECTORY [two]      two: two data sites, where a verdict may be missed
"""

import os
import signal
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.posix.posix_calls import expect
from lab.restart.successors import kill, reload, stats
from cluster import Cluster, Failure, main_guard, wait_for

TWO = "two" in sys.argv[3:]
VALID_FOR = 4.5
SILENT_FOR = 1.0 if TWO else VALID_FOR
YES_FOR = 0.9 if TWO else VALID_FOR / 2     # at least, after a heartbeat was answered
SIGNAL_TAKES = 0.1      # and an answer that was on its way


def quorate(server):
    """When it was asked, when it answered, and whether with yes."""
    began = time.monotonic()
    done = subprocess.run([f"{server.cluster.bindir}/distcloud", "--config", server.config, "quorate"],
                          capture_output=True, text=True, timeout=30)
    if done.returncode not in (0, 1):
        raise Failure(f"quorate ends with {done.returncode}: {done.stderr}")
    return began, time.monotonic(), done.returncode == 0


def during(server, action):
    answers, over = [], threading.Event()

    def ask():
        while not over.wait(0.01):
            answers.append(quorate(server))
    asker = threading.Thread(target=ask, daemon=True)
    asker.start()
    try:
        action()
    finally:
        over.set()
        asker.join()
    return answers


def serves(server):
    os.listdir(server.mount)
    time.sleep(0.5)     # heartbeats
    wait_for("a yes", lambda: quorate(server)[2])


def until_no(server, since, limit, meanwhile=lambda: None):
    """No yes may be given later than the limit. Returns when the first no came."""
    def go_on():
        while time.monotonic() < since + limit + 1:
            meanwhile()
            time.sleep(0.05)
    answers = during(server, go_on) + [quorate(server)]
    expect("late answers with yes", [round(began - since, 2) for began, _, yes in answers
                                     if yes and began > since + limit + SIGNAL_TAKES], [])
    return min(ended for _, ended, yes in answers if not yes)


def restarts(server):
    def replace():
        for _ in range(5):
            expect("a reload", reload(server), "")
            kill(server)
            os.listdir(server.mount)
    answers = during(server, replace)
    expect(f"how many of {len(answers)} answers were no", sum(not yes for _, _, yes in answers), 0)


def no_successor(server):
    began, answered = time.monotonic(), stats(server)["session"]["answered"]
    wait_for("two more heartbeats", lambda: stats(server)["session"]["answered"] >= answered + 2, every=0.01)
    os.kill(server.main_pid(), signal.SIGSTOP)
    os.kill(server.pid(), signal.SIGKILL)
    first_no = until_no(server, time.monotonic(), SILENT_FOR) - began
    os.kill(server.main_pid(), signal.SIGCONT)
    if first_no < YES_FOR:
        raise Failure(f"no after {first_no:.2f} s, while the session was valid")
    serves(server)


def crash_loop_while_cut_off(server):
    for hint in server.cluster.of("hint"):
        hint.signal(signal.SIGSTOP)
    until_no(server, time.monotonic(), SILENT_FOR, lambda: kill(server))
    for hint in server.cluster.of("hint"):
        hint.signal(signal.SIGCONT)
    serves(server)


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    server = cluster.of("access")[0]
    serves(server)
    if not TWO:     # there a busy machine may take too long
        restarts(server)
        serves(server)
    no_successor(server)
    crash_loop_while_cut_off(server)
    server.kill()
    wait_for("the end of the keeper's helpers", lambda: not quorate(server)[2], 2)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], sites=2 if TWO else 1, cores=1,
                                      options={"core": {"capacity": "1GiB", "journal": "8MiB"}})))
