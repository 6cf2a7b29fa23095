#!/usr/bin/env python3
"""Follows docs/how-to/high-availability.md for two rooms, with a real QDevice and the two booted guests of failover.py. After each
event every guest has one QEMU, all its commits, and the expected number of boots.

usage: two_rooms.py BINDIR DIRECTORY [EVENT...]      exit status 77: no systemd-nspawn or no debootstrap
"""

import contextlib
import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.cities import expect
from lab.install.containers import REBOOTED
from lab.pacemaker import hypervisors
from lab.pacemaker.guests import SECONDS, Protected, broken, named
from lab.pacemaker.migrating import WORKER, ends, has_preference, place, slow_migration
from cluster import wait_for

FAILOVER_SECONDS = int(os.environ.get("FAILOVER_SECONDS", 30))


def qdevice(ha):
    with ha.restarts("the QDevice and the policy are broken"):
        with broken(ha.hosts["hv3"], "systemctl stop corosync-qdevice", "systemctl start corosync-qdevice"):
            named(ha.first, "qdevice", "does not run on hv3")
        with broken(ha.hosts["witness"], "systemctl stop corosync-qnetd", "systemctl start corosync-qnetd"):
            named(ha.first, "qnetd", "gives no vote")
        with broken(ha.first, "distcloud policy set --alone wait", "distcloud policy set --alone go-on"):
            named(ha.first, "policy", "fsync")
    ha.first.soon_says("distcloud ha status", "failover: would work")


def interrupted(ha):
    place(ha, "hv1", "hv1")
    with ha.restarts("a migration is interrupted"), slow_migration(ha, ha.web, ha.hosts["hv3"]) as command:
        ha.first.says("distcloud ha migrate web hv4", "migrating already", well=(2,))
        command.host.run("kill -INT $(pgrep -f '[d]istcloud-ha migrate')")
        ends(command, 2, "web stays on hv1")
    with ha.restarts("its command is killed"), slow_migration(ha, ha.web, ha.hosts["hv3"]) as command:
        command.host.run("kill -KILL $(pgrep -f '[d]istcloud-ha migrate')")
        ends(command, 2, "was killed")
    expect(ha.web.host() is ha.first and not has_preference(ha.first), "it has not been undone")
    with ha.restarts("its worker is killed, and the guest arrives"), slow_migration(ha, ha.web, ha.hosts["hv3"]):
        ha.first.run(f"kill -KILL {WORKER}; virsh migrate-setspeed web 1000")
        wait_for("Pacemaker to find it", lambda: "hv3" in ha.first.run("crm_resource --resource web --locate"), SECONDS, 2)


def host_dies_beside_a_migration(ha):
    place(ha, "hv1", "hv3")
    with ha.restarts("a host dies while another's guest migrates", ha.db), slow_migration(ha, ha.web, ha.hosts["hv4"]) as command:
        lost, began = [ha.hosts["hv3"]], time.monotonic()
        ha.sites.power_off(lost)
        took = ha.fail_over(lost, began, [ha.db])["db"]
        expect(command.poll() is None and took <= FAILOVER_SECONDS, f"the failover has taken {took} s")
        ha.first.run("virsh migrate-setspeed web 1000")
        ends(command, 0, "web runs on hv4")
        ha.sites.power_on(lost)


def source_dies(ha):
    """Its target still has a QEMU that waits for the memory."""
    place(ha, "hv4", "hv1")
    with ha.restarts("a host dies while its guest migrates", ha.web), slow_migration(ha, ha.web, ha.hosts["hv3"]) as command:
        lost, began = [ha.hosts["hv4"]], time.monotonic()
        ha.sites.power_off(lost)
        ha.fail_over(lost, began, [ha.web])
        ends(command, 2, "does not answer")
        ha.sites.power_on(lost)


@contextlib.contextmanager
def held_hand_over(ha, target):
    """The guest has arrived, and Pacemaker does not know that yet."""
    source = ha.web.host()
    with slow_migration(ha, ha.web, target) as command:
        source.run(f"kill -STOP {WORKER}; virsh migrate-setspeed web 1000")
        wait_for("the guest to arrive", lambda: ha.web.hosts() == [target], SECONDS, 1)
        yield command


def hand_over(ha):
    place(ha, "hv1", "hv1")
    with ha.restarts("Pacemaker probes during a hand-over"), held_hand_over(ha, ha.hosts["hv4"]) as command:
        ha.first.run(f"crm_resource --refresh --resource web; crm_resource --wait; kill -CONT {WORKER}", seconds=SECONDS)
        ends(command, 0, "web runs on hv4")
    with ha.restarts("the source dies during a hand-over"), held_hand_over(ha, ha.hosts["hv3"]) as command:
        ha.sites.power_off([ha.hosts["hv4"]])
        ha.first.soon_says("crm_resource --resource web --locate", "hv3")
        ends(command, 2, "does not answer")
        ha.sites.power_on([ha.hosts["hv4"]])
    wait_for("the service to remove the preference", lambda: not has_preference(ha.first), SECONDS, 2)
    with ha.restarts("the guest dies during a hand-over, and cannot start on the target", ha.web):
        target = ha.hosts["hv2"]
        with held_hand_over(ha, target) as command, broken(target, "chmod -x /usr/bin/virsh", "chmod +x /usr/bin/virsh"):
            target.run("kill -KILL $(cat /run/libvirt/qemu/web.pid)")
            ha.hosts["hv3"].run(f"kill -CONT {WORKER}")
            ends(command, 2, "may have been stopped or restarted")
            expect(not has_preference(ha.first), "Pacemaker would try the target again")


def room_dies(ha):
    ha.site_dies(ha.together().site)


def link_is_cut(ha):
    """The room that stops has one guest."""
    place(ha, "hv1", "hv2")
    ha.sites.set_loss(1, "osaka", "kanazawa")
    began = time.monotonic()

    def verdict():
        noes = [name for name in ("hv1", "hv2") if ha.hosts[name].run("distcloud quorate", (0, 1)).startswith("no")]
        return len(noes) == 1 and ha.hosts[noes[0]]
    lost = wait_for("a verdict", verdict, 60, 1)
    stopped = ha.web if lost is ha.first else ha.db
    with ha.restarts("only the link between the rooms is cut", stopped):
        ha.fail_over(ha.hosts_in(lost.site), began, [stopped])
        wait_for("the old guest to end", lambda: len(stopped.hosts()) == 1, SECONDS, 1)
        ha.sites.set_loss(0)


def reboots(ha):
    """Pacemaker itself migrates the guests of the first host."""
    place(ha, "hv1", "hv1")
    for name in "hv1", "hv2", "hv3", "hv4":
        host = ha.hosts[name]
        with ha.restarts(f"{name} reboots"):
            if name == "hv1":
                host.run("systemctl reboot")
            else:
                ha.reader.repeat("Reboot", "hv2", host, {"hv2": name})
            host.wait_off(REBOOTED)
            host.boot()


EVENTS = {event.__name__: event for event in (
    qdevice, interrupted, host_dies_beside_a_migration, source_dies, hand_over, room_dies, link_is_cut, reboots)}


def test(sites):
    ha = Protected(sites)
    ha.set_up("Or in two rooms")
    for name in sys.argv[3:] or EVENTS:
        EVENTS[name](ha)


if __name__ == "__main__":
    sys.exit(hypervisors.main(test, hypervisors.TwoRooms))
