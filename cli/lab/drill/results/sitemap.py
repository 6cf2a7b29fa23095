"""A map of a drill's network: its sites, the routers between them, and how far they are apart. Nobody says where on
earth they are, so they lie as the round trips between them want it. SVG."""

import math

from .plot import BLUE, GREY, INK, LARGE, PAPER, SMALL, Picture, width_of
from .plain import place
from .topology import Topology

ROUNDS = 300
LINK_LEAST, LINK_MOST = 0.9, 1.6    # lengths in the picture, of the usual one
SIDE = 60.0                         # room for names

DOT = 11.0
ALONG = (0.5, 0.42, 0.58, 0.34, 0.66, 0.26, 0.74)

Points = list[list[float]]
Box = tuple[float, float, float, float]


def lengths(t: Topology) -> list[list[float]]:
    """Between any two routers, along the links; each counts by its delay, but so that all can be read."""
    names = list(t.routers)
    delays = sorted(link.delay for link in t.links.values()) or [0.0]
    usual = delays[len(delays) // 2] or 1e-3
    far = [[0.0 if a == b else math.inf for b in names] for a in names]
    for link in t.links.values():
        a, b = (names.index(end) for end in link.ends)
        far[a][b] = far[b][a] = min(max(link.delay / usual, LINK_LEAST), LINK_MOST)
    for via in range(len(names)):
        for a in range(len(names)):
            for b in range(len(names)):
                far[a][b] = min(far[a][b], far[a][via] + far[via][b])
    return far


def layout(far: list[list[float]]) -> Points:
    """Points whose distances are about these: each is drawn to where the others want it, the near ones most."""
    n = len(far)
    points = [[math.sin(2 * math.pi * i / n), -math.cos(2 * math.pi * i / n)] for i in range(n)]
    for _ in range(ROUNDS):     # all at the same time: what is even stays so
        points = [wanted(points, i, far[i]) for i in range(n)]
    return points


def wanted(points: Points, i: int, far: list[float]) -> list[float]:
    found, weights = [0.0, 0.0], 0.0
    for j, other in enumerate(points):
        if i != j and not math.isinf(far[j]):
            now, weight = math.dist(points[i], other) or 1e-6, far[j] ** -2
            weights += weight
            for k in (0, 1):
                found[k] += weight * (other[k] + far[j] * (points[i][k] - other[k]) / now)
    return [found[k] / weights for k in (0, 1)] if weights else points[i]


def fit(points: Points, width: float, top: float, height_most: float) -> tuple[Points, float]:
    """The same within these bounds; and the lower end."""
    low = [min(p[k] for p in points) for k in (0, 1)]
    span = [max(max(p[k] for p in points) - low[k], 1e-6) for k in (0, 1)]
    scale = min((width - 2 * SIDE - 60) / span[0], (height_most - 2 * SIDE) / span[1], 260.0)
    left = (width - scale * span[0]) / 2
    return ([[left + scale * (p[0] - low[0]), top + SIDE + scale * (p[1] - low[1])] for p in points],
            top + 2 * SIDE + scale * span[1])


class Labels:
    """Texts beside things, where they cover least of what is there already."""

    def __init__(self, picture: Picture, taken: list[Box]):
        self.picture, self.taken = picture, taken

    def covered(self, box: Box) -> float:
        x1, y1, x2, y2 = box
        outside = max(0.0, -x1, x2 - self.picture.width) * 1e3
        return outside + sum(max(0.0, min(x2, b[2]) - max(x1, b[0])) * max(0.0, min(y2, b[3]) - max(y1, b[1]))
                             for b in self.taken)

    def put(self, text: str, places: Points, colour: str, size: float) -> None:
        """places: of its middle, the best first."""
        width, height = width_of(text, size) / 2 + 3, size / 2 + 2
        boxes = [(x - width, y - height, x + width, y + height) for x, y in places]
        box = min(boxes, key=self.covered)
        self.taken.append(box)
        self.picture.box(box[0], box[1], 2 * width, 2 * height, PAPER, opacity=0.8)
        self.picture.text(box[0] + width, box[1] + height + size * 0.36, text, size, "middle", colour)


def draw(t: Topology) -> str:
    """The whole document."""
    p, names = Picture(), list(t.routers)
    points, bottom = fit(layout(lengths(t)), p.width, 10, 560)
    labels = Labels(p, [(x - DOT, y - DOT, x + DOT, y + DOT) for x, y in points])
    ends = {link.name: [points[names.index(end)] for end in link.ends] for link in t.links.values()}
    for (x1, y1), (x2, y2) in ends.values():
        p.line(x1, y1, x2, y2, GREY, 2.5)
    for (x, y), name in zip(points, names):
        has_sites = bool(t.sites_of(name))
        p.add("circle", f"router {name}", cx=x, cy=y, r=DOT if has_sites else DOT / 2, fill=BLUE if has_sites else GREY)
    before, p.parts = p.parts, []       # names have their places first, and lie on top
    for (x, y), name in zip(points, names):
        sites = ", ".join(place(s.name) for s in t.sites_of(name))
        size, beside = LARGE if sites else SMALL, width_of(sites or name, LARGE) / 2 + DOT + 4
        around = [[x, y - 25], [x, y + 25], [x + beside, y], [x - beside, y]]
        labels.put(sites or name, around if y < (10 + bottom) / 2 else [around[i] for i in (1, 0, 2, 3)],
                   INK if sites else GREY, size)
    written, p.parts = p.parts, before
    for link in t.links.values():
        (x1, y1), (x2, y2) = ends[link.name]
        labels.put(show_trip(2 * link.delay), [[x1 + (x2 - x1) * part, y1 + (y2 - y1) * part] for part in ALONG],
                   INK, SMALL)
    p.parts += written
    p.text(12, bottom + SMALL, "Times are round trips over a link.")
    return p.svg(bottom + 2 * SMALL, "The sites and the round trips between them")


def show_trip(seconds: float) -> str:
    """Distances are known better than how long somebody waited."""
    return f"{seconds * 1e3:.3g} ms"


def distances(t: Topology) -> dict[str, dict[str, float]]:
    """Round trips in ms between all sites, over the way with the fewest links."""
    return {a: {b: round(t.rtt(a, b) * 1e3, 3) for b in t.sites if b != a} for a in t.sites}
