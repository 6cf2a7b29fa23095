"""The picture of a drill: how long each operation of each worker took, over time and on a log scale; what was broken
meanwhile, shaded; and what the sites thought of one another's servers. SVG."""

import math

from . import plain
from .drillfile import Worker
from .plot import (BLUE, GREY, GRID, INK, LARGE, MIST, ORANGE, PURPLE, RED, SAND, SKY, SMALL, Axis, Picture, TimeAxis,
                   show_seconds, width_of)
from .story import Story

RIGHT, LINE = 14.0, SMALL * 1.3
DECADE, STRIP = 30.0, 14.0          # heights
ALL_LEAST = 200.0                   # of all workers' together
LABELS_MAX = 6                      # more faults than these have no names in the picture
SEEN_SECONDS = 4.0                  # so long a sample tells how it is
FINE = 1.5                          # of points, which are 3 wide
EARLIER = 5.0                       # seconds of work before the first round that are shown
BLINK = 0.5                         # a shorter time between two samples is nothing to show
# How the servers of a site are seen by a leader elsewhere: colour, height of the strip, words. The worst counts.
STATES = {"ended": (RED, 1.0, "shut out"), "lapsed": (ORANGE, 0.7, "not heard"), "blank": (PURPLE, 0.7, "new disk"),
          "up": (SKY, 0.4, "serving"), "": (GRID, 0.15, "nobody could tell")}


