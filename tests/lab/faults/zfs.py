#!/usr/bin/env python3
"""The core and the hint server of one site on ZFS, in a virtual machine. The cluster fills their dataset and deletes again.
Somebody else fills the pool (starved.py), with and without a reservation, and at the last write of a commit (last_write.py).
The machine loses its power. Before all that, bootstrap and check say what to set.

The first run builds the module (zfs_module), in DIRECTORY-zfs.

usage: zfs.py BINDIR DIRECTORY
"""

import glob
import os
import re
import shlex
import shutil
import signal
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults import last_write
from lab.faults.file_systems import MIB
from lab.faults.filling import OPTIONS, Story
import guest_image
import qemu
import workload
from cluster import Cluster, Failure, Server, main_guard, run, wait_for

POOL_MIB, QUOTA_MIB = 512, 96
SLOW_SECONDS = 600
INIT = """#!/bin/sh
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir /dev/shm
mount -t tmpfs shm /dev/shm
for m in {modules}; do modprobe $m; done
exec </dev/ttyS0 >/dev/ttyS0 2>&1
stty -echo
ip link set lo up
ip link set eth0 up
serve() {{	# as the package's unit does
	name=$1
	shift
	while :; do
		"$@" </dev/null 2>>/tmp/$name.log &
		echo $! >/tmp/$name.pid
		wait $!
		code=$?
		echo $code >>/tmp/$name.codes
		[ $code = 75 ] || break
	done
	rm /tmp/$name.pid
}}
echo "guest ready with ZFS $(cat /sys/module/zfs/version)"
while read -r line; do
	eval "$line"
	echo "done $?"
done
"""


class Machine:
    """The virtual machine, and its pool."""

    def __init__(self, cluster):
        self.cluster, self.tree, self.image = cluster, f"{cluster.root}-zfs/tree", f"{cluster.root}/pool.img"
        self.guest, self.initrd = None, None

    def pack(self, servers):
        self.libraries = os.path.dirname(*glob.glob(f"{self.tree}/lib/*/libzfs.so.?"))
        programs = [f"{self.tree}/sbin/zpool", f"{self.tree}/sbin/zfs", f"{self.cluster.bindir}/distcloud",
                    shutil.which("strace"), *(s.program() for s in servers)]
        libraries = set(re.findall(r"(/\S+) \(0x", run(["env", f"LD_LIBRARY_PATH={self.libraries}", "ldd", *programs])))
        libraries |= set(glob.glob("/lib/*/libgcc_s.so.1"))     # loaded when a thread ends
        self.initrd = guest_image.make_initramfs(self.tree, self.cluster.root, INIT, ["virtio_pci", "virtio_net", "virtio_blk", "zfs"],
                                                 [*programs, *libraries, *(s.config for s in servers)])
        with open(self.image, "wb") as f:
            f.truncate(POOL_MIB * MIB)
        run(["sfdisk", "--quiet", self.image], input=",,L\n")

    def boot(self, servers):
        self.guest = qemu.Guest(self.image, "raw", [
            "-m", "1024", "-kernel", *glob.glob(f"{self.tree}/boot/vmlinuz-*"), "-initrd", self.initrd,
            "-append", "console=ttyS0 quiet no_timer_check panic=-1 rdinit=/init",
            "-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no", "-device", "virtio-net-pci,netdev=net"])
        print(self.guest.expect("guest ready", SLOW_SECONDS), flush=True)
        self.do(f"export PATH=$PATH:/usr/bin:{self.tree}/sbin:{self.cluster.bindir} LD_LIBRARY_PATH={self.libraries}")
        for s in servers:
            self.do(shlex.join(add_address(s, "eth0")))
            s.started = False

    def do(self, command):
        self.guest.command(command, SLOW_SECONDS)

    def output(self, command):
        self.guest.send(f"{{ {command}; }} >/tmp/said 2>&1; echo said $? \"$(tr '\\n' '|' </tmp/said)\"")
        _, code, said = (self.guest.expect("said", SLOW_SECONDS) + " ").split(" ", 2)
        self.guest.expect("done ")
        said = said.strip().replace("|", "\n")
        if code != "0":
            raise Failure(f"in the guest '{command}' ended with {code}:\n{said}")
        return said

    def alive(self):
        return self.guest is not None and self.guest.process.poll() is None

    def fill(self):
        """Until not one more record fits."""
        self.do("while cat /tmp/random >>/pool/foreign 2>/dev/null; do :; done; zpool sync; "
                "while head -c 131072 /tmp/random >>/pool/foreign 2>/dev/null; do :; done; true")

    starve = fill

    def free(self):
        self.do("rm /pool/foreign && zpool sync")


