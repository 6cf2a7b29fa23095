"""What the tests of local durability do to a group and its home, and how they judge a loss (P14)."""

import contextlib
import json
import os
import re
import signal
from collections import namedtuple

from lab import folders
from cluster import Failure, run, wait_for
from drill import faults, net, topology
from drill.guard import expect
from drill.servers import NetCluster

Commit = namedtuple("Commit", "begin end")      # as its client saw it


class Group:
    """A directory with the setting. Commands are given in `site`."""

    def __init__(self, cluster, path, lag, takeover="manual"):
        self.cluster, self.path, self.lag, self.site = cluster, path, lag, cluster.sites[0]
        self.command("durability", "set", path, "local", "--lag", f"{lag}s", "--takeover", takeover, "--yes")

    def command(self, *words, well=(0,)):
        argv = self.cluster.distcloud_argv("--timeout", "60s", *words)
        return run(self.cluster.network.command(self.site, argv) if isinstance(self.cluster, NetCluster) else argv, well,
                   timeout=300)

    def show(self):
        return json.loads(self.command("--json", "durability", "show", self.path, well=(0, 1)))["groups"][0]

    def logs(self, state, home):
        """The paths of the files whose logs are so."""
        return [f["path"] for f in self.show()["files"] if (f["state"], f["home"]) == (state, home)]

    def wait_logs(self, home, part="", count=1):
        wait_for(f"{home} to confirm the flushes of {self.path}/{part}",
                 lambda: sum(part in path for path in self.logs("in-use", home)) >= count, 120, 0.2)

    def last_takeover(self):
        return self.show().get("last_takeover")

    def wait_stuck(self):
        wait_for(f"all logs of {self.path} to wait", lambda: {f["state"] for f in self.show()["files"]} == {"waits"}, 120, 0.2)

    def take_over(self):
        before = self.last_takeover()
        self.wait_stuck()
        self.command("durability", "takeover", self.path, "--yes")
        expect(f"the takeover of {self.path} is recorded", self.last_takeover() not in (None, before))

    def judge(self, confirmed, last):
        """confirmed: {number: Commit}, of which those up to `last` are left. (how many are lost, the seconds that they span)"""
        lost = [commit for n, commit in sorted(confirmed.items()) if n > last]
        if not lost:
            return 0, 0.0
        if lost[-1].begin - lost[0].end > self.lag:     # a client may hear of a commit late, but never before it began
            raise Failure(f"{len(lost)} lost commits span {lost[-1].end - lost[0].end:.3f} s, and the lag is {self.lag} s")
        return len(lost), lost[-1].end - lost[0].end


def kill(servers):
    """All at one moment: an access server that outlives its core server would end the log in good order."""
    for server in sorted(servers, key=lambda s: s.kind != "access"):
        server.signal(signal.SIGKILL)
    for server in servers:
        server.wait_gone()


def start(servers):
    for server in servers:
        if server.kind == "access":
            server.prepare_mount()
        server.start()


@contextlib.contextmanager
def distant(bindir, root, make=NetCluster):
    """Three sites 30 ms apart, with one machine each."""
    path = os.path.join(root, "three.conf")
    with open(os.path.join(folders.TOPOLOGIES, "triangle-30ms.conf")) as shipped, open(path, "w") as small:
        small.write(re.sub(r"(?m)^(core|hint) = \d+", r"\1 = 1", shipped.read()))
    with net.Network(topology.load(path), os.path.join(root, "net"), bindir) as network:
        network.wait_converged(120)
        cluster = make(network, {"hint": {"recover_after": "1s"}, "core": {"capacity": "1GiB", "journal": "16MiB"}})
        try:
            cluster.start(120)
            cluster.wait_healthy()
            yield cluster
            if cluster.crashed():
                raise Failure("ended by themselves: " + "\n".join(cluster.crashed()))
        finally:
            cluster.remove()


def break_links(cluster, site, words):
    """A fault of the drills, with {} for all links of the site. The ledger's clear() undoes it."""
    t = cluster.network.topology
    faults.parse(words.format(",".join(link.name for link in t.links_of(t.sites[site].router))), t).apply(cluster.network)
