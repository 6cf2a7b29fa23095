#!/usr/bin/env python3
"""Random calls on a few files through the mounts of two sites, one call at a time, each compared with a model in
memory (P3: what completed in one site is what the next call in any site sees).

Both mounts keep every file open all the time. A seed decides the calls; the last ones are printed when
one answers wrongly.

usage: posix_random.py BINDIR DIRECTORY [--seed N | --drawn] [--calls N]
"""

import argparse
import os
import random
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.posix.drawn_calls import Run
from cluster import Cluster, Failure, main_guard

SEEDS = (1, 2, 3, 4)  # of `make test`, with CALLS each; `make soak` draws DRAWN others
DRAWN = 8
CALLS = 700


def one_seed(mounts, seed, calls):
    run = Run(mounts, seed)
    for n in range(calls):
        try:
            run.step()
        except OSError as e:
            run.wrong(f"call {n}, {run.what}", e, "no error")
    run.what = "read at the end"
    run.end()


def test(cluster):
    parser = argparse.ArgumentParser()
    parser.add_argument("--seed", type=int)
    parser.add_argument("--calls", type=int, default=CALLS)
    parser.add_argument("--drawn", action="store_true")
    options = parser.parse_args(sys.argv[3:])
    seeds = [options.seed] if options.seed is not None else SEEDS
    if options.drawn:
        seeds = [random.SystemRandom().randrange(10**9) for _ in range(DRAWN)]
    cluster.start()
    mounts = [cluster.mount(s) for s in cluster.sites[:2]]
    children = {}
    for seed in seeds:  # at the same time: the machine shall be busy
        pid = os.fork()
        if pid == 0:
            try:
                one_seed(mounts, seed, options.calls)
            except Failure as e:
                print(e, flush=True)
                os._exit(1)
            except BaseException as e:
                print(f"seed {seed}: {e!r}", flush=True)
                os._exit(2)
            os._exit(0)
        children[pid] = seed
    failed = []
    while children:
        pid, status = os.wait()
        seed = children.pop(pid, None)
        if seed is not None and status:
            failed.append(seed)
    if failed:
        raise Failure(f"seeds {failed}: see above; again with --seed N --calls {options.calls}")
    print(f"{len(seeds)} times {options.calls} calls right in two sites; seeds {seeds}")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2])))
