"""Containers with systemd and the package, and how they are rebooted, turned off and uninstalled."""

import contextlib
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

from lab import folders
from lab.install.administering import remedy
from lab.install.cities import Host, Writer, expect
from lab.install.cluster_managers import Rooms
from lab.install.machine import die_with_parent
from lab.install.page_reader import IMAGES, Reader
from lab.install.pages import Page
from cluster import run, wait_for
from drill import netns

ROOT = folders.SOURCE
CGROUPS = "/sys/fs/cgroup"
REBOOTED = 133      # nspawn leaves the next boot to its caller


class Container(Host):
    """Its changes lie over `lower`, and on a disk of its own. It has an empty disk on /srv/other."""

    def __init__(self, cities, name, address, lower):
        self.name, self.base, self.process = name, os.path.join(cities.directory, name), None
        self.root, disk = f"{self.base}/root", f"{self.base}/data"
        self.mount_disk(disk, "16G")
        for directory in (f"{disk}/upper", f"{disk}/work", self.root):
            os.makedirs(directory)
        run(["mount", "-t", "overlay", "-o", f"lowerdir={lower},upperdir={disk}/upper,workdir={disk}/work", name, self.root])
        for place in ("srv", "var/lib"):
            run(["cp", "-a", f"{lower}/{place}", disk])
            run(["mount", "--bind", f"{disk}/{os.path.basename(place)}", f"{self.root}/{place}"])
        self.other = f"{self.root}/srv/other"
        self.mount_disk(self.other, "1G")
        with open(f"{self.root}/etc/hostname", "w") as f:
            f.write(f"{name}\n")
        tops = [f"{CGROUPS}/{top}" for top in ("systemd", "unified") if os.path.isdir(f"{CGROUPS}/{top}")] or [CGROUPS]
        self.cgroups = [f"{top}/distcloud-lab-{os.getpid()}-{name}" for top in tops]
        cities.hosts.append(self)
        cities.connect(self, address)
        self.boot()

    def mount_disk(self, place, size):
        image = f"{self.base}/{os.path.basename(place)}.img"
        os.makedirs(place)
        run(["mkfs.ext4", "-q", "-E", "lazy_itable_init,lazy_journal_init,nodiscard", image, size])
        run(["mount", "-o", "loop,noinit_itable", image, place])

    def boot(self):
        def enter_cgroups():
            die_with_parent()
            for cgroup in self.cgroups:
                os.makedirs(cgroup)
                with open(f"{cgroup}/cgroup.procs", "w") as f:
                    f.write("0")
        with open(f"{self.base}/console", "a") as log:
            self.process = subprocess.Popen(
                ["systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--link-journal=no", "--resolv-conf=off",
                 "--console=read-only", "--bind=/dev/fuse", f"--network-namespace-path={netns.path(self.name)}",
                 f"--machine={self.name}", f"--directory={self.root}"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=enter_cgroups,
                env={**os.environ, "SYSTEMD_NSPAWN_LOCK": "0"})

        def is_up():
            expect(self.process.poll() is None, f"{self.name} has ended: see {self.base}/console")
            return self.init() and self.run("systemctl is-system-running", range(256)).strip() in ("starting", "running", "degraded")
        wait_for(f"{self.name} to boot", is_up, 120, 0.3)

    def init(self):
        with contextlib.suppress(OSError), open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as f:
            return next((pid for pid in f.read().split() if os.readlink(f"/proc/{pid}/exe").endswith("/systemd")), None)

    def argv(self, command):
        return ["nsenter", "-t", self.init(), "--mount", "--uts", "--pid", "--net", "--ipc", "--root", "env", "-i", "HOME=/root",
                "PATH=/usr/local/sbin:/usr/sbin:/usr/bin", "sh", "-euc", f"cd; {command}"]

    def wait_off(self, code):
        expect(self.process.wait(600) == code, f"{self.name} has ended with {self.process.returncode}")
        self.end()

    def end(self):
        if self.process and self.process.poll() is None:
            run(["kill", "-KILL", self.init() or str(self.process.pid)], (0, 1))
            self.process.wait()

        def removed(cgroup):
            with contextlib.suppress(OSError):
                for directory, _, _ in os.walk(cgroup, topdown=False):
                    os.rmdir(directory)
            return not os.path.exists(cgroup)
        wait_for(f"the processes of {self.name} to end", lambda: all(map(removed, self.cgroups)), 60)


def local_hop(reader, host):
    sandbox = host.run("systemctl show -P User -P ProtectSystem -P PrivateTmp distcloud@core").split()
    expect(sorted(sandbox) == ["distcloud", "strict", "yes"], f"the core server has no sandbox: {sandbox}")

    def counts():
        rows = json.loads(host.run("distcloud --json cert show"))["certs"]
        return {row.get("tls", {}).get("local") for row in rows if row["kind"] in ("core", "access")}
    wait_for("each access server to reach its machine's core server by the local hop", lambda: counts() == {1}, 60, 0.5)
    reader.compare(host)


def reboot(reader, first, second):
    writer, guest = Writer(first, "w"), reader.start_guest(second)
    reader.follow("1.")
    guest.end()
    second.run(f"head -c 3M /dev/urandom >/root/last; cat /root/last >{IMAGES}/last.img")
    reader.follow("2.")
    second.wait_off(REBOOTED)
    writer.goes_on()
    second.boot()
    reader.follow("3.")
    reader.page.check_all_taken()
    first.healthy(9)
    second.run(f"cmp /root/last {IMAGES}/last.img")
    writer.finish(second)


def all_off(reader, hosts):
    """All write before the first is switched off: the last one could not create a file without a majority."""
    for host in hosts:
        host.run(f"head -c 3M /dev/urandom >/root/last; cat /root/last >{IMAGES}/{host.name}.img")
    with ThreadPoolExecutor(len(hosts)) as pool:
        list(pool.map(lambda host: host.run("systemctl poweroff"), hosts))
    for host in hosts:
        host.wait_off(0)
    for host in hosts:
        host.boot()
    hosts[0].healthy(9)
    for host in hosts:
        host.run(f"cmp /root/last {IMAGES}/{host.name}.img")
    reader.compare(hosts[0])


def disk_hangs(reader, first, second):
    """The first replacement ends a server that is well. The second one's cannot be killed while the disk is frozen."""
    def is_gone(name):
        return second.run(f"systemctl is-enabled distcloud@{name}; systemctl is-active distcloud@{name}; true",
                          range(256)).startswith("disabled") and not second.run(f"pgrep -af 'name {name}$'", (0, 1))

    second.says("distcloud disk replace --yes core /srv/other; rm -r /srv/distcloud/*", "can be unmounted")
    expect(is_gone("core"), "the old server is left")
    writer = Writer(first, "w")
    run(["fsfreeze", "--freeze", second.other])
    try:
        command = remedy(first, "disk-hangs", 22).replace("DIRECTORY", "/srv/distcloud")
        print(second.says(f"{command} --yes", "the disk is replaced", "the old server hangs"), flush=True)
        writer.finish(second)
        first.healthy(9)
    finally:
        run(["fsfreeze", "--unfreeze", second.other])
    wait_for("the old server to end", lambda: is_gone("core2"), 60, 0.5)
    second.run("systemctl reboot")
    second.wait_off(REBOOTED)
    second.boot()
    first.healthy(9)
    expect(is_gone("core2"), "a boot starts the old server")
    reader.compare(second)


def nothing_is_left(host):
    left = host.run("find /etc /usr /var/lib /srv /datastore -ignore_readdir_race -name '*distcloud*' 2>/dev/null; "
                    "grep distcloud /etc/passwd /etc/group /proc/mounts; pgrep -a distcloud", (0, 1, 2))
    expect(not left, f"{host.name} still has:\n{left}")


def uninstall(reader, first, third):
    reader.page = Page("how-to/shrink#Uninstall")
    third.says("apt-get -y purge distcloud", "servers run on this machine", well=(100,))
    third.says("distcloud leave --accept-less-safety", "has left")
    expect(not third.run("systemctl list-units --failed --no-legend 'distcloud@*'"), "a service of the machine stays failed")
    reader.follow("2.", "3.")
    nothing_is_left(third)
    reader.compare(first)
    reader.follow("To give up")
    for section in ("2.", "3."):
        reader.repeat(section, "st3", first)
    nothing_is_left(first)
    reader.page.check_all_taken()


class Systems:
    def __init__(self, packages=""):
        self.packages = packages

    def prepare(self, cities):
        """With this machine's network: apt needs it."""
        package = os.environ.get("PACKAGE") or os.path.join(
            ROOT, run(["make", "-s", "-C", ROOT, "package", "SUITE=bookworm"]).split()[-1])
        image = cities.add("image", run([f"{ROOT}/common/package/system", "bookworm"]).strip())
        image.unpack(*os.path.split(os.path.abspath(package)), "/root")
        with open("/etc/resolv.conf") as f:
            image.write("/etc/resolv.conf", f.read())
        image.run("rm /usr/local/bin/systemctl; apt-get -q update; DEBIAN_FRONTEND=noninteractive apt-get -qy "
                  f"--no-install-recommends install systemd-sysv procps {self.packages} /root/distcloud_*.deb; rm /root/*.deb; "
                  "rm -r /var/lib/apt/lists/*; : >/etc/machine-id", seconds=900)
        self.system = Rooms().keep(image, f"{cities.directory}/system")

    def test(self, cities):
        reader = Reader(cities, "restart-a-server#Reboot a machine")
        reader.install = lambda name, address: reader.hosts.setdefault(name, Container(cities, name, address, self.system))
        try:
            first, second, third = hosts = reader.cluster()
            local_hop(reader, second)
            reboot(reader, first, second)
            all_off(reader, hosts)
            disk_hangs(reader, first, second)
            uninstall(reader, first, third)
        except Exception:
            for host in reader.hosts.values():
                if host.init():
                    print(host.run("journalctl -q -n 40 -u 'distcloud@*'", range(256)), flush=True)
            raise
        for host in hosts:
            host.end()
            run(["umount", "--recursive", host.root, f"{host.base}/data"])
