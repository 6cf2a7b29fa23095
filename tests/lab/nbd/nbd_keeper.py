#!/usr/bin/env python3
"""NBD is turned on under the keeper of an earlier release. Programs on the mount go on, and status asks for a newer keeper.
A restart, for which the test holds the descriptors as systemd would, brings one, and all clients outlive that too.

usage: nbd_keeper.py BINDIR DIRECTORY RELEASE
"""

import os
import signal
import socket
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nbd import nbd_lab as lab
from lab.nbd.nbd_lab import MIB, QemuIo, expect, expect_in
from lab.released import upgrading
from lab.restart import successors
from cluster import main_guard, wait_for

NOTIFY = "/run/notify"


class OnMount:
    """In a process of its own: each program that the test starts would close the file, and wait for the next keeper."""

    def __init__(self, server):
        self.writes, self.process = 0, subprocess.Popen(
            ["bash", "-c", 'exec 3>>"$0"; while read -r; do printf x >&3 && sync /dev/fd/3 && cat "$0"; echo; done', f"{server.mount}/open"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

    def goes_on(self):
        self.writes += 1
        self.process.stdin.write(b"\n")
        expect("the file on the mount", self.process.stdout.readline(), b"x" * self.writes + b"\n")


def restart_keeper(server, notified):
    server.signal(signal.SIGINT)
    while not (stored := socket.recv_fds(notified, 4096, 1)[1]):
        pass
    server.wait_gone()
    with open(server.base + ".log", "a") as log:
        server.process = subprocess.Popen(["sh", "-c", 'LISTEN_FDS=1 LISTEN_PID=$$ exec "$@" 3<&0 </dev/null', "-", server.program(),
                                           "--config", server.config], stdin=stored[0], stdout=log, stderr=log, start_new_session=True)
    os.close(stored[0])
    with open(server.base + ".pid", "w") as f:
        f.write(f"{server.process.pid}\n")


def test(cluster):
    server = cluster.of("access")[0]
    lab.turn_on(cluster)
    wanted = server.options
    for other in cluster.of("access"):
        other.options = {}
    notified = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    notified.bind(NOTIFY)
    notified.settimeout(60)
    server.popen = lambda argv, **kw: subprocess.Popen(argv, start_new_session=True, **kw, env={
        **os.environ, "NOTIFY_SOCKET": NOTIFY, "DISTCLOUD_RESTART_SIGNAL": "SIGINT"})
    upgrading.start_old(cluster)
    cluster.wait_healthy()
    lab.make_file(server, "disk", 16 * MIB)
    program = OnMount(server)
    server.options = wanted
    server.write_config()
    for each in cluster.servers:
        upgrading.install(each, "new")
    upgrading.follow(cluster, program)
    expect_in("before the upgrade is finished", "distcloud upgrade", lab.command(server, "nbd", "uri", "/disk", well=(2,)).stderr)
    cluster.distcloud("upgrade", "--finish")
    wait_for("the warning", lambda: "NBD needs a newer keeper" in cluster.distcloud("status", well=(0, 1)))
    writer = QemuIo(lab.export(server, "disk"))
    os.environ.update(NOTIFY_SOCKET=NOTIFY, DISTCLOUD_RESTART_SIGNAL="SIGINT")
    for n, step in enumerate((successors.kill, restart_keeper, successors.kill, restart_keeper), 1):
        writer.do(f"write -P {n} {n}M 1M")
        step(*([server, notified] if step is restart_keeper else [server]))
        writer.do(f"read -P {n} {n}M 1M")
        program.goes_on()
        wait_for("status to know the keeper", lambda: ("nbd-old-keeper" in lab.warnings(cluster)) == (n == 1))
    writer.do("flush")
    writer.quit()
    program.process.communicate()


if __name__ == "__main__":
    sys.exit(main_guard(test, lab.new_cluster(sys.argv), upgrading.find_programs))
