#!/usr/bin/env python3
"""A guest with two qcow2 disks under libvirt 9.2 or later, with exactly the XML of `distcloud nbd xml` and the shipped hook.
It is started twice while it is idle, migrates there and back, and outlives KILLS (100) kills of its access server. Every
write that was answered is compared.

Where the machine's libvirt is older, that of the backports is unpacked, with its QEMU, and laid over /usr in the hypervisors.

usage: nbd_libvirt.py BINDIR DIRECTORY            exit status 77: this machine has no libvirt
"""

import itertools
import json
import os
import random
import sys
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nbd import nbd_lab as lab
from lab.nbd.nbd_hypervisors import prepare, start_cluster, start_hosts
from lab.nbd.nbd_lab import MIB, expect, expect_in
from lab.restart import successors
from lab.vm import hypervisor, libvirt_guest
from lab.vm.hypervisor import DATASTORE
import guest_image
from cluster import main_guard, run, wait_for

KILLS = int(os.environ.get("KILLS", "100"))
PAGE, DATA_BYTES = 4096, 1024 * MIB
DOMAIN = """<domain type='qemu'><name>vm</name><memory unit='MiB'>192</memory><vcpu>1</vcpu>
<os><type arch='x86_64' machine='pc'>hvm</type></os><on_reboot>destroy</on_reboot>
<devices>{disks}<serial type='unix'><source mode='bind' path='/var/tmp/vm'/></serial></devices></domain>
"""
# Write N goes to page N, and nothing flushes it.
LOOP = ("n=0; while [ ! -e /tmp/stop ]; do n=$((n+1)); echo $n | dd of=/dev/vdb bs=4k seek=$n conv=notrunc,sync oflag=direct "
        "2>/dev/null && echo w $n || echo e $n; done && echo stopped &")


def boot(guest, hosts, server, raw):
    run(["qemu-img", "convert", "-O", "qcow2", raw, f"{server.mount}/root.qcow2"])
    run(["qemu-img", "create", "-f", "qcow2", f"{server.mount}/data.qcow2", str(DATA_BYTES)])
    disks = ""
    for name, target in ("root", "vda"), ("data", "vdb"):
        os.chown(f"{server.mount}/{name}.qcow2", hypervisor.USER_ID, hypervisor.USER_ID)
        said = hosts[0].run("distcloud", "nbd", "xml", "--format", "qcow2", "--target", target, f"{DATASTORE}/{name}.qcow2")
        expect(f"no warning: {said}", said.startswith("<disk") and said.endswith("</disk>"))
        disks += said
    for host in hosts:
        host.write("var/tmp/vm.xml", DOMAIN.format(disks=disks))
    print(hosts[0].run("virsh", "version"), flush=True)
    hosts[0].run("virsh", "create", "/var/tmp/vm.xml")
    console = guest.listen(hosts[0])
    guest.wait("be up", lambda: "guest ready" in guest.said, libvirt_guest.BOOT_SECONDS)
    return console


def started_twice(guest, console, other):
    console.sendall(b"echo first >/mnt/mark; echo x | dd of=/dev/vdb conv=fsync; sync; echo idle\n")
    guest.wait("be idle", lambda: "idle" in guest.said, 60)
    expect_in("the second start", "no migration to this host is announced",
              other.run("virsh", "create", "/var/tmp/vm.xml", well=(1,)))
    console.sendall(LOOP.encode() + b"\n")
    guest.goes_on()
    print("the second start has failed, and the first runs on", flush=True)


class Stream(threading.Thread):
    """Beside the guest, a writer that is fast enough to have unflushed writes at every kill."""

    def __init__(self, server, e):
        super().__init__(daemon=True)
        self.client, self.model, self.ends, self.writes = lab.QemuIo(e), bytearray(lab.content(server, "stream")), False, 0

    def run(self):
        for n in itertools.takewhile(lambda _: not self.ends, itertools.count()):
            self.client.do(f"write -q -P {1 + n % 251} {n * 1024} 1024")
            self.model[n * 1024:(n + 1) * 1024], self.writes = bytes([1 + n % 251]) * 1024, n + 1
            time.sleep(0.002)
        self.client.quit()


def kills(guest, host, server):
    lab.make_file(server, "stream", 256 * MIB)
    e = json.loads(host.run("distcloud", "--json", "nbd", "uri", f"{DATASTORE}/stream"))
    stream = Stream(server, {**e, "socket": host.outside("/var/nbd/" + os.path.basename(e["socket"]))})
    stream.start()
    guest.gap = 0.0
    for _ in range(KILLS):
        time.sleep(random.uniform(0, 0.05))
        successors.kill(server)
        before = guest.newest, stream.writes
        guest.wait("write on", lambda: guest.newest > before[0] + 1 and stream.writes > before[1] + 1, 120)
    stream.ends = True
    stream.join()
    successors.Killer(server, 0).check_log()
    print(f"{KILLS} kills; the longest time between two of the guest's writes: {guest.gap:.2f} s", flush=True)
    return stream


def compare(cluster, guest, stream):
    elsewhere, seen = cluster.of("access")[2], f"{cluster.root}/seen"
    expect("qemu-io's writes", lab.content(elsewhere, "stream") == stream.model)
    for name in "root", "data":
        run(["qemu-img", "check", "-q", f"{elsewhere.mount}/{name}.qcow2"])
    run(["qemu-img", "convert", "-O", "raw", f"{elsewhere.mount}/data.qcow2", seen])
    with open(seen, "rb") as f:
        f.seek(PAGE)
        for n in range(1, guest.newest + 1):
            expect(f"the guest's write {n}", f.read(PAGE), f"{n}\n".encode().ljust(PAGE, b"\0"))
    print(f"another site has all {guest.newest} writes of the guest, and {stream.writes} of qemu-io", flush=True)


def test(cluster):
    raw = os.path.join(cluster.root, "vm.raw")
    os.makedirs(cluster.root, exist_ok=True)
    guest_image.make_image(libvirt_guest.kernel(cluster.root), raw)
    start_cluster(cluster)
    hosts, server, guest = start_hosts(cluster), cluster.of("access")[0], libvirt_guest.Guest("vm")
    try:
        started_twice(guest, boot(guest, hosts, server, raw), hosts[1])
        for source, target in (hosts, hosts[::-1]):
            print(f"moved to {target.name}, with a pause of {libvirt_guest.move(guest, source, target):.2f} s", flush=True)
        stream = kills(guest, hosts[0], server)
        guest.console.sendall(b": >/tmp/stop\n")
        guest.wait("stop", lambda: "stopped" in guest.said, 60)
        expect("errors in the guest", [line for line in guest.said if line.startswith("e ") or "I/O error" in line], [])
        hosts[0].run("virsh", "destroy", "vm")
        wait_for("the end of all clients", lambda: all(lab.counters(s)["clients"] == 0 for s in cluster.of("access")[:2]))
        compare(cluster, guest, stream)
    except BaseException:
        for host in hosts:
            print(f"--- {host.name}\n{host.log()}", file=sys.stderr)
        raise
    finally:
        for host in hosts:
            host.end()


if __name__ == "__main__":
    if not hypervisor.installed():
        print("skipped: libvirt is not installed; .ci/install-packages brings it")
        sys.exit(libvirt_guest.SKIPPED)
    sys.exit(main_guard(test, lab.new_cluster(sys.argv), prepare))
