"""What happened in a drill: rounds, operations of the workers, samples of the cluster. Expectations and the
report look at it; nothing in it asks the cluster."""

import bisect
import math
from dataclasses import dataclass, field

from . import oplog


IDLE = 0.5                      # seconds: so long a worker may do nothing by itself, beside its pace
INTERRUPTED = "interrupted"     # by a person


@dataclass
class Round:
    """Times are of CLOCK_MONOTONIC."""
    begin: float
    end: float = math.inf
    events: dict = field(default_factory=dict)      # name: (begin, end), as it was, not as the file wants it
    in_place: dict = field(default_factory=dict)    # name: (all of it was broken, mending began): a busy machine takes
                                                    # its time for either
    collected: dict = field(default_factory=dict)   # collector: (when it began, its log)
    healthy: float = math.inf                       # seconds from its end until status said so
    incidents: list = field(default_factory=list)   # the cluster's sentences about it
    losses: dict = field(default_factory=dict)      # heir: what it missed (losses.py)

    @property
    def first_event(self):
        return min((begin for begin, _ in self.events.values()), default=self.end)


class Story:
    def __init__(self, drill):
        self.drill, self.began, self.ended = drill, 0.0, 0.0
        self.rounds, self.samples, self.snapshots = [], [], []
        self.logs = {}          # worker: path
        self.started = {}       # worker: when, if not with the work
        self.breaches = []      # sentences: what was promised and broken
        self.verified = False   # every site's mount was compared with what the workers were told
        self.origin = None      # when, where and with what (origin.py)
        self.ended_early = ""   # why, if it did
        self.pauses = None      # of the machine that all servers run on (pauses.py), where there is one
        self.cache = {}

    @property
    def interrupted(self):
        return self.ended_early == INTERRUPTED

    def clock(self, when):
        """Seconds as people are told them, on the console, in tables and pictures: 0 is the first round's begin."""
        return when - (self.rounds[0].begin if self.rounds else self.began)

    def took(self, begin, end):
        """Seconds between the two; those in which the machine itself stood still are nobody's."""
        return end - begin - (self.pauses.between(begin, end) if self.pauses and end > begin else 0.0)

    def ops(self, name, kind=None):
        """The operations of a worker, in the order of their ends; while it works: those so far."""
        if not self.ended:
            return [op for op in oplog.read(self.logs[name]) if kind in (None, op.kind)]
        if (name, kind) not in self.cache:
            ops = [op for op in oplog.read(self.logs[name]) if kind in (None, op.kind)]
            self.cache[name, kind] = sorted(ops, key=lambda op: op.end)
        return self.cache[name, kind]

    def operations(self, name):
        """(begin, end, well) of each; one that was under way when the drill was ended early lasted until then, and nobody
        knows how it would have gone: None. Who waited for the file to open waited for the first one; an error is logged with all that was done since then."""
        idle = IDLE + self.drill.workers[name].values.get("every", 0)
        found, since, under_way = [], max(self.began, self.started.get(name, 0)), False
        for op in self.ops(name):   # since: the end of the one before, or the begin of this one
            if not under_way and op.begin - since <= idle:
                since = max(since, op.begin)
            under_way = op.kind == oplog.START
            if not under_way:
                found.append((since, op.end, op.kind == oplog.DONE))
                since = op.end
        if found and under_way and not self.verified:
            found.append((since, max(self.ended, since), None))
        return found

    def ops_as_logged(self, name):
        """In the order in which the worker logged them."""
        return oplog.read(self.logs[name])

    def done(self, name, begin, end):
        """Its operations that were acknowledged between the two."""
        ops = self.ops(name, oplog.DONE)
        ends = self.cache.setdefault((name, "ends"), [op.end for op in ops])
        return ops[bisect.bisect_left(ends, begin):bisect.bisect_left(ends, end)]

    def longest_gap(self, name, begin, end):
        """The longest time between two completed operations of which a part lies between the two, from the worker's
        begin on."""
        ops = self.ops(name, oplog.DONE)
        begin = min(end, max(begin, self.started.get(name, begin)))
        ends = self.cache.setdefault((name, "ends"), [op.end for op in ops])
        first, last = bisect.bisect_left(ends, begin), bisect.bisect_left(ends, end)
        before = ends[first - 1] if first else begin
        after = ends[last] if last < len(ends) else end
        times = [before, *ends[first:last], after]
        return max(self.took(a, b) if b - a > 0.1 else b - a for a, b in zip(times, times[1:]))

    def longest_in_rounds(self, name):
        """longest_gap() while the drill went on: between rounds and behind the last one nobody need work."""
        return max((self.longest_gap(name, rnd.begin, min(rnd.end, self.ended)) for rnd in self.rounds), default=0.0)

    def longest_wait(self, worker):
        """Seconds that this worker waited at most in the rounds. Who works as fast as it can always waits; of others
        each operation counts by itself."""
        if not worker.values.get("every"):
            return self.longest_in_rounds(worker.name)
        return max((self.took(begin, end) for begin, end, _ in self.operations(worker.name) for rnd in self.rounds
                    if begin < rnd.end and end > rnd.begin), default=0.0)

    def rate(self, name, begin, end):
        ops, took = self.done(name, begin, end), max(end - begin, 1e-9)
        return {"operations": len(ops) / took, "bytes": sum(op.size for op in ops) / took}

    def collected(self, name, rnd):
        """(when it began, how long it took, how many files); inf: it did not read all of them."""
        if name not in rnd.collected:
            return None, math.inf, 0
        begin, log, ended = rnd.collected[name]
        ops = oplog.read(log)
        well = ended is not None and all(op.kind == oplog.DONE for op in ops)
        return begin, self.took(begin, ended) if well else math.inf, len(ops)

    def paused(self, when):
        """What is seen just then says nothing."""
        return self.took(when - 0.01, when) < 0.005

    def fenced_after(self, site, begin, end):
        """Seconds from begin until another site's leader says that the servers of this one have no sessions."""
        for s in self.samples:
            servers = [state for (place, name), state in s["servers"].items()
                       if place == site and not name.startswith("hint")]
            if begin <= s["time"] < end and s["site"] != site and servers and "up" not in servers and \
                    not self.paused(s["time"]):
                return self.took(begin, s["time"])
        return math.inf

    def path_after(self, a, b, routers, begin, end):
        """(seconds until packets go this way, the way they went last)."""
        last = ["unknown"]
        for s in self.samples:
            if begin <= s["time"] < end and s.get("paths"):
                last = s["paths"].get((a, b), last)
                if last == routers:
                    return self.took(begin, s["time"]), last
        return math.inf, last
