"""A machine as an administrator sees it: files, processes and a name of its own, in the network of whoever runs commands
there. What it changes lies over another system's files, which stay as they are; it goes with the process that made it."""

import ctypes
import os
import signal
import subprocess

from cluster import Failure, wait_for

# What it writes is in memory, but for the places that servers keep data in: those want a disk. It is a sparse image,
# because a core server without a stated capacity reserves a share of its whole file system. Logs can be read from outside.
ON_DISK = ("srv", "var/lib/distcloud")
DISK_SIZE = "16G"
SYSTEM = """set -e
mount --make-rprivate /
mount -t tmpfs changes {base}/changes
mkdir {base}/changes/upper {base}/changes/work
mount -t overlay machine -o lowerdir={lower},upperdir={base}/changes/upper,workdir={base}/changes/work {base}/root
cd {base}/root
mount -t proc proc proc
mount --rbind /dev dev
mount -t tmpfs shm dev/shm     # names there have process ids, which other machines use too
mount -t tmpfs run run
PATH=$PATH:/usr/sbin mkfs.ext4 -q -E lazy_itable_init,lazy_journal_init,nodiscard {base}/data.img {size}
mount -o loop,noinit_itable {base}/data.img {base}/data
for x in {places}; do mkdir -p $x {base}/data/$x; mount --bind {base}/data/$x $x; done
mount --bind {base}/disk/var/log var/log
hostname {name}
echo up >{base}/up
while :; do sleep 1 & wait; done
"""
# Starts what the units say, and stops it, as systemd does, but for their order.
SYSTEMCTL = r"""#!/bin/sh
word=$1
for unit; do
	case $unit in distcloud@*) ;; *) continue ;; esac
	case $word in disable | stop | restart)
		kill "$(cat /run/$unit.pid)"
		while [ -e "/proc/$(cat /run/$unit.pid)" ]; do sleep 0.1; done
	esac
	case $word in enable | start | restart)
		name=${unit#distcloud@}
		for file in "$unit.service" distcloud@.service; do
			file=$(ls /usr/lib/systemd/system/$file /usr/local/lib/systemd/system/$file 2>/dev/null) && break
		done
		command=$(sed -n 's/^ExecStart=//p' $file | sed "s/%i/$name/g; s/%%/%/g; s/[$][$]/$/g")
		eval "setsid $command >>/var/log/$unit.log 2>&1 </dev/null &"
		echo $! >/run/$unit.pid
	esac
done
"""


def die_with_parent():
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)


class Machine:
    def __init__(self, name, base, lower="/"):
        """lower: the root directory of the system that it begins as."""
        self.name, self.base = name, os.path.join(os.path.abspath(base), name)
        for directory in ("changes", "root", "data", "disk/var/log"):
            os.makedirs(os.path.join(self.base, directory))
        system = SYSTEM.format(base=self.base, name=name, lower=os.path.abspath(lower), places=" ".join(ON_DISK),
                               size=DISK_SIZE)
        with open(os.path.join(self.base, "system.log"), "w") as log:
            self.process = subprocess.Popen(
                ["unshare", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", "-c", system],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        wait_for(f"{name} to begin", self.begun, 60)
        self.write("/usr/local/bin/systemctl", SYSTEMCTL, 0o755)

    def begun(self):
        if self.process.poll() is not None:
            with open(os.path.join(self.base, "system.log")) as f:
                raise Failure(f"{self.name} ended: {f.read()}")
        return os.path.exists(os.path.join(self.base, "up"))

    def argv(self, command):
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as f:
            inside = f.read().strip()
        return ["nsenter", "-t", inside, "--mount", "--uts", "--pid", "chroot", os.path.join(self.base, "root"), "env",
                "-i", "HOME=/root", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "sh", "-euc",
                f"cd; {command}"]

    def run(self, command, well=(0,), seconds=120):
        """What a shell there says, started by root."""
        done = subprocess.run(self.argv(command), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=seconds)
        if done.returncode not in well:
            raise Failure(f"{self.name}: {command}\nended with {done.returncode}:\n{done.stdout}")
        return done.stdout

    def stop(self, name, how="TERM"):
        """A server that distcloud has started, with its children. A process that ends loses its command line before its
        locks and ports, so this waits until they are reaped."""
        self.run(f"p=$(cat /run/distcloud/{name}.pid); all=\"$p $(cat /proc/$p/task/$p/children)\"; kill -{how} $p; "
                 "for p in $all; do while [ -e /proc/$p ]; do sleep 0.05; done; done")

    def write(self, path, text, mode=0o644):
        subprocess.run(self.argv(f"mkdir -p {os.path.dirname(path)}; cat >{path}; chmod {mode:o} {path}"), input=text,
                       text=True, check=True, timeout=60)

    def unpack(self, directory, name, there):
        """Copies `name` of a directory out here into `there`."""
        pack = subprocess.Popen(["tar", "-C", directory, "-c", name], stdout=subprocess.PIPE)
        subprocess.run(self.argv(f"tar -C {there} -x"), stdin=pack.stdout, check=True, timeout=60)
        pack.stdout.close()
        if pack.wait() != 0:
            raise Failure(f"{directory}/{name} cannot be packed")

    def end(self):
        self.process.kill()
        self.process.wait()
