#!/usr/bin/env python3
"""A cluster's life on machines whose only IPv4 address is loopback. Each has a link-local address, and a temporary one that
it prefers for its own connections.

usage: ipv6.py BINDIR DIRECTORY
"""

import http.client
import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.administering import CONFIG, USAGE, valid_certs
from lab.install.bootstrapped import FAILED, SKIPPED
from lab.install.cities import Writer, expect, tokens_in
from lab.nfs import nfs_client
from cluster import run, wait_for
from drill import netns

FIRST, SECOND, THIRD = "2001:db8:1:1::10", "2001:db8:2222:3333:4444:5555:6666:7777", "fd00:3::10"
NEIGHBOUR, CLIENT = "2001:db8:1:1::20", "2001:db8:9::2"
HOSTS = f"127.0.0.1 localhost\n::1 localhost\n{FIRST} h1.example h1\n{THIRD} n1.example\n"


def machine(cities, name, address):
    host = cities.installed(name, address)
    host.write("/etc/hosts", HOSTS)
    host.write("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files\n")
    expect(not host.run("ip -4 -o addr show scope global"), f"{name} has IPv4")
    expect("fe80::" in host.run("ip -6 -o addr show scope link"), f"{name} has no link-local address")
    return host


def address_with(host, words):
    return host.run(f"ip -6 -o addr show dev eth0 {words}").split()[3].partition("/")[0]


def wrong_addresses_are_refused(host):
    local = address_with(host, "scope link")
    for address, words in ((local, "link-local"), (f"{local}%eth0", "link-local"),
                           (address_with(host, "temporary"), "temporary"), ("2001:db8::99", "no IP address of this")):
        host.says(f"distcloud bootstrap --address {address}", words, well=FAILED)
    for option in ("address", "advertise"):
        host.says(f"distcloud bootstrap --{option} '[{FIRST}]'", "without brackets", well=USAGE)
    for option in ("page", "nfs"):
        host.says(f"distcloud bootstrap --{option} 10.0.0.0/8", "the clients' IPv6 networks", well=FAILED)
    host.is_clean()


def other_family_is_refused(host, token):
    host.run("ip addr add 192.0.2.5/24 dev eth0")
    host.says(f"distcloud --timeout 1s join {token} --address 192.0.2.5", "give --address an IPv6 address", well=FAILED)
    host.run("ip addr del 192.0.2.5/24 dev eth0")


def set_up(cities):
    first, second, third = (machine(cities, *m) for m in (("h1", FIRST), ("k1", SECOND), ("n1", THIRD)))
    wrong_addresses_are_refused(first)
    tokens = tokens_in(first.says("distcloud bootstrap --page 2001:db8:1:1::/64", f"http://[{FIRST}]:7280/"))
    other_family_is_refused(second, tokens[0])
    second.says(f"distcloud join {tokens[0]} --nfs 2001:db8:9::/64", "will commit about")
    third.run(f"distcloud join {tokens[1]} --advertise n1.example --site far")
    first.healthy(9)
    status = first.json("status")
    cores = sorted(s["addr"] for s in status["servers"] if s["kind"] == "core")
    expect(cores == [f"[{FIRST}]:7100", f"[{SECOND}]:7100", "n1.example:7100"], f"the core servers are at {cores}")
    prefixes = [line for line in third.run(f"cat {CONFIG}").splitlines() if line.startswith("prefixes")]
    expect(prefixes == ["prefixes = 2001:db8:1:1::/64", "prefixes = 2001:db8:2222:3333::/64"], str(prefixes))
    expect(first.voters() == ["far", "h1", "k1"], f"the votes are in {first.voters()}")
    return first, second, third


def tables_are_straight(host):
    for command in ("status", "upgrade"):
        lines = host.run(f"distcloud {command}", (0, 1)).splitlines()
        (title,) = [line for line in lines if " ADDRESS " in line]
        (row,) = [line for line in lines if f"[{SECOND}]:7100" in line]
        after = title.index(title.partition("ADDRESS")[2].split()[0], title.index("ADDRESS") + len("ADDRESS"))
        expect(after > row.index("]:7100"), f"the columns of {command} are shifted:\n{title}\n{row}")


def network_is_checked(first, second):
    found = second.json("check --network")["network"]
    expect(sorted((m["host"], m["mtu"]) for m in found["machines"]) == [(FIRST, 1500), ("n1.example", 1500)], str(found))
    expect([s["reached_from"] for s in found["own"]] == [2, 2], str(found))
    expect("warning" not in first.run("distcloud check"), first.run("distcloud check"))


