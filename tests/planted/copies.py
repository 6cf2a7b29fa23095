#!/usr/bin/env python3
"""Writes the copies of the product's files that have the planted bugs, and checks the chosen mutants, too.

usage: copies.py DIRECTORY      exits with 1 if an entry does not apply
       copies.py --planted      the files that get a copy, as a list for CMake
       copies.py --chosen       those of the chosen mutants
"""

import os
import sys
from pathlib import Path

from entries import CHOSEN, ROOT, Stale, applied, planted_bugs, read, with_bugs


def source_of(entry):
    try:
        return Path(ROOT, entry.path).read_text()
    except FileNotFoundError:
        raise entry.stale(f"there is no {entry.path}. Name the file that has this code now.") from None


def write_copies(directory):
    """An unchanged copy is left alone, so that it is not compiled again."""
    errors = []
    for path, entries in planted_bugs().items():
        try:
            text, copy = with_bugs(source_of(entries[0]), entries), Path(directory, path)
        except Stale as error:
            errors.append(str(error))
            continue
        if not copy.exists() or copy.read_text() != text:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_text(text)
    for entry in read(CHOSEN):
        try:
            applied(source_of(entry), [entry])
        except Stale as error:
            errors.append(str(error))
    if errors:
        raise Stale("\n".join(errors))


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    if sys.argv[1] in ("--planted", "--chosen"):
        paths = planted_bugs() if sys.argv[1] == "--planted" else {entry.path for entry in read(CHOSEN)}
        print(";".join(sorted(path for path in paths if os.path.exists(os.path.join(ROOT, path)))), end="")
    else:
        write_copies(sys.argv[1])


if __name__ == "__main__":
    try:
        main()
    except Stale as error:
        sys.exit(str(error))
