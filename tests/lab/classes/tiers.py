"""A cluster in which each site's core servers of even number have the class bulk, and how tests see where data lies."""

import json
import os
import subprocess

from lab.monitoring.watching import expect
from cluster import Failure, Server, wait_for

MIB = 1 << 20


def says(cluster, command, *words, well=0):
    said = cluster.distcloud(*command.split(), well=(well,))
    expect(all(word in said for word in words), f"distcloud {command} should say {words}:\n{said}")
    return said


def ask(cluster, command):
    return json.loads(cluster.distcloud("--json", *command.split(), well=(0, 1)))


def fast(cluster, site=None):
    return [core for core in cluster.of("core", site) if core.number % 2]


def bulk(cluster, site=None):
    return [core for core in cluster.of("core", site) if not core.number % 2]


def set_class(cluster, name, cores):
    return says(cluster, f"disk set --yes --class {name} " + " ".join(str(core.id) for core in cores))


def classes(cluster):
    return {server["id"]: server.get("class", "default") for server in cluster.status()["servers"] if server["kind"] == "core"}


def start(cluster, bulk_size=None, fast_size=None):
    """With the projects archive, of the class bulk, and geo, of the default class."""
    for cores, size in (bulk(cluster), bulk_size), (fast(cluster), fast_size):
        for core in cores if size else ():
            core.options["capacity"] = size
    cluster.start()
    cluster.wait_healthy()
    set_class(cluster, "bulk", bulk(cluster))
    says(cluster, "project create archive --class bulk")
    says(cluster, "project create geo")


def plan_core(cluster, site, number):
    """Before the start."""
    cluster.servers.append(Server(cluster, site, "core", number))
    return cluster.servers[-1]


def holders(cluster, path):
    """The core servers that have blocks of the file, by their own word."""
    return {part["server"] for part in ask(cluster, f"file show {path}")["blocks"] if part.get("blocks")}


def wait_on(cluster, path, cores):
    wanted = {core.id for core in cores}
    try:
        wait_for(f"{path} to be on {wanted}", lambda: holders(cluster, path) == wanted, 90, 0.3)
    except Failure as e:
        raise Failure(f"{e}\n{cluster.distcloud('file', 'show', path, well=(0, 1))}") from None


def wait_changed(cluster, project):
    wait_for(f"the files of {project} to have moved", lambda: "former_class" not in ask(cluster, f"project show {project}"), 120, 0.3)


def checks(cluster, code):
    return [check for check in cluster.status()["checks"] if check["code"] == code]


def wait_check(cluster, code, *words):
    return wait_for(f"{code} with {words}",
                    lambda: next((c for c in checks(cluster, code) if all(word in str(c) for word in words)), None), 90, 0.3)


def df(cluster, path):
    """The available bytes."""
    found = os.statvfs(cluster.mount(cluster.sites[0]) + path)
    return found.f_bavail * found.f_frsize


def store(cluster, path, mib):
    data = os.urandom(mib * MIB)
    with open(cluster.mount(cluster.sites[0]) + path, "wb") as f:
        f.write(data)
        os.fsync(f.fileno())
    return data


def read_direct(path):
    return subprocess.run(["dd", f"if={path}", "iflag=direct", "bs=1M", "status=none"], stdout=subprocess.PIPE, check=True).stdout


def compare(cluster, path, data, sites=None):
    """Each site reads its own replica, past the kernel's cache."""
    for site in sites or cluster.sites:
        expect(read_direct(cluster.mount(site) + path) == data, f"{path} has other bytes in {site}")
