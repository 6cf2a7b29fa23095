#!/usr/bin/env python3
"""A copied configuration, with the id as it was, never takes the place of the server that runs: not then, and not
when that one is away, until the administrator says so.

usage: identity.py BINDIR DIRECTORY
"""

import os
import shutil
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, copy_of, has_ended, main_guard, run, wait_for


class Copy:
    """A process with the id of `server`, and a directory and port of its own; a clone has a copy of its directory."""

    def __init__(self, server, clone=False):
        more = {"mount": server.mount + "2"} if server.kind == "access" else {}
        self.server, self.mount = server, more.get("mount")
        self.config = copy_of(server, "2", **more)
        self.address = server.address[:-1] + str(int(server.address[-1]) + 1)
        if self.mount:
            os.makedirs(self.mount, exist_ok=True)
        else:
            run([server.program(), "--config", self.config, "--format"])
        if clone:
            shutil.copytree(server.directory, server.directory + "2", dirs_exist_ok=True)
        self.process = None

    def start(self):
        with open(self.server.base + "2.log", "w") as log:
            self.process = subprocess.Popen([self.server.program(), "--config", self.config], stdout=log, stderr=log)

    def log(self):
        with open(self.server.base + "2.log") as f:
            return f.read()

    def refused(self, *more):
        """Once it has ended because of its id."""
        status = self.process.wait(30)
        said = self.log()
        for words in (self.server.address.split(":")[0], self.address, *more):
            if words not in said:
                raise Failure(f"a copy of {self.server} ends with {status} and does not say '{words}':\n{said}")
        if status != 2:
            raise Failure(f"a copy of {self.server} ends with {status}:\n{said}")

    def end(self):
        if self.process is not None and self.process.poll() is None:
            with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as f:
                children = [int(pid) for pid in f.read().split()]
            self.process.kill()
            self.process.wait()
            wait_for("the keeper's server to end", lambda: all(map(has_ended, children)), 30)
        if self.mount:
            subprocess.run(["umount", "-f", "-l", self.mount], stderr=subprocess.DEVNULL)


def check_warned(cluster, copies):
    right = {(c.server.id, c.address, c.server.address) for c in copies}
    status = {}

    def names_them():
        status.update(cluster.status())
        return {(r["id"], r["addr"], r["server_addr"]) for r in status["refused"]} == right
    wait_for(f"status to name as refused {right}", names_them)
    for copy in copies:
        if not any(copy.address in w and copy.server.address in w for w in status["warnings"]):
            raise Failure(f"status does not warn of the copy of {copy.server}: {status['warnings']}")


def set_up_anew(cluster, clone):
    def remedies():
        return [c["remedy"] for c in cluster.status()["checks"] if c["code"] == "duplicate-directory"]

    if not any("an empty directory and an id of its own" in remedy for remedy in remedies()):
        raise Failure(f"the remedy for a clone is {remedies()}")
    clone.end()
    shutil.rmtree(clone.server.directory + "2")
    copy_of(clone.server, "2", mount=clone.mount, id=99)
    clone.start()
    wait_for("the warning of the clone to end", lambda: not remedies(), 60, 0.3)


def test_copies(cluster, copies, clone):
    access, core, *hints = copies
    for copy in [*copies, clone]:
        copy.start()
    for copy in [*copies, clone]:
        copy.refused()
    check_warned(cluster, copies)
    if not any(f"copy of the directory of server {clone.server.id}" in w for w in cluster.status()["warnings"]):
        raise Failure(f"status does not warn of a clone of {clone.server}")
    set_up_anew(cluster, clone)
    cluster.wait_healthy()
    access.server.stop()
    core.server.stop()
    access.start()      # nobody has the id now
    core.start()
    for copy in (access, core):
        copy.refused(copy.server.address, f"distcloud server forget {copy.server.id}")
    core.server.start()

    said = cluster.distcloud("server", "forget", str(access.server.id))
    if "may come again" not in said:
        raise Failure(f"server forget says {said}")
    access.start()
    wait_for("the copy to take the place", lambda: os.path.ismount(access.mount) and access.log() and
             "session.refused" not in access.log().splitlines()[-1] and os.path.exists(f"{access.mount}/kept"), 30)
    access.server.start()
    if access.server.process.wait(30) != 2:
        raise Failure(f"{access.server} was replaced, and says\n{access.server.log_tail()}")
    access.server.process = None

    access.end()
    began = time.monotonic()
    access.start()
    wait_for("it to be back after a crash", lambda: os.path.ismount(access.mount) and
             os.path.exists(f"{access.mount}/kept"), 20)
    took = time.monotonic() - began
    if took > 4:    # a session is good for 5 s, on an idle machine this takes 0.3 s
        raise Failure(f"a server that crashed waited {took:.1f} s for its place")
    check_warned(cluster, [core, *hints])
    for copy in core, *hints:
        cluster.distcloud("server", "forget", str(copy.server.id))
    check_warned(cluster, [])
    cluster.wait_healthy()


def test(cluster):
    cluster.start()
    with open(f"{cluster.mount(cluster.sites[0])}/kept", "w") as f:
        f.write("kept")
    cluster.wait_healthy()
    copies = [Copy(cluster.of(kind, cluster.sites[n])[0]) for n, kind in enumerate(("access", "core"))]
    leader = wait_for("a leader", cluster.leader).id     # its copy meets the other two alone
    copies += [Copy(min(cluster.of("hint"), key=lambda s: (s.id == leader) != leads)) for leads in (True, False)]
    clone = Copy(cluster.of("access", cluster.sites[2])[0], clone=True)
    try:
        test_copies(cluster, copies, clone)
    finally:
        for copy in [*copies, clone]:
            copy.end()


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
