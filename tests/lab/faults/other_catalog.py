#!/usr/bin/env python3
"""Hint directories that are formatted anew, or put back from copies, over core servers that have data. Servers
refuse such a catalog and say why, status names them, and with the right catalog all files are back.

usage: other_catalog.py BINDIR DIRECTORY
"""

import json
import os
import re
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, main_guard, run, wait_for

FILES = 4


def write(cluster, prefix):
    for n in range(FILES):
        with open(f"{cluster.mount(cluster.sites[0])}/{prefix}{n}", "w") as f:
            f.write(f"{prefix} secret {n}\n")
            f.flush()
            os.fsync(f.fileno())


def check(cluster, prefix):
    for n in range(FILES):
        with open(f"{cluster.mount(cluster.sites[1])}/{prefix}{n}") as f:
            if (text := f.read()) != f"{prefix} secret {n}\n":
                raise Failure(f"{prefix}{n} holds {text!r}")


def start(servers):
    for s in servers:
        s.log_from = os.path.getsize(s.base + ".log")
        s.start()


def end(servers, sig):
    for s in servers:
        s.signal(sig)
    for s in servers:
        s.wait_gone()


def save(cluster, name):
    for s in cluster.of("hint"):
        run(["tar", "-C", s.directory, "--sparse", "-cf", f"{s.base}-{name}.tar", "."])


def restore(cluster, name):
    for s in cluster.of("hint"):
        shutil.rmtree(s.directory)
        os.makedirs(s.directory)
        run(["tar", "-C", s.directory, "-xf", f"{s.base}-{name}.tar"])


def seen(core):
    """The timeline that it remembers. With an earlier one it has no reason to refuse the copy."""
    with open(f"{core.directory}/catalog.seen", "rb") as f:
        return f.read()[8:16]


def answers(server):
    return json.loads(server.cluster.distcloud("--json", "server", "show", str(server.id)))["session"]["answered"]


def wait_until_heard(servers):
    """Access servers keep the timeline only in memory. The first answers may be from before it began."""
    for s, before in [(s, answers(s)) for s in servers]:
        wait_for(f"{s} to hear of the later catalog", lambda: answers(s) >= before + 3)


def refusal(server):
    with open(server.base + ".log", errors="replace") as f:
        f.seek(getattr(server, "log_from", 0))
        return "".join(line for line in f if "session.catalog" in line)


def expect_refused(cluster, servers, why):
    """Also tries what gave new files the data of old ones."""
    new = f"{cluster.mount(cluster.sites[0])}/new"
    script = f"for i in 1 2 3 4; do echo 'new text' | dd of={new}$i conv=fsync status=none && cat {new}$i; done"
    writer = subprocess.Popen(["sh", "-c", script], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)

    def named():
        if writer.poll() is not None and not writer.stdout.closed and (shown := writer.communicate()[0]):
            raise Failure(f"new files were accepted, and hold {shown!r}")
        health = cluster.health()
        return all(re.search(rf"server {s.id} ([oi]n \S+ )?does not serve: the hint servers have {why}", health)
                   for s in servers)
    wait_for(f"status to say {why!r}", named, 60, 0.1)
    for s in servers:
        wait_for(f"{s} to log {why!r}", lambda: why in refusal(s))
        if s.kind == "core" and "how-to/restore.md" not in refusal(s):
            raise Failure(f"{s} gives no advice: {refusal(s)}")
    wait_for("status to give advice", lambda: "how-to/restore.md" in cluster.distcloud("status", well=(1,)))
    return writer


def restart_all(cluster, change):
    cluster.kill_all()
    change()
    start(cluster.servers)
    wait_for("the mounts", lambda: all(cluster.is_listed(site) for site in cluster.sites), 60)


def format_hints(cluster):
    for s in cluster.of("hint"):
        shutil.rmtree(s.directory)
        s.format()


def test(cluster):
    hints, cores = cluster.of("hint"), cluster.of("core")
    cluster.start()
    write(cluster, "old")
    end(hints, signal.SIGTERM)
    save(cluster, "copy")
    before = [seen(s) for s in cores]
    start(hints)
    write(cluster, "later")
    wait_for("each core server to hear of the later catalog", lambda: all(seen(s) != b for s, b in zip(cores, before)))
    wait_until_heard(cluster.of("access"))

    # The copy is seconds old, and all other servers keep running.
    end(hints, signal.SIGKILL)
    save(cluster, "right")
    restore(cluster, "copy")
    start(hints)
    writers = [expect_refused(cluster, cores + cluster.of("access"), "an older copy")]

    # They go on by themselves with the right catalog.
    end(hints, signal.SIGKILL)
    restore(cluster, "right")
    start(hints)
    check(cluster, "later")
    if (shown := writers.pop().communicate(timeout=120)[0]) != "new text\n" * 4:
        raise Failure(f"the writer that waited reads {shown!r}")
    end(hints, signal.SIGKILL)
    save(cluster, "right")

    # After a kill the access servers have forgotten, and make the copy's log grow.
    restart_all(cluster, lambda: restore(cluster, "copy"))
    writers.append(expect_refused(cluster, cores, "an older copy"))

    restart_all(cluster, lambda: format_hints(cluster))
    writers.append(expect_refused(cluster, cores, "another catalog"))

    restart_all(cluster, lambda: restore(cluster, "right"))
    check(cluster, "old")
    check(cluster, "later")
    for w in writers:
        w.kill()
        w.wait()
    if any(refusal(s) for s in cluster.servers):
        raise Failure("the right catalog is refused: " + "".join(refusal(s) for s in cluster.servers))


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
