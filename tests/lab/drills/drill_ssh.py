#!/usr/bin/env python3
"""Drills against a real cluster: the network of the lab with an sshd in every router and every site, and all
that breaks in it is told to these over ssh. Each fault is seen from outside when it begins and when it ends;
then what a killed, interrupted or refused drill leaves.

usage: drill_ssh.py BINDIR DIRECTORY [PART...]
"""

import json
import os
import re
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
from cluster import Failure, run, wait_for
from drill import bird, drillfile, guard, net, netns, oplog, topology
from drill.guard import expect, says, step
from drill.real import armed, conf, plan, ssh
from drill.real.clock import DRIFT, Clock
from drill.servers import NetCluster
from lab.folders import SOURCE
from pauses import Pauses

DEADLINE = 10
LATER = 60          # a deadline that no machine reaches by being slow
AHEAD = 100000      # seconds that the clock of nara is
TOPOLOGY = """
[router gw-hiroshima]
as = 65001
[router gw-kanazawa]
as = 65002
[router gw-nara]
as = 65003
""" + "".join(f"""
[site {site}]
prefix = 10.{i}.0.0/24
router = gw-{site}
core = 1
hint = 1
access = 1
""" for i, site in enumerate(("hiroshima", "kanazawa", "nara"), 1)) + """
[link gw-hiroshima gw-kanazawa]
delay = 2ms
[link gw-kanazawa gw-nara]
delay = 2ms
[link gw-nara gw-hiroshima]
delay = 2ms
"""
HEAD = """
[drill]
title = small
topology = net.conf
length = {length}
settle = 0.3s
[writer one]
site = nara
every = 10ms
"""
SMALL = HEAD.format(length="5s") + """
[event broken]
at = 0.5s
for = 4s
do = interface gw-hiroshima all down
"""
LONG = SMALL.replace("length = 5s", "length = 55s").replace("for = 4s", "for = 54s")    # to be ended before
# Every kind of fault, one after the other, and every kind of worker.
ALL = HEAD.format(length="45s") + """
[reader two]
site = kanazawa
of = one
every = 20ms
[file image]
site = kanazawa
size = 1MiB
[reader three]
site = hiroshima
of = image
every = 50ms
[creator maker]
site = hiroshima
every = 50ms
[collector heirs]
site = kanazawa
of = maker
at = 39.3s
""" + "".join(f"[event {name}]\nat = {at}s\nfor = {seconds}s\ndo = {words}\n" for name, at, seconds, words in (
    ("down", 0.5, 3, "interface gw-hiroshima all down"),
    ("dark", 6, 3, "loss gw-hiroshima-gw-nara 100% out"),
    ("forced", 10, 6.5, "route gw-hiroshima to nara via gw-kanazawa"),
    ("circle", 17.5, 3, "loop gw-hiroshima gw-kanazawa to nara"),
    ("nowhere", 21.5, 3, "route gw-hiroshima to nara blackhole"),
    ("flapping", 25.5, 3.5, "flap gw-hiroshima gw-nara every 2s"),
    ("killed", 32, 3, "server nara/core1 kill"),
    ("paused", 36, 3, "server nara/core1 pause"),
    ("worn", 40, 3, "disk nara/core1 slow"))) + """
[expect]
it goes on = gap one under 15s
what was made is there = done heirs within 30s
the way is as forced = path hiroshima to nara over gw-hiroshima,gw-kanazawa,gw-nara within 5200ms in forced
the third may wait = errors three any
the maker, too = errors maker any
it heals = healthy within 60s
"""
STATIC = "10.99.0.0/24"     # a route that nobody but an administrator has made


# --- the real cluster ---

def keys(directory, places):
    os.makedirs(directory)
    for name in ("client", *places):
        run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", os.path.join(directory, name)])


def public(directory, name):
    with open(os.path.join(directory, name + ".pub")) as f:
        return " ".join(f.read().split()[:2])


def address(n, where):
    return f"192.168.{1 + n.places().index(where)}.2"


def connect(n):
    """A network for the administrator, beside the one that breaks."""
    for i, where in enumerate(n.places(), 1):
        name = n.namespace(where)
        netns.batch([f"link add mgmt-{i} type veth peer name mgmt netns {name}",
                     f"addr add 192.168.{i}.1/30 dev mgmt-{i}", f"link set mgmt-{i} up"])
        netns.batch([f"addr add {address(n, where)}/30 dev mgmt", "link set mgmt up"], name)


