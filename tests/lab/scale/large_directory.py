#!/usr/bin/env python3
"""A large directory: made in one site, listed in another, while some files are removed.

Whoever reads a directory while others remove from it sees each file that stays exactly once. A server that is
told to end gives back all that it holds, however many files it knows.

usage: large_directory.py BINDIR DIRECTORY
FILES (default 100,000) in it.
"""

import itertools
import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, main_guard

FILES = int(os.environ.get("FILES", "100000"))
REMOVED = 200
NAMES_SECONDS = 20  # a busy machine needs 2


def lap(what, since, most=300):
    took = time.monotonic() - since
    print(f"{what}: {took:.1f} s", flush=True)
    if took > most:
        raise Failure(f"{what} {FILES} files took {took:.1f} s, expected are {most} at most")


def name(i):
    return f"file-{i:06}"


def make(directory):
    since = time.monotonic()
    for i in range(FILES):
        os.close(os.open(f"{directory}/{name(i)}", os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o644))
    lap("creating", since)


def listed_while_removing(here, there):
    """Every so often one is removed that was listed already, and one that was not."""
    gone, seen, step = set(), [], FILES // REMOVED
    with os.scandir(there) as entries:
        for i, entry in enumerate(entries):
            seen.append(entry.name)
            if i % step == step - 1 and i < FILES // 2:
                for victim in (seen[i - step // 2], name(FILES - 1 - i)):
                    os.unlink(f"{here}/{victim}")
                    gone.add(victim)
    if len(seen) != len(set(seen)):
        raise Failure(f"{len(seen) - len(set(seen))} names were listed twice")
    missing = {name(i) for i in range(FILES)} - gone - set(seen)
    if missing:
        raise Failure(f"{len(missing)} files were not listed, {min(missing)} for one")
    return gone


def ends_cleanly(cluster, directory):
    """A thousand files, written a moment ago, of a server that knows all the others as well."""
    for entry in itertools.islice(os.listdir(directory), 1000):
        with open(f"{directory}/{entry}", "wb") as f:
            f.write(b"data")
    server, = cluster.of("access", cluster.sites[0])
    process = server.process
    server.stop(60)
    files = cluster.status()["files"]
    if process.returncode or files["unclean"] or files["held"]:
        raise Failure(f"{server} ended with status {process.returncode}: {files['held']} files are held, "
                      f"{files['unclean']} to be recovered")


def test(cluster):
    cluster.start()
    here, there = (f"{cluster.mount(s)}/large" for s in cluster.sites[:2])
    os.mkdir(here)
    make(here)
    since = time.monotonic()
    count = len(os.listdir(there))
    lap("listing", since, NAMES_SECONDS)
    if count != FILES:
        raise Failure(f"{count} files are listed elsewhere, not {FILES}")
    gone = listed_while_removing(here, there)
    left = set(os.listdir(there))
    if left != {name(i) for i in range(FILES)} - gone:
        raise Failure(f"{len(left)} files are left, {len(gone)} of {FILES} were removed")
    print(f"{FILES} files, {len(gone)} removed while they were listed", flush=True)
    since = time.monotonic()
    ends_cleanly(cluster, here)
    lap("writing to a thousand and ending", since)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
