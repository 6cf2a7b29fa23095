#!/usr/bin/env python3
"""The load of story.py for a long time, without its faults: the guests commit and migrate, snapshots and clones come and go,
and all are compared with their models. Afterwards every server's memory, descriptors and threads, and the space on the
disks, are back where they were after a first few minutes of it. Nothing depends on its speed.

usage: story_load.py BINDIR DIRECTORY SECONDS
"""

import itertools
import os
import random
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.story import story_world
from lab.story.story_guests import PATIENCE
from lab.story.story_world import SITES, World, say
from cluster import Failure

CHANGE_EVERY, TELL_EVERY = 45, 300    # seconds
WARM_UP_MAX, SETTLED_AFTER = 300, 20
KIB = 1024
# By how much each figure may have grown. The heap counts a hint server's log and a core server's cache of 4,096 files, but
# neither the buffers that are kept for reuse nor NFS' last replies. All have a fixed limit.
SLACK = {"descriptors": 0, "threads": 8, "heap KiB": 4 * KIB, "buffers KiB": KIB, "resident KiB": 32 * KIB,
         "other space KiB": KIB, "granted KiB": 256 * KIB, "files": 0}
PROCESSES = {"hint": "distcloud-hint", "core": "distcloud-core", "access": "distcloud-acces", "keeper": "distcloud-keep"}


def figures(world):
    """{(host, process, what): number}. Other space is what a disk stores beyond the guests' own data."""
    status, live = world.status(), int(world.hosts[0].run("du -csk /datastore/vm/*/disk*", (0, 1)).split()[-2])
    found = {("all", "hint", "files"): status["files"]["total"]}
    for host in world.hosts:
        for name, program in PROCESSES.items():
            said = host.run(f"cd /proc/$(pgrep -x {program}); ls fd | wc -l; ls task | wc -l; "
                            "for name in net fetch; do cat task/*/comm 2>&1 | grep -x $name | wc -l; done; "
                            "grep -E '^Rss(Anon|Shmem)' status").split()
            descriptors, threads, senders, fetchers = map(int, said[:4])
            found[host.name, name, "descriptors"] = descriptors - senders   # up to four start when needed, with one each
            found[host.name, name, "threads"] = threads - fetchers      # up to 64 start once a page of the index is cold
            found[host.name, name, "resident KiB"] = sum(map(int, said[5::3]))
    for server in status["servers"]:
        which, shown = (world.hosts[server["id"] // 10 - 1].name, server["kind"]), world.hosts[0].json(f"server show {server['id']}")
        if not shown:
            continue
        cached = shown["buffers"]["kept_bytes"] + shown.get("nfs", {}).get("reply_cache_bytes", 0)
        found[*which, "heap KiB"] = (shown["heap_bytes"] - cached) // KIB
        found[*which, "buffers KiB"] = shown["buffers"]["used_bytes"] // KIB
        found[*which, "descriptors"] -= shown.get("nbd", {}).get("sockets", 0)      # an image's socket stays
        if space := shown.get("space"):
            found[*which, "granted KiB"] = space["granted"] // KIB
            found[*which, "other space KiB"] = (space["total"] - space["free"] - space["granted"] - space["reserve"]) // KIB - live
    return found


def settled(world):
    """The figures, once all servers answer and their space stands still."""
    samples = [{}]

    def is_so():
        samples.append(figures(world))
        return sum(key[2] == "heap KiB" for key in samples[-1]) == 3 * len(SITES) and all(
            samples[-2].get(key) == number for key, number in samples[-1].items() if key[2] == "other space KiB")
    world.wait("the figures to settle", is_so, SETTLED_AFTER)
    return samples[-1]


def tell(title, found):
    say(title)
    for what in sorted({key[2] for key in found}):
        print(f"    {what:14}", *(f"{name} {'/'.join(str(n) for key, n in found.items() if key[1:] == (name, what))};"
                                  for name in PROCESSES if any(key[1:] == (name, what) for key in found)), flush=True)


def come_and_go(world, guest, host):
    """A clone runs for a moment, and outlives the snapshot that it was made from. NFS 3 would hold it for minutes."""
    twin = guest.clone(host, "template", "twin", random.choice(("mount", "nbd")))
    twin.start(host)
    guest.delete(host, "template")
    twin.goes_on()
    twin.shut_down()
    twin.compare(guest.host)
    host.run(f"rm -r {twin.directory}", seconds=PATIENCE)


def load(world, seconds, changes):
    """It has at least so many changes."""
    end, due = time.monotonic() + seconds, time.monotonic() + TELL_EVERY
    for turn, guest in enumerate(itertools.cycle(world.guests)):
        if turn >= changes and time.monotonic() >= end:
            break
        following = world.hosts[(world.hosts.index(guest.host) + 1) % len(world.hosts)]
        guest.migrate(following)
        come_and_go(world, guest, following)
        time.sleep(0 if turn < changes else max(0, min(CHANGE_EVERY, end - time.monotonic())))
        world.check()
        if time.monotonic() >= due:
            due += TELL_EVERY
            tell(f"under load, after {world.timer.taken} snapshots:", figures(world))
    world.compare_all()
    for guest in world.guests:
        for name in list(guest.snapshots):
            guest.delete(world.hosts[0], name)
    world.wait("the space of the snapshots", lambda: world.status()["snapshots"]["retained_bytes"] == 0)
    world.healthy()


def returns_to(world, before):
    now = {}

    def grown():
        return [f"{' '.join(key)}: {before[key]} -> {now.get(key)}" for key in before
                if key not in now or now[key] > max(before[key], 0) + SLACK[key[2]]]
    try:
        world.wait("the figures to return", lambda: now.update(settled(world)) or not grown())
    except Failure as e:
        raise Failure("\n".join([*grown(), str(e)])) from None
    finally:
        tell("at rest afterwards:", now)


def test(sites):
    seconds, world = int(sys.argv[3]), World(sites)
    first, second, third = (world.install(f"st{n}", site) for n, site in enumerate(SITES, 1))
    for host in world.hosts:    # the heap's figure counts what each thread caches of freed memory, which grows for an hour
        host.run("ln -s tcache:false /etc/malloc.conf")
    world.bootstrap()
    world.type(first, "distcloud --version; distcloud policy set --compression on")
    for host in world.hosts:
        world.serve_nfs(host)
        world.serve_nbd(host)
    world.new_guest("web", "mount", first, form="qcow2")
    world.new_guest("mail", "nfs", third)
    world.new_guest("shop", "nbd", third, disks=2)
    world.make_local(world.new_guest("db", "mount", second, disks=2))
    world.make_local(world.new_guest("wiki", "nfs", second))
    world.make_local(world.new_guest("queue", "nbd", first))
    world.schedule_snapshots()
    load(world, min(seconds / 10, WARM_UP_MAX), len(world.guests))
    before = settled(world)
    tell("at rest before:", before)
    for guest in world.guests:
        guest.start(guest.host)
    world.timer.begin()
    load(world, seconds, 1)
    returns_to(world, before)
    world.verdict()


if __name__ == "__main__":
    sys.exit(story_world.main(test))
