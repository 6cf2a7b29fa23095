"""Entries: changes to a few lines of the product, for planted bugs and chosen mutants. tests/README.md has the form."""

import glob
import os
import re
from dataclasses import dataclass

HERE = os.path.dirname(os.path.realpath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
CHOSEN = os.path.join(ROOT, "tests/mutants/chosen.txt")


class Stale(Exception):
    """An entry does not apply. The text says which, and what to do."""


@dataclass(frozen=True)
class Entry:
    where: str              # its own file and line
    path: str
    title: str
    lines: tuple[str, ...]  # each begins with " ", "-" or "+"

    def was(self) -> list[str]:
        return [line[1:] for line in self.lines if line[0] != "+"]

    def now(self) -> list[str]:
        return [line[1:] for line in self.lines if line[0] != "-"]

    def stale(self, why: str) -> Stale:
        return Stale(f"{self.where}: error: {self.title}: {why}")

    def start(self, source: list[str]) -> int:
        """The index of its first line in the file."""
        was = self.was()
        found = [at for at, line in enumerate(source) if line == was[0] and source[at:at + len(was)] == was]
        if len(found) == 1:
            return found[0]
        quoted = "".join(f"\n    {line}" for line in was)
        if found:
            raise self.stale(f"these lines stand in {self.path} at {', '.join(str(at + 1) for at in found)}. Add a "
                             f"neighbouring line to the entry, after a space, so that it has one place:{quoted}")
        raise self.stale(f"{self.path} no longer has these lines. Give the entry the lines as they are now, and "
                         f"the same fault in its + lines; if the code has moved to another file, name that:{quoted}")


def located(path: str) -> str:
    """A file that has moved to another folder of its component is found by its name."""
    if os.path.exists(os.path.join(ROOT, path)):
        return path
    component = "/".join(os.path.dirname(path).split("/")[:2])
    found = glob.glob(f"{component}/**/{os.path.basename(path)}", root_dir=ROOT, recursive=True)
    return found[0] if len(found) == 1 else path


def read(name: str) -> list[Entry]:
    """The entries of a file. Its first paragraph is for the reader."""
    with open(name) as file:
        text = file.read()
    entries = []
    for paragraph in list(re.finditer(r"(?:^.+\n?)+", text, re.M))[1:]:
        number = text.count("\n", 0, paragraph.start()) + 1
        where = f"{os.path.relpath(name, ROOT)}:{number}"
        head, *lines = paragraph[0].splitlines()
        named = re.fullmatch(r"(\S+\.c): (.+)", head)
        signs = {line[0] for line in lines}
        if not named or not signs <= set(" -+") or signs <= {" "} or signs == {"+"}:
            raise Stale(f'{where}: error: an entry is a line "FILE.c: title", then lines that go (-), come (+) or '
                        "stay (a space). At least one is in the file already, and an empty line ends the entry.")
        entries.append(Entry(where, located(named[1]), named[2], tuple(lines)))
    return entries


def planted_bugs() -> dict[str, list[Entry]]:
    """The entries of this folder, by the files that they change."""
    files = dict[str, list[Entry]]()
    for name in sorted(glob.glob(f"{glob.escape(HERE)}/*.bugs")):
        for entry in read(name):
            files.setdefault(entry.path, []).append(entry)
    return files


def applied(source: str, entries: list[Entry]) -> str:
    """Each entry is looked for in the unchanged text, so their order does not matter."""
    lines = source.split("\n")
    gone, added, errors = dict[int, Entry](), dict[int, list[str]](), []
    for entry in entries:
        try:
            at = entry.start(lines)
        except Stale as error:
            errors.append(str(error))
            continue
        for line in entry.lines:
            if line[0] == "+":
                added.setdefault(at, []).append(line[1:])
                continue
            if line[0] == "-" and gone.setdefault(at, entry) is not entry:
                errors.append(str(entry.stale(f"{gone[at].where} changes the same line. Make one entry of both.")))
            at += 1
    if errors:
        raise Stale("\n".join(errors))
    return "\n".join(new for at, line in enumerate(lines) for new in added.get(at, []) + [line] * (at not in gone))


def with_bugs(source: str, entries: list[Entry]) -> str:
    """A file's copy, which begins with the lists of its bugs."""
    names = {name for entry in entries for name in re.findall(r"\b[A-Z]+_\w+", "\n".join(entry.now()))}
    includes = ""
    for header in sorted(glob.glob("*.h", root_dir=HERE)):
        with open(os.path.join(HERE, header)) as file:
            if names.intersection(re.findall(r"^\t(\w+),", file.read(), re.M)):
                includes += f'#include "tests/planted/{header}"\n'
    return f"/* Generated: change {entries[0].path} or tests/planted. */\n{includes}{applied(source, entries)}"
