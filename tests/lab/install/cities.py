"""Machines (machine.py) with a network namespace each. The test's own namespace is the router between them: every /24,
or /64 of IPv6, is a bridge there, with the address that ends in 1."""

import contextlib
import glob
import hashlib
import ipaddress
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import threading

from lab.install.machine import Machine
import failed
from cluster import Cluster, Failure, main_guard, run, wait_for
from drill import netns

ALL_PACKETS = 3
SO_RCVBUFFORCE = 33


def expect(ok, what):
    if not ok:
        raise Failure(what)


def with_length(address):
    return f"{address}/{64 if ':' in address else 24}"


def tokens_in(text):
    return re.findall(r"^distcloud join (\S+)$", text, re.M)


class Host(Machine):
    address = None      # until it has one, its commands run in the caller's network

    def argv(self, command):
        return netns.inside(self.name, super().argv(command)) if self.address else super().argv(command)

    def says(self, command, *words, well=(0,)):
        said = self.run(command, well)
        expect(all(w in said for w in words), f"{self.name}: {command}\ndoes not say {words}:\n{said}")
        return said

    def soon_says(self, command, *words, well=(0,)):
        """For a command that changes nothing, and whose answer a late heartbeat or a lagging replica may change."""
        def does():
            with contextlib.suppress(Failure):
                return self.says(command, *words, well=well)
        with contextlib.suppress(Failure):
            return wait_for(command, does, 60, 0.3)
        return self.says(command, *words, well=well)

    def json(self, words):
        return json.loads(self.run(f"distcloud --json {words} 2>/dev/null", (0, 1, 2)) or "{}")

    def invite(self, options=""):
        return tokens_in(self.run(f"distcloud invite {options}"))[0]

    def voters(self):
        return sorted(v["site"] for v in self.json("status")["votes"] if v["vote"])

    def members(self):
        """All that the cluster has of machines."""
        status = self.json("status")
        return ([s["name"] for s in status["sites"]], sorted(s["id"] for s in status["servers"]),
                [c["id"] for c in self.json("cert show")["certs"] if c["state"] != "revoked"])

    def healthy(self, servers):
        last = [{}]

        def well():
            last[0] = self.json("status")
            return last[0].get("health") == "healthy" and [s["state"] for s in last[0]["servers"]] == ["up"] * servers
        try:
            wait_for(f"a healthy cluster of {servers} servers", well, 90, 0.3)
        except Failure as e:
            raise Failure(f"{e}:\n{self.run('distcloud status', range(256))}") from None

    def voters_have_key(self):
        """At once after a join. On a busy machine one may not answer in time."""
        certs = wait_for("the certificates", lambda: self.json("cert show").get("certs"), 60, 0.2)
        expect(all(c["tls"]["ca_key"] for c in certs if c.get("vote") and "tls" in c), f"a voter lacks the CA's key: {certs}")

    def is_clean(self):
        left = self.run("find /etc/distcloud /srv /var/lib/distcloud /etc/systemd/system/distcloud* ! -type d "
                        "! -name distcloud.conf.left 2>/dev/null; grep -hs distcloud- /proc/[0-9]*/comm; "
                        "grep ' /datastore ' /proc/mounts", range(3))
        expect(not left, f"{self.name} still has:\n{left}")

    def firewall(self, rule=""):
        run(netns.inside(self.name, ["nft", "-f", "-"]), input="flush ruleset\n" + (rule and (
            f"table inet t {{\n chain in {{\n type filter hook input priority 0; {rule}\n }}\n}}\n")))


class Writer:
    """Writes and syncs one file after the other in a machine's mount, and keeps their sums."""
    LOOP = ("n=0; until [ -e /run/enough ]; do n=$((n+1)); head -c 50000 /dev/urandom >/run/next; "
            "dd if=/run/next of=/datastore/{name}$n conv=fsync status=none; "
            "echo \"$(md5sum </run/next | cut -c 1-32)  /datastore/{name}$n\" >>/run/sums; sleep 0.1; done")

    def __init__(self, host, name):
        self.host = host
        host.run("rm -f /run/enough; : >/run/sums")
        self.process = subprocess.Popen(host.argv(self.LOOP.format(name=name)), stdin=subprocess.DEVNULL)
        self.goes_on()

    def goes_on(self):
        before = self.host.run("cat /run/sums")
        wait_for("the writer to go on", lambda: self.process.poll() is not None or self.host.run("cat /run/sums") != before,
                 60, 0.2)
        expect(self.process.poll() is None, "the writer has failed")

    def finish(self, reader):
        self.goes_on()
        self.host.run("touch /run/enough")
        expect(self.process.wait(60) == 0, "the writer has failed")
        reader.write("/run/theirs", self.host.run("cat /run/sums"))
        reader.run("md5sum --quiet -c /run/theirs")


