#!/usr/bin/env python3
"""What `make install` brings: every program runs and has a manual page, the drills are whole, the configurations that the
manual pages show are taken, and the paths that the manual names exist.

usage: install.py BUILDDIR
"""

import collections
import glob
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

SERVERS = ("core", "hint", "access")
UNITS = "lib/systemd/system"
PROGRAM_OF = {"core": "core", "core2": "core", "hint": "hint", "access": "access"}   # by instance of the unit


def run(*args, **kw):
    done = subprocess.run(args, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, **kw)
    return done.returncode, done.stdout


def examples(page):
    """The literal displays of a manual page, as they are printed."""
    with open(page) as f:
        return re.findall(r"^\.Bd -literal.*?\n(.*?)^\.Ed", f.read(), re.M | re.S)


def example_with(page, section):
    return next(text for text in examples(page) if f"[{section}]" in text)


def check_units(prefix):
    """Each service starts the program of its kind, with the name by which it finds its configuration."""
    units = os.path.join(prefix, UNITS)
    for name, kind in PROGRAM_OF.items():
        own = os.path.join(units, f"distcloud@{name}.service")
        with open(own if os.path.exists(own) else os.path.join(units, "distcloud@.service")) as f:
            command = re.search(r"^ExecStart=(.*)$", f.read(), re.M).group(1)
        command = command.replace("%i", name).replace("%%", "%").replace("$$", "$")
        command = re.sub(r"/\S*/distcloud-", f"{prefix}/sbin/distcloud-", command)
        command = command.replace("--name", f"--config {prefix}/machine.conf --name")
        said = run(*shlex.split(command))[1]
        if not said.startswith(f"distcloud-{kind}: {prefix}/machine.conf: says nothing of {name} on this machine"):
            yield f"distcloud@{name}: {said}"
    if shutil.which("systemd-analyze"):
        code, said = run("systemd-analyze", "--man=no", "verify", *(f"distcloud@{name}.service" for name in PROGRAM_OF),
                         env={**os.environ, "SYSTEMD_UNIT_PATH": f"{units}:"})
        if code or said:
            yield f"systemd-analyze verify: {said}"
        code, said = run("systemd-analyze", "--man=no", "verify", "distcloud-snapshot@datastore-vm-101.timer", "distcloud-schedules.timer",
                         "distcloud-notify.timer",
                         "distcloud-backup.timer", "distcloud-drill.timer", "distcloud-fault.socket",
                         env={**os.environ, "SYSTEMD_UNIT_PATH": f"{units}:"})
        if code or [line for line in said.splitlines() if "is not executable" not in line]:     # it is installed elsewhere
            yield f"systemd-analyze verify: {said}"
        yield from check_further_access(units)
        yield from check_tunnel(prefix)
        yield from check_sandbox(prefix)


def check_further_access(units):
    """It stops after its guests and before the core servers, and can be reloaded."""
    said = run("systemd-analyze", "--man=no", "verify", "distcloud@core.service", "distcloud@access2.service",
               env={**os.environ, "SYSTEMD_LOG_LEVEL": "debug", "SYSTEMD_UNIT_PATH": f"{units}:"})[1]
    for words in ("Before: remote-fs.target", "After: distcloud@core.service", "After: datastore2.mount", "ExecReload"):
        if words not in said.partition("-> Unit distcloud@access2.service")[2]:
            yield f"distcloud@access2 lacks {words}"


