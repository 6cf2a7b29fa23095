"""Machines in network namespaces, each with one configuration file and one link to a router in the middle. The links
are those of distcloud-wan. All of it lies within the test's own namespaces, and /etc/hosts is the test's own."""

import contextlib
import json
import os
import subprocess

from cluster import PROGRAM, Cluster, Failure, run, wait_for
from drill import netns
from drill.wan import Wan

ROUTER = "internet"


def expect(ok, what):
    if not ok:
        raise Failure(what)


class Machine:
    def __init__(self, world, name, public, private=None):
        """With a private address it stands behind a NAT router, which has the public one."""
        self.world, self.name, self.public, self.address = world, name, public, private or public
        self.root = os.path.join(world.root, name)
        self.config, self.mount = os.path.join(self.root, "distcloud.conf"), os.path.join(self.root, "mnt")
        self.edge = name + "-nat" if private else name
        self.processes = {}
        os.makedirs(self.root)
        world.connect(self.edge, public)
        if private:
            world.add(name)
            gateway = private.rpartition(".")[0] + ".1"
            netns.batch([f"link add lan type veth peer name eth0 netns {name}", f"addr add {gateway}/24 dev lan",
                         "link set lan up"], self.edge)
            netns.batch([f"addr add {private}/24 dev eth0", "link set eth0 up", f"route add default via {gateway}"],
                        name)

    def nft(self, rules):
        """Replaces the rules of its router, or its own if it has none."""
        run(netns.inside(self.edge, ["nft", "-f", "-"]), input="flush ruleset\n" + rules)

    def forward(self, ports):
        """{public port: private port}, only for what comes from outside: there is no hairpin NAT."""
        rules = "".join(f'iifname "wan" tcp dport {a} dnat to {self.address}:{b}; ' for a, b in ports.items())
        self.nft("table ip nat {\n chain in { type nat hook prerouting priority -100; " + rules + "}\n"
                 ' chain out { type nat hook postrouting priority 100; oifname "wan" masquerade; }\n}\n')

    def link(self, there=None, back=None, **both):
        """there: away from this machine."""
        for direction, own in enumerate((there, back)):
            if both or own:
                self.world.wan.set(self.edge, direction, **both, **(own or {}))

    def configure(self, shared, number, machine="", **more):
        """Its servers get the ids number1, number8 and number9. more: lines for each one's own section."""
        own = {"hint": f"directory = {self.root}/hint\n", "core": "capacity = 1GiB\njournal = 64MiB\n",
               "access": f"directory = {self.root}/access\n"}
        with open(self.config, "w") as f:
            f.write(f"{shared}[machine]\n{machine}hint = {number}8\ncore = {number}1 {self.root}/core\n"
                    f"access = {number}9 {self.mount}\n")
            f.writelines(f"[server {kind}]\n{text}{more.get(kind, '')}" for kind, text in own.items())

    def distcloud(self, *args, well=(0,), env=None, stderr=subprocess.STDOUT):
        argv = netns.inside(self.name, [os.path.join(self.world.bindir, "distcloud"), "--config", self.config, *args])
        done = subprocess.run(argv, stdout=subprocess.PIPE, stderr=stderr, text=True, env=env, timeout=120)
        expect(done.returncode in well, f"{self.name}: {' '.join(args)} ended with {done.returncode}:\n{done.stdout}")
        return done.stdout

    def json(self, *args, **kw):
        return json.loads(self.distcloud("--json", *args, stderr=subprocess.DEVNULL, **kw) or "{}")

    def start(self, *kinds):
        for kind in kinds or PROGRAM:
            with open(os.path.join(self.root, kind + ".log"), "a") as log:
                self.processes[kind] = subprocess.Popen(
                    netns.inside(self.name, [os.path.join(self.world.bindir, PROGRAM[kind]), "--config", self.config,
                                             "--name", kind]), stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self, *kinds):
        for kind in kinds or list(self.processes):
            process = self.processes.pop(kind)
            process.kill()
            process.wait()
            if kind == "access":
                subprocess.run(["umount", "-f", "-l", self.mount], stderr=subprocess.DEVNULL)

    def log(self, kind):
        with open(os.path.join(self.root, kind + ".log"), errors="replace") as f:
            return f.read()

    def wait_healthy(self, servers):
        last = {}

        def healthy():
            last.update(self.json("--timeout", "2s", "status", well=(0, 1, 2)))
            return last.get("health") == "healthy" and sum(s["state"] == "up" for s in last["servers"]) == servers
        try:
            wait_for(f"a healthy cluster of {servers} servers", healthy, 40, 0.2)
        except Failure as e:
            raise Failure(f"{e}: {last}") from None
        return last


class World:
    def __init__(self, cluster):
        self.bindir, self.root, self.machines = cluster.bindir, cluster.root, []
        os.makedirs(self.root)
        os.makedirs(netns.DIRECTORY, exist_ok=True)
        run(["mount", "-t", "tmpfs", "netns", netns.DIRECTORY])
        self.set_hosts({})
        with open(os.path.join(self.root, "nsswitch.conf"), "w") as f:
            f.write("passwd: files\ngroup: files\nhosts: files\n")
        for name in "hosts", "nsswitch.conf":
            run(["mount", "--bind", os.path.join(self.root, name), "/etc/" + name])
        if os.path.isdir("/run/nscd"):
            run(["mount", "-t", "tmpfs", "nscd", "/run/nscd"])
        self.wan = Wan(self.root)
        self.wan.start(self.bindir, "machines")
        self.add(ROUTER)

    def set_hosts(self, names):
        """{name: its addresses}"""
        with open(os.path.join(self.root, "hosts"), "w") as f:
            f.writelines(f"{address} {name}\n" for name, all_ in names.items() for address in all_.split())

    def add(self, name):
        run(["ip", "netns", "add", name])
        netns.batch(["link set lo up"], name)
        netns.sysctl(name, ["net.ipv4.ip_forward=1"])

    def connect(self, name, address):
        self.add(name)
        self.wan.ask(f"link {name} {netns.path(name)} wan {netns.path(ROUTER)} {name}")
        netns.batch([f"addr add {address}/32 dev wan", "link set wan mtu 1500 up", "route add default dev wan"], name)
        netns.batch([f"link set dev {name} mtu 1500 up", f"route add {address.rpartition('.')[0]}.0/24 dev {name}"], ROUTER)

    def machine(self, *args):
        self.machines.append(Machine(self, *args))
        return self.machines[-1]


@contextlib.contextmanager
def world_of(cluster):
    world = World(cluster)
    try:
        yield world
    except Exception:
        for m in world.machines:
            for kind in m.processes:
                print(f"--- {m.name} {kind}", *m.log(kind).splitlines()[-12:], sep="\n")
        raise
    finally:
        for m in world.machines:
            m.kill()
        world.wan.stop()


def no_cluster(bindir, root):
    """For main_guard(): the machines start their servers themselves."""
    return Cluster(bindir, root, sites=0)
