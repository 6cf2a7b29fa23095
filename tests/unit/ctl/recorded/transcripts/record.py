#!/usr/bin/env python3
"""Takes a lab cluster through a scenario, and writes what its servers have answered to each command. It needs root.

usage: record.py BINDIR DIRECTORY SCENARIO FILE.json.xz [BINDIR_OF_THE_SERVERS]

DIRECTORY/log.json gets every command with its output, also those that need a mount and cannot be replayed.
"""

import contextlib
import json
import lzma
import os
import pathlib
import shlex
import shutil
import socket
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../../../.."))
from lab.released import kept
import isolate
from cluster import Cluster, Server, wait_for

CLONE_NEWUTS = 0x04000000
ROOT = pathlib.Path("/srv/lab")
A, B, C = (f"{ROOT}/{site}/mnt" for site in ("hiroshima", "kanazawa", "nara"))
OVERVIEW = """status; top; incidents; machine list; disk list; server list; site list; image list; policy show;
    rebalance status; scrub status; durability show; project list; upgrade; cert show; -c access.conf quorate"""


def split(commands):
    return [command.strip() for command in commands.split(";")]


def write(path, size=8192):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o644), "wb") as f:
        f.write(b"x" * size)
        f.flush()
        os.fsync(f.fileno())


def on_own_host(server, argv, **kw):
    return subprocess.Popen(["unshare", "--uts", "sh", "-c", f'hostname {server.site}1 && exec "$@"', "sh", *argv],
                            start_new_session=True, **kw)


