"""Where a drill finds the real cluster: its routers, sites and servers, and how to log in there.
docs/reference/network-drills.md has the format.

    c = conf.load(path)             ini.BadFile names file and line of what is wrong
    c.fit(topology)                 the same, of names that the topology has not, and of what every drill needs
    c.routers, c.sites, c.servers   by name; a server's is SITE/SERVER
"""

import os
import re
import shlex
from dataclasses import dataclass, field

from .. import ini, units

STATE = "/run/distcloud-drill"
LOGIN = ("ssh", "port", "sudo", "identity", "known_hosts", "options", "state")
DISK = ("full", "slow", "hung", "wiped")
SERVER_COMMANDS = ("kill", "start", "pause", "resume",
                   *(f"disk {what}{undo}" for what in DISK for undo in ("", " undo")))
DEVICE = re.compile(r"[A-Za-z0-9][A-Za-z0-9._@-]{0,14}")
DESTINATION = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.@:%-]*")
ADDRESS = re.compile(r"\d+(\.\d+){3}")
WORD = re.compile(r"[A-Za-z0-9_@.:-]+")
# What differs: is sudo needed if the file does not say, and who speaks BGP.
DIALECTS = {"linux": (False, "bird"), "vyos": (True, "frr")}
ROUTING = ("bird", "frr")


@dataclass
class Login:
    """How to become root on a machine."""
    name: str               # as sentences have it
    destination: str
    port: str
    sudo: bool
    identity: str
    known_hosts: str
    options: list
    state: str              # the directory there that says what is armed

    @property
    def key(self):
        """Two of the same are one machine."""
        return self.destination, self.port, self.sudo, self.state


@dataclass
class Way:
    """What a router knows about one of its neighbours: a router or a site."""
    device: str
    via: str = ""           # the neighbour's address
    session: str = ""       # the name of bird's BGP session with it


@dataclass
class Router:
    section: ini.Section
    login: Login
    routing: str
    birdc: str
    netem: bool
    ways: dict              # neighbour: Way
    commands: dict          # "down", "up"


@dataclass
class Site:
    section: ini.Section
    login: Login
    mount: str
    distcloud: str
    commands: dict


@dataclass
class Server:
    section: ini.Section
    login: Login
    id: int
    unit: str
    commands: dict


@dataclass
class Conf:
    path_name: str
    head: ini.Section
    name: str
    deadline: float         # seconds after which a machine mends itself
    routers: dict = field(default_factory=dict)
    sites: dict = field(default_factory=dict)
    servers: dict = field(default_factory=dict)

    def lacks(self, section, what):
        """The error of something that should be in this file: in this section, or in one that is missing."""
        if isinstance(section, str):
            return ini.BadFile(f"{self.path_name}:{self.head.line}: there is no [{section}], and {what}")
        return section.bad(f"[{section}] lacks {what}")

    def fit(self, topology):
        for name, router in self.routers.items():
            known(router.section, name, topology.routers, "router")
            near = topology.neighbours(name) + [s.name for s in topology.sites_of(name)]
            for other in router.ways:
                known(router.section, other, near, f"neighbour of {name}:", f"to {other}")
        for name, site in self.sites.items():
            known(site.section, name, topology.sites, "site")
        for name, server in self.servers.items():
            site, _, short = name.partition("/")
            known(server.section, site, topology.sites, "site")
            known(server.section, short, topology.sites[site].addresses(), f"server in {site}:")
        for site in topology.sites.values():
            if site.servers["access"] and site.name not in self.sites:
                raise self.lacks(f"site {site.name}", "workers run there: add it, with ssh = ..., mount = ...")
            for short in site.addresses():
                if f"{site.name}/{short}" not in self.servers:
                    raise self.lacks(f"server {site.name}/{short}",
                                     f"{topology.path_name} has it: add it, with id = ...")

    def logins(self):
        """All machines, each once."""
        every = [x.login for x in (*self.routers.values(), *self.sites.values(), *self.servers.values())]
        return list({m.key: m for m in every}.values())


def known(section, name, names, what, key=None):
    if name not in names:
        raise section.bad(f"there is no {what} {name} in the topology; there are {', '.join(names)}", key)


def matching(pattern, example):
    def parse(text):
        if not pattern.fullmatch(text):
            raise ValueError(f"write it like {example}")
        return text
    return parse


absolute = matching(re.compile(r"""/[^\s'"`$\\;&|<>(){}[\]*?!#~]*"""), "/srv/datastore, from / on")


