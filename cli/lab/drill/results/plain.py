"""What was broken in a drill, in words for people who do not know its file: a fault is a subject and its state, so that
a picture says "Hiroshima cut off" and a sentence "Hiroshima was cut off for 10 s".

    phrase("interface gw-hiroshima all down", topology)     -> ("Hiroshima", "cut off")
    spans(story)                                            faults and moves of machines, in the order of their begins
"""

import re
from dataclasses import dataclass
from typing import Callable

from . import vm
from .drillfile import Worker
from .story import Story
from .topology import Topology

PLURAL = re.compile(r"links |[A-Z]\S* and ")
SERVER = {"kill": "dead", "pause": "stopped"}
DISK = {"full": "full", "slow": "slow", "hung": "hung", "wiped": "empty"}


@dataclass
class Span:
    """Times are of CLOCK_MONOTONIC; end is infinite if the drill ended before."""
    name: str
    phrases: list[tuple[str, str]]
    words: str          # as the drill's file says it
    begin: float
    end: float
    round: int
    moves: bool = False     # a machine, else something is broken

    @property
    def label(self) -> str:
        return ", ".join(f"{subject} {state}" for subject, state in self.phrases)

    @property
    def sentence(self) -> str:
        """Without its end."""
        return " and ".join(f"{subject} {'were' if PLURAL.match(subject) else 'was'} {state}"
                            for subject, state in self.phrases)


def place(site: str) -> str:
    """A site's name as the name of a place."""
    return site[:1].upper() + site[1:]


def whereabouts(story: Story, worker: Worker) -> str:
    """Where it worked; of a virtual machine that moved, both places."""
    moved = worker.kind == "vm" and any(move["end"] for move in vm.moves_of(story, worker.name))
    return place(worker.site) + (f", then {place(worker.values['to'])}" if moved else "")


def interface(t: Topology, router: str, names: str, _down: str) -> tuple[str, str]:
    """Whom the router still joins to anybody, or not."""
    gone = t.neighbours(router) if names == "all" else names.split(",")
    sites = [s.name for s in t.sites_of(router)]
    if set(gone) >= set(t.neighbours(router)):
        return " and ".join(map(place, sites)) or f"router {router}", "cut off"
    if set(gone) <= set(sites):
        return " and ".join(map(place, gone)), "cut off"
    return f"{router}'s way to {' and '.join(gone)}", "down"


def server(text: str) -> str:
    site, _, name = text.partition("/")
    return f"{name} in {place(site)}"


def link(names: str, *way: str) -> str:
    said = f"link{'s' if ',' in names else ''} {names.replace(',', ' and ')}"
    return said + (f" ({way[0]})" if way and way[0] != "both" else "")


PHRASES: dict[str, Callable[..., tuple[str, str]]] = {
    "interface": interface,
    "loss": lambda _t, links, part, *way: (link(links, *way), "silent" if part == "100%" else f"without {part} of packets"),
    "delay": lambda _t, links, time, *way: (link(links, *way), f"{time} slower"),
    "jitter": lambda _t, links, time, *way: (link(links, *way), f"unsteady by {time}"),
    "rate": lambda _t, links, rate, *way: (link(links, *way), f"limited to {rate}"),
    "duplicate": lambda _t, links, part, *way: (link(links, *way), f"doubling {part} of packets"),
    "corrupt": lambda _t, links, part, *way: (link(links, *way), f"damaging {part} of packets"),
    "mtu": lambda _t, links, longest, *way: (link(links, *way), f"losing packets of more than {longest} bytes"),
    "cut": lambda _t, links: (link(links), "cut"),
    "route": lambda _t, router, _to, site, *way: (f"{router}'s route to {place(site)}",
                                                  "lost" if way == ("blackhole",) else f"forced over {way[-1]}"),
    "loop": lambda _t, a, b, _to, site: (f"the route to {place(site)}", f"a loop of {a} and {b}"),
    "flap": lambda _t, a, b, *_every: (f"the routing between {a} and {b}", "flapping"),
    "router": lambda _t, router, _down: (f"router {router}", "down"),
    "site": lambda _t, site, _down: (place(site), "without power"),
    "server": lambda _t, text, what: (server(text), SERVER[what]),
    "disk": lambda _t, text, what: (f"the disk of {server(text)}", DISK[what]),
    "votes": lambda _t, _lost: ("the catalog", "lost with all hint servers"),
}


def phrase(words: str, topology: Topology) -> tuple[str, str]:
    """(subject, state); of a fault that another part of the lab has added, as its file has it."""
    verb, *rest = words.split()
    try:
        return PHRASES[verb](topology, *rest)
    except (KeyError, TypeError, ValueError):
        return f"“{words}”", "in force"


def spans(story: Story) -> list[Span]:
    """All that has happened so far."""
    found = []
    for number, rnd in enumerate(story.rounds, 1):
        for name, (begin, end) in rnd.events.items():
            faults = story.drill.events[name].faults
            phrases = [phrase(words, story.drill.topology) for words in faults]
            found.append(Span(name, phrases, " and ".join(faults), begin, end, number))
    for worker in story.drill.workers.values():
        if worker.kind == "vm" and worker.name in story.logs:
            for move in vm.moves_of(story, worker.name):
                there = place(worker.values["to"])
                number = sum(rnd.begin <= move["begin"] for rnd in story.rounds)
                found.append(Span(worker.name, [(f"machine {worker.name}", f"moving to {there}")],
                                  f"live migration from {worker.site} to {worker.values['to']}"
                                  + (f": {move['why']}" if move["why"] else ""),
                                  move["begin"], move["end"] or float("inf"), number, True))
    return sorted(found, key=lambda s: s.begin)
