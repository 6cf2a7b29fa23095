#!/usr/bin/env python3
"""Debian's own compiler accepts the sources of the programs. It builds the packages for other releases and architectures.

usage: debian_compiler.py ROOT COMPILE_COMMANDS
"""

import json
import os
import shlex
import subprocess
import sys

FOLDERS = {"access-server", "cli", "common", "core-server", "hint-server"}
COMPILER = ["/usr/bin/gcc", "-std=gnu2x", "-fsyntax-only", "-Werror=implicit-function-declaration", "-Werror=implicit-int"]


def preprocessor_options(command):
    words = shlex.split(command)
    return tuple(word for before, word in zip(["", *words], words) if word.startswith(("-D", "-I", "-isystem")) or before == "-isystem")


def main(root, commands):
    with open(commands) as f:
        sources = {entry["file"]: preprocessor_options(entry["command"]) for entry in json.load(f)
                   if os.path.relpath(entry["file"], root).split("/")[0] in FOLDERS and "/tests/" not in entry["output"].removeprefix(root)}
    refused = [path for path, options in sources.items() if subprocess.run([*COMPILER, *options, path]).returncode]
    print(f"{COMPILER[0]} refuses {len(refused)} of {len(sources)} files", *refused, sep="\n")
    return 1 if refused or not sources else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
