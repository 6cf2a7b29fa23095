"""What only a hypervisor itself can find out. The asking host runs `distcloud-ha probe` on each, with a Request on standard
input, and gets Facts. Hosts may have different releases, so fields may only be added, and with a default.

A probe changes nothing, and looks at no image, since that could fence a guest whose site is cut off for a moment (trap H8)."""

import dataclasses
import json
import os
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any, TypeVar
from xml.etree import ElementTree

import cib
import crm
from definition import Definition, Refusal, load
from programs import ANSWER_SECONDS, SSH_FAILED, Failed, by_ssh, run

PROBE_SECONDS = 30
LOGINS_AT_ONCE = 4      # sshd begins to drop logins at ten
AGENTS = (f"/usr/sbin/{cib.FENCE_AGENT}", cib.GUEST_AGENT_PATH)
T = TypeVar("T", "Request", "GuestFacts", "Facts")


@dataclass
class Request:
    paths: dict[str, str] = field(default_factory=dict)     # of each protected guest's definition
    texts: dict[str, str] = field(default_factory=dict)     # the definition of a guest that is not protected yet
    peers: list[str] = field(default_factory=list)


@dataclass
class GuestFacts:
    faults: list[str] = field(default_factory=list)
    memory_bytes: int = 0
    unshared: bool = False      # libvirt would refuse to migrate it from here


@dataclass
class Facts:
    service: bool = False
    missing_agents: list[str] = field(default_factory=list)
    libvirt_failure: str = ""
    mount_failure: str = ""
    free_bytes: int = 0
    ssh_failures: dict[str, str] = field(default_factory=dict)
    guests: dict[str, GuestFacts] = field(default_factory=dict)


def decode(kind: type[T], values: dict[str, Any]) -> T:
    return kind(**{f.name: values[f.name] for f in dataclasses.fields(kind) if f.name in values})


def encode(value: Request | Facts) -> str:
    return json.dumps(dataclasses.asdict(value))


def decode_facts(text: str) -> Facts:
    """A shell's profile may have printed lines before it."""
    values = json.loads(text.strip().rpartition("\n")[2])
    return decode(Facts, {**values, "guests": {name: decode(GuestFacts, of) for name, of in values["guests"].items()}})


# --- on the host that is asked ---

def running_images(guest: str) -> list[str] | None:
    """None if it does not run here. libvirt's own file also answers while libvirt hangs."""
    try:
        domain = ElementTree.parse(f"/run/libvirt/qemu/{guest}.xml").find("domain")
    except (OSError, ElementTree.ParseError):
        return None
    return None if domain is None else Definition(ElementTree.tostring(domain, encoding="unicode")).writable_images()


def examine(guest: str, request: Request) -> GuestFacts:
    try:
        definition = Definition(request.texts[guest]) if guest in request.texts else load(guest, request.paths[guest])
        definition.follows_links = False
        faults = [*definition.objections(), *definition.risks()]
        if (images := running_images(guest)) is not None and sorted(images) != sorted(definition.writable_images()):
            faults.append("it runs with other disks than it would restart with")
        return GuestFacts(faults, definition.memory_bytes(), definition.has_unshared_files())
    except (Refusal, OSError, ValueError) as e:
        return GuestFacts([str(e)])


def examine_guests(request: Request) -> Facts:
    """This has a process of its own, since the mount may hang."""
    return Facts(guests={guest: examine(guest, request) for guest in [*request.paths, *request.texts]})


def failure_of(*argv: str) -> str:
    try:
        run(*argv, seconds=ANSWER_SECONDS)
    except Failed as e:
        return e.said or f"exit code {e.code}"
    except Refusal as e:
        return str(e)
    return ""


def free_bytes() -> int:
    with open("/proc/meminfo") as f:
        return next(int(line.split()[1]) << 10 for line in f if line.startswith("MemAvailable:"))


def probe(request: Request) -> Facts:
    with ThreadPoolExecutor() as pool, ThreadPoolExecutor(LOGINS_AT_ONCE) as logins:
        libvirt = pool.submit(failure_of, "virsh", "list")
        service = pool.submit(failure_of, "systemctl", "is-active", "distcloud-pacemaker")
        ssh = {peer: logins.submit(failure_of, *by_ssh(peer, "true")) for peer in request.peers}
        try:
            facts = decode_facts(run("distcloud-ha", "examine", given=encode(request), seconds=ANSWER_SECONDS))
        except Failed as e:
            facts = Facts(mount_failure=e.said)
    facts.libvirt_failure, facts.service, facts.free_bytes = libvirt.result(), not service.result(), free_bytes()
    facts.ssh_failures = {peer: login.result() for peer, login in ssh.items() if login.result()}
    facts.missing_agents = [path for path in AGENTS if not os.access(path, os.X_OK)]
    return facts


# --- on the host that asks ---

def ask_hosts(hosts: Iterable[str], request: Request, with_ssh: bool) -> dict[str, Facts | Failed]:
    """Each host begins its logins with its successor, so that no sshd gets all at once."""
    ring, here = sorted(hosts), crm.this_host()

    def ask(n: int) -> Facts | Failed:
        own = dataclasses.replace(request, peers=ring[n + 1:] + ring[:n] if with_ssh else [])
        try:
            return decode_facts(run(*crm.helper_on(ring[n], here, "probe"), given=encode(own), seconds=PROBE_SECONDS))
        except Failed as e:
            return e
        except ValueError:
            return Failed(f"{ring[n]} has not run distcloud-ha", SSH_FAILED, "the login runs another command")
    with ThreadPoolExecutor(len(ring) + 1) as pool:
        return dict(zip(ring, pool.map(ask, range(len(ring)))))


def memory_of(guest: str, answers: Iterable[Facts]) -> int:
    return max((facts.guests[guest].memory_bytes for facts in answers if guest in facts.guests), default=0)
