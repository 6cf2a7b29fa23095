"""Waits for the resync of stale replicas, for tests that depend on the content of one particular replica."""

import json

from cluster import wait_for


def wait_repaired(cluster):
    """Asks the access servers too, since status learns of a held file's stale blocks up to a second late."""
    def stale_blocks(server):
        return json.loads(cluster.distcloud("--json", "server", "show", str(server.id)))["volume"]["stale_blocks"]

    wait_for("stale replicas to be repaired",
             lambda: not any(map(stale_blocks, cluster.of("access"))) and not cluster.status()["files"]["stale"], 120, 0.2)
