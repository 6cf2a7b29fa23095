"""What time it is for another machine's worker, in our time: between two bounds, which every answer may narrow
and every second widens a little.

A worker's operation lies within what is made of it here: begin is not later, end not earlier than it was. So a
comparison with an operation of another machine may overlook a breach within these bounds; it makes none up."""

import math

from .. import oplog

DRIFT = 0.001       # seconds a second that two clocks may differ in speed; NTP corrects by half of that


class Clock:
    def __init__(self):
        self.low, self.high, self.at = -math.inf, math.inf, 0.0

    def bounds(self, now):
        """(least, most) that our time is ahead of the other's."""
        wider = DRIFT * (now - self.at)
        return self.low - wider, self.high + wider

    def told(self, theirs, asked, now):
        """Their time, which we asked for and have at these of our times."""
        low, high = self.bounds(now)
        least, most = asked - theirs, now - theirs
        if max(low, least) > min(high, most):   # it jumped: only the latest counts
            low, high = -math.inf, math.inf
        self.low, self.high, self.at = max(low, least), min(high, most), now

    def known(self):
        return self.high < math.inf

    def ours(self, op, now):
        """An operation in our time."""
        low, high = self.bounds(now)
        return op._replace(begin=op.begin + low, end=op.end + high)


class Receiver:
    """Makes records of our time from what a worker sends. ask() comes before each byte that is sent to it."""

    def __init__(self, now):
        self.clock, self.asked, self.left, self.waiting, self.now = Clock(), [], b"", [], now

    def ask(self):
        self.asked.append(self.now())

    def take(self, data):
        """The bytes of the records that are known from these."""
        data, out, now = self.left + data, [], self.now()
        whole = len(data) - len(data) % oplog.RECORD.size
        self.left = data[whole:]
        for fields in oplog.RECORD.iter_unpack(data[:whole]):
            op = oplog.Op(*fields)
            if op.kind == oplog.CLOCK:
                self.clock.told(op.begin, self.asked.pop(0), now)
            else:
                self.waiting.append(op)
        if self.clock.known():
            out, self.waiting = [oplog.RECORD.pack(*self.clock.ours(op, now)) for op in self.waiting], []
        return b"".join(out)