def get(path, host=None, source="2001:db8:1:1::1"):
    connection = http.client.HTTPConnection(FIRST, 7280, 30, (source, 0))
    connection.request("GET", path, headers={"Host": host} if host else {})
    with connection.getresponse() as answer:
        return answer.status, answer.read().decode()


def page_is_served():
    answers = [get("/", host)[0] for host in (None, f"[{FIRST}]", "h1.example:7280", "other.example", "[other.example]:7280")]
    expect(answers == [200, 200, 200, 421, 421], f"the page answers {answers}")
    expect(get("/metrics", source="fd00:3::1")[0] == 403, "an address outside of http_clients gets the metrics")
    wait_for("the metrics", lambda: 'site="far"' in get("/metrics")[1])
    wait_for("the page's figures", lambda: '"far"' in get("/overview.json")[1])


def nfs_is_served(cities, reader):
    nfs_client.network([])
    netns.batch(["addr add 2001:db8:9::1/64 dev tap0 nodad", "addr add 2001:db8:8::1/64 dev tap0 nodad"])
    reader.run("echo fuse >/datastore/greeting")
    guest = nfs_client.Guest(cities.directory, f"""
        ip -4 addr flush dev vec0; [ -e /proc/net/if_inet6 ] || modprobe -d /run/r ipv6
        ip addr add 2001:db8:8::2/64 dev vec0 nodad; ip -6 route add default via 2001:db8:8::1
        if mount -t nfs -o vers=4.1,retry=0 '[{SECOND}]:/' /mnt; then echo a stranger has mounted; exit 1; fi
        ip addr del 2001:db8:8::2/64 dev vec0
        ip addr add {CLIENT}/64 dev vec0 nodad; ip -6 route replace default via 2001:db8:9::1
        for options in vers=3,nolock vers=4.1; do
            mount -t nfs -o $options '[{SECOND}]:/' /mnt
            grep proto=tcp6 /proc/mounts; grep fuse /mnt/greeting; echo $options >>/mnt/answer
            umount /mnt
        done
    """)
    try:
        guest.wait(300)
    finally:
        guest.end()
    expect(reader.run("cat /datastore/answer") == "vers=3,nolock\nvers=4.1\n", "what the NFS client wrote is not there")


def neighbour_joins(cities, other):
    """Its address is as from DHCPv6: of 128 bits, and only a route tells the network."""
    host = machine(cities, "h2", NEIGHBOUR)
    host.run(f"ip -6 addr flush dev eth0 scope global; ip addr add {NEIGHBOUR}/128 dev eth0; "
             "ip route replace 2001:db8:1:1::/64 dev eth0; ip -6 route replace default via 2001:db8:1:1::1; "
             "ip link add guests type bridge; ip addr add fd00:99::1/64 dev guests; ip link set guests up")
    host.run(f"distcloud bootstrap --no-mount; grep -x 'prefixes = 2001:db8:1:1::/64' {CONFIG}; distcloud leave")
    host.says(f"distcloud join {other.invite()}", "joins site h1")
    return host


def story(cities):
    run(["sysctl", "-qw", "net.ipv6.conf.all.forwarding=1", "net.ipv6.conf.default.accept_dad=0"])
    first, second, third = set_up(cities)
    tables_are_straight(third)
    network_is_checked(first, second)
    page_is_served()
    nfs_is_served(cities, third)
    writer = Writer(third, "w")
    second.says("distcloud disk add --yes /srv/two", "is in use as core server 22")
    neighbour = neighbour_joins(cities, third)
    first.healthy(13)   # with a spare hint server on the neighbour
    for spelling in (FIRST, f"[{FIRST}]", "2001:0DB8:1:1:0:0:0:10"):
        third.says(f"distcloud machine ok-to-stop '{spelling}'", "servers: core server 11", well=(0, 1))
    writer.finish(neighbour)
    cities.destroy(neighbour)
    wait_for("the neighbour's silence", lambda: sum(s["state"] != "up" for s in first.json("status")["servers"]) == 3, 60, 0.5)
    second.says(f"distcloud machine remove --yes {NEIGHBOUR}", "machine h2 is removed")
    second.says("distcloud leave --accept-less-safety", "has left")
    second.is_clean()
    expect(valid_certs(first) == [11, 18, 19, 31, 38, 39], f"the servers are {valid_certs(first)}")
    third.run("md5sum --quiet -c /run/sums")


if __name__ == "__main__":
    if nfs_client.missing():
        print(f"not installed: {', '.join(nfs_client.missing())}")
        sys.exit(SKIPPED)
    sys.exit(world.main(story))
