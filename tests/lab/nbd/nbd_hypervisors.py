"""Two hypervisors with libvirt 9.2 or later, the shipped hook, and the NBD sockets of their own access servers."""

import os
import shutil
import subprocess

from lab import folders
from lab.vm import backports, hypervisor, libvirt_guest
from lab.vm.hypervisor import Hypervisor
from cluster import run

SOCKETS = "/run/distcloud-nbd"


def prepare(cluster):
    libvirt_guest.kernel(cluster.root)
    backports.fetch(cluster.root)


def start_cluster(cluster):
    """Each access server has the default directory, as on a machine of its own. Its hypervisor finds that in /var."""
    run(["mount", "--make-rshared", "/"])
    run(["mount", "-t", "tmpfs", "-o", "mode=755", "--make-private", "run", "/run"])
    os.mkdir(SOCKETS)
    for name, server in zip(libvirt_guest.HOSTS, cluster.of("access")):
        own = f"{cluster.root}/{name}/var/nbd"
        os.makedirs(own)
        server.options.update(nbd="yes", nbd_group=hypervisor.USER_ID)
        server.popen = lambda argv, own=own, **kw: subprocess.Popen(
            ["unshare", "-m", "--propagation", "unchanged", "sh", "-c", f'mount --bind "$0" {SOCKETS} && exec "$@"', own, *argv],
            start_new_session=True, **kw)
    cluster.start()


def start_hosts(cluster):
    ours = f"{cluster.root}/usr"
    os.makedirs(f"{ours}/sbin")
    for program in f"{cluster.bindir}/distcloud", f"{folders.SOURCE}/access-server/nbd/distcloud-libvirt-hook":
        shutil.copy(program, f"{ours}/sbin")
    first = backports.mounts(backports.fetch(cluster.root), ours)
    last = (f"mkdir -p {SOCKETS} /etc/libvirt/hooks/qemu.d; mount --bind /var/nbd {SOCKETS}\n"
            "cp /usr/sbin/distcloud-libvirt-hook /etc/libvirt/hooks/qemu.d/distcloud")
    return [Hypervisor(name, libvirt_guest.HOSTS, cluster.root, cluster.mount(site), first=first, last=last)
            for name, site in zip(libvirt_guest.HOSTS, cluster.sites)]