def other_time(where):
    """Another machine's clock began at another time."""
    argv = ["unshare", "--time", "--monotonic", str(AHEAD), "--fork", "--kill-child"]
    can = subprocess.run([*argv, "true"], stderr=subprocess.DEVNULL).returncode == 0
    return argv if where == "nara" and can else []


def start_sshd(n, where, directory):
    os.makedirs("/run/sshd", exist_ok=True)
    with open("/etc/shadow") as f:  # without PAM, sshd lets nobody in whose password is locked
        locked = f.readline().split(":")[1].startswith("!")
    path = os.path.join(directory, where + ".conf")
    with open(path, "w") as f:
        f.write(f"ListenAddress {address(n, where)}\nHostKey {directory}/{where}\nPidFile none\n"
                f"StrictModes no\nAuthorizedKeysFile {directory}/client.pub\nPasswordAuthentication no\n"
                f"PermitRootLogin prohibit-password\nUsePAM {'yes' if locked else 'no'}\nMaxStartups 100\n"
                f"MaxSessions 100\nSetEnv HOME={directory}\n")   # whatever root's own profile does
    with open(os.path.join(directory, where + ".log"), "w") as log:
        return n.popen(where, [*other_time(where), "/usr/sbin/sshd", "-D", "-e", "-f", path],
                       stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def describe(n, cluster, root):
    """What a person would write about it."""
    t, keys_at = n.topology, os.path.join(root, "ssh")
    lines = ["[cluster]", "name = trial", f"deadline = {DEADLINE}s", "identity = ssh/client",
             "known_hosts = ssh/known_hosts", "options = StrictHostKeyChecking=yes"]

    def login(where):
        return [f"ssh = root@{address(n, where)}", f"state = {root}/state/{where}"]
    for name in t.routers:
        lines += [f"[router {name}]", *login(name), "dialect = linux", "netem = no",
                  f"birdc = env -C {n.rundir}/bird birdc -s {name}.ctl"]
        lines += [f"to {s.name} = to-{s.name}" for s in t.sites_of(name)]
        for link in t.links_of(name):
            other = link.other(name)
            lines.append(f"to {other} = to-{other} via {link.address(link.ends.index(other))} "
                         f"session {bird.protocol(other)}")
    for site in t.sites:
        lines += [f"[site {site}]", *login(site), f"mount = {cluster.mount(site)}",
                  f"distcloud = {n.bindir}/distcloud --config {cluster.root}/distcloud.conf"]
    for s in cluster.servers:
        pid = f"$(cat {s.base}.pid)"
        lines += [f"[server {s.site}/{s.name}]", f"id = {s.id}", f"kill = kill -s KILL {pid}",
                  f"disk slow = touch {root}/worn", f"disk slow undo = rm -f {root}/worn",
                  f"pause = kill -s STOP -- -{pid}", f"resume = kill -s CONT -- -{pid}",
                  f"start = setsid {s.program()} --config {s.config} >>{s.base}.log 2>&1 & "
                  f"echo $! >{s.base}.pid"]
    with open(os.path.join(keys_at, "known_hosts"), "w") as f:
        f.write("".join(f"{address(n, where)} {public(keys_at, where)}\n" for where in n.places()))
    return "\n".join(lines) + "\n"


def processes(word):
    """Those that have this in their command line."""
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/cmdline") as f:
                found += [pid] if word in f.read() else []
        except OSError:
            pass
    return found


def remove(cluster):
    """Also a server that was killed and started over ssh: its process is not the one that the cluster knows."""
    for server in cluster.servers:
        if server.process and server.process.poll() is not None:
            server.process = None
    cluster.remove()


class Trial:
    """The cluster, its file, and drills against it as processes."""

    def __init__(self, n, cluster, root):
        self.n, self.cluster, self.root = n, cluster, root
        self.text, self.worn = describe(n, cluster, root), f"{root}/worn"
        self.conf = self.put("cluster.conf", self.text)
        self.later = self.put("later.conf",
                              replaced(self.text, f"deadline = {DEADLINE}s", f"deadline = {LATER}s"))

    def put(self, name, text):
        with open(os.path.join(self.root, name), "w") as f:
            f.write(text)
        return f.name

    def command(self, *words):
        return [os.path.join(self.n.bindir, "distcloud"), "drill", *words]

    def start(self, text, *more, conf=None):
        path = self.put("this.drill", text)
        directory = os.path.join(self.root, "run")
        return subprocess.Popen(self.command("run", path, "--real", conf or self.conf, "--directory", directory,
                                             *more),
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def begin(self, text, event, conf=None):
        """A drill that has just broken something."""
        process, said = self.start(text, "--yes-break", "trial", conf=conf), ""
        for line in process.stdout:
            said += line
            if f" s  {event}: " in line:
                return process
        raise Failure(f"the event did not begin:\n{said}")

    def said(self, *words):
        """(exit code, what it said)"""
        done = subprocess.run(self.command(*words), text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return done.returncode, done.stdout

    def armed(self):
        """What is armed anywhere."""
        state = os.path.join(self.root, "state")
        return [f"{where}/{ident}" for where in (os.listdir(state) if os.path.exists(state) else ())
                for ident in os.listdir(os.path.join(state, where)) if ident != "lock"]

    def guards(self):
        """Processes that wait to mend something."""
        return processes(f"{self.root}/state/")

    def nothing_left(self, what):
        expect(f"nothing is armed after {what}: {self.armed()}", not self.armed())
        expect(f"its interfaces are up after {what}", not is_down(self))
        wait_for(f"the guards to end after {what}", lambda: not self.guards(), 20)

    # --- what the world sees ---

    def interface(self):
        return self.n.interfaces("gw-hiroshima")["to-gw-nara"]

    def core(self):
        return self.cluster.server("nara", "core1").pid()

    def core_state(self):
        """R, S, T, ...; nothing while it does not run."""
        with open(f"/proc/{self.core() or 'self'}/stat") as f:
            return f.read().rpartition(")")[2].split()[0] if self.core() else ""

    def crosses(self):
        """Does the link itself carry an echo from gw-hiroshima to gw-nara?"""
        link = self.n.topology.link_between("gw-hiroshima", "gw-nara")
        far = link.address(link.ends.index("gw-nara"))
        argv = self.n.command("gw-hiroshima", ["ping", "-c", 1, "-W", 1, far])
        return subprocess.run(argv, stdout=subprocess.DEVNULL).returncode == 0

    def session(self):
        return bird.sessions(self.n, "gw-hiroshima")["gw-nara"] == "Established"


def is_down(t):
    return t.interface() == "down"


# What is so while an event of ALL lasts, and not so before and after it.
SEEN = {
    "down": is_down,
    "dark": lambda t: not t.crosses(),
    "forced": lambda t: t.n.path("hiroshima", "nara") == ["gw-hiroshima", "gw-kanazawa", "gw-nara"] and
    "10.3.0.0/25" in forced_routes(t, "gw-hiroshima"),
    "circle": lambda t: t.n.path("hiroshima", "nara")[-1] == "loop",
    "nowhere": lambda t: t.n.routes()["gw-hiroshima"]["nara"] == "blackhole",
    "flapping": lambda t: not t.session(),
    "killed": lambda t: t.core() == 0,
    "paused": lambda t: t.core_state() == "T",
    "worn": lambda t: os.path.exists(t.worn),
}


def forced_routes(t, router):
    return [r["dst"] for r in t.n.ip_json(router, "route", "show", "metric", "1")]


# --- tests ---

def carries_out(t):
    """Each event is there while it lasts and is undone; work and verdict are as in the lab."""
    netns.batch([f"route add {STATIC} dev to-gw-nara"], t.n.namespace("gw-hiroshima"))
    began, process, seen, said = time.monotonic(), t.start(ALL, "--yes-break", "trial"), [], ""
    for line in process.stdout:
        said += line
        begins, ends = re.match(r" *[\d.]+ s  ([a-z]+): ", line), re.match(r" *[\d.]+ s  end of ([a-z]+)", line)
        if begins:
            name = begins.group(1)
            armed = t.armed()
            expect(f"{name} is armed", armed)
            wait_for(f"{name} to be seen", lambda: SEEN[name](t), 2 if name == "flapping" else 0)
            seen.append(name)
        elif ends:
            name = ends.group(1)
            left = set(armed) & set(t.armed())  # the next one may have begun
            expect(f"{name} is not armed any more: {left}", not left)
            wait_for(f"{name} to be over", lambda: not SEEN[name](t), 10)
    expect(f"it ended with {process.wait()}, not 0:\n{said}", process.returncode == 0)
    expect(f"all events were seen: {seen}", seen == list(SEEN))
    there = [r["dst"] for r in t.n.ip_json("gw-hiroshima", "route", "show")]
    expect(f"the static route over the interface came back: {there}", STATIC in there)
    for router in t.n.topology.routers:
        expect("no forced route is left", not forced_routes(t, router))
    with open(os.path.join(t.root, "run", "report", "result.json")) as f:
        expect("the result is well", json.load(f)["well"])
    for worker in ("one", "two", "three", "maker", "heirs-1"):
        done = [op for op in oplog.read(os.path.join(t.root, "run", "workers", worker + ".log"))
                if op.kind == oplog.DONE]
        expect(f"{worker} worked, in our time: {len(done)}",
               len(done) > 20 and began < done[0].begin < done[-1].end < time.monotonic())
    expect("what the drill wrote is removed", not os.listdir(t.cluster.mount("nara")))
    t.nothing_left("a good run")
    step(f"{len(seen)} faults over ssh, each seen and undone")


def killed(t):
    """kill -9 of the drill: the router mends itself at its deadline, not before and not much later."""
    pauses, process = Pauses(t.root), t.begin(SMALL, "broken")
    process.kill()
    process.wait()
    expect("it is broken, and armed", is_down(t) and t.armed() and t.guards())
    armed_for = time.time() - os.path.getmtime(os.path.join(t.root, "state", t.armed()[0], "what"))
    began = time.monotonic() - armed_for
    wait_for("the router to mend itself", lambda: not is_down(t), DEADLINE + 20)
    took = time.monotonic() - began
    paused = pauses.between(began, time.monotonic())    # while its guard does not count seconds either
    expect(f"it mended itself at its deadline: {took:.1f} s, {paused:.1f} of them a pause of the machine",
           DEADLINE - 1 < took < DEADLINE + 2 + paused)
    wait_for("nothing to be armed", lambda: not t.armed(), 10)
    t.nothing_left("a deadline")
    step(f"kill -9 of the drill: the router mended itself after {took:.1f} s")


def mends(t):
    """What a killed drill has left is undone by a command, at once; before that, no drill begins."""
    process, began = t.begin(SMALL.replace("interface gw-hiroshima all down", "server nara/core1 pause"),
                             "broken", t.later), time.monotonic()
    process.kill()
    process.wait()
    expect("it is paused, and its connections are still there", t.core_state() == "T" and list(ssh.stale()))
    code, said = t.said("check", t.put("this.drill", SMALL.replace("interface gw-hiroshima all down",
                                                                   "server nara/core1 kill")), "--real", t.conf)
    expect("the next one has closed the connections", not list(ssh.stale()))
    expect(f"another one is refused: {said}", code == 2 and "already, with: server nara/core1 pause" in said)
    code, said = t.said("mend", t.conf)
    expect(f"mend says what: {said}", code == 0 and "[site nara]: server nara/core1 pause is undone" in said)
    expect("it runs again", t.core_state() != "T")
    expect("and that is not its deadline's work", time.monotonic() - began < LATER - 10)
    t.nothing_left("mend")
    code, said = t.said("mend", t.conf)
    expect(f"nothing is left to mend: {said}", code == 0 and said.count(": nothing was armed\n") == 6)
    step("mend undoes what a dead run has left")


def interrupted(t):
    for number, code in ((signal.SIGINT, 130), (signal.SIGTERM, 2)):
        process, began = t.begin(LONG, "broken", t.later), time.monotonic()
        expect("it is broken", is_down(t))
        process.send_signal(number)
        said = process.communicate(timeout=120)[0]
        expect(f"{number!r} ends it with {process.returncode}, not {code}: {said}", process.returncode == code)
        expect("it is put back at once", not is_down(t) and time.monotonic() - began < LATER - 10)
        t.nothing_left(repr(number))
    step("Ctrl-C and SIGTERM undo everything at once")


def replaced(text, old, new):
    expect(f"{old!r} is there to be replaced", old in text)
    return text.replace(old, new, 1)


def refused_files(t):
    """At check time, with a sentence, from the files alone."""
    do = "interface gw-hiroshima all down"
    last = "\n[event other]\nat = 3s\nfor = 1s\ndo = loss gw-hiroshima-gw-nara 100%\n"
    cases = [   # what; the drill; the cluster's file; words
        ("no [cluster]", SMALL, "[router x]\n", ["real.conf:1:", "[cluster]"]),
        ("an unknown key", SMALL, replaced(t.text, "netem", "netm"), ["no key netm", "dialect"]),
        ("a strange interface", SMALL, replaced(t.text, "to-gw-nara", "$(reboot)"), ["write it like eth1"]),
        ("an option for a host", SMALL, replaced(t.text, "ssh = root@", "ssh = -oroot@"), ["root@192.0.2.1"]),
        ("a router that is none", SMALL, replaced(t.text, "[router gw-nara]", "[router gw-kobe]"),
         ["no router gw-kobe", "gw-nara"]),
        ("a strange neighbour", SMALL, replaced(t.text, "to gw-nara", "to gw-kobe"), ["gw-kobe", "gw-nara"]),
        ("a missing router", SMALL, re.sub(r"\[router gw-hiroshima\][^[]*", "", t.text),
         ["real.conf:1: there is no [router gw-hiroshima]", "ssh = ..., dialect"]),
        ("a missing way", SMALL, re.sub(r"to gw-nara = .*\n", "", t.text, 1),
         ["[router gw-hiroshima] lacks to gw-nara = INTERFACE"]),
        ("a way without an address", SMALL.replace(do, "route gw-hiroshima to nara via gw-kanazawa"),
         re.sub(r" via \S+", "", t.text), ["lacks to gw-kanazawa = INTERFACE via ADDRESS"]),
        ("a missing site", SMALL, re.sub(r"\[site nara\][^[]*", "", t.text), ["no [site nara]", "ssh = ..."]),
        ("a missing server", SMALL, re.sub(r"\[server nara/hint1\][^[]*", "", t.text),
         ["[server nara/hint1]", "id ="]),
        ("a server without kill", SMALL.replace(do, "server nara/core1 kill"),
         re.sub(r"kill = .*\n", "", t.text), ["[server nara/core1] lacks unit = NAME", "kill = COMMAND"]),
        ("a router's end", SMALL.replace(do, "router gw-nara down"), t.text, ["lacks down = COMMAND"]),
        ("a site's end", SMALL.replace(do, "site nara down"), t.text, ["[site nara] lacks down = COMMAND"]),
        ("a disk", SMALL.replace(do, "disk nara/core1 full"), t.text, ["lacks disk full = COMMAND"]),
        ("a cable", SMALL.replace(do, "cut gw-hiroshima-gw-nara"), t.text, ["broken: cut", "interface ROUTER"]),
        ("no netem", SMALL.replace(do, "delay gw-hiroshima-gw-nara 5ms"), t.text, ["netem = no", "only lose"]),
        ("a faster link", SMALL.replace(do, "rate gw-hiroshima-gw-nara unlimited"),
         t.text.replace("netem = no", "netem = yes"), ["does not get faster"]),
        ("two faults", SMALL.replace(do, do + " and server nara/core1 kill"), t.text,
         ["has 2 faults", "one at a time"]),
        ("two events", SMALL + last, t.text, ["broken and other overlap", "one fault at a time"]),
        ("a long event", SMALL.replace("= 4s", "= 7.4s").replace("= 5s", "= 8s"), t.text,
         ["real.conf:3:", "lasts 7.4s", "deadline"]),
        ("servers' options", SMALL + "[servers core]\nx = 1\n", t.text, ["[servers core] is for the lab"]),
        ("a virtual machine", SMALL + "[vm guest]\nsite = nara\n", t.text, ["bad.drill:", "in the lab only"]),
        ("no deadline", SMALL, replaced(t.text, f"deadline = {DEADLINE}s\n", ""), ["lacks deadline"]),
    ]
    for what, drill, text, words in cases:
        path = t.put("real.conf", text)
        d = drillfile.load(t.put("bad.drill", drill))
        says(what, words, lambda: plan.check(d, conf.load(path)))
    with open(os.path.join(SOURCE, "docs/reference/network-drills.md")) as f:
        example = f.read().partition("    [cluster]\n")[2].partition("\nOnly the keys")[0]
    conf.load(t.put("real.conf", "[cluster]\n" + example))
    step(f"{len(cases)} drills that a real cluster cannot have are refused")


def refused_machines(t):
    """Before anything is touched, also what only the machines know."""
    path = t.put("this.drill", SMALL)
    cases = [
        ("another host", replaced(t.text, f"@{address(t.n, 'gw-hiroshima')}", f"@{address(t.n, 'gw-nara')}0"),
         ["[router gw-hiroshima]", "cannot be reached"]),
        ("another host's key", t.text.replace("ssh/known_hosts", "ssh/client.pub"), ["Host key verification"]),
        ("no such interface", replaced(t.text, "to-gw-nara", "eth7"),
         ["[router gw-hiroshima]: has no interface eth7"]),
        ("its own branch", replaced(t.text, "to gw-nara = to-gw-nara", "to gw-nara = mgmt"),
         ["[router gw-hiroshima]: is told so over mgmt itself"]),
        ("no mount", replaced(t.text, f"mount = {t.cluster.mount('nara')}", "mount = /etc"),
         ["[site nara]: nothing is mounted at /etc"]),
        ("another id", replaced(t.text, "id = 111", "id = 211"),
         ["server 211 should be a core server of hiroshima", "status says: kanazawa core"]),
    ]
    for what, text, words in cases:
        code, said = t.said("check", path, "--real", t.put("real.conf", text))
        expect(f"{what}: {said!r} has {words}", code == 2 and all(word in said for word in words))
    code, said = t.said("check", path, "--real", t.conf)
    expect(f"and it is well otherwise: {said}", code == 0 and "can be carried out on trial" in said)
    for more in ((), ("--yes-break", "demo")):
        process = t.start(SMALL, *more)
        said = process.communicate()[0]
        expect(f"the name is asked for: {said}", process.returncode == 2 and "--yes-break trial" in said)
    t.nothing_left("a refusal")
    step(f"{len(cases)} machines that are not as they should be are found out before")


def dialects(t):
    """What is never tried here, for want of netem and of a VyOS: the words that would be said there."""
    text = t.text.replace("netem = no", "netem = yes").replace("dialect = linux", "dialect = vyos")
    c = conf.load(t.put("real.conf", re.sub(r" session \S+", "", text)))
    d = drillfile.load(t.put("bad.drill", SMALL))

    def steps(words):
        fault = drillfile.faults.parse(words, d.topology)
        return plan.of(words, fault.claims(d.topology), c, d.topology)
    for words, netem in (("delay gw-nara-gw-hiroshima 20ms out", "limit 100000 delay 20000us"),
                         ("jitter gw-nara-gw-hiroshima 2ms out", "limit 100000 delay 2000us 2000us"),
                         ("rate gw-nara-gw-hiroshima 100Mbit out", "limit 417 rate 100000000bit"),
                         ("loss gw-nara-gw-hiroshima 5% out", "loss 5%"),
                         ("corrupt gw-nara-gw-hiroshima 0.1% out", "corrupt 0.1%")):
        found, = steps(words)
        wanted = f"tc qdisc add dev to-gw-hiroshima root handle d15c: netem {netem}"
        expect(f"{words}: {found.do} has {wanted}", found.do[0].startswith(wanted + " "))
        expect("it is the sender's", found.login.name == "[router gw-nara]")
        argv = t.n.command("gw-nara", wanted.replace("to-gw-hiroshima", "lo").split())
        done = subprocess.run(argv, text=True, capture_output=True)
        expect(f"tc knows its words: {done.stderr}", done.returncode == 0 or "Specified qdisc" in done.stderr)
        subprocess.run(t.n.command("gw-nara", "tc qdisc del dev lo root".split()), stderr=subprocess.DEVNULL)
    both = steps("delay gw-nara-gw-hiroshima 20ms")
    names = {s.login.name for s in both}
    expect("both directions are two routers", names == {"[router gw-nara]", "[router gw-hiroshima]"})
    flap, = steps("flap gw-hiroshima gw-nara every 4s")
    expect(f"FRR is told: {flap}", "'router bgp 65001' -c 'neighbor 10.254.0.4 shutdown'" in flap.do[0] and
           "-c 'no neighbor 10.254.0.4 shutdown'" in flap.undo[0])
    expect("VyOS needs sudo", flap.login.sudo)
    for s in (flap, *both):
        for script in (armed.arm(s, "x", "it's", 9), armed.break_it(s, "x"), armed.mend(s.login, "x"),
                       armed.mend_all(s.login), armed.look(s.login, s.tools, s.check)):
            run(["dash", "-n", "-c", script])
    step("netem and VyOS: the words are right")


def scripts(root):
    """What is armed mends: with an undo that fails at first, a fault that hangs, commands that come late."""
    class Here:
        name, state = "here", f"{root}/state-here"
    done, may, late = (os.path.join(root, name) for name in ("broken", "may-mend", "late"))

    def sh(script, well=(0,)):
        return run(["dash", "-s"], well, input="main() {\n" + script + "\n}\nmain\n")
    hangs = armed.Step(Here, do=[f"touch {done}", "sleep 12", f"touch {late}"],
                       undo=[f"[ -e {may} ] && rm -f {done} || bad=1"])
    armed.RETRY_SECONDS = armed.LOCK_SECONDS = 1
    sh(armed.arm(hangs, "first", "it's broken", 2))
    says("a second fault", ["armed already, with: it's broken"], lambda: sh(armed.arm(hangs, "second", "x", 2)))
    breaking = subprocess.Popen(["dash", "-s"], stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    breaking.stdin.write("main() {\n" + armed.break_it(hangs, "first") + "\n}\nmain\n")
    breaking.stdin.close()
    wait_for("it to break", lambda: os.path.exists(done), 10)
    time.sleep(2.5)     # behind the deadline: undo has run, and failed
    expect("what cannot be undone stays armed", os.listdir(f"{Here.state}/first"))
    with open(may, "w"):
        pass
    wait_for("the undo to be tried again, though what breaks hangs", lambda: not os.path.exists(done), 8)
    expect("the rest comes too late", breaking.wait() == 1 and not os.path.exists(late))
    says("breaking what is not armed", ["is not armed any more"], lambda: sh(armed.break_it(hangs, "first")))
    expect("it is gone", sh(armed.mend(Here, "first")).strip() == "gone")
    cut = armed.arm(hangs, "third", "x", 2)
    run(["dash", "-s"], (2,), input="main() {\n" + cut[:len(cut) // 2])
    expect("half a script does nothing", os.listdir(Here.state) == ["lock"])
    step("what is armed mends itself, in spite of all")


def clocks():
    """Bounds of another machine's clock: never wrong, and narrow after one quick answer."""
    c, ahead = Clock(), 1000.0      # our time is so much ahead of theirs
    c.told(5.0, 1004.9, 1005.3)
    c.told(6.0, 1005.99, 1006.02)
    low, high = c.bounds(1006.02)
    expect(f"{low} <= {ahead} <= {high}, within 30 ms", low <= ahead <= high and high - low < 0.0301)
    low, high = c.bounds(1016.02)
    expect("they widen", low <= ahead - 10 * DRIFT and high >= ahead + 10 * DRIFT)
    op = c.ours(oplog.Op(oplog.DONE, 0, 0, 1, 7.0, 7.5, 4096, 1), 1008.0)
    expect(f"{op} holds what was", op.begin <= 1007.0 and op.end >= 1007.5 and op.seq == 1)
    c.told(5000.0, 1019.0, 1019.1)
    low, high = c.bounds(1019.1)
    expect("after a jump only the latest counts", low <= -3980.9 and high >= -3981.0 and high - low < 0.2)
    step("the clocks of other machines")


PARTS = [refused_files, dialects, refused_machines, carries_out, killed, mends, interrupted]


def test(bindir, root):
    clocks()
    scripts(root)
    path = os.path.join(root, "net.conf")
    with open(path, "w") as f:
        f.write(TOPOLOGY)
    with net.Network(topology.load(path), os.path.join(root, "net"), bindir) as n:
        n.wait_converged(60)
        cluster = NetCluster(n, {"access": {"on_fence": "wait"}})
        daemons = []
        try:
            cluster.start(60)
            keys(os.path.join(root, "ssh"), n.places())
            connect(n)
            daemons += [start_sshd(n, where, os.path.join(root, "ssh")) for where in n.places()]
            t = Trial(n, cluster, root)
            step("a cluster with an sshd in every router and site")
            for part in PARTS:
                if part.__name__ in sys.argv[3:] or not sys.argv[3:]:
                    part(t)
        finally:
            for daemon in daemons:
                daemon.kill()
                daemon.wait()
            remove(cluster)
    expect("no server is left", not processes(f"{root}/net/"))


if __name__ == "__main__":
    sys.exit(guard.main(test))
