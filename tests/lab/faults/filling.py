"""A writer that meets a full disk, and the story of a file system that refuses even overwrites."""

import errno
import json
import os

from lab.faults.file_systems import MIB, FileSystem
from cluster import Failure, run, wait_for

OPTIONS = {"core": {"journal": "16MiB", "capacity": "512MiB"}}


class Writer:
    """A file of random bytes; content is what was written, acked how much of it fsync confirmed."""

    def __init__(self, path):
        self.path, self.content, self.acked = path, bytearray(), 0

    def write(self, mib):
        """Appends and syncs every 4 MiB; MiB written before ENOSPC, which only open() and write() may give."""
        try:
            fd = os.open(self.path, os.O_WRONLY | os.O_CREAT)
        except OSError as e:
            if e.errno != errno.ENOSPC:  # of a name: no room in the catalog
                raise Failure(f"open of {self.path}: {e}") from None
            return 0
        done = 0
        for done in range(mib):
            data = os.urandom(MIB)
            try:
                n = os.pwrite(fd, data, len(self.content))
            except OSError as e:
                if e.errno != errno.ENOSPC:
                    raise Failure(f"write to {self.path}: {e}") from None
                break
            self.content += data[:n]
            if n < MIB:
                break
            if done % 4 == 3:
                self.sync(fd)
        else:
            done = mib
        self.sync(fd)
        os.close(fd)
        return done

    def overwrite(self, offset, data):
        """An errno, 0 when it was taken."""
        fd = os.open(self.path, os.O_WRONLY)
        try:
            os.pwrite(fd, data, offset)
            self.content[offset:offset + len(data)] = data
        except OSError as e:
            return e.errno
        finally:
            self.sync(fd)
            os.close(fd)
        return 0

    def sync(self, fd):
        try:
            os.fsync(fd)
        except OSError as e:
            raise Failure(f"fsync of {self.path} after successful writes: {e}") from None
        self.acked = len(self.content)

    def check(self, mount):
        with open(os.path.join(mount, os.path.basename(self.path)), "rb") as f:
            found = f.read()
        if found != self.content:
            raise Failure(f"{f.name}: {len(found)} bytes, not the {len(self.content)} that were written")


def said_since_start(server, event):
    """Other lines may have come behind it."""
    return event in server.log_tail(10000).rpartition(f"{server.kind}.up:")[2]


class Btrfs(FileSystem):
    """With a subvolume for these servers."""

    def __init__(self, cluster, servers):
        super().__init__(f"{cluster.root}-disks/{servers[0].site}", 320, "btrfs", 4096)
        self.servers = servers
        for s in servers:
            s.directory = f"{self.mount}/servers/{s.name}"

    def make(self):
        super().make()
        run(["btrfs", "subvolume", "create", f"{self.mount}/servers"])

    def starve(self):
        run(["btrfs", "subvolume", "snapshot", f"{self.mount}/servers", f"{self.mount}/snapshot"])
        self.fill()


class Story:
    """`disk` has the first site's core and hint server."""

    def __init__(self, cluster, disk):
        self.cluster, self.disk, self.files = cluster, disk, []
        (self.core,), (self.hint,) = cluster.of("core", cluster.sites[0]), cluster.of("hint", cluster.sites[0])

    def write(self, mib):
        f = Writer(f"{self.cluster.mount(self.cluster.sites[1])}/f{len(self.files)}")
        self.files.append(f)
        if f.write(mib) < mib:
            raise Failure(f"ENOSPC for {f.path}")
        return f

    def check(self, sites):
        for site in sites:
            for f in self.files:
                f.check(self.cluster.mount(site))

    def problems(self):
        try:
            return {(p["code"], p.get("server")) for p in self.cluster.status().get("problems", [])}
        except Failure:     # during an election
            return set()

    def wait_named(self, code, server, meanwhile=lambda: None):
        wait_for(f"status to say {code} of {server}", lambda: meanwhile() or (code, server.id) in self.problems(), 60, 0.3)

    def keep_busy(self):
        """Blocks that come free late are taken, too."""
        self.disk.fill()
        self.write(1)

    def reads_of_core(self):
        return json.loads(self.cluster.distcloud("--json", "server", "show", str(self.core.id)))["replica"]["reads"]

    def without_room(self):
        self.wait_named("disk-starved", self.core, self.keep_busy)
        self.wait_named("hint-full", self.hint, self.keep_busy)
        wait_for(f"the log of {self.core} to say what is wrong", lambda: said_since_start(self.core, "core.starved"), 60, 0.3)
        print("status and log name the servers; writes go on", flush=True)

    def restarts(self, old):
        """`old` was written while there was room, and the first site has not read it."""
        for end in ("stop", "kill"):
            for s in (self.core, self.hint):
                getattr(s, end)()
            self.disk.fill()
            for s in (self.core, self.hint):
                s.start()
            wait_for(f"{self.core} to get a session", lambda: said_since_start(self.core, "session.up"), 60, 0.2)
            self.wait_named("disk-starved", self.core)
        old.check(self.cluster.mount(self.cluster.sites[0]))
        if self.reads_of_core() == 0:
            raise Failure(f"{self.core} has served no read since its start")
        print("stopped, killed and started without room: reads are served", flush=True)

    def with_room(self):
        self.cluster.wait_healthy()
        self.cluster.of("core")[2].kill()
        self.write(2)
        self.check(self.cluster.sites)
        print("room again: healthy, and its replicas count", flush=True)
