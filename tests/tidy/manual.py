#!/usr/bin/env python3
"""The manual can be found and read: its index links to every page, every picture is shown, each page that a message,
an alert or a manual page names exists, table cells hold phrases, and the whole keeps to its budget of words.
guides.py checks links and anchors.

usage: manual.py ROOT
"""

import os
import re
import subprocess
import sys

from guides import LINK, read

INDEX = "docs/README.md"
PARTS = ("tutorial", "how-to", "reference", "internals")
CELL_WORDS = 20
MANUAL_WORDS = 73000    # as wc counts them
UNCOUNTED = "docs/internals/traps.md"   # it has to grow with each fault that is found
DANGERS = "docs/reference/known-dangers.md"
TEST_LISTS = ("tests/sim/scenarios/*table.def", "tests/sim/seeds.txt")
PAGE = re.compile(r"(?<![\w/.*{}-])[\w/.-]*\w\.md\b")
INSTALLED = "/usr/share/doc/distcloud/"
WRITE_REPORTS = ("bench/distance",)     # in Markdown, which are no pages


def targets(path, text):
    return {os.path.normpath(os.path.join(os.path.dirname(path), to.partition("#")[0])) for to in LINK.findall(text)}


def unreachable(texts):
    indexed = targets(INDEX, texts[INDEX])
    shown = {to for path, text in texts.items() if path.endswith(".md") for to in targets(path, text)}
    for path in texts:
        if not path.startswith("docs/") or path == INDEX:
            continue
        if not path.endswith(".md"):
            if path not in shown:
                yield f"{path}: no page shows it"
        elif path.split("/")[1] not in PARTS:
            yield f"{path}: a page belongs in one of {', '.join(PARTS)}"
        elif path not in indexed:
            yield f"{INDEX}: no link to {path}"


def missing_pages(path, text, files):
    """A name counts from the top of the manual, from the top of the source, or from the file's own folder."""
    if path.endswith(".md"):
        text = LINK.sub("", text)
    text = re.sub(r'"[\s\\]*\n\s*"', "", text)     # a string that goes on in the next line
    for name in sorted(set(PAGE.findall(text.replace("\\n", " ")))):
        places = ["docs"] if name.startswith(INSTALLED) else ["docs", "", os.path.dirname(path)]
        if not any(os.path.normpath(os.path.join(at, name.removeprefix(INSTALLED))) in files for at in places):
            yield f"{path}: the manual has no page {name}"


def long_cells(path, text):
    """Code counts as one word."""
    for number, line in enumerate(text.split("\n"), 1):
        if line.lstrip().startswith("|"):
            for cell in re.sub(r"`[^`]*`", "code", line).split("|"):
                words = sum(bool(re.search(r"\w", word)) for word in cell.split())
                if words > CELL_WORDS:
                    yield f"{path}:{number}: a cell of {words} words; beyond {CELL_WORDS}, write prose or a list"


def unknown_tests(root, text):
    """Each row of the known dangers names tests that exist: as a file, or as a word in one."""
    files = subprocess.run(["git", "-C", root, "ls-files", "tests"], capture_output=True, text=True, check=True).stdout.split()
    known = {os.path.basename(path).removesuffix(".steps") for path in files}
    for row in re.findall(r"^\| (?!danger |--- ).*", text, re.M):
        for name in re.findall("`(.*?)`", row.split("|")[2]) or ["no test"]:
            if name not in known and subprocess.run(["git", "-C", root, "grep", "-qwF", name, "--", *TEST_LISTS]).returncode:
                yield f"{DANGERS}: there is no test {name}"


def main():
    root = sys.argv[1]
    files = subprocess.run(["git", "-C", root, "ls-files"], capture_output=True, text=True, check=True).stdout.split()
    texts = {f: read(root, f) for f in files if not f.startswith("tests/") and os.path.isfile(os.path.join(root, f))}
    found = list(unreachable(texts))
    for path, text in texts.items():
        if not path.endswith(".png") and path not in WRITE_REPORTS:
            found += missing_pages(path, text, files)
        if path.endswith(".md") and (path.startswith("docs/") or path == "README.md"):
            found += long_cells(path, text)
    found += unknown_tests(root, texts[DANGERS])
    words = sum(len(text.split()) for path, text in texts.items()
                if path.startswith("docs/") and path.endswith(".md") and path != UNCOUNTED)
    if words > MANUAL_WORDS:
        found.append(f"docs/ has {words} words without {UNCOUNTED}, of at most {MANUAL_WORDS}: leave out what nobody looks up")
    print("\n".join(found) or f"{sum(path.startswith('docs/') for path in texts)} files, {words} words")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
