#!/usr/bin/env python3
"""Follows docs/how-to/keep-a-guests-address.md with stock libvirt. One TCP connection to the guest, from outside its segment,
lasts through two migrations: it is idle during the first, so that only the guest's announcement can tell the bridges, and carries
data during the second.

usage: guest_network.py BINDIR DIRECTORY          exit status 77: this machine has no libvirt
"""

import os
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.pages import Page
from lab.vm import libvirt_guest, unequal
import guest_image
from cluster import run
from drill.guard import expect, step

GUEST, PORT = "192.168.50.10", "7"
CHUNK = 8000        # several packets of the full size
PATIENCE = "300"    # seconds for which the connection may be silent


class Connection:
    """To a program in the guest that accepts one, and sends everything back."""

    def __init__(self, network, where):
        self.process = network.popen(where, ["timeout", PATIENCE, "busybox", "nc", GUEST, PORT], stdin=subprocess.PIPE,
                                     stdout=subprocess.PIPE)
        self.echoed = 0

    def echo(self):
        data = os.urandom(CHUNK)
        self.process.stdin.write(data)
        self.process.stdin.flush()
        expect("the connection brings the data back", self.process.stdout.read(CHUNK) == data)
        self.echoed += CHUNK

    def echo_until(self, enough):
        while not enough.is_set():
            self.echo()
            time.sleep(0.05)


def in_guest(guest, commands):
    for line in commands.splitlines():
        before = len(guest.said)
        guest.console.sendall(line.encode() + b"\n")
        guest.wait(f"run {line}", lambda: any(said.startswith("done ") for said in guest.said[before:]), 60)
        expect(f"the guest runs {line}: {guest.said[before:]}", "done 0" in guest.said[before:])


def test(bindir, root):
    page, raw, guest = Page("how-to/keep-a-guests-address"), os.path.join(root, "vm.raw"), libvirt_guest.Guest("vm", "raw")
    guest_image.make_image(libvirt_guest.kernel(root), raw, wanted=[*guest_image.MODULES, "virtio_net"])
    guest.xml = guest.xml.replace("</devices>", f"{page.xml[0]}</devices>")
    with unequal.sites(bindir, root, libvirt_guest.SHARED) as cluster, \
            libvirt_guest.hypervisors(cluster, cluster.sites[:2], last="mount -t sysfs sys /sys") as hosts:
        network = cluster.network
        places = dict(zip(("hv1", "hv2", "gw"), cluster.sites), router=network.topology.sites[cluster.sites[2]].router)

        def follow(section):
            for one in page.take(section):
                if one.place == "guest":
                    in_guest(guest, one.commands)
                    continue
                said = run(network.command(places[one.place], ["sh", "-ec", one.commands]))
                if one.shown and said.split() != one.shown.split():
                    raise page.differs(one, said)

        follow("1.")
        for site in cluster.sites[1:]:
            others = " ".join(network.address(other) for other in cluster.sites if other != site)
            rest = page.take("1.")[0].commands.partition("\n")[2]
            run(network.command(site, ["sh", "-ec", f"here={network.address(site)} others='{others}'\n{rest}"]))
        follow("2.")
        libvirt_guest.start(guest, hosts[0], raw)
        in_guest(guest, "busybox ln -s busybox /bin/ip; echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6")    # so it is silent
        follow("3.")
        in_guest(guest, f"ip link show eth0 | busybox grep -q 'mtu 1450'\nbusybox nc -l -p {PORT} -e /bin/cat &\nbusybox sleep 1")
        cluster.spread(cluster.sites, unequal.Distances(30, 2, 20))
        connection, enough = Connection(network, places["router"]), threading.Event()
        connection.echo()
        libvirt_guest.move(guest, *hosts)
        follow("4.")
        connection.echo()
        with ThreadPoolExecutor() as pool:
            echoing = pool.submit(connection.echo_until, enough)
            try:
                libvirt_guest.move(guest, *hosts[::-1])
            finally:
                enough.set()
            echoing.result()
        connection.echo()
        page.check_all_taken()
        step(f"one connection has echoed {connection.echoed} bytes, through two migrations")


if __name__ == "__main__":
    libvirt_guest.main(test)
