"""Two rooms and a witness with corosync, keepalived and Pacemaker, by docs/how-to/cluster-manager.md."""

import os
import re
import subprocess
import time

from lab import folders
from lab.install.cities import expect
from cluster import Failure, run, wait_for

ROOT = folders.SOURCE
PACKAGES = "corosync corosync-qdevice corosync-qnetd keepalived pacemaker pacemaker-cli-utils pcs iproute2 procps"
# Both rooms are in one network, as an address that moves needs it. The first one is to win.
MACHINES = {"osaka": "192.0.2.20", "nara": "192.0.2.10", "witness": "203.0.113.10"}
SECONDS = 120
GUEST_STATE = "/run/guest.state"
COROSYNC = """totem {{
    version: 2
    cluster_name: rooms
    token: 3000
}}
system {{
    sched_rr: no
    move_to_root_cgroup: no
}}
logging {{
    to_stderr: yes
    to_syslog: no
}}
nodelist {{
    node {{
        name: nara
        nodeid: 1
        ring0_addr: {nara}
    }}
    node {{
        name: osaka
        nodeid: 2
        ring0_addr: {osaka}
    }}
}}
"""
WITHOUT_QDEVICE = "quorum {\n    provider: corosync_votequorum\n    two_node: 1\n}\n"
# As corosync-qdevice(8) says. All machines are made from this one.
CERTIFICATES = """nss=/etc/corosync/qnetd/nssdb
[ -e $nss/qnetd-cacert.crt ] || corosync-qnetd-certutil -i
corosync-qdevice-net-certutil -i -c $nss/qnetd-cacert.crt
corosync-qdevice-net-certutil -r -n rooms
corosync-qnetd-certutil -s -c /etc/corosync/qdevice/net/nssdb/qdevice-net-node.crq -n rooms
corosync-qdevice-net-certutil -M -c $nss/cluster-rooms.crt
"""


def start(host, name, command):
    host.write(f"/run/{name}.sh", f"echo $$ >/run/{name}.started\nexec {command}\n")
    host.run(f"setsid sh /run/{name}.sh >>/var/log/distcloud/{name}.log 2>&1 </dev/null &")


def stop(host, name):
    host.run(f"pid=$(cat /run/{name}.started); kill $pid; while [ -e /proc/$pid ]; do sleep 0.2; done")


def holds(host, command):
    return host.run(f"if {{ {command}; }} >/dev/null 2>&1; then echo yes; fi") == "yes\n"


