"""A second class of disks, whose journals and indexes are on SSDs, and the project that moves there."""

from lab.install.page_reader import mount_disk
from lab.story.story_world import say

CLASS, PROJECT = "bulk", "archive"
ARCHIVE = f"/datastore/{PROJECT}"


def add_slow_disk(world, host):
    for directory in ("/srv/nvme", "/srv/hdd"):
        mount_disk(host, directory, "4G")
    world.type(host, f"distcloud disk add --yes --class {CLASS} /srv/nvme/slow --data-on /srv/hdd")


def wait_in_their_classes(world):
    """By the core servers' own word, each disk has blocks on three servers, and all are of its class."""
    slow = {server["id"] for server in world.status()["servers"] if server.get("class") == CLASS}

    def wait_placed(guest):
        def is_placed(path):
            holders = {server for server, blocks in world.blocks_of(path).items() if blocks}
            return len(holders) >= 3 and (holders <= slow if guest.parent == ARCHIVE else not holders & slow)
        world.wait(f"the disks of {guest.name} to be in their class", lambda: all(map(is_placed, guest.paths())))
    world.for_all(wait_placed)
    say(f"only {PROJECT} is on the core servers {sorted(slow)}, and on no others")


def move_archive(world):
    """Its guests run and get snapshots meanwhile."""
    first = world.hosts[0]
    for host in world.hosts:
        add_slow_disk(world, host)
    world.healthy()
    world.type(first, f"distcloud project set {PROJECT} --class {CLASS}")
    world.wait(f"the files of {PROJECT} to have moved",
               lambda: (shown := first.json(f"project show {PROJECT}")).get("class") == CLASS and "former_class" not in shown)
    wait_in_their_classes(world)
