#!/usr/bin/env python3
"""Runs the tests of one or more builds in one ctest, within a budget of disk space, and ends with a count.

Each test declares the disk that it takes (tests/suite.cmake). As many run at once as the budget and the free space allow."""

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from xml.etree import ElementTree

import leftovers

SLOT_BYTES = 100_000_000    # as in tests/suite.cmake
MARGIN_BYTES = 300_000_000  # for logs, temporary files and the rest of the machine
CAUSE_LINES = 7             # from each end of what a test says about its failure
CAUSE_WIDTH = 300


def arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("suite", help="the directory for ctest's files and costs.txt")
    parser.add_argument("builds", nargs="+")
    parser.add_argument("--label", help="only tests with this label")
    parser.add_argument("--without", help="no tests with a label that matches")
    parser.add_argument("--name", help="only tests whose name matches")
    parser.add_argument("--at-once", type=int, default=3 * len(os.sched_getaffinity(0)), help="most of them wait")
    parser.add_argument("--background", type=int, default=0, help="so many more may run, if they have the lowest priority")
    parser.add_argument("--gigabytes", type=float, required=True, help="the disk that running tests may take together")
    parser.add_argument("--no-skips", action="store_true", help="a skipped test fails the run")
    return parser.parse_args()


def slots_of(test):
    return sum(need["slots"] for p in test.get("properties", ()) if p["name"] == "RESOURCE_GROUPS"
               for group in p["value"] for need in group["requirements"] if need[".type"] == "disk")


def share_disk(args, ctest):
    """ctest's arguments that keep the tests within the budget."""
    tests = json.loads(subprocess.run([*ctest, "--show-only=json-v1"], stdout=subprocess.PIPE, check=True).stdout)["tests"]
    if not tests:
        sys.exit(f"{', '.join(args.builds)} has no such test")
    largest = max(tests, key=slots_of)
    free = shutil.disk_usage(args.suite).free
    room, budget = (free - MARGIN_BYTES) // SLOT_BYTES, round(args.gigabytes * 1e9 / SLOT_BYTES)
    if room < slots_of(largest):
        sys.exit(f"The disk of {args.suite} has {free / 1e9:.1f} GB free, and {largest['name']} needs "
                 f"{(slots_of(largest) * SLOT_BYTES + MARGIN_BYTES) / 1e9:.1f} GB. Make room, or use a larger disk.")
    slots = max(1, slots_of(largest), min(room, budget))
    print(f"{len(tests)} tests, up to {args.at_once} at once in {slots * SLOT_BYTES / 1e9:.1f} GB of disk." +
          (" That is all that is free, so fewer run at once than could." if room < budget else ""), flush=True)
    path = os.path.join(args.suite, "disk.json")
    with open(path, "w") as f:
        resources = {"disk": [{"id": "0", "slots": slots}], "foreground": [{"id": "0", "slots": args.at_once}]}
        json.dump({"version": {"major": 1, "minor": 0}, "local": [resources]}, f)
    return ["-j", str(args.at_once + args.background), "--resource-spec-file", path]


def run(argv, suite):
    """ctest's exit status, or None if the run was interrupted; and by how much the disk was fuller at most."""
    before = least = shutil.disk_usage(suite).free
    interrupted = []
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: interrupted.append(True))
    costs = os.path.join(suite, "costs.txt")
    with open(costs, "w") as f:
        print(f"{'test':36} {'seconds':>7} {'cpu':>7} {'MB':>7}", file=f)
    ctest = subprocess.Popen(argv, env={**os.environ, "TEST_COSTS": costs})
    while ctest.poll() is None and not interrupted:
        least = min(least, shutil.disk_usage(suite).free)
        time.sleep(0.2)
    return (None if interrupted else ctest.returncode), before - least


def cause(output):
    """What a lab test says between "FAILED:" and its logs, or else the last lines."""
    told = re.search(r"^FAILED: .*?(?=^--- |\Z)", output, re.M | re.S)
    lines = [line[:CAUSE_WIDTH] for line in (told[0] if told else output).splitlines() if line.strip()]
    if len(lines) <= 2 * CAUSE_LINES:
        return lines
    return [*lines[:CAUSE_LINES], "...", *lines[-CAUSE_LINES:]] if told else lines[-2 * CAUSE_LINES:]


def outcomes(report):
    """The names of the tests that passed, {name: cause} of those that failed, and {reason: names} of the skipped ones."""
    passed, failed, skipped = [], {}, {}
    for case in ElementTree.parse(report).iter("testcase"):
        skip = case.find("skipped")
        if case.get("status") == "run":
            passed.append(case.get("name"))
        elif skip is not None and skip.get("message", "").startswith("SKIP_RETURN_CODE"):
            said = (case.findtext("system-out") or "").strip().splitlines()
            skipped.setdefault(said[-1] if said else "no reason given", []).append(case.get("name"))
        else:       # also one whose program is missing
            failed[case.get("name")] = cause(case.findtext("system-out") or "")
    return passed, failed, skipped


def count(report, no_skips):
    """Whether all is well."""
    passed, failed, skipped = outcomes(report)
    for reason, names in skipped.items():
        print(f"Skipped, {reason}\n    {' '.join(sorted(names))}")
    for name, lines in sorted(failed.items()):
        print(f"Why {name} failed:", *lines or ["it said nothing"], sep="\n    ")
    if failed:
        print(f"Failed: {' '.join(sorted(failed))}")
    skips = sum(map(len, skipped.values()))
    if skips and no_skips:
        print("In CI a skipped test is a failure.")
    print(f"{len(passed)} passed, {len(failed)} failed, {skips} skipped")
    return not failed and not (skips and no_skips)


def main():
    args = arguments()
    args.suite = os.path.abspath(args.suite)
    os.makedirs(args.suite, exist_ok=True)
    with open(os.path.join(args.suite, "CTestTestfile.cmake"), "w") as f:
        f.writelines(f"subdirs([==[{os.path.abspath(build)}]==])\n" for build in args.builds)
    report = os.path.join(args.suite, "junit.xml")
    if os.path.exists(report):
        os.unlink(report)
    ctest = ["ctest", "--test-dir", args.suite]
    for option, value in (("-L", args.label), ("-LE", args.without), ("-R", args.name)):
        ctest += [option, value] if value else []
    ctest += share_disk(args, ctest)

    leftovers.adopt_orphans()
    began = time.monotonic()
    code, peak = run([*ctest, "--output-on-failure", "--no-label-summary", "--output-junit", report,
                      "--test-output-truncation", "head"], args.suite)
    stuck = leftovers.end_processes()
    for build in args.builds:
        leftovers.remove_clusters(os.path.join(build, "lab"))
    if stuck:
        sys.exit(f"Processes that SIGKILL does not end: {stuck}")
    if code is None:
        print("\nInterrupted. The tests' processes, mounts and clusters are gone.", file=sys.stderr)
        return 130
    if not os.path.exists(report):
        sys.exit(f"ctest ended with {code} and left no report")
    print(f"\nThe tests took {time.monotonic() - began:.0f} s, and {peak / 1e9:.1f} GB of disk at their peak.")
    return 0 if count(report, args.no_skips) and code == 0 else 1


if __name__ == "__main__":
    sys.exit(main())
