#!/usr/bin/env python3
"""Disturbs `distcloud ha migrate` between the only two hypervisors of a cluster, in ways that have troubled other products. Unlike
in the other tests, the migrations are live. After each event every guest has one QEMU, all its commits, and the expected number
of boots.

usage: migrations.py BINDIR DIRECTORY [EVENT...]      exit status 77: no systemd-nspawn or no debootstrap
"""

import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.cities import expect
from lab.install.containers import REBOOTED
from lab.pacemaker import hypervisors
from lab.pacemaker.guests import INIT, SECONDS, Guest, Protected, broken
from lab.pacemaker.migrating import ends, has_preference, place, slow_migration
from cluster import wait_for

# It overwrites 4 MiB of its memory without a pause.
BUSY_INIT = INIT.replace("touch /mnt/log", "yes | head -c 4000000 >/a; while :; do dd if=/a of=/b bs=1M conv=notrunc 2>/dev/null; done &\n"
                                           "touch /mnt/log")
CANCEL_SECONDS = 60


def busy(ha, source, target):
    guest = Guest(ha.sites, "busy")
    ha.make_image(BUSY_INIT)
    guest.create(source, by_nbd=False)
    guest.goes_on()
    source.run("distcloud ha protect busy", seconds=SECONDS)
    with ha.restarts("a busy guest migrates"), slow_migration(ha, guest, target) as command:
        guest.goes_on()
        expect(source.run("virsh domstate busy").strip() == "running", "the migration is not live")
        source.run("virsh migrate-setspeed busy 1000")
        ends(command, 0, "busy runs on hv2")
        guest.goes_on()
        guest.has_lost_nothing()
        expect(guest.host() is target and guest.boots() == 1, "the guest has booted again")
        source.run("distcloud ha stop busy", seconds=SECONDS)


def paused(ha, source, target):
    with ha.restarts("a paused guest migrates"):
        source.says("virsh suspend web; distcloud ha migrate web", "web runs on hv2")
        target.says("sleep 12; virsh domstate web", "paused")       # a monitor has seen it
        target.run("distcloud ha migrate web")
        source.run("virsh resume web")


def powers_off(ha, source, target):
    with ha.restarts("a guest powers itself off while it migrates", ha.web), slow_migration(ha, ha.web, target) as command:
        source.run("virsh qemu-monitor-command web --hmp system_powerdown")
        ends(command, 2, "may have been stopped or restarted")


def is_stopped(ha, source, target):
    with ha.restarts("a guest is stopped while it migrates", ha.web), slow_migration(ha, ha.web, target) as command:
        before = ha.web.console().count("shut down")
        target.says("distcloud ha stop web", "web is off")
        ends(command, 2, "web")
        expect(not ha.web.hosts() and ha.web.console().count("shut down") == before + 1, "the guest was not shut down in order")
        target.run("distcloud ha start web")


def unknown_host_key(ha, source, _target):
    fault = "mv .ssh/known_hosts .; sed -i s/accept-new/yes/ .ssh/config"
    with ha.restarts("the target's host key is not known"), broken(source, fault, "sed -i s/yes/accept-new/ .ssh/config"):
        source.says("distcloud ha migrate web hv2", "web stays on hv1", "host key is known for hv2", well=(2,))


def libvirt_restarts(ha, source, target):
    for host in source, target:
        with ha.restarts(f"libvirtd on {host.name} restarts during a migration"), slow_migration(ha, ha.web, target) as command:
            host.run("systemctl restart libvirtd; virsh list")
            source.run("virsh migrate-setspeed web 1000")
            ends(command, 2, "web stays on hv1")


def target_in_standby(ha, source, target):
    with ha.restarts("the target is put into standby"), slow_migration(ha, ha.web, target) as command:
        with broken(source, "crm_standby --node hv2 --update on", "crm_standby --node hv2 --delete"):
            ends(command, 2, "hv2 takes no guests", CANCEL_SECONDS)


def target_reboots(ha, _source, target):
    with ha.restarts("the target reboots"), slow_migration(ha, ha.web, target) as command:
        target.run("systemctl reboot")
        ends(command, 2, "web stays on hv1", CANCEL_SECONDS)
        target.wait_off(REBOOTED)
        target.boot()


def target_dies(ha, _source, target):
    with ha.restarts("the target dies"), slow_migration(ha, ha.web, target) as command:
        ha.sites.power_off([target])
        ends(command, 2, "web stays on hv1", CANCEL_SECONDS)
        ha.web.goes_on()
        ha.sites.power_on([target])


def left_paused(ha, source, target):
    """libvirt cannot know whether the target has begun to run the guest."""
    with ha.restarts("a migration breaks off after the copy", ha.web), slow_migration(ha, ha.web, target) as command:
        target.run("kill -STOP $(pidof libvirtd)")
        source.run("virsh migrate-setspeed web 1000")
        wait_for("the copy to end", lambda: "perform3_done" in source.run("cat /run/libvirt/qemu/web.xml"), SECONDS, 0.3)
        source.run("kill -KILL $(pgrep -f '^virsh --quiet migrate')")
        target.run("kill -KILL $(cat /run/libvirt/qemu/web.pid) $(pidof libvirtd); systemctl restart libvirtd")
        ends(command, 2, "may have been stopped or restarted")


def host_dies(ha, source, _target):
    with ha.restarts("one of the two hosts dies", *ha.guests):
        began = time.monotonic()
        ha.sites.power_off([source])
        ha.fail_over([source], began)
        ha.sites.power_on([source])


EVENTS = {event.__name__: event for event in (
    busy, paused, powers_off, is_stopped, unknown_host_key, libvirt_restarts, target_in_standby, target_reboots, target_dies,
    left_paused, host_dies)}


def test(sites):
    ha = Protected(sites)
    ha.set_up("Or in two rooms")
    for name in sys.argv[3:] or EVENTS:
        with broken(ha.first, hypervisors.NOT_LIVE, hypervisors.LIVE):
            place(ha, "hv1", "hv1")
        EVENTS[name](ha, *sites.hypervisors())
        expect(not has_preference(ha.first), "a preference is left")


if __name__ == "__main__":
    sys.exit(hypervisors.main(test, hypervisors.TwoHosts))
