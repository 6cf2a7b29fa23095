#!/usr/bin/env python3
"""When the machine itself stood still: all of it, or the disk that its servers share. A bound on how long
somebody waits is about the servers, so such time is not counted.

    pauses = Pauses(directory)      watches from now on, with a process of its own; directory: on their disk
    pauses.between(begin, end)      seconds between the two (time.monotonic()) in which nothing went on
    pauses.longest(begin, end)      of the longest of them
    pauses.between(begin, end, disk=False)      of the whole machine alone
"""

import mmap
import os
import subprocess
import sys
import tempfile
import time

from cluster import Failure, wait_for

EVERY = 0.02
SHORT = 0.1         # what is shorter is a busy machine's everyday life: bounds have room for it
PAUSES_MAX = 1 << 15
# In the shared memory: how many there were, when it went on last, then of each its begin, its end, and
# whether it was more than the disk.
COUNT, BEAT, FIRST, SIZE = 0, 1, 2, 3
BYTES = 8 * (FIRST + SIZE * PAUSES_MAX)


class Pauses:
    def __init__(self, directory, least=0.0, aftermath=0.0, short=SHORT):
        """aftermath: seconds that count as well behind each pause of the whole machine of at least `least`:
        what has noticed it has still to recover. short: its shorter pauses do not count."""
        self.least, self.aftermath = least, aftermath
        shared = os.memfd_create("pauses")
        os.ftruncate(shared, BYTES)
        self.seen = memoryview(mmap.mmap(shared, BYTES)).cast("d")
        with tempfile.TemporaryFile(dir=directory) as disk:
            argv = [sys.executable, os.path.realpath(__file__), str(shared), str(os.getpid()), str(short)]
            # In a session of its own, since Ctrl-C is for whoever watches; it ends with that process.
            self.process = subprocess.Popen(argv, stdin=disk, stdout=subprocess.DEVNULL, pass_fds=[shared],
                                            start_new_session=True)
        os.close(shared)
        wait_for("the watch over the machine to begin", self.beat, 60)

    def beat(self):
        """When it went on last."""
        if self.process.poll() is not None:
            raise Failure("the watch over the machine has ended")
        return self.seen[BEAT]

    def spans(self, begin, end, disk=True):
        """Lengths of the pauses, as far as they are between the two."""
        beat, now = self.beat(), time.monotonic()
        known = [self.seen[i:i + SIZE] for i in range(FIRST, FIRST + SIZE * int(self.seen[COUNT]), SIZE)]
        found = [(a, b, whole) for a, b, whole in known if a < beat and (disk or whole)]
        if disk and now - beat > SHORT:     # one that is not over, or not written down yet
            found.append((beat, now, False))
        lengths, last = [], begin
        for a, b, whole in found:
            b = min(end, b + self.aftermath if whole and b - a >= self.least else b)
            if b > max(a, last):
                lengths.append(b - max(a, last))
                last = b
        return lengths

    def between(self, begin, end, disk=True):
        return sum(self.spans(begin, end, disk))

    def longest(self, begin, end):
        return max(self.spans(begin, end), default=0.0)


def watch(shared, parent, short):
    seen, page, last = memoryview(mmap.mmap(shared, BYTES)).cast("d"), bytes(4096), time.monotonic()

    def note(begin, end, whole):
        n = int(seen[COUNT])
        if end - begin > (short if whole else SHORT) and n < PAUSES_MAX:
            for i, value in enumerate((begin, end, whole)):
                seen[FIRST + SIZE * n + i] = value
            seen[COUNT] = n + 1
    while os.getppid() == parent:
        seen[BEAT] = last
        time.sleep(EVERY)
        woke = time.monotonic()
        note(last, woke, True)
        os.pwrite(0, page, 0)
        os.fdatasync(0)
        last = time.monotonic()
        note(woke, last, False)


if __name__ == "__main__":
    watch(int(sys.argv[1]), int(sys.argv[2]), float(sys.argv[3]))
