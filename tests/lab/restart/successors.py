"""Ways to have an access server replaced while its keeper lives."""

import json
import os
import random
import shutil
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from lab.restart import out_of_memory
from cluster import Failure, wait_for

WAYS = ("reload", "kill", "kill", "abort", "twice")
FOR_MEMORY = (out_of_memory.by_kernel, out_of_memory.by_daemon)


def log_of(server):
    with open(server.base + ".log", errors="replace") as f:
        return f.read()


def stats(server):
    return json.loads(server.cluster.distcloud("--json", "server", "show", str(server.id)))


def install(server, program):
    """As a package does it: the file is replaced."""
    path = server.base + ".bin/distcloud-access"
    os.makedirs(os.path.dirname(path), exist_ok=True)
    shutil.copy(program, path + ".new")
    os.rename(path + ".new", path)
    server.program = lambda: path


def reload(server, program=None):
    """What `systemctl reload` runs. Returns its complaint, which is empty if the new program serves."""
    program = program or os.path.join(server.cluster.bindir, "distcloud-access")
    done = subprocess.run([program, "--reload", str(server.main_pid())], capture_output=True, text=True, timeout=60)
    if bool(done.returncode) != bool(done.stderr):
        raise Failure(f"--reload ends with {done.returncode} and says '{done.stderr}'")
    return done.stderr


def kill(server, number=signal.SIGKILL):
    end(server, lambda pid: os.kill(pid, number))


def end(server, how):
    """Returns as soon as the successor's process is there."""
    old = wait_for(f"a process of {server}", server.pid, 30, 0.002)
    how(old)
    wait_for(f"a successor of {server}", lambda: server.pid() not in (0, old) or not server.running(), 30, 0.002)
    if not server.running():
        raise Failure(f"the keeper of {server} has ended")


class Killer:
    """Replaces a server in every way. An abort is rare: two of them within 10 s would be a crash loop."""

    def __init__(self, server, seed, ways=WAYS):
        self.ways = ways
        self.server, self.random, self.aborted, self.count = server, random.Random(f"{seed} {server}"), -60.0, 0

    def once(self):
        way = self.random.choice(self.ways)
        if way in FOR_MEMORY:
            end(self.server, way)
        elif way == "reload":
            wait_for(f"a reload of {self.server}", self.reloaded, 30)
        elif way == "abort" and time.monotonic() > self.aborted + 15:
            kill(self.server, signal.SIGABRT)
            self.aborted = time.monotonic()
        else:
            kill(self.server)
        if way == "twice":  # while the successor starts or takes over
            time.sleep(self.random.uniform(0, 0.08))
            kill(self.server)
        self.count += 1

    def reloaded(self):
        said = reload(self.server)
        if said and "try again" not in said:
            raise Failure(f"{self.server}: {said}")
        return not said

    def check_log(self):
        """A failed CHECK would pass for one more kill."""
        for line in log_of(self.server).splitlines():
            if any(word in line for word in ("CHECK", "Sanitizer", "signal 11", " volume.lost", " volume.dropped")):
                raise Failure(f"{self.server}: {line}")


def together(killers):
    with ThreadPoolExecutor(len(killers)) as pool:
        list(pool.map(Killer.once, killers))


def says(what, text, *words):
    if not all(word in text for word in words):
        raise Failure(f"{what} lacks one of {words}:\n{text}")


def logs(server, *words):
    """A thread writes the log, so a line may come after the answer that it explains."""
    wait_for(f"{words} in the log of {server}", lambda: all(word in log_of(server) for word in words))
