#!/usr/bin/env python3
"""docs/how-to/use-a-large-host.md in three containers with systemd, libvirt and the package. An access server is saturated until
status says so. A guest with a disk on the mount and one by NBD goes to a second access server, and migrates. That server is
upgraded, rebooted and removed, and another one leaves with its machine.

usage: [PACKAGE=FILE] large_host.py BINDIR DIRECTORY      exit status 77: no systemd-nspawn or no debootstrap

The guest has no operating system: QEMU's monitor writes to its disks. proxmox.py runs the section on Proxmox VE.
"""

import os
import shutil
import sys
import uuid

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world, further_access
from lab.install.administering import CONFIG
from lab.install.bootstrapped import SKIPPED
from lab.install.cities import expect
from lab.install.containers import REBOOTED, Container, Systems
from lab.install.further_access import WEB, checks
from lab.install.page_reader import Reader
from cluster import run, wait_for

DOMAIN = (f"<domain type='qemu'><name>web</name><memory unit='MiB'>16</memory><os><type>hvm</type></os><devices>\n"
          f"<disk type='file'><driver name='qemu' type='raw'/><source file='/datastore/{WEB}/disk0.raw'/>"
          "<target dev='vda' bus='virtio'/></disk>\n{}</devices></domain>")


def set_up(hosts):
    first = hosts[0]
    key = first.run("ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub")
    first.write("/root/.ssh/config", "StrictHostKeyChecking accept-new\n")
    for host in hosts:
        host.write("/root/.ssh/authorized_keys", key)
        host.write("/etc/hosts", "127.0.0.1 localhost\n" + "".join(f"{h.address} {h.name}\n" for h in hosts))
        host.write("/etc/libvirt/qemu.conf", 'cgroup_controllers = [ ]\nnamespaces = [ ]\nsecurity_driver = "none"\nmax_core = 0\n')
        host.run(f"echo 'host_uuid = \"{uuid.uuid4()}\"' >>/etc/libvirt/libvirtd.conf; "
                 "install -D /usr/sbin/distcloud-libvirt-hook /etc/libvirt/hooks/qemu.d/distcloud; "
                 f"printf '[server access]\\nnbd = yes\\nnbd_group = libvirt-qemu\\n' >>{CONFIG}; "
                 "systemctl reload distcloud@access; systemctl restart libvirtd")
    further_access.make_disks(first)
    first.write("/root/vm.xml", DOMAIN.format(first.json(f"nbd xml --target vdb /datastore/{WEB}/disk1.raw")["xml"]))
    first.run("virsh define vm.xml")


def saturate(reader, host):
    """Reads of a hole need no core server. They cost a client more than the loop, so it takes many clients."""
    host.run("truncate -s 1G /datastore/hole")
    uri = host.json("nbd uri --read-only /datastore/hole")["uri"]
    for n in range(12):
        host.run(f"systemd-run --unit load{n} qemu-img bench -f raw -c 2000000000 -d 16 -s 4k '{uri}'")
    expect(not checks(host, "access-saturated"), "the notice comes at once")
    found = wait_for("the notice", lambda: checks(host, "access-saturated"), 300, 5)
    expect([c["server"] for c in found] == [19], f"idle servers are named: {found}")
    reader.follow("1.")
    host.run("systemctl stop 'load*'")


def write(host, pattern):
    for disk in (0, 1):
        for command in (f"write -P {pattern} {pattern}M 4k", "flush"):
            host.run(f"virsh qemu-monitor-command web --hmp 'qemu-io -d /machine/peripheral/virtio-disk{disk}/virtio-backend \"{command}\"'")


def is_served_by(host, server):
    servers = [use["server"] for use in host.json(f"machine ok-to-stop {host.name}")["in_use"]]
    expect(servers == [server] * 2, f"the guest's disks are open on {servers}")


def migrate(reader, first, second, third):
    reader.follow("3.", "4.")
    write(first, 1)
    is_served_by(first, 10019)
    first.says(reader.page.take("5.")[0].commands, "distcloud-nbd2", well=(1,))     # st2 has no such server yet
    write(first, 2)
    reader.repeat("2.", "st1", second, {"10019": "10029"})
    reader.follow("5.")
    write(second, 3)
    is_served_by(second, 10029)
    second.says("distcloud leave --accept-less-safety", "/datastore2", "move virtual machines", well=(2,))
    second.run("virsh autostart web; virsh destroy web")
    for disk in (0, 1):
        third.run(f"qemu-io -r -f raw /datastore/{WEB}/disk{disk}.raw " + " ".join(f"-c 'read -P {n} {n}M 4k'" for n in (1, 2, 3)))


def upgrade(host):
    """The program is replaced as dpkg does it. An open file outlives the restart and a reload."""
    host.run("cd /usr/sbin; cp -p distcloud-access new; mv new distcloud-access; systemctl restart distcloud@access")
    host.soon_says("distcloud upgrade", "restart access server 10019")
    host.run("exec 3>/datastore2/kept; echo a >&3; systemctl restart distcloud@access2; echo b >&3; "
             "systemctl reload distcloud@access2; echo c | dd conv=fsync >&3")
    expect(host.run("cat /datastore/kept") == "a\nb\nc\n", "writes are lost")
    host.soon_says("distcloud upgrade", "nothing")
    host.says("apt-get -y purge distcloud", "disable --now distcloud@access2", well=(100,))


def reboot(host):
    host.run("head -c 3M /dev/urandom >last; cat last >/datastore2/last; systemctl reboot")
    host.wait_off(REBOOTED)
    host.boot()
    wait_for("the autostart guest", lambda: "running" in host.run("virsh domstate web", (0, 1)), 180, 0.5)
    host.run("cmp last /datastore/last; virsh destroy web")


def test(cities):
    reader = Reader(cities, "use-a-large-host")
    reader.install = lambda name, address: reader.hosts.setdefault(name, Container(cities, name, address, systems.system))
    try:
        first, second, third = hosts = reader.cluster()
        set_up(hosts)
        saturate(reader, first)
        reader.follow("2.")
        migrate(reader, first, second, third)
        further_access.splits(reader, first, second)
        wait_for("the notice to end", lambda: not checks(first, "access-saturated"), 120, 2)
        further_access.slips(first)
        upgrade(first)
        reboot(second)
        further_access.remove(reader, first)
        first.healthy(10)
        second.says("distcloud leave --accept-less-safety", "has left")
        second.is_clean()
        second.run("! grep datastore2 /proc/mounts && ! systemctl is-enabled distcloud@access2")
        _, servers, certs = first.members()
        expect(not {10019, 10029} & {*servers, *certs}, f"the cluster still has {servers} and the certificates {certs}")
        reader.page.take("Proxmox")
        reader.page.check_all_taken()
    except Exception:
        for host in reader.hosts.values():
            if host.init():
                print(host.run("journalctl -q -n 20 -u 'distcloud@access*' -u libvirtd", range(256)), flush=True)
        raise
    for host in hosts:
        host.end()
        run(["umount", "--recursive", host.root, f"{host.base}/data"])


if __name__ == "__main__":
    missing = [name for name in ("systemd-nspawn", "debootstrap") if not shutil.which(name)]
    if missing:
        print(f"not installed: {', '.join(missing)}")
        sys.exit(SKIPPED)
    systems = Systems("libvirt-daemon-system libvirt-clients qemu-system-x86 qemu-utils openssh-server dbus")
    sys.exit(world.main(test, systems.prepare))
