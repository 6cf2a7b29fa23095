"""Three sites whose distances a test chooses by where the catalog's leader is. Equal distances hide every race in which a
host near the leader overtakes what a far one has begun."""

import contextlib
import json
import os
from typing import NamedTuple

from lab import folders
from cluster import Failure, run, wait_for
from drill import net, topology
from drill.servers import NetCluster

LEADER, NEAR, FAR = range(3)


class Distances(NamedTuple):
    """Round trips in ms, and the share of the packets that each link loses in each direction."""
    leader_near: float
    leader_far: float
    near_far: float
    loss: float = 0

    def __str__(self):
        return f"{self.leader_near}, {self.leader_far} and {self.near_far} ms" + f", {self.loss:.0%} loss" * bool(self.loss)


CLOSE = Distances(2, 2, 2)


class Sites(NetCluster):
    def leader_site(self):
        def asked():
            status = json.loads(run(self.distcloud_in(self.sites[0], "--json", "status"), (0, 1, 2)))
            return next((server.site for server in self.of("hint") if server.id == status.get("leader")), None)
        return wait_for("a leader of the catalog", asked, 60)

    def by_role(self):
        """The sites, in the order LEADER, NEAR, FAR."""
        leader = self.leader_site()
        return sorted(self.sites, key=lambda site: site != leader)

    def spread(self, sites, distances):
        """sites: from by_role()."""
        t = self.network.topology
        for ends, rtt in zip(((LEADER, NEAR), (LEADER, FAR), (NEAR, FAR)), distances):
            link = t.link_between(*(t.sites[sites[end]].router for end in ends))
            for direction in (0, 1):
                self.network.wan.set(link.name, direction, delay=rtt / 2e3, loss=distances.loss)


@contextlib.contextmanager
def sites(bindir, root, access=None, prepare=None):
    """They begin CLOSE, with one machine each. Leadership does not follow the load. access: options of the access servers.
    prepare(cluster) is called before the servers start."""
    t = topology.load(os.path.join(folders.TOPOLOGIES, "triangle.conf"))
    t.bfd = ()      # lost packets and a busy machine are not to change the routes
    for site in t.sites.values():
        site.servers.update(hint=1, core=1)
    with net.Network(t, os.path.join(root, "net"), bindir) as network:
        cluster = Sites(network, {"hint": {"follow": "never"}, "access": access or {}})
        cluster.spread(cluster.sites, CLOSE)
        if prepare:
            prepare(cluster)
        network.wait_converged(120)
        try:
            cluster.start(120)
            cluster.wait_healthy()
            yield cluster
            if cluster.crashed():
                raise Failure("ended by themselves: " + "\n".join(cluster.crashed()))
        finally:
            cluster.remove()
