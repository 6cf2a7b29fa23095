"""The real cluster of a drill, in place of the servers that the lab starts: its mounts, its health, workers in
its sites. Nothing here starts or ends a server.

All that a drill writes is in a directory of its own in the datastore, new for each run."""

import json
import os
import re
import secrets
import shlex
import subprocess
import time

from cluster import Failure, wait_for

from . import ssh
from .remote_worker import RemoteWorker

STATUS_SECONDS = 30
HOLD_SECONDS = 35   # the hold of a dead drill ends sooner
MOUNTED = """mountpoint -q {0} || {{ echo "nothing is mounted at {0}" >&2; exit 1; }}
command -v python3 >/dev/null || {{ echo "has no python3" >&2; exit 1; }}"""


class Server:
    """As reports and the recorder look at it."""

    def __init__(self, conf, site, name, root):
        self.section = conf.servers[f"{site}/{name}"].section
        self.id, self.site, self.name = conf.servers[f"{site}/{name}"].id, site, name
        self.kind, self.base = name.rstrip("0123456789"), os.path.join(root, site, name)


class RealCluster:
    def __init__(self, network, drill):
        self.network, self.conf, self.connections = network, network.conf, network.connections
        self.real_name = network.conf.name
        self.root = os.path.join(network.rundir, "sites")   # where there is nothing
        sites = network.topology.sites.values()
        self.servers = [Server(self.conf, s.name, name, self.root) for s in sites for name in s.addresses()]
        self.sites = [s.name for s in sites if s.servers["access"]]
        self.directory = f"drill-{drill.name}-{time.strftime('%Y%m%d-%H%M%S')}-{secrets.token_hex(2)}"
        self.made, self.workers, self.holder = False, [], None
        if not re.fullmatch(r"[A-Za-z0-9._-]+", self.directory):
            raise Failure(f"{drill.path_name}: the name becomes that of a directory: letters, digits, - and _")

    def site(self, name):
        return self.conf.sites[name]

    def start(self, _seconds):
        """It runs already."""
        self.look()
        self.hold()
        first = self.sites[0]
        self.connections.ask(self.site(first).login, f"mkdir {shlex.quote(self.mount(first))}")
        self.made = True

    def hold(self) -> None:
        """No other drill begins while that command has its input. A cluster below level 27 cannot promise that."""
        argv = self.distcloud_in(self.sites[0], "--timeout", f"{HOLD_SECONDS}s", "drill", "hold")
        self.holder = holder = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                stderr=subprocess.DEVNULL, start_new_session=True)
        if holder.stdout and not holder.stdout.readline() and holder.wait() == 1:
            raise Failure("another drill is running, so nothing is broken; distcloud status names it")

    def pauses(self):
        """Nobody knows when its machines stand still."""

    def look(self):
        """Every site has mounted it, and the ids of the file are those of its servers; changes nothing."""
        self.connections.ask_all([(self.site(s).login, MOUNTED.format(self.site(s).mount)) for s in self.sites])
        there = {s["id"]: (s["site"], s["kind"]) for s in self.status().get("servers", [])}
        for server in self.servers:
            if there.get(server.id) != (server.site, server.kind):
                is_one = " ".join(there.get(server.id, ["none"]))
                raise server.section.bad(f"server {server.id} should be a {server.kind} server of "
                                         f"{server.site}; status says: {is_one}", "id")

    def mount(self, site):
        """What a drill sees of it: its own directory."""
        return os.path.join(self.site(site).mount, self.directory)

    def full_name(self, path):
        return f"/{self.directory}/{path}"

    def start_worker(self, site, spec):
        more = {"outside": os.path.dirname(self.site(site).mount.rstrip("/"))}
        if "after" in spec:     # a log, which is here and not there
            more["after"] = spec["path"]
        worker = RemoteWorker(self.connections, self.site(site).login, {**spec, **more})
        self.workers.append(worker)
        return worker

    # --- what it says of itself ---

    def distcloud_in(self, site, *args):
        """sudo knows few directories, so the program may be a path."""
        program = self.site(site).distcloud
        return self.connections.command(self.site(site).login, f"{program} {shlex.join(map(str, args))}")

    def status(self):
        done = subprocess.run(self.distcloud_in(self.sites[0], "--json", "status"), stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=STATUS_SECONDS, start_new_session=True)
        try:
            return json.loads(done.stdout)
        except ValueError:
            said = " ".join((done.stderr or done.stdout).split())
            name = self.site(self.sites[0]).login.name
            raise Failure(f"{name}: distcloud status has no answer: {said}") from None

    def wait_healthy(self, seconds):
        last = [""]

        def healthy():
            last[0] = self.status().get("health", "")
            return last[0] == "healthy"
        try:
            wait_for("a healthy cluster", healthy, seconds, 0.5)
        except Failure:
            raise Failure(f"the cluster is not healthy, so nothing is broken in it: {last[0]}") from None

    def crashed(self):
        """Nobody here is told when a server ends; the recorder sees it."""
        return []

    # --- the end ---

    def remove(self):
        """The workers' connections; what they wrote stays, see discard()."""
        for worker in self.workers:
            worker.kill()
            worker.wait()
        if self.holder:
            try:
                self.holder.communicate(timeout=STATUS_SECONDS)
            except subprocess.TimeoutExpired:
                self.holder.kill()

    def kept(self):
        return f"What the drill wrote is kept in the datastore: {self.directory}."

    def discard(self):
        """What the drill wrote, when nobody needs to look at it."""
        if self.made:
            site = self.sites[0]
            with ssh.Connections() as connections:  # the network's are closed by now
                connections.ask(self.site(site).login, f"rm -rf {shlex.quote(self.mount(site))}")
