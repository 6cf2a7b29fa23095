#!/usr/bin/env python3
"""Follows docs/how-to/set-up-by-hand.md to the letter: three machines on which distcloud is installed become a cluster by the files and
commands that the page shows.

usage: setup.py BINDIR DIRECTORY [SUITE]

The machines are like this one, and have what `make install` brings: the files of the package. With SUITE, such as
bookworm, they are fresh ones of that release, and `make package` and apt bring the package itself; then it is upgraded
and removed on one of them.
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.setup_page import Follower, follow

if __name__ == "__main__":
    sys.exit(follow(Follower(f"{os.path.abspath(sys.argv[2])}.machines", sys.argv[3] if len(sys.argv) > 3 else None)))
