#!/usr/bin/env python3
"""Documents lead where they say: links and headings exist, so do source files that documents and comments name, and a
folder's guide names all files of the folders that it has a section for.

usage: guides.py ROOT
"""

import fnmatch
import os
import re
import subprocess
import sys

LINK = re.compile(r"\[[^\]]*\]\(([^)\s]+)\)")
SOURCE = re.compile(r"(?<![\w*/.<])(?:[\w-]+/)*[\w-]+\.[ch]\b")
COMMENT = re.compile(r"/\*.*?\*/", re.S)


def read(root, path):
    with open(os.path.join(root, path), errors="replace") as f:
        return f.read()


def headings(text):
    """As anchors, the way that code hosts make them."""
    text = re.sub(r"^```.*?^```", "", text, flags=re.M | re.S)
    return {re.sub(r"[^\w\- ]", "", h.strip().lower()).replace(" ", "-") for h in re.findall(r"^#+ (.*)$", text, re.M)}


def links(root, path, text):
    for target in LINK.findall(text):
        if "://" in target:
            continue
        name, _, anchor = target.partition("#")
        to = os.path.normpath(os.path.join(os.path.dirname(path), name)) if name else path
        if not os.path.exists(os.path.join(root, to)):
            yield f"{path}: {target} is not there"
        elif anchor and anchor not in headings(read(root, to)):
            yield f"{path}: {to} has no heading for #{anchor}"


def sources(path, text, files, system):
    """A name may leave out the beginning of its path."""
    for name in sorted(set(SOURCE.findall(text))):
        if name not in system and not any(f == name or f.endswith("/" + name) for f in files):
            yield f"{path}: there is no {name}"


def guide(root, path, text, files):
    """A section "## volume/" names each source file of that folder, or a pattern for it, in backquotes.
    The folder is one beside the guide, or the guide's own."""
    own = os.path.dirname(path)
    for folder, section in re.findall(r"^## (\w+)/\n(.*?)(?=^## |\Z)", text, re.M | re.S):
        inside = (own if folder == os.path.basename(own) else os.path.join(own, folder)) + "/"
        named = re.findall(r"`([\w*]+\.c)`", section)
        for f in files:
            if f.startswith(inside) and f.endswith(".c") and not any(fnmatch.fnmatch(os.path.basename(f), n) for n in named):
                yield f"{path}: does not say what {f} is"
        for name in named:
            if not any(f.startswith(inside) and fnmatch.fnmatch(os.path.basename(f), name) for f in files):
                yield f"{path}: {inside} has no {name}"


def main():
    root = sys.argv[1]
    files = subprocess.run(["git", "-C", root, "ls-files"], capture_output=True, text=True, check=True).stdout.split()
    files = [f for f in files if os.path.exists(os.path.join(root, f))]
    texts = {f: read(root, f) for f in files if f.endswith((".c", ".h", ".md"))}
    system = {name for text in texts.values() for name in re.findall(r"#include <(.*?)>", text)}
    found = []
    for path, text in texts.items():
        if path.endswith(".md"):
            found += [*links(root, path, text), *sources(path, text, files, system), *guide(root, path, text, files)]
        else:
            found += sources(path, "\n".join(COMMENT.findall(text)), files, system)
    print("\n".join(found) or f"{len(texts)} files")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
