#!/usr/bin/env python3
"""`make test` has a simulator test and a test with real servers for every promise of the servers, and one with real servers for
each other promise and each main feature. The test of a release has a part of the soak for every promise.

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


def lacking_in_release(root, promises):
    sys.path.insert(0, os.path.join(root, "tests"))
    sys.dont_write_bytecode = True
    from lab import registry, release
    parts = {test.name for test in registry.TESTS if test.tier == "soak"}
    return ([f"tests/lab/release.py has no part for {promise}" for promise in promises if not release.SHOWN_BY.get(promise)] +
            [f"tests/lab/release.py names {part}, which the soak lacks" for part in release.PARTS if part not in parts])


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
    sys.exit("\n".join(missing + lacking_in_release(root, promises)) or None)


main()
