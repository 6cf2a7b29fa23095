#!/usr/bin/env python3
"""The recipes of docs/how-to/cluster-manager.md, taken from the installed page, on fresh machines with the package and Debian's
corosync, keepalived and Pacemaker. The link between two rooms is cut, and quorum, guest and address must go to the room
that distcloud keeps. Left to themselves, all three programs would choose the other one.

usage: rooms_recipes.py BINDIR DIRECTORY        exit status 77: no debootstrap
"""

import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.bootstrapped import SKIPPED
from lab.install.cluster_managers import Rooms

if __name__ == "__main__":
    if not shutil.which("debootstrap", path=os.environ["PATH"] + ":/usr/sbin"):
        print("not installed: debootstrap")
        sys.exit(SKIPPED)
    rooms = Rooms()
    sys.exit(world.main(rooms.test, rooms.prepare))
