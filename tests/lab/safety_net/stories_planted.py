#!/usr/bin/env python3
"""The stories find what they are for: with each bug of tests/planted/ctl.h in the command, one of them has to break
the rule that belongs to that bug.

usage: stories_planted.py BINDIR DIRECTORY [BUG...]

SEED (default: a new one): the first story that is tried for each bug.
"""

import itertools
import os
import random
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.safety_net.rules import Broken
from lab.safety_net.steps import draw
from lab.safety_net.story import Story, small_cluster, start
from cluster import Failure, main_guard

STORIES_MAX = 40    # for each bug; most are found by one of the first three

# In the order of enum ctl_bug: the rule, and the kinds of steps without which a story is not tried.
BUGS = {
    "restore-unlocked": ("restoring", {"restore_during_nights"}),
    "damage-unrecorded": ("recorded", {"rot", "verify"}),
    "disks-by-name": ("last-copy", {"reuse_name"}),
    "pile-unnamed": ("named", {"compact_nightly"}),
    "stray-unnamed": ("named", {"move_guest_out"}),
    "future-is-young": ("expired", {"night_with_wrong_clock"}),
    "missed-uncounted": ("visible", {"break_guest"}),
    "growth-untold": ("told", {"break_guest"}),
    "absence-is-end": ("all-clear", {"kill_disk"}),
}


def find(cluster, name, first):
    rule, kinds = BUGS[name]
    seeds = (seed for seed in itertools.count(first) if kinds <= {step.kind for step in draw(seed)[1]})
    for tried, seed in enumerate(itertools.islice(seeds, STORIES_MAX), 1):
        story = Story(cluster, seed, program="distcloud_with_bugs", environment={"DISTCLOUD_CTL_BUG": list(BUGS).index(name) + 1})
        found = None
        try:
            story.tell()
        except Broken as broken:        # the bug can break another rule first
            found = broken.rule
            print(f"{name}: story {tried}, seed {seed}, breaks \"{found}\" at step {len(story.done)}: {broken.text.splitlines()[0][:150]}", flush=True)
        story.clear_away()
        if found == rule:
            return
    raise Failure(f"{name}: none of {STORIES_MAX} stories from SEED={first} on has found it")


def test(cluster):
    first = int(os.environ.get("SEED") or random.randrange(1 << 40))
    start(cluster)
    for name in sys.argv[3:] or BUGS:
        find(cluster, name, first)


if __name__ == "__main__":
    sys.exit(main_guard(test, small_cluster(sys.argv[1], sys.argv[2])))
