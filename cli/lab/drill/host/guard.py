"""The frame of the tests of the drills: a network, mounts and names of namespaces of their own."""

import os
import shutil
import signal
import subprocess
import sys
import time
import traceback

import failed
import isolate
from cluster import Failure, Late, fail, on_terminated

from pauses import Pauses

from . import netns, run_id

TRIES = 3
PAUSE_SECONDS = 0.5     # BFD waits for 0.9


def expect(what, condition):
    if not condition:
        raise Failure(f"not so: {what}")


def says(what, words, call):
    """call() fails with a sentence that has all the words in it."""
    try:
        call()
    except Failure as e:
        for word in words:
            expect(f"{what}: {str(e)!r} has {word!r} in it", word in str(e))
        return
    raise Failure(f"{what}: was taken")


def step(text):
    print(text, flush=True)


def patiently(test, bindir, root):
    """For tests of the network alone, in which nobody may notice that the machine stood still: routers take one
    another for dead, echoes come late. If it did, a failure says nothing, and there is another try."""
    for tries_left in range(TRIES - 1, -1, -1):
        pauses, began = Pauses(root), time.monotonic()
        try:
            return test(bindir, root)
        except Late:
            raise
        except Exception as e:
            longest = pauses.longest(began, time.monotonic())
            if not tries_left or longest < PAUSE_SECONDS:
                raise
            step(f"once more, since the machine stood still for {longest:.1f} s; what failed: {e}")


def main(test, prepare=None):
    """Runs test(bindir, root) with the arguments of the command line; says ok or what failed. prepare(root)
    comes first: it alone has the machine's network."""
    bindir, root = map(os.path.abspath, sys.argv[1:3])
    began = time.monotonic()
    signal.signal(signal.SIGTERM, on_terminated)
    failed.watch(fail)
    shutil.rmtree(root, ignore_errors=True)
    os.makedirs(root)
    try:
        if prepare:
            prepare(root)
        isolate.isolate()
        os.makedirs(netns.DIRECTORY, exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "none", netns.DIRECTORY], check=True)
        test(bindir, root)
        expect(f"no namespace is left: {netns.names()}", not netns.names())
        left = [pid for pid, run in run_id.processes().items() if run == run_id.new()]
        expect(f"no process is left: {left}", not left)
    except Exception as e:  # also one of the test itself: it is to be understood from what is said here
        failed.tell(root, e if isinstance(e, Failure) else traceback.format_exc(), failed.recent_logs(root))
        return 1
    print(f"ok, {time.monotonic() - began:.0f} s")
    shutil.rmtree(root)
    return 0
