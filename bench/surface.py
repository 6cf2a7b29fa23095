"""Draws throughputs over the sizes of files and records: a surface for each access pattern and place, and histograms. SVG.

    surfaces(points, "title", "where, when")    -> a document
    histogram(points, "title", "where, when")
"""

import math
from dataclasses import dataclass

from drill.plot import BLUE, GREY, GRID, INK, LARGE, ORANGE, SMALL, Axis, Picture, width_of

LINE = SMALL * 1.25
NAMES = 132.0                       # width of the column of names
FLOOR, RISE = 21.0, 62.0            # half the height of a floor; height of the highest point above it
SCALE = ((42, 32, 96), (49, 104, 142), (53, 183, 121), (253, 231, 37))     # ever lighter: also without colours
BINS = 4                            # of a histogram, in a decade

XY = tuple[float, float]


@dataclass
class Point:
    place: str
    pattern: str
    size: int           # of the file, bytes
    record: int
    rate: float         # MB/s
    seconds: float = 0.0
    cached: int = 0     # per cent of the file in the kernel's cache at the begin
    ceiling: float = math.inf   # MB/s that the links allow

    @property
    def writes(self) -> bool:
        return "write" in self.pattern


def show_bytes(n: int) -> str:
    unit = next(u for u in (30, 20, 10, 0) if n >= 1 << u)
    return f"{n >> unit} {'KMG'[unit // 10 - 1] + 'iB' if unit else 'bytes'}"


def show_rate(rate: float) -> str:
    return f"{rate:,.0f}" if rate >= 9.95 else f"{rate:.2g}"


def colour(part: float) -> str:
    """part: from 0, dark, to 1."""
    at = min(max(part, 0.0), 1.0) * (len(SCALE) - 1)
    i = min(int(at), len(SCALE) - 2)
    return "#" + "".join(f"{round(a + (b - a) * (at - i)):02x}" for a, b in zip(SCALE[i], SCALE[i + 1]))


def unique(values: list[str]) -> list[str]:
    return list(dict.fromkeys(values))


class Surfaces:
    def __init__(self, points: list[Point]):
        self.points = {(p.place, p.pattern, p.size, p.record): p.rate for p in points}
        self.places, self.patterns = unique([p.place for p in points]), unique([p.pattern for p in points])
        self.sizes, self.records = sorted({p.size for p in points}), sorted({p.record for p in points})
        rates = [max(p.rate, 1e-3) for p in points]
        self.low = 10.0 ** math.floor(math.log10(min(rates)))
        self.high = max(10.0 ** math.ceil(math.log10(max(rates))), self.low * 10)
        self.picture = Picture()

    def part(self, rate: float) -> float:
        """Of the height, on a log scale."""
        return Axis(self.low, self.high, 0, 1, log=True).at(max(rate, self.low))

    def corner(self, x: float, y: float, half: float, i: float, j: float, rise: float = 0.0) -> XY:
        """Of the floor whose nearest corner is (x, y): the smallest file and record. Files grow to the right and
        records to the left, so that what is faster stands behind."""
        right, left = i / max(len(self.sizes) - 1, 1), j / max(len(self.records) - 1, 1)
        return x + half * (right - left), y - FLOOR * (right + left) - rise

    def surface(self, place: str, pattern: str, x: float, y: float, half: float) -> None:
        """Tiles, the farthest first; where a point is missing, there are none around it, and
        without any there is no floor."""
        p, drawn = self.picture, []
        tiles = [(i, j) for i in range(max(len(self.sizes) - 1, 1)) for j in range(max(len(self.records) - 1, 1))]
        for i, j in sorted(tiles, key=lambda tile: -sum(tile)):
            rates, corners = [], []
            for a, b in ((i, j), (i + 1, j), (i + 1, j + 1), (i, j + 1)):
                size, record = self.sizes[min(a, len(self.sizes) - 1)], self.records[min(b, len(self.records) - 1)]
                rate = self.points.get((place, pattern, size, record))
                if rate is not None:
                    rates.append(self.part(rate))
                    corners.append(self.corner(x, y, half, a, b, rates[-1] * RISE))
            if len(rates) == 4:
                drawn.append((outline(corners), colour(sum(rates) / 4)))
        if drawn:
            p.path(outline([self.corner(x, y, half, i, j) for i, j in self.edge()]), GREY, 1, GRID)
        for tile, fill in drawn:
            p.path(tile, INK, 0.7, fill)

    def edge(self) -> list[tuple[int, int]]:
        i, j = max(len(self.sizes) - 1, 1), max(len(self.records) - 1, 1)
        return [(0, 0), (i, 0), (i, j), (0, j)]

    def key(self, y: float) -> float:
        """How to read a surface: its edges, and the scale of heights and colours."""
        p, half, x = self.picture, 110.0, 170.0
        near = y + RISE + 2 * FLOOR
        p.path(outline([self.corner(x, near, half, i, j) for i, j in self.edge()]), GREY, 1.5, GRID)
        p.line(x, near - 2 * FLOOR, x, near - 2 * FLOOR - RISE, GREY, 1.5)
        p.text(x + 8, near - 2 * FLOOR - RISE + 14, "MB/s")
        p.text(12, near + LINE, "records")
        p.text(12, near + 2 * LINE, f"{show_bytes(self.records[-1])} to {show_bytes(self.records[0])}")
        p.text(x + 16, near + LINE, "files")
        p.text(x + 16, near + 2 * LINE, f"{show_bytes(self.sizes[0])} to {show_bytes(self.sizes[-1])}")
        scale = Axis(self.low, self.high, 320, p.width - 40, log=True)
        steps = 60
        for i in range(steps):
            width = (scale.end - scale.begin) / steps
            p.box(scale.begin + i * width, y + 30, width + 0.5, 20, colour((i + 0.5) / steps))
        ticks = scale.ticks()
        for tick in ticks[::1 if len(ticks) < 6 else 2]:
            p.line(scale.at(tick), y + 50, scale.at(tick), y + 56)
            p.text(scale.at(tick), y + 74, f"{tick:,g}", anchor="middle")
        p.text((scale.begin + scale.end) / 2, y + 16, "height and colour: MB/s", anchor="middle")
        return near + 3 * LINE

    def draw(self, title: str, about: str) -> str:
        p = self.picture
        y = p.lines(12, 28, title, p.width - 24, LARGE, bold=True)
        y = self.key(p.lines(12, y, about, p.width - 24)) + 14
        width = (p.width - NAMES) / len(self.places)
        middles = [NAMES + width * (i + 0.5) for i in range(len(self.places))]
        below = max(p.lines(middle - width / 2 + 6, y, place, width - 10, bold=True)
                    for place, middle in zip(self.places, middles))
        y = below - LINE + 8
        for pattern in self.patterns:
            p.line(12, y, p.width - 12, y, GRID)
            near = y + LINE + RISE + 2 * FLOOR
            p.lines(12, y + LINE * 2, pattern.replace("-", " "), NAMES - 26, bold=True)
            for place, middle in zip(self.places, middles):
                rates = [rate for (a, b, _, _), rate in self.points.items() if (a, b) == (place, pattern)]
                if rates:
                    p.text(middle, y + LINE - 2, f"{show_rate(min(rates))} to {show_rate(max(rates))}", anchor="middle")
                    self.surface(place, pattern, middle, near, min(width / 2 - 8, 88))
            y = near + 8
        return p.svg(y + 4, title)


