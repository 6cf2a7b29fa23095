"""What the tests of `distcloud restore` share."""

import os

from lab.posix.posix_calls import Opened, read
from cluster import Failure, wait_for
from drill import lost_votes


def append(path, data):
    """Returns the inode's number."""
    with Opened(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND) as fd:
        if data:
            os.write(fd, data)
            os.fsync(fd)
        return os.fstat(fd).st_ino


def says(said, *words):
    if not all(w in said for w in words):
        raise Failure(f"{words} is not in:\n{said}")


def bring_back(cluster):
    """After a restore on the first hint server. Returns its report's lines."""
    first = cluster.of("hint")[0]
    first.start()
    for s in cluster.of("access"):
        lost_votes.rejoin(s)
    cluster.wait_mounted()
    return lost_votes.lines_of(lost_votes.report_of(first))


def start_core(core):
    ups = read(f"{core.base}.log").count(b" core.up: ")
    core.start()
    wait_for(f"{core} to start", lambda: read(f"{core.base}.log").count(b" core.up: ") > ups)
