"""What the tests of core servers with a data directory share."""

import os

from lab.faults.rescuing import state_of
from cluster import Failure, run, wait_for


def new_disk(cluster, name, mib):
    path = f"{cluster.root}-disks/{name}"
    os.makedirs(path, exist_ok=True)
    run(["mount", "-t", "tmpfs", "-o", f"size={mib}M", name, path])
    return path


def expect_names(directory, present, absent):
    names = set(os.listdir(directory))
    if not names >= set(present) or names & set(absent):
        raise Failure(f"{directory} has {sorted(names)}: it should have {present}, and none of {absent}")


def refused(server, config, watched, *sentences, option=()):
    before = state_of(watched)
    said = run([server.program(), "--config", config, *option], well=(1,), timeout=60)
    if not all(s in said for s in sentences):
        raise Failure(f"{server} says {said!r}, without {sentences}")
    if state_of(watched) != before:
        raise Failure(f"{server} has changed something in {watched} before it said {said!r}")


def with_places(server, directory, data):
    """Its configuration with other directories; None leaves the key out."""
    path = server.base + "-other.conf"
    with open(server.config) as f:
        lines = [line for line in f if not line.startswith(("directory = ", "data_directory = "))]
    with open(path, "w") as f:
        f.writelines([*lines, f"directory = {directory}\n", f"data_directory = {data}\n" if data else ""])
    return path


def wait_problem(cluster, core, code, text):
    def found():
        return [p for p in cluster.status()["checks"] if (p["code"], p.get("server")) == (code, core.id) and text in p["text"]]
    wait_for(f"status to say {code} of {core}, with {text!r}", found, 60, 0.2)
