#!/usr/bin/env python3
"""Drills as a person runs them: `distcloud drill run` with bad ones, interrupted, killed and failing ones; or with
the shipped ones that are named.

usage: drill_run.py BINDIR DIRECTORY [DRILL...]
ROUNDS (default 1) of each."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
import guest_image
from cluster import Failure, mounts, wait_for
from drill import drillfile, guard, netns, run_id, vm
from drill.cleanup import cleanup
from drill.guard import expect, says, step

DRILLS = sys.argv[3:]
BEFORE = set(mounts())  # of a demo on this machine, for example
GOOD = """
[drill]
title = small
topology = small.conf
length = 4s
settle = 0.5s
[writer one]
site = nara
[event cut]
at = 1s
for = 2s
do = interface gw-hiroshima all down
[expect]
it goes on = gap one under 2s
"""


def command(bindir, *words):
    return [os.path.join(bindir, "distcloud"), "drill", *words]


def run_drill(argv, log):
    """(exit code, what it said), which is in the log if it does not come to its end."""
    with open(log, "w") as f:
        process = subprocess.Popen(argv, stdout=f, stderr=subprocess.STDOUT)
    try:
        code = process.wait()
    except BaseException:
        process.terminate()     # it puts everything back
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(30)
        process.kill()
        raise
    with open(log) as f:
        return code, f.read()


def carry_out(bindir, root, name, rounds):
    """It ends as expected, says so, and leaves a report and nothing else."""
    directory = os.path.join(root, name)
    began = time.monotonic()
    code, text = run_drill(command(bindir, "run", name, "--directory", directory, "--rounds", str(rounds)),
                           directory + ".log")
    if code != 0:
        raise Failure(f"{name} ended with {code}:\n{text}")
    with open(os.path.join(directory, "report", "result.json")) as f:
        result = json.load(f)
    expect(f"{name}: the result is well, of {rounds} rounds", result["well"] and len(result["rounds"]) == rounds)
    for wanted in ("report.html", "timeline.svg", "raw/samples.json", "raw/snapshots.json"):
        expect(f"{name}: {wanted} is there", os.path.getsize(os.path.join(directory, "report", wanted)) > 0)
    nothing_left(name)
    print("\n".join(line for line in text.split("\n") if line.startswith(("ok", "As "))), flush=True)
    step(f"{name}: {rounds} rounds in {time.monotonic() - began:.0f} s")


def nothing_left(what):
    expect(f"no namespace is left of {what}: {netns.names()}", not netns.names())
    expect(f"no process is left of {what}", not run_id.processes())
    left = set(mounts()) - BEFORE
    expect(f"no mount is left of {what}: {left}", not left)


def bad_files(root, good):
    """Each is refused with file, line, and what to write."""
    path = os.path.join(root, "bad.drill")
    cases = [
        ("no drill", "[writer x]\nsite = nara\n", ["bad.drill:1:", "[drill]"]),
        ("an unknown section", good + "[robot x]\n", ["[robot x]", "[writer NAME]", "[vm NAME]"]),
        ("a machine that goes nowhere", good + "[vm x]\nsite = nara\nto = nara\nat = 1s\n", ["there already"]),
        ("a machine that goes at no time", good + "[vm x]\nsite = nara\nto = kanazawa\n", ["`at` says when"]),
        ("a machine that goes to no site", good + "[vm x]\nsite = nara\nto = kobe\nat = 1s\n", ["no site kobe"]),
        ("an unknown site", good.replace("site = nara", "site = kobe"), ["site kobe", "hiroshima"]),
        ("an unknown router", good.replace("gw-hiroshima", "gw-kobe"), ["bad.drill:12:", "gw-kobe", "gw-nara"]),
        ("an unknown fault", good.replace("do = interface", "do = explode"), ["explode", "interface, loss"]),
        ("an unknown worker", good.replace("gap one", "gap two"), ["worker two", "one"]),
        ("an unknown expectation", good.replace("gap one", "hope one"), ["hope", "gap, still"]),
        ("an expectation that does not fit", good.replace("under 2s", "under 2"), ["unit", "gap WORKER under TIME"]),
        ("an event behind the round", good.replace("for = 2s", "for = 9s"), ["within the round of 4s"]),
        ("no topology", good.replace("small.conf", "square.conf"), ["square.conf", "cannot be read"]),
        ("a reader of nothing", good + "[reader r]\nsite = nara\nof = two\n", ["writer or file two", "one"]),
        ("a name twice", good + "[writer one]\nsite = nara\n", ["one already"]),
        ("nobody who works", good.replace("[writer one]\nsite = nara\n", "").replace("gap one under", "gap x under"),
         ["somebody who works"]),
        ("an endless round", good.replace("length = 4s", "length = 99999min"), ["1s to 1440min"]),
        ("a key that is none", good.replace("site = nara", "site = nara\nspeed = 3"), ["no key speed", "site"]),
    ]
    for what, text, words in cases:
        with open(path, "w") as f:
            f.write(text)
        says(what, words, lambda: drillfile.load(path))
    step("senseless drills are refused")


def start(bindir, path, directory):
    process = subprocess.Popen(command(bindir, "run", path, "--directory", directory), stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, text=True, start_new_session=True)
    for line in process.stdout:
        if "cut: interface" in line:
            return process
    raise Failure(f"{path}: the event did not begin")


def interrupted(bindir, root, path):
    """Ctrl-C in the middle of a fault: all is put back, and there is a report of what was."""
    for number, code in ((signal.SIGINT, 130), (signal.SIGTERM, 2)):
        directory = os.path.join(root, "interrupted")
        process = start(bindir, path, directory)
        time.sleep(0.5)
        if number == signal.SIGINT:     # a terminal sends it to all that runs there
            os.killpg(process.pid, number)
        else:
            process.send_signal(number)
        said = process.communicate(timeout=180)[0]
        expect(f"{number!r} ends it with {code}, not {process.returncode}: {said}", process.returncode == code)
        expect(f"{number!r}: no word of the programs' own: {said}", "Traceback" not in said)
        nothing_left(repr(number))
        with open(os.path.join(directory, "report", "result.json")) as f:
            expect("the report says that it ended early", json.load(f)["ended_early"])
        expect("there is one for people", os.path.getsize(os.path.join(directory, "report", "report.html")) > 0)
        kept = os.path.exists(os.path.join(directory, "sites"))
        expect("who interrupts a drill is left without its disks", kept == (number != signal.SIGINT))
        expect("others are told where they are", ("are kept in" in said) == kept)
    step("Ctrl-C and SIGTERM put everything back")


def interrupted_early(bindir, root, path):
    """Before the work begins: the report of an earlier run is not taken for this one's."""
    directory = os.path.join(root, "interrupted")
    expect("there is an earlier report", os.path.exists(os.path.join(directory, "report", "report.html")))
    process = subprocess.Popen(command(bindir, "run", path, "--directory", directory), stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, text=True, start_new_session=True)
    process.stdout.readline()
    time.sleep(1)
    os.killpg(process.pid, signal.SIGINT)
    said = process.communicate(timeout=180)[0]
    expect(f"it ends with 130, not {process.returncode}: {said}", process.returncode == 130)
    expect(f"it says that there is no report: {said}", "There is no report" in said)
    expect("there is none", not os.path.exists(os.path.join(directory, "report")))
    nothing_left("a drill that did not begin")
    step("a drill that is interrupted early leaves no report")


