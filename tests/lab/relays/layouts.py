"""Sites behind emulated links of three layouts, and the bytes that cross these links."""

import contextlib
import os
import shutil
import time
from collections.abc import Iterator
from typing import NamedTuple

from cluster import Failure
from drill import net, topology
from drill.servers import NetCluster

HERE, NEAR, FAR = SITES = ("hiroshima", "kanazawa", "nara")     # the writer is in the first
HUB = "hub"


class Layout(NamedTuple):
    cores: tuple[int, int, int]     # in each site
    hub: bool                       # each site has one uplink, and not a link to each other site
    rtt_ms: float
    mbit: float


def topology_text(layout: Layout) -> str:
    lines = ["[network]", "hold = 90s", "bfd = off",     # routes outlast a busy machine, and a link that is cut
             "[hosts]", "congestion = bbr", "buffers = 16MiB", "slow_start_after_idle = no"]
    for number, (site, cores) in enumerate(zip(SITES, layout.cores), 1):
        lines += [f"[router gw-{site}]", f"as = {65000 + number}", f"[site {site}]", f"prefix = 10.{number}.0.0/24",
                  f"router = gw-{site}", f"core = {cores}", "hint = 1", f"access = {min(cores, 1)}"]
    if layout.hub:
        lines += [f"[router {HUB}]", "as = 65000"]
    for site, following in zip(SITES, SITES[1:] + SITES[:1]):
        lines += [f"[link gw-{site} {HUB if layout.hub else 'gw-' + following}]", f"rate = {layout.mbit:g}Mbit",
                  f"delay = {layout.rtt_ms / (4 if layout.hub else 2):g}ms", "queue = 50ms"]
    return "\n".join(lines) + "\n"


def write_topology(layout: Layout, directory: str) -> topology.Topology:
    os.makedirs(directory, exist_ok=True)
    with open(f"{directory}/sites.conf", "w") as f:
        f.write(topology_text(layout))
    return topology.load(f.name)


@contextlib.contextmanager
def sites(layout: Layout, directory: str, bindir: str, capacity: str = "16GiB") -> Iterator[NetCluster]:
    """The servers are not started yet. Each core server is a machine of its own."""
    with net.Network(write_topology(layout, directory), f"{directory}/net", bindir) as network:
        network.wait_converged(120)
        cluster = NetCluster(network, {"core": {"journal": "64MiB", "capacity": capacity}})
        for core in cluster.of("core"):
            core.options["machine"] = f"{core.site}{core.number}"
        try:
            yield cluster
            if cluster.crashed():
                raise Failure("ended by themselves: " + "\n".join(cluster.crashed()))
        finally:
            cluster.remove()
        shutil.rmtree(cluster.root, ignore_errors=True)


def start(cluster: NetCluster) -> None:
    """With TLS, and with four copies in two rooms."""
    cluster.start(120)
    cluster.demand_tls()
    if [len(cluster.of("core", site)) for site in SITES] == [2, 2, 0]:
        cluster.distcloud("policy", "set", "--copies", "4")
    cluster.wait_healthy()


def sent_by(cluster: NetCluster, site: str) -> int:
    """Bytes that have left the site so far, with their headers."""
    counts, t = cluster.network.wan.show(), cluster.network.topology
    router = t.sites[site].router
    return sum(counts[link.name][link.ends.index(router)]["bytes"] for link in t.links_of(router))


def received_by(cluster: NetCluster, site: str) -> int:
    counts, t = cluster.network.wan.show(), cluster.network.topology
    router = t.sites[site].router
    return sum(counts[link.name][1 - link.ends.index(router)]["bytes"] for link in t.links_of(router))


def sent_by_all(cluster: NetCluster) -> int:
    return sum(sent_by(cluster, site) for site in SITES)


def wait_quiet(cluster: NetCluster) -> float:
    """Returns the seconds until the links last carried data."""
    began = last = time.monotonic()
    before = sent_by_all(cluster)
    while time.monotonic() < last + 0.35:
        time.sleep(0.02)
        before, earlier = sent_by_all(cluster), before
        if before - earlier > 48 << 10:
            last = time.monotonic()
    return last - began


def lags(cluster: NetCluster) -> bool:
    return any(problem["code"] in ("files-stale", "blocks-stale") for problem in cluster.status()["problems"])
