"""Writes, rewrites and reads whole files in records of 4 MiB: on the mount, or through Linux' NFS client."""

import collections
import contextlib
import os
import statistics
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from lab import folders
from lab.nfs import nfs_client
from cluster import Failure, run
from drill import net, packages, topology
from drill.servers import NetCluster
from surface import show_bytes

from . import ceiling, linux_client, plain_server
from .ceiling import BY_NFS, DISK, LOGGED, NO_REPLICA, PLAIN, REPLICA, Links

MIB = 1 << 20
RECORD = 4 * MIB
PATTERNS = ("write", "rewrite", "read")
TURNS, SHORT = 3, 256 * MIB     # a larger file is measured once
# Each takes a limit away. None makes a route longer, which connections need a minute to learn.
VARIANTS = {
    "none": Links(),
    "10 Gbit/s between the sites": Links(sites=1e10),
    "no distance between the sites": Links(rtt=0),
    "no distance, and all links of 10 Gbit/s": Links(0, 1e10, 1e10),
}

Rates = dict[tuple[str, str], float]     # by place and pattern, MB/s


class Place(NamedTuple):
    directory: str
    run: Callable[[list[str]], str]     # a command, on the host that has the directory


def sizes(most: int) -> list[int]:
    most -= most % RECORD
    return [size for size in (4 * MIB, 64 * MIB, 1024 * MIB) if size < most] + [most]


def row(*cells: str) -> None:
    print(f"| {' | '.join(cells)} |", flush=True)


def head(*cells: str) -> None:
    print()
    row(*cells)
    row(*["---"] * len(cells))


@contextlib.contextmanager
def four_sites(bindir: str, directory: str, most: int, access: dict[str, str]) -> Iterator[NetCluster]:
    """With room for two files of `most` bytes. access: options of the access servers."""
    with net.Network(topology.load(os.path.join(folders.TOPOLOGIES, "fourth-site.conf")),
                     os.path.join(directory, "network"), bindir) as network:
        network.wait_converged(60)
        cluster = NetCluster(network, {"core": {"capacity": f"{(2 * most >> 30) + 4}GiB", "journal": "256MiB"},
                                       "access": access})
        try:
            cluster.start(60)
            cluster.wait_healthy(120)
            if os.environ.get("LAB_TLS") != "yes":
                cluster.demand_tls()
            yield cluster
            print(f"\nTCP between the sites: {network.congestion()}", flush=True)
            if cluster.crashed():
                raise Failure("ended by themselves: " + "\n".join(cluster.crashed()))
        finally:
            cluster.remove()
            cluster.discard()


def site_of(cluster: NetCluster, replica: bool) -> str:
    return next(site for site in cluster.sites if bool(cluster.of("core", site)) == replica)


def mounted_places(cluster: NetCluster) -> dict[str, str]:
    """A directory for each."""
    near = cluster.mount(site_of(cluster, True))
    os.mkdir(f"{near}/guest")
    cluster.distcloud("durability", "set", "/guest", "local", "--yes")
    return {REPLICA: near, LOGGED: f"{near}/guest", NO_REPLICA: cluster.mount(site_of(cluster, False))}


def one(bindir: str, place: Place, pattern: str, size: int) -> float:
    """MB/s"""
    _, moved, seconds, cached = place.run([f"{bindir}/patterns_bench", f"{place.directory}/iozone", str(size), str(RECORD),
                                           pattern]).split()
    if (int(moved), int(cached)) != (size, 0):
        raise Failure(f"{place.directory}: {pattern} moved {moved} of {size} bytes, of which {cached} % were in the cache")
    return size / 1e6 / float(seconds)


def in_turns(bindir: str, places: dict[str, Place], size: int, patterns: tuple[str, ...], turns: int) -> Rates:
    """The medians."""
    rates = collections.defaultdict(list)
    for _ in range(turns):
        for name, place in places.items():
            for pattern in patterns:
                rates[name, pattern].append(one(bindir, place, pattern, size))
            place.run(["rm", f"{place.directory}/iozone"])
    return {key: statistics.median(values) for key, values in rates.items()}


def cell(rates: Rates, links: Links, place: str, pattern: str, size: int) -> str:
    return ceiling.beside(rates[place, pattern], ceiling.rate(links, place, pattern, size, RECORD))


