"""The kept figures, their table and their chart.

The file is {system: {"version": text, "cores": number, "workloads": {name: {"turns": [figures], "fio": [reports], ...}}}}."""

import json
import math
import os
import statistics
from typing import Any

from drill.plot import BLUE, GREY, GRID, ORANGE, RED, Picture

from .system import RTT_MS
from .workloads import MIB, WORKLOADS, Workload, rate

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


def rows(results: Results) -> list[tuple[Workload, dict[str, float]]]:
    """The median of each system that has one. Commits stand by their distance."""
    names = sorted(WORKLOADS, key=lambda name: WORKLOADS[name].rtt_ms if name.startswith("commit") else math.inf)
    found = [(WORKLOADS[name], {system: statistics.median(results[system]["workloads"][name]["turns"])
                                for system in LABELS if name in results.get(system, {}).get("workloads", {})})
             for name in names]
    return [row for row in found if row[1]]


def show(value: float) -> str:
    return f"{value:,.0f}" if value >= 99.5 else f"{value:.1f}" if value >= 0.995 else f"{value:.2f}"


def lead(workload: Workload, figures: dict[str, float], systems: list[str]) -> float | None:
    """How many times distcloud is as fast as the better Ceph. None if one that has run lacks the figure."""
    cephs = [system for system in systems if system.startswith("ceph")]
    if not cephs or not {OURS, *cephs} <= set(figures):
        return None
    theirs = [figures[system] for system in cephs]
    return min(theirs) / figures[OURS] if workload.less_is_better else figures[OURS] / max(theirs)


def copy_rate(system: Results) -> float:
    """Of the copy beside the commits, whose report is the second of each turn."""
    return statistics.median(rate(report["write"]) for report in system["workloads"]["beside"]["fio"][1::2]) / MIB


def cells(workload: Workload, figures: dict[str, float], systems: list[str]) -> list[str]:
    times = lead(workload, figures, systems)
    return [f"{workload.title}, {workload.unit}", *(show(figures[s]) if s in figures else "" for s in systems),
            "" if times is None else f"**{times:.2f}**" if times < 1 else f"{times:.{2 * (times < 100)}f}"]


def table(results: Results) -> str:
    systems = [system for system in LABELS if system in results]
    lines = [["workload", *(LABELS[system] for system in systems), "our speed, to the better Ceph's"], ["---"] * (len(systems) + 2)]
    for workload, figures in rows(results):
        lines.append(cells(workload, figures, systems))
        if workload is WORKLOADS["beside"]:
            rates = {system: copy_rate(results[system]) for system in figures}
            lines.append(cells(WORKLOADS["write"]._replace(title="that copy"), rates, systems))
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def verdict(workload: Workload, figures: dict[str, float]) -> str:
    ours = figures.get(OURS, math.nan)
    winners = {LABELS[system].partition(",")[0] for system, value in figures.items()
               if (ours / value if workload.less_is_better else value / ours) > EVEN}
    return f"lost to {', '.join(sorted(winners))}" if winners else ""


def panel(p: Picture, x: float, y: float, width: float, workload: Workload, figures: dict[str, float], systems: list[str]) -> None:
    """Bars begin at zero, and each panel has its own scale."""
    unit = "IOPS" if workload.unit == "/s" else workload.unit
    p.text(x, y, workload.title, FONT + 1, bold=True)
    p.text(x, y + 16, f"{unit}, {'less' if workload.less_is_better else 'more'} is better", FONT - 1, colour=GREY)
    p.text(x + width, y + 16, verdict(workload, figures), FONT - 1, "end", RED, bold=True)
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
    title = f"One guest's disk. Three sites, emulated on one machine with {results[systems[0]]['cores']} cores"
    p.text(MARGIN, 28, title, FONT + 5, bold=True)
    p.text(MARGIN, 48, f"Links of 1 Gbit/s, with {RTT_MS} ms of round trip unless a panel says otherwise. "
           "Each panel has its own scale, from zero.", FONT)
    for i, system in enumerate(systems):
        x, y = MARGIN + i % 2 * (WIDTH / 2 - MARGIN), 72.0 + i // 2 * 19
        p.box(x, y - 11, 18, 12, LEGEND[system][0])
        p.text(x + 24, y, LEGEND[system][1].format(results[system]["version"]), FONT - 1)
    top, step, height = 128.0, (WIDTH - MARGIN) / COLUMNS, 54 + len(systems) * (BAR + 2)
    found = rows(results)
    for i, (workload, figures) in enumerate(found):
        y = top + i // COLUMNS * height
        if i % COLUMNS == 0:
            p.line(MARGIN, y - 21, WIDTH - MARGIN, y - 21, GRID)
        panel(p, MARGIN + i % COLUMNS * step, y, step - MARGIN - 6, workload, figures, systems)
    return p.svg(top + -(-len(found) // COLUMNS) * height - 14, title)
