#!/usr/bin/env python3
"""Types docs/tutorial/first-guest.md into two terminals, and compares what they say with what it shows (pages.py).

The packages are installed already, so the line for apt is only checked.

usage: first_guest.py BINDIR DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.cities import expect
from lab.install.pages import Page, shows
from lab.front_page.terminals import in_a_clone
from lab.vm.writing_guest import kernel
from cluster import Cluster, Failure, main_guard, run, wait_for


def follow(page, terminals):
    def do(*steps):
        for step in steps:
            said = [""]

            def as_shown(step=step):
                said[0] = terminals[step.place].type(step.commands)
                return shows(step.shown, said[0])
            try:    # only status is repeated
                expect(wait_for("it", as_shown, 90, 1) if step.commands == "distcloud status\n" else as_shown(), "")
            except Failure as e:
                raise page.differs(step, f"{said[0]}{e}") from None

    do(*page.take("1."))
    install, *make = page.take("2.")
    packages = [word for word in install.commands.partition(" install ")[2].split() if not word.startswith("-")]
    run(["dpkg-query", "--status", *packages])
    do(*make, *page.take("3."))

    incoming, migrate, leave, arrived = page.take("4.")
    terminals[incoming.place].press(incoming.commands)
    wait_for("the second QEMU to listen", lambda: "build/guest/socket" in run(["ss", "-lx"]), 60, 0.2)
    terminals[migrate.place].press("\x01c")
    terminals[migrate.place].until_prompt()
    do(migrate, leave)
    terminals[arrived.place].type("\n")
    do(arrived, *page.take("5."), *page.take("6."), *page.take("7."))
    page.check_all_taken()


def test(cluster):
    with in_a_clone(cluster, ("first", "second"), {"build/guest/kernel": kernel(cluster)}) as terminals:
        follow(Page("tutorial/first-guest"), terminals)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], sites=0), prepare=kernel))
