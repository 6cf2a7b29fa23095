"""What a drill showed, in a few sentences for people who know nothing of it:

    Hiroshima was cut off for 10 s. No acknowledged write was lost. Nara never waited longer than 58 ms.
"""

import math

from . import losses, oplog, plain
from .plot import show_seconds
from .story import Story
from .units import several

TOLD = 3            # more kinds of faults than these are counted
LONG = 1.0          # seconds: who waits longer was concerned


def sentences(story: Story) -> list[str]:
    return [*broken(story), *moved(story), *taken_over(story), *kept(story), *waited(story)]


def times(durations: list[float]) -> str:
    """For how long, and how often."""
    if math.inf in durations:
        return " until the drill was ended"
    least, most = show_seconds(min(durations)), show_seconds(max(durations))
    span = most if least == most else f"{least} to {most}"
    return f" for {span}" if len(durations) == 1 else f" {len(durations)} times, for {span}"


def broken(story: Story) -> list[str]:
    found: dict[str, list[float]] = {}
    for span in plain.spans(story):
        if not span.moves:
            found.setdefault(span.sentence, []).append(span.end - span.begin)
    if len(found) > TOLD:
        every = [d for durations in found.values() for d in durations]
        return [f"Something was broken{times(every)}."]
    return [f"{what[0].upper()}{what[1:]}{times(durations)}." for what, durations in found.items()]


def moved(story: Story) -> list[str]:
    said = []
    for span in plain.spans(story):
        if span.moves:
            worker = story.drill.workers[span.name]
            way = f"from {plain.place(worker.site)} to {plain.place(worker.values['to'])}"
            said.append(f"The machine {span.name} was to move {way} and did not arrive." if math.isinf(span.end) else
                        f"The machine {span.name} moved {way} in {show_seconds(span.end - span.begin)}.")
    return said


def taken_over(story: Story) -> list[str]:
    """The worst of each heir's rounds."""
    said = []
    for name in dict.fromkeys(loss.heir.name for loss in losses.of(story) if loss.taken_over):
        found = [loss for loss in losses.of(story) if loss.heir.name == name and loss.taken_over]
        worst, most = max(found, key=lambda loss: (loss.span, len(loss.writes))), "at most " * (len(found) > 1)
        took = max(story.took(loss.since, loss.recovered) for loss in found)
        cost = f"{most}the last {show_seconds(worst.span)} of {worst.writer.name}'s work, " \
               f"{several(len(worst.writes), 'acknowledged write')}" if worst.writes else "nothing"
        said.append(f"{plain.place(worst.heir.site)} had taken the file over after {most}{show_seconds(took)}. That cost {cost}.")
    return said


def kept(story: Story) -> list[str]:
    """What became of the promises."""
    if story.breaches:
        more = f" And {len(story.breaches) - 1} more of the kind." if len(story.breaches) > 1 else ""
        return [f"A promise was broken: {story.breaches[0]}.{more}"]
    if not story.verified:
        return ["Whether acknowledged writes were lost was not looked at, since the drill ended early."]
    other = "other " * any(loss.writes for loss in losses.of(story))
    return [f"No {other}acknowledged write was lost."]


def waited(story: Story) -> list[str]:
    """By site, and by virtual machine: the longest that anybody had to wait."""
    longest: dict[str, float] = {}
    errors: dict[str, int] = {}
    for worker in story.drill.workers.values():
        if worker.kind in ("writer", "reader", "creator", "vm") and worker.name in story.logs:
            who = f"The machine {worker.name}" if worker.kind == "vm" else plain.place(worker.site)
            longest[who] = max(longest.get(who, 0.0), story.longest_wait(worker))
            errors[who] = errors.get(who, 0) + len(story.ops(worker.name, oplog.ERROR))
    said = []
    for who, seconds in sorted(((w, s) for w, s in longest.items() if s), key=lambda item: item[1]):
        wait = f"{who} waited up to {show_seconds(seconds)}" if seconds >= LONG else \
            f"{who} never waited longer than {show_seconds(seconds)}"
        told = {0: "", 1: " and was told of an error"}.get(errors[who], f" and was told of {errors[who]} errors")
        said.append(f"{wait}{told}.")
    return said
