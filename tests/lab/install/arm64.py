#!/usr/bin/env python3
"""The cross-built package under Debian 13's arm64 kernel with pages of 16 KiB, in QEMU. Two rooms run here. The guest is
three machines, which join them: a witness, a hypervisor with data, and one without.

- What is written there in pieces of 4 KiB, past the page cache and through it, is read here, and the reverse.
- kernel_io uses files through both hypervisors' mounts with every kind of call, mappings included.
- When a room dies, the other one goes on with the witness's vote.

usage: arm64.py BINDIR DIRECTORY        exit status 77: this machine has no QEMU for arm64, or no debootstrap
SECONDS (default 60) how long kernel_io runs, SEED (default 1) where it begins.
"""

import contextlib
import glob
import os
import re
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.install import cities as world
from lab.install.cities import expect
import guest_image
import qemu
from cluster import Failure, run, wait_for
from drill import netns

ROOT = folders.SOURCE
SKIPPED = 77
NEEDED = ("qemu-system-aarch64", "debootstrap", "cpio", "depmod")
SUITE, KERNEL = "trixie", "linux-image-arm64-16k"
MODULES = ["virtio_pci", "virtio_net", "virtio_blk", "crc32c_generic", "ext4", "fuse"]
SECONDS, SEED = int(os.environ.get("SECONDS", "60")), os.environ.get("SEED", "1")
SLOW_SECONDS = 900
ROOMS = {"osaka": "192.0.2.10", "nara": "198.51.100.10"}
MACHINES = {"witness": "203.0.113.10", "with-data": "198.51.100.11", "without": "192.0.2.11"}
KERNEL_IO = ("aarch64-linux-gnu-gcc -O2 -D_GNU_SOURCE -I. -o build/kernel_io $(ls tests/lab/kernel_io/*.c | grep -v _test) "
             "build/package/common/libdc_base.a -luring -lxxhash")

# A machine is a process with a name, a network device and mounts of its own. `on` runs a command there.
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /usr/bin
export PATH=/usr/sbin:/usr/bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
for m in {modules}; do modprobe $m; done
mount -t fusectl fusectl /sys/fs/fuse/connections
mount -t ext4 -o noinit_itable /dev/vda /mnt
exec </dev/ttyAMA0 >/dev/ttyAMA0 2>&1
stty -echo
on() {{ pid=$(cat /tmp/$1); shift; nsenter -t $pid -m -n -u sh -euc "$*"; }}
machine() {{
	unshare -m -n -u sh -c "echo \\$\\$ >/tmp/$1; exec sleep 1000000" &
	until [ -s /tmp/$1 ]; do sleep 0.1; done
	ip link set $2 netns $(cat /tmp/$1)
	on $1 "hostname $1; ip link set lo up; ip link set $2 up; ip addr add $3/24 dev $2; ip route add default via $4
		for d in etc/distcloud run srv var; do mkdir -p /mnt/$1/\\$d /\\$d; mount --bind /mnt/$1/\\$d /\\$d; done"
}}
echo "guest ready with Linux $(uname -r) and pages of $(awk '/^KernelPageSize/ {{ print $2; exit }}' /proc/1/smaps) KiB"
while read -r line; do
	eval "$line"
	echo "done $?"
