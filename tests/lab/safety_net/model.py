"""What is true in a story: the guests' bytes, what each run has to hold, and what is broken. It runs no command.

It does not predict what retention deletes, or when a chain begins. The checker learns that from `backup list`, and judges it."""

import dataclasses
import time

from lab.snapshots.images import PAGE

DISK_BYTES_MIN = 1 << 20        # a smaller file, such as a guest's configuration, is no disk
MANIFEST = "manifest.json"


@dataclasses.dataclass(frozen=True)
class File:
    identity: int       # as an inode: it lasts through writes, and a copy has another
    bytes: bytes

    @property
    def is_disk(self):
        return len(self.bytes) >= DISK_BYTES_MIN

    def changes_since(self, before=b""):
        """{offset: page} of those that differ from these bytes, which count as zeros beyond their end."""
        before = before.ljust(len(self.bytes), b"\0")
        return {at: page for at in range(0, len(self.bytes), PAGE) if (page := self.bytes[at:at + PAGE]) != before[at:at + PAGE]}


@dataclasses.dataclass
class Guest:
    name: str
    files: dict = dataclasses.field(default_factory=dict)       # by name
    deleted: dict = dataclasses.field(default_factory=dict)     # the last file of each name that went to the trash
    is_broken: bool = False                                     # no run can back it up
    is_compacted: bool = False                                  # each day its disks are replaced by copies

    def disks(self):
        return sorted(name for name, file in self.files.items() if file.is_disk)


@dataclasses.dataclass(eq=False)
class Run:
    guest: str
    name: str
    time: float             # by the clock of the job's machine
    clock_was_right: bool
    files: dict
    whole: set              # the names of the files that do not build on the parent
    parent: "Run | None"
    rotten: dict = dataclasses.field(default_factory=dict)      # by name in its directory: the bytes that it should have
    rotted_at: float = 0                                        # when a file of it last went bad; 0: never
    is_suspect: bool = False                                    # it has rotted, and no verify has found it whole since
    is_reported: bool = False                                   # verify or a restore has called it damaged
    is_confirmed: bool = False                                  # its command was not killed
    has_fault: bool = False                                     # in the last list

    def __str__(self):
        return f"{self.guest}/{self.name}"

    def ancestry(self):
        """Itself, and back to the first of its chain."""
        return [self, *(self.parent.ancestry() if self.parent else ())]

    @property
    def first(self):
        return self.ancestry()[-1]

    def has_lost(self, name):
        return MANIFEST in self.rotten or f"{name}.qcow2" in self.rotten or name not in self.whole and self.parent.has_lost(name)

    @property
    def is_damaged(self):
        return any(map(self.has_lost, self.files))

    def disks(self):
        return {file.identity for file in self.files.values() if file.is_disk}


class Model:
    def __init__(self, job):
        self.job, self.zone = job, job.zone
        self.now = job.first_night or (int(time.time()) // 3600 - 30) * 3600
        self.guests, self.runs = {}, []     # the runs that the target has, the oldest of each guest first
        self.renewed = set()                # names of guests that once had none of their former disks
        self.moved_out = []                 # guests that have left with a snapshot of the job, which no run has named yet
        self.restoring = None               # a run
        self.is_full = self.is_unplugged = False
        self.last_night = None              # the last one, unless it was killed
        self.lost_page = self.dead_disk = self.dead_site = None     # a path, a core server's id, a site's name

    def runs_of(self, guest):
        return [run for run in self.runs if run.guest == guest]

    def backed_up(self):
        return sorted({run.guest for run in self.runs})

    def chain_of(self, run):
        return [other for other in self.runs if other.first is run.first]

    def is_untouched(self, run):
        """No file of its chain has ever rotted, so there is no reason to doubt it."""
        return not any(other.rotted_at for other in (*self.chain_of(run), *run.ancestry()))


@dataclasses.dataclass
class Night:
    time: float             # by the clock of the job's machine
    clock_is_right: bool
    free_bytes: int         # in the target, before it
    held: dict              # by guest: the files in each of its snapshots, before it
    code: "int | None" = None       # None: it was killed
    rows: dict = dataclasses.field(default_factory=dict)        # by guest
    said: str = ""
    missed: int = 0         # so many guests got no backup


def pick(among, number):
    return among[number % len(among)]
