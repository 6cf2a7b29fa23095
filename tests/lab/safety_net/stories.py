#!/usr/bin/env python3
"""Seeded random stories of backups, the trash and notifications, on one small cluster. README.md explains them.

usage: stories.py BINDIR DIRECTORY [SEED...]

Without seeds it tells one story after the other for SECONDS (default 60), from SEED (default: a new one) on.
"""

import itertools
import os
import random
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.safety_net.story import Story, small_cluster, start
from cluster import main_guard


def seeds():
    if sys.argv[3:]:
        return map(int, sys.argv[3:])
    end = time.monotonic() + float(os.environ.get("SECONDS", 60))
    first = int(os.environ.get("SEED") or random.randrange(1 << 40))
    return itertools.takewhile(lambda seed: seed == first or time.monotonic() < end, itertools.count(first))


def test(cluster):
    start(cluster)
    stories = steps = 0
    for seed in seeds():
        began, story = time.monotonic(), Story(cluster, seed)
        story.tell()
        story.clear_away()
        stories, steps = stories + 1, steps + len(story.steps)
        print(f"seed {seed}: {len(story.steps)} steps in {time.monotonic() - began:.1f} s", flush=True)
    print(f"{stories} stories with {steps} steps have kept the promises")


if __name__ == "__main__":
    sys.exit(main_guard(test, small_cluster(sys.argv[1], sys.argv[2])))