done
"""
USERS = {"passwd": "root:x:0:0::/:/bin/sh\ndistcloud:x:999:999::/nonexistent:/bin/false\n",
         "group": "root:x:0:\ndistcloud:x:999:\n"}


class Packages:
    """An apt for arm64 on which nothing is installed. It only downloads, and keeps that for the next run."""

    def __init__(self, directory):
        system = run([f"{ROOT}/common/package/system", SUITE]).strip()
        self.directory = directory
        for d in ("lists/partial", "archives/partial"):
            os.makedirs(f"{directory}/{d}", exist_ok=True)
        options = {"Dir::Etc::SourceList": f"{system}/etc/apt/sources.list", "Dir::Etc::SourceParts": "/dev/null",
                   "Dir::Etc::TrustedParts": f"{system}/etc/apt/trusted.gpg.d", "Dir::Cache": directory,
                   "Dir::State": directory, "Dir::State::status": "/dev/null", "APT::Architecture": "arm64",
                   "APT::Architectures::": "arm64", "APT::Sandbox::User": "root", "Acquire::Languages": "none"}
        self.options = [f"-o{key}={value}" for key, value in options.items()]
        self.get("update")

    def get(self, *words, **how):
        return run(["apt-get", "-qy", "--no-install-recommends", *self.options, *words], **how)

    def with_dependencies(self, *packages):
        """The files of all but those that are files already."""
        self.get("install", "--download-only", *packages)
        wanted = re.findall(r"^Inst (\S+) \((\S+)", self.get("install", "--simulate", *packages), re.M)
        return [path for name, version in wanted
                for path in glob.glob(f"{self.directory}/archives/{name}_{version.replace(':', '%3a')}_*.deb")]

    def kernel(self):
        """Its unpacked tree."""
        name = re.search(r"^Depends: (\S+)", run(["apt-cache", *self.options, "show", KERNEL]), re.M)[1]
        tree = f"{self.directory}/{name}"
        if not os.path.exists(tree):
            self.get("download", name, cwd=self.directory)
            (package,) = glob.glob(f"{tree}_*.deb")
            run(["dpkg-deb", "-x", package, f"{tree}.part"])
            os.unlink(package)
            os.rename(f"{tree}.part", tree)
        return tree


def add_modules(kernel, root):
    """Returns the names of those to load."""
    (modules,) = glob.glob(f"{kernel}/usr/lib/modules/*")
    version = os.path.basename(modules)
    if not os.path.exists(f"{modules}/modules.dep"):
        run(["depmod", "-b", f"{kernel}/usr", version])
    for path in guest_image.module_files(modules, MODULES):
        os.makedirs(os.path.dirname(f"{root}/lib/modules/{version}/{path}"), exist_ok=True)
        shutil.copy(f"{modules}/{path}", f"{root}/lib/modules/{version}/{path}")
    run(["depmod", "-b", root, version])
    return guest_image.loadable(modules, MODULES)


def prepare(cities):
    """The guest has the package, what it depends on, busybox and kernel_io."""
    package = os.path.join(ROOT, run(["make", "-s", "-C", ROOT, "package", f"SUITE={SUITE}", "ARCH=arm64"]).split()[-1])
    run([f"{ROOT}/common/package/within", SUITE, "arm64", "sh", "-c", KERNEL_IO])
    packages, root = Packages(f"{os.path.abspath(sys.argv[2])}-packages"), f"{cities.directory}/root"
    for d in ("usr/bin", "usr/lib", "proc", "sys", "dev", "mnt", "tmp", "etc"):
        os.makedirs(f"{root}/{d}")
    for d in ("bin", "lib"):
        os.symlink(f"usr/{d}", f"{root}/{d}")
    for path in [package, *packages.with_dependencies(package, "busybox-static")]:
        run(["dpkg-deb", "-x", path, root])
    shutil.copy(f"{ROOT}/build/systems/{SUITE}.arm64/upper/src/build/kernel_io", f"{root}/usr/bin")
    kernel = packages.kernel()
    shutil.copy(*glob.glob(f"{kernel}/boot/vmlinuz-*"), f"{cities.directory}/vmlinuz")
    for name, text in (("init", INIT.format(modules=" ".join(add_modules(kernel, root)))),
                       *((f"etc/{name}", text) for name, text in USERS.items())):
        with open(f"{root}/{name}", "w") as f:
            f.write(text)
    os.chmod(f"{root}/init", 0o755)
    run(["sh", "-c", "find . | cpio -o -H newc --quiet >../initrd"], cwd=root)
    shutil.rmtree(root)
    run(["mkfs.ext4", "-q", "-E", "lazy_itable_init,lazy_journal_init,nodiscard", f"{cities.directory}/disk", "16G"])


def boot(cities):
    devices = []
    for n, address in enumerate(MACHINES.values()):
        netns.batch([f"tuntap add tap{n} mode tap", f"link set tap{n} master {cities.bridge(address)[0]} up"])
        devices += ["-netdev", f"tap,id=n{n},ifname=tap{n},script=no,downscript=no",
                    "-device", f"virtio-net-pci,netdev=n{n},romfile=,mac=52:54:00:00:00:0{n}"]
    return qemu.Guest(f"{cities.directory}/disk", "raw", program="qemu-system-aarch64", extra=[
        "-machine", "virt", "-cpu", "cortex-a76", "-m", "3072", "-smp", "2",      # the processor of a Raspberry Pi 5
        "-kernel", f"{cities.directory}/vmlinuz", "-initrd", f"{cities.directory}/initrd",
        "-append", "console=ttyAMA0 quiet panic=-1 rdinit=/init", *devices])


def on(guest, machine, command):
    guest.command(f"on {machine} '{command}'", SLOW_SECONDS)


def join(cities, guest, inviter, name, options=""):
    address = MACHINES[name]
    guest.command(f"machine {name} eth{[*MACHINES].index(name)} {address} {cities.bridge(address)[1]}")
    on(guest, name, f"distcloud --timeout 60s join {inviter.invite()} {options}")


def same_here(guest, host, name):
    """The guest's /tmp/data is what the host reads in that file."""
    (digest, _) = host.run(f"md5sum /datastore/{name}").split()
    guest.command(f"echo '{digest}  /tmp/data' | md5sum -c")


