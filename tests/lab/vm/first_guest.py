#!/usr/bin/env python3
"""Types docs/tutorial/first-guest.md into two terminals, and compares what they say with what it shows (pages.py).

The programs are built and the packages installed already. So `make demo` and `make demo-stop` run only the last line of
their recipes, and the line for apt is only checked.

usage: first_guest.py BINDIR DIRECTORY
"""

import os
import pty
import re
import select
import shutil
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.install.cities import expect
from lab.install.pages import Page, shows
from lab.vm.writing_guest import kernel
from cluster import Cluster, Failure, main_guard, run, wait_for

SHELL_PROMPT = "shell$ "
PROMPTS = (SHELL_PROMPT, "guest# ", "(qemu) ")
CONTROL = re.compile(r"\x1b(\[[\d;?]*[A-Za-z]|c)|\r")
SECONDS = 300
SHELL = f"PS1='{SHELL_PROMPT}' PS2=" + r"""
sudo() { "$@"; }
make() { $(sed -n "/^$1:/,/^$/p" Makefile | sed -n 's|^\t@$(SUDO) ||; s|$(BUILD)/|build/release/|p'); }
"""


class Terminal:
    def __init__(self, clone):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.chdir(clone)
            os.execvpe("bash", ["bash", "--noediting", "--rcfile", "shellrc"], {"PATH": os.environ["PATH"], "TERM": "dumb"})
        self.until_prompt()

    def press(self, keys):
        os.write(self.fd, keys.encode())

    def until_prompt(self):
        """What comes before it."""
        raw, end = b"", time.monotonic() + SECONDS
        while True:
            said = CONTROL.sub("", raw.decode(errors="replace"))
            for prompt in PROMPTS:
                if said.endswith(prompt):
                    return said.removesuffix(prompt)
            if not select.select([self.fd], [], [], max(0, end - time.monotonic()))[0]:
                raise Failure(f"no prompt has come after:\n{said}")
            raw += os.read(self.fd, 1 << 16)

    def type(self, commands):
        """What they say, without their echo."""
        said = ""
        for command in commands.replace("\\\n", "").splitlines():
            self.press(f"{command}\n")
            said += self.until_prompt().partition("\n")[2]
        print(f"{commands}{said}", flush=True)
        return said

    def close(self):
        os.kill(self.pid, signal.SIGHUP)
        os.close(self.fd)
        os.waitpid(self.pid, 0)


def make_clone(cluster):
    """A directory that looks like a built clone, with the guest's kernel downloaded."""
    clone = os.path.join(cluster.root, "clone")
    links = {"tests": f"{folders.SOURCE}/tests", "Makefile": f"{folders.SOURCE}/Makefile",
             "build/release/bin": os.path.abspath(cluster.bindir), "build/guest/kernel": kernel(cluster)}
    for name, target in links.items():
        os.makedirs(os.path.dirname(f"{clone}/{name}"), exist_ok=True)
        os.symlink(target, f"{clone}/{name}")
    with open(f"{clone}/shellrc", "w") as f:
        f.write(SHELL)
    return clone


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
    page, clone = Page("tutorial/first-guest"), make_clone(cluster)
    terminals = {name: Terminal(clone) for name in ("first", "second")}
    try:
        follow(page, terminals)
    finally:
        for terminal in terminals.values():
            terminal.close()
        subprocess.run(["tests/lab/demo", "stop", "build/release/bin", "build/demo"], cwd=clone, timeout=SECONDS)
    shutil.rmtree(clone)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], sites=0), prepare=kernel))
