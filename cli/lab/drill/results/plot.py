"""Pictures as SVG, for the reports of the drills and for bench/. They are made for a printed column of 8.5 cm: so
many units wide that text of SMALL is 6 points high there. Their colours are told apart by colour-blind people, and
their lightness differs as well. All text may be a user's: it stays text.

    p = Picture()
    p.text(10, 20, "a title")
    axis = Axis(0.001, 10, 300, 100, log=True)
    p.line(0, axis.at(0.1), 100, axis.at(0.1), BLUE)
    document = p.svg(400, "what a screen reader says")
"""

import html
import math
import re
import unicodedata
from dataclasses import dataclass

WIDTH = 720.0
SMALL, LARGE = 18.0, 22.0
INK, GREY, GRID, PAPER = "#222222", "#767676", "#dcdcdc", "#ffffff"
BLUE, SKY, GREEN, YELLOW = "#0072b2", "#56b4e9", "#009e73", "#f0e442"
ORANGE, RED, PURPLE = "#e69f00", "#d55e00", "#cc79a7"
SAND, MIST = "#f7dfa8", "#cfe3f4"       # of areas behind other things
NO_XML = re.compile("[^\t\n\r\u0020-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
STEPS = (1, 2, 5)
MINUTES = (60, 120, 300, 600, 900, 1800, 3600, 7200, 14400, 28800)


def escape(text: str) -> str:
    """For XML and HTML; what neither can have, such as control characters, is shown as a replacement."""
    return html.escape(NO_XML.sub("\ufffd", text))


def width_of(text: str, size: float = SMALL, bold: bool = False) -> float:
    """About: the font is whatever the reader has."""
    return size * sum(1.0 if unicodedata.east_asian_width(c) in "WF" else 0.65 if bold else 0.56 for c in text)


def wrap(text: str, width: float, size: float = SMALL, bold: bool = False) -> list[str]:
    """Lines that fit, cut between words, or within one that is too long."""
    lines = [""]
    for word in text.split():
        if lines[-1] and width_of(f"{lines[-1]} {word}", size, bold) > width:
            lines.append("")
        lines[-1] += (" " if lines[-1] else "") + word
        while width_of(lines[-1], size, bold) > width:
            cut = next(i for i in range(len(lines[-1]), 0, -1) if i == 1 or width_of(lines[-1][:i], size, bold) <= width)
            lines[-1:] = [lines[-1][:cut], lines[-1][cut:]]
    return lines


def show_seconds(value: float) -> str:
    """Two digits that matter: 58 ms, 1.2 s, 15 s."""
    if value < 0.9995:
        return f"{value * 1e3:.2g} ms" if value < 0.0995 else f"{round(value * 1e3, -1):.0f} ms"
    return f"{value:.1f} s".replace(".0 s", " s") if value < 9.95 else f"{value:.0f} s"


@dataclass
class Axis:
    """Values from low to high lie at the coordinates from begin to end."""
    low: float
    high: float
    begin: float
    end: float
    log: bool = False

    def at(self, value: float) -> float:
        low, high, value = self.low, self.high, min(max(value, self.low), self.high)
        if self.log:
            low, high, value = math.log10(low), math.log10(high), math.log10(value)
        return self.begin + (self.end - self.begin) * (value - low) / (high - low)

    def ticks(self, most: int = 8) -> list[float]:
        """Powers of ten, or round numbers."""
        if self.log:
            first, last = math.ceil(math.log10(self.low) - 1e-9), math.floor(math.log10(self.high) + 1e-9)
            return [10.0 ** i for i in range(first, last + 1)]
        step = next(s for s in self.steps() if (self.high - self.low) / s <= most)
        return [i * step for i in range(math.ceil(self.low / step), math.floor(self.high / step) + 1)]

    def steps(self) -> list[float]:
        least = 10.0 ** math.floor(math.log10((self.high - self.low) / 100))
        return [least * 10 ** i * s for i in range(5) for s in STEPS]


class TimeAxis(Axis):
    """Of seconds; long ones have ticks at whole minutes."""

    def steps(self) -> list[float]:
        return [s for s in super().steps() if s <= 30] + [float(s) for s in MINUTES if s <= self.high] + [1e9]

    @property
    def unit(self) -> tuple[float, str]:
        """(seconds, its name)"""
        return (60.0, "minutes") if self.high - self.low > 300 else (1.0, "seconds")

    def label(self, value: float) -> str:
        return f"{value / self.unit[0]:g}"


class Picture:
    def __init__(self, width: float = WIDTH):
        self.width = width
        self.parts: list[str] = []

    def add(self, tag: str, title: str = "", body: str = "", **attributes: object) -> None:
        """An element; the attributes' names have _ for -. title: shown by a browser when one points there."""
        said = "".join(f' {name.replace("_", "-")}="{escape(f"{v:.2f}" if isinstance(v, float) else str(v))}"'
                       for name, v in attributes.items() if v != "")
        inside = (f"<title>{escape(title)}</title>" if title else "") + escape(body)
        self.parts.append(f"<{tag}{said}>{inside}</{tag}>" if inside else f"<{tag}{said}/>")

    def text(self, x: float, y: float, text: str, size: float = SMALL, anchor: str = "start", colour: str = INK,
             bold: bool = False, turned: bool = False) -> None:
        self.add("text", body=text, x=x, y=y, font_size=size, text_anchor=anchor, fill=colour,
                 font_weight="bold" if bold else "", transform=f"rotate(-90 {x:.1f} {y:.1f})" if turned else "")

    def lines(self, x: float, y: float, text: str, width: float, size: float = SMALL, bold: bool = False) -> float:
        """Text of as many lines as it needs; y of the line behind it."""
        for line in wrap(text, width, size, bold):
            self.text(x, y, line, size, bold=bold)
            y += size * 1.25
        return y

    def box(self, x: float, y: float, width: float, height: float, colour: str, title: str = "",
            opacity: float = 1.0, edge: str = "") -> None:
        self.add("rect", title, x=x, y=y, width=max(width, 0.6), height=height, fill=colour,
                 fill_opacity="" if opacity == 1.0 else opacity, stroke=edge)

    def line(self, x1: float, y1: float, x2: float, y2: float, colour: str = INK, width: float = 1.0,
             dashes: str = "") -> None:
        self.add("line", x1=x1, y1=y1, x2=x2, y2=y2, stroke=colour, stroke_width=width, stroke_dasharray=dashes)

    def path(self, way: str, colour: str, width: float = 0.0, fill: str = "none", title: str = "") -> None:
        self.add("path", title, d=way, fill=fill, stroke=colour, stroke_width=width, stroke_linecap="round",
                 stroke_linejoin="round")

    def cross(self, x: float, y: float, colour: str = RED, size: float = 5.0) -> None:
        self.path(f"M{x - size:.1f} {y - size:.1f}l{2 * size:g} {2 * size:g}m0 {-2 * size:g}l{-2 * size:g} {2 * size:g}",
                  colour, 2.5)

    def legend(self, x: float, y: float, width: float, entries: list[tuple[str, str, str]]) -> float:
        """entries: (box, thin, dot, line or cross; its colour; what it means), side by side as far as they fit; y
        behind them."""
        left = x
        for kind, colour, text in entries:
            if x > left and x + 34 + width_of(text) > left + width:
                x, y = left, y + SMALL * 1.35
            if kind in ("box", "thin"):
                self.box(x, y - 12 if kind == "box" else y - 7, 24, 12 if kind == "box" else 5, colour,
                         edge=GREY if kind == "box" else "")
            elif kind == "cross":
                self.cross(x + 12, y - 6, colour)
            else:
                self.path(f"M{x + (12 if kind == 'dot' else 2):g} {y - 6:g}h{0 if kind == 'dot' else 20}", colour, 4)
            self.text(x + 31, y, text)
            x += 31 + width_of(text) + 18
        return y + SMALL * 1.35

    def svg(self, height: float, title: str) -> str:
        """The whole document."""
        return (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {self.width:g} {height:.0f}" '
                f'width="{self.width:g}" height="{height:.0f}" font-family="sans-serif" role="img">'
                f'<title>{escape(title)}</title><rect width="100%" height="100%" fill="{PAPER}"/>\n'
                + "\n".join(self.parts) + "\n</svg>\n")