def check_tunnel(prefix):
    """With the drop-in of connect-sites.md, systemd stops what uses the mount, then each server, and then the tunnel."""
    with open(os.path.join(prefix, "share/doc/distcloud/how-to/connect-sites.md")) as f:
        path, text = re.search(r"`/etc/systemd/system/(\S+\.conf)`.*?```ini\n(.*?)```", f.read(), re.S).groups()
    path = os.path.join(prefix, "etc", path)
    os.makedirs(os.path.dirname(path))
    with open(path, "w") as f:
        f.write(text)
    for name in PROGRAM_OF:
        said = run("systemd-analyze", "--man=no", "verify", f"distcloud@{name}.service", env={
            **os.environ, "SYSTEMD_LOG_LEVEL": "debug", "SYSTEMD_UNIT_PATH": f"{prefix}/etc:{prefix}/{UNITS}:"})[1]
        for order in ["After: wg-quick@wg0.service"] + ["Before: remote-fs.target"] * (name == "access"):
            if order not in said:
                yield f"connect-sites.md: distcloud@{name} lacks {order}"


SITE = "share/doc/distcloud/html/index.html"    # only a package has it, since it needs mkdocs


def check_paths(prefix):
    """What the manual and the templates name of ours below /usr is where a package has it."""
    with open(os.path.join(os.path.dirname(os.path.realpath(__file__)), "../../cli/proxmox/package")) as f:
        for_proxmox = set(re.findall(r'"\$root/usr/([^"]+)"', f.read()))
    pages = [path for pattern in ("doc/distcloud/**/*.md", "man/man8/*", "distcloud/templates/**/*.y*ml")
             for path in glob.glob(f"{prefix}/share/{pattern}", recursive=True)]
    for page in pages + [os.path.join(os.path.dirname(os.path.realpath(__file__)), "../../README.md")]:
        with open(page) as f:
            named = re.findall(r"(?<![\w/.])(?:/usr(?:/local)?|(?=/s?bin/))/([\w/.@-]*distcloud[\w/.@-]*)", f.read())
        for path in sorted({path.rstrip(".") for path in named} - for_proxmox - {SITE}):
            there = os.path.join(prefix, path)
            if not os.access(there, os.X_OK if "bin/" in path else os.F_OK):
                yield f"{os.path.basename(page)} names /usr/{path}, which is not installed"


def check_quorate(prefix):
    """Proxmox VE takes one word as a value in corosync.conf, and corosync gives its heuristics no environment."""
    with open(os.path.join(prefix, "share/doc/distcloud/how-to/cluster-manager.md")) as f:
        command = re.search(r"^ *exec_\w+: (.*)$", f.read(), re.M).group(1)
    if " " in command:
        yield f"cluster-manager.md: Proxmox VE cannot read {command}"
        return
    said = run(command.replace("/usr", prefix, 1), "--help", env={})
    if said != run(f"{prefix}/sbin/distcloud", "quorate", "--help"):
        yield f"{command} is not distcloud quorate: {said}"


def check_sandbox(prefix):
    """Exposure by systemd's measure, in tenths: of a new hint or core server, and of any other."""
    units = os.path.join(prefix, UNITS)
    os.mkdir(f"{units}/distcloud@core.service.d")
    os.symlink(f"{prefix}/share/distcloud/sandbox.conf", f"{units}/distcloud@core.service.d/10-sandbox.conf")
    for name, most in (("core", 29), ("access", 69)):
        code, said = run("systemd-analyze", "security", "--offline=yes", f"--threshold={most}", f"distcloud@{name}.service",
                         env={**os.environ, "SYSTEMD_UNIT_PATH": f"{units}:"})
        if code:
            yield f"systemd-analyze security: {said.splitlines()[-1]}"


def check_pages(prefix):
    """A program is whatever may be executed, in any folder."""
    pages = {os.path.basename(page).rpartition(".")[0]: page for page in glob.glob(f"{prefix}/share/man/man[18]/*")}
    programs = {name for folder, _, names in os.walk(prefix) for name in names
                if os.stat(os.path.join(folder, name)).st_mode & 0o111}
    for name in sorted(programs - pages.keys()):
        yield f"{name} is installed without a manual page"
    for name in sorted(pages.keys() - programs):
        yield f"{pages[name]} is the page of no installed program"
    topics = {os.path.basename(page).rpartition(".")[0] for page in glob.glob(f"{prefix}/share/man/man7/*")}
    for name, page in pages.items():
        with open(page) as f:
            text = f.read()
        if f"\n.Sh NAME\n.Nm {name}\n" not in text or "\n.Sh SYNOPSIS\n" not in text:
            yield f"{page} lacks the name {name}, or a synopsis"
        for other in sorted(set(re.findall(r"\bXr (distcloud\S*) \d", text)) - pages.keys() - topics):
            yield f"{page} refers to the page {other}, which is not installed"


