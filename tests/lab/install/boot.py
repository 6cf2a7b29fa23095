#!/usr/bin/env python3
"""The services of the package in a virtual machine with systemd: the datastore is there before a service that needs it
starts, and stays until that service has ended. What the service wrote last, unsynced, is there after the next boot.
The journal has the servers' names and priorities, and needrestart restarts none of them. A program keeps its open
file, lock and unsynced data through restart, reload, a kill and a broken upgrade of the access server; a stop unmounts.
The servers of two sites are root's, as earlier releases formatted them; those of the third have a sandbox.
All use BBR between the sites, while the machine's default stays CUBIC.

usage: boot.py BINDIR DIRECTORY [SUITE]         exit status 77: this machine has no QEMU or no debootstrap

The machine is a fresh Debian, bookworm unless said otherwise, with the package, and a kernel of that release's series. It is
three sites by itself, and boots with each mount_type.
"""

import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.install.boot_disk import NEEDED, Disk
from lab.install.machine import Machine
import guest_image
from cluster import Cluster, Failure, main_guard, run

ROOT = folders.SOURCE
FILE = "/etc/distcloud/distcloud.conf"
SKIPPED = 77
KERNELS = {"bookworm": guest_image.CLOUD_KERNEL, "trixie": "linux-image-6.12-cloud-amd64"}     # as Debian 12 offers them
SITES = ("hiroshima", "kanazawa", "nara")
TYPES = ("fuse.glusterfs", "fuse.distcloud", "fuse.glusterfs")  # of one boot after the other
SERVERS = [f"{kind}{n}" for kind in ("hint", "core") for n in ("", 2, 3)] + ["access"]

