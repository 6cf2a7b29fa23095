"""[vm NAME] in a drill: its image, how its worker is started, and whether all is there at the end.

The image is one of guest_image.py's, raw, on the mount of its site. At the end it is off, and every site's mount must
show an image whose filesystem is clean and has what the guest's fsync acknowledged."""

import json
import math
import os
import re
import subprocess

import guest_image
from cluster import Failure, run, wait_for

from . import HOME, oplog, packages, units
from .expect import known, literal, register, seconds

SLOTS = 8
IMAGE_MIB = 128
KERNEL = "vm-kernel"            # beside the drill's directory: fetched once
READY_SECONDS = 240
PROGRAM = os.path.join(HOME, "vm_worker.py")


def fetch(rundir):
    packages.need(packages.VIRTUAL_MACHINE)
    return guest_image.fetch_kernel(os.path.join(os.path.dirname(os.path.abspath(rundir)), KERNEL))


def install(rundir, path):
    """Puts the image where the guest finds it."""
    local = os.path.join(rundir, "workers", "vm.img")
    if not os.path.exists(local):
        guest_image.make_image(fetch(rundir), local, IMAGE_MIB)
    run(["qemu-img", "convert", "-f", "raw", "-t", "none", "-O", "raw", local, path])


def spec(engine, worker):
    """More of what vm_worker.py wants to know."""
    to = worker.values["to"]
    if not to:
        return {"to": None}
    return {"to": {"within": engine.network.command(to, ["env"]),
                   "path": os.path.join(engine.cluster.mount(to), worker.path),
                   "address": engine.network.topology.sites[to].addresses()["access1"]}}


def contents(image, slot, at=guest_image.DATA_AT):
    """The number that the guest wrote last into this file; 0: there is none. at: where its filesystem begins."""
    done = subprocess.run(["debugfs", "-R", f"cat f{slot}", f"{image}?offset={at}"],
                          capture_output=True, timeout=60)
    number = re.match(rb"\d+", done.stdout)
    return int(number.group()) if number else 0


def breaches(image, ops, who):
    """Sentences about what is not as it should be in this image, of a guest that was shut down."""
    found = []
    checked = subprocess.run(["e2fsck", "-fn", f"{image}?offset={guest_image.DATA_AT}"], text=True, timeout=120,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if checked.returncode != 0:
        found.append(f"{who}: the guest's filesystem is not clean: {checked.stdout.strip().splitlines()[-1:]}")
    acked, begun = {}, {}
    for op in ops:
        newest = acked if op.kind == oplog.DONE else begun
        newest[op.slot] = max(newest.get(op.slot, 0), op.seq)
    for slot, seq in acked.items():
        there = contents(image, slot)
        if there < seq:
            found.append(f"{who}: file {slot} of the guest has write {there}, though write {seq} was acknowledged")
        elif there > max(begun.get(slot, 0), seq):
            found.append(f"{who}: file {slot} of the guest has write {there}, which was not yet made")
    return found


def moves_of(story, name):
    """[{"begin", "end" or None, "why"}] that it made."""
    try:
        with open(story.logs[name] + ".moves") as f:
            return json.load(f)
    except FileNotFoundError:
        return []


def parse_moves(words, drill):
    name, limit = literal(words, None, "within", None)
    known("vm that moves", name, [w.name for w in drill.workers.values() if w.kind == "vm" and w.values["to"]])
    limit = units.duration(limit)

    def look(story, rnd):
        made = [m for m in moves_of(story, name) if rnd.begin <= m["begin"] < rnd.end]
        took = max((story.took(m["begin"], m["end"]) if m["end"] else math.inf for m in made),
                   default=math.inf)
        why = "; ".join(m["why"] for m in made if m["why"])
        return took < limit, why or f"after {seconds(took)}"
    return look, name


register("moves", """
moves VM within TIME  it is migrated to the other site, from its order until it runs there
""", parse_moves)


def check(worker, drill):
    """Of the drill's file."""
    section, to, at = worker.section, worker.values["to"], worker.values["at"]
    if bool(to) != bool(at):
        raise section.bad("`to` names the site that it is migrated to, `at` says when: both, or neither")
    if to == worker.site:
        raise section.bad("it is there already", "to")
    if to and not (to in drill.topology.sites and drill.topology.sites[to].servers["access"]):
        raise section.bad(f"there is no site {to} with an access server", "to")
    if at >= drill.length:
        raise section.bad("it would begin after the round", "at")
    if drill.rounds > 1 and to:
        raise section.bad("it moves once: such a drill has one round")
    worker.path, worker.slots, worker.pages = worker.name + ".img", SLOTS, 1


def ready(engine, name):
    """Waits until the guest writes."""
    process = engine.processes[name]

    def writes():
        if process.poll() is not None:
            raise Failure(f"the virtual machine {name} did not start; its worker ended with {process.returncode}")
        return any(op.kind == oplog.DONE for op in oplog.read(engine.log_of(name)))
    wait_for(f"the virtual machine {name} to write", writes, READY_SECONDS, 0.2)
