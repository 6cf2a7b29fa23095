"""The faults that are in force on a real cluster, in place of the lab's ledger: one at a time, armed before it
breaks anything."""

import os
import secrets
import time

from cluster import Failure

from . import armed, plan


class Armory:
    def __init__(self, network):
        self.network, self.count = network, 0
        self.there = None       # {"number", "fault", "since", "id", "steps", "until"}

    def active(self):
        f = self.there
        return [{k: f[k] for k in ("number", "fault", "since")}] if f else []

    def add(self, words, claims, _cluster=None):
        """Arms it everywhere, then breaks; if a part fails, all of it is undone."""
        if self.there:
            raise Failure(f"{words}: {self.there['fault']} is there; it is one fault at a time")
        conf, ask_all = self.network.conf, self.network.connections.ask_all
        steps = plan.of(words, claims, conf, self.network.topology)
        self.count += 1
        ident = f"{time.time():.0f}-{os.getpid()}-{secrets.token_hex(4)}"
        self.there = {"number": self.count, "fault": words, "since": time.time(), "id": ident, "steps": steps,
                      "until": time.monotonic() + conf.deadline}
        try:
            ask_all([(s.login, armed.arm(s, ident, words, conf.deadline)) for s in steps])
            ask_all([(s.login, armed.break_it(s, ident)) for s in steps])
        except Failure as e:
            try:
                self.forget()
            except Failure as worse:
                e = Failure(f"{e}; {worse}")
            raise Failure(f"{words}: {e}") from None
        return self.count

    def remove(self, number, _cluster=None):
        """Failure also if it was not there any more: the drill believed it was."""
        if not self.there or self.there["number"] != number:
            return
        words = self.there["fault"]
        early = [name for name, said in self.mend() if said.strip() == "gone"]
        if early:
            raise Failure(f"{words}: {', '.join(early)} had mended itself before its end")

    def mend(self):
        """[(machine, what it said)]; Failure tells of those that could not be told; it may be tried again."""
        fault = self.there
        logins = [s.login for s in fault["steps"]]
        said = self.network.connections.try_all([(m, armed.mend(m, fault["id"])) for m in logins])
        failed = [str(s) for s in said if isinstance(s, Failure)]
        if failed:
            left = max(0.0, fault["until"] - time.monotonic())
            raise Failure(f"{'; '.join(failed)}; it undoes {fault['fault']} by itself within {left:.0f} s")
        self.there = None
        return [(m.name, s) for m, s in zip(logins, said)]

    def overdue(self):
        """A sentence if what is broken has mended itself by now."""
        if self.there and time.monotonic() > self.there["until"]:
            return [f"the deadline of {self.there['fault']} has passed"]
        return []

    def forget(self):
        if self.there:
            self.mend()

    clear = forget
