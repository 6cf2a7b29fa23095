#!/usr/bin/env python3
"""Commands and metrics print for each recorded state, NAME.json, exactly what NAME.txt has.

usage: compare.py BINDIR [--write]

--write makes the .txt files anew, after a change that is meant. replay.c says how to record a state;
edited-risks.json is site-down.json with intent logs, files in one site and other certificates put in by hand.
The states without a release in their names stand for today's: each release raises the level and version in them.
"""

import difflib
import json
import os
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
COMMANDS = ["status", "server list", "site list", "upgrade", "cert show", "rebalance status", "scrub status",
            "why /disk", "file show /disk", "durability show", "site ok-to-stop {site}", "server ok-to-stop 11 21",
            *(f"server ok-to-stop {server}" for server in (11, 18, 19, 31, 38)), "machine remove 31"]


def run(bindir, answers, program, *words):
    done = subprocess.run([os.path.join(bindir, program), *words], env={**os.environ, "ANSWERS": str(answers), "TZ": "UTC"},
                          cwd=HERE, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
    out = done.stdout
    if "--json" in words and out.startswith(("{", "[")):
        out = json.dumps(json.loads(out)) + "\n"
    lines = [line for line in (out + done.stderr).splitlines() if not line.startswith("# ")]
    return [*lines, f"exit code {done.returncode}", ""]


def outputs(bindir, answers):
    site = json.loads(answers.read_text())["leader status"]["servers"][0]["site"]
    for command in COMMANDS:
        for form in ([], ["--json"]):
            words = [*form, *command.format(site=site).split()]
            yield "$ distcloud " + " ".join(words)
            yield from run(bindir, answers, "recorded_distcloud", "--config", "cluster.conf", "--timeout", "1s", *words)
    yield from run(bindir, answers, "recorded_metrics")


def main(bindir, write):
    states = sorted(HERE.glob("*.json"))
    wrong = not states
    for answers in states:
        now, expected = list(outputs(bindir, answers)), answers.with_suffix(".txt")
        if write:
            expected.write_text("\n".join(now))
        for line in difflib.unified_diff(expected.read_text().split("\n"), now, expected.name, "now", lineterm="", n=1):
            print(line)
            wrong = True
    return int(wrong)


if __name__ == "__main__":
    sys.exit(main(os.path.abspath(sys.argv[1]), "--write" in sys.argv))
