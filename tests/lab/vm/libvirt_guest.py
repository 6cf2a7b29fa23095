"""A guest under libvirt that writes and syncs all the time, and its migration between two hypervisors."""

import contextlib
import os
import socket
import sys
import threading
import time

from lab.vm import hypervisor
from lab.vm.hypervisor import DATASTORE, Hypervisor
import guest_image
from cluster import Failure, run, wait_for
from drill import guard, vm
from drill.vm_worker import LOOP

SKIPPED = 77
SHARED = {"mount_type": "fuse.glusterfs"}
BOOT_SECONDS = 400      # without KVM, on a busy machine
HOSTS = {"hv1": "127.1.0.101", "hv2": "127.2.0.101"}
DOMAIN = """<domain type='qemu'><name>{name}</name><memory unit='MiB'>192</memory><vcpu>1</vcpu>
<os><type arch='x86_64' machine='pc'>hvm</type></os><on_reboot>destroy</on_reboot>
<devices><disk type='file' device='disk'><driver name='qemu' type='{form}'{cache}/>
<source file='{datastore}/{name}.{form}'/><target dev='vda' bus='virtio'/></disk>
<serial type='unix'><source mode='bind' path='/var/tmp/{name}'/></serial></devices></domain>
"""


class Guest:
    """What it says, wherever it runs: `w N` once write N is safe."""

    def __init__(self, name, form="qcow2", cache=None):
        self.name, self.form = name, form
        self.xml = DOMAIN.format(name=name, form=form, datastore=DATASTORE, cache=f" cache='{cache}'" if cache else "")
        self.safe, self.said, self.gap = {}, [], 0.0
        self.last, self.newest, self.console = None, 0, None

    def listen(self, host):
        """Its console there, from when QEMU has made it; the socket to speak to it."""
        door = os.open(host.outside("/var/tmp"), os.O_PATH)
        console = self.console = socket.socket(socket.AF_UNIX)

        def connected():
            try:
                console.connect(f"/proc/self/fd/{door}/{self.name}")    # a path may have 107 bytes only
                return True
            except OSError:
                return False
        wait_for(f"the console of {self.name} in {host.name}", connected, 60, 0.02)
        os.close(door)
        threading.Thread(target=self.read, args=[console], daemon=True).start()
        return console

    def read(self, console):
        for raw in console.makefile("rb"):
            line = raw.decode(errors="replace").strip()
            self.said.append(line)
            words = line.split()
            if len(words) == 2 and words[0] in ("w", "e") and words[1].isdigit():
                self.note(words[0], int(words[1]))

    def note(self, word, n):
        now = time.monotonic()
        if word == "e":
            raise Failure(f"write {n} of {self.name} failed")
        self.gap = max(self.gap, now - (self.last or now))
        self.last, self.newest = now, n
        self.safe[n % vm.SLOTS] = n

    def wait(self, what, condition, seconds):
        try:
            wait_for(f"{self.name} to {what}", condition, seconds)
        except Failure as e:
            raise Failure("\n".join([f"{e}; what it said last:", *self.said[-40:]])) from None

    def goes_on(self):
        """Writes and hears that it is safe."""
        before = self.newest
        self.wait(f"go on writing after write {before}", lambda: self.newest > before + 5, 60)


def start(guest, host, raw):
    image = f"{DATASTORE}/{guest.name}.{guest.form}"
    seen = f"/var/tmp/{guest.name}.raw"     # the host's own /var and /mnt would hide a clone that lies there
    os.link(raw, host.outside(seen))
    host.run("qemu-img", "convert", "-O", guest.form, seen, image)
    os.unlink(host.outside(seen))
    with open(host.outside(f"/var/tmp/{guest.name}.xml"), "w") as f:
        f.write(guest.xml)
    host.run("virsh", "create", f"/var/tmp/{guest.name}.xml")
    console = guest.listen(host)
    guest.wait("be up", lambda: "guest ready" in guest.said, BOOT_SECONDS)
    console.sendall(LOOP.format(slots=vm.SLOTS).encode() + b"\n")
    guest.goes_on()


def move(guest, source, target, *flags):
    """Without --live: the guest rests while its memory is sent. QEMU without KVM loses pages that are written meanwhile
    if its thread has to wait for a processor just then (notdirty_write() in its cputlb.c), and the guest panics where it
    arrives, on any disk. For the storage it is the same move. The longest time that it waited for a write."""
    listener = threading.Thread(target=guest.listen, args=[target], daemon=True)
    listener.start()
    guest.gap = 0.0
    source.run("virsh", "migrate", *flags, guest.name, f"qemu+tcp://{target.name}/system")
    guest.goes_on()
    if target.run("virsh", "domstate", guest.name) != "running":
        raise Failure(f"{guest.name} does not run in {target.name}")
    listener.join()
    return guest.gap


def check(guest, hosts):
    """After a power cut: its filesystem is whole, and has what was safe, seen from each site."""
    for host in hosts:
        host.run("qemu-img", "convert", "-O", "raw", f"{DATASTORE}/{guest.name}.{guest.form}", "/var/tmp/seen")
        seen = host.outside("/var/tmp/seen")
        run(["dd", f"if={seen}", f"of={seen}.fs", "bs=1M", f"skip={guest_image.DATA_AT >> 20}", "conv=sparse"])
        run(["e2fsck", "-fp", f"{seen}.fs"], well=(0, 1))
        for slot, n in guest.safe.items():
            there = vm.contents(f"{seen}.fs", slot, 0)
            if there < n:
                raise Failure(f"{host.name} has write {there} in file {slot} of {guest.name}; write {n} was safe")
        os.unlink(seen)


def kernel(root):
    os.environ["PATH"] += ":/sbin:/usr/sbin"
    return guest_image.fetch_kernel(root + "-kernel")


@contextlib.contextmanager
def hypervisors(cluster, sites, apart=True, **more):
    """hv1 and hv2, with the mounts of these sites. apart: also in their networks, and not on one loopback device."""
    addresses, hosts = dict(zip(HOSTS, map(cluster.network.address, sites))) if apart else HOSTS, []
    try:
        for name, site in zip(addresses, sites):
            within = cluster.network.command(site, ["env"]) if apart else ()
            hosts.append(Hypervisor(name, addresses, cluster.root, cluster.mount(site), within, **more))
        yield hosts
    except BaseException:
        for host in hosts:
            print(f"--- {host.name}\n{host.log()}", file=sys.stderr)
        raise
    finally:
        for host in hosts:
            host.end()


def main(test):
    if not hypervisor.installed():
        print("skipped: libvirt is not installed; .ci/install-packages brings it")
        sys.exit(SKIPPED)
    sys.exit(guard.main(test, kernel))
