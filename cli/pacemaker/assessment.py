"""Whether a failover would work now: the checks of `ha status`, of `ha protect` and of the service. distcloud-ha(8) lists them.

Pacemaker may place any guest on any host, so a host that could not take a guest puts all at risk. A host that is down does not:
then the votes and the memory of the others decide."""

import os
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

import cib
import crm
import probe
from definition import Definition, Refusal
from programs import PAGE, SSH_FAILED, Failed, distcloud
from votes import Votes

FENCING_OFF = "fencing-off"     # protect turns it on


@dataclass(frozen=True)
class Loss:
    kind: str
    name: str
    hosts: frozenset[str]       # its machines, with or without Pacemaker


@dataclass
class Problem:
    code: str
    text: str
    remedy: str
    lasting: bool               # it does not end by itself
    guests: list[str] = field(default_factory=list)     # those that it puts at risk
    losses: list[Loss] = field(default_factory=list)    # likewise

    def __post_init__(self) -> None:
        self.text = " ".join("".join(c if c.isprintable() else " " for c in self.text).split())


def listed(names: Iterable[str]) -> str:
    *others, last = names
    return f"{', '.join(others)} and {last}" if others else last


class Assessment:
    """`newcomer` is a guest of this host that is about to be protected."""

    def __init__(self, newcomer: Definition | None = None):
        self.now, self.state = crm.query(), crm.State()
        self.nodes, self.votes = self.state.nodes, Votes()
        self.machines: list[dict[str, Any]] = distcloud("machine", "list")
        request = probe.Request(paths=cib.definitions(self.now))
        self.guests = {guest: self.state.resource(guest) for guest in request.paths}
        if newcomer and newcomer.name:
            request.texts[newcomer.name] = newcomer.text
            self.guests[newcomer.name] = crm.Resource(host=crm.this_host(), started=True)
        self.wanted = [name for name, guest in self.guests.items() if not guest.disabled]
        self.online = [name for name, node in self.nodes.items() if node.online]
        self.answers = probe.ask_hosts((host for host in self.online if self.nodes[host].attribute != "1"), request, True)
        self.facts = {host: facts for host, facts in self.answers.items() if isinstance(facts, probe.Facts)}
        self.losses = list(self.possible_losses())
        self.problems = [*self.check_fencing(), *self.check_qdevice(), *self.check_hosts(), *self.check_guests(),
                         *self.check_definitions(), *self.check_votes(), *self.check_memory()]

    def possible_losses(self) -> Iterator[Loss]:
        """Whoever has all hypervisors in one site does not expect to outlive it."""
        yield from (Loss("host", host, frozenset([host])) for host in self.online)
        sites = sorted({machine["site"] for machine in self.machines if machine["name"] in self.nodes})
        for site in sites if len(sites) > 1 else ():
            yield Loss("site", site, frozenset(machine["name"] for machine in self.machines if machine["site"] == site))

    def guests_on(self, *losses: Loss) -> list[str]:
        return [name for name in self.wanted if any(self.guests[name].host in loss.hosts for loss in losses)]

    def of_all(self, code: str, text: str, remedy: str, lasting: bool = True) -> Problem:
        return Problem(code, text, remedy, lasting, self.wanted, self.losses)

    def of_guests(self, guests: list[str], code: str, text: str, remedy: str, lasting: bool = True) -> Problem:
        hosts = {self.guests[guest].host for guest in guests}
        return Problem(code, text, remedy, lasting, guests, [loss for loss in self.losses if loss.hosts & hosts])

    def check_fencing(self) -> Iterator[Problem]:
        device = self.state.resource(cib.FENCE_DEVICE)
        if self.guests and not self.state.option("stonith-enabled"):
            yield self.of_all(FENCING_OFF, "fencing is turned off", "run crm_attribute --name stonith-enabled --update true")
        if self.guests and self.now.find(f".//primitive[@id='{cib.FENCE_DEVICE}']") is None:
            yield self.of_all(FENCING_OFF, "Pacemaker has no fence device", "repeat distcloud ha protect for a guest")
        if device.disabled:
            yield self.of_all("fence-device", "the fence device is stopped",
                              f"run crm_resource --resource {cib.FENCE_DEVICE} --meta --delete-parameter target-role")
        if self.state.option("maintenance-mode"):
            yield self.of_all("maintenance", "Pacemaker is in maintenance mode", "run crm_attribute --name maintenance-mode --delete")
        for host in self.nodes:
            if [machine["name"] for machine in self.machines].count(host) != 1:
                yield self.of_all("node-name", f"Pacemaker's node {host} is not one machine of distcloud machine list, so it "
                                  "cannot be fenced", "use distcloud ha corosync-conf, and remove a former node with "
                                  f"crm_node --force --remove {host}")

    def check_qdevice(self) -> Iterator[Problem]:
        witness, serving = self.votes.witness, [host for host in self.online if self.nodes[host].attribute != "1"]
        if witness is None:
            return
        if hosts := [host for host in self.online if host not in self.votes.with_daemon]:
            yield self.of_all("qdevice", f"the QDevice does not run on {listed(hosts)}", "run systemctl enable --now "
                              f"corosync-qdevice there; if that fails, make its certificates as {PAGE} says")
        if hosts := [host for host in serving if host in self.votes.with_daemon - self.votes.with_vote]:
            is_down = any(witness in (m["address"], m["name"]) and m["state"] == "down" for m in self.machines)
            yield self.of_all("qnetd", f"the QDevice gives no vote to {listed(hosts)}", f"bring the witness {witness} back"
                              if is_down else f"run systemctl enable --now corosync-qnetd on {witness}, and open its TCP port "
                              "5403; journalctl -u corosync-qdevice says more", not is_down)

    def check_hosts(self) -> Iterator[Problem]:
        for host, node in self.nodes.items():
            answer = self.answers.get(host)
            if not node.online:
                yield Problem("host-down", f"{host} is down, or its Pacemaker is", "start it, and see crm_mon -1", False)
                continue
            if node.standby:
                yield Problem("host-standby", f"{host} is in standby or maintenance, and takes no guest",
                              f"run crm_attribute --node {host} --delete with --name standby or --name maintenance", False)
            if node.attribute is None or (isinstance(answer, probe.Facts) and not answer.service):
                yield self.of_all("service", f"nothing would stop the guests of {host} when it is cut off",
                                  "run systemctl enable --now distcloud-pacemaker there")
            if answer is None:
                yield Problem("host-cut-off", f"the datastore does not serve {host}", "see distcloud quorate there", False)
            elif isinstance(answer, Failed):
                yield self.unanswered(host, answer)
            else:
                yield from self.check_facts(host, answer)

    def no_login(self, source: str, targets: Iterable[str], why: str) -> Problem:
        return self.of_all("ssh", f"root on {source} cannot log in to {listed(targets)}, so guests cannot migrate: {why}",
                           "give each hypervisor the others' host keys and root's public keys, as with ssh-copy-id")

    def unanswered(self, host: str, failure: Failed) -> Problem:
        if failure.code == SSH_FAILED:
            return self.no_login(crm.this_host(), [host], failure.said)
        if failure.code == os.EX_USAGE:
            return Problem("host-old", f"{host} has an earlier release, and is not checked", "upgrade it", False)
        return self.of_all("host-silent", f"{host} cannot be checked: {failure.said}", "see its load and its journal", False)

    def check_facts(self, host: str, facts: probe.Facts) -> Iterator[Problem]:
        if facts.missing_agents:
            yield self.of_all("agents", f"{host} lacks {listed(facts.missing_agents)}", "see INSTALLATION in distcloud-ha(8)")
        if facts.libvirt_failure:
            yield self.of_all("libvirt", f"libvirt on {host} does not work: {facts.libvirt_failure}",
                              "run systemctl restart libvirtd there, which guests outlive", False)
        if facts.mount_failure:
            yield self.of_all("mount-hangs", f"{host} cannot read the definitions: {facts.mount_failure}",
                              "see distcloud status", False)
        if facts.ssh_failures:
            yield self.no_login(host, sorted(facts.ssh_failures), next(iter(facts.ssh_failures.values())))
        if guests := [name for name, guest in facts.guests.items() if guest.unshared]:
            yield self.of_guests(guests, "mount-unshared", f"libvirt on {host} does not take the mount for shared storage, so a "
                                 "reboot there would restart its guests", "set mount_type there, as how-to/libvirt.md says")

    def check_guests(self) -> Iterator[Problem]:
        for name in self.wanted:
            guest = self.guests[name]
            if not guest.managed and not self.state.option("maintenance-mode"):
                yield self.of_guests([name], "unmanaged", f"Pacemaker does not manage {name}", "delete its meta attribute "
                                     "is-managed or maintenance with crm_resource, or end its host's maintenance")
            elif guest.off:
                yield self.of_guests([name], "guest-down", f"{name} does not run", "crm_mon -1rf says why", False)

    def check_definitions(self) -> Iterator[Problem]:
        hosts_by_fault: dict[tuple[str, str], list[str]] = {}
        for host, facts in self.facts.items():
            for name, guest in facts.guests.items():
                for fault in guest.faults:
                    hosts_by_fault.setdefault((name, fault), []).append(host)
        for (name, fault), hosts in hosts_by_fault.items():
            where = "" if len(hosts) == len(self.facts) else f", on {listed(hosts)}"
            yield self.of_guests([name], "definition", f"the definition of {name}{where}: {fault}",
                                 f"correct that, and repeat distcloud ha protect {name} on its host")

    def unsurvived(self, code: str, who: str, suffice: Callable[[set[str]], bool], down: set[str], remedy: str,
                   hits_all: bool) -> Iterator[Problem]:
        """`suffice` gets the machines that are gone."""
        always = [loss for loss in self.losses if not suffice(set(loss.hosts))]
        at_present = [loss for loss in self.losses if loss not in always and not suffice(down | loss.hosts)]
        for losses in filter(None, (always, at_present)):
            yield Problem(code, f"{who} would have no quorum without {' or '.join(f'{x.kind} {x.name}' for x in losses)}",
                          remedy if losses is always else f"bring {listed(sorted(down))} back", losses is always,
                          self.wanted if hits_all else self.guests_on(*losses), losses)

    def check_votes(self) -> Iterator[Problem]:
        """Guests that run outlive corosync's quorum, but not the datastore's."""
        voters = [machine for machine in self.machines if machine["vote"]]
        yield from self.unsurvived("corosync-votes", "corosync", lambda gone: self.votes.suffice(self.nodes.keys() - gone),
                                   self.nodes.keys() - set(self.online),
                                   f"use the file of distcloud ha corosync-conf, as {PAGE} says", False)
        yield from self.unsurvived("datastore-votes", "the datastore",
                                   lambda gone: 2 * sum(voter["name"] not in gone for voter in voters) > len(voters),
                                   {voter["name"] for voter in voters if voter["state"] == "down"},
                                   "give it votes in three places, as how-to/change-the-votes.md says", True)
        policy, sites = distcloud("policy", "show"), [loss for loss in self.losses if loss.kind == "site"]
        if sites and policy["applies"] and policy["alone"] == "wait":
            yield Problem("policy", "after the loss of a site, every fsync in the other would wait",
                          "run distcloud policy set --alone go-on", True, self.wanted, sites)

    def lacks_memory(self, loss: Loss) -> bool:
        """The largest guest goes to the host with most free memory, and so on. A host that was not asked may have enough."""
        hosts = [host for host, node in self.nodes.items() if node.takes_guests() and host not in loss.hosts]
        if any(host not in self.facts for host in hosts):
            return False
        free = [self.facts[host].free_bytes for host in hosts]
        for needed in sorted((probe.memory_of(name, self.facts.values()) for name in self.guests_on(loss)), reverse=True):
            free.sort()
            if not free or free[-1] < needed:
                return True
            free[-1] -= needed
        return False

    def check_memory(self) -> Iterator[Problem]:
        if losses := list(filter(self.lacks_memory, self.losses)):
            yield Problem("memory", "the other hosts lack the free memory for the guests of " +
                          " or ".join(f"{loss.kind} {loss.name}" for loss in losses),
                          "stop or shrink guests, or add memory or a host", False, self.guests_on(*losses), losses)


def status() -> dict[str, Any]:
    """As struct ha_status in status.c."""
    try:
        assessment = Assessment()
        guests, losses, problems = assessment.guests, assessment.losses, assessment.problems
        at_risk = any(problem.guests for problem in problems)
    except Refusal as e:
        guests, losses, at_risk = {}, [], True
        problems = [Problem("no-answer", f"{os.uname().nodename} cannot check the guests: {e}",
                            "see systemctl status corosync pacemaker, and distcloud status", False)]
    return {"at_risk": at_risk,
            "guests": [{"name": name, "host": guest.host, "at_risk": any(name in problem.guests for problem in problems)}
                       for name, guest in sorted(guests.items())],
            "losses": [{"kind": loss.kind, "name": loss.name, "at_risk": any(loss in problem.losses for problem in problems)}
                       for loss in losses],
            "problems": [{"code": p.code, "text": p.text, "remedy": p.remedy, "lasting": p.lasting, "guests": p.guests}
                         for p in problems]}
