#!/usr/bin/env python3
"""Three containers with systemd and the package reboot by restart-a-server.md and uninstall by shrink.md. In between all are
switched off with unsynced data, and disk replace ends a core server that hangs on its disk. Core servers offer the local hop
from their sandbox.

usage: [PACKAGE=FILE] with_systemd.py BINDIR DIRECTORY      exit status 77: no systemd-nspawn or no debootstrap

Without PACKAGE it builds the package.
"""

import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.bootstrapped import SKIPPED
from lab.install.containers import Systems

if __name__ == "__main__":
    missing = [name for name in ("systemd-nspawn", "debootstrap") if not shutil.which(name)]
    if missing:
        print(f"not installed: {', '.join(missing)}")
        sys.exit(SKIPPED)
    systems = Systems()
    sys.exit(world.main(systems.test, systems.prepare))
