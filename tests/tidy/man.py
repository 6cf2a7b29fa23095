#!/usr/bin/env python3
"""Every program has --help, --version and a manual page that knows the same options, commands and keys.

usage: man.py ROOT BINDIR
"""

import os
import re
import subprocess
import sys

PAGES = {
    "distcloud": "cli/distcloud.8",
    "distcloud-core": "core-server/distcloud-core.8",
    "distcloud-hint": "hint-server/distcloud-hint.8",
    "distcloud-access": "access-server/distcloud-access.8",
}


def run(*args):
    return subprocess.run(args, capture_output=True, text=True, timeout=20)


def check(root, bindir, program, page):
    exe = os.path.join(bindir, program)
    shown = run(exe, "--help")
    if shown.returncode != 0 or not shown.stdout.startswith("usage:"):
        yield f"{program} --help: ends with {shown.returncode}, prints {shown.stdout[:40]!r}"
    version = run(exe, "--version")
    if version.returncode != 0 or not re.search(r"\d+\.\d+", version.stdout):
        yield f"{program} --version: {version.stdout!r}"
    wrong = run(exe, "--no-such-option")
    if wrong.returncode == 0 or not wrong.stderr:
        yield f"{program} --no-such-option: ends with {wrong.returncode} and says {wrong.stderr!r}"
    manual = run("mandoc", "-T", "ascii", os.path.join(root, page))
    text = re.sub(r".\x08", "", manual.stdout)
    if manual.returncode != 0:
        yield f"{page}: {manual.stdout}{manual.stderr}"
    for option in sorted(set(re.findall(r"--[a-z][a-z-]+", shown.stdout))):
        if option not in text:
            yield f"{page}: does not tell of {option}"
    for command in re.findall(r"^  ([a-z]+(?: [a-z]+)?) ", shown.stdout, re.M):
        if command not in text:
            yield f"{page}: does not tell of the command {command}"


def key_rows(root):
    """(section, name, kind, what its entry must say) for each row of the table of configuration keys."""
    with open(os.path.join(root, "common/config/keys.h")) as f:
        table = f.read().split("#define CONFIG_KEYS(")[1].split("\n\n")[0]
    table = re.sub(r"/\*.*?\*/", "", table, flags=re.S)
    for macro, row in re.findall(r"\b(VALUE|OWN)\((.*?)\)\s*(?=\\|\Z)", table, re.S):
        first, second, kind = [word.strip(" \t\n\\") for word in row.split(",")[:3]]
        facts = ["".join(amount) for amount in re.findall(r"(\d+) \* CONFIG_(\w+)", row)]
        facts += ["never"] * (".never" in row)
        yield ("server", first, kind, facts) if macro == "VALUE" else (first.lower(), second, kind, facts)


def entries(root, page):
    """The text of each ".It Li NAME" of a page, by that name."""
    with open(os.path.join(root, page)) as f:
        return dict(re.findall(r"^\.It Li (\S+)(.*?)(?=^\.It |^\.El)", f.read(), re.M | re.S))


def check_keys(root):
    rows = list(key_rows(root))
    for kind in "core", "hint", "access":
        page = PAGES[f"distcloud-{kind}"]
        described = entries(root, page)
        described.setdefault("kind", "")  # it heads the list
        own = {name: facts for section, name, of, facts in rows
               if section == "server" and of in ("ANY", kind.upper())}
        for name in sorted(described.keys() - own.keys()):
            if re.fullmatch(r"[a-z_]+", name):
                yield f"{page}: tells of the key {name}, which this server does not have"
        for name, facts in own.items():
            if name not in described:
                yield f"{page}: does not tell of the key {name}"
                continue
            text = re.sub(r"(?<=\d) ", "", described[name])
            for fact in facts:
                if not re.search(rf"\b{fact}\b", text):
                    yield f"{page}: the key {name} has a default or limit that is not told: {fact}"
    sections = {name.strip("[]"): text for name, text in entries(root, PAGES["distcloud"]).items()}
    for section, name, _, _ in rows:
        if section != "server" and not re.search(rf"^\.Li {name}\b", sections.get(section, ""), re.M):
            yield f"{PAGES['distcloud']}: does not tell of the key {name} of [{section}]"


def check_wait_reasons(root):
    page = PAGES["distcloud-access"]
    with open(os.path.join(root, "access-server/volume/wait.c")) as f:
        keys = set(re.findall(r'\[WAIT_\w+\] = \{\s*"(\w+)"', f.read()))
    with open(os.path.join(root, page)) as f:
        section = f.read().split(".Sh DIAGNOSTICS")[1].split("\n.Sh ")[0]
    listed = {key for line in re.findall(r"^\.It Cm (.*)", section, re.M) for key in line.split(" , ")}
    for key in sorted(keys ^ listed):
        yield f"{page} and wait.c: only one of them has the reason {key}"


def check_json_page(root, bindir):
    with open(os.path.join(root, "cli/distcloud-json.7")) as f:
        if f.read() != run(os.path.join(bindir, "json_manual")).stdout:
            yield "cli/distcloud-json.7 differs from the field lists: run make json-manual"


def main():
    root, bindir = sys.argv[1], sys.argv[2]
    problems = [p for program, page in PAGES.items() for p in check(root, bindir, program, page)]
    problems += check_keys(root)
    problems += check_json_page(root, bindir)
    problems += check_wait_reasons(root)
    print("\n".join(problems) or "all programs and their pages agree")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
