"""Four containers with systemd, libvirt and Pacemaker in three sites, 50 ms apart. Each site has a router, and each two
routers have a link. Nothing is routed around a link that is cut."""

import itertools
import os
import shutil

from lab import folders
from lab.install import cities as world
from lab.install.bootstrapped import SKIPPED
from lab.install.containers import Container
import guest_image
from cluster import run
from drill import netns
from drill.wan import Wan

ROUND_TRIP = 0.05
NETWORKS = {"osaka": "192.0.2", "kanazawa": "198.51.100", "hiroshima": "203.0.113"}
SITE_OF = {"hv1": "osaka", "hv2": "kanazawa", "hv3": "hiroshima", "hv4": "osaka"}
ADDRESSES = {name: f"{NETWORKS[site]}.1{name[-1]}" for name, site in SITE_OF.items()}
LINKS = list(itertools.combinations(NETWORKS, 2))
# For the lack of --live, see move() in lab/vm/libvirt_guest.py.
NOT_LIVE = "crm_attribute --type rsc_defaults --name migrate_options --update=--abort-on-error"
LIVE = "crm_attribute --type rsc_defaults --name migrate_options --delete"
# What a container cannot do.
SETTINGS = {
    "/etc/libvirt/qemu.conf": 'cgroup_controllers = [ ]\nnamespaces = [ ]\nsecurity_driver = "none"\nmax_core = 0\n',
    "/root/.ssh/config": "StrictHostKeyChecking accept-new\nLogLevel error\nIdentityFile /root/.ssh/lab\n"
                         "KexAlgorithms curve25519-sha256\n",
    "/etc/ssh/sshd_config.d/lab.conf": "UsePAM no\n",    # both make logins cheaper, of which ha status has many
}
# As distcloud-ha(8) says for `make install`.
AGENT_LINKS = ("ln -s /usr/local/sbin/fence_distcloud /usr/sbin/; "
               "ln -s /usr/local/lib/ocf/resource.d/distcloud /usr/lib/ocf/resource.d/")


def hosts_file(addresses):
    return "127.0.0.1 localhost\n" + "".join(f"{address} {name}\n" for name, address in addresses.items())


