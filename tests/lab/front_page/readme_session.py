#!/usr/bin/env python3
"""Types the session of README.md into a terminal after `make demo`, and compares what it says with what is shown (pages.py).

usage: readme_session.py BINDIR DIRECTORY
"""

import os
import re
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.install.cities import expect
from lab.install.pages import shows
from lab.front_page.terminals import in_a_clone
from cluster import Cluster, main_guard, wait_for


def test(cluster):
    with open(f"{folders.SOURCE}/README.md") as f:
        session = re.search(r"^```console\n(.*?)^```", f.read(), re.M | re.S)[1]
    steps = re.findall(r"^\$ (.*\n)((?:[^$].*\n)*)", session, re.M)
    expect(any(shown for _, shown in steps), "the README shows no output")
    with in_a_clone(cluster, ["only"]) as terminals:
        terminal = terminals["only"]
        terminal.type("make demo\n")
        for command, shown in steps:
            if command.endswith(" status\n"):    # a busy machine may lack a leader for a moment
                wait_for(f"status to say:\n{shown}", lambda: shows(shown, terminal.type(command)), 60, 1)
            else:
                expect(shows(shown, terminal.type(command)), f"{command}does not say:\n{shown}")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], sites=0)))
