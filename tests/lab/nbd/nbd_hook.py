#!/usr/bin/env python3
"""libvirt's hook under the machine's own libvirt. A guest with disks by NBD starts without Python, whatever their names. Other
guests start, and outlive a restart of libvirtd, on a host that lacks all that the hook runs. Links become copies.

usage: nbd_hook.py BINDIR DIRECTORY            exit status 77: this machine has no libvirt
"""

import json
import os
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.nbd import nbd_lab as lab
from lab.nbd.nbd_lab import MIB, expect, expect_in
from lab.vm import hypervisor
from lab.vm.hypervisor import Hypervisor
from cluster import main_guard, wait_for

SKIPPED = 77
SOURCE = f"{folders.SOURCE}/access-server/nbd/distcloud-libvirt-hook"
PROGRAM, HOOK = "/usr/sbin/distcloud-libvirt-hook", "/etc/libvirt/hooks/qemu.d/distcloud"
DOMAIN = ("<domain type='qemu'><name>{name}</name>{more}<memory unit='MiB'>16</memory><os><type>hvm</type></os>"
          "<devices>{disks}</devices></domain>")
FOREIGN = ("<disk type='network'><driver type='raw'/><source protocol='nbd' name='raw:/disk'>"
           "<host transport='unix' socket='/var/tmp/foreign'/></source><target dev='vda'/></disk>")
RESTART = ("p=$(cat /run/libvirtd.pid); kill $p; while [ -e /run/libvirtd.pid ]; do sleep .1; done; "
           "setsid libvirtd --listen >>/var/log/libvirtd.log 2>&1 &")


def start(cluster):
    """The hook is linked, as the manual of 0.3.0 says."""
    server = cluster.of("access")[0]
    os.makedirs(f"{cluster.root}/usr/sbin")
    lab.turn_on(cluster)
    cluster.start()
    for program in f"{cluster.bindir}/distcloud", SOURCE:
        shutil.copy(program, f"{cluster.root}/usr/sbin")
    sockets = lab.directory(server)
    host = Hypervisor("hv", {"hv": "127.0.0.1"}, cluster.root, server.mount, first=(
        f"mount -t overlay usr -o lowerdir={cluster.root}/usr:/usr /usr; mount --bind {sockets} /media; "
        "mount -t tmpfs none /usr/local/sbin; mount --bind /dev/null /usr/bin/python3"), last=(
        f"mkdir -p {sockets} {os.path.dirname(HOOK)}; mount --bind /media {sockets}; ln -s {PROGRAM} {HOOK}"))
    return server, host


def create(host, name, disks="", more="", well=(0,)):
    host.write("var/tmp/vm.xml", DOMAIN.format(name=name, disks=disks, more=more))
    return host.run("virsh", "create", "--paused", "/var/tmp/vm.xml", well=well)


def disk(server, name, *options):
    """Without its socket, as after a reboot."""
    lab.make_file(server, name, MIB)
    os.chown(f"{server.mount}/{name}", hypervisor.USER_ID, hypervisor.USER_ID)
    e = json.loads(lab.command(server, "--json", "nbd", "xml", *options, f"{server.mount}/{name}").stdout)
    os.unlink(e["socket"])
    return e["xml"]


def by_nbd(server, host):
    odd = disk(server, "a <disk & 'b' \"c\" > %41 &lt; * \\n ?socket=é $(x) ")
    shared = disk(server, "shared", "--read-only", "--target", "vdb")
    expect_in("one image twice", "one writable image twice", create(host, "nbd", odd + odd.replace("vda", "vdc"), well=(1,)))
    create(host, "nbd", odd + shared + shared.replace("vdb", "vdc"))
    lab.wait_clients(server, 2)
    path = next(f"{server.mount}/{name}" for name in os.listdir(server.mount) if name.startswith("a <"))
    host.run("sh", "-c", f"virsh dumpxml --migratable nbd | {HOOK} nbd migrate begin -")
    expect("a migration is announced", "trusted.distcloud.nbd.target" in os.listxattr(path))
    lab.make_file(server, "a\tb", MIB)      # `nbd xml` refuses this name, so the XML is made by hand
    e = lab.export(server, "a\tb")
    host.write("var/tmp/tab.xml", f"<disk type='network'>\n<source protocol='nbd' name='{e['export']}'>\n"
                                  f"<host transport='unix' socket='{e['socket']}'/>\n</source>\n</disk>\n")
    os.unlink(e["socket"])
    host.run("sh", "-c", f"{HOOK} tab prepare begin - </var/tmp/tab.xml")
    expect("a name with a tab gets its socket", os.path.exists(e["socket"]))
    return odd


def all_run_on(host, *guests):
    host.run("sh", "-c", RESTART)
    wait_for("libvirtd", lambda: "error" not in host.run("virsh", "list", well=range(256)), 60, 0.2)
    for name in guests:     # which waits until libvirtd has called the hook
        host.run("virsh", "qemu-monitor-command", name, "--hmp", "info status")


def links_become_copies(host):
    other = os.path.dirname(HOOK) + "/other"
    host.run("ln", "-s", "/bin/true", other)
    for target in PROGRAM, PROGRAM.replace("/usr", "/usr/local"):
        host.run("ln", "-sf", target, HOOK)
        host.run(PROGRAM, "--replace-links")
        host.run("sh", "-c", f"[ ! -L {HOOK} ] && [ -x {HOOK} ] && cmp {HOOK} {PROGRAM} && [ -L {other} ]")
    expect("a second time", host.run(PROGRAM, "--replace-links"), "")


def test(cluster):
    server, host = start(cluster)
    lab.make_file(server, "foreign", MIB)
    socket = host.outside("/var/tmp/foreign")
    foreign = subprocess.Popen(["qemu-nbd", "-t", "-f", "raw", "-x", "raw:/disk", "-k", socket, f"{server.mount}/foreign"])
    try:
        wait_for("qemu-nbd", lambda: os.path.exists(socket))
        os.chmod(socket, 0o777)
        ours = by_nbd(server, host)
        links_become_copies(host)
        host.run("virsh", "destroy", "nbd")
        create(host, "nbd", ours)
        for program in "/usr/sbin/distcloud", PROGRAM, "/usr/bin/sed", "/usr/bin/readlink", "/usr/bin/grep":
            host.run("mount", "--bind", "/dev/null", program)
        create(host, "plain", more=f"<metadata><x:x xmlns:x='urn:x'><![CDATA[\n{ours}\n]]></x:x></metadata>")
        create(host, "foreign", FOREIGN)
        expect_in("a guest that needs the hook", "distcloud is not installed", create(host, "second", ours, well=(1,)))
        all_run_on(host, "plain", "foreign", "nbd")
        host.run("ln", "-sf", "/usr/sbin/removed", HOOK)
        all_run_on(host, "plain", "foreign", "nbd")
    except BaseException:
        print(host.log(), file=sys.stderr)
        raise
    finally:
        host.end()
        foreign.kill()


if __name__ == "__main__":
    if not hypervisor.installed():
        print("skipped: libvirt is not installed; .ci/install-packages brings it")
        sys.exit(SKIPPED)
    sys.exit(main_guard(test, lab.new_cluster(sys.argv)))
