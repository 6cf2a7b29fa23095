#!/usr/bin/env python3
"""With the answers in NAME.json.xz, commands send and print exactly what NAME.txt.xz has. See README.md.

usage: compare.py BINDIR commands|backups|mail [--write | --only WORDS]
"""

import copy
import difflib
import hashlib
import itertools
import json
import lzma
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
RELEASED = HERE.parents[3] / "lab/released/b19c7470-stopped.tar.xz"
SKIPPED = 77
FORMS = ("", "--json ")
BOOT_MS = 1_240_000     # shortly after the last look in the released state of the mail
CONFIGURATIONS = {
    "distcloud.conf": "",
    "hint.conf": "[server]\nid = 18\nkind = hint\nlisten = 127.1.0.8:7200\ndirectory = /nonexistent/hint\n",
    "access.conf": "[server]\nid = 19\nkind = access\nlisten = 127.1.0.9:7300\ndirectory = /nonexistent/access\n"
                   "mount = /nonexistent/mnt\n",
}


def cases_of(name):
    return json.loads(lzma.decompress((HERE / f"{name}.json.xz").read_bytes()))


def sends_mail(case):
    return case["command"].endswith(("notify run", "notify test"))


def run(case, form=""):
    """Requests begin with '>', and the standard error with '!'. The time zone is not UTC, to tell local times from others."""
    pathlib.Path("transcript").write_text(json.dumps({"wall_ms": case["wall_ms"], "boot_ms": case.get("boot_ms", BOOT_MS),
                                                      "answers": case["answers"]}))
    done = subprocess.run([PROGRAM, "--config", "./distcloud.conf", *shlex.split(form + case["command"])],
                          env={**os.environ, "TRANSCRIPT": "transcript", "TZ": "JST-9"}, stdin=subprocess.DEVNULL,
                          capture_output=True, encoding="utf-8", errors="backslashreplace", timeout=60)
    err = done.stderr.splitlines()
    lines = [f"$ distcloud {form}{ascii(case['command'])[1:-1]}   # {case['state']}",
             *(line for line, _ in itertools.groupby(err) if line.startswith("> ")), *done.stdout.splitlines(),
             *(f"! {line}" for line in err if not line.startswith("> ")), f"exit code {done.returncode}", ""]
    return "\n".join(lines).replace(os.getcwd(), "")


def commands(name):
    return (run(case, form) for case in cases_of(name) if not sends_mail(case) and ONLY in case["command"] for form in FORMS)


# --- backups ---

def damaged(whole, path=()):
    """(what is wrong, a copy with that fault) for each key at any depth."""
    def edited():
        part = other = copy.deepcopy(whole)
        for step in path:
            part = part[step]
        return other, part
    name = "".join(f"{step}." for step in path)
    other, original = edited()
    keys = list(original) if isinstance(original, dict) else range(len(original))
    if isinstance(original, dict):
        original["later"] = {"key": 1}
        yield f"{name}later is unknown", other
    for key in keys:
        other, part = edited()
        del part[key]
        yield f"{name}{key} is missing", other
        for value in {str: [7], int: ["7", -1]}.get(type(original[key]), ["7"]):
            other, part = edited()
            part[key] = value
            yield f"{name}{key} is {value!r}", other
        if isinstance(original[key], (dict, list)):
            yield from damaged(whole, (*path, key))


def sealed(content):
    body = json.dumps(content, indent=1)
    return f'{{"sha256": "{hashlib.sha256(body.encode()).hexdigest()}", "content":\n{body}}}\n'.encode()


def backups():
    def look(state, words=("list target", "list target vm", "verify target"), forms=FORMS):
        for record in pathlib.Path("target").rglob("*.damaged"):    # of the state before
            record.unlink()
        return (run({"state": state, "command": f"backup {one}", "wall_ms": 1_578_000_000_000, "answers": {}}, form)
                for one in words for form in forms)
    subprocess.run(["tar", "xf", RELEASED, "--strip-components=1", "machine/target"], check=True)
    yield from look("whole")
    yield from look("whole", ["list target none", "verify target vm", "verify target none", "list none", "list target/vm"])
    for path in sorted([*pathlib.Path("target").rglob("*.json"), *pathlib.Path("target").rglob("*.qcow2")]):
        good = path.read_bytes()
        path.unlink()
        yield from look(f"{path} is missing")
        path.write_bytes(good[:-9] + b"?" + good[-8:])
        yield from look(f"{path} has a wrong byte")
        if path.suffix == ".json" and "01-01" not in str(path):
            content = json.loads(good)["content"]
            for fault, other in damaged(content):
                path.write_bytes(sealed(other))
                yield from look(f"{path.name}: {fault}", ["list target vm --json", "verify target"], [""])
            for more in ({"format": 2}, {"lacks": ["a disk"]}, {"lacks": [7]}, {"proxmox": {}},
                         {"proxmox": {"bytes": 1, "sha256": "0" * 64}}) if "files" in content else ():
                path.write_bytes(sealed({**content, **more}))
                yield from look(f"{path.name} has {more}")
        path.write_bytes(good)