def by_mount(bindir: str, directory: str, most: int) -> None:
    with four_sites(bindir, directory, most, {}) as cluster:
        places = {name: Place(path, run) for name, path in {DISK: cluster.network.rundir, **mounted_places(cluster)}.items()}
        head("file", "MB/s, of the links' ceiling", *places)
        for size in sizes(most):
            rates = in_turns(bindir, places, size, PATTERNS, TURNS if size <= SHORT else 1)
            for pattern in PATTERNS:
                row(show_bytes(size), pattern, *(cell(rates, Links(), place, pattern, size) for place in places))


def compared(rates: Rates, links: Links, pattern: str, size: int) -> list[str]:
    return [*(cell(rates, links, place, pattern, size) for place in (PLAIN, BY_NFS)),
            f"{rates[BY_NFS, pattern] / rates[PLAIN, pattern]:.2f}"]


def processor_seconds(sessions: dict[str, list[int]]) -> dict[str, float]:
    """So far, of the processes in each group of sessions; then the time that the processors were idle."""
    ticks: collections.Counter[int] = collections.Counter()
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/stat") as f:
            fields = f.read().rpartition(")")[2].split()
            ticks[int(fields[3])] += sum(map(int, fields[11:15]))   # with the children that have ended
    with open("/proc/stat") as f:
        idle = sum(map(int, f.readline().split()[4:6]))
    used = {**{name: sum(ticks[s] for s in group) for name, group in sessions.items()}, "idle": idle}
    return {name: n / os.sysconf("SC_CLK_TCK") for name, n in used.items()}


def processors(bindir: str, places: dict[str, Place], size: int, sessions: dict[str, list[int]]) -> None:
    head(f"% of one processor, {show_bytes(size)}", "pattern", "MB/s", *sessions, "idle")
    for name, place in places.items():
        for pattern in ("write", "read"):
            before, began = processor_seconds(sessions), time.monotonic()
            rate = one(bindir, place, pattern, size)
            after, seconds = processor_seconds(sessions), time.monotonic() - began
            row(name, pattern, f"{rate:.0f}", *(f"{100 * (after[who] - before[who]) / seconds:.0f}" for who in after))
        place.run(["rm", f"{place.directory}/iozone"])


def by_nfs(bindir: str, directory: str, most: int) -> None:
    packages.need({**nfs_client.NEEDS, "busybox": "busybox-static"})
    tree = os.path.join(directory, "ganesha")
    plain_server.unpack(tree)
    print(f"The plain server is {plain_server.version(tree)}.", flush=True)
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(four_sites(bindir, directory, most, {"nfs": "yes", "nfs_clients": linux_client.NETWORK}))
        network, site = cluster.network, site_of(cluster, True)
        plain = stack.enter_context(plain_server.serving(tree, network, site))
        client = stack.enter_context(linux_client.booted(network, site))
        places = {PLAIN: Place(client.mount(f"{network.address(site)}:/plain", "plain", plain_server.PORT), client.run),
                  BY_NFS: Place(client.mount(f"{network.addresses(site)['access1']}:/", "distcloud"), client.run)}

        def use(links: Links) -> None:
            network.set_links(delay=links.rtt / 2, rate=links.sites)
            client.set_rate(links.client)
            in_turns(bindir, places, 2 * RECORD, ("write", "read"), 1)      # TCP gets used to them

        use(Links())
        head("file", "MB/s, of the links' ceiling", *places, "ratio")
        for size in sizes(most):
            rates = in_turns(bindir, places, size, PATTERNS, TURNS if size <= SHORT else 1)
            for pattern in PATTERNS:
                row(show_bytes(size), pattern, *compared(rates, Links(), pattern, size))
        assert network.wan.process
        processors(bindir, places, min(sizes(most)[-1], SHORT), {
            "client": [client.guest.process.pid], "servers": [plain, *(s.main_pid() for s in cluster.servers)],
            "link emulator": [network.wan.process.pid]})
        head("change", "write: plain", "distcloud", "ratio", "read: plain", "distcloud", "ratio")
        size = min(64 * MIB, sizes(most)[-1])
        for name, links in VARIANTS.items():
            use(links)
            rates = in_turns(bindir, places, size, ("write", "read"), TURNS)
            row(name, *compared(rates, links, "write", size), *compared(rates, links, "read", size))