class Recorder:
    def __init__(self, bindir, servers):
        self.bindir, self.servers, self.cluster = bindir, servers, None
        self.state, self.cases, self.log, self.programs, self.status = "", [], [], [], {}

    def start(self, archive=None, cores=1, **shape):
        self.cluster = Cluster(self.servers, ROOT, cores=cores, **shape,
                               options={"core": {"capacity": "1GiB", "journal": "8MiB"}})
        if archive:
            kept.unpack(self.cluster, kept.archive(archive))
        self.cluster.start()
        self.cluster.wait_healthy()
        (ROOT / "machine").mkdir(exist_ok=True)
        for name in ("distcloud.conf", "hiroshima/hint.conf", "hiroshima/access.conf"):
            with contextlib.suppress(FileExistsError):
                (ROOT / "machine" / os.path.basename(name)).symlink_to(ROOT / name)

    def server(self, number):
        return next(s for s in self.cluster.servers if s.id == number)

    def run(self, command):
        lines = pathlib.Path("/run/exchanges")
        lines.write_text("")
        began = time.time()
        done = subprocess.run([f"{self.bindir}/transcript_distcloud", "--config", f"{ROOT}/machine/distcloud.conf",
                               *shlex.split(command)], env={**os.environ, "RECORD": str(lines), "TZ": "UTC"},
                              cwd=ROOT / "machine", stdin=subprocess.DEVNULL, capture_output=True,
                              errors="backslashreplace", timeout=60)
        return {"state": self.state, "command": command, "code": done.returncode, "out": done.stdout, "err": done.stderr,
                "seconds": time.time() - began, "exchanges": [json.loads(line) for line in lines.read_bytes().splitlines()]}

    def until(self, command, words):
        wait_for(f"{command} to say '{words}'", lambda: words in self.run(command)["out"], 40, 0.3)

    def live(self, commands):
        """For commands that cannot be replayed."""
        self.log += map(self.run, split(commands))

    def change(self, commands, forms=("--json ",)):
        """Each is carried out once. Its text may need a status that its JSON does not, so the last one is added."""
        for command in split(commands):
            answers = {}
            for form in forms:
                self.live(form + command)
                own = {}
                for exchange in self.log[-1]["exchanges"]:
                    own.setdefault(exchange["key"], []).append({k: exchange[k] for k in ("rc", "reply") if k in exchange})
                answers = {**own, **answers}
            if "leader status" in answers:
                self.status = {"leader status": answers["leader status"][-1:]}
            self.cases.append({"state": self.state, "command": command, "wall_ms": int(time.time() * 1000),
                               "answers": {**self.status, **answers}})

    def show(self, commands):
        self.change(commands, ("--json ", ""))

    def background(self, command):
        self.programs.append(subprocess.Popen([f"{self.bindir}/distcloud", *command.split()], stdout=subprocess.DEVNULL))
        return self.programs[-1]

    def program(self, ready, then=""):
        """Files are open only in other processes: a child of this one would wait for the mount to close them."""
        text = f"import fcntl, os, sys\n{ready}\nprint(flush=True)\n{then}\nsys.stdin.read()"
        self.programs.append(subprocess.Popen([sys.executable, "-S", "-c", text], stdin=subprocess.PIPE,
                                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.programs[-1].stdout.readline()
        return self.programs[-1]

    def keep_open(self, path, also="", then=""):
        return self.program(f"f = os.open({path!r}, os.O_RDWR); os.write(f, b'y' * 4096); os.fsync(f); {also}", then)

    def end(self):
        for program in self.programs:
            program.kill()
        self.cluster.kill_all()


# --- scenarios ---

def projects_and_policy(r):
    r.state = "projects"
    r.change("""project create geo --quota 1GiB --files 1000 --iops 500 --rate 10MiB --sites hiroshima,nara --nfs 127.9.0.0/16;
        project create bio; project create geo; project create a/b; project create x --sites nowhere; project set none --files 5;
        project set bio --quota 100MiB; project set geo --iops none; project create empty; project remove empty""")
    write(f"{A}/geo/map.raw", 1 << 20)
    write(f"{A}/bio/data")
    r.show("project list; project show geo; project show bio; project show none; why /geo/map.raw; file show /geo")
    r.change("project remove none; project remove bio; project remove --delete-files bio")
    r.state = "policy"
    r.change("""policy set --compression on; policy set --compression off; policy set --scrub-every never;
        policy set --rebuild-after never; rebuild pause; policy set --scrub-every 60d --rebuild-after 2d --trash 7d --yes;
        policy set --alone go-on --yes; policy set --prefer nowhere; policy set --scrub-every 1s; rebuild pause 2h; policy show;
        status; rebuild resume; rebuild resume; scrub; scrub status; scrub stop; rebalance stop; rebalance status;
        rebalance start; notify set --after 5min a@example.org b@example.org; notify set --after 1min; notify set nobody;
        notify show; notify unset; notify unset; upgrade --finish; catalog finish""")


def trash(r):
    r.state = "trash"
    for name in ("twice", "twice", "taken", "open", "new\nline", "caf\udce9"):
        write(f"{A}/old/{name}", 1 << 20)
        if name == "open":
            r.keep_open(f"{A}/old/open")
        os.unlink(f"{A}/old/{name}")
    for name in ("guest/disk", "guest/sub/disk", "other/disk", "other/second"):
        write(f"{A}/old/{name}", 1 << 20)
    r.live(f"snapshot create {A}/old/guest/disk before")
    shutil.rmtree(f"{A}/old/guest")
    shutil.rmtree(f"{A}/old/other")
    write(f"{A}/old/taken")
    r.until("trash list", "other")
    r.show("trash list; trash list /old/guest; trash list /none; status; why /old/twice; image list")
    first = min(e["id"] for e in json.loads(r.run("--json trash list /old/twice")["out"])["entries"])
    r.change(f"""trash restore /none; trash restore /old/taken; trash restore --id 5 /old/twice; trash restore /old/twice;
        trash restore --id {first} /old/twice; trash purge --yes --id {first} /old/twice; trash restore /old/guest;
        trash restore /old/other/disk; trash restore /old/caf\udce9; trash purge /old/taken; trash purge --yes /none;
        trash purge --yes /old/other; policy set --trash off; policy set --trash 1h; trash restore /old; trash list""")
    os.unlink(f"{A}/old/open")
    r.change("trash purge --yes; trash list")


def files_in_use(r):
    r.state = "in use"
    for name in ("vm/web/disk.raw", "vm/mail/disk.raw", "locked", "range", "local/a/disk.raw", "local/b/disk.raw"):
        write(f"{A}/{name}", 1 << 20)
    os.symlink("locked", f"{A}/link")
    r.live(f"""snapshot create {A}/vm/web/disk.raw one; clone {A}/vm/web/disk.raw {A}/vm/web/clone.raw;
        snapshot schedule --each --every day --keep 2 {A}/vm; snapshot run {A}/vm;
        backup schedule --each --keep 2 --to /var/backups {A}/vm; backup run""")
    r.change("""durability set /local/a local; durability set --yes --lag 5s --takeover manual /local/a local;
        durability set --yes --takeover 10min /local/b/disk.raw local; durability set --yes --lag 9s /local/a local;
        durability set --yes /none local; durability set --yes /local local; durability set /vm default""")
    r.keep_open(f"{A}/local/a/disk.raw")
    r.keep_open(f"{B}/vm/mail/disk.raw", "[fcntl.lockf(f, fcntl.LOCK_SH, 1, at) for at in (100, 101, 201, 203)]")
    r.keep_open(f"{A}/range", "fcntl.lockf(f, fcntl.LOCK_EX, 100, 1000)")
    r.keep_open(f"{A}/locked", "fcntl.flock(f, fcntl.LOCK_EX)")
    r.program(f"f = open('{B}/locked')", "fcntl.flock(f, fcntl.LOCK_EX)")
    r.until("why /locked", "release its lock")
    for path in ("/", "/none", "/link", "/locked", "/range", "/vm/mail/disk.raw", "/vm/web/clone.raw",
                 "/vm/web/.snapshots/one/disk.raw", "/local/a/disk.raw"):
        r.show(f"why {path}; file show {path}")
    r.show(OVERVIEW + """; image list --sort space /vm; image list --site kanazawa; image list --machine hiroshima1;
        image list /none; image list --site nowhere; durability show /local/a; durability show /vm; durability show /none;
        server show 11; server show 18; server show 19; server show 99; machine ok-to-stop nara1; machine ok-to-stop none;
        machine ok-to-stop --idle kanazawa1; site ok-to-stop hiroshima; site ok-to-stop nara kanazawa;
        server ok-to-stop --idle 19; file recover /range; file recover /; file recover /none""")
    r.change("""file recover --accept-loss /range; durability takeover --yes /local/a; durability takeover --yes /vm;
        durability set /local/b/disk.raw default; durability set /local/a default""")


def daily(r):
    r.start()
    r.state = "new"
    r.show(OVERVIEW + "; trash list; notify show; drill reports")
    projects_and_policy(r)
    trash(r)
    files_in_use(r)


def faults(r):
    r.start()
    for name in ("disk.raw", "local/disk.raw", "lost"):
        write(f"{C}/{name}", 1 << 20)
    write(f"{A}/waits")
    r.live("durability set --yes --takeover manual /local local")
    r.keep_open(f"{C}/disk.raw", "fcntl.lockf(f, fcntl.LOCK_EX, 100, 1000)")
    r.keep_open(f"{C}/lost")
    r.keep_open(f"{C}/local/disk.raw", "import time", "while True: os.pwrite(f, b'z', 0); os.fsync(f); time.sleep(0.05)")
    r.until("--json durability show /local", '"logs": 1')
    r.state = "dead site"
    r.server(39).kill()     # A writer that outlives its core server may leave nothing to take over.
    for server in r.cluster.of(site="nara"):
        server.kill()
    r.until("why /disk.raw", "has no session")
    r.until("incidents", "nara")
    r.change(OVERVIEW + """; why /disk.raw; why /local/disk.raw; file show /disk.raw; file recover /disk.raw;
        durability show /local; --timeout 1s server show 31; machine ok-to-stop hiroshima1; server forget 31; server drain 31;
        site remove nara; incidents --since 1h; incidents --since 2099-01-01; durability takeover /local;
        durability takeover --yes /local; durability show /local""")
    r.state = "one replica"
    writer = r.keep_open(f"{A}/waits", then="input(); os.write(f, b'z'); os.fsync(f)")
    r.server(21).kill()
    writer.stdin.write(b"\n")
    writer.stdin.flush()
    r.until("why /waits", "has waited")
    r.until("why /waits", "fewer than two")
    r.change("why /waits; why /; file show /waits; status; top; file recover /lost")
    r.state = "two new disks"
    for core in map(r.server, (21, 31)):
        shutil.rmtree(core.directory)
        core.format()
        core.start()
    r.server(38).start()
    r.until("status", "two of its three disks")
    r.change("""status; why /lost; file show /lost; file recover /lost; file recover --accept-loss /lost; file show /lost;
        disk list; server forget 39; incidents""")
    r.state = "no leader"
    r.server(28).kill()
    r.server(38).kill()
    r.until("--timeout 300ms --json top", '"led": false')
    for command in ("status", "top", "incidents", "why /waits", "trash list", "-c access.conf quorate", "machine list", "policy show"):
        r.change(f"--timeout 500ms {command}")


def drills(r):
    """This plays systemd for the machine of core server 31."""
    r.start()
    r.state = "drills"
    core, common = r.server(31), (ROOT / "distcloud.conf").read_text()
    runner, nara = ROOT / "runner.conf", ROOT / "nara.conf"
    runner.write_text(f"{common}[machine]\naddress = 127.1.0.9\naccess = 19 {A}\n"
                      f"[server access]\ndirectory = {r.server(19).directory}\n")
    nara.write_text(f"{common}[machine]\naddress = 127.3.0.1\ncore = 31 {core.directory}\n"
                    "[server core]\ncapacity = 1GiB\njournal = 8MiB\n")
    core.stop()
    core.process = core.popen([core.program(), "--config", nara, "--name", "core"], stderr=subprocess.DEVNULL)
    os.makedirs("/run/distcloud", exist_ok=True)
    pathlib.Path("/run/distcloud/core.pid").write_text(str(core.process.pid))
    r.until("--json server show 31", '"valid": true')
    r.cluster.wait_healthy()
    r.live(f"-c {runner} drill schedule; --json drill now --yes --scheduled")
    r.show("status")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as fault:
        fault.bind("/run/distcloud-fault.socket")
        r.live(f"""-c {runner} --json drill schedule --site nara --fault kill --length 20s;
            -c {runner} drill schedule --server 31 --at 04:00""")
        for length, meanwhile in (("5s", "top"), ("2min", "status; --timeout 1s drill hold; drill stop")):
            drill = r.background(f"-c {runner} drill now --yes --server 31 --length {length} --stall 1min")
            r.until("--json status", '"preparing"')
            r.background(f"-c {nara} drill target")
            r.until("--json status", '"phase": "fault"' if length == "5s" else '"drill": true')
            r.change(meanwhile)
            drill.wait(100)
            r.cluster.wait_healthy()
            r.show("status; drill reports")
    r.change("drill stop; drill hold; incidents")
    r.live("--json drill unschedule; drill unschedule")


def servers(r):
    r.start(cores=2)
    r.state = "servers"
    r.change("""server drain 99; server drain 18; server drain 12; server drain 12; server drain 11; server list; disk list;
        server undrain 12; server undrain 12; server forget 11; server forget 19; server forget 99; site add nara;
        site add nowhere; site remove nowhere; site remove nara; site remove --accept-less-safety nara; site list; status;
        site restore nara; site restore nara; site formatted; vote add 18; vote add 11; vote add --no-vote 38; vote move 38 99;
        server list; vote add 38; vote remove 18 28 38; machine remove nara1; machine remove none""")
    r.state = "TLS"
    r.cluster.wait_healthy()
    r.live("cert demand; --json cert offer")
    r.show("cert show; status")
    r.live("--json cert demand; cert demand; --json cert renew 11; cert renew admin")
    r.show("cert show; status; server show 11")
    r.server(32).kill()
    r.live("cert revoke 99; --json cert revoke 32")
    r.change("cert show")
    r.state = "dead machine"
    for server in r.cluster.of(site="nara"):
        server.kill()
    wait_for("the leader to miss them",
             lambda: all(s["state"] != "up" for s in json.loads(r.run("--json server list")["out"]) if s["site"] == "nara"))
    r.change("""machine remove --yes nara1; machine remove --accept-less-safety nara1;
        machine remove --yes --accept-less-safety nara1; vote remove 38; machine list; cert show""")


def two_sites(r):
    r.start(sites=2, cores=2, hints=(1, 1, 1))
    r.state = "two sites"
    write(f"{A}/disk.raw", 1 << 20)
    r.change("""status; policy show; policy set --alone wait; policy set --alone go-on; policy set --prefer nara;
        policy set --alone go-on --prefer hiroshima --yes; site list; file show /disk.raw; site ok-to-stop kanazawa""")
    r.change("server drain 12; server list; server undrain 12")
    r.cluster.wait_healthy()
    r.state = "alone"
    for server in r.cluster.of(site="kanazawa"):
        server.kill()
    r.keep_open(f"{A}/disk.raw")
    r.until("status", "kanazawa is down")
    r.change("status; policy show; why /disk.raw; file show /disk.raw; site list; image list; -c access.conf quorate")


def upgrade(r):
    r.start("b82d76bf-stopped")
    r.state = "level of 0.2.0"
    r.change(OVERVIEW + """; trash list; trash purge --yes; notify show; notify set a@example.org; drill reports; rebuild pause;
        policy set --trash 1d; durability set --yes /geo local; project show geo; scrub; upgrade --finish; upgrade""")


def mail(r):
    """compare.py passes these answers to `notify run`, one after the other."""
    r.start("b19c7470-stopped")
    shutil.copytree(ROOT / "machine/target", "/var/backups", dirs_exist_ok=True)
    r.state = "as 0.4.0 left it"
    r.until("status", "nightly backup")
    r.change("notify run; notify test; notify show; trash list; image list; status")
    r.state = "caught up"
    r.live(f"--json snapshot run {B}/upkeep/scheduled; --json backup run")
    wait_for("the warning to end", lambda: "nightly backup" not in r.run("status")["out"], 40, 0.3)
    r.live("drill now --yes --scheduled")
    r.change("notify run")
    r.state = "dead site"
    for server in r.cluster.of(site="nara"):
        server.kill()
    r.until("status", "nara is down")
    r.change("notify run; notify show")
    r.state = "no leader"
    r.server(28).kill()
    r.until("--timeout 300ms --json top", '"led": false')
    r.change("--timeout 1s notify run")


SCENARIOS = {f.__name__.replace("_", "-"): f for f in (daily, faults, drills, servers, two_sites, upgrade, mail)}


def enter_own_machine(directory):
    """No answer is to have a name or a path of the real one, and no command is to change it."""
    isolate.isolate()
    isolate.libc_call("unshare", CLONE_NEWUTS)
    socket.sethostname("kept")
    os.umask(0o022)
    os.makedirs(directory)
    subprocess.run(["mount", "--bind", directory, ROOT.parent], check=True)
    for path in ("/run", "/usr/local/sbin", "/var/backups"):
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "lab", path], check=True)
    pathlib.Path("/usr/local/sbin/sendmail").write_text("#!/bin/sh\ncat >/dev/null\n")
    os.chmod("/usr/local/sbin/sendmail", 0o755)
    Server.popen = on_own_host


def main(bindir, directory, scenario, file, of_servers=None):
    r = Recorder(os.path.abspath(bindir), of_servers or bindir)
    enter_own_machine(directory)
    try:
        SCENARIOS[scenario](r)
    finally:
        (ROOT.parent / "log.json").write_text(json.dumps(r.log))
        r.end()
    pathlib.Path(file).write_bytes(lzma.compress(json.dumps(r.cases).encode()))
    shutil.rmtree(ROOT)


if __name__ == "__main__":
    main(*sys.argv[1:])
