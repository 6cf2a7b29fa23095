#!/usr/bin/env python3
"""A mount answers many metadata calls before the catalog knows of them. That must give the result of a local file system.

A seed decides a sequence of calls (metadata_calls.py). It is made in a tmpfs first, and then on a mount, with no
pauses or only with such that the queue of changes leaves at other points.
Every call must give the same result, and so must the whole tree, seen from another site and from this one.
The last sequences are made side by side and end with a kill of the access server: then each name and each inode
must be as it was at some time since it was last synced (P1).

usage: metadata_random.py BINDIR DIRECTORY [--seed N] [--rounds N] [--kills N]
"""

import argparse
import collections
import concurrent.futures
import os
import signal
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.posix.metadata_sequence import CALLS, Sequence, compare_whole
from cluster import Cluster, main_guard, run

TOGETHER = 4    # sequences: what one of them waits for sends the changes of the others early
LAST_CALLS = 10  # of each sequence, right before a kill


def facts(tree):
    """What a crash may undo independently: {(inode, aspect): value}. The aspects of a directory include its names."""
    found = {}
    for path, i in tree.items():
        found[i.number, "owner, mode and xattrs"] = i.uid, i.gid, i.mode, i.xattrs
        found[i.number, "links"] = i.links
        found[i.number, "data and times"] = i.data, i.atime, i.mtime
        if path != ".":
            found[tree[os.path.dirname(path) or "."].number, "/" + os.path.basename(path)] = i.number
    return found


def since_synced(sequence):
    """{(inode, aspect): its values since the last fsync that covers it}. That of a directory covers its names, that of a
    file the names that it got or lost."""
    values = collections.defaultdict(lambda: [None], {k: [v] for k, v in facts(sequence.trees[0]).items()})
    for call, result, tree in zip(sequence.calls, sequence.results, sequence.trees[1:]):
        now = facts(tree)
        for key in now.keys() | values.keys():
            if values[key][-1] != now.get(key):
                values[key].append(now.get(key))
        if call.name == "fsync" and not call.elsewhere:
            for (number, aspect), known in values.items():
                if number == result or (aspect[0] == "/" and result in known[-2:]):
                    del known[:-1]
    return values


def check_synced(sequence):
    got, values = facts(sequence.player.tree(elsewhere=True)), since_synced(sequence)
    there = {number for number, _ in got}
    for key in got.keys() | {key for key in values if key[0] in there}:
        if got.get(key) in values[key]:
            continue
        if key[1] == "data and times" and len(values[key]) > 1:
            continue    # pages and size that were not synced come back one by one (P4)
        if key[1][0] != "/" and values[key][-1] is None:
            continue    # it lost its last name, and calls on its descriptor are in no tree
        sequence.wrong(f"after the kill, {key[1]} of inode {key[0]}", got.get(key), f"one of {values[key]}")


def side_by_side(work, sequences):
    with concurrent.futures.ThreadPoolExecutor(len(sequences)) as pool:
        list(pool.map(work, sequences))


def kill_after(cluster, sequences):
    server, = cluster.of("access", cluster.sites[0])
    side_by_side(lambda s: s.play(len(s.calls) - LAST_CALLS), sequences)
    for s in sequences:
        s.play(len(s.calls))
    server.signal(signal.SIGKILL)
    server.wait_gone()
    for s in sequences:
        while s.player.open:
            try:
                s.player.close()
            except OSError:
                pass    # the mount is dead
        check_synced(s)
    server.prepare_mount()
    server.start()
    cluster.wait_mounted()


def test(cluster):
    parser = argparse.ArgumentParser()
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--kills", type=int, default=1)
    options = parser.parse_args(sys.argv[3:])
    cluster.start()
    mounts, local = [cluster.mount(s) for s in cluster.sites[:2]], os.path.join(cluster.root, "local")
    os.umask(0o022)
    os.mkdir(local)
    run(["mount", "-t", "tmpfs", "-o", "noatime", "local", local])
    try:
        seeds = iter(range(options.seed, sys.maxsize))
        for _ in range(options.rounds):
            side_by_side(compare_whole, [Sequence(next(seeds), local, mounts) for _ in range(TOGETHER)])
        for _ in range(options.kills):
            kill_after(cluster, [Sequence(next(seeds), local, mounts, killed=True) for _ in range(TOGETHER)])
    finally:
        run(["umount", "-l", local])
    print(f"{options.rounds * TOGETHER} sequences of {CALLS} calls and {options.kills} kills, from seed {options.seed} on")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
