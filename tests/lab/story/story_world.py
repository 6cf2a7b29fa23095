"""The cluster of the stories and of the long load: bootstrapped machines in three sites with lossy links, and their guests."""

import contextlib
import ctypes.util
import glob
import itertools
import os
import re
import shutil
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from lab.install import cities as world
from lab.install.cities import expect, tokens_in
from lab.install.without_systemd import START
from lab.story.story_guests import LAG, PATIENCE, Guest, Timer
from cluster import Failure, wait_for
from drill import netns
from drill.wan import Wan

SITES = {"hiroshima": "192.0.2", "kanazawa": "198.51.100", "nara": "203.0.113"}
LINKS = dict(zip(itertools.combinations(SITES, 2), (0.001, 0.015, 0.02)))   # their delays, each way: nara is far
LOSS = 0.005
PACE, SNAPSHOT_EVERY = 0.4, 1   # seconds
CONFIG = "/etc/distcloud/distcloud.conf"
SKIPPED = 77


def say(text):
    print(f"{time.strftime('%T')} {text}", flush=True)


class Sites(world.Cities):
    """Each site has a router with a bridge, and a link to each other site through distcloud-wan."""

    def open(self):
        os.makedirs(self.directory)
        self.wan = Wan(self.directory)
        self.wan.start(self.bindir, "story")
        super().open()
        for site, network in SITES.items():
            netns.batch([f"netns add {site}"])
            netns.sysctl(site, ["net.ipv4.ip_forward=1"])
            netns.batch(["link add lan type bridge", f"addr add {network}.1/24 dev lan", "link set lan up"], site)
        for a, b in LINKS:
            self.link(a, b)

    def link(self, a, b):
        self.wan.ask(f"link {a}-{b} {netns.path(a)} {b} {netns.path(b)} {a}")
        for direction, (site, other) in enumerate(((a, b), (b, a))):
            netns.batch([f"link set dev {other} mtu 1500 up", f"route add {SITES[other]}.0/24 dev {other}"], site)
            self.wan.set(f"{a}-{b}", direction, delay=LINKS[a, b], jitter=LINKS[a, b] / 20, loss=LOSS)

    def set_loss(self, *sites, loss=LOSS):
        """Of all links of one site, or of the link between two."""
        for ends, direction in itertools.product(LINKS, (0, 1)):
            if set(sites) <= set(ends):
                self.wan.set("-".join(ends), direction, loss=loss)

    def connect(self, host, address):
        network = address.rpartition(".")[0]
        (host.site,) = (site for site in SITES if SITES[site] == network)
        netns.batch([f"netns add {host.name}"])
        netns.batch([f"link add name {host.name} type veth peer name eth0 netns {host.name}",
                     f"link set dev {host.name} master lan up"], host.site)
        netns.batch(["link set lo up", "link set eth0 up", f"addr add {address}/24 dev eth0", f"route add default via {network}.1"],
                    host.name)
        host.address = address
        return host

    def destroy(self, host):
        netns.batch([f"link delete dev {host.name}"], host.site)    # first, so that nobody hears of its end
        host.end()
        os.unlink(os.path.join(host.base, "data.img"))


