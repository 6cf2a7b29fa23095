"""The most that the links allow: the time in which the data crosses one, and the round trips that have to be waited for.

Disks and processors take no time here, and data that crosses two links flows through both at once."""

import math
from typing import NamedTuple

PAYLOAD = 1448 / 1500       # of a full TCP packet with timestamps
DISK, REPLICA, LOGGED, NO_REPLICA = "local disk", "site with a replica", "with local durability", "site without a replica"
PLAIN, BY_NFS = "plain NFS server", "distcloud by NFS"
SCATTERED = ("random-read", "backward-read", "stride-read")     # nothing can be read ahead


class Links(NamedTuple):
    rtt: float = 0.010          # between the sites, seconds
    sites: float = 1e9          # bits a second
    client: float = 1e9         # between an NFS client and its site


def seconds(links: Links, place: str, pattern: str, size: int, record: int) -> float:
    """For size bytes. 0: nothing crosses a link."""
    def crossing(rate: float, n: int = size) -> float:
        return 8 * n / (rate * PAYLOAD)

    writes, records = "write" in pattern, size // record
    if place == BY_NFS and writes:      # Linux commits each write with O_DIRECT
        return crossing(min(links.client, links.sites)) + records * links.rtt
    if place in (PLAIN, BY_NFS):
        return crossing(links.client)
    if writes and place != DISK:        # local durability logs no bulk data, but might spare the flush its round trip
        return crossing(links.sites, record if pattern == "record-rewrite" else size) + (place != LOGGED) * links.rtt
    if place == NO_REPLICA:
        return crossing(links.sites) + (records if pattern in SCATTERED else 1) * links.rtt
    return 0.0


def rate(links: Links, place: str, pattern: str, size: int, record: int) -> float:
    """MB/s; infinite where there is no link."""
    least = seconds(links, place, pattern, size, record)
    return size / 1e6 / least if least else math.inf


def beside(measured: float, most: float) -> str:
    """A cell of a table."""
    return f"{measured:.0f}" + (f" of {most:.0f}" if most < math.inf else "")
