"""A hypervisor as far as libvirt can see: own name, processes, /run, /var, /etc/libvirt, and the datastore at /mnt. It
goes with the process that made it."""

import ctypes
import os
import signal
import subprocess
import uuid

from cluster import Failure, run, wait_for

DATASTORE = "/mnt"
PORT = 16509
# Whom QEMU runs as, so that libvirt has to see to the owners of images. Debian makes that user with libvirt's service,
# which a machine that runs tests need not have.
USER, USER_ID = "libvirt-qemu", 64055
SYSTEM = """set -e
mount --make-rprivate /
{first}
mount --bind {datastore} /mnt
mount --bind {base}/libvirt /etc/libvirt
for x in hosts passwd group; do mount --bind {base}/$x /etc/$x; done
mount --bind {base}/var /var
mount -t tmpfs run /run
mkdir /run/lock
hostname {name}
{last}
libvirtd --listen >/var/log/libvirtd.log 2>&1 &
while :; do sleep 1000 & wait; done
"""


def installed():
    return all(any(os.access(f"{d}/{name}", os.X_OK) for d in ("/usr/sbin", "/usr/bin"))
               for name in ("libvirtd", "virsh"))


def die_with_parent():
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)


def others(path):
    with open(path) as f:
        return [line for line in f.read().splitlines() if not line.startswith(USER + ":")]


class Hypervisor:
    def __init__(self, name, hosts, base, datastore, within=(), qemu_conf=(), first="", last=""):
        """hosts: {name: address} of all that are to know each other; within: a command line that leads to its network;
        first, last: shell commands before and after its mounts."""
        self.name, self.base, self.within = name, os.path.join(os.path.abspath(base), name), list(within)
        for directory in ("libvirt/qemu", "var/lib/libvirt", "var/cache/libvirt", "var/log/libvirt", "var/tmp"):
            os.makedirs(os.path.join(self.base, directory))
        os.chmod(os.path.join(self.base, "var/tmp"), 0o1777)
        self.write("hosts", "127.0.0.1 localhost", *(f"{address} {host}" for host, address in hosts.items()))
        os.symlink("/run", os.path.join(self.base, "var/run"))
        self.write("passwd", *others("/etc/passwd"), f"{USER}:x:{USER_ID}:{USER_ID}::/var/lib/libvirt:/usr/sbin/nologin")
        self.write("group", *others("/etc/group"), f"{USER}:x:{USER_ID}:")
        self.write("libvirt/libvirtd.conf", "listen_tls = 0", "listen_tcp = 1", 'auth_tcp = "none"',
                   'auth_unix_rw = "none"', 'unix_sock_group = "root"', f'listen_addr = "{hosts[name]}"',
                   f'host_uuid = "{uuid.uuid4()}"')
        self.write("libvirt/qemu.conf", "cgroup_controllers = [ ]", 'stdio_handler = "file"', 'security_driver = "none"', *qemu_conf)
        self.write("system", SYSTEM.format(datastore=datastore, base=self.base, name=name, first=first, last=last))
        self.process = subprocess.Popen(
            [*self.within, "unshare", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc",
             "bash", f"{self.base}/system"], stdin=subprocess.DEVNULL, stderr=subprocess.STDOUT,
            stdout=open(f"{self.base}/system.log", "w"), preexec_fn=die_with_parent)
        self.pid = wait_for(f"{name} to begin", self.first_process, 30)
        wait_for(f"libvirtd of {name}", lambda: self.process.poll() is not None or
                 self.run("virsh", "-q", "list", well=range(256)) == "", 60, 0.1)
        if self.process.poll() is not None:
            raise Failure(f"{name} ended:\n{self.log()}")

    def write(self, path, *lines):
        with open(os.path.join(self.base, path), "w") as f:
            f.write("\n".join(lines) + "\n")

    def first_process(self):
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as f:
            return f.read().strip()

    def command(self, *argv):
        return ["nsenter", "-t", self.pid, "-m", "-u", "-i", "-n", "-p", *argv]

    def run(self, *argv, well=(0,), **kw):
        return run(self.command(*argv), well, timeout=120, **kw).strip()

    def outside(self, path):
        """Where a path of its /var is for everybody else."""
        return self.base + path

    def log(self):
        return run(["sh", "-c", f"tail -n 30 {self.base}/system.log {self.base}/var/log/libvirtd.log "
                                f"{self.base}/var/log/libvirt/qemu/*.log"], range(256))

    def end(self):
        self.process.kill()
        self.process.wait()
