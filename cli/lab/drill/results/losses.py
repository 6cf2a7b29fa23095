"""What the loss of a home has cost a writer with local durability (P14): its log, against what an heir found."""

from dataclasses import dataclass, field

from . import oplog
from .checks import File, Write
from .drillfile import Worker
from .story import Round, Story


@dataclass
class Loss:
    heir: Worker
    writer: Worker
    round: int
    lag: float
    taken_over: bool        # as the cluster says
    recovered: float        # when the heir had read the file
    since: float            # the begin of the last event before the heir's
    writes: dict[int, Write] = field(default_factory=dict)      # acknowledged and missing, by their numbers
    later: int = 0          # a write that is there, though it began after one of them was acknowledged

    @property
    def span(self) -> float:
        ends = [write.end for write in self.writes.values()]
        return max(ends) - min(ends) if ends else 0.0

    def breaches(self) -> list[str]:
        if not self.writes:
            return []
        first, last, name = self.writes[min(self.writes)], self.writes[max(self.writes)], self.writer.name
        return [text for broken, text in (
            (not self.taken_over, f"{name} has lost acknowledged writes without a takeover"),
            (self.later, f"write {self.later} of {name} is there, and {min(self.writes)} is not"),
            # A writer may hear of an acknowledgement late, but never before its write began.
            (last.begin - first.end > self.lag, f"the lost writes of {name} span {self.span:.2f} s, more than the lag")) if broken]


def measure(story: Story, rnd: Round, heir: Worker, taken_over: bool) -> None:
    """At the end of a round. It gets the loss if the heir has read the whole file."""
    began, log, ended = rnd.collected[heir.name]
    found = oplog.read(log)
    if not found or any(op.kind != oplog.DONE for op in found):
        return
    writer = story.drill.workers[heir.values["of"]]
    loss = Loss(heir, writer, len(story.rounds), story.drill.groups[writer.values["group"]].lag, taken_over, ended,
                max((begin for begin, _ in rnd.events.values() if begin <= began), default=began))
    slots = File([story.ops_as_logged(writer.name)]).slots
    for page in found:
        loss.writes |= {seq: write for (_, seq), write in slots.get(page.slot // writer.pages, {}).items()
                        if seq > page.seq and write.acked and rnd.begin <= write.end < began}
    gone = min((write.end for write in loss.writes.values()), default=began)
    there = {page.seq for page in found}
    loss.later = max((seq for writes in slots.values() for (_, seq), write in writes.items()
                      if seq in there and gone < write.begin < began), default=0)
    rnd.losses[heir.name] = loss
    story.breaches += loss.breaches()


def of(story: Story) -> list[Loss]:
    return [loss for rnd in story.rounds for loss in rnd.losses.values()]


def forgive(story: Story, files: dict[str, File]) -> None:
    """These losses have been judged, so the other checks must not count them."""
    for loss in of(story):
        files[loss.writer.path].take_back({(loss.writer.number, seq) for seq in loss.writes})