# --- mail ---

def script(path, code):
    pathlib.Path(path).write_text(f'#!/bin/sh\n{{ echo "$0 $*"; cat; echo; }} >>/run/sent\nexit {code}\n')
    os.chmod(path, 0o755)


def mail():
    """The state after each look is part of the output. Each story begins with the state that 0.4.0 has left."""
    subprocess.run(["tar", "xf", RELEASED, "--no-same-owner", "machine/notify-1.json"], check=True)
    released = pathlib.Path("machine/notify-1.json").read_text()
    sent, volatile, lasting = map(pathlib.Path, ("/run/sent", "/run/distcloud-notify/1-18.json", "notify-1.json"))
    volatile.parent.mkdir(0o700)
    left, test, caught_up, dead_site, no_leader = filter(sends_mail, cases_of("mail"))

    def story(title, cases, state=released, files=(volatile, lasting), failures=0):
        for path in (volatile, lasting):
            path.unlink(missing_ok=True)
        for path in files:
            path.write_text(state)
        for n, case in enumerate(cases):
            script("/usr/local/sbin/sendmail", int(n < failures))
            sent.write_text("")
            text = run({**case, "state": f"{title}, look {n}: {case['state']}", "boot_ms": BOOT_MS + n * 30_000,
                        "wall_ms": left["wall_ms"] + n * 30_000}, FORMS[n % 2])
            yield text + sent.read_text() + "".join(
                f"{path}: {json.dumps(json.loads(path.read_text()), indent=1, sort_keys=True)}\n"
                for path in (volatile, lasting) if path.exists())
    whole = [left, left, test, *[caught_up] * 3, *[dead_site] * 3, *[no_leader] * 4, *[caught_up] * 3, *[dead_site] * 2]
    short = [left, left, *[caught_up] * 3]
    yield from story("goes on", whole)
    yield from story("after a boot", short, files=[lasting])
    yield from story("no state", short, files=[])
    yield from story("no JSON", short, released[:100])
    yield from story("unknown keys", short, re.sub(r'"(boot|code|events)":', r'"later":1,\g<0>', released))
    os.mkdir("notify.d", 0o755)
    script("notify.d/page", 0)
    yield from story("sendmail fails at first", whole, failures=8)
    script("notify.d/page", 3)
    yield from story("a program fails", short)


def enter_own_mounts():
    """The paths of the mail's state and of sendmail are fixed."""
    unshare = ["unshare", "--mount", *(["--map-root-user"] if os.geteuid() else []), "sh", "-c",
               'mount -t tmpfs test /run && mount -t tmpfs test /usr/local/sbin && exec "$@"', "sh"]
    if subprocess.run([*unshare, "true"]).returncode:
        print("skipped: it needs a mount namespace")
        sys.exit(SKIPPED)
    os.execvp("unshare", [*unshare, sys.executable, "-B", *sys.argv, "--unshared"])


# --- comparing ---

def count_differences(name, outputs):
    path = HERE / f"{name}.txt.xz"
    before = re.split(r"(?m)^(?=\$ distcloud )", lzma.decompress(path.read_bytes()).decode())[1:] if path.exists() else []
    now, wrong = list(outputs), 0
    chosen = ([text for text in texts if ONLY in text.partition("   # ")[0]] for texts in (before, now))
    for old, new in itertools.zip_longest(*chosen, fillvalue=""):
        if old != new:
            wrong += 1
            print(f"{name}: {(new or old).splitlines()[0]}",
                  *list(difflib.unified_diff(old.splitlines(), new.splitlines(), lineterm="", n=1))[2:], sep="\n")
    print(f"{name}: {wrong} of {len(now)} outputs differ")
    if wrong and "--write" in sys.argv and not ONLY:
        path.write_bytes(lzma.compress("".join(now).encode()))
        return 0
    return wrong


def main(part):
    if part == "mail" and "--unshared" not in sys.argv:
        enter_own_mounts()
    recorded = sorted(path.name.removesuffix(".json.xz") for path in HERE.glob("*.json.xz"))
    outputs = {"commands": {name: commands(name) for name in recorded}, "backups": {"backups": backups()},
               "mail": {"notify-run": mail()}}[part]
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        for name, server in CONFIGURATIONS.items():
            pathlib.Path(name).write_text((HERE.parent / "cluster.conf").read_text() + server)
        return int(sum(itertools.starmap(count_differences, outputs.items())) > 0 or not outputs)


if __name__ == "__main__":
    PROGRAM = os.path.abspath(f"{sys.argv[1]}/transcript_distcloud")
    ONLY = sys.argv[sys.argv.index("--only") + 1] if "--only" in sys.argv else ""
    sys.exit(main(sys.argv[2]))
