"""A cold index. The story's indexes are tiny and would stay in memory, so a thread keeps taking them out of the page cache.
The core servers also cache little of their journals."""

import contextlib
import ctypes
import glob
import os
import pathlib
import re

from lab.install.cities import expect
from lab.story.story_guests import Worker
from lab.story.story_world import say

EVICT_EVERY = 0.5   # seconds
CACHE = "4MiB"
SYS_PROCESS_MADVISE, MADV_PAGEOUT = 440, 21
INDEX_MAPPING = re.compile(r"^(\w+)-(\w+) .*/index/data\.mdb$", re.M)
libc = ctypes.CDLL(None, use_errno=True)


def core_servers(host):
    """Their process ids, as seen from outside."""
    found, namespace = [], os.readlink(f"/proc/{host.process.pid}/ns/pid_for_children")
    for process in glob.glob("/proc/[0-9]*"):
        with contextlib.suppress(OSError):
            if os.readlink(f"{process}/ns/pid") == namespace and pathlib.Path(process, "comm").read_text() == "distcloud-core\n":
                found.append(int(os.path.basename(process)))
    return found


def evict_index(pid):
    """POSIX_FADV_DONTNEED spares the pages that the server has mapped, so those go first."""
    for start, end in INDEX_MAPPING.findall(pathlib.Path(f"/proc/{pid}/maps").read_text()):
        with open(f"/proc/{pid}/map_files/{start}-{end}", "rb") as index, open(os.pidfd_open(pid), "rb", 0) as process:
            pages = (ctypes.c_size_t * 2)(int(start, 16), min(os.fstat(index.fileno()).st_size, int(end, 16) - int(start, 16)))
            libc.syscall(SYS_PROCESS_MADVISE, process.fileno(), pages, ctypes.c_size_t(1), MADV_PAGEOUT, 0)
            os.posix_fadvise(index.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def faults_beside_loop(pid):
    """The page faults for which other threads than the event loop have read the disk."""
    of_all, of_loop = (int(pathlib.Path(path).read_text().rsplit(")", 1)[1].split()[9])
                       for path in (f"/proc/{pid}/stat", f"/proc/{pid}/task/{pid}/stat"))
    return of_all - of_loop


class Evictor(Worker):
    """It also finds the servers that start later."""
    name = "the eviction of the indexes"

    def __init__(self, hosts):
        self.hosts = hosts

    def pause(self):
        return EVICT_EVERY

    def turn(self):
        for host in list(self.hosts):
            with contextlib.suppress(OSError):      # the story ends servers, disks and machines
                for pid in core_servers(host):
                    with contextlib.suppress(OSError):
                        evict_index(pid)


def all_scrubs(world, condition):
    rows = world.hosts[0].json("scrub status")
    return bool(rows) and all(row["answered"] and condition(row) for row in rows)


def make_cold(world):
    """From here to the story's end. Each core server starts anew, every second one after a kill, and has to read its index
    from the disk while the guests commit and all snapshots are read."""
    world.begin_worker(Evictor(world.hosts))
    for n, host in enumerate(world.hosts):
        for name in host.run("cd /run/distcloud; ls core*.pid").replace(".pid", "").split():
            world.configure(host, name, f"cache = {CACHE}")
            world.restart(host, name, "KILL" if n % 2 else "TERM")
        world.all_go_on()
        world.healthy()
    before = {(host, pid): faults_beside_loop(pid) for host in world.hosts for pid in core_servers(host)}
    expect(len(before) == sum(server["kind"] == "core" for server in world.status()["servers"]), "a core server is not found")
    world.wait("all core servers", lambda: all_scrubs(world, lambda row: True))
    world.type(world.hosts[0], "distcloud scrub")
    world.wait("the scrub", lambda: all_scrubs(world, lambda row: row["blocks_scrubbed"] and not row["running"]))
    world.chapter_ends("cold")
    faults = [(host.name, faults_beside_loop(pid) - earlier) for (host, pid), earlier in before.items()]
    say(f"the core servers have waited for pages of their indexes: {faults}")
    expect(all(count for _, count in faults), "the index of a core server has stayed in memory")
