#!/usr/bin/env python3
"""`make test` has a simulator test and a test with real servers for every promise of the servers, and one with real servers for
each other promise and each main feature.

usage: quick.py ROOT BUILDDIR
"""

import json
import os
import re
import subprocess
import sys
import tempfile

FEATURES = ("fuse", "nfs", "nbd", "migration", "upgrade", "drill")
OF_COMMANDS = ("P15", "P16", "P17", "P18")     # the simulator has no commands; tests/lab/safety_net draws their stories
DECLARED = {"sim": "QUICK of tests/sim/CMakeLists.txt", "lab": "a quick() of tests/lab/registry.py"}


def quick_labels(build):
    """The labels of each test of `make test`. ctest writes its log where it starts, so it starts elsewhere."""
    with tempfile.TemporaryDirectory() as start:
        with open(os.path.join(start, "CTestTestfile.cmake"), "w") as f:
            f.write(f"subdirs([==[{os.path.abspath(build)}]==])\n")
        said = subprocess.run(["ctest", "--test-dir", start, "-L", "quick", "--show-only=json-v1"], stdout=subprocess.PIPE, check=True)
    return [set(p["value"]) for test in json.loads(said.stdout)["tests"] for p in test["properties"] if p["name"] == "LABELS"]


def main():
    root, build = sys.argv[1:]
    with open(os.path.join(root, "docs/reference/promises.md")) as f:
        promises = re.findall(r"^## (P\d+)\. ", f.read(), re.M)
    if not promises:
        sys.exit("docs/reference/promises.md has no promises")
    tests = quick_labels(build)
    wanted = [("sim", p) for p in promises if p not in OF_COMMANDS] + [("lab", p) for p in (*promises, *FEATURES)]
    missing = [f"make test has no {kind} test for {what}: name it in {DECLARED[kind]}"
               for kind, what in wanted if not any({kind, what} <= labels for labels in tests)]
    sys.exit("\n".join(missing) or None)


main()
