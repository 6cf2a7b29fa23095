#!/usr/bin/env python3
"""Promises (P1) and traps (A1, A8b) that comments name are defined in docs/, and the scenarios that docs/internals/traps.md names
exist. The manual uses the field's standard terms.

usage: terms.py ROOT
"""

import glob
import os
import re
import subprocess
import sys

TERM = re.compile(r"\b(P[1-9]|P1[0-2]|A17[a-g]|[AB]\d{1,2}[a-c]?|[JR][1-9])\b")

# Private words of this project, and what the manual says instead. Only those that cannot mean anything else.
STANDARD = {
    r"\bafar\b": "remote",
    r"\b(dormant|astir)\b": "idle, active",
    r"\b(give|gives|given|giving|gave)( (it|them|(a|the|its|their) (file|lease|directory)s?))? back\b": "release, free",
    r"\b(asks?|asked)( it| them)? back\b": "recall",
    r"\bheld director(y|ies)\b": "directory delegation",
    r"\b(made|asked|asked for) ahead\b": "asynchronous create, prefetch, statahead",
    r"\bturns? of (the|a|its) [\w' ]*loop\b": "event-loop iteration",
    r"\bpromises? of space\b|\bpromise[sd]? (no more )?space\b": "space reservation",
    r"\broom (in|for|on)\b|\b(no|make|needs?|has|lack of) room\b": "free space, buffer space",
    r"\bimages? of the catalog\b": "catalog backup",
    r"\bghosts?\b|\brefused for good\b": "stale client, fenced",
    r"\blapse[sd]?\b": "expire",
    r"\brivals?\b": "duplicate server id",
    r"\bservice address(es)?\b": "floating IP",
    r"\btold to end\b|\bends with (status )?\d": "shut down, exit",
    r"\b(site|host)s? (is|are|was|were|that is) cut off\b": "partitioned",
    r"\bmend(s|ed)?\b": "repair, undo",
    r"\bmajority of (the |their )?votes\b": "majority of the voters",
    r"\bon (its|their) way\b": "in flight",
    r"(^|[.|] )(Who|Whoever) [a-z]": "name the subject",
}
# Code, program output, commands in manual pages, headings that are link targets, and the table of old words.
LITERAL = re.compile(r"^```.*?^```|`[^`]*`|^    [^\n]*|^\.(It|Li|Cm|Dl|Ql|Pq Li) [^\n]*|^#+ [^\n]*|"
                     r"^\| in the code \|.*?(\n\n|\Z)", re.M | re.S)


def read(*path):
    with open(os.path.join(*path), errors="replace") as f:
        return f.read()


def defined(root):
    terms = set(re.findall(r"^## (P\d+)\. ", read(root, "docs/reference/promises.md"), re.M))
    for name, text in re.findall(r"^\*\*([ABJR]\d+)\.(.*?)(?=^\*\*|^## |\Z)", read(root, "docs/internals/traps.md"), re.M | re.S):
        terms |= {name} | {name + letter for letter in re.findall(r"\(([a-g])\)", text)}
    return terms


def undefined(root):
    terms = defined(root)
    paths = subprocess.run(["git", "-C", root, "ls-files", "*.c", "*.h", "*.py", "*.md"], capture_output=True, text=True,
                           check=True).stdout.split()
    for path in paths:
        for number, line in enumerate(read(root, path).split("\n"), 1):
            for term in set(TERM.findall(line)) - terms:
                yield f"{path}:{number}: {term} is not in docs/reference/promises.md or docs/internals/traps.md"


def missing_scenarios(root):
    names = re.findall(r'^SCENARIO\("([\w-]+)"', read(root, "tests/sim/scenarios/table.def"), re.M)
    for said in re.findall(r"Scenarios?: (.*?)(?:\.$|\.\s|;|\n\n)", read(root, "docs/internals/traps.md"), re.M | re.S):
        for word in re.findall(r"`([\w-]+)`", said):
            if word not in names and not any(name.startswith(word) for name in names if "begin with" in said):
                yield f"docs/internals/traps.md: the simulator has no scenario {word}"


def private_words(root):
    for pattern in "README.md", "docs/*.md", "docs/*/*.md", "*-server/*.8", "cli/*.8":
        for path in sorted(glob.glob(pattern, root_dir=root)):
            if path == "docs/internals/recipes.md":
                continue
            text = LITERAL.sub(lambda m: re.sub(r"[^\n]", "_", m.group()), read(root, path))
            for words, instead in STANDARD.items():
                for found in re.finditer(words, text.replace("\n", " ")):
                    yield f"{path}:{text.count(chr(10), 0, found.start()) + 1}: \"{found.group().strip()}\": {instead}"


def main():
    found = [*undefined(sys.argv[1]), *missing_scenarios(sys.argv[1]), *private_words(sys.argv[1])]
    print("\n".join(found) or f"all of {len(defined(sys.argv[1]))} terms")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
