"""A stretch cluster for the tests of four copies: two rooms 5 ms apart with two machines each, a witness, and files whose
content is known.

A machine has one core server, and the first one of a room also its vote. The access servers stand for hypervisors without disks."""

import contextlib
import json
import os
import re
import shutil
import signal
import threading

from lab import folders
from lab.durability import homes
from lab.faults.own_files import start_apart
from lab.faults.restoring import start_core
from lab.posix.posix_calls import Opened, expect
from lab.snapshots.images import MIB, Image
import workload
from cluster import Cluster, Failure, wait_for
from drill import net, topology
from drill.servers import NetCluster

OPTIONS = {"hint": {"recover_after": "1s", "backup_every": "2s"}, "core": {"capacity": "1GiB", "journal": "8MiB"},
           "access": {"block": "64KiB"}}
GUEST_PAGES = 128
READ_SECONDS = 120


class StretchCluster(NetCluster):
    """Commands run in the second room, since the tests destroy the first."""

    def distcloud_argv(self, *args):
        return self.network.command(self.sites[1], super().distcloud_argv(*args))

    distcloud = Cluster.distcloud


def name_machines(cluster):
    for core in cluster.of("core"):
        core.options["machine"] = f"{core.site}{core.number}"


@contextlib.contextmanager
def two_rooms(bindir, root):
    """Not started yet. `cluster.spares` has a third core server for each room, and three for the witness's site."""
    path = os.path.join(root, "rooms.conf")
    with open(os.path.join(folders.TOPOLOGIES, "two-rooms.conf")) as shipped, open(path, "w") as ours:
        ours.write(re.sub(r"core = \d", "core = 3", shipped.read()).replace("= 1ms", "= 2.5ms").replace("= 50ms", "= 10ms"))
    with net.Network(topology.load(path), os.path.join(root, "net"), bindir) as network:
        network.wait_converged(60)
        cluster = StretchCluster(network, OPTIONS)
        name_machines(cluster)
        cluster.spares = [s for s in cluster.of("core") if s.number == 3 or s.site == "witness"]
        cluster.servers = [s for s in cluster.servers if s not in cluster.spares]
        try:
            yield cluster
            expect("servers that ended by themselves", cluster.crashed(), [])
        except Failure as e:
            raise Failure(f"{e}\n{cluster.distcloud('status', well=range(256))}") from None
        finally:
            cluster.remove()


def machine(cluster, room, number):
    return [s for s in cluster.of(site=room) if s.number == number and s.kind != "access"]


def wipe(core):
    core.kill()
    shutil.rmtree(core.directory)


def start_blank(core):
    core.write_config()
    core.format()
    open(f"{core.base}.log", "a").close()
    start_core(core)


def add_spare(cluster, site, **options):
    core = next(s for s in cluster.spares if s.site == site and s not in cluster.servers)
    core.options.update(options)
    cluster.servers.append(core)
    start_blank(core)
    wait_for(f"{core} to report its space", lambda: any(s["id"] == core.id and s.get("total") for s in cluster.status()["servers"]))
    return core


def show(cluster, path):
    return json.loads(cluster.distcloud("--json", "file", "show", path))


def wait_says(cluster, words, *command):
    wait_for(f"'{' '.join(command)}' to say '{words}'", lambda: words in cluster.distcloud(*command, well=(0, 1, 2)), 60, 0.3)


def wait_second_failure_is_survived(cluster):
    wait_says(cluster, f"Every file would survive the loss of a disk in {cluster.sites[1]}", "status")


class Load:
    """Idle images, and the disks of running guests."""

    def __init__(self, cluster):
        self.cluster, self.images, self.writers = cluster, [], {}

    def paths(self):
        return [image.path for image in self.images] + list(self.writers)

    def add_images(self, directory):
        """The first room makes an image with a snapshot and a clone, which all differ."""
        origin = Image(self.cluster, f"{directory}/origin", MIB)
        origin.take("before")
        for image in (origin, origin.clone("before", f"{directory}/clone")):
            image.scribble()
            with Opened(image.at(), os.O_RDWR) as fd:
                os.fsync(fd)
            self.images.append(image)

    def start_guest(self, room, path):
        writer = workload.Writer(len(self.writers), self.cluster.mount(room) + path, GUEST_PAGES, pace=0.01)
        with Opened(writer.path, os.O_RDWR | os.O_CREAT) as fd:
            os.write(fd, bytes(GUEST_PAGES * workload.PAGE))
            os.fsync(fd)
        self.writers[path] = writer
        start_apart(writer)
        self.goes_on()
        return writer

    def running(self):
        return [writer for writer in self.writers.values() if not writer.stopping.is_set()]

    def goes_on(self, commits=20):
        for writer, before in [(writer, writer.count()) for writer in self.running()]:
            wait_for(f"commits to {writer.path}", lambda: writer.error or writer.count() > before + commits, 60)
            expect(f"the error of the guest on {writer.path}", writer.error, None)

    def stop_guests(self):
        self.goes_on()
        expect("guests that hang", [writer.path for writer in self.running() if not writer.stop()], [])

    def kill(self, servers):
        """Guests die with their access servers."""
        homes.kill(servers)
        for writer in self.running():
            if any(s.kind == "access" and writer.path.startswith(s.mount) for s in servers):
                writer.stop()

    def wait_placed(self, sites):
        wait_for(f"all files to be in {sites}",
                 lambda: all(sorted(show(self.cluster, path)["sites"]) == sorted(sites) for path in self.paths()), 90, 0.3)
        self.cluster.wait_healthy(60)

    def switch_to_four(self):
        """Once status is healthy, every file must have them."""
        self.cluster.distcloud("policy", "set", "--copies", "4")
        wait_says(self.cluster, "four copies, two in each of two sites: if one machine fails", "status")
        self.cluster.wait_healthy(60)
        for path in self.paths():
            expect(f"the sites of {path}", sorted(show(self.cluster, path)["sites"]), sorted(self.cluster.sites * 2))
        self.goes_on()

    def compare_guests(self, top):
        """Those that have ended."""
        for path, writer in self.writers.items():
            if writer not in self.running():
                expect(f"what is wrong with {path}", workload.check(top + path, writer), [])

    def compare(self):
        """In the second room, after a power cut of its hypervisor: no cache helps, and its guests' disks need a recovery."""
        (access,) = self.cluster.of("access", self.cluster.sites[1])
        self.kill([access])
        homes.start([access])
        self.cluster.wait_mounted(sites=[access.site])
        watchdog = threading.Timer(READ_SECONDS, access.signal, [signal.SIGKILL])   # nothing else ends a read that waits
        watchdog.start()
        try:
            self.compare_guests(access.mount)
            for image in self.images:
                image.check(site=1)
        finally:
            watchdog.cancel()
