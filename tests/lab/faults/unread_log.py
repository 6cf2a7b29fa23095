#!/usr/bin/env python3
"""The standard error of one site's servers is a full pipe, as when the journal hangs. They start and serve, and count
the lines that they drop. Once the pipe is read it has their last lines, and these are text whatever names are in them.

usage: unread_log.py BINDIR DIRECTORY
"""

import contextlib
import json
import os
import signal
import subprocess
import sys
import threading

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, main_guard, wait_for
from workload import Writer, check

ODD_NAME, ESCAPED = b"a\nerror \x1b[2J\xff", r"a\nerror \x1b[2J\xff"


def full_pipe():
    out, into = os.pipe()
    os.set_blocking(into, False)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(into, b"\n" * 4096)
    os.set_blocking(into, True)
    return out, into


def drops_lines(cluster, server):
    server.signal(signal.SIGUSR1)   # its trace, which soon fills the queue
    return json.loads(cluster.distcloud("server", "show", str(server.id), "--json"))["log"]["dropped"] > 0


def test(cluster):
    site, other = cluster.sites[:2]
    out, into = full_pipe()
    for s in cluster.of(site=site):
        s.popen = lambda argv, **kw: subprocess.Popen(argv, **{**kw, "stdout": into, "stderr": into})
    os.makedirs(cluster.mount(other))
    with open(os.fsencode(cluster.mount(other)) + b"/" + ODD_NAME, "w"):
        pass
    cluster.start()
    os.close(into)
    if ESCAPED not in cluster.of("access", other)[0].log_tail(1000):
        raise Failure("mount.hides does not have the file's name, escaped")

    writer = Writer(1, f"{cluster.mount(site)}/written")
    writer.start()
    wait_for("the writer to write", lambda: writer.count() > 20, 120)
    for s in cluster.of(site=site):
        wait_for(f"{s} to count dropped lines", lambda: drops_lines(cluster, s), 120, 0.01)
    before = writer.count()
    wait_for("the writer to go on", lambda: writer.count() > before + 20, 120)
    if not writer.stop() or writer.error:
        raise Failure(f"the writer: {writer.error or 'hangs'}")
    if problems := check(f"{cluster.mount(other)}/written", writer):
        raise Failure("\n".join(problems))
    cluster.wait_healthy()

    read = []
    reader = threading.Thread(target=lambda: read.append(open(out).read()), daemon=True)
    reader.start()
    cluster.stop(60)
    log, = wait_for("the pipe to be closed", lambda: read, 60)
    for s in cluster.of(site=site):
        for key in ("log.dropped", "server.ended"):
            if f" {s.kind} {s.id} {key}: " not in log:
                raise Failure(f"{s} has not logged {key}")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
