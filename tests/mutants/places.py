"""Where small faults can be planted in the servers' code: drawn ones, and those of chosen.txt."""

import os
import random
import re
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass

HERE = os.path.dirname(os.path.realpath(__file__))
sys.path.append(os.path.join(os.path.dirname(HERE), "planted"))

import entries

SWAPS = {"==": "!=", "!=": "==", "<": "<=", "<=": "<", ">": ">=", ">=": ">", "&&": "||", "||": "&&", "+": "-",
         "-": "+", "+=": "-=", "-=": "+="}
KINDS = {
    "comparison": re.compile(r"(?<= )(?:[=!<>]=|[<>])(?= )"),
    "logic": re.compile(r"(?<= )(?:&&|\|\|)(?= |$)"),
    "arithmetic": re.compile(r"(?<=[\w)\]] )[+-]=?(?= )"),
    "constant": re.compile(r"(?<![\w.])\d+(?![\w.])"),
    "condition": re.compile(r"(?<=\bif )\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)(?=$| )"),
    "call": re.compile(r"(?<=\t)[a-z]\w*\(.*\);$"),
}
# What only watches, talks or frees memory (which is the address sanitizer's).
SKIPPED = re.compile(r"CHECK|_free\(|\btrace|\blog_|printf|^\S|^#|^\s*(?:static|case|for \()?.*\[\d+\];$")
NO_CODE = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'', re.S)


def room_of(path: str) -> str:
    """Folders further down share the tests of the second level."""
    return "/".join(os.path.dirname(path).split("/")[:2])


@dataclass(frozen=True)
class Fault:
    """Lines of a file and what they become. Its place is a function, so that it is found again when lines move."""
    path: str
    function: str
    was: str
    now: str
    kind: str           # one of KINDS, or for a chosen one what it means
    draw: int = -1      # chosen ones have none

    def key(self) -> tuple[str, str, str, str]:
        return self.path, self.function, self.was, self.now

    def room(self) -> str:
        return room_of(self.path)

    def start(self, source: str) -> int:
        """Where in the file the lines stand today, or -1."""
        at = re.search(rf"^{re.escape(self.function)}$", source, re.M) if self.function else None
        found = f"\n{source}\n".find(f"\n{self.was}\n", at.start() if at else 0)
        return -1 if self.function and not at else found

    def planted(self, source: str) -> str:
        at = self.start(source)
        return source[:at] + self.now + source[at + len(self.was):]

    def show(self, verdict: str) -> None:
        print(f"{self.path}: {verdict}" + (f" ({self.kind})" if self.draw < 0 else ""))
        for sign, text in ("-", self.was), ("+", self.now):
            for line in text.split("\n") if text else []:
                print(f"    {sign} {line.strip()}", flush=True)


def changed(kind: str, text: str) -> str:
    if kind == "constant":
        return str(int(text) + 1)
    if kind == "condition":
        return f"(!{text})"
    if kind == "call":
        return f"while (0) {text}"      # not `if`, which would take an else that follows
    return SWAPS[text]


def places(path: str, source: str, kind: str) -> Iterator[Fault]:
    """Each line with such a place; one with several comes several times."""
    code = NO_CODE.sub(lambda m: re.sub(r"[^\n]", "~", m[0]), source)
    function = ""
    for line, bare in zip(source.split("\n"), code.split("\n")):
        if re.match(r"\w.*\(.*[^;]$", bare):
            function = line
        if SKIPPED.search(bare):
            continue
        for m in KINDS[kind].finditer(bare):
            now = line[:m.start()] + changed(kind, line[m.start():m.end()]) + line[m.end():]
            yield Fault(path, function, line, now, kind)


def draw(read: Callable[[str], str], files: list[str], number: int) -> Fault:
    """A kind is drawn first, as there are many more constants than calls."""
    rng = random.Random(number)
    kind = rng.choice(list(KINDS))
    f = rng.choice([place for path in files for place in places(path, read(path), kind)])
    return Fault(f.path, f.function, f.was, f.now, f.kind, number)


def chosen(read: Callable[[str], str]) -> list[Fault]:
    """The entries of chosen.txt. One that does not apply is an error."""
    faults = []
    try:
        for entry in entries.read(entries.CHOSEN):
            entry.start(read(entry.path).split("\n"))
            faults.append(Fault(entry.path, "", "\n".join(entry.was()), "\n".join(entry.now()), entry.title))
    except entries.Stale as error:
        raise SystemExit(str(error)) from None
    return faults


def with_bugs(path: str, source: str) -> str | None:
    """A file as access_with_bugs has it; None if a fault has changed the lines of a planted bug."""
    bugs = entries.planted_bugs().get(path)
    try:
        return entries.with_bugs(source, bugs) if bugs else source
    except entries.Stale:
        return None


def equivalent() -> set[tuple[str, str]]:
    """Paths and changed lines of faults that are none."""
    with open(os.path.join(HERE, "equivalent.txt")) as file:
        entries = re.findall(r"^(\S+\.c): (.*)$", file.read(), re.M)
    return {(path, line.strip()) for path, line in entries}
