#!/usr/bin/env python3
"""Follows docs/how-to/high-availability.md with the package, corosync, Pacemaker, libvirt and two booted guests, one on the mount
and one by NBD, in three sites at 50 ms. After each event every guest has one QEMU, all its commits, and the expected number of boots.

usage: failover.py BINDIR DIRECTORY [EVENT...]      exit status 77: no systemd-nspawn or no debootstrap
"""

import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.cities import expect
from lab.install.containers import REBOOTED
from lab.pacemaker import hypervisors
from lab.pacemaker.guests import SECONDS, Protected
from cluster import wait_for

LONGER_THAN_A_FAILOVER = 40


def site_dies(ha):
    """The one with half of all hosts (H10)."""
    ha.move_to(ha.first)
    ha.site_dies("osaka")


def site_is_cut_off(ha):
    """The guests then return to the host that has dropped their unsynced writes (H13)."""
    host = ha.together()
    ha.site_is_cut_off(host.site)
    ha.move_to(host)


def one_link(ha):
    host = ha.together()
    for other in sorted(hypervisors.NETWORKS.keys() - {host.site}):
        with ha.restarts(f"the link between {host.site} and {other} is cut"):
            ha.sites.set_loss(1, host.site, other)
            time.sleep(LONGER_THAN_A_FAILOVER)
            for guest in ha.guests:
                guest.goes_on()
            ha.sites.set_loss(0)


def loss(ha):
    with ha.restarts("all links lose 1 %"):
        ha.sites.set_loss(0.01)
        time.sleep(60)
        ha.sites.set_loss(0)


def short_cut(ha):
    site = ha.together().site
    with ha.restarts(f"{site} is cut off for 4 s"):
        ha.sites.set_loss(1, site)
        time.sleep(4)
        ha.sites.set_loss(0)
        time.sleep(15)      # until corosync would have noticed


def corosync_dies(ha):
    """On the host to which both guests have just migrated, one of them by Pacemaker's own means."""
    other = ha.together()
    host = next(host for host in ha.sites.hosts if host is not other)
    with ha.restarts(f"Pacemaker migrates web to {host.name}"):
        host.run(f"crm_resource --resource web --move --node {host.name}; crm_resource --wait; crm_resource --resource web --clear",
                 seconds=SECONDS)
    ha.move_to(host)
    wait_for("the migrations to be forgotten", lambda: 'operation="migrate_to"' not in host.run("cibadmin --query"), SECONDS, 2)
    with ha.restarts("corosync dies, and cannot start until the fence agent has said no (H2)"):
        other.run("stonith_admin --cleanup --history '*'")
        host.run("chmod -x /usr/sbin/corosync; systemctl kill --signal=KILL corosync")
        wait_for("fencing to fail", lambda: "Failed Fencing" in other.run("crm_mon -1"), SECONDS, 2)
        host.run("chmod +x /usr/sbin/corosync")


def idle_host_is_fenced(ha):
    idle = next(host for host in reversed(ha.sites.hosts) if host not in (ha.web.host(), ha.db.host()))
    with ha.restarts("a host without guests hears that it was fenced, and rejoins"):
        before = idle.run("pidof pacemakerd")
        ha.web.host().run(f"stonith_admin --fence {idle.name}")
        wait_for("a new Pacemaker", lambda: idle.run("pidof pacemakerd", (0, 1)) not in ("", before), SECONDS, 1)


def upgrade(ha):
    with ha.restarts("the package is installed again, and all servers restart (H12)"):
        for host in ha.sites.hosts:
            ha.sites.install(host)
        for step in ("restart distcloud@hint", "restart distcloud@core", "reload distcloud@access"):
            for host in ha.sites.hosts:
                host.run(f"systemctl {step}")
                ha.sites.healthy()


def slips(ha):
    host = ha.together()
    with ha.restarts("the configuration has a slip, and a guest's definition has another disk"):
        host.run("f=/etc/distcloud/distcloud.conf; cp $f good; echo 'slip = 1' >>$f; sleep 10; cat good >$f")
        host.says("distcloud ha unprotect web; virsh dumpxml --inactive web >web.xml; sed s/disk0/disk1/ web.xml >other.xml; "
                  "virsh define other.xml; distcloud ha protect web", "runs with other disks", well=(2,))
        host.run("virsh define web.xml; distcloud ha protect web")