def check_modules(prefix):
    """Each module of the lab is installed, and none has replaced a namesake from another folder."""
    def modules(lab):
        return collections.Counter(os.path.basename(path) for path in glob.glob(f"{lab}/**/*.py", recursive=True))
    source = os.path.join(os.path.dirname(os.path.realpath(__file__)), "../../cli/lab")
    for name in modules(source) - modules(f"{prefix}/share/distcloud/lab"):
        yield f"{name} of cli/lab is not installed, or two topics have a module of this name"


def check(prefix):
    sbin, man = os.path.join(prefix, "sbin"), os.path.join(prefix, "share/man/man8")
    for name in ("distcloud", *(f"distcloud-{kind}" for kind in SERVERS)):
        code, said = run(os.path.join(sbin, name), "--version")
        if code:
            yield f"{name} --version: {code}, {said}"
    code, said = run(os.path.join(sbin, "distcloud"), "drill", "list")
    if code or "hiroshima-cut" not in said:
        yield f"distcloud drill list: {code}, {said}"
    code, said = run(os.path.join(sbin, "distcloud"), "drill", "lsit")
    if not code or "'lsit' is no command" not in said:
        yield f"distcloud drill lsit: {code}, {said}"
    code, said = run(os.path.join(sbin, "distcloud"), "drill", "list", env={"PATH": sbin, "DISTCLOUD_AUDIT_SOCKET": "/nonexistent/log"})
    if code != 2 or "apt install python3" not in said:
        yield f"distcloud drill list without Python: {code}, {said}"
    if not os.path.exists(os.path.join(prefix, "share/doc/distcloud/reference/release-notes.md")):
        yield "docs/ is not installed"
    yield from check_pages(prefix)
    yield from check_modules(prefix)
    yield from check_paths(prefix)
    yield from check_quorate(prefix)
    with open(os.path.join(prefix, "share/doc/distcloud/how-to/set-up-by-hand.md")) as f:
        shared = re.search(r"^```ini\n(\[cluster\].*?)^```", f.read(), re.M | re.S).group(1)
    machine = os.path.join(prefix, "machine.conf")
    with open(machine, "w") as f:
        f.write(shared)
    yield from check_units(prefix)
    with open(machine, "a") as f:      # on addresses that no machine has (RFC 5737)
        f.write(example_with(os.path.join(man, "distcloud.8"), "machine"))
    code, said = run(os.path.join(sbin, "distcloud"), "check", machine)
    if code or not all(re.search(f"^{name} +id .*, {'mounts' if kind == 'access' else 'data in'} /", said, re.M)
                       for name, kind in PROGRAM_OF.items()):
        yield f"the example of distcloud(8): {said}"
    for kind in SERVERS:
        path = os.path.join(prefix, f"{kind}.conf")
        with open(path, "w") as f:
            f.write(shared + re.sub(r"= /", f"= {prefix}/", example_with(os.path.join(man, f"distcloud-{kind}.8"),
                                                                        "server")))
        code, said = run(os.path.join(sbin, "distcloud"), "check", path)
        if code or f"server    {kind} " not in said:
            yield f"the example of distcloud-{kind}(8): {said}"


def main():
    with tempfile.TemporaryDirectory() as prefix:
        code, said = run("cmake", "--install", sys.argv[1], "--prefix", prefix)
        problems = [said] if code else list(check(prefix))
    print("\n".join(problems) or "all that is installed works")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
