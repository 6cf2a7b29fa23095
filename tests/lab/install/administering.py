"""What an administrator asks of bootstrapped machines, and a guest that keeps an image open there."""

import os
import pty
import re
import subprocess

from lab.install.cities import expect
from cluster import wait_for

NO, USAGE = (1,), (64,)
CONFIG = "/etc/distcloud/distcloud.conf"


def answered(host, command, answer):
    """The exit code and output of a command that asks at a terminal."""
    ours, theirs = pty.openpty()
    os.write(ours, f"{answer}\n".encode())
    done = subprocess.run(host.argv(command), stdin=theirs, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=120)
    os.close(ours)
    os.close(theirs)
    expect("Go on?" in done.stdout, f"{command} does not ask:\n{done.stdout}")
    return done.returncode, done.stdout


def stop(host, name):
    host.stop(name, "KILL")


def state(host, server):
    return {s["id"]: s["state"] for s in host.json("status")["servers"]}.get(server)


def valid_certs(host):
    return sorted(c["id"] for c in host.json("cert show")["certs"] if c["state"] != "revoked" and c["kind"] != "admin")


class Guest:
    """Keeps an image open for writing."""

    def __init__(self, host, path):
        self.process = subprocess.Popen(
            host.argv(f"exec 3<>{path}; head -c 2M /dev/urandom >&3; sync {path}; md5sum <{path}; exec cat"),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.sum = self.process.stdout.readline()
        expect(self.sum, "the guest has not started")

    def end(self):
        self.process.stdin.close()
        self.process.wait(60)


def remedy(host, code, server):
    """The first command of that problem's remedy."""
    check = wait_for(f"{code} of server {server}", lambda: next(
        (c for c in host.json("status").get("checks", []) if (c["code"], c["server"]) == (code, server)), None), 90, 0.3)
    return re.search("distcloud .*?(?= on its machine)", check["remedy"])[0]
