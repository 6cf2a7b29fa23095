#!/usr/bin/env python3
"""Breaks each condition of `distcloud ha status` under real corosync, Pacemaker and libvirt, and sees it named. Also what
`ha protect` refuses, and what must reboot no guest. Only the guest that shuts down boots a system. two_rooms.py has the QDevice.

usage: checks.py BINDIR DIRECTORY [PART...]      exit status 77: no systemd-nspawn or no debootstrap
"""

import contextlib
import glob
import os
import shutil
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.install.cities import expect
from lab.monitoring.alerting import alerts_for
from lab.pacemaker import hypervisors
from lab.pacemaker.guests import DISK, DOMAIN, SECONDS, Protected, broken, named
import guest_image
from cluster import run, wait_for

WITHOUT_CHECKS = "4932decb"     # release 0.5.0
WEB_XML = "/datastore/vm/web/web.xml"
NEW_MOUNT = "systemctl stop distcloud@access; sed -i '{}' /etc/distcloud/distcloud.conf; systemctl start distcloud@access"
SCRAPE = "python3 -c 'import urllib.request as r; print(r.urlopen(\"http://127.0.0.1:7280/metrics\").read().decode().strip())'"
# Its guest agent stays to the end of a shutdown, which takes 10 s.
SLOW_INIT = """#!/bin/sh
mount -t proc proc /proc; mount -t devtmpfs dev /dev; mount -t sysfs sys /sys
for m in {modules}; do modprobe $m; done
/bin/busybox --install -s /bin; mkdir -p /sbin
printf '#!/bin/sh\\n(sleep 10; echo "shut down"; poweroff -f) >/dev/ttyS0 2>&1 &\\n' >/sbin/shutdown; chmod +x /sbin/shutdown
until [ -e /dev/vport*p1 ]; do sleep 1; done
exec /usr/sbin/qemu-ga -p /dev/vport*p1 -t /tmp -f /tmp/pid
"""


def define(host, name, *changes):
    image = f"/datastore/vm/{name}/disk0.raw"
    xml = DOMAIN.format(name=name, disk=DISK.format(image).replace("<driver", "<driver error_policy='stop'"))
    for old, new in changes:
        xml = xml.replace(old, new)
    host.write("/root/guest.xml", xml)
    host.run(f"mkdir -p $(dirname {image}); truncate -s 1M {image}; virsh define guest.xml")


def set_up(ha):
    ha.reader.follow("1.", "2.")
    ha.settle()
    ha.first.run(hypervisors.NOT_LIVE)
    ha.first.says("distcloud ha status", "no guest is protected")
    for name in "web", "db":
        define(ha.first, name)
        ha.first.run(f"virsh start {name}; distcloud ha protect {name}", seconds=SECONDS)
    ha.reader.follow("4.")


@contextlib.contextmanager
def same_processes(ha):
    before = ha.first.run("cat /run/libvirt/qemu/web.pid /run/libvirt/qemu/db.pid")
    yield
    ha.settle()
    expect(ha.first.run("cat /run/libvirt/qemu/web.pid /run/libvirt/qemu/db.pid") == before, "a guest has restarted")


def hosts(ha):
    other = ha.hosts["hv2"]
    with broken(other, "systemctl stop distcloud-pacemaker", "systemctl start distcloud-pacemaker"):
        named(ha.first, "service", "guests of hv2")
    with broken(other, "mv /usr/sbin/fence_distcloud .", "mv fence_distcloud /usr/sbin"):
        named(ha.first, "agents", "hv2 lacks /usr/sbin/fence_distcloud")
    with broken(other, "mv .ssh/lab .", "mv lab .ssh"):
        named(ha.first, "ssh", "root on hv2 cannot log in to hv1, hv3 and hv4")
    with broken(other, "mv .ssh/authorized_keys .", "mv authorized_keys .ssh"):
        named(ha.first, "ssh", "root on hv1 cannot log in to hv2")
    with broken(other, "virsh list; kill -STOP $(pidof libvirtd)", "kill -CONT $(pidof libvirtd)"):
        began = time.monotonic()
        named(ha.first, "libvirt", "on hv2", lasting=False)
        expect(time.monotonic() - began < 40, "ha status waits for libvirt")
    with broken(other, "crm_attribute --node hv2 --name standby --update on", "crm_attribute --node hv2 --name standby --delete"):
        named(ha.first, "host-standby", "hv2", lasting=False, guests=[])
        ha.first.says("distcloud ha migrate web hv2", "would not migrate web to hv2", well=(2,))


def unchecked_hosts(ha):
    other, link = ha.hosts["hv2"], "/usr/local/sbin/distcloud-ha"
    run(["sh", "-c", f"git -C {folders.SOURCE} archive {WITHOUT_CHECKS} cli/pacemaker | tar -xC {other.root}/root"])
    with broken(other, f"mv {link} today; ln -s /root/cli/pacemaker/distcloud-ha {link}", f"mv today {link}"):
        named(ha.first, "host-old", "hv2 has an earlier release", lasting=False, guests=[])
    with broken(other, "mv .bashrc bashrc; echo 'sleep 40' >.bashrc", "mv bashrc .bashrc"):
        named(ha.first, "host-silent", "hv2 cannot be checked: no answer within 30 s", lasting=False)


