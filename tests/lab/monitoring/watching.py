"""What the tests of monitoring share."""

import contextlib
import functools
import http.client
import json
import multiprocessing
import os
import re
import shutil
import socket
import sys

import workload
from cluster import Failure, run
from isolate import libc_call

CLONE_NEWUTS = 0x04000000
PORT = 7280
WEB = os.path.join(os.path.dirname(os.path.realpath(__file__)), "../../../hint-server/web")


def expect(ok, what):
    if not ok:
        raise Failure(what)


def need(*programs):
    missing = [p for p in programs if not shutil.which(p)]
    if missing:
        print(f"skipped: {', '.join(missing)} is not installed")
        sys.exit(77)


def host(server):
    return server.address.split(":")[0]


def serve_http(cluster):
    for hint in cluster.of("hint"):
        hint.options["http"] = f"{host(hint)}:{PORT}"


def name_machines(cluster):
    """Each site is one machine: st1, st2, st3."""
    def become(name):
        libc_call("unshare", CLONE_NEWUTS)
        socket.sethostname(name)
    for s in cluster.servers:
        s.popen = functools.partial(s.popen, preexec_fn=functools.partial(become, f"st{cluster.sites.index(s.site) + 1}"))


def request(address, path, method="GET", body=None, headers=None, source=None, port=PORT):
    """(status, text); status 0 if nobody answers."""
    connection = http.client.HTTPConnection(address, port, timeout=60, source_address=source and (source, 0))
    try:
        connection.request(method, path, body, headers or {})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()    # fails unless it is UTF-8
    except (ConnectionError, http.client.BadStatusLine):
        return 0, ""
    finally:
        connection.close()


def scrape(hint):
    """[(name, {label: value}, number)]"""
    lines = (re.fullmatch(r"distcloud_(\w+)(.*) (\S+)", line) for line in request(host(hint), "/metrics")[1].split("\n"))
    return [(m[1], {k: re.sub(r"\\(.)", r"\1", v) for k, v in re.findall(r'(\w+)="((?:\\.|[^"\\])*)"', m[2])}, float(m[3]))
            for m in lines if m]


def total(samples, name, **labels):
    return sum(n for found, has, n in samples if found == name and labels.items() <= has.items())


class Writer(multiprocessing.Process):
    """A workload.Writer in a process of its own. If the test had the file open, each program that it starts would
    close it, and so wait for a mount that is cut off."""

    def __init__(self, number, path, pace):
        super().__init__(daemon=True)
        self.number, self.path, self.pace, self.stopping = number, path, pace, multiprocessing.Event()

    def run(self):
        writer = workload.Writer(self.number, self.path, pace=self.pace)
        writer.start()
        self.stopping.wait()
        sys.exit(not writer.stop() or writer.error is not None)

    def stop(self):
        """True if it has had no error."""
        self.stopping.set()
        self.join(300)
        return self.exitcode == 0


@contextlib.contextmanager
def cut_off(cluster, site):
    """From the other sites. The test itself, at 127.0.0.1, still reaches all."""
    own = cluster.prefix(site)
    others = "{ " + ", ".join(cluster.prefix(s) for s in cluster.sites if s != site) + " }"
    run(["nft", f"table ip cut {{ chain in {{ type filter hook input priority 0; ip saddr {own} ip daddr {others} drop; "
                f"ip saddr {others} ip daddr {own} drop; }}; }}"])
    try:
        yield
    finally:
        run(["nft", "delete table ip cut"])


def incidents(cluster, words):
    return [i for i in json.loads(cluster.distcloud("--json", "incidents")) if words in i["text"]]


def state_of(cluster, server):
    said = cluster.distcloud("--json", "server", "list", well=(0, 2))
    return next((s["state"] for s in (json.loads(said) if said.startswith("[") else ()) if s["id"] == server.id), None)
