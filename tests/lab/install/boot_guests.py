#!/usr/bin/env python3
"""docs/how-to/start-guests-at-boot.md in three containers with systemd and the package. After a power cut one site returns alone.
Its ssh and GUI start, its guests wait, and they start when a second site is back. The wait ends at its limit, or by hand.

usage: [PACKAGE=FILE] boot_guests.py BINDIR DIRECTORY      exit status 77: no systemd-nspawn or no debootstrap

libvirt is real, and its autostart guest has a disk by NBD. Units of Proxmox VE's names and order stand in for that.
"""

import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.bootstrapped import SKIPPED
from lab.install.cities import expect
from lab.install.containers import Container, Systems
from lab.install.page_reader import IMAGES, Reader
from cluster import run, wait_for

TRIES_ONCE = f"timeout 30 dd if=/dev/zero of={IMAGES}/%N bs=4k count=1 conv=fsync"
PROXMOX = {"pveproxy": ("remote-fs.target ssh.service", "true"), "pve-ha-lrm": ("pveproxy.service", TRIES_ONCE),
           "pve-guests": ("pveproxy.service pve-ha-lrm.service", TRIES_ONCE)}
UNIT = "[Unit]\nAfter={}\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart={}\n[Install]\nWantedBy=multi-user.target\n"
DOMAIN = ("<domain type='qemu'><name>vm</name><memory unit='MiB'>16</memory><os><type>hvm</type></os>"
          "<devices>{}</devices></domain>")
HYPERVISORS = ("pve-ha-lrm", "pve-guests", "libvirtd")
HOOK = "/etc/libvirt/hooks/qemu.d/distcloud"


def states(host, *units):
    return host.run(f"systemctl is-active {' '.join(units)}", range(5)).split()


def becomes(host, state, *units):
    wait_for(f"{units} to be {state}", lambda: set(states(host, *units)) == {state}, 180, 0.5)


def set_up(host):
    """The hook is linked as for 0.3.0, and the package then makes it a copy."""
    for name, keys in PROXMOX.items():
        host.write(f"/etc/systemd/system/{name}.service", UNIT.format(*keys))
    host.write("/etc/libvirt/qemu.conf", 'cgroup_controllers = [ ]\nnamespaces = [ ]\nsecurity_driver = "none"\nmax_core = 0\n')
    host.run(f"systemctl enable {' '.join(PROXMOX)}; ! command -v python3; mkdir -p $(dirname {HOOK}); "
             f"ln -s /usr/sbin/distcloud-libvirt-hook {HOOK}; dpkg-reconfigure distcloud; [ ! -L {HOOK} ]; "
             "printf '[server access]\\nnbd = yes\\nnbd_group = libvirt-qemu\\n' >>/etc/distcloud/distcloud.conf; "
             f"systemctl reload distcloud@access; systemctl restart libvirtd; chown libvirt-qemu: {IMAGES}/db.img")
    host.write("/root/vm.xml", DOMAIN.format(host.json(f"nbd xml {IMAGES}/db.img")["xml"]))
    host.run("virsh define vm.xml; virsh autostart vm; virsh start vm; sync")


def returns_alone(host):
    host.end()
    host.boot()
    becomes(host, "active", "ssh", "pveproxy", "systemd-user-sessions")


def waits(reader, host):
    reader.follow("See")
    expect(states(host, "distcloud-wait", *HYPERVISORS) == ["activating"] + ["inactive"] * 3, "the hypervisors do not wait")


def test(cities):
    reader = Reader(cities, "start-guests-at-boot")
    reader.install = lambda name, address: reader.hosts.setdefault(name, Container(cities, name, address, systems.system))
    try:
        first, second, third = hosts = reader.cluster()
        expect(states(first, "distcloud-wait") == ["inactive"], "a machine without an access server has waited at its boot")
        set_up(first)
        second.run("systemctl mask libvirtd libvirt-guests; sync")
        for host in hosts:
            host.end()
        returns_alone(first)
        waits(reader, first)
        third.boot()
        becomes(first, "active", "distcloud-wait", *HYPERVISORS)
        wait_for("the autostart guest", lambda: "running" in first.run("virsh domstate vm"), 120, 0.5)
        print("the guests have started", flush=True)

        third.end()
        returns_alone(first)
        waits(reader, first)
        reader.follow("End")
        becomes(first, "active", "libvirtd")
        reader.follow("Set")
        first.run("sed -i s/60min/3s/ /etc/systemd/system/distcloud-wait.service.d/*; sync")
        returns_alone(first)
        becomes(first, "failed", "distcloud-wait")
        becomes(first, "active", "libvirtd")
        first.says("journalctl -q -b -u distcloud-wait", "does not answer after 3 s")
        reader.follow("Turn")
        first.run("sync")
        returns_alone(first)
        becomes(first, "active", "libvirtd")
        expect(states(first, "distcloud-wait") == ["inactive"], "it has run though it is masked")
        reader.page.check_all_taken()

        first.end()
        second.boot()
        becomes(second, "active", "multi-user.target")
        expect(states(second, "distcloud-wait") == ["activating"], "a machine without guests has not finished its boot")
    except Exception:
        for host in reader.hosts.values():
            if host.init():
                print(host.run("journalctl -q -n 40 -u distcloud-wait -u libvirtd -u 'pve*'; systemctl list-jobs", range(256)))
        raise
    for host in hosts:
        host.end()
        run(["umount", "--recursive", host.root, f"{host.base}/data"])


if __name__ == "__main__":
    missing = [name for name in ("systemd-nspawn", "debootstrap") if not shutil.which(name)]
    if missing:
        print(f"not installed: {', '.join(missing)}")
        sys.exit(SKIPPED)
    systems = Systems("libvirt-daemon-system libvirt-clients qemu-system-x86 openssh-server dbus")
    sys.exit(world.main(test, systems.prepare))
