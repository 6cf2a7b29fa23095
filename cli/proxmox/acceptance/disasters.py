"""The cases that cut the power of nodes, with the user's commands. Each has a guest on every front end at once."""

import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from acceptance import survey
from acceptance.cases import hand_over, take, wait_for_copy
from acceptance.created import configuration_path
from acceptance.fixture import Fixture
from acceptance.guests import Guest, Listener
from acceptance.nodes import Cluster, Failure, Node, Skipped, expect, wait_for

BOOT_WITHIN = 1200   # seconds


@dataclass(frozen=True)
class Power:
    """Commands for the shell of this machine, in which {node} stands for a node's name. They may have passwords, so
    neither they nor their output go into the report."""
    off: str
    on: str


def check_conditions(clusters: list[Cluster]) -> None:
    cluster = clusters[0]
    expect(not (guests := survey.guests(cluster)), f"power cuts are for an empty cluster, and {cluster.first.name}'s has "
           f"guests, such as {min(guests, default=0)}: leave out --power-off")
    expect(len(cluster.nodes) == len(cluster.members), f"power cuts need a --node for each of {', '.join(cluster.members)}")
    expect(socket.gethostname().partition(".")[0] not in cluster.members,
           "this machine would lose its power: run the test on one outside the cluster")


def switch(command: str, option: str, nodes: list[Node]) -> None:
    started = [subprocess.Popen(command.replace("{node}", node.name), shell=True, stdin=subprocess.DEVNULL) for node in nodes]
    codes = [process.wait() for process in started]
    for node, code in zip(nodes, codes):
        expect(code == 0, f"the command of {option} ended with {code} for {node.name}")


def is_off(node: Node) -> bool:
    try:
        node.shell("true", seconds=10)
    except Failure:
        return True
    return False


def wait_until_back(f: Fixture, node: Node) -> None:
    def is_back() -> bool:
        status = node.request("GET", "/cluster/status")
        return (all(entry.get("quorate", 1) and entry.get("online", 1) for entry in status)
                and bool(node.request("GET", f"/nodes/{node.name}/storage/{f.storage('mount')}/status")["active"]))
    wait_for(f"{node.name} to return", is_back, BOOT_WITHIN, 3)


def wait_until_healthy(node: Node) -> None:
    """Otherwise the next power cut could be a second failure."""
    def is_healthy() -> bool:
        return '"health":"healthy"' in "".join(node.shell("distcloud --json status || true").split())
    wait_for("distcloud status to be healthy", is_healthy, BOOT_WITHIN, 3)


@contextmanager
def without_power(f: Fixture, power: Power, nodes: list[Node], guests: dict[str, Guest]) -> Iterator[dict[str, int]]:
    """Yields the last record that each guest had synced. The power returns in any case."""
    wait_until_healthy(f.node)
    others = survey.guests(f.cluster) - {guest.vmid for guest in guests.values()}
    expect(not others, f"no power is cut, since the cluster has gained guest {min(others, default=0)}")
    listeners = {front_end: Listener(guest) for front_end, guest in guests.items()}
    try:
        switch(power.off, "--power-off", nodes)
        for node in nodes:
            wait_for(f"{node.name} to lose its power", lambda: is_off(node))
        yield {front_end: listener.finish() for front_end, listener in listeners.items()}
    finally:
        for listener in listeners.values():
            listener.finish()
        switch(power.on, "--power-on", nodes)
        for node in nodes:
            wait_until_back(f, node)


def power_cut_under_ha(f: Fixture, power: Power, front_ends: list[str]) -> str:
    if len(f.cluster.nodes) < 3:
        raise Skipped("HA needs three nodes")
    guests = {front_end: f.retire(front_end) for front_end in front_ends}
    survivor, results = f.cluster.nodes[1], []
    for guest in guests.values():
        f.node.run("ha-manager", "add", f"vm:{guest.vmid}", "--state", "started")
    wait_for("HA to manage the guests", lambda: all(
        f"vm:{guest.vmid} ({f.node.name}, started)" in status and f"lrm {f.node.name} (active" in status
        for status in [f.node.run("ha-manager", "status")] for guest in guests.values()), 300, 5)
    with without_power(f, power, [f.node], guests) as synced:
        began = time.monotonic()
        for front_end, guest in guests.items():
            def new_node() -> str | None:
                name = configuration_path(survivor, guest.vmid).split("/")[4]
                return name if name != f.node.name else None
            guest.node = f.cluster.node(wait_for(f"HA to move guest {guest.vmid}", new_node, 600, 2))
            state = guest.has_found(synced[front_end])
            results.append(f"{front_end}: synced {synced[front_end]}, found {state.found} after {time.monotonic() - began:.0f} s")
            f.check_front_end(guest, front_end)
    for guest in guests.values():
        guest.goes_on(guest.state())
        f.destroy(guest)
    return "; ".join(results)


def site_failover(f: Fixture, power: Power, front_ends: list[str]) -> str:
    other, results = f.other_cluster(), []
    guests = {front_end: f.retire(front_end) for front_end in front_ends}
    directories = {front_end: f.directory(front_end, f.cluster) for front_end in front_ends}
    for front_end, guest in guests.items():
        wait_for_copy(guest, directories[front_end])
    with without_power(f, power, f.cluster.nodes, guests) as synced:
        moved = {front_end: take(f, guest.vmid, front_end, directories[front_end], other) for front_end, guest in guests.items()}
        for front_end, guest in moved.items():
            results.append(f"{front_end}: synced {synced[front_end]}, found {guest.has_found(synced[front_end]).found}")
    for front_end, guest in moved.items():
        f.destroy(guests[front_end])
        f.destroy(hand_over(f, guest, front_end, other, f.cluster))
    return "; ".join(results) + "; all were found after the return"


DISASTERS: dict[str, Callable[[Fixture, Power, list[str]], str]] = {
    "power-cut-under-ha": power_cut_under_ha, "site-failover": site_failover,
}