class World:
    def __init__(self, sites):
        self.sites = sites
        self.hosts, self.guests, self.workers, self.timer = [], [], [], None

    def install(self, name, site):
        self.hosts.append(self.sites.installed(name, f"{SITES[site]}.{10 + len(self.sites.hosts)}"))
        return self.hosts[-1]

    def type(self, host, command, well=(0,)):
        """As the administrator."""
        say(f"{host.name}# {command[:100]}")
        said = host.run(command, well, PATIENCE)
        print(said, end="", flush=True)
        return said

    def bootstrap(self):
        first, *others = self.hosts
        for host, token in zip(others, tokens_in(first.run(f"distcloud bootstrap --site {first.site}", seconds=PATIENCE))):
            host.run(f"distcloud join {token} --site {host.site}", seconds=PATIENCE)
        self.healthy()

    def configure(self, host, name, *lines):
        """Adds lines to a server's section."""
        section = f"[server {name}]\n"
        before, _, after = host.run(f"cat {CONFIG}").partition(section)
        host.write(CONFIG, before + section + "".join(f"{line}\n" for line in lines) + after)

    def serve_nfs(self, host):
        self.configure(host, "access", "nfs = yes", f"nfs_clients = {SITES[host.site]}.0/24")
        self.restart(host, "access")

    def serve_nbd(self, host):
        self.configure(host, "access", "nbd = yes")
        self.restart(host, "access")

    def restart(self, host, name, how="TERM"):
        """As `systemctl reload` does for an access server, and `systemctl restart` for the others."""
        if name == "access":
            host.run("distcloud-access --reload $(cat /run/distcloud/access.pid)", seconds=PATIENCE)
            return
        self.stop_for_a_while(host, name, how)()

    def stop_for_a_while(self, host, name, how="TERM"):
        """Returns what starts that core or hint server again."""
        owner = host.run(f"stat -c '--reuid %u --regid %g' /proc/$(cat /run/distcloud/{name}.pid)").strip()
        host.stop(name, how)
        start = START.format(name).replace(name, name.rstrip("0123456789"), 1)     # the program of core2 is that of core
        return lambda: host.run(f"setsid setpriv {owner} --clear-groups {start}")

    def status(self):
        return self.hosts[0].json("status")

    def blocks_of(self, path):
        """{core server: how many it has}"""
        return {row["server"]: row["blocks"] or 0 for row in self.hosts[0].json(f"file show {path}").get("blocks", ())}

    def wait(self, what, condition, every=1):
        """A guest that fails meanwhile ends it."""
        try:
            return wait_for(what, lambda: self.check() or condition(), PATIENCE, every)
        except Failure as e:
            raise Failure(f"{e}\n{self.hosts[0].run('distcloud status', range(256))}") from None

    def healthy(self):
        def is_so():
            status = self.status()
            return status.get("health") == "healthy" and all(server["state"] == "up" for server in status["servers"])
        self.wait("a healthy cluster", is_so)

    def new_guest(self, name, way, host, **more):
        guest = Guest(name, way, PACE, **more)
        guest.create(host)
        guest.start(host)
        self.guests.append(guest)
        return guest

    def parents(self):
        """The directories that have guests."""
        return sorted({guest.parent for guest in self.guests})

    def make_local(self, guest):
        self.hosts[0].run(f"distcloud durability set --yes {guest.directory} local --lag {LAG}s", seconds=PATIENCE)
        guest.is_local = True

    def schedule_snapshots(self):
        self.timer = Timer(self.guests, self.hosts, SNAPSHOT_EVERY)
        for guest in self.guests:
            self.timer.schedule(guest)
        self.timer.begin()

    def begin_worker(self, worker):
        """From now on check() reports its failure."""
        self.workers.append(worker)
        worker.begin()
        return worker

    def check(self):
        for worker in self.workers:
            worker.check()
        for guest in self.guests:
            if not guest.has_crashed:
                guest.check()
        if self.timer:
            self.timer.check()

    def for_all(self, action):
        """For all guests at once, since most of it is waiting for other sites."""
        with ThreadPoolExecutor(len(self.guests)) as pool:
            return list(pool.map(action, self.guests))

    def all_go_on(self):
        self.for_all(Guest.goes_on)

    @contextlib.contextmanager
    def trouble(self):
        """Snapshots may be refused meanwhile."""
        self.timer.expects_refusals = True
        yield
        self.timer.expects_refusals = False

    def compare_all(self):
        """Stops the timer and the guests. Every host reads every disk and snapshot."""
        self.timer.end()
        self.check()
        for guest in self.guests:
            guest.shut_down()
        for host in self.hosts:
            self.for_all(lambda guest, host=host: (guest.compare(host), guest.compare_snapshots(host)))

    def verdict(self):
        """On what has not stopped the run."""
        say(f"{sum(guest.commits for guest in self.guests)} commits; {self.timer.taken} scheduled snapshots were checked, "
            f"and {self.timer.refusals} refused")
        expect(not self.timer.unexpected, f"snapshots were refused without a fault: {self.timer.unexpected}")
        self.wait("TLS to be demanded", lambda: re.search("tls: +demanded", self.hosts[0].run("distcloud cert show", (0, 1, 2))))
        logs = glob.glob(f"{self.sites.directory}/*/disk/var/log/distcloud/*.log")
        expect(logs, "the servers' logs are not found")
        for path in logs:
            with open(path, errors="replace") as f:
                crashes = [line for line in f if " keeper.crash: " in line]
            expect(not crashes, f"{path}: {crashes}")


def main(test, prepare=None):
    if not (shutil.which("qemu-system-x86_64") and ctypes.util.find_library("nfs") and glob.glob("/usr/lib/*/faketime")):
        print("not installed: one of qemu-system-x86, qemu-block-extra and libfaketime")
        sys.exit(SKIPPED)
    return world.main(test, prepare, Sites)
