"""Linux' NFS client, in user-mode-linux, on a host of its own whose link to a site has a limited rate."""

import contextlib
import os
import select
import shlex
import subprocess
from collections.abc import Iterator

from cluster import Failure, run
from drill import net, netns, run_id
from lab.nfs import nfs_client

NETWORK, GATEWAY = "10.99.0.0/24", "10.99.0.1"
NEAR, FAR = "10.98.0.0", "10.98.0.1"    # the ends of the link: the client's, and the site's
BURST = 96 << 10                        # bytes that pass at once: more than a packet before its segmentation
PORT, END = 7000, "ended with "
SHELL = f"""ip route add default via {GATEWAY}
until busybox nc {GATEWAY} {PORT} -e /bin/sh; do sleep 0.1; done
"""


class Client:
    def __init__(self, ends: list[str], guest: nfs_client.Guest, shell: "subprocess.Popen[bytes]"):
        self.ends, self.guest, self.shell = ends, guest, shell

    def set_rate(self, bits: float) -> None:
        for namespace in self.ends:
            run(["tc", "-n", namespace, "qdisc", "replace", "dev", "client", "root", "tbf", "rate", f"{bits:.0f}bit",
                 "burst", str(BURST), "limit", str(8 << 20)])

    def run(self, argv: list[str]) -> str:
        """What a command prints in the guest."""
        assert self.shell.stdin and self.shell.stdout
        self.shell.stdin.write(f"{shlex.join(argv)} </dev/null 2>&1; echo {END}$?\n".encode())
        said = ""
        while END not in said or not said.endswith("\n"):
            if select.select([self.shell.stdout], [], [], 1)[0] and (more := self.shell.stdout.read(1 << 16)):
                said += more.decode(errors="replace")
            elif self.guest.ended() or self.shell.poll() is not None:
                raise Failure(f"the NFS client has ended:\n{self.guest.read('out')}{self.guest.read('console')[-2000:]}")
        said, _, code = said.rpartition(END)
        if int(code):
            raise Failure(f"in the NFS client, {shlex.join(argv)} {END}{int(code)}: {said.strip()}")
        return said

    def mount(self, source: str, name: str, port: int = 2049) -> str:
        self.run(["mkdir", f"/mnt/{name}"])
        self.run(["mount", "-t", "nfs", "-o", f"vers=4.2,retry=0,port={port}", source, f"/mnt/{name}"])
        return f"/mnt/{name}"


@contextlib.contextmanager
def booted(network: net.Network, site: str) -> Iterator[Client]:
    there = network.namespace(site)
    here = there + "-client"
    within = netns.inside(here, ["env", f"{run_id.VARIABLE}={network.run}"])
    with contextlib.ExitStack() as stack:
        netns.batch([f"netns add {here}"])
        stack.callback(netns.remove, here)
        netns.batch([f"link add client netns {here} type veth peer name client netns {there}"])
        netns.batch([f"addr add {FAR}/31 dev client", "link set client up", f"route add {NETWORK} via {NEAR}"], there)
        netns.batch([f"addr add {NEAR}/31 dev client", "link set client up", f"route add default via {FAR}"], here)
        netns.sysctl(here, ["net.ipv4.ip_forward=1"])
        nfs_client.network([GATEWAY], within)
        shell = stack.enter_context(subprocess.Popen([*within, "busybox", "nc", "-l", "-p", str(PORT)], bufsize=0,
                                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True))
        stack.callback(shell.kill)
        guest = nfs_client.Guest(network.rundir, SHELL, [*within, f"HOME={os.path.abspath(network.rundir)}"])
        stack.callback(guest.end)
        yield Client([here, there], guest, shell)
