"""The loss of all hint servers with their disks. Its undo is what how-to/restore.md tells an administrator to do.

("votes",): "well", "lost". What the restore said, and its report, stay in the run's directory as restore.txt."""

import os
import shutil
import subprocess
from collections.abc import Callable
from typing import Any, NamedTuple

from cluster import Cluster, Failure, Server

from . import faults
from .ledger import Kind, register

COMMAND_SECONDS = 1800


class Line(NamedTuple):
    """Of a restore's report."""
    findings: list[str]
    ino: int
    size: int
    path: str
    was: str


def argv_at(server: Server, *words: str) -> list[str]:
    return [os.path.join(server.cluster.bindir, "distcloud"), "--config", server.config, *words]


def at(server: Server, *words: str, well: tuple[int, ...] = (0,)) -> str:
    """Runs distcloud on the server's machine, with its configuration."""
    process = server.popen(argv_at(server, *words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                           stderr=subprocess.STDOUT, text=True)
    try:
        said = process.communicate(timeout=COMMAND_SECONDS)[0]
    finally:
        process.kill()
    if process.returncode not in well:
        raise Failure(f"{server}: distcloud {' '.join(words)} ended with {process.returncode}:\n{said}")
    return said


def destroy(hints: list[Server]) -> None:
    for s in hints:
        s.kill()
    for s in hints:
        shutil.rmtree(s.directory)
        os.makedirs(s.directory)


def report_of(hint: Server) -> str:
    folder = os.path.join(hint.directory, "restores")
    with open(os.path.join(folder, max(os.listdir(folder), key=int), "report.txt")) as f:
        return f.read()


def lines_of(report: str) -> list[Line]:
    rows = (line.split("\t") for line in report.splitlines() if not line.startswith("#"))
    return [Line(words.split(","), int(ino), int(size), path, was) for words, ino, size, _, path, was in rows]


def rejoin(server: Server, *token: str) -> None:
    server.kill()
    at(server, "--timeout", "60s", "catalog", "rejoin", *token, well=(0, 1))
    if server.kind == "access":
        server.prepare_mount()
    server.start()


def add_votes(first: Server, others: list[Server]) -> None:
    if others:
        at(first, "--timeout", "120s", "vote", "add", *(str(s.id) for s in others))


def move_back(mount: str, lines: list[Line]) -> None:
    for line in lines:
        if "found" in line.findings and line.was.startswith("/") and not os.path.lexists(mount + line.was):
            os.renames(mount + line.path, mount + line.was)


def restore(cluster: Cluster) -> str:
    first, *others = cluster.of("hint")
    said = at(first, "catalog", "restore", "--confirm", cluster.of("core")[0].directory)
    first.start()
    for s in others + cluster.of("access"):
        rejoin(s)
    add_votes(first, others)
    cluster.wait_mounted()
    report = report_of(first)
    move_back(cluster.mount(cluster.sites[0]), lines_of(report))
    at(first, "catalog", "finish")
    return f"{said}\n{report}\n"


def enforce(network: Any, cluster: Cluster | None, _key: tuple[str], _old: str, new: str) -> None:
    if cluster is None:
        raise Failure("no servers run in this network")
    if new == "lost":
        destroy(cluster.of("hint"))
        return
    said = restore(cluster)
    with open(os.path.join(network.rundir, "restore.txt"), "w") as f:
        f.write(said)


def parse(words: list[str]) -> Callable[[Any], list[tuple[tuple[str], str]]]:
    if words != ["lost"]:
        raise ValueError
    return lambda _topology: [(("votes",), "lost")]


register("votes", Kind(lambda _n, _k: "well", enforce))
faults.register("votes", """
votes lost  all hint servers, with their disks; the undo restores the catalog from a core server's backup
""", parse)
