"""Reads docs/how-to/set-up-by-hand.md, and follows it on three machines."""

import glob
import json
import os
import re
import shutil
import subprocess
import sys

from lab import folders
from lab.install.machine import Machine
import failed
from cluster import Cluster, Failure, main_guard, run, wait_for

ROOT = folders.SOURCE
FILE = "/etc/distcloud/distcloud.conf"
HEALTHY = "health:   healthy"
WAITING = "a new version waits for a restart of"
RESTART = "'distcloud upgrade' tells what to restart next"


def read_page(path):
    """[(section, last sentence before it, text)] of its files, and the same of its commands."""
    files, commands, section, words, block, fenced = [], [], "", "", [], False
    with open(path) as f:
        lines = f.read().splitlines() + [""]
    for line in lines:
        if line.startswith("```"):
            fenced = not fenced
            if not fenced:
                files.append((section, words, "\n".join(block) + "\n"))
                block = []
        elif fenced or line.startswith("    "):
            block.append(line if fenced else line[4:])
        elif block:
            commands.append((section, words, block))
            block = []
        elif line.startswith("## "):
            section = line[3:]
        elif line:
            words = line if line[0].isupper() or not words else f"{words} {line}"
    return files, commands


def sites_of(path):
    """{name: address} from the page's table."""
    with open(path) as f:
        rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in f if line.startswith("| ")]
    return {row[0]: row[2] for row in rows if len(row) == 3 and "/" in row[1]}


