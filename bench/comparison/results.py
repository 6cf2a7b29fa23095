"""The kept figures, their table and their chart.

The file is {system: {"version": text, "cores": number, "workloads": {name: {"turns": [...], "failed": [why], "fio": [reports], ...}}}}.
A turn is a list, with a figure for each row of its workload."""

import json
import math
import os
import statistics
from typing import Any, NamedTuple

from drill.plot import BLUE, GREY, GRID, ORANGE, RED, Picture

from .system import RTT_MS
from .workloads import WORKLOADS, Row, Workload

Results = dict[str, Any]
OURS = "distcloud"
LABELS = {OURS: "distcloud", "ceph": "Ceph", "ceph-tuned": "Ceph, tuned", "nfs": "NFS"}
LEGEND = {OURS: (BLUE, "distcloud {}: three copies, a commit waits for two"),
          "ceph": (ORANGE, "Ceph {}: three copies, a commit waits for all"),
          "ceph-tuned": (RED, "Ceph, tuned: all primaries in the guest's site, shorter timeouts"),
          "nfs": (GREY, "NFS-Ganesha {}: one far copy, synced writes, no client cache")}
EVEN = 1.1              # figures within this factor are within the noise
WIDTH, MARGIN, COLUMNS = 900.0, 16.0, 3
FONT, BAR, NAMES, VALUES = 13.0, 15.0, 82.0, 62.0


def load(path: str) -> Results:
    if not os.path.exists(path):
        return {}
    with open(path) as f:
        return dict(json.load(f))


def save(path: str, results: Results) -> None:
    with open(path + ".new", "w") as f:
        json.dump(results, f, indent=1)
    os.rename(path + ".new", path)


class Line(NamedTuple):
    workload: Workload
    row: Row
    turns: dict[str, list[float]]       # of each system that has any

    @property
    def medians(self) -> dict[str, float]:
        return {system: statistics.median(values) for system, values in self.turns.items()}


def lines(results: Results) -> list[Line]:
    """Commits stand by their distance."""
    found = []
    for name in sorted(WORKLOADS, key=lambda name: WORKLOADS[name].rtt_ms if name.startswith("commit") else math.inf):
        kept = {system: results[system]["workloads"].get(name, {}).get("turns") for system in LABELS if system in results}
        found += [Line(WORKLOADS[name], row, {system: [turn[i] for turn in turns] for system, turns in kept.items() if turns})
                  for i, row in enumerate(WORKLOADS[name].rows)]
    return [line for line in found if line.turns]


def show(value: float) -> str:
    return f"{value:,.0f}" if value >= 99.5 else f"{value:.1f}" if value >= 0.995 else f"{value:.2f}"


def lead(row: Row, figures: dict[str, float], systems: list[str]) -> float | None:
    """How many times distcloud is as fast as the better Ceph. None if one that has run lacks the figure."""
    cephs = [system for system in systems if system.startswith("ceph")]
    if not cephs or not {OURS, *cephs} <= set(figures):
        return None
    theirs = [figures[system] for system in cephs]
    return min(theirs) / figures[OURS] if row.less_is_better else figures[OURS] / max(theirs)


def with_spread(values: list[float]) -> str:
    return show(statistics.median(values)) + (f" ({show(min(values))}–{show(max(values))})" if len(values) > 1 else "")


def cells(line: Line, systems: list[str]) -> list[str]:
    times = lead(line.row, line.medians, systems)
    return [f"{line.row.title}, {line.row.unit}", *(with_spread(line.turns[s]) if s in line.turns else "" for s in systems),
            "" if times is None else f"**{times:.2f}**" if times < 1 else f"{times:.{2 * (times < 100)}f}"]


def table(results: Results) -> str:
    """Below it stands what has failed."""
    systems = [system for system in LABELS if system in results]
    head = [["workload", *(LABELS[system] for system in systems), "our speed, to the better Ceph's"], ["---"] * (len(systems) + 2)]
    failed = [f"\nLeft out of `{name}` for {LABELS[system]}: {why}" for system in systems
              for name, kept in results[system]["workloads"].items() for why in kept["failed"]]
    return "\n".join([f"| {' | '.join(words)} |" for words in head + [cells(line, systems) for line in lines(results)]] + failed)


def verdict(row: Row, figures: dict[str, float]) -> str:
    ours = figures.get(OURS, math.nan)
    winners = {LABELS[system].partition(",")[0] for system, value in figures.items()
               if (ours / value if row.less_is_better else value / ours) > EVEN}
    return f"lost to {', '.join(sorted(winners))}" if winners else ""


def panel(p: Picture, x: float, y: float, width: float, line: Line, systems: list[str]) -> None:
    """Bars begin at zero, and each panel has its own scale."""
    workload, row, figures = line.workload, line.row, line.medians
    unit = "IOPS" if row.unit == "/s" else row.unit
    p.text(x, y, row.title, FONT + 1, bold=True)
    p.text(x, y + 16, f"{unit}, {'less' if row.less_is_better else 'more'} is better", FONT - 1, colour=GREY)
    p.text(x + width, y + 16, verdict(row, figures), FONT - 1, "end", RED, bold=True)
    for i, system in enumerate(systems):
        top = y + 24 + i * (BAR + 2)
        p.text(x + NAMES - 6, top + 12, LABELS[system], FONT - 1, "end")
        length = (width - NAMES - VALUES) * figures.get(system, 0) / max(figures.values())
        if system in figures:
            p.box(x + NAMES, top, length, BAR, LEGEND[system][0])
        absent = "not measured" if system != "nfs" else "no snapshots" if workload.aged else \
            "no second copy" if workload.cuts else "not measured"
        p.text(x + NAMES + length + 5, top + 12, show(figures[system]) if system in figures else absent, FONT - 1)
    p.line(x + NAMES, y + 22, x + NAMES, y + 24 + len(systems) * (BAR + 2), GREY)


def chart(results: Results) -> str:
    """On its own white ground, so that it is the same on a dark page."""
    p, systems = Picture(WIDTH), [system for system in LABELS if system in results]
    title = f"Guests' disks. Three sites, emulated on one machine with {results[systems[0]]['cores']} cores"
    p.text(MARGIN, 28, title, FONT + 5, bold=True)
    p.text(MARGIN, 48, f"Each pair of sites has a link of 1 Gbit/s and {RTT_MS} ms of round trip, unless a panel says otherwise. "
           "Each has its own scale, from zero.", FONT)
    for i, system in enumerate(systems):
        x, y = MARGIN + i % 2 * (WIDTH / 2 - MARGIN), 72.0 + i // 2 * 19
        p.box(x, y - 11, 18, 12, LEGEND[system][0])
        p.text(x + 24, y, LEGEND[system][1].format(results[system]["version"]), FONT - 1)
    top, step, height = 128.0, (WIDTH - MARGIN) / COLUMNS, 54 + len(systems) * (BAR + 2)
    found = lines(results)
    for i, line in enumerate(found):
        y = top + i // COLUMNS * height
        if i % COLUMNS == 0:
            p.line(MARGIN, y - 21, WIDTH - MARGIN, y - 21, GRID)
        panel(p, MARGIN + i % COLUMNS * step, y, step - MARGIN - 6, line, systems)
    return p.svg(top + -(-len(found) // COLUMNS) * height - 14, title)
