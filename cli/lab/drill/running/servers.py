"""The real servers of a drill, each in its site's network: a Cluster for the faults of sites and servers.

    cluster = NetCluster(network)           what the topology says; its files below network.rundir
    cluster.start()                         formats what is new; ready when all sites have mounted
    cluster.remove()                        ends all servers at once, and unmounts
    cluster.discard()                       removes what they have written, disks and logs
    cluster.full_name(path)                 of a file that workers make, in the datastore
    cluster.start_worker(site, spec)        a worker on a host of a site, a process whose input is open
    cluster.pauses()                        watches from now on when the machine itself stands still
    cluster.disk(site, name)                where its own disk is mounted; None: it has none
    cluster.kill_server(site, name), .start_server(site, name), .signal_server(site, name, number)

Another process that has attached to the network may break and mend servers, too: what runs is in files."""

import contextlib
import json
import math
import os
import shutil
import signal
import subprocess
import sys

from cluster import DISK, PORT, PROGRAM, Cluster, Failure, Server, run
from pauses import Pauses

from . import HOME, disks, vm

DIRECTORY = "sites"
WORKER = os.path.join(HOME, "worker.py")
ROUTES_SECONDS = 4.0    # until lost BGP sessions are back, and connections over them
ID_SITE = 100           # ids tell the site and the last byte of the address: 211 is core1 of the second
OPTIONS = {"core": DISK}


def instruct(process, *lines):
    """Tells a worker, line by line, what it reads first. One that has ended already is noticed at its end."""
    left = memoryview(b"".join(json.dumps(line).encode() + b"\n" for line in lines))
    with contextlib.suppress(BrokenPipeError):
        while left:
            left = left[process.stdin.write(left):]


class NetServer(Server):
    def __init__(self, cluster, site, name, address):
        self.cluster, self.site, self.name = cluster, site, name
        self.kind, self.number = name.rstrip("0123456789"), int(name.lstrip("abcdefghijklmnopqrstuvwxyz"))
        index = 1 + list(cluster.network.topology.sites).index(site)
        self.id = index * ID_SITE + int(address.rpartition(".")[2])
        self.address = f"{address}:{PORT[self.kind]}"
        self.base = os.path.join(cluster.root, site, name)
        self.directory = self.base
        self.options = {}
        self.process = None

    def check_address(self):
        """Its network is new."""

    def popen(self, argv, **kw):
        return self.cluster.network.popen(self.site, argv, **kw)


class NetCluster(Cluster):
    real_name = ""          # it is of this machine
    def __init__(self, network, options=None, own_disks=()):
        """options: {kind: {key: value}} of the servers' configurations; own_disks: (site, name) of those core
        servers that get one."""
        self.network, self.bindir = network, os.path.abspath(network.bindir)
        self.root = os.path.join(network.rundir, DIRECTORY)
        self.options = {kind: {**OPTIONS.get(kind, {}), **(options or {}).get(kind, {})} for kind in PROGRAM}
        self.servers = [NetServer(self, site, name, address)
                        for site, s in network.topology.sites.items() for name, address in s.addresses().items()]
        for s in self.servers:
            if (s.site, s.name) in own_disks or os.path.exists(s.base + ".img"):
                s.directory = os.path.join(s.base + ".disk", "server")
        self.sites = list(dict.fromkeys(s.site for s in self.of("access")))
        self.witnesses = [name for name in network.topology.sites if name not in self.sites]
        if not self.sites or not self.of("core") or not self.of("hint"):
            raise Failure(f"{network.topology.path_name}: a drill needs core, hint and access servers; give them to "
                          "its sites (core = 1, hint = 1, access = 1)")

    def start(self, seconds=60):
        for s in self.servers:
            if s.directory != s.base and not os.path.exists(s.base + ".img"):
                os.makedirs(os.path.dirname(s.base), exist_ok=True)
                disks.make(s.base + ".img", s.base + ".disk")
        super().start(seconds)

    def pauses(self):
        """Of the machine that all of it runs on. Where one lasts as long as BFD waits, all routes go."""
        interval, times = self.network.topology.bfd or (math.inf, 1)
        return Pauses(self.root, 0.8 * interval * times, ROUTES_SECONDS)

    def remove(self):
        for s in self.servers:
            if not s.running():
                s.process = None    # another process may have started it again: its pid file tells
        self.kill_all()
        for s in self.servers:
            if s.directory != s.base:
                disks.remove(s.base + ".disk")

    def discard(self):
        shutil.rmtree(self.root, ignore_errors=True)

    def kept(self):
        """What there is to look at after a drill that did not go well, and how to be rid of it."""
        size = sum(os.lstat(os.path.join(directory, name)).st_blocks * 512
                   for directory, _, names in os.walk(self.root) for name in names)
        return f"The servers' disks and logs are kept in {self.root} ({size / (1 << 30):.1f} GiB) until the next run there."

    @staticmethod
    def full_name(path):
        return "/" + path

    def disk(self, site, name):
        s = self.server(site, name)
        return s.base + ".disk" if s.directory != s.base else None

    def prefix(self, site):
        return str(self.network.topology.sites[site].prefix)

    def start_worker(self, site, spec):
        program = vm.PROGRAM if spec["kind"] == "vm" else WORKER
        process = self.network.popen(site, [sys.executable, program], stdin=subprocess.PIPE, bufsize=0, cwd="/")
        instruct(process, {**spec, "outside": os.path.join(self.root, site)})
        return process

    def distcloud_in(self, site, *args):
        """The command line that runs the administrator's command in a site."""
        return self.network.command(site, self.distcloud_argv(*args))

    def distcloud(self, *args, well=(0,)):
        return run(self.distcloud_in(self.sites[0], *args), well, timeout=30)

    # --- the faults' view ---

    def server(self, site, name):
        return next(s for s in self.servers if (s.site, s.name) == (site, name))

    def kill_server(self, site, name):
        s = self.server(site, name)
        s.signal(signal.SIGKILL)
        s.wait_gone()

    def start_server(self, site, name):
        s = self.server(site, name)
        if s.kind == "access":
            s.prepare_mount()
        s.start()

    def signal_server(self, site, name, number):
        self.server(site, name).signal(number)

    def wipe_server(self, site, name, again):
        """An empty disk in the place of its own; it runs again if `again`."""
        s = self.server(site, name)
        self.kill_server(site, name)
        had_certificate = os.path.exists(os.path.join(s.directory, "tls", "cert.pem"))
        shutil.rmtree(s.directory)
        os.makedirs(s.directory)
        s.format()
        if had_certificate:
            self.distcloud("cert", "issue", s.config)
        if again:
            s.start()