class Inside(Server):
    """A server in the virtual machine."""
    started = False

    def write_config(self):
        super().write_config()
        with open(self.config) as f:
            text = f.read()
        with open(self.config, "w") as f:
            f.write(text.replace(f"directory = {self.base}", f"directory = /pool/{self.name}"))

    def check_address(self):
        pass

    def format(self):
        self.cluster.machine.do(shlex.join([self.program(), "--config", self.config, "--format"]))

    def start(self):
        self.cluster.machine.do(f"serve {self.name} {shlex.join([self.program(), '--config', self.config])} & "
                                f"until [ -s /tmp/{self.name}.pid ]; do sleep 0.1; done")
        self.started = True

    def pid(self):
        return int(self.cluster.machine.output(f"cat /tmp/{self.name}.pid"))

    def codes(self):
        """With which its processes have ended."""
        return [int(code) for code in self.cluster.machine.output(f"cat /tmp/{self.name}.codes; true").split() if code.isdigit()]

    def running(self):
        return self.started

    def ending(self):
        return False

    def signal(self, sig):
        if self.started and self.cluster.machine.alive():
            self.cluster.machine.do(f"while [ -e /tmp/{self.name}.pid ]; do kill -{int(sig)} $(cat /tmp/{self.name}.pid); "
                                    "sleep 1; done" if sig == signal.SIGKILL else
                                    f"kill -{int(sig)} $(cat /tmp/{self.name}.pid) && "
                                    f"while [ -e /tmp/{self.name}.pid ]; do sleep 0.2; done")
        self.started = False

    def log_tail(self, lines=15):
        machine = self.cluster.machine
        return machine.output(f"tail -n {lines} /tmp/{self.name}.log; true") if machine.alive() else ""


class Spread(Cluster):
    """Its sites are networks on one tap device."""

    def __init__(self, bindir, root):
        super().__init__(bindir, root, cores=1, options=OPTIONS)
        self.servers = [Inside(self, s.site, s.kind, s.number) if s.site == self.sites[0] and s.kind != "access" else s
                        for s in self.servers]
        self.inside = [s for s in self.servers if isinstance(s, Inside)]
        for s in self.servers:
            s.address = s.address.replace("127.", "10.", 1)
        self.machine = Machine(self)

    def prefix(self, site):
        return super().prefix(site).replace("127.", "10.", 1)


def add_address(server, device):
    return ["ip", "addr", "add", server.address.split(":")[0] + "/8", "dev", device]


def build_module(cluster):
    run([f"{os.path.dirname(os.path.realpath(__file__))}/zfs_module", f"{cluster.root}-zfs"])


def says(machine, command, *words, never=None):
    said = machine.output(command)
    if not all(w in said for w in words) or (never and never in said):
        raise Failure(f"{command} does not say {words}, or says '{never}':\n{said}")


def advice(machine):
    """The guest is a cluster of its own meanwhile."""
    machine.do("mkdir -p /etc /run /var/lib; hostname zfs1; echo distcloud:x:999:999::/:/bin/false >/etc/passwd; "
               "echo distcloud:x:999: >/etc/group; zfs create -o mountpoint=/srv pool/srv")
    says(machine, "distcloud --timeout 120s bootstrap --no-mount --address 10.1.0.1 || ! tail /var/log/distcloud/*",
         "note: /srv/distcloud is on ZFS", "a refquota and a reservation", "recordsize=16K", "how-to/zfs-and-btrfs.md")
    says(machine, "distcloud check", "/srv/distcloud is on ZFS", "recordsize=16K")
    machine.do("zfs set recordsize=16K pool/srv")
    says(machine, "distcloud check", "/srv/distcloud is on ZFS", "a refquota and a reservation", never="recordsize")
    machine.do("for pid in $(cat /run/distcloud/*.pid); do kill -9 $pid; while [ -s /proc/$pid/exe ]; do sleep 0.1; done; done; "
               "until zfs destroy pool/srv; do sleep 1; done; rm -r /etc/distcloud /var/lib/distcloud")
    print("bootstrap and check say what to set", flush=True)


