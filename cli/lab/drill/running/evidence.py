"""What is known when a worker hangs: is it the datastore that has not answered, or the program itself? It is said at
once: a run elsewhere may leave nothing but what it printed."""

import json
import subprocess

from cluster import Failure


def mounts(cluster):
    """A line for each access server: what programs wait for there."""
    for server in cluster.of("access"):
        try:
            shown = json.loads(cluster.distcloud("--json", "server", "show", str(server.id)))
            yield f"{server}: {shown['mount']['in_flight']} requests of its mount wait for an answer"
        except (Failure, KeyError, TypeError, ValueError, subprocess.SubprocessError) as e:
            yield f"{server}: {e}"


def why(cluster, path):
    try:
        return cluster.distcloud("why", cluster.full_name(path), well=(0, 1, 2)).strip().splitlines()
    except (Failure, subprocess.SubprocessError) as e:
        return [str(e)]


def incidents(cluster, seconds):
    """The sentences of those that went on in the last seconds."""
    try:
        return [i["text"] for i in json.loads(cluster.distcloud("--json", "incidents", "--since", f"{int(seconds) + 1}s"))]
    except (Failure, ValueError, subprocess.SubprocessError):
        return []


def of(cluster, path):
    """Lines about what stands in the way of who uses the file."""
    return [*mounts(cluster), *why(cluster, path)]
