#!/usr/bin/env python3
"""Every C file is as clang-format would write it, except the older ones in unformatted.txt.

usage: format.py ROOT            names each file that is not; exits 1 if there is one
       format.py ROOT --write    formats them, as `make format` does

The list may only shrink. A file that is moved keeps its line, under the new path.
"""

import argparse
import os
import shutil
import subprocess
import sys

PROGRAM = "clang-format-19"  # other versions break lines differently
LIST = "tests/tidy/unformatted.txt"
LISTED_MAX = 1655


def sources(root):
    """From the folders and not from git, since a tarball has no history."""
    for folder, below, names in os.walk(root):
        below[:] = [d for d in below if not d.startswith(".") and (folder, d) != (root, "build")
                    and not os.path.exists(os.path.join(folder, d, "CMakeCache.txt"))]
        yield from (os.path.relpath(os.path.join(folder, n), root) for n in names if n.endswith((".c", ".h")))


def list_errors(listed, files):
    errors = [f"{LIST}: there is no {path}: write its new path there, or delete the line"
              for path in sorted(listed - files)]
    if len(listed) > LISTED_MAX:
        errors.append(f"{LIST}: it has grown beyond {LISTED_MAX} files: take new ones out, and run make format")
    return errors


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     usage=argparse.SUPPRESS)
    parser.add_argument("root")
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    if not shutil.which(PROGRAM):
        sys.exit(f"{PROGRAM} is not installed: run make deps")
    os.chdir(args.root)
    with open(LIST) as f:
        listed = {line.strip() for line in f if line.strip() and line[0] != "#"}
    files = set(sources("."))
    # Before anything is written: an older file that was moved must not be taken for a new one.
    if errors := list_errors(listed, files):
        sys.exit("\n".join(errors))
    differing = 0
    for path in sorted(files - listed):
        wanted = subprocess.run([PROGRAM, "--style=file:.clang-format", path], stdout=subprocess.PIPE,
                                check=True).stdout
        with open(path, "rb") as f:
            if f.read() == wanted:
                continue
        differing += 1
        if args.write:
            with open(path, "wb") as f:
                f.write(wanted)
        print(f"{path}: formatted" if args.write else f"{path}: is not formatted: run make format")
    print(f"{len(files - listed)} files checked, {len(listed)} older ones left alone")
    return 1 if differing and not args.write else 0


if __name__ == "__main__":
    sys.exit(main())
