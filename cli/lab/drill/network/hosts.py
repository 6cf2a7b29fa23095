"""TCP on the emulated hosts. A new namespace inherits the settings of the machine, which may be tuned."""

import re

from cluster import Failure, run

from . import netns
from .topology import Hosts

SEND_BYTES, RECEIVE_BYTES = 4 << 20, 6 << 20    # the most in Linux 6.1 and 6.12


def configure(name: str, hosts: Hosts) -> str:
    """Sets a namespace up, and returns the options for its routes.

    A namespace's default has to be one of the algorithms that the machine allows, but a route may name any that the
    kernel has. Either way, a program may choose another one for its socket."""
    netns.sysctl(name, [f"net.ipv4.tcp_wmem=4096 16384 {hosts.buffers or SEND_BYTES}",
                        f"net.ipv4.tcp_rmem=4096 131072 {hosts.buffers or RECEIVE_BYTES}",
                        f"net.ipv4.tcp_slow_start_after_idle={int(hosts.slow_start_after_idle)}"])
    wanted = hosts.congestion or "cubic"
    try:
        netns.sysctl(name, [f"net.ipv4.tcp_congestion_control={wanted}"])
    except Failure:
        pass
    if setting(name, "tcp_congestion_control") == [wanted]:
        return ""
    netns.sysctl(name, ["net.ipv4.tcp_congestion_control=reno"])
    with open("/proc/sys/net/ipv4/tcp_available_congestion_control") as f:
        available = f.read().split()
    if wanted in available:
        return f"congctl {wanted}"
    if hosts.congestion:
        raise Failure(f"congestion = {wanted}: this kernel has {', '.join(available)}; "
                      f"choose one of these, or run modprobe tcp_{wanted}")
    return ""


def setting(name: str, key: str) -> list[str]:
    return run(netns.inside(name, ["cat", f"/proc/sys/net/ipv4/{key}"])).split()


def algorithms(name: str | None, *selection: str) -> set[str]:
    """The congestion controls of the established connections in a namespace, or here. selection: a filter of ss(8)."""
    argv = ["ss", "-Htin", "state", "established", *selection]
    return set(re.findall(r"^\s+([a-z]\w*) ", run(netns.inside(name, argv) if name else argv), re.MULTILINE))