def small_writes(guest, machine, host):
    """Fewer and fewer writers, with pauses: the server returns the memory of free buffers beside those in use."""
    guest.command("head -c 2097152 /dev/urandom >/tmp/data")
    for name, flag in ((f"{machine}-direct", "oflag=direct"), (f"{machine}-cached", "")):
        for writers, first in ((16, 0), (8, 256), (4, 384), (2, 448), (2, 480)):
            on(guest, machine, f"for n in $(seq 0 {writers - 1}); do at=$(({first} + 16 * n)); dd if=/tmp/data "
               f"of=/datastore/{name} bs=4096 count=16 skip=$at seek=$at conv=notrunc,fsync status=none {flag} & "
               'all="${all:-} $!"; done; for p in $all; do wait $p; done; sleep 1')
        same_here(guest, host, name)
    (digest, _) = host.run(f"head -c 1000000 /dev/urandom | tee /datastore/{name} | md5sum").split()
    on(guest, machine, f'echo "{digest}  /datastore/{name}" | md5sum -c')


def every_call(guest):
    mounts = " ".join(f"/proc/$(cat /tmp/{name})/root/datastore" for name in ("with-data", "without"))
    guest.command(f"kernel_io --seed {SEED} --seconds {SECONDS} --round-ms 3000 {mounts}", SECONDS + SLOW_SECONDS)


def room_dies(cities, guest, osaka, nara):
    wait_for("all replicas to be in sync", lambda: nara.json("status").get("health") == "healthy", SLOW_SECONDS, 2)
    cities.destroy(osaka)
    on(guest, "with-data", "dd if=/tmp/data of=/datastore/alone bs=65536 conv=fsync status=none")
    same_here(guest, nara, "alone")


def test(cities):
    osaka, nara = (cities.installed(name, address) for name, address in ROOMS.items())
    osaka.run("distcloud bootstrap")
    nara.run(f"distcloud join {osaka.invite()}")
    guest = boot(cities)
    try:
        ready = guest.expect("guest ready", SLOW_SECONDS)
        print(ready, flush=True)
        expect(ready.endswith("pages of 16 KiB"), "the guest has other pages")
        guest.told = lambda line: not line.startswith("done ") and print(line, flush=True) is None
        join(cities, guest, osaka, "without", "--no-data")
        small_writes(guest, "without", nara)
        join(cities, guest, osaka, "witness", "--witness")
        expect(osaka.voters() == ["nara", "osaka", "witness"], f"the votes are in {osaka.voters()}")
        join(cities, guest, osaka, "with-data")
        small_writes(guest, "with-data", osaka)
        every_call(guest)
        room_dies(cities, guest, osaka, nara)
        guest.command("! grep -E 'CHECK|keeper.crash|volume.damaged|bad_frame' /mnt/*/var/log/distcloud/*.log")
    except Failure:
        guest.send("tail -n 15 /mnt/*/var/log/distcloud/*.log")
        with contextlib.suppress(Failure):
            guest.expect("done ", 20)
        raise
    finally:
        guest.kill()


if __name__ == "__main__":
    missing = [name for name in NEEDED if not shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin:/sbin")]
    if missing:
        print(f"not installed: {', '.join(missing)}; .ci/install-packages --soak brings what this needs")
        sys.exit(SKIPPED)
    sys.exit(world.main(test, prepare))
