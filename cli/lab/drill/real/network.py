"""The network of a real cluster, in place of the one that the lab makes: nothing here brings it up or down.

    RealNetwork(conf, drill, rundir)    as net.Network, as far as the engine and the recorder look
"""

import json
import time
from concurrent.futures import ThreadPoolExecutor

from .. import ways
from . import armed, plan, ssh
from .armory import Armory


class RealNetwork(ways.Ways):
    def __init__(self, conf, drill, rundir):
        self.conf, self.drill, self.topology, self.rundir = conf, drill, drill.topology, rundir
        self.connections, self.faults = ssh.Connections(), Armory(self)
        self.steps = plan.check(drill, conf)

    def __enter__(self):
        """Every machine that will be broken is looked at; nothing is changed."""
        self.connections.__enter__()
        try:
            self.look()
        except BaseException:
            self.connections.__exit__()
            raise
        return self

    def __exit__(self, *_):
        try:
            self.faults.forget()
        finally:
            self.connections.__exit__()

    def look(self):
        """Failure tells all machines that cannot be reached, or cannot do what the drill wants of them."""
        found = {}
        for step in (s for steps in self.steps.values() for s in steps):
            _, tools, checks = found.setdefault(step.login.key, (step.login, set(), []))
            tools.update(step.tools)
            checks += [line for line in step.check if line not in checks]
        self.connections.ask_all([(found_one[0], armed.look(*found_one)) for found_one in found.values()])

    def wait_converged(self, _seconds):
        """It is as it is; whether the sites reach one another the cluster's health tells."""

    def broken(self):
        return self.faults.overdue()

    # --- what there is to see ---

    def ip_json(self, router, *words):
        said = self.connections.ask(self.conf.routers[router].login, f"ip -j {' '.join(words)}")
        found = json.loads(said or "[]")
        for r in found:     # of several ways at once, the first
            if r.get("nexthops") and "dev" not in r:
                r["dev"] = r["nexthops"][0].get("dev", "")
        return found

    def neighbour_at(self, router, device):
        ways_there = self.conf.routers[router].ways.items()
        return next((name for name, way in ways_there if way.device == device), "none")

    def of_routers(self, call):
        """{router: call(router)} of those that the cluster's file has, at the same time."""
        names = list(self.conf.routers)
        with ThreadPoolExecutor(max(1, len(names))) as pool:
            return dict(zip(names, pool.map(call, names)))

    def routes(self):
        return self.of_routers(self.routes_of)

    def interfaces(self, router):
        """{interface: "up", "down" (by a person), "no carrier"}"""
        flags = {i["ifname"]: i["flags"] for i in self.ip_json(router, "link", "show")}
        devices = [way.device for way in self.conf.routers[router].ways.values()]
        return {d: "down" if "UP" not in flags.get(d, []) else "up" if "LOWER_UP" in flags[d] else "no carrier"
                for d in devices}

    def state(self):
        return {"time": time.time(), "links": {}, "routes": self.routes(), "bgp": {},
                "interfaces": self.of_routers(self.interfaces), "faults": self.faults.active()}
