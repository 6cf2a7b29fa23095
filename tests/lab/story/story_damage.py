"""One bit flips in a voter's catalog, and one in a core server's index, each in the key of a running guest's disk (P19).
The remedies are those of status."""

import struct

from lab.install.cities import expect
from lab.story.story_world import say

HINT, CORE = "/var/lib/distcloud/hint", "/srv/distcloud"
FLIP = """
import sys
key = bytes.fromhex(sys.argv[2])
with open(sys.argv[1], "r+b") as f:
    data = f.read()
    assert key in data
    f.seek(0), f.write(data.replace(key, key[:4] + bytes([key[4] ^ 16]) + key[5:]))
"""


def wait_for_checksums(world):
    world.wait("the checksums of all catalogs and indexes", lambda: all(
        server.get("checksummed_percent") == 100 for server in world.hosts[0].json("upgrade")["servers"] if server["kind"] != "access"))


def flip(world, host, name, path, letter, guest):
    """Returns what starts the server again, as its service would."""
    key = letter + struct.pack(">Q", int(host.run(f"stat -c %i {guest.paths()[0]}")))
    start = world.stop_for_a_while(host, name)
    host.run(f"python3 -c '{FLIP}' {path} {key.hex()}")
    say(f"a bit has flipped in {path} of {host.name}")
    start()
    return start


def has_ended(host, name):
    return not host.run(f"cat /proc/$(cat /run/distcloud/{name}.pid)/cmdline 2>/dev/null", (0, 1))


def problem(world, words):
    return next((check for check in world.status().get("checks", ()) if words in check["text"]), None)


def damage_a_voter(world, host, guest):
    wait_for_checksums(world)
    with world.trouble():
        start = flip(world, host, "hint", f"{HINT}/catalog/data.mdb", b"i", guest)
        world.wait("the voter to replace its catalog",
                   lambda: start() if has_ended(host, "hint") else problem(world, f"keeps the old files in {HINT}/damaged.1"))
        world.healthy()
    world.type(host, f"distcloud status; rm -r {HINT}/damaged.1", (0, 1))
    world.wait("the warning to end", lambda: not problem(world, "keeps the old files"))
    world.chapter_ends("new-catalog")


def damage_an_index(world, host, guest):
    """The guest runs beside that server, so it reads there."""
    marked = f"{CORE}/index/damaged.mdb"
    with world.trouble():
        start = flip(world, host, "core", f"{CORE}/index/data.mdb", b"B", guest)
        world.wait("the core server to notice", lambda: has_ended(host, "core"))
        start()
        found = world.wait("status to name the index", lambda: problem(world, f"its index {marked} is damaged"))
        world.all_go_on()
        guest.compare_snapshots(host)
        remedy = f"distcloud disk replace {world.first_core(host)}"
        world.wait("the advice to refill the disk", lambda: remedy in (problem(world, marked) or found)["remedy"])
        expect("has its data again" in world.type(host, f"{remedy} --yes"), "the disk is not refilled")
    world.chapter_ends("new-index")
