"""Machines that become a cluster by `bootstrap` and `join`, and how they are interrupted and lost."""

import glob
import os
import time

from lab import folders
from lab.install.cities import expect, tokens_in
from lab.install.setup_page import read_page, sites_of
from cluster import wait_for

PAGE = os.path.join(folders.SOURCE, "docs/tutorial/three-sites.md")
SITES = sites_of(PAGE)
FOURTH = "198.18.0.10"
FAILED = (2,)
SKIPPED = 77


def commands(section):
    (lines,) = [lines for title, _, lines in read_page(PAGE)[1] if title.startswith(section)]
    return lines


def follow_page(hosts):
    """The seconds that bootstrap took, and both joins."""
    (bootstrap,), joins, use = commands("2. "), commands("3. "), commands("4. ")
    began = time.monotonic()
    tokens = tokens_in(hosts[0].says(bootstrap, "becomes the new site hiroshima"))
    bootstrapped = time.monotonic()
    hosts[1].says(joins[0].replace("TOKEN", tokens[0]), "will commit about", "has the only vote",
                  "would be lost with the other site")
    expect(hosts[0].voters() == ["hiroshima"], "two machines have two votes")
    hosts[2].run(joins[1].replace("TOKEN", tokens[1]))
    joined = time.monotonic()
    hosts[2].voters_have_key()
    expect(hosts[0].voters() == sorted(SITES), f"the votes are in {hosts[0].voters()}")
    said = [host.run(line) for line, host in zip(use, hosts[1:])]
    expect(said[-1] == "hello\n", f"{use[-1]} says {said[-1]!r}")
    hosts[2].healthy(9)
    return bootstrapped - began, joined - bootstrapped, tokens


def three(cities):
    return [cities.installed(name[0] + "1", address) for name, address in SITES.items()]


def killed_when(host, command, condition):
    """strace stops the command after each sync and each wait for a child, so it cannot run away from a shell that is late.
    Its output is in /run/said."""
    host.run(f": >/run/said; strace -D -qq -o /dev/null -e trace=fsync,wait4 -e inject=fsync,wait4:signal=STOP env {command} "
             f">/run/said 2>&1 & until {condition}; do kill -CONT $! || {condition} || {{ cat /run/said; exit 1; }}; "
             "sleep 0.005; done; kill -9 $! || true")


def faketime(ahead="+2y"):
    """Words before a command, so that its clock is ahead; none without libfaketime. The C library is there
    for its malloc: jemalloc and libfaketime wait for each other."""
    return "".join(f"LD_PRELOAD={library}:libc.so.6 FAKETIME={ahead} FAKETIME_DONT_FAKE_MONOTONIC=1 "
                   for library in glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[:1])


def lose(cities, host, other):
    cities.destroy(host)
    wait_for(f"{host.name}'s silence", lambda: sum(s["state"] != "up" for s in other.json("status")["servers"]) == 3, 60, 0.5)