class Cities:
    def __init__(self, bindir, directory):
        self.bindir, self.directory = bindir, os.path.abspath(directory) + ".machines"
        self.staged, self.hosts, self.bridges = None, [], set()
        shutil.rmtree(self.directory, ignore_errors=True)

    def open(self):
        """Within the test's namespaces."""
        os.makedirs(netns.DIRECTORY, exist_ok=True)
        run(["mount", "-t", "tmpfs", "netns", netns.DIRECTORY])
        run(["sysctl", "-qw", "net.ipv4.ip_forward=1"])

    def bridge(self, address):
        """Its name and its address."""
        network = ipaddress.ip_interface(with_length(address)).network
        name = "b" + hashlib.md5(str(network).encode()).hexdigest()[:8]
        if name not in self.bridges:
            self.bridges.add(name)
            netns.batch([f"link add {name} type bridge", f"addr add {with_length(str(network[1]))} dev {name}",
                         f"link set {name} up"])
        return name, str(network[1])

    def add(self, name, lower="/"):
        self.hosts.append(Host(name, self.directory, lower))
        return self.hosts[-1]

    def connect(self, host, address):
        bridge, router = self.bridge(address)
        netns.batch([f"netns add {host.name}", f"link add name {host.name} type veth peer name eth0 netns {host.name}",
                     f"link set dev {host.name} master {bridge} up"])
        six = ":" in address
        if six:     # with a temporary address beside it, which the machine prefers
            netns.sysctl(host.name, ["net.ipv6.conf.eth0.accept_dad=0", "net.ipv6.conf.eth0.use_tempaddr=2"])
        netns.batch(["link set lo up", "link set eth0 up", f"addr add {with_length(address)} dev eth0{' mngtmpaddr' * six}",
                     f"route add default via {router}"], host.name)
        host.address = address
        run(netns.inside(host.name, ["ping", "-qc1", "-w10", router]))     # so that nobody keeps a predecessor's MAC address
        return host

    def installed(self, name, address):
        """A machine like this one, with the files that `make install` brings."""
        if not self.staged:
            self.staged = os.path.join(self.directory, "installed")
            run(["cmake", "--install", os.path.dirname(os.path.abspath(self.bindir))],
                env={**os.environ, "DESTDIR": self.staged})
        host = self.add(name)
        host.run("rm -rf /etc/distcloud/* /etc/systemd/system/distcloud*")     # in its overlay only
        host.unpack(self.staged, ".", "/")
        return self.connect(host, address)

    def destroy(self, host):
        host.end()
        netns.batch([f"link delete dev {host.name}", f"netns delete {host.name}"])
        os.unlink(os.path.join(host.base, "data.img"))

    @contextlib.contextmanager
    def capture(self, host):
        """The packets on a machine's link."""
        packets, over = [], threading.Event()
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_PACKETS)) as tap:
            tap.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 64 << 20)
            tap.bind((host.name, 0))
            tap.settimeout(1)

            def listen():
                while not over.is_set():
                    with contextlib.suppress(TimeoutError):
                        packets.append(tap.recv(1 << 17))
            listener = threading.Thread(target=listen, daemon=True)
            listener.start()
            try:
                yield packets
            finally:
                over.set()
                listener.join()

    def logs(self):
        return "".join(failed.tail(path) for host in self.hosts
                       for path in sorted(glob.glob(f"{host.base}/disk/var/log/distcloud/*.log")))


def main(test, prepare=None, kind=Cities):
    """Runs test(cities); prepare(cities) comes first, with this machine's network."""
    cities = kind(sys.argv[1], sys.argv[2])

    def guarded(_cluster):
        cities.open()
        try:
            test(cities)
        except Failure as e:
            raise Failure(f"{e}\n--- the servers' logs\n{cities.logs()}") from None
    try:
        code = main_guard(guarded, Cluster(sys.argv[1], sys.argv[2], sites=0), prepare and (lambda _: prepare(cities)))
    finally:
        for host in cities.hosts:
            host.end()
    if code == 0:
        shutil.rmtree(cities.directory)
    return code
