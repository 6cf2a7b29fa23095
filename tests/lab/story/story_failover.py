"""Guests that restart by themselves. The story's machines have neither systemd nor libvirt, so a thread stands in for
Pacemaker, and ping for corosync. What decides is real: `distcloud quorate`, and the fence agent fence_distcloud."""

import contextlib

from lab.install.cities import expect
from lab.story.disk_model import PAGE
from lab.story.story_guests import PATIENCE, Worker
from lab.story.story_world import say
from lab.story.virtio_machine import FLUSH, WRITE, Request
from cluster import Failure, wait_for

SILENT_FOR = 3      # seconds without an answer to ping


class Manager(Worker):
    """It restarts the guests of a silent host on a node that serves, once the fence agent has agreed. Unlike Pacemaker it
    leaves their old QEMUs running, so that only the datastore keeps those from writing."""
    name = "the cluster manager"

    def __init__(self, guests, nodes):
        self.guests, self.nodes = guests, nodes
        self.refusals, self.restarted = [], {}      # what the agent has said; {guest: its old VirtioMachine}

    def pause(self):
        return 1

    def turn(self):
        for host in {guest.host for guest in self.guests}:
            serving = [node for node in self.nodes if node.run("distcloud quorate", (0, 1)).startswith("yes")]
            if serving and is_silent(host, serving[0]) and self.fence(host, serving[0]):
                for n, guest in enumerate([guest for guest in self.guests if guest.host is host]):
                    self.restart(guest, serving[n % len(serving)])

    def fence(self, host, node):
        said = node.run(f"printf 'action=off\\nplug={host.name}\\n' | fence_distcloud && echo done", (0, 1), PATIENCE)
        say(f"{node.name} asks whether {host.name} is fenced: {said.splitlines()[0]}")
        if not said.endswith("done\n"):
            self.refusals.append(said)
        return said.endswith("done\n")

    def restart(self, guest, node):
        old, guest.host = guest.machine, node
        guest.is_about_to_crash()
        old.is_abandoned = True
        guest.recover([node])
        wait_for(f"{guest.name} to start on {node.name}", lambda: has_started(guest, node), PATIENCE, 1)
        say(f"{guest.name} has restarted on {node.name}, with all its commits")
        self.restarted[guest] = old

    def has_restarted(self, world, guests):
        world.wait(f"{[guest.name for guest in guests]} to restart", lambda: set(guests) <= set(self.restarted))
        for guest in guests:
            guest.goes_on()


def is_silent(host, node):
    return not node.run(f"ping -c 1 -i 0.3 -w {SILENT_FOR} {host.address} >/dev/null 2>&1 && echo answers", (0, 1, 2))


def has_started(guest, node):
    """A start that has met a lock is repeated, as by Pacemaker (trap H6)."""
    try:
        guest.start(node)
    except Failure as e:
        expect(any(words in str(e) for words in ('" lock', "has locked it", "writer by NBD")), str(e))
        say(str(e))
        return False
    return True


@contextlib.contextmanager
def protected(world, guests, nodes):
    """nodes: the hosts that run the manager. They have to outlive it."""
    manager = world.begin_worker(Manager(guests, nodes))
    yield manager
    manager.end()
    world.check()


def only_seems_lost(world, manager, host):
    """The manager no longer hears a host that the datastore serves."""
    host.firewall("icmp type echo-request drop")
    world.wait("the fence agent's answer", lambda: manager.restarted or any("holds locks" in said for said in manager.refusals))
    host.firewall()
    expect(not manager.restarted, f"{host.name} counts as fenced: {manager.refusals}")


def end_old_machines(manager):
    """Their hosts are served again. Each tries one more commit, which has to fail."""
    for guest, old in manager.restarted.items():
        old.is_abandoned = False
        old.wait_idle(0)
        try:
            for request in (Request(WRITE, 0, b"\xff" * PAGE), Request(FLUSH, 0, None)):
                old.do(0, [request])
        except Failure as e:
            expect("gets an I/O error" in str(e), str(e))
        else:
            raise Failure(f"the old {guest.name} on {old.qemu.host.name} can still commit")
        say(f"the old {guest.name} on {old.qemu.host.name} gets I/O errors")
        old.qemu.kill()
        old.qemu.close()
        old.qemu.host.run(f"sync {' '.join(guest.paths())}", (0, 1), PATIENCE)    # as the guests' agent does (trap H13)
