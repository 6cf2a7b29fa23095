#!/usr/bin/env python3
"""kernel_io under another kernel than this machine's: the access servers of three sites and the program run in a virtual
machine, the other servers here. Debian 12 has the kernels of both releases as packages.

usage: kernel_io_guest.py BINDIR DIRECTORY 6.1|6.12 [OPTION OF kernel_io...]
SECONDS (default 60) how long, SEED (default 1) where to begin. DISTCLOUD_FS_BUGS plants faults (kernel_io_planted.py).
RESTARTS: seconds between two kills of an access server, whose keeper lives; default: none.
"""

import glob
import os
import re
import shlex
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders  # noqa: F401
import cluster as lab
import guest_image
import qemu
from cluster import Cluster, Failure, main_guard, run

SECONDS = int(os.environ.get("SECONDS", "60"))
SEED = os.environ.get("SEED", "1")
BUGS = os.environ.get("DISTCLOUD_FS_BUGS")
RESTARTS = os.environ.get("RESTARTS")
BINDIR, DIRECTORY, VERSION, *OPTIONS = sys.argv[1:]
KERNELS = {"6.1": "linux-image-cloud-amd64", "6.12": "linux-image-6.12-cloud-amd64"}
PF_MEMALLOC_NOIO = 0x80000
ROUND_MS = 3000     # an emulated processor makes few calls in a second
SLOW_SECONDS = 900  # for the start, and for the last round

INIT = """#!/bin/sh
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
for m in {modules}; do modprobe $m; done
mount -t fusectl fusectl /sys/fs/fuse/connections
exec </dev/ttyS0 >/dev/ttyS0 2>&1
stty -echo
ip link set lo up
ip link set eth0 up
echo "guest ready with Linux $(uname -r)"
while read -r line; do
	eval "$line"
	echo "done $?"
done
"""


SERVING = "serving() { for p in $(cat /proc/$1/task/$1/children); do grep -q acces /proc/$p/comm && echo $p; done; }"
KILLER = "(while :; do for k in $keepers; do sleep {}; kill -9 $(serving $k); done; done) & true"


class Spread(Cluster):
    """Its sites are networks on one tap device, since a guest has a loopback device of its own."""

    def __init__(self):
        super().__init__(BINDIR, DIRECTORY, cores=1)
        for s in self.servers:
            s.address = s.address.replace("127.", "10.", 1)
        self.kernel = None

    def prefix(self, site):
        return super().prefix(site).replace("127.", "10.", 1)


def add_address(server, device):
    return ["ip", "addr", "add", server.address.split(":")[0] + "/8", "dev", device]


def fetch(cluster):
    cluster.kernel = guest_image.fetch_kernel(f"{cluster.root}-linux-{VERSION}", KERNELS[VERSION])


def boot(cluster, programs):
    libraries = set(re.findall(r"(/\S+) \(0x", run(["ldd", *programs])))
    libraries |= set(glob.glob("/lib/*/libgcc_s.so.1"))     # loaded when a thread ends
    initrd = guest_image.make_initramfs(cluster.kernel, cluster.root, INIT, ["virtio_pci", "virtio_net", "fuse"],
                                        [*programs, *libraries, *(s.config for s in cluster.of("access"))])
    disk = os.path.join(cluster.root, "unused")
    with open(disk, "wb") as f:
        f.truncate(guest_image.MIB)
    return qemu.Guest(disk, "raw", [
        "-m", "2048", "-smp", "2", "-kernel", *glob.glob(f"{cluster.kernel}/boot/vmlinuz-*"), "-initrd", initrd,
        "-append", "console=ttyS0 quiet no_timer_check panic=-1 rdinit=/init",
        "-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no", "-device", "virtio-net-pci,netdev=net"])


def mount_all(cluster, guest):
    for s in cluster.of("access"):
        guest.command(f"{shlex.join(add_address(s, 'eth0'))} && mkdir -p {shlex.join([s.directory, s.mount])}")
        guest.command(f"DISTCLOUD_FS_BUGS={BUGS or 0} {shlex.join([s.program(), '--config', s.config])} 2>>/tmp/log & "
                      'keepers="$keepers $!"')
    for s in cluster.of("access"):
        guest.command(f"until grep -qF {shlex.quote(s.mount)} /proc/mounts; do sleep 1; done; ls {shlex.quote(s.mount)}",
                      SLOW_SECONDS)
    # Here the server has all capabilities, so PR_SET_IO_FLUSHER must have worked.
    guest.command(SERVING)
    guest.command(f"[ $(($(cut -d ' ' -f 9 /proc/$(serving $!)/stat) & {PF_MEMALLOC_NOIO})) != 0 ]")
    if RESTARTS:
        guest.command(KILLER.format(RESTARTS))


def test(cluster):
    here = cluster.of("hint") + cluster.of("core")
    run(["ip", "tuntap", "add", "tap0", "mode", "tap"])
    run(["ip", "link", "set", "tap0", "up"])
    for s in here:
        run(add_address(s, "tap0"))
    os.makedirs(cluster.root)
    cluster.write_configs()
    cluster.format()
    for s in here:
        s.start()
    program = os.path.join(cluster.bindir, "kernel_io")
    guest = boot(cluster, [program, cluster.of("access")[0].program()])
    try:
        print(guest.expect("guest ready", SLOW_SECONDS), flush=True)
        mount_all(cluster, guest)
        guest.told = lambda line: not line.startswith("done ") and print(line, flush=True) is None
        guest.send(shlex.join([program, "--seed", SEED, "--seconds", str(SECONDS), "--round-ms", str(ROUND_MS), *OPTIONS,
                               *map(cluster.mount, cluster.sites)]))
        if guest.expect("done ", SECONDS + SLOW_SECONDS) != "done 0":
            guest.command("grep -E ' (keeper|session|volume)[.]' /tmp/log | tail -n 60")
            raise Failure("programs saw what cannot be: see above")
        guest.command("echo restarts: $(grep -c keeper.crash /tmp/log); ! grep -E 'CHECK|signal 11' /tmp/log")
    finally:
        guest.kill()


if __name__ == "__main__":
    if BUGS:
        lab.PROGRAM["access"] = "access_with_bugs"
    sys.exit(main_guard(test, Spread(), prepare=fetch))