# What a service that needs the mount may say in its unit.
USERS = {
    "service": "After=distcloud@access.service",
    "target": "After=remote-fs.target",
    "path": "After=distcloud@access.service\nRequiresMountsFor=/datastore",
}
USER = """[Unit]
{order}
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/local/bin/user {name} start
ExecStop=/usr/local/bin/user {name} stop
TimeoutStopSec=300
[Install]
WantedBy=multi-user.target
"""
# It keeps the sum of what it wrote on the machine's own disk, and looks for the same in the datastore.
USER_PROGRAM = """#!/bin/sh
file=/datastore/$1 sum=/var/lib/$1.sum
say() { echo "user: $*" >/dev/console; }
there=$(findmnt -n -o FSTYPE /datastore) || { say "$1 $2 without the datastore"; exit 1; }
case $2 in
start)
	[ ! -e $sum ] || md5sum --status -c $sum || { say "$1 start with other data than it wrote last"; exit 1; }
	;;
stop)
	[ $1 != service ] || sleep 10 # the others are done by then: the mount stays for this one alone
	head -c 8M /dev/urandom >/var/lib/$1.new
	findmnt -n /datastore >/dev/null || { say "$1 stop lost the datastore"; exit 1; }
	cat /var/lib/$1.new >$file || { say "$1 stop cannot write"; exit 1; }
	echo "$(md5sum </var/lib/$1.new | cut -c 1-32)  $file" >$sum
esac
say "$1 $2 with $there"
"""
# Once. The idle service shows that needrestart does restart what has a new program.
LOOK_PROGRAM = """#!/bin/sh
say() { echo "user: $*" >/dev/console; }
has() { name=$1 priority=$2; shift 2; journalctl -b -q -o cat -t $name -p $priority..$priority | grep -q "$@"; }
started() { systemctl show -p InvocationID "$@"; }
[ ! -e /var/lib/looked ] || exit 0
touch /var/lib/looked
bash -c 'head -c 100 /dev/zero >/dev/tcp/127.2.0.1/7100'
systemctl start distcloud@core9 idle
sleep 3
journalctl --sync
has distcloud-access 6 '^2.* info access 19 ' && has distcloud-core2 4 '^2.* warn core 21 net.stranger: ' &&
	has distcloud-core9 3 '^distcloud-core: ' && ! has distcloud-core2 3 . && ! has distcloud-core2 6 ' warn ' &&
	say "the journal has names and priorities"
for name in hint core hint3 core3; do
	process=/proc/$(systemctl show -P MainPID distcloud@$name)
	say "$name runs as $(stat -c %U $process)"
	[ $(($(cut -d ' ' -f 9 $process/stat) & 0x80000)) = 0 ] || say "$name waits for no writeback" # PF_MEMALLOC_NOIO
done
far() { ss -HtinO state established src 127.3.0.1 and not dst 127.3.0.0/16 and sport $1 :7200; }
all_bbr() { far $1 | grep -q ' bbr ' && ! far $1 | grep -qv ' bbr '; }
soon() { for second in $(seq 30); do "$@" && return; sleep 1; done; false; }
soon all_bbr gt && soon all_bbr le && say "a sandbox has BBR on what it dials and accepts"
say "other programs have $(cat /proc/sys/net/ipv4/tcp_congestion_control)"
say "TCP's buffers grow to" $(cut -f 3 /proc/sys/net/ipv4/tcp_[rw]mem)
allow() { echo "$*" >/proc/sys/net/ipv4/tcp_allowed_congestion_control; }
allow reno cubic
systemctl restart distcloud@core3
soon has distcloud-core3 4 net.no_bbr && ! all_bbr gt && allow reno cubic bbr && soon all_bbr gt &&
	say "a server gets BBR once it is allowed"
servers=$(started 'distcloud@*') idle=$(started idle)
for program in /usr/sbin/distcloud-core /usr/sbin/distcloud-hint /usr/sbin/distcloud-access /usr/bin/sleep; do
	cp $program $program.new && mv $program.new $program
done
needrestart -l -r a >/dev/console 2>&1
[ "$idle" = "$(started idle)" ] || [ "$servers" != "$(started 'distcloud@*')" ] || say "needrestart leaves the servers alone"

access=distcloud@access program=/usr/sbin/distcloud-access
serving() { for p in $(cat /sys/fs/cgroup/system.slice/*/$access.service/cgroup.procs); do grep -q acces /proc/$p/comm && echo $p; done; }
put() { cp $1 $program.new && mv $program.new $program; }
kill_server() { kill -9 $(serving); }
broken_restart() { put /bin/false; systemctl restart $access; }
broken_reload() { ! systemctl reload $access; }
repaired_reload() { put /var/lib/good; systemctl reload $access && cmp /proc/$(serving)/exe $program; }
outlives() {
	echo "$*" | tee -a /var/lib/kept >&7
	before=$(serving)
	"$@" && echo after | tee -a /var/lib/kept >&7 && cmp /datastore/kept /var/lib/kept && ! flock -n /datastore/kept true &&
		{ [ $1 = broken_reload ] || [ "$before" != "$(serving)" ]; } && say "a program outlives $*" ||
		journalctl -q -n 30 -u $access >/dev/console
}
cp $program /var/lib/good
exec 7>/datastore/kept
flock 7
outlives systemctl restart $access
outlives systemctl reload $access
for step in kill_server broken_restart broken_reload repaired_reload; do outlives $step; done
exec 7>&-
systemctl stop distcloud@core3
systemctl kill --signal=STOP $access
timeout 120 systemctl start distcloud@core3 && say "a sandbox is made beside a mount that hangs"
systemctl kill --signal=CONT $access
systemctl stop $access
findmnt /datastore >/dev/null || { systemctl start $access && cmp /datastore/kept /var/lib/kept && say "a stop unmounts"; }
"""
LOOKED = ["the journal has names and priorities", "needrestart leaves the servers alone", "a stop unmounts",
          "hint runs as root", "core runs as root", "hint3 runs as distcloud", "core3 runs as distcloud",
          "core waits for no writeback", "core3 waits for no writeback", "a sandbox is made beside a mount that hangs",
          "a sandbox has BBR on what it dials and accepts", "a server gets BBR once it is allowed", "other programs have cubic",
          "TCP's buffers grow to 134217728 134217728",
          *(f"a program outlives {what}" for what in ("systemctl restart distcloud@access", "systemctl reload distcloud@access",
                                                      "kill_server", "broken_restart", "broken_reload", "repaired_reload"))]
POWER_OFF = """[Unit]
After=multi-user.target
[Service]
Type=oneshot
ExecStart=-/usr/local/bin/look
ExecStart=-/bin/sh -c 'journalctl -b -q -n 300 -u "distcloud@*" -u over >/dev/console'
ExecStart=systemctl --no-block poweroff
[Install]
WantedBy=graphical.target
"""


