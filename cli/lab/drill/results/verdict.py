"""The verdict on a drill: every expectation in every round, and what needs no word: nothing acknowledged is lost,
nothing read is stale, no error that nobody expects, the whole drill was carried out."""

import math
from dataclasses import dataclass, field

from . import checks, oplog
from .units import several

BREACHES_SHOWN = 20


@dataclass
class Line:
    sentence: str
    words: str
    well: bool
    measured: list = field(default_factory=list)    # (well, text) by round
    looked: bool = True     # else the drill ended before it could be

    @property
    def mark(self):
        return "ok" if self.well else "FAILED" if self.looked else "open"


def unseen(sentence, words, why):
    return Line(sentence, words, False, [(False, why)], False)


def lines_of(story):
    lines = []
    for e in story.drill.expectations:
        measured = [e.look(story, rnd) for rnd in story.rounds if not math.isinf(rnd.end)]
        lines.append(Line(e.sentence, e.words, all(well for well, _ in measured), measured) if measured else
                     unseen(e.sentence, e.words, "no round came to its end"))
    return lines + [errors_line(story)] + [promise_line(story)]


def errors_line(story):
    """Of the workers that no expectation says anything about."""
    allowed = {e.about for e in story.drill.expectations if e.allows_errors}
    said = []
    for w in story.drill.workers.values():
        if w.name in allowed:
            continue
        logs = [log for rnd in story.rounds for name, (_, log, _) in rnd.collected.items() if name == w.name] + \
            ([story.logs[w.name]] if w.name in story.logs else [])
        errors = [op for log in logs for op in oplog.read(log) if op.kind == oplog.ERROR]
        if errors:
            said.append(f"{w.name}: {len(errors)}, the first {checks.error_text(errors[0].code)} (where that may be, say so "
                        f"under [expect]: errors {w.name} any)")
    return Line("no errors that nobody expects", "", not said, [(not said, "; ".join(said) or "none")])


def promise_line(story):
    sentence, said = "nothing acknowledged is lost, nothing read is stale", story.breaches[:BREACHES_SHOWN]
    if story.drill.groups:
        sentence = "nothing acknowledged is lost but what a takeover may drop, nothing read is stale"
    if len(story.breaches) > BREACHES_SHOWN:
        said.append(f"... and {len(story.breaches) - BREACHES_SHOWN} more")
    if said:
        return Line(sentence, "", False, [(False, s) for s in said])
    if not story.verified:
        return unseen(sentence, "", "the drill ended before this was compared")
    acked = sum(len(story.ops(w.name, oplog.DONE)) for w in story.drill.workers.values()
                if w.kind in ("file", "writer", "creator", "vm") and w.name in story.logs)
    read = sum(len(story.ops(w.name, oplog.DONE)) for w in story.drill.workers.values()
               if w.kind == "reader" and w.name in story.logs)
    compared = f"{several(acked, 'acknowledgement')} and {several(read, 'read')} were compared, from all sites"
    return Line(sentence, "", True, [(True, compared)])


def text_of(lines):
    """For a terminal."""
    said = []
    for line in lines:
        said.append(f"{line.mark:<6}  {line.sentence}: "
                    + ", ".join(text for _, text in line.measured))
    return "\n".join(said)
