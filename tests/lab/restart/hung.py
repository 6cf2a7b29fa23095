#!/usr/bin/env python3
"""The keeper replaces a server that hangs, and a program only pauses. It kills none that waits for the cluster, or for its disk while it
ends, that was stopped together with it, or that is of the previous release. If a machine's only access server stays away,
`distcloud quorate` says no.

usage: hung.py BINDIR DIRECTORY RELEASE [older]      older: a keeper and a server of that release, each beside today's
"""

import os
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.posix.posix_calls import expect
from lab.released import upgrading
from lab.restart.successors import log_of, reload
from cluster import Cluster, main_guard, wait_for

LONGER_THAN_A_HANG = 14
# In a process of its own, since each child of the test would close the file, and so wait for a server that hangs.
WRITER = """import os, sys
image = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
os.fsync(image)
os.write(image, b"unsynced")
input("written\\n")
os.write(image, b", synced")
os.fsync(image)
print(open(sys.argv[1]).read())
"""


def servers_with(cluster, code):
    return [check["server"] for check in cluster.status()["checks"] if check["code"] == code]


def machine_of(cluster, access):
    """A configuration with the core and the access server of one site."""
    core, path = cluster.of("core", access.site)[0], f"{cluster.root}/machine.conf"
    with open(f"{cluster.root}/distcloud.conf") as common, open(path, "w") as f:
        f.write(f"{common.read()}[machine]\naddress = {core.address.split(':')[0]}\ncore = {core.id} {core.directory}\n"
                f"access = {access.id} {access.mount}\n[server access]\nlisten = {access.address}\ndirectory = {access.directory}\n")
    return lambda: subprocess.run([f"{cluster.bindir}/distcloud", "--config", path, "quorate"], capture_output=True, text=True).stdout


def hangs(cluster):
    hung, stalled, _ = cluster.of("access")
    quorate, pid = machine_of(cluster, stalled), stalled.pid()
    wait_for("a yes", lambda: quorate().startswith("yes"))
    writer = subprocess.Popen([sys.executable, "-c", WRITER, f"{hung.mount}/image"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    expect("the writer", writer.stdout.readline(), "written\n")
    stalled.signal(signal.SIGSTOP)
    began = time.monotonic()
    os.kill(hung.pid(), signal.SIGSTOP)
    expect("the file", writer.communicate("\n", 60)[0], "unsynced, synced\n")
    expect("the keeper's log", "killed, since it hung for 10 s" in log_of(hung), True)
    wait_for("a no", lambda: f"no: this machine's side serves; but access server {stalled.id}" in quorate(), 60, 0.5)
    expect("the no leaves the keeper its time", time.monotonic() - began > 20, True)
    stalled.signal(signal.SIGCONT)
    wait_for("a yes", lambda: quorate().startswith("yes"))
    expect("the server of the stalled machine", stalled.pid(), pid)
    wait_for("the warning", lambda: servers_with(cluster, "access-crashed") == [hung.id])
    expect("old keepers", servers_with(cluster, "keeper-old"), [])


def waits_for_the_cluster(cluster):
    others, waiting = cluster.of("hint") + cluster.of("core"), cluster.of("access")[2]
    pid = waiting.pid()
    for server in others:
        server.signal(signal.SIGSTOP)
    with subprocess.Popen(["sh", "-c", f"echo data >{waiting.mount}/new && sync {waiting.mount}/new"]) as program:
        time.sleep(LONGER_THAN_A_HANG)
        for server in others:
            server.signal(signal.SIGCONT)
    expect("the program and the server", (program.returncode, waiting.pid()), (0, pid))


def stops_on_a_slow_disk(cluster):
    """To open a pipe without a reader takes as long as a sync on a busy disk."""
    access = cluster.of("access")[1]
    note, pid = f"{access.directory}/stopped.new", access.pid()
    os.mkfifo(note)
    access.signal(signal.SIGTERM)
    time.sleep(LONGER_THAN_A_HANG)
    expect("the server that is stopping", (access.pid(), "since it hung" in log_of(access)), (pid, False))
    reader = os.open(note, os.O_RDONLY | os.O_NONBLOCK)
    access.stop()
    os.close(reader)


def mixed_releases(cluster):
    upgrading.start_old(cluster)
    cluster.wait_healthy()
    old_keeper, old_server, _ = cluster.of("access")
    upgrading.install(old_keeper, "new")
    expect("a reload", reload(old_keeper), "")
    old_server.stop()
    upgrading.install(old_server, "new")
    old_server.start()
    cluster.wait_healthy()
    upgrading.install(old_server, "old")
    expect("a reload", reload(old_server), "")
    wait_for("status to name the old keeper", lambda: servers_with(cluster, "keeper-old") == [old_keeper.id])
    pids = old_keeper.pid(), old_server.pid()
    time.sleep(LONGER_THAN_A_HANG)
    expect("the servers", (old_keeper.pid(), old_server.pid()), pids)


def test(cluster):
    if "older" in sys.argv[4:]:
        mixed_releases(cluster)
        return
    cluster.start()
    cluster.wait_healthy()
    hangs(cluster)
    waits_for_the_cluster(cluster)
    stops_on_a_slow_disk(cluster)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={"core": {"capacity": "1GiB", "journal": "8MiB"}}),
                        upgrading.find_programs))