class Rooms:
    def prepare(self, cities):
        """With this machine's network: apt needs it."""
        package = os.path.join(ROOT, run(["make", "-s", "-C", ROOT, "package", "SUITE=bookworm"]).split()[-1])
        image = self.with_managers(cities)
        image.unpack(os.path.dirname(package), os.path.basename(package), "/root")
        image.run("DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install /root/distcloud_*.deb",
                  seconds=900)
        self.system = self.keep(image, f"{cities.directory}/system")

    def with_managers(self, cities):
        image = cities.add("image", run([f"{ROOT}/common/package/system", "bookworm"]).strip())
        with open("/etc/resolv.conf") as f:
            image.write("/etc/resolv.conf", f.read())
        image.write("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", 0o755)     # no service starts
        image.run(f"apt-get -q update; DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install {PACKAGES}",
                  seconds=1800)
        image.run(CERTIFICATES)
        return image

    def keep(self, image, directory):
        os.makedirs(directory)
        pack = subprocess.Popen(image.argv("tar -C / --exclude='./proc/*' --exclude='./dev/*' --exclude='./run/*' "
                                           "--exclude='./var/cache/apt/*' -c ."), stdout=subprocess.PIPE)
        run(["tar", "-C", directory, "--numeric-owner", "-x"], stdin=pack.stdout)
        expect(pack.wait() == 0, "the machine's files cannot be packed")
        image.end()
        return directory

    def recipe(self, word):
        (text,) = [text for text in re.findall(r"^```\w*\n(.*?)^```", self.page, re.M | re.S) if word in text]
        return text

    def set_up(self, cities):
        self.osaka, self.nara, self.witness = hosts = [
            cities.connect(cities.add(name, self.system), address) for name, address in MACHINES.items()]
        self.rooms = hosts[:2]
        for host in hosts:
            host.run("mount -t tmpfs shm /dev/shm; mkdir -p /var/log/distcloud /var/log/pacemaker /run/corosync-qnetd "
                     "/run/corosync-qdevice; chown hacluster /var/log/pacemaker")
        self.page = self.osaka.run("cat /usr/share/doc/distcloud/how-to/cluster-manager.md")
        self.osaka.run("distcloud bootstrap --site osaka")
        self.nara.run(f"distcloud join {self.osaka.invite()} --site nara")
        self.witness.run(f"distcloud join {self.osaka.invite()} --witness")
        self.osaka.run("distcloud policy set --prefer osaka")

    def only(self, room, what, command):
        try:
            wait_for(f"{what} only in {room.name}",
                     lambda: [host for host in self.rooms if holds(host, command)] == [room], SECONDS, 1)
        except Failure as e:
            raise Failure(f"{e}\n" + "".join(host.run("distcloud quorate; corosync-quorumtool; crm_mon -1A", range(256))
                                             for host in self.rooms)) from None
        print(f"    {what} only in {room.name}", flush=True)

    def everywhere(self, what, command):
        wait_for(f"{what} in both rooms", lambda: all(holds(host, command) for host in self.rooms), SECONDS, 1)

    def osaka_would_win(self):
        """The leader's room goes before the preferred one."""
        self.osaka.healthy(7)
        self.everywhere("service", "distcloud quorate")
        status = self.osaka.json("status")
        if any(vote["id"] == status["leader"] and vote["site"] == "nara" for vote in status["votes"]):
            self.nara.run("kill $(cat /run/distcloud/hint.pid); while [ -e /proc/$(cat /run/distcloud/hint.pid) ]; do sleep 0.2; done")
            start(self.nara, "hint", "distcloud-hint --name hint")
            self.osaka.healthy(7)

    def cut(self):
        self.osaka_would_win()
        print("    the link is cut", flush=True)
        self.osaka.firewall(f"ip saddr {self.nara.address} drop")
        self.nara.firewall(f"ip saddr {self.osaka.address} drop")
        self.only(self.osaka, "the datastore serves", "distcloud quorate")

    def mend(self):
        for host in self.rooms:
            host.firewall()
        self.everywhere("service", "distcloud quorate")

    def start_pacemaker(self, quorum, *daemons):
        for host in self.rooms:
            host.write("/etc/corosync/corosync.conf", COROSYNC.format(**MACHINES) + quorum)
            start(host, "corosync", "corosync -f")
        self.everywhere("corosync", "corosync-cmapctl")
        for host in self.rooms:
            for name, command in (*daemons, ("pacemaker", "pacemakerd")):
                start(host, name, command)
        self.everywhere("two nodes", "crm_mon -1 | grep 'Online: . nara osaka .'")

    def with_qdevice(self):
        print("corosync with a QDevice, Pacemaker on it, and keepalived", flush=True)
        start(self.witness, "qnetd", "corosync-qnetd -f")
        self.start_pacemaker(self.recipe("corosync_votequorum"), ("qdevice", "corosync-qdevice -f"))
        self.nara.run("pcs property set stonith-enabled=false; "
                      f"pcs resource create guest ocf:pacemaker:Dummy state={GUEST_STATE} --disabled; "
                      "pcs constraint location guest prefers nara=100; pcs resource enable guest", seconds=300)
        self.only(self.nara, "the guest runs", f"test -e {GUEST_STATE}")
        wait_for("the heuristics of both nodes to pass",
                 lambda: len(re.findall(r"Heuristics:\s+Pass", self.witness.run("corosync-qnetd-tool -l"))) == 2, SECONDS, 1)
        keepalived = self.recipe("vrrp_script")
        has_address = "ip addr | grep -F " + re.search(r"virtual_ipaddress {\s*(\S+)", keepalived).group(1)
        for host in (self.nara, self.osaka):
            host.write("/etc/keepalived/keepalived.conf",
                       keepalived.replace("    virtual_router_id", f"    priority {100 + (host is self.nara)}\n    virtual_router_id"))
            start(host, "keepalived", "keepalived --dont-fork --log-console --no-syslog --vrrp")
            self.only(self.nara, "the address is", has_address)
        self.cut()
        self.only(self.osaka, "corosync has quorum", "corosync-quorumtool | grep 'Quorate: *Yes'")
        self.only(self.osaka, "the guest runs", f"test -e {GUEST_STATE}")
        self.only(self.osaka, "the address is", has_address)
        self.mend()
        self.only(self.nara, "the guest runs", f"test -e {GUEST_STATE}")
        self.only(self.nara, "the address is", has_address)
        for name in ("keepalived", "pacemaker", "qdevice", "corosync"):
            for host in self.rooms:
                stop(host, name)

    def with_attribute(self):
        print("Pacemaker without a QDevice", flush=True)
        unit = self.recipe("attrd_updater").replace("\\\n", " ")
        command = re.search(r"^ExecStart=(.*)$", unit, re.M).group(1).replace("$$", "$")
        self.start_pacemaker(WITHOUT_QDEVICE, ("attribute", command))
        self.everywhere("the attribute", "cibadmin -Q | grep -c 'name=.distcloud. value=.0.' | grep -x 2")
        self.nara.run(re.search(r"^    (pcs constraint .*)$", self.page, re.M).group(1).replace("GUEST", "guest"))
        self.only(self.nara, "the guest runs", f"test -e {GUEST_STATE}")
        self.pause_stops_no_guest()
        self.cut()
        self.only(self.osaka, "the guest runs", f"test -e {GUEST_STATE}")
        self.mend()
        self.only(self.nara, "the guest runs", f"test -e {GUEST_STATE}")

    def pause_stops_no_guest(self):
        """A stop removes the guest's file, and the mark in it."""
        self.nara.run(f"echo mark >>{GUEST_STATE}; servers=$(pgrep '^distcloud-(core|acce|keep)'); kill -STOP $servers; "
                      "while distcloud quorate; do :; done; sleep 1.5; kill -CONT $servers")
        time.sleep(10)      # twice the delay
        expect(holds(self.nara, f"grep mark {GUEST_STATE}"), "a short pause has stopped the guest")
        print("    a short pause stops no guest", flush=True)

    def test(self, cities):
        self.set_up(cities)
        self.with_qdevice()
        self.with_attribute()
