"""The emulated sites, and what the workloads need of a storage system in them."""

import abc
import contextlib
import dataclasses
import glob
import itertools
import os
import pathlib
import subprocess
import time
from collections.abc import Iterator

import three_sites
from cluster import Failure, run
from drill import breakable, net
from drill.topology import Router, Topology

from . import tree

HERE, NEAR, AWAY = SITES = ("hiroshima", "kanazawa", "nara")    # the guest is in the first
RATE, RTT_MS = 10**9, 10
HUB = "hub"
BUFFERS = 16 << 20
SETTLE_SECONDS = 9      # distcloud takes a longer route for a queue until it measures its base delay again
BUSY_IMAGES, BUSY_SHARE = 16, 8     # each has an eighth of a large image's size


def disk_bytes(image_bytes: int) -> int:
    """Of a replica's disk: all images, as much as one more for snapshots, and room for the system's own data."""
    return (3 + BUSY_IMAGES // BUSY_SHARE) * image_bytes + (2 << 30)


def add_hub(topology: Topology) -> None:
    """Each site gets a link to it. BGP prefers the direct links."""
    like = next(iter(topology.links.values()))
    for router in list(topology.routers):
        link = dataclasses.replace(like, ends=(router, HUB), number=len(topology.links), delay=like.delay / 2)
        topology.links[link.name] = link
    topology.routers[HUB] = Router(HUB, max(router.asn for router in topology.routers.values()) + 1, len(topology.routers) + 1)


class Sites:
    """All systems get the same hosts: with large buffers, and with BBR, which distcloud would choose by itself."""

    def __init__(self, directory: str, bindir: str, image_bytes: int) -> None:
        topology = three_sites.triangle(RTT_MS, cores=1, mbit=RATE // 10**6)
        topology.hosts.congestion, topology.hosts.buffers, topology.hosts.slow_start_after_idle = "bbr", BUFFERS, False
        add_hub(topology)
        self.directory, self.image_bytes, self.rtt_ms, self.uplinks = directory, image_bytes, float(RTT_MS), False
        device = os.stat(directory).st_dev
        disk = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve()
        self.disk = disk.parent if (disk / "partition").exists() else disk
        self.network = net.Network(topology, f"{directory}/net", bindir)
        self.network.up()
        self.network.wait_converged(60)

    def links(self, rtt_ms: float, loss: float, uplinks: bool) -> None:
        """uplinks: all that leaves a site takes its link to the hub."""
        topology = self.network.topology
        for link in topology.links.values():
            for direction in (0, 1):
                self.network.wan.set(link.name, direction, delay=rtt_ms / (4e3 if HUB in link.ends else 2e3), loss=loss)
        for site, other in itertools.permutations(SITES, 2) if uplinks != self.uplinks else ():
            breakable.set_route(self.network, None, ("route", topology.sites[site].router, other), None, HUB if uplinks else None)
        if rtt_ms > self.rtt_ms or uplinks > self.uplinks:
            time.sleep(SETTLE_SECONDS)
        self.rtt_ms, self.uplinks = rtt_ms, uplinks

    @contextlib.contextmanager
    def unlimited(self) -> Iterator[None]:
        """Lifts the links' rate, for writes that are not measured."""
        self.network.set_links(rate=0)
        try:
            yield
        finally:
            self.network.set_links(rate=RATE)

    def cut_off(self, site: str) -> None:
        """Its links lose every packet, so nobody is told."""
        topology = self.network.topology
        for link in topology.links_of(topology.sites[site].router):
            for direction in (0, 1):
                self.network.wan.set(link.name, direction, loss=1)

    def traffic(self, inward: bool = False) -> int:
        """Bytes between the guest's site and the others."""
        topology, counts = self.network.topology, self.network.wan.show()
        router = topology.sites[HERE].router
        return sum(counts[link.name][link.ends.index(router) ^ inward]["bytes"] for link in topology.links_of(router))

    @staticmethod
    def bytes_read() -> int:
        """From the disk, by all processes of this PID namespace."""
        total = 0
        for path in glob.glob("/proc/[0-9]*/io"):
            with contextlib.suppress(OSError), open(path) as f:
                total += next((int(line.split()[1]) for line in f if line.startswith("read_bytes:")), 0)
        return total

    def flushes(self) -> int | None:
        """Of the disk. None: it makes writes durable without any, or does not tell."""
        try:
            if [(self.disk / "queue" / name).read_text().strip() for name in ("write_cache", "fua")] != ["write back", "0"]:
                return None
            return int((self.disk / "stat").read_text().split()[15])
        except (OSError, IndexError):
            return None


class System(abc.ABC):
    """Nothing stops it: it ends with the namespaces of tree.contained()."""

    replicated = True       # it outlives a site, and has snapshots
    flushed = True          # writes are durable after a flush. Else each one is when it returns
    must_read_here = False  # it is set up wrongly if reads cross a link
    read_ahead: list[str] = []      # fio's options for small sequential reads
    queues = True           # fio's engine for it can have several requests under way

    def __init__(self, sites: Sites) -> None:
        self.sites, self.network = sites, sites.network
        self.daemons: dict[str, subprocess.Popen[bytes]] = {}

    @abc.abstractmethod
    def start(self) -> str:
        """Returns its version."""

    @abc.abstractmethod
    def create(self, image: str, size: int) -> list[str]:
        """Returns the options with which fio reaches the image."""

    def take_snapshot(self, image: str, name: str) -> None:
        raise NotImplementedError

    def delete_snapshot(self, image: str, name: str) -> None:
        raise NotImplementedError

    def tell_links(self, uplinks: bool) -> None:
        """As an administrator would, who knows whether each site has one uplink, or each pair a link."""

    def wait_idle(self) -> None:
        """Until all replicas are whole."""

    def left_a_replica_out(self) -> bool:
        """In the writes that have just ended."""
        return False

    def expect_failures(self) -> str:
        """Before a site is cut off. Returns that site."""
        return AWAY

    def prepare_reads(self) -> None:
        """After writes."""

    def drop_caches(self) -> None:
        """Of data."""

    def check_running(self) -> None:
        for name, process in self.daemons.items():
            if process.poll() is not None:
                raise Failure(f"{name} ended with {process.returncode}; see {self.sites.directory}/{name}.log")

    def call(self, site: str, *argv: str, well: tuple[int, ...] = (0,)) -> str:
        """A program of the tree."""
        return str(run(self.network.command(site, tree.command(*argv)), well, timeout=300))

    def daemon(self, name: str, site: str, *argv: str) -> None:
        with open(f"{self.sites.directory}/{name}.log", "w") as log:
            self.daemons[name] = self.network.popen(site, tree.command(*argv), stdin=subprocess.DEVNULL, stdout=log,
                                                    stderr=log)