class Hypervisors(world.Cities):
    site_of, addresses = SITE_OF, ADDRESSES

    def prepare(self):
        """With this machine's network: apt needs it."""
        os.environ["PATH"] += ":/sbin:/usr/sbin"
        suite = os.environ.get("SUITE") or run(["sh", "-c", ". /etc/os-release; echo $VERSION_CODENAME"]).strip()
        self.system = run([f"{folders.SOURCE}/tests/lab/pacemaker/system", suite]).strip()
        self.kernel = guest_image.fetch_kernel(self.directory + "-kernel")

    def open(self):
        super().open()
        os.makedirs(self.directory)
        self.wan = Wan(self.directory)
        self.wan.start(self.bindir, f"pacemaker{os.getpid()}")
        for site, network in NETWORKS.items():
            netns.batch([f"netns add {site}"])
            netns.batch(["link add lan type bridge", f"addr add {network}.1/24 dev lan", "link set lan up"], site)
            netns.sysctl(site, ["net.ipv4.ip_forward=1"])
        for a, b in LINKS:
            self.wan.ask(f"link {a}-{b} {netns.path(a)} to-{b} {netns.path(b)} to-{a}")
            for here, there in ((a, b), (b, a)):
                netns.batch([f"link set to-{there} up", f"route add {NETWORKS[there]}.0/24 dev to-{there}"], here)
        self.set_loss(0)

    def set_loss(self, share, *sites):
        """Of the links that touch each of these sites: of all links, those of one site, or that between two."""
        for link in LINKS:
            for direction in (0, 1) if set(sites) <= set(link) else ():
                self.wan.set("-".join(link), direction, delay=ROUND_TRIP / 2, loss=share)

    def connect(self, host, address):
        host.site, host.address = self.site_of[host.name], address
        netns.batch([f"netns add {host.name}"])
        netns.batch([f"link add name {host.name} type veth peer name eth0 netns {host.name}",
                     f"link set dev {host.name} master lan up"], host.site)
        netns.batch(["link set lo up", "link set eth0 up", f"addr add {address}/24 dev eth0",
                     f"route add default via {NETWORKS[host.site]}.1"], host.name)
        # QEMU listens for a migration on IPv6 alone if a client has just drawn that port.
        netns.sysctl(host.name, ["net.ipv4.ip_local_reserved_ports=49152-49215"])
        return host

    def install(self, host):
        run(["cmake", "--install", os.path.dirname(os.path.abspath(self.bindir))], env={**os.environ, "DESTDIR": host.root})
        host.run(f"{AGENT_LINKS}; systemctl daemon-reload")

    def start(self):
        key = f"{self.directory}/lab"
        run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key])
        for name, address in self.addresses.items():
            host = Container(self, name, address, self.system)
            self.install(host)
            for path, text in SETTINGS.items():
                host.write(path, text)
            host.write("/etc/hosts", hosts_file(self.addresses))
            host.run("systemctl restart ssh")
            shutil.copy(key, f"{host.root}/root/.ssh")
            shutil.copy(f"{key}.pub", f"{host.root}/root/.ssh/authorized_keys")
            self.join(host, "bootstrap" if host is self.hosts[0] else f"join {self.hosts[0].invite()}")
        self.healthy()

    def join(self, host, verb):
        host.run(f"distcloud {verb} --site {host.site} --libvirt --nbd libvirt-qemu; "
                 "install -D $(command -v distcloud-libvirt-hook) /etc/libvirt/hooks/qemu.d/distcloud; "
                 "systemctl restart libvirtd", seconds=300)

    def healthy(self):
        self.hosts[0].healthy(len(self.hosts[0].json("status")["servers"]))

    def hypervisors(self):
        return [host for host in self.hosts if host.name != "witness"]

    def alive(self):
        return [host for host in self.hosts if host.process.poll() is None]

    def power_off(self, hosts):
        """The cables go first, so that nobody hears their connections close."""
        for host in hosts:
            netns.batch([f"link set dev {host.name} nomaster"], host.site)
        for host in hosts:
            host.end()

    def power_on(self, hosts):
        for host in hosts:
            netns.batch([f"link set dev {host.name} master lan"], host.site)
            host.boot()

    def logs(self):
        return "".join(f"--- {host.name}\n" + host.run(
            "timeout 10 crm_mon -1rfA || true; journalctl -q -n 60 -u pacemaker -u corosync -u libvirtd -u 'distcloud*'",
            range(256)) for host in self.alive())


class PackagedHypervisors(Hypervisors):
    """They have the Debian package, in place of `make install`."""

    def prepare(self):
        super().prepare()
        self.package = os.path.join(folders.SOURCE, os.environ.get("PACKAGE") or run(
            ["make", "-s", "-C", folders.SOURCE, "package", f"SUITE={os.environ.get('SUITE', '')}"]).split()[-1])

    def install(self, host):
        host.unpack(*os.path.split(self.package), "/root")
        host.run(f"dpkg -i {os.path.basename(self.package)}")


class TwoRooms(Hypervisors):
    """Two hypervisors in each of two sites, and a witness in the third."""
    site_of = {"hv1": "osaka", "hv2": "kanazawa", "witness": "hiroshima", "hv3": "kanazawa", "hv4": "osaka"}
    addresses = {name: f"{NETWORKS[site]}.1{n}" for n, (name, site) in enumerate(site_of.items())}

    def join(self, host, verb):
        if host.name != "witness":
            return super().join(host, verb)
        # As if only corosync-qnetd had been installed.
        host.run("systemctl disable --now pacemaker corosync; systemctl enable --now corosync-qnetd; "
                 f"distcloud {verb} --witness --site {host.site}", seconds=300)


class TwoHosts(TwoRooms):
    addresses = {name: TwoRooms.addresses[name] for name in ("hv1", "hv2", "witness")}


def main(test, kind=Hypervisors):
    missing = [name for name in ("systemd-nspawn", "debootstrap") if not shutil.which(name)]
    if missing:
        print(f"not installed: {', '.join(missing)}")
        return SKIPPED

    def within(sites):
        sites.start()
        test(sites)
        for host in sites.hosts:
            host.end()
            run(["umount", "--recursive", host.root, f"{host.base}/data"])
        sites.wan.stop()
    return world.main(within, kind.prepare, kind)