def mount_hangs(ha):
    """Too briefly for Pacemaker, and then for longer."""
    other = ha.hosts["hv4"]
    with broken(other, "systemctl kill --signal=STOP distcloud@access", "systemctl kill --signal=CONT distcloud@access"):
        named(ha.first, "mount-hangs", "hv4", lasting=False)
        named(ha.first, "host-cut-off", "hv4", lasting=False, guests=[])


def pacemaker(ha):
    def attribute(name, value):
        return broken(ha.first, f"crm_attribute --name {name} --update {value}", f"crm_attribute --name {name} --delete")

    def meta(resource, name, value):
        return broken(ha.first, f"crm_resource --resource {resource} --meta --set-parameter {name} --parameter-value {value}",
                      f"crm_resource --resource {resource} --meta --delete-parameter {name}")
    with attribute("stonith-enabled", "false"):
        named(ha.first, "fencing-off", "turned off")
    with meta("distcloud-fencing", "target-role", "Stopped"):
        named(ha.first, "fence-device", "stopped")
    with broken(ha.first, "cibadmin --delete --xml-text '<primitive id=\"distcloud-fencing\"/>'", "distcloud ha protect web"):
        named(ha.first, "fencing-off", "no fence device")
    with attribute("maintenance-mode", "true"):
        named(ha.first, "maintenance", "maintenance mode")
    with meta("web", "is-managed", "false"):
        named(ha.first, "unmanaged", "web", guests=["web"])
        ha.first.says("distcloud ha stop web", "does not manage web", well=(2,))
    node = "--scope nodes --xml-text '<node id=\"99\" uname=\"hv9\"/>'"
    with broken(ha.first, f"cibadmin --create {node}", "crm_node --force --remove hv9"):
        named(ha.first, "node-name", "hv9")


def definitions(ha):
    for change, code, words, lasting in (
            (f"chmod 666 {WEB_XML}", "definition", "others than root can change", True),
            (f"rm {WEB_XML}", "definition", "No such file", True),
            (f"sed -i s/disk0/disk1/ {WEB_XML}", "definition", "on hv1: it runs with other disks", True),
            (f"sed -i 's/<os>/<os firmware=\"efi\">/' {WEB_XML}", "definition", "UEFI variables", True),
            (f"sed -i 's/<memory unit=.KiB./<memory unit=\"GiB\"/' {WEB_XML}", "memory", "host hv1 or site osaka", False)):
        with broken(ha.first, f"cp -p {WEB_XML} good.xml; {change}", f"cp -p good.xml {WEB_XML}"):
            named(ha.first, code, words, lasting=lasting, guests=["web"] if code == "definition" else ["web", "db"])


def votes(ha):
    site, other = ha.hosts["hv3"], ha.hosts["hv2"]
    with broken(site, "systemctl stop pacemaker corosync", "systemctl start corosync pacemaker"):
        named(ha.first, "host-down", "hv3", lasting=False, guests=[])
        named(ha.first, "corosync-votes", "site osaka", lasting=False)
        named(site, "no-answer", "hv3 cannot check", lasting=False, guests=[])
    with broken(other, "systemctl stop distcloud@hint distcloud@core distcloud@access",
                "systemctl start distcloud@hint distcloud@core distcloud@access"):
        named(ha.first, "datastore-votes", "host hv1", lasting=False)


def lasting_votes(ha):
    """Half of corosync's votes, and then most of the datastore's, are in osaka."""
    def reconfigure(command):
        for host in ha.sites.hosts:
            host.run(f"cd /etc/corosync; {command}")
        ha.first.run("corosync-cfgtool -R")
    reconfigure("sed -i.good 's/quorum_votes: 2/quorum_votes: 1/' corosync.conf")
    named(ha.first, "corosync-votes", "without site osaka")
    reconfigure("mv corosync.conf.good corosync.conf")
    hints = {server["host"]: server["id"] for server in ha.first.json("status")["servers"] if server["kind"] == "hint"}
    change = "distcloud vote add --yes {}; distcloud vote add --yes --no-vote {}"
    with broken(ha.first, change.format(hints["hv4"], hints["hv3"]), change.format(hints["hv3"], hints["hv4"])):
        named(ha.first, "datastore-votes", "without site osaka")


def guest_down(ha):
    image = "/datastore/vm/lost/disk0.raw"
    define(ha.first, "lost")
    ha.first.run("virsh start lost; distcloud ha protect lost", seconds=SECONDS)
    ha.first.run(f"rm {image}; virsh destroy lost")
    ha.first.soon_says("crm_mon -1f", "No such file")
    named(ha.first, "guest-down", "lost does not run", lasting=False, guests=["lost"])
    ha.first.run("distcloud ha stop lost; distcloud ha unprotect lost", seconds=SECONDS)


