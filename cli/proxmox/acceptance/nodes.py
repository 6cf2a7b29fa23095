"""Nodes of Proxmox VE, each behind a command prefix: their programs, their HTTP API and its tasks.

ssh joins its arguments for a shell, and nsenter does not. So the prefix only ever starts `sh`, which reads the
command from its input. That also keeps the API's token out of all lists of processes."""

import contextlib
import json
import os
import shlex
import signal
import subprocess
import time
import urllib.parse
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T")
Word = str | int

PATIENCE = 600   # seconds for a command or task
PROLOGUE = "export PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C\n"


class Failure(Exception):
    """Its text goes into the report."""


class Skipped(Exception):
    """A documented limit, or something that the test was not given."""


def expect(holds: object, otherwise: str) -> None:
    if not holds:
        raise Failure(otherwise)


def wait_for(what: str, look: Callable[[], T | None], seconds: float = 120, pause: float = 1) -> T:
    """Until `look` returns something true, and does not fail."""
    end, last = time.monotonic() + seconds, ""
    while time.monotonic() < end:
        try:
            if found := look():
                return found
        except Failure as e:
            last = f"; the last error: {e}"
        time.sleep(pause)
    raise Failure(f"waited {seconds} s in vain for {what}{last}")


def despite_cleanup(action: Callable[[], T]) -> T:
    """After a guest's process has ended, Proxmox VE's own cleanup holds the guest's lock for up to 30 s, also if
    the guest runs again. A command waits 10 s for it, and has done nothing then."""
    for _ in range(5):
        try:
            return action()
        except Failure as e:
            if "can't lock file '/var/lock/qemu-server/" not in str(e):
                raise
    return action()


class Node:
    def __init__(self, prefix: list[str]) -> None:
        self.prefix = prefix
        self.name = "a node"
        self.token = ""

    def start(self, script: str) -> subprocess.Popen[str]:
        """In a session of its own, so that Ctrl-C ends no task half-way."""
        try:
            process = subprocess.Popen([*self.prefix, "sh"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                       stderr=subprocess.PIPE, text=True, errors="replace", start_new_session=True)
        except OSError as e:
            raise Failure(f"cannot run {self.prefix[0]}: {e.strerror}") from None
        assert process.stdin
        with contextlib.suppress(BrokenPipeError), process.stdin as feed:
            feed.write(f"{PROLOGUE}{{\n{script}\n}} </dev/null\n")
        process.stdin = None
        return process

    def shell(self, script: str, shown: str = "", seconds: float = PATIENCE) -> str:
        process = self.start(script)
        try:
            out, errors = process.communicate(timeout=seconds)
        except subprocess.TimeoutExpired:
            end(process)
            raise Failure(f"{self.name}: `{shown or script}` has not ended after {seconds} s") from None
        except KeyboardInterrupt:
            with contextlib.suppress(subprocess.TimeoutExpired):   # what it makes must exist before it is removed
                process.communicate(timeout=seconds)
            raise
        if process.returncode:
            said = " | ".join((out + errors).strip().splitlines()[-8:])
            raise Failure(f"{self.name}: `{shown or script}` ended with {process.returncode}: {said}")
        return out

    def run(self, *words: Word) -> str:
        return despite_cleanup(lambda: self.shell(shlex.join(map(str, words))))

    def has(self, path: str) -> bool:
        return bool(self.shell(f"[ ! -e {shlex.quote(path)} ] || echo yes"))

    def write(self, path: str, text: str) -> None:
        self.shell(f"printf %s {shlex.quote(text)} >{shlex.quote(path)}", f"write {path}")

    def get(self, path: str, *options: Word) -> Any:
        """Asks the API without a token."""
        return json.loads(self.run("pvesh", "get", path, *options, "--output-format", "json"))

    def distcloud(self, *words: Word) -> Any:
        return json.loads(self.run("distcloud", "--json", *words))

    def request(self, method: str, path: str, **parameters: Word) -> Any:
        query = urllib.parse.urlencode(parameters)
        options = [f"request = {method}", f'header = "Authorization: PVEAPIToken={self.token}"']
        url = f"https://localhost:8006/api2/json{path}"
        if method in ("POST", "PUT"):
            options += [f'url = "{url}"', f'data = "{query}"']
        else:
            options += [f'url = "{url}?{query}"']
        # The node's certificate need not be for localhost.
        curl = "curl --silent --show-error --include --insecure --noproxy '*' --config -"
        answer = self.shell("\n".join([f"{curl} <<'END'", *options, "END"]), f"{method} {path}")
        head, _, body = answer.partition("\n\n")
        status = head.partition("\n")[0].partition(" ")[2]
        expect(status.startswith("200"), f"{self.name}: {method} {path} {parameters}: {status} {body}")
        return json.loads(body)["data"]

    def task(self, method: str, path: str, **parameters: Word) -> list[str]:
        """Runs a task of this node to its end, and returns its log."""
        def run() -> list[str]:
            upid = self.request(method, f"/nodes/{self.name}{path}", **parameters)
            task = f"/nodes/{self.name}/tasks/{urllib.parse.quote(upid)}"
            result: str = wait_for(upid, lambda: self.request("GET", f"{task}/status").get("exitstatus"), PATIENCE, 0.5)
            log = [line["t"] for line in self.request("GET", f"{task}/log", limit=5000)]
            expect(result == "OK" or result.startswith("WARNINGS"),
                   f"{self.name}: {method} {path} {parameters}: {' | '.join(log[-8:])}")
            return log
        return despite_cleanup(run)


def end(process: subprocess.Popen[str]) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class Cluster:
    """The nodes of one Proxmox cluster that the test may use."""

    def __init__(self, prefixes: list[list[str]]) -> None:
        self.nodes = [Node(prefix) for prefix in prefixes]
        self.first = self.nodes[0]
        for node in self.nodes:
            node.name = node.shell('basename "$(readlink -e /etc/pve/local)"', "find /etc/pve/local", 60).strip()
            expect(node.name, f"a prefix that begins with {node.prefix[0]} leads to no root on a node of Proxmox VE")
        expect(len({node.name for node in self.nodes}) == len(self.nodes), "two prefixes lead to the same node")
        self.members = sorted(node["node"] for node in self.first.get("/nodes"))
        for node in self.nodes:
            expect(node.name in self.members, f"{node.name} is not in the cluster of {self.first.name}")

    def node(self, name: str) -> Node:
        for node in self.nodes:
            if node.name == name:
                return node
        raise Failure(f"the test has no prefix for the node {name}")