class Follower:
    def __init__(self, directory, suite):
        page = os.path.join(ROOT, "docs/tutorial/three-sites.md")
        self.suite, self.directory = suite, directory
        self.files, self.commands = read_page(os.path.join(ROOT, "docs/how-to/set-up-by-hand.md"))
        self.commands += [block for block in read_page(page)[1] if block[0].startswith("1. ")]
        self.sites = sites_of(page)
        self.machines = {}

    def of(self, section):
        found = [(words, lines) for title, words, lines in self.commands if title.startswith(section)]
        if not found:
            raise Failure(f"docs/how-to/set-up-by-hand.md has no commands in section {section}")
        return found

    def make_machines(self, lower):
        subprocess.run(["rm", "-rf", self.directory], check=True)
        self.machines = {name: Machine(name, self.directory, lower) for name in self.sites}

    def prepare(self, cluster):
        """With the machine's network: apt needs it."""
        self.make_machines(run([f"{ROOT}/common/package/system", self.suite]).strip() if self.suite else "/")
        if self.suite:
            self.install_package()
        else:
            staged = os.path.join(self.directory, "installed")
            run(["cmake", "--install", os.path.dirname(cluster.bindir)], env={**os.environ, "DESTDIR": staged})
            for m in self.machines.values():
                m.unpack(staged, ".", "/")

    def install_package(self):
        (_, (make,)), (_, (install,)) = self.of("1. ")
        # As by hand: below another make it would say more than the package's name.
        package = run(["sh", "-ec", f"unset MAKEFLAGS MAKELEVEL; cd {ROOT}; {make} SUITE={self.suite}"]).split()[-1]
        for m in self.machines.values():
            m.unpack(f"{ROOT}/build", os.path.basename(package), "/root")
            m.write("/etc/apt/apt.conf.d/yes", 'APT::Get::Assume-Yes "true";\n')
            with open("/etc/resolv.conf") as f:
                m.write("/etc/resolv.conf", f.read())
            m.run("apt-get -q update", seconds=600)
            m.run(f"export DEBIAN_FRONTEND=noninteractive; {install}", seconds=600)
        commit = run(["git", "-C", ROOT, "rev-parse", "--short=7", "HEAD"]).strip()
        if f"({commit})" not in m.run("distcloud --version"):
            raise Failure(f"the programs do not know that they are of commit {commit}")
        self.install_for_drills(m)

    @staticmethod
    def install_for_drills(m):
        """The drills name the packages that they lack."""
        said = m.run("distcloud drill list", (2,))
        m.run(f"export DEBIAN_FRONTEND=noninteractive; {said[said.index('apt install '):]}", seconds=600)
        m.run("distcloud drill list")
        said = m.run("distcloud drill run hiroshima-cut", (2,))
        if "apt install bird2 " not in said:
            raise Failure(f"a drill does not name its packages:\n{said}")

    def write_files(self):
        """A file of which the page says "In nara:" is nara's, any other one belongs to all."""
        for name, m in self.machines.items():
            text = [text for _, words, text in self.files
                    if f"n {name}:" in words or not any(f"n {site}:" in words for site in self.sites)]
            m.write(FILE, "\n".join(text))

    def start(self):
        (_, begin), (_, look) = self.of("3. ")
        for command in begin:
            for m in self.machines.values():
                m.run(command)
        one = next(iter(self.machines.values()))
        said = [""]

        def all_there():
            said[0] = one.run(look[0], range(256))
            return (said[0].startswith(HEALTHY) and all(f"  {site}  " in said[0] for site in self.sites)
                    and sum(" core " in line for line in said[0].split("\n")
                            if not line.startswith(("backup:", "catalog:"))) == len(self.sites))
        try:
            wait_for("three sites with a core server each", all_there, 120, 0.5)
        except Failure as e:
            raise Failure(f"{e}; {look[0]} says:\n{said[0]}") from None

    def use(self):
        """Line by line on the next machine: what one wrote the other reads."""
        (_, lines), = self.of("4. ")
        said = [m.run(line) for line, m in zip(lines, self.machines.values())]
        if said[-1] != "hello\n":
            raise Failure(f"{lines[-1]} says {said[-1]!r}")

    def healthy(self, m, *absent):
        said = m.run("distcloud status", range(256))
        return said.startswith(HEALTHY) and not any(words in said for words in absent)

    def replace_program(self):
        """As an upgrade does, below a server that runs."""
        m = self.machines["nara"]
        m.run("cd /usr/local/sbin; cp distcloud-core new; mv new distcloud-core")
        said = m.run("distcloud status")
        if not re.search(rf"{WAITING} core server 31 on \S+: ", said):
            raise Failure(f"core server 31 runs an old program, which status does not say:\n{said}")

    def restart_as_told(self):
        """Each server that `distcloud upgrade` names, when it says that this is safe. Their kinds."""
        kinds, one = [], next(iter(self.machines.values()))

        def safe_step():
            said = one.run("distcloud --json upgrade", range(3))
            step = json.loads(said) if said.startswith("{") else {"safe": False}
            return step["safe"] and all("version" in s for s in step["servers"]) and step
        while (step := wait_for("a safe next step", safe_step, 120, 0.5))["next"] == "restart":
            server = next(s for s in step["servers"] if s["id"] == step["server"])
            self.machines[server["site"]].run(f"systemctl restart distcloud@{server['kind']}")
            kinds.append(server["kind"])
            if len(kinds) > len(step["servers"]):
                raise Failure(f"distcloud upgrade names servers again: {kinds}")
        return kinds

    def upgrade(self):
        """The package installed anew touches no server, and says how to learn which to restart."""
        m = self.machines["nara"]
        said = m.run("dpkg -i distcloud_*.deb")
        if RESTART not in said:
            raise Failure(f"an upgrade does not say what to do:\n{said}")
        if WAITING not in m.run("distcloud status") or m.run("cat /datastore/greeting") != "hello\n":
            raise Failure("an upgrade is not seen in status, or reached the servers that run")
        if (kinds := self.restart_as_told()) != ["hint", "core", "access"]:
            raise Failure(f"distcloud upgrade has named {kinds}")
        wait_for("no server to wait for a restart", lambda: self.healthy(m, WAITING), 60, 0.5)

    def remove(self):
        """Not while servers run; and never what they stored."""
        m = self.machines["nara"]
        said = m.run("dpkg -r distcloud", (1,))
        stops = [line.strip() for line in said.splitlines() if line.startswith("  systemctl disable --now ")]
        if len(stops) != 3 or "distcloud leave" not in said or not self.healthy(m):
            raise Failure(f"removing the package while servers run:\n{said}")
        for command in [*stops, "dpkg -r distcloud", "dpkg -P distcloud"]:
            m.run(command)
        m.run(f"ls {FILE} /srv/distcloud/data /var/lib/distcloud/hint/votes.log")
        left = m.run("ls -d /usr/sbin/distcloud* /usr/share/distcloud /usr/share/doc/distcloud "
                     "/usr/lib/systemd/system/distcloud* /etc/needrestart/conf.d/distcloud*", range(256))
        if any(line.startswith("/") for line in left.splitlines()):
            raise Failure(f"purged, the package leaves behind:\n{left}")

    def logs(self):
        return "".join(failed.tail(path) for m in self.machines.values()
                       for path in sorted(glob.glob(f"{m.base}/disk/var/log/distcloud@*.log")))

    def steps(self):
        self.write_files()
        self.start()
        self.use()
        if self.suite:
            self.upgrade()
            self.remove()
        else:
            self.replace_program()

    def test(self, _cluster):
        for address in self.sites.values():
            run(["ip", "address", "add", f"{address}/32", "dev", "lo"])
        try:
            self.steps()
        except Failure as e:
            raise Failure(f"{e}\n{self.logs()}") from None

    def end(self):
        for m in self.machines.values():
            m.end()


def follow(follower):
    try:
        code = main_guard(follower.test, Cluster(sys.argv[1], sys.argv[2], sites=0), follower.prepare)
    finally:
        follower.end()
    if code == 0:
        shutil.rmtree(follower.directory)
    return code