def set_up(cluster):
    machine = cluster.machine
    run(["ip", "tuntap", "add", "tap0", "mode", "tap"])
    run(["ip", "link", "set", "tap0", "up"])
    for s in set(cluster.servers) - set(cluster.inside):
        run(add_address(s, "tap0"))
    cluster.write_configs()
    machine.pack(cluster.inside)
    machine.boot(cluster.inside)
    machine.do("head -c 4194304 /dev/urandom >/tmp/random")
    machine.do("zpool create -o ashift=12 -O compression=off -m /pool pool /dev/vda1")
    advice(machine)
    for s in cluster.inside:
        machine.do(f"zfs create -o recordsize=16K pool/{s.name}")
    machine.do(f"zfs set refquota={QUOTA_MIB}M pool/core1")
    cluster.start(SLOW_SECONDS)


def own_data(story):
    """The server promises no more than the dataset holds, and so can still delete when it is full."""
    story.write(QUOTA_MIB)
    story.wait_named("core-full", story.core)
    os.unlink(story.files.pop().path)
    story.cluster.wait_healthy(SLOW_SECONDS)
    if "core.starved" in story.core.log_tail(1000):
        raise Failure("the cluster's own data has left no room for overwrites")
    print("filled by the cluster: full, and room again after a delete", flush=True)


def reserved(story):
    """As the manual recommends. With a reservation no larger than the quota, ZFS refuses writes here."""
    other = story.cluster.of("core")[2]
    story.disk.do(f"zfs set refquota={QUOTA_MIB}M reservation={QUOTA_MIB + 16}M pool/core1 pool/hint")
    story.disk.fill()
    other.kill()
    story.write(4)
    other.start()
    story.cluster.wait_healthy(SLOW_SECONDS)
    if "core.starved" in story.core.log_tail(1000):
        raise Failure("ZFS has refused writes in spite of the reservation")
    story.disk.do("zfs set reservation=none pool/core1 pool/hint")
    print("with reservations a full pool changes nothing", flush=True)


def full_at_last_write(story, server):
    before = len(server.codes())
    last_write.refuse_last_write(story, server, server.pid(), story.disk.output, f"/pool/{server.name}",
                                 f"/tmp/{server.name}.trace")
    last_write.check_end(server, wait_for(f"{server} to end", lambda: server.codes()[before:], SLOW_SECONDS, 1)[0])
    story.disk.free()
    story.cluster.wait_healthy(SLOW_SECONDS)


def power_cut(story):
    """Only the virtual machine and the second site have what is written. Then the second site is lost."""
    cluster, machine = story.cluster, story.disk
    _, second, third = cluster.of("core")
    writer = workload.Writer(1, f"{cluster.mount(second.site)}/cut")
    writer.start()
    wait_for("the writer", lambda: writer.count() > 200 or writer.error, SLOW_SECONDS)
    machine.guest.kill()
    time.sleep(1)
    writer.stopping.set()
    for s in (second, *cluster.of("access", second.site)):
        s.kill()
    writer.stop()
    machine.boot(cluster.inside)
    machine.do("zpool import -f -d /dev/vda1 pool")
    for s in (*cluster.inside, third):
        s.start()
    if problems := workload.check(f"{cluster.mount(third.site)}/cut", writer):
        raise Failure("; ".join(problems[:10]))
    story.check([third.site])
    print(f"power cut: all of {writer.count()} fsyncs are there", flush=True)


def test(cluster):
    story = Story(cluster, cluster.machine)
    set_up(cluster)
    old = story.write(4)
    cluster.wait_healthy(SLOW_SECONDS)
    own_data(story)
    reserved(story)
    story.without_room()
    story.restarts(old)
    cluster.machine.free()
    cluster.machine.do("zfs set refquota=none pool/core1")      # the test writes for as long as it waits
    cluster.wait_healthy(SLOW_SECONDS)
    full_at_last_write(story, story.core)
    full_at_last_write(story, story.hint)
    story.with_room()
    power_cut(story)


if __name__ == "__main__":
    sys.exit(main_guard(test, Spread(*sys.argv[1:3]), build_module))
