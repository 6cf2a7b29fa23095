"""A cluster whose access servers share a floating IP, and a client that writes through it."""

import os
import subprocess

from cluster import PORT, Cluster, Failure, run, wait_for

ADDRESS = "10.99.0.50"
OPTIONS = {"3": "vers=3,nolock,hard", "4.2": "hard"}
RECORD = 4096
PAUSE_MAX = 14      # seconds, on a busy machine; 5 are the session's
WRITER = """
import os, sys, time
shared, fd, i, before, longest = sys.argv[1], os.open("/mnt/a/records", os.O_WRONLY | os.O_CREAT | os.O_SYNC), 0, time.time(), 0
while not os.path.exists(shared + "/end"):
    os.pwrite(fd, i.to_bytes(4, "big") * 1024, i * 4096)
    i, now = i + 1, time.time()
    longest, before = max(longest, now - before), now
    with open(shared + "/told", "w") as f:
        f.write(f"{i} {longest:.1f}")
    time.sleep(0.02)
"""


class Machine:
    """A network of its own for one server, on the bridge that all share."""

    def __init__(self, name, address):
        self.name = name
        self.holder = subprocess.Popen(["unshare", "-n", "sleep", "3600"])
        wait_for("a network", lambda: os.readlink(f"/proc/{self.holder.pid}/ns/net") != os.readlink("/proc/self/ns/net"))
        run(["ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", str(self.holder.pid)])
        run(["ip", "link", "set", name, "master", "br0", "up"])
        for words in (["link", "set", "lo", "up"], ["link", "set", "eth0", "up"],
                      ["addr", "add", f"{address}/16", "dev", "eth0"]):
            run([*self.inside(), "ip", *words])

    def inside(self):
        return ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]

    def addresses(self):
        return run([*self.inside(), "ip", "-4", "-o", "addr"])


class AddressCluster(Cluster):
    def __init__(self, *args):
        options = {"nfs": "yes", "nfs_clients": "10.99.0.0/24", "nfs_address": f"{ADDRESS}/16"}
        super().__init__(*args, options={"access": options})
        self.machines = {}
        for s in self.servers:
            s.address = f"10.99.{1 + self.sites.index(s.site)}.{s.id % 10}:{PORT[s.kind]}"
        for s in self.of("access")[:2]:
            s.popen = lambda argv, s=s, **kw: subprocess.Popen([*self.machines[s].inside(), *argv],
                                                               start_new_session=True, **kw)
            s.check_address = lambda: None
        self.of("access")[2].options = {"nfs_clients": "10.99.9.0/24", "nfs_address": "10.99.0.51/16"}

    def prefix(self, site):
        return f"10.99.{1 + self.sites.index(site)}.0/24"

    def make_network(self):
        run(["ip", "link", "add", "br0", "type", "bridge"])
        run(["ip", "link", "set", "br0", "up"])
        run(["ip", "tuntap", "add", "tap0", "mode", "tap"])
        run(["ip", "link", "set", "tap0", "master", "br0", "up"])
        for n, s in enumerate(self.servers):
            host = s.address.rsplit(":", 1)[0]
            if s in self.of("access")[:2]:
                self.machines[s] = Machine(f"veth{n}", host)
            else:
                run(["ip", "addr", "add", f"{host}/16", "dev", "br0"])


def holder(cluster):
    """The server that has the address; None: no or two of them."""
    found = [s for s, m in cluster.machines.items() if f"{ADDRESS}/32" in m.addresses()]
    return found[0] if len(found) == 1 else None


def told(shared):
    try:
        with open(f"{shared}/told") as f:
            count, longest = f.read().split()
        return int(count), float(longest)
    except (FileNotFoundError, ValueError):
        return 0, 0.0


def goes_on(what, shared, guest):
    before = told(shared)[0]
    wait_for(f"the client to go on after {what}", lambda: told(shared)[0] > before + 20 or guest.ended(), 120)
    if guest.ended():
        raise Failure(f"the client ended:\n{guest.read('out')}")
    print(f"{what}: {told(shared)[0]} records, the longest pause was {told(shared)[1]} s")


def check(cluster, count, longest):
    with open(f"{cluster.mount(cluster.sites[2])}/records", "rb") as f:
        for i in range(count):
            if f.read(RECORD) != i.to_bytes(4, "big") * (RECORD // 4):
                raise Failure(f"record {i} of {count} was acknowledged, and is not there")
    if longest > PAUSE_MAX:
        raise Failure(f"the client waited for {longest} s")