def misspelt(bindir, root):
    """The names that there are are told."""
    for words, known in ((["run", "hiroshima-cutt"], ["hiroshima-cut,"]), (["up", "triangel", root], ["triangle"]),
                         (["check", "triangel"], ["hiroshima-cut,", "triangle"])):
        done = subprocess.run(command(bindir, *words), capture_output=True, text=True)
        expect(f"{words}: {done}", done.returncode == 2 and all(word in done.stderr for word in [words[1] + ":", *known]))
    step("who misspells a drill or a topology is told the names")


def killed(bindir, root, path):
    """kill -9: cleanup removes servers, workers, namespaces and mounts; so does the next run in its place."""
    directory = os.path.join(root, "killed")
    for how, remove in (("cleanup", lambda: expect("cleanup tells", cleanup())),
                        ("the next run", lambda: fails(bindir, root, directory))):
        process = start(bindir, path, directory)
        process.kill()
        process.wait()
        expect("something is left", netns.names() and run_id.processes())
        remove()
        wait_for(f"nothing to be left after {how}", lambda: not run_id.processes(), 30)
        nothing_left(how)
    step("what a killed drill leaves is removed")


def fails(bindir, root, directory):
    """A drill whose expectation is not met says so: it can fail."""
    path = os.path.join(root, "fails.drill")
    with open(path, "w") as f:
        f.write(GOOD.replace("under 2s", "under 1ms"))
    done = subprocess.run(command(bindir, "run", path, "--directory", directory), capture_output=True, text=True)
    expect(f"it ends with 1: {done.returncode}, {done.stdout} {done.stderr}", done.returncode == 1)
    expect("it says which", "FAILED  it goes on: longest gap" in done.stdout and "NOT as expected" in done.stdout)
    step("what is not as expected is told")


def kernel(root):
    """What the virtual machines of the drills boot, fetched where there is a network, and kept."""
    os.environ["PATH"] += ":/sbin:/usr/sbin"
    kept = root + "-kernel"
    guest_image.fetch_kernel(kept)
    os.symlink(kept, os.path.join(root, vm.KERNEL))


def handling(bindir, root):
    with open(os.path.join(folders.TOPOLOGIES, "triangle.conf")) as triangle, \
            open(os.path.join(root, "small.conf"), "w") as small:   # a server of each kind in a site
        small.write(re.sub(r"(?m)^(core|hint|access) = \d+", r"\1 = 1", triangle.read()))
    bad_files(root, GOOD)
    path = os.path.join(root, "small.drill")
    with open(path, "w") as f:
        f.write(GOOD)
    patient = os.path.join(root, "patient.drill")   # whose event is not over before it is ended
    with open(patient, "w") as f:
        f.write(GOOD.replace("length = 4s", "length = 60s").replace("for = 2s", "for = 50s"))
    misspelt(bindir, root)
    interrupted(bindir, root, patient)
    interrupted_early(bindir, root, patient)
    killed(bindir, root, patient)


def test(bindir, root):
    if not DRILLS:
        handling(bindir, root)
    for name in DRILLS:
        carry_out(bindir, root, name, int(os.environ.get("ROUNDS", "1")))


if __name__ == "__main__":
    sys.exit(guard.main(test, kernel if any(name.startswith("vm-") for name in DRILLS) else None))