def login(section, defaults, sudo=False, like=None):
    """like: the Login of a machine that it is if the section says nothing."""
    if like and "ssh" not in section.values:
        return like
    here = os.path.dirname(os.path.abspath(section.path))

    def get(key, parse, default, as_written=False):
        of = section if key in section.values else defaults
        return of.get(key, parse, default, as_written)

    def path(text):
        return os.path.join(here, os.path.expanduser(text))
    return Login(f"[{section}]", section.get("ssh", matching(DESTINATION, "root@192.0.2.1")),
                 get("port", matching(re.compile(r"\d{1,5}"), "22"), ""), get("sudo", units.yes_no, sudo),
                 get("identity", path, ""), get("known_hosts", path, ""),
                 get("options", shlex.split, [], as_written=True), get("state", absolute, STATE))


def one_of(words):
    def parse(text):
        if text not in words:
            raise ValueError(f"write {' or '.join(words)}")
        return text
    return parse


def command(section: ini.Section, key: str, default: str = "") -> str:
    """Quotes are the shell's where it can use them: around a path, which may have spaces."""
    value = section.get(key, str, default)
    return section.written[key] if value.startswith(("/", ".", "~", "$")) and section.written[key][0] in "\"'" else value


def commands(section, keys):
    return {key: command(section, key) for key in keys if key in section.values}


def parse_way(text):
    """DEVICE [via ADDRESS] [session NAME]"""
    device, *words = text.split() or [""]
    way = Way(matching(DEVICE, "eth1 via 192.0.2.2 session nara")(device))
    for key, value in zip(words[::2], words[1::2]):
        if key not in ("via", "session"):
            raise ValueError("write DEVICE via ADDRESS session NAME")
        setattr(way, key, matching(*(ADDRESS, "192.0.2.2") if key == "via" else (WORD, "to_nara"))(value))
    if len(words) % 2:
        raise ValueError(f"{words[-1]} is followed by nothing")
    return way


def add_router(c, section, name):
    to = [key for key in section.values if key.startswith("to ")]
    section.only(*LOGIN, "dialect", "netem", "routing", "birdc", "down", "up", *(to or ["to NEIGHBOUR"]))
    sudo, routing = DIALECTS[section.get("dialect", one_of(DIALECTS))]
    routing = section.get("routing", one_of(ROUTING), routing)
    ways = {key.split(None, 1)[1]: section.get(key, parse_way) for key in to}
    c.routers[name] = Router(section, login(section, c.head, sudo), routing, command(section, "birdc", "birdc"),
                             section.get("netem", units.yes_no, True), ways, commands(section, ("down", "up")))


def add_site(c, section, name):
    section.only(*LOGIN, "mount", "distcloud", "down", "up")
    c.sites[name] = Site(section, login(section, c.head), section.get("mount", absolute),
                         command(section, "distcloud", "distcloud"), commands(section, ("down", "up")))


def add_server(c, section, name):
    section.only(*LOGIN, "id", "unit", *SERVER_COMMANDS)
    of = name.partition("/")[0]
    site = c.sites.get(of)
    if not site and "ssh" not in section.values:
        raise section.bad(f"[{section}] lacks ssh = ..., and there is no [site {of}] that has it")
    unit = section.get("unit", matching(WORD, "distcloud-core@1"), "")
    c.servers[name] = Server(section, login(section, c.head, like=site and site.login),
                             section.get("id", units.count), unit, commands(section, SERVER_COMMANDS))


def load(path):
    sections = ini.parse(path)
    heads = [s for s in sections if s.kind == "cluster"]
    if len(heads) != 1 or sections[0] is not heads[0]:
        raise ini.BadFile(f"{path}:1: a real cluster's file begins with [cluster], once")
    head = heads[0]
    head.only("name", "deadline", *LOGIN[1:])
    c = Conf(str(path), head, head.get("name", matching(WORD, "trial")), head.get("deadline", units.duration))
    if not 5 <= c.deadline <= 3600:
        raise head.bad("5s to 60min, after which a machine mends itself", "deadline")
    adders = {"cluster": None, "router": (add_router, c.routers), "site": (add_site, c.sites),
              "server": (add_server, c.servers)}
    for section in sections:
        if section.kind not in adders or section.kind != "cluster" and len(section.names) != 1:
            raise section.bad(f"[{section}]: there are [router NAME], [site NAME], [server SITE/SERVER]")
    order = list(adders)    # a server's site is known before it
    for section in sorted(sections[1:], key=lambda s: order.index(s.kind)):
        add, there = adders[section.kind]
        if section.names[0] in there:
            raise section.bad(f"[{section}] stands in line {there[section.names[0]].section.line} already")
        add(c, section, section.names[0])
    return c