def config(mount_type):
    lines = ["[cluster]", "id = 1", "name = prod"]
    for i, site in enumerate(SITES, 1):
        lines += [f"[site {site}]", f"id = {i}", f"prefixes = 127.{i}.0.0/16"]
        lines += [f"[hint {i}8]", f"address = 127.{i}.0.1:7200"]
    lines += ["[machine]", "hint = 18", "hint2 = 28", "hint3 = 38", "core = 11", "core2 = 21", "core3 = 31",
              "access = 19 /datastore", "[server access]", f"mount_type = {mount_type}"]
    for i in (2, 3):
        lines += [f"[server core{i}]", f"listen = 127.{i}.0.1:7100"]
    return "\n".join(lines) + "\n"


def install(machine, package):
    """The package and systemd, as apt has them, and the services that use the datastore."""
    machine.unpack(os.path.dirname(package), os.path.basename(package), "/root")
    with open("/etc/resolv.conf") as f:
        machine.write("/etc/resolv.conf", f.read())
    machine.run("rm /usr/local/bin/systemctl; apt-get -q update", seconds=600)
    machine.run("DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install systemd-sysv needrestart kmod iproute2 "
                "/root/distcloud_*.deb", seconds=900)
    machine.write(FILE, config(TYPES[0]))
    machine.write("/usr/local/bin/user", USER_PROGRAM, 0o755)
    machine.write("/usr/local/bin/look", LOOK_PROGRAM, 0o755)
    machine.write("/etc/systemd/system/idle.service", "[Service]\nExecStart=/usr/bin/sleep infinity\n")
    machine.write("/etc/systemd/system/over.service", POWER_OFF)
    for name, order in USERS.items():
        machine.write(f"/etc/systemd/system/user-{name}.service", USER.format(order=order, name=name))
    units = [f"distcloud@{name}" for name in SERVERS] + [f"user-{name}" for name in USERS] + ["over"]
    # Nobody logs in, and what systemd does once after an installation takes long without KVM.
    machine.run("ln -s /dev/null /etc/systemd/system/serial-getty@ttyS0.service; "
                "touch -r /usr /etc/.updated /var/.updated")
    machine.run("distcloud check; for name in hint core hint2 core2; do distcloud format $name; done; "
                "useradd --system --user-group distcloud; distcloud format hint3; distcloud format core3")
    machine.run(f"SYSTEMD_OFFLINE=1 systemctl enable {' '.join(units)}")


class Boots:
    def __init__(self, directory, suite):
        self.directory, self.suite = directory, suite
        self.disk = Disk(directory)

    def prepare(self, _cluster):
        """With the machine's network: apt needs it."""
        shutil.rmtree(self.directory, ignore_errors=True)
        package = run(["make", "-s", "-C", ROOT, "package", f"SUITE={self.suite}"]).split()[-1]
        kernel = guest_image.fetch_kernel(f"{self.directory}-kernel", KERNELS[self.suite])
        machine = Machine("one", self.directory, run([f"{ROOT}/common/package/system", self.suite]).strip())
        try:
            install(machine, os.path.join(ROOT, package))
            self.disk.make(machine, kernel)
        finally:
            machine.end()

    def test(self, _cluster):
        for number, mount_type in enumerate(TYPES):
            self.disk.replace(FILE, config(mount_type))
            print(f"boots with mount_type = {mount_type}", flush=True)
            said = self.disk.boot()
            wanted = [f"{name} {word} with {mount_type}" for name in USERS for word in ("start", "stop")]
            wanted += LOOKED if number == 0 else []
            if sorted(said) != sorted(wanted):
                raise Failure("the services said\n  {}\nand not\n  {}\n{}/console has the journal".format(
                    "\n  ".join(said), "\n  ".join(wanted), self.directory))


def main():
    missing = [name for name in NEEDED if not shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin:/sbin")]
    if missing:
        print(f"not installed: {', '.join(missing)}")
        return SKIPPED
    boots = Boots(f"{os.path.abspath(sys.argv[2])}.machine", sys.argv[3] if len(sys.argv) > 3 else "bookworm")
    code = main_guard(boots.test, Cluster(sys.argv[1], sys.argv[2], sites=0), boots.prepare)
    if code == 0:
        shutil.rmtree(boots.directory)
    return code


if __name__ == "__main__":
    sys.exit(main())