class Timeline:
    def __init__(self, story: Story):
        self.story, self.picture = story, Picture()
        self.workers = [w for w in story.drill.workers.values()
                        if w.kind not in ("file", "collector", "heir") and w.name in story.logs]
        self.sites: list[str] = list(story.drill.topology.sites)
        self.begin = max(story.began, story.rounds[0].begin - EARLIER) if story.rounds else story.began
        self.operations = {w.name: [op for op in story.operations(w.name) if op[1] >= self.begin] for w in self.workers}
        self.spans = plain.spans(story)
        left = max(92.0, max(width_of(site) for site in self.sites) + 20)
        self.x = TimeAxis(story.clock(self.begin), story.clock(self.end()), left, self.picture.width - RIGHT)

    def end(self) -> float:
        """Of the work, or of the last round."""
        ends = [r.end for r in self.story.rounds if not math.isinf(r.end)] + \
            [ops[-1][1] for ops in self.operations.values() if ops]
        return min(self.story.ended, max(ends, default=self.story.ended)) if self.story.verified else self.story.ended

    def at(self, when: float) -> float:
        return self.x.at(self.story.clock(when))

    def draw(self) -> str:
        """The whole document."""
        p = self.picture
        top = p.lines(12, 28, self.story.drill.title, p.width - 24, LARGE, bold=True) + 2
        top = self.labels(top)
        shaded, p.parts = p.parts, []       # what is behind all else has the height that comes out
        y = top
        scale = self.scale()
        for worker in self.workers:
            y = self.panel(worker, y, scale)
        if self.workers:
            p.text(18, (top + y) / 2, "time per operation", anchor="middle", turned=True)
        y = self.strips(y)
        drawn, p.parts = p.parts, shaded
        self.shade(top, y)
        self.grid(top, y)
        p.parts += drawn
        return p.svg(self.legend(y + 2 * LINE + 8), self.story.drill.title)

    # --- what is behind everything ---

    def labels(self, y: float) -> float:
        """What was broken, above the place where that begins, in as many lines as it needs."""
        if len(self.spans) > LABELS_MAX:
            return y
        ends: list[float] = []
        for span in self.spans:
            width = width_of(span.label, bold=True)
            x = min(self.at(span.begin), self.picture.width - RIGHT - width)
            row = next((i for i, end in enumerate(ends) if end < x), len(ends))
            ends[row:row + 1] = [x + width + 8]
            self.picture.text(max(x, 4.0), y + row * LINE, span.label, bold=True)
        return y + len(ends) * LINE - SMALL + 6

    def shade(self, top: float, bottom: float) -> None:
        for span in self.spans:
            begin, end = self.at(span.begin), self.at(min(span.end, self.story.ended))
            self.picture.box(begin, top, end - begin, bottom - top, MIST if span.moves else SAND,
                             f"{span.label}: {span.words}", 0.7)
            for x in (begin, end) if len(self.spans) <= LABELS_MAX else ():
                self.picture.line(x, top, x, bottom, GREY, 1, "2 3" if span.moves else "")

    def grid(self, top: float, bottom: float) -> None:
        for tick in self.x.ticks():
            x = self.x.at(tick)
            self.picture.line(x, top, x, bottom + 5, GRID if tick else GREY)
            self.picture.text(x, bottom + SMALL + 5, self.x.label(tick), anchor="middle")
        middle = (self.x.begin + self.x.end) / 2
        zero = "since the first round began" if len(self.story.rounds) > 1 else "since the round began"
        self.picture.text(middle, bottom + SMALL + 5 + LINE, f"{self.x.unit[1]} {zero}", anchor="middle")

    # --- the work ---

    def scale(self) -> tuple[float, float]:
        """Whole powers of ten around the operations, the same for all workers."""
        took = sorted(max(end - begin, 1e-5) for ops in self.operations.values() for begin, end, _ in ops) or [0.01]
        few = took[len(took) // 100]        # a few that were quicker than that lie on the lower edge
        low, high = math.floor(math.log10(few)), math.ceil(math.log10(took[-1]))
        return 10.0 ** low, 10.0 ** max(high, low + 1)

    def panel(self, worker: Worker, y: float, scale: tuple[float, float]) -> float:
        """Each operation is a line from its begin to its end, as high as it took long: short ones are points."""
        p, ops = self.picture, self.operations[worker.name]
        y += SMALL + 4
        took = sorted(end - begin for begin, end, well in ops if well)
        p.text(self.x.begin + 4, y, f"{worker.name} in {plain.whereabouts(self.story, worker)}", bold=True)
        if took:
            p.text(self.x.end - 4, y, f"half within {show_seconds(took[len(took) // 2])}", anchor="end")
        y += 8
        height = max(DECADE * math.log10(scale[1] / scale[0]), ALL_LEAST / len(self.workers))
        axis = Axis(*scale, y + height, y, log=True)
        for tick in axis.ticks():
            p.line(self.x.begin, axis.at(tick), self.x.end, axis.at(tick), GRID)
            p.text(self.x.begin - 6, axis.at(tick) + 6, show_seconds(tick), anchor="end")
        drawn = set()       # on a grid that is finer than a point: more cannot be seen
        for begin, end, well in ops:
            x, height = self.at(begin), axis.at(max(end - begin, scale[0]))
            if well is None:
                p.line(x, height, self.at(end), height, PURPLE, 3)
            elif well:
                drawn.add((FINE * round(x / FINE), FINE * round(height / FINE), round(self.at(end) - x)))
            else:
                p.line(x, height, self.at(end), height, RED, 3)
                p.cross(self.at(end), height)
        way = "".join(f"M{x:g} {height:g}h{length}" for x, height, length in sorted(drawn))
        p.path(way, BLUE, 3, title=f"{worker.name}: {len(took)} operations")
        p.line(self.x.begin, axis.begin, self.x.end, axis.begin, INK)
        return axis.begin + 6

    # --- the servers ---

    def strips(self, y: float) -> float:
        y += SMALL + 8
        self.picture.text(self.x.begin + 4, y, "Servers of each site, as the others see them", bold=True)
        y += 8
        for site in self.sites:
            self.picture.text(self.x.begin - 6, y + STRIP, plain.place(site), anchor="end")
            self.strip(site, y)
            y += STRIP + 8
        return y

    def strip(self, site: str, y: float) -> None:
        """What a leader elsewhere says about the core and access servers of this one."""
        seen = [s for s in self.story.samples if s["site"] not in ("", site) and s["leader"]]
        until = self.begin
        for s, following in zip(seen, [*seen[1:], None]):
            states = states_of(s, site)
            state = next((x for x in STATES if x in states), "")
            end = min(following["time"] if following else math.inf, s["time"] + SEEN_SECONDS, self.story.ended)
            self.bar(y, until, s["time"], "", [])
            self.bar(y, s["time"], end, state, states)
            until = end
        self.bar(y, until, self.story.ended, "", [])

    def bar(self, y: float, begin: float, end: float, state: str, states: list[str]) -> None:
        colour, part, words = STATES[state]
        x, width = self.at(begin), self.at(end) - self.at(begin)
        if width > 0.2 and (state or end - begin > BLINK):
            self.picture.box(x, y + STRIP * (1 - part) + 2, width + 0.3, STRIP * part, colour,
                             f"{self.story.clock(begin):.0f} s: {', '.join(sorted(set(states))) or words}")

    def legend(self, y: float) -> float:
        """Of what is in this picture; the height of all."""
        entries = [("dot", BLUE, "one operation"), ("line", BLUE, "a long one, from its begin to its end")]
        outcomes = {well for ops in self.operations.values() for _, _, well in ops}
        if False in outcomes:
            entries.append(("cross", RED, "an operation that failed"))
        if None in outcomes:
            entries.append(("line", PURPLE, "under way when the drill ended"))
        if any(not span.moves for span in self.spans):
            entries.append(("box", SAND, "something is broken"))
        if any(span.moves for span in self.spans):
            entries.append(("box", MIST, "a machine moves"))
        entries += [("box" if part == 1.0 else "thin", colour, words) for colour, part, words in STATES.values()
                    if any(f'fill="{colour}"' in part_drawn for part_drawn in self.picture.parts)]
        return self.picture.legend(12, y + LINE, self.picture.width - 24, entries)


def states_of(sample: dict, site: str) -> list[str]:
    return [state for (there, name), state in sample["servers"].items() if there == site and not name.startswith("hint")]


def draw(story: Story) -> str:
    return Timeline(story).draw()