def outline(corners: list[XY]) -> str:
    return "M" + "L".join(f"{x:.1f} {y:.1f}" for x, y in corners) + "z"


def surfaces(points: list[Point], title: str, about: str) -> str:
    return Surfaces(points).draw(title, about)


def histogram(points: list[Point], title: str, about: str) -> str:
    """How many points have which throughput: a panel for each place, with a bar for reads and one for writes."""
    p, places = Picture(), unique([point.place for point in points])
    bins = [math.floor(math.log10(max(point.rate, 1e-3)) * BINS) for point in points]
    first, last = min(bins), max(bins) + 1
    counts: dict[tuple[str, bool, int], int] = {}
    for point, at in zip(points, bins):
        counts[point.place, point.writes, at] = counts.get((point.place, point.writes, at), 0) + 1
    x = Axis(first, max(last, first + 1), 80, p.width - 16)
    most, width = max(counts.values()), (x.end - x.begin) / (x.high - x.low)
    y = p.lines(12, 28, title, p.width - 24, LARGE, bold=True)
    y = p.legend(12, p.lines(12, y, about, p.width - 24) + 4, p.width, [("box", BLUE, "reads"), ("box", ORANGE, "writes")])
    top = y
    for place in places:
        y += 6
        p.text(x.begin + 4, y + SMALL, place, bold=True)
        up = Axis(0, most * 1.05, y + LINE + 120, y + LINE)
        for tick in up.ticks(4):
            p.line(x.begin, up.at(tick), x.end, up.at(tick), GRID if tick else INK)
            p.text(x.begin - 8, up.at(tick) + 6, f"{tick:g}", anchor="end")
        for (where, writes, at), n in counts.items():
            if where == place:
                p.box(x.at(at) + 2 + writes * (width / 2 - 2), up.at(n), width / 2 - 2, up.begin - up.at(n),
                      ORANGE if writes else BLUE, f"{n} {'writes' if writes else 'reads'}")
        y = up.begin + 6
    p.text(20, (top + y) / 2, "number of points", anchor="middle", turned=True)
    free = 0.0
    for at in range(first, last + 1):
        if at % BINS == 0 or last - first <= BINS:
            said = show_rate(10.0 ** (at / BINS))
            p.line(x.at(at), y - 6, x.at(at), y)
            if x.at(at) - width_of(said) / 2 > free:
                p.text(x.at(at), y + SMALL, said, anchor="middle")
                free = x.at(at) + width_of(said) / 2
    p.text((x.begin + x.end) / 2, y + SMALL + LINE, "MB/s", anchor="middle")
    return p.svg(y + SMALL + LINE + 12, title)
