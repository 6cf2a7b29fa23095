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

import lab_paths  # noqa: F401
from cluster import Cluster, Failure, main_guard, run
from metadata_calls import Drawer, Player

CALLS = 120
TOGETHER = 4    # sequences: what one of them waits for sends the changes of the others early
LAST_CALLS = 10  # of each sequence, right before a kill
SHOWN = 40      # last calls


class Sequence:
    """The calls of a seed, and what they gave locally: `results`, and the last of `trees`. If it is to be `killed` it ends
    with an fsync, and has the trees before the first call and after each."""

    def __init__(self, seed, local, mounts, killed=False):
        self.seed, self.calls, self.results = seed, [], []
        player = Player(f"{local}/{seed}", f"{local}/{seed}")
        drawer = Drawer(seed, player)
        self.trees = [player.tree()]
        while len(self.calls) < CALLS or (killed and (self.calls[-1].name != "fsync" or self.calls[-1].elsewhere)):
            self.calls.append(drawer.next())
            self.results.append(player.play(self.calls[-1]))
            if killed or len(self.calls) == CALLS:
                self.trees.append(player.tree())
        player.close()
        self.player = Player(*(f"{mount}/{seed}" for mount in mounts))
        self.played = 0

    def wrong(self, what, got, want):
        calls = [f"{n}: {c.name}{tuple(a[:8] if isinstance(a, bytes) else a for a in c.args)}"
                 f"{' in the other site' * c.elsewhere} -> {self.results[n]}" for n, c in enumerate(self.calls[:self.played])]
        raise Failure(f"seed {self.seed}: {what}: {got!s:.400}, expected {want!s:.1000}; the last calls, with the local "
                      "results:\n  " + "\n  ".join(calls[-SHOWN:]))

    def play(self, until):
        while self.played < until:
            got, want = self.player.play(self.calls[self.played]), self.results[self.played]
            self.played += 1
            if got != want:
                self.wrong("the last call", got, want)

    def compare(self, elsewhere):
        got, want = self.player.tree(elsewhere), self.trees[-1]
        for path in sorted(got.keys() | want.keys()):
            one, other = got.get(path), want.get(path)
            if one != other:
                if one and other and one.data == other.data:
                    one, other = one._replace(data=None), other._replace(data=None)
                self.wrong(f"{path} in {'the other' if elsewhere else 'this'} site", one, other)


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


def compare_whole(sequence):
    sequence.play(len(sequence.calls))
    first = sequence.seed % 3 > 0   # a look from here has the queue entered, one from there recalls the directories
    sequence.compare(elsewhere=first)
    sequence.compare(elsewhere=not first)
    sequence.player.close()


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
