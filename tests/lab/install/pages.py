"""The commands of a page of the manual, and the output that it shows for them.

A block fenced as `sh` has commands, and one fenced as `text` right after it has their output. There `...` stands for
any lines, or for any part of a line. Numbers and sizes may differ, but not the ids of servers, or digits in a name.
A block fenced as `xml` is for libvirt."""

import collections
import os
import re

from lab import folders
from cluster import Failure

Step = collections.namedtuple("Step", "section place commands shown")
PARTS = re.compile(r"^## (?P<section>[^\n]*)|\b(?:[Oo]n|[Ii]n the) `(?P<place>\w+)`|"
                   r"^```sh\n(?P<commands>.*?)^```\n(?:\n?```text\n(?P<shown>.*?)^```\n)?|"
                   r"^```xml\n(?P<xml>.*?)^```\n|(?P<stray>^ *```|^    \S)", re.M | re.S)
WORDS = re.compile(r"(?P<any>\.\.\.)|(?P<space>[ \t]+)|server \d+|\d+ (?:\(|in )|[A-Za-z]+\d+|"
                   r"(?P<number>\d+(?:\.\d+)?(?: ?[KMGT](?:iB)?\b)?)|.")
PATTERNS = {"any": ".*", "space": r"[ \t]+", "number": r"\d+(?:\.\d+)?(?: ?[KMGT](?:iB)?)?"}


def line_pattern(line):
    if line == "...":
        return r"(?:.*\n)*?"
    return "".join(PATTERNS.get(word.lastgroup) or re.escape(word.group()) for word in WORDS.finditer(line)) + r" *\n"


def shows(shown, said):
    return shown is None or re.fullmatch("".join(map(line_pattern, shown.splitlines())), said) is not None


class Page:
    """A step's place is the last one that the page has named before it, as in "on `st1`" or "in the `first` terminal".

    A name such as "how-to/shrink#Uninstall" stands for that section alone, and its subsections count as sections."""

    def __init__(self, name):
        name, _, heading = name.partition("#")
        self.name, self.steps, self.taken, self.xml = f"docs/{name}.md", [], set(), []
        with open(os.path.join(folders.SOURCE, self.name)) as f:
            text = f.read()
        if heading:
            text = text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0].replace("\n### ", "\n## ")
        section = place = None
        for part in PARTS.finditer(text):
            if part["stray"]:
                raise Failure(f"{self.name}: {section}: a block is neither commands nor their output")
            section, place = part["section"] or section, part["place"] or place
            if part["xml"]:
                self.xml.append(part["xml"])
            if part["commands"]:
                self.steps.append(Step(section, place, part["commands"], part["shown"]))

    def take(self, section):
        """The steps under the heading that begins so."""
        steps = [step for step in self.steps if step.section.startswith(section)]
        if not steps:
            raise Failure(f"{self.name} has no commands under a heading '{section}'")
        self.taken.update(steps)
        return steps

    def differs(self, step, said):
        return Failure(f"{self.name}: {step.section}: {step.place}:\n{step.commands}The page shows:\n{step.shown or ''}"
                       f"It says:\n{said}")

    def check_all_taken(self):
        left = [step.commands for step in self.steps if step not in self.taken]
        if left:
            raise Failure(f"{self.name} has commands that were not run:\n{''.join(left)}")
