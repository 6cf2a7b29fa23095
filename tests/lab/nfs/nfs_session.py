#!/usr/bin/env python3
"""An NFS client's whole session with real access servers of two sites (nfs/session.c), and what mount tools ask before:
answered by the access server itself, or by the machine's rpcbind where that runs.

usage: nfs_session.py BINDIR DIRECTORY
"""

import os
import shutil
import socket
import struct
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Cluster, Failure, main_guard, run, wait_for

TOOLS = {"rpcbind": "rpcbind", "rpcinfo": "rpcbind", "showmount": "nfs-common"}
NETWORK = "10.98.0.0/24"
NLM, LOCKD_PORT = 100021, 40000
HOST, OTHER = "10.98.0.1", "10.98.0.2"  # of two access servers: rpcbind leads nobody to 127.1.0.9


def missing():
    path = "/usr/sbin:/sbin:" + os.environ.get("PATH", "")
    return sorted({package for program, package in TOOLS.items() if not shutil.which(program, path=path)})


def services(host):
    """(program, version, port) by TCP, as rpcinfo lists them."""
    lines = run(["rpcinfo", "-p", host]).splitlines()[1:]
    return {tuple(int(w) for w in (line.split()[0], line.split()[1], line.split()[3])) for line in lines
            if line.split()[2] == "tcp"}


def finds_nfs(host):
    shown = subprocess.run(["showmount", "--no-headers", "-e", host], capture_output=True, text=True)
    return {(100003, 3, 2049), (100005, 3, 2049)} <= services(host) and shown.stdout.split() == ["/", NETWORK]


def register_lockd():
    """As the kernel does on a host that has mounts of version 3."""
    with socket.create_connection(("127.0.0.1", 111), source_address=("127.0.0.1", 599)) as s:
        for protocol in (socket.IPPROTO_TCP, socket.IPPROTO_UDP):
            call = struct.pack(">14I", 1, 0, 2, 100000, 2, 1, 0, 0, 0, 0, NLM, 4, protocol, LOCKD_PORT)
            s.sendall(struct.pack(">I", 1 << 31 | len(call)) + call)
            s.recv(32, socket.MSG_WAITALL)


def check_lockd(when):
    found = [line.split()[2:4] for line in run(["rpcinfo", "-p"]).splitlines() if line.split()[0] == str(NLM)]
    if sorted(found) != [["tcp", str(LOCKD_PORT)], ["udp", str(LOCKD_PORT)]]:
        raise Failure(f"{when}, rpcbind has these for the kernel's lock manager: {found}")


def check_one_version(host):
    """ESXi must not be offered both."""
    if (100003, 4, 2049) in services(host) or not finds_nfs(host):
        raise Failure(f"with nfs_version = 3 these are offered: {services(host)}")
    for version, well in (("3", 0), ("4", 1)):
        run(["rpcinfo", "-a", f"{host}.8.1", "-T", "tcp", "100003", version], well=(well,))


def with_rpcbind(cluster, host):
    """As on a machine that has it running before anything of ours."""
    run(["mount", "-t", "tmpfs", "none", "/run"])   # its socket is for this test alone
    rpcbind = subprocess.Popen(["rpcbind", "-f"])
    try:
        wait_for("rpcbind", lambda: subprocess.run(["rpcinfo", "-p"], capture_output=True).returncode == 0)
        register_lockd()
        cluster.start()
        # Three servers on one machine tell it the same, one after the other.
        wait_for("mount's tools to find NFS by rpcbind", lambda: finds_nfs(host))
        check_lockd("while access servers run")
        for s in cluster.of("access"):
            s.stop()
        check_lockd("after access servers have ended")
        if (100003, 3, 2049) in services(host):
            raise Failure("rpcbind still leads to access servers that have ended")
    finally:
        rpcbind.terminate()
        rpcbind.wait()


def test(cluster):
    for host in (HOST, OTHER):
        run(["ip", "addr", "add", f"{host}/24", "dev", "lo"])
    cluster.of("access", cluster.sites[1])[0].options = {"nfs_version": "3"}
    with_rpcbind(cluster, HOST)
    for s in cluster.of("access"):
        s.start()
    cluster.wait_mounted()
    if not finds_nfs(HOST):
        raise Failure("mount's tools do not find NFS by the access server itself")
    check_one_version(OTHER)
    run([os.path.join(cluster.bindir, "nfs_session"), HOST, OTHER])
    if os.listdir(cluster.mount(cluster.sites[2])):
        raise Failure("the session left something")


class NfsCluster(Cluster):
    def __init__(self, *args):
        super().__init__(*args, options={"access": {"nfs": "yes", "nfs_clients": NETWORK}})
        for site, host in zip(self.sites, (HOST, OTHER)):
            self.of("access", site)[0].address = f"{host}:7300"

    def prefix(self, site):
        return super().prefix(site) + dict(zip(self.sites, (f" {HOST}/32", f" {OTHER}/32"))).get(site, "")


if __name__ == "__main__":
    if missing():
        print(f"not installed: {', '.join(missing())}")
        sys.exit(77)
    sys.exit(main_guard(test, NfsCluster(sys.argv[1], sys.argv[2])))
