"""The libvirt and QEMU of Debian's backports, unpacked and not installed."""

import glob
import os
import re
import shutil

from cluster import run

PACKAGES = ("libvirt-daemon", "libvirt-daemon-driver-qemu", "libvirt-daemon-driver-secret", "libvirt-clients", "qemu-system-x86", "qemu-utils")


def fetch(root):
    """The tree of what a newer libvirt would install, beside root. It is empty where the machine's own is new enough."""
    tree = root + "-backports"
    if os.path.exists(tree):
        return tree
    shutil.rmtree(tree + ".part", ignore_errors=True)
    os.makedirs(tree + ".part/usr")
    if tuple(map(int, run(["virsh", "--version"]).split("."))) < (9, 2):
        suite = run(["sh", "-c", ". /etc/os-release; echo $VERSION_CODENAME"]).strip() + "-backports"
        plan = run(["apt-get", "-s", "-t", suite, "--no-install-recommends", "install", *PACKAGES])
        run(["apt-get", "-qq", "-o", "APT::Sandbox::User=root", "download",
             *("=".join(found) for found in re.findall(r"^Inst (\S+) (?:\[\S+\] )?\((\S+)", plan, re.M))], cwd=tree + ".part")
        for package in glob.glob(f"{tree}.part/*.deb"):
            run(["dpkg-deb", "-x", package, tree + ".part"])
            os.unlink(package)
    os.rename(tree + ".part", tree)
    return tree


def mounts(tree, *above):
    """Shell commands that lay the tree over /usr, and more directories above that. No module of the older programs is left."""
    return "\n".join([f"mount -t overlay usr -o lowerdir={':'.join([*above, f'{tree}/usr', '/usr'])} /usr",
                      *(f"mount --bind {modules} {modules.removeprefix(tree)}"
                        for name in ("libvirt", "qemu") for modules in glob.glob(f"{tree}/usr/lib/*/{name}"))])
