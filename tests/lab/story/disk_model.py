"""What a guest has written to its disks and what was confirmed, and which contents that allows.

A guest works in steps. A step is some writes to one disk, which are in flight together. A commit is one or more steps
on one disk, and a flush. Each write has a number, from which its pages follow; 0 is zeros."""

import collections
import dataclasses
import itertools
import random
import struct
import threading

from cluster import Failure

PAGE = 4096
ZEROS = bytes(PAGE)
HEAD = struct.Struct("<QQ")
NOISE = random.Random(0).randbytes(1 << 16)
write_numbers = itertools.count(1)

# How many steps had been confirmed by a flush, had returned, and had begun.
Progress = collections.namedtuple("Progress", "confirmed returned begun")


def page_of(write, page):
    """Half of it can be compressed."""
    at = (write * 7919 + page * 31) % (len(NOISE) - PAGE)
    return HEAD.pack(write, page) * (PAGE // 2 // HEAD.size) + NOISE[at:at + PAGE // 2] if write else ZEROS


def writes_in(what, data, first=0):
    """The write that each page has."""
    found = []
    for page, at in enumerate(range(0, len(data), PAGE), first):
        found.append(HEAD.unpack_from(data, at)[0])
        if data[at:at + PAGE] != page_of(found[-1], page):
            raise Failure(f"{what}: nobody has written what page {page} has: {data[at:at + 32].hex()}...")
    return found


@dataclasses.dataclass
class Step:
    pages: dict         # {(disk, page): write}
    ends_commit: bool
    flush_began: float = 0
    flush_returned: float = 0


class Model:
    """A content is a list of writes for each disk. One thread notes the steps, and others check meanwhile."""

    def __init__(self, content):
        self.now = [list(disk) for disk in content]
        self.base = [list(disk) for disk in content]    # after the steps that are forgotten
        self.forgotten, self.steps, self.lock = 0, {}, threading.Lock()
        self.progress = Progress(0, 0, 0)

    def begins(self, step):
        with self.lock:
            self.steps[self.progress.begun] = step
            self.progress = self.progress._replace(begun=self.progress.begun + 1)

    def has_returned(self, step):
        apply(step, self.now)
        self.progress = self.progress._replace(returned=self.progress.begun)

    def is_confirmed(self):
        self.progress = self.progress._replace(confirmed=self.progress.begun)

    def forget(self, confirmed):
        """Nothing may ever lack these steps again."""
        with self.lock:
            for number in range(self.forgotten, confirmed):
                apply(self.steps.pop(number), self.base)
            self.forgotten = max(self.forgotten, confirmed)

    def instant(self, what, found, least, most, cached):
        """The highest number of steps, from `least` to `most`, that explains `found`: it has all of them, and any pages of
        the next. cached: writes may have been lost from a cache, so it has whole commits, and any pages of the next one."""
        if list(map(len, found)) != list(map(len, self.base)):
            raise Failure(f"{what} has {list(map(len, found))} pages instead of {list(map(len, self.base))}")
        with self.lock:
            steps, first = dict(self.steps), self.forgotten
            differing = {(disk, page): write for disk, writes in enumerate(self.base)
                         for page, write in enumerate(writes) if found[disk][page] != write}
        misfits = {}
        for number in range(first, most + 1):
            if number >= least and (not cached or number == first or steps[number - 1].ends_commit):
                undecided = in_flight(steps, number, most, cached)
                misfits[number] = [(disk, page, found[disk][page], write) for (disk, page), write in differing.items()
                                   if ((disk, page), found[disk][page]) not in undecided]
            for (disk, page), write in steps[number].pages.items() if number < most else ():
                differing[disk, page] = write
                if found[disk][page] == write:
                    del differing[disk, page]
        best = min(misfits, key=lambda number: (len(misfits[number]), -number))
        if misfits[best]:
            pages = "; ".join("page {1} of disk {0} has write {2} instead of {3}".format(*one) for one in misfits[best][:6])
            raise Failure(f"{what} is no instant between the steps {least} and {most}. It is nearest to step {best}, "
                          f"from which {len(misfits[best])} pages differ: {pages}")
        return best

    def check_snapshot(self, what, found, before, cached):
        """before: the progress when its command began. That has returned."""
        return self.instant(what, found, before.confirmed if cached else before.returned, self.progress.begun, cached)

    def check_crash(self, what, found, lag=None):
        """The guest has ended. With a lag, commits that were confirmed within so many seconds may be missing.
        Returns how many are, and over which time."""
        confirmed, _, begun = self.progress
        reached = self.instant(what, found, confirmed if lag is None else 0, begun, cached=True)
        lost = [self.steps[number] for number in range(reached, confirmed) if self.steps[number].ends_commit]
        span = max(0, lost[-1].flush_began - lost[0].flush_returned) if lost else 0     # at least
        if lost and span > lag:
            raise Failure(f"{what} lacks {len(lost)} confirmed commits of {span:.3f} s, with a lag of {lag} s")
        return len(lost), span


def apply(step, content):
    for (disk, page), write in step.pages.items():
        content[disk][page] = write


def in_flight(steps, number, most, cached):
    writes = set()
    for step in map(steps.get, range(number, most)):
        writes.update(step.pages.items())
        if not cached or step.ends_commit:
            break
    return writes