def refusals(ha):
    other = ha.hosts["hv4"]
    define(ha.first, "uefi", ("<os>", "<os firmware='efi'>"), ("'pc'", "'q35'"))
    ha.first.says("distcloud ha protect uefi", "UEFI variables", well=(2,))
    define(ha.first, "new")
    with broken(other, NEW_MOUNT.format("s/^mount_type/#&/"), NEW_MOUNT.format("s/^#mount_type/mount_type/")):
        ha.settle()
        named(ha.first, "mount-unshared", "libvirt on hv4")
        ha.first.says("virsh start --paused new; distcloud ha protect new", "new could not fail over", "libvirt on hv4", well=(2,))
        ha.first.run("distcloud ha protect web")
        ha.first.says("distcloud ha protect --force new", "warning: libvirt on hv4", "new is protected")
        ha.first.says("distcloud ha stop new", "new is off")
        ha.first.says("distcloud ha start new", "new runs on")


def unasked(ha):
    """The alert is that of the shipped rules for the real metrics."""
    voter = ha.hosts["hv2"]
    for host in ha.sites.hosts:
        host.write("/usr/sbin/sendmail", "#!/bin/sh\ncat >>/run/mails\n")
        host.run("chmod +x /usr/sbin/sendmail; touch /run/mails")
    voter.run("printf '[server hint]\\nhttp = 127.0.0.1:7280\\n' >>/etc/distcloud/distcloud.conf; systemctl restart distcloud@hint")
    ha.first.run("distcloud notify set --after 10s root")

    def alerts():
        return [alert for alert in alerts_for({"hv2": voter.run(SCRAPE)}, ha.sites.directory) if "guests-at-risk" in alert]

    def mails():
        return "".join(host.run("cat /run/mails") for host in ha.sites.hosts)

    def warnings():
        return [check["text"] for check in ha.first.json("status")["checks"] if check["code"] == "guests-at-risk"]
    with broken(ha.first, "systemctl stop distcloud-pacemaker", "systemctl start distcloud-pacemaker"):
        found = wait_for("the warning", warnings, SECONDS, 5)
        expect(len(found) == 1 and "guests of hv1" in found[0], f"status says {found}")
        expect(wait_for("the alert", alerts, 60, 2)[0][0] == "DistcloudWarning", "it fires another alert")
        wait_for("the mail", lambda: "protected guests may not fail over" in mails(), SECONDS, 5)
        print(mails(), flush=True)
    wait_for("the warning to end", lambda: not warnings(), SECONDS, 5)


def settings(ha):
    """Pacemaker has found these guests running."""
    ha.first.run("crm_resource --resource web --meta --set-parameter migrate_uri --parameter-value qemu+ssh://%n:1/system")
    ha.first.says("distcloud ha migrate web hv2", "web stays on hv1", "port 1", well=(2,))
    ha.first.run("crm_resource --resource web --meta --delete-parameter migrate_uri")
    ha.first.says("distcloud ha migrate web hv9", "has no host 'hv9'", well=(2,))
    ha.first.says("distcloud ha migrate wbe", "wbe is not protected", well=(2,))
    ha.first.says("crm_attribute --query --name migration-limit", "value=2")


def slow_shutdown(ha):
    host, scratch = ha.first, f"{ha.sites.directory}/slow"
    guest_image.make_initramfs(ha.sites.kernel, scratch, SLOW_INIT, ["virtio_pci", "virtio_console", "button", "evdev"])
    shutil.copy(glob.glob(f"{ha.sites.kernel}/boot/vmlinuz-*")[0], f"{scratch}/vmlinuz")
    for name in "initramfs", "vmlinuz":
        host.unpack(scratch, name, "/srv")
    host.run("cd /srv/initramfs; for f in /usr/sbin/qemu-ga $(ldd /usr/sbin/qemu-ga | grep -o '/[^ ]*'); do install -D $f .$f; done")
    run(["sh", "-c", f"cd {host.root}/srv/initramfs && find . | cpio -o -H newc --quiet >../initrd"])
    define(host, "slow", (">160<", ">192<"),
           ("</os>", "<kernel>/srv/vmlinuz</kernel><initrd>/srv/initrd</initrd><cmdline>quiet no_timer_check</cmdline></os>"),
           ("</devices>", "<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel></devices>"))
    host.run("virsh start slow; distcloud ha protect slow", seconds=SECONDS)
    wait_for("its agent", lambda: "return" in host.run("virsh qemu-agent-command slow '{\"execute\": \"guest-ping\"}'", (0, 1)), SECONDS, 2)
    host.says("distcloud ha stop slow; cat /var/log/libvirt/slow.console", "slow is off", "shut down")
    host.says("journalctl -t distcloud-audit -n 1", "exit=0: ha stop")


PARTS = {part.__name__: part for part in (
    settings, hosts, unchecked_hosts, mount_hangs, pacemaker, definitions, votes, lasting_votes, guest_down, unasked, refusals,
    slow_shutdown)}


def test(sites):
    ha = Protected(sites)
    set_up(ha)
    for name in sys.argv[3:] or PARTS:
        print(f"{time.strftime('%T')} {name}", flush=True)
        with same_processes(ha):
            PARTS[name](ha)
        ha.first.soon_says("distcloud ha status", "failover: would work")


if __name__ == "__main__":
    sys.exit(hypervisors.main(test))
