"""Terminals in a clone whose programs are built and whose packages are installed. There `make demo` and `make demo-stop`
run only the last line of their recipes."""

import contextlib
import os
import pty
import re
import select
import shutil
import signal
import subprocess
import time

from lab import folders
from cluster import Failure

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


def make_clone(cluster, more_links):
    """A directory that looks like a built clone."""
    clone = os.path.join(cluster.root, "clone")
    links = {"tests": f"{folders.SOURCE}/tests", "Makefile": f"{folders.SOURCE}/Makefile",
             "build/release/bin": os.path.abspath(cluster.bindir), **more_links}
    for name, target in links.items():
        os.makedirs(os.path.dirname(f"{clone}/{name}"), exist_ok=True)
        os.symlink(target, f"{clone}/{name}")
    with open(f"{clone}/shellrc", "w") as f:
        f.write(SHELL)
    return clone


@contextlib.contextmanager
def in_a_clone(cluster, names, more_links=None):
    """A terminal for each name. The demo is stopped afterwards."""
    clone = make_clone(cluster, more_links or {})
    terminals = {name: Terminal(clone) for name in names}
    try:
        yield terminals
    finally:
        for terminal in terminals.values():
            terminal.close()
        subprocess.run(["tests/lab/demo", "stop", "build/release/bin", "build/demo"], cwd=clone, timeout=SECONDS)
    shutil.rmtree(clone)