def libvirt_hangs(ha):
    host = ha.together()
    with ha.restarts("a guest is paused by hand, and libvirtd hangs and restarts"):
        host.run("virsh suspend web; sleep 12; virsh resume web; kill -STOP $(pidof libvirtd); sleep 16; "
                 "kill -KILL $(pidof libvirtd); systemctl restart libvirtd; virsh list")


def all_links(ha):
    with ha.restarts("all links are cut", *ha.guests):
        ha.sites.set_loss(1)
        wait_for("all guests to end", lambda: not any(guest.hosts() for guest in ha.guests), SECONDS, 2)
        ha.sites.set_loss(0)


def disk_is_lost(ha):
    host = ha.together()
    with ha.restarts("the access server loses the guests' handles (H7)", *ha.guests):
        host.run("kill -KILL $(pgrep '^distcloud-(acce|keep)'); systemctl stop distcloud@access; systemctl start distcloud@access")


def local_durability(ha):
    host = ha.together()
    for guest in ha.guests:
        for takeover, words in (("manual", "has no --takeover time"), ("30s", "restarts after 30 s")):
            host.says(f"distcloud durability set --yes /vm/{guest.name} local --takeover {takeover}; "
                      f"distcloud ha protect {guest.name}", words)
    wait_for("intent logs", lambda: all(group["logs"] for group in host.json("durability show")["groups"]), SECONDS, 2)
    for guest in ha.guests:
        guest.may_lose += 2     # commits within the lag (H9)
    ha.site_dies(host.site)


def reboot(ha):
    host = ha.hosts["hv2"]
    ha.move_to(host)
    with ha.restarts("their host reboots"):
        ha.reader.follow("Reboot")
        host.wait_off(REBOOTED)
        host.boot()


def administration(ha):
    with ha.restarts("a guest is shut down and started, while its definition is away at first", ha.web):
        ha.reader.follow("Shut")
        expect(not ha.web.hosts() and "shut down" in ha.web.console(), "the guest was not shut down in order")
        ha.first.run("mv /datastore/vm/web/web.xml /datastore/vm/web/away")
        ha.first.run("crm_resource --resource web --meta --delete-parameter target-role")
        ha.first.soon_says("crm_mon -1f", "No such file")
        ha.first.run("mv /datastore/vm/web/away /datastore/vm/web/web.xml")
        ha.reader.follow("Start")
    ha.move_to(ha.first)
    with ha.restarts("the protection ends, is refused, and begins again"):
        for verb in ("protect", "unprotect"):
            ha.hosts["hv3"].says(f"distcloud ha {verb} web", "on hv1: run this there", well=(2,))
        ha.first.run("crm_attribute --name stop-orphan-resources --update true")    # as a later Pacemaker will behave
        ha.reader.follow("End")
        ha.settle()
        expect("web" not in ha.first.run("crm_mon -1r").partition("Failed")[0], "Pacemaker still shows the guest")
        ha.first.says("virsh list --persistent --no-autostart", "web")
        ha.first.says("distcloud ha unprotect web", "is not protected", well=(2,))
        ha.first.says("distcloud ha protect wbe", "has no guest wbe", well=(2,))
        ha.first.says("virsh attach-disk --config web /root/guest.raw vdb; distcloud ha protect web",
                      "disk vdb: /root/guest.raw is not on a mount", well=(2,))
        other = "--scope resources --xml-text '<primitive id=\"other\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>'"
        ha.first.says(f"virsh detach-disk --config web vdb; cibadmin --create {other}; distcloud ha protect web",
                      "cannot fence: other", well=(2,))
        ha.first.says(f"cibadmin --delete {other}; echo notes >/datastore/vm/web/web.xml; distcloud ha protect web",
                      "would be overwritten", well=(2,))
        ha.first.run("rm /datastore/vm/web/web.xml; distcloud ha protect web")


# Local durability comes last, since it may lose commits.
EVENTS = {event.__name__: event for event in (
    site_dies, site_is_cut_off, one_link, loss, short_cut, corosync_dies, idle_host_is_fenced, upgrade, libvirt_hangs,
    slips, all_links, disk_is_lost, reboot, administration, local_durability)}


def test(sites):
    ha = Protected(sites)
    ha.set_up()
    for name in sys.argv[3:] or EVENTS:
        EVENTS[name](ha)
    if not sys.argv[3:]:
        ha.reader.page.take("Or in two rooms")  # two_rooms.py follows that
        ha.reader.page.check_all_taken()


if __name__ == "__main__":
    sys.exit(hypervisors.main(test, hypervisors.PackagedHypervisors))
