#!/usr/bin/env python3
"""In the installed manual every link leads to an installed file and heading, and every page of every release is still
there, or leads to its successor. So does each page that today's messages, alerts, units and manual pages name.

usage: installed_manual.py ROOT BUILDDIR
"""

import glob
import os
import subprocess
import sys
import tempfile

from guides import LINK, links, read
from manual import INSTALLED, PAGE

RELEASES = ("4a15d32", "8171c3a", "b82d76bf", "0a1e1cad", "b19c7470", "4932decb")

def git(root, *words):
    return subprocess.run(["git", "-C", root, *words], stdout=subprocess.PIPE, text=True, check=True).stdout

def dead_links(manual, pages):
    for page in pages:
        text = read(manual, page)
        yield from links(manual, page, text)
        targets = {os.path.normpath(os.path.join(os.path.dirname(page), to)) for to in LINK.findall(text)}
        yield from (f"{page}: {to} is outside the manual" for to in targets if to.startswith(".."))
        if text.startswith("# This page has moved") and targets <= {"README.md"}:
            yield f"{page} leads to no page"

def names(root):
    """(who, page). A release can name only pages that it has, so all of these count."""
    for release in RELEASES:
        for path in git(root, "ls-tree", "-r", "--name-only", release, "docs/").split():
            if path.endswith(".md"):
                yield release, path.removeprefix("docs/")
    for line in git(root, "grep", "-I", r"\.md\b", "--", ":!*.md", ":!tests", ":!bench", ":!*.cmake").splitlines():
        path, _, text = line.partition(":")
        for name in PAGE.findall(text.replace("\\n", " ")):
            name = name.removeprefix(INSTALLED).removeprefix("docs/")
            if os.path.exists(os.path.join(root, "docs", name)) or not name.endswith("README.md"):
                yield path, name

def main():
    root, build = sys.argv[1:]
    if git(root, "rev-parse", "--is-shallow-repository").strip() == "true":
        print("the releases are not in this clone: git fetch --unshallow")
        return 77
    with tempfile.TemporaryDirectory() as prefix:
        subprocess.run(["cmake", "--install", build, "--prefix", prefix, "--component", "manual"],
                       stdout=subprocess.DEVNULL, check=True)
        manual = os.path.join(prefix, "share/doc/distcloud")
        pages = sorted(glob.glob("**/*.md", root_dir=manual, recursive=True))
        found = list(dead_links(manual, pages))
    found += [f"{who} names {page}, which is not installed: see common/package/old_pages.cmake"
              for who, page in sorted(set(names(root))) if page not in pages]
    print("\n".join(found) or f"{len(pages)} pages")
    return 1 if found else 0

if __name__ == "__main__":
    sys.exit(main())
