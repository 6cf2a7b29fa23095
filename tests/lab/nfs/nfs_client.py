"""A real Linux NFS client where the machine's own kernel has none: Debian's user-mode-linux is a kernel as an ordinary
process, and its package brings the modules. It sees the files of this machine, and our network by a tap."""

import os
import shutil
import subprocess
import sys

from cluster import Failure, main_guard, run

GUEST = "10.99.0.2"
NEEDS = {"linux.uml": "user-mode-linux", "mount.nfs": "nfs-common", "ip": "iproute2", "modprobe": "kmod"}
INIT = """#!/bin/sh
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /mnt
ip link set lo up; ip addr add {guest}/24 dev vec0; ip link set vec0 up
mkdir -p /run/r/lib/modules; ln -s /usr/lib/uml/modules/$(uname -r) /run/r/lib/modules/
modprobe -d /run/r -a nfsv3 nfsv4
cd /
sh -e {script} >{out} 2>&1
echo $? >{status}
busybox poweroff -f
"""


def missing():
    """Packages that have to be installed first."""
    path = "/usr/sbin:/sbin:" + os.environ.get("PATH", "")
    return sorted(package for program, package in NEEDS.items() if not shutil.which(program, path=path))


def network(addresses, within=()):
    """In a network namespace of our own, or where the command line `within` leads: the addresses at which the guest finds us."""
    run([*within, "ip", "tuntap", "add", "tap0", "mode", "tap"])
    for address in addresses:
        run([*within, "ip", "addr", "add", f"{address}/24", "dev", "tap0"])
    run([*within, "ip", "link", "set", "tap0", "up"])


def in_guest(*words):
    """Commands for a Guest that has main() call its in_guest() with these words."""
    return " ".join(["exec", sys.executable, os.path.abspath(sys.argv[0]), "guest", *words]) + "\n"


def main(test, cluster, in_guest=None):
    """What a test of this kind ends with: usage TEST BINDIR DIRECTORY [WORDS...], or in the guest TEST guest [WORDS...]."""
    if in_guest and sys.argv[1] == "guest":
        in_guest(*sys.argv[2:])
        sys.exit()
    if missing():
        print(f"not installed: {', '.join(missing())}")
        sys.exit(77)
    sys.exit(main_guard(test, cluster(sys.argv[1], sys.argv[2])))


class Guest:
    def __init__(self, root, commands, within=(), address=GUEST):
        """Boots, and runs a shell script as root."""
        self.root = os.path.join(root, "guest")
        os.makedirs(self.root, exist_ok=True)
        script, init = self.path("script"), self.path("init")
        for name in ("out", "status"):
            with open(self.path(name), "w"):
                pass
        with open(script, "w") as f:
            f.write(commands)
        with open(init, "w") as f:
            f.write(INIT.format(guest=address, script=script, out=self.path("out"), status=self.path("status")))
        os.chmod(init, 0o755)
        with open(self.path("console"), "w") as console:
            self.process = subprocess.Popen(
                [*within, "linux.uml", "mem=512M", "root=/dev/root", "rootfstype=hostfs", "rootflags=/", "rw", f"init={init}",
                 "con=null", "con0=null,fd:1", "vec0:transport=tap,ifname=tap0,depth=128,gro=1"],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, start_new_session=True)

    def path(self, name):
        return os.path.join(self.root, name)

    def read(self, name):
        with open(self.path(name), errors="replace") as f:
            return f.read()

    def ended(self):
        return self.process.poll() is not None

    def wait(self, seconds=120):
        """What the script printed. Failure if it failed."""
        try:
            self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.end()
            raise Failure(f"the guest did not end within {seconds} s:\n{self.read('out')}\n{self.read('console')[-2000:]}"
                          ) from None
        if self.read("status").strip() != "0":
            raise Failure(f"in the guest:\n{self.read('out')}\n{self.read('console')[-2000:]}")
        return self.read("out")

    def end(self):
        if self.process.poll() is None:
            os.killpg(self.process.pid, 9)
            self.process.wait()
