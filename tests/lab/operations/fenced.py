#!/usr/bin/env python3
"""`distcloud machine fenced` for a machine that is idle, writes without a lock, holds one, meets a new leader, hangs and returns.

usage: fenced.py BINDIR DIRECTORY
"""

import json
import os
import signal
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.cities import expect
from cluster import Cluster, main_guard, wait_for

# In a process of its own, since each child of the test would close the file, and so wait for a server that hangs.
WRITER = """import fcntl, os, sys
image = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
if sys.argv[2] == "locked":
    fcntl.lockf(image, fcntl.LOCK_EX)
for _ in range(2):
    os.write(image, b"data")
    os.fsync(image)
    input("written\\n")
"""


def ask(cluster, name, timeout="1s"):
    """The exit code and the states of the access servers; None if no leader has answered in that time."""
    done = subprocess.run(cluster.distcloud_argv("machine", "fenced", name, "--json", "--timeout", timeout),
                          capture_output=True, text=True, timeout=120)
    if done.returncode == 2 and "no leader" in done.stderr:
        return None
    answer = json.loads(done.stdout)
    expect(answer["fenced"] == (done.returncode == 0), f"exit code {done.returncode} with {answer}")
    return done.returncode, sorted(server["state"] for server in answer["servers"])


def expect_answer(cluster, name, code, states, timeout="1s"):
    answer = wait_for("an answer", lambda: ask(cluster, name, timeout), 60)
    expect(answer == (code, states), f"{name}: {answer} instead of {code} and {states}")


def start_writer(access, how):
    writer = subprocess.Popen([sys.executable, "-c", WRITER, f"{access.mount}/image", how], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True)
    expect(writer.stdout.readline() == "written\n", "the writer has not started")
    return writer


def silent_server(cluster, access):
    access.signal(signal.SIGSTOP)
    answer = ask(cluster, access.address.split(":")[0])
    access.signal(signal.SIGCONT)
    expect(answer in (None, (1, ["silent"]), (0, ["lapsed"])), f"a silent server: {answer}")


def test(cluster):
    cluster.start()
    access = cluster.of("access")[0]
    address = access.address.split(":")[0]
    expect_answer(cluster, "nobody", 1, [])
    expect_answer(cluster, address, 0, ["no-locks"])
    silent_server(cluster, cluster.of("access")[1])

    writer = start_writer(access, "unlocked")
    expect_answer(cluster, address, 1, ["writes"])
    writer.communicate("\n\n", 120)
    with open(f"{access.mount}/image"):     # neither a reader counts, nor the lease that is left
        expect_answer(cluster, address, 0, ["no-locks"], "30s")

    writer = start_writer(access, "locked")
    expect_answer(cluster, address, 1, ["holds-locks"])
    shared_name = wait_for("its name", lambda: next(s.get("host") for s in cluster.status()["servers"] if s["id"] == access.id))
    wait_for("a no for the name that all three machines have",
             lambda: ask(cluster, shared_name) == (1, ["holds-locks", "no-locks", "no-locks"]))
    wait_for("a leader", cluster.leader).kill()
    expect_answer(cluster, address, 1, ["holds-locks"])

    access.signal(signal.SIGSTOP)
    expect_answer(cluster, address, 0, ["lapsed"], "60s")
    access.signal(signal.SIGCONT)
    expect(writer.communicate("\n\n", 120)[0] == "written\n", "the question has cost the writer its file")

    next(hint for hint in cluster.of("hint") if hint.running()).kill()
    expect(ask(cluster, address) is None, "one vote of three answers")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
