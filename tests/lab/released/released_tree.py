"""Writes a seeded random tree through the mounts of several sites, with everything that a file system stores."""

import os
import random
import stat
import struct

from lab.posix.posix_acls import ACCESS, DEFAULT, GROUP, MASK, NAMED_GROUP, OTHERS, OWNER, USER, acl
from lab.posix.posix_calls import KEEP_SIZE, MIB, PAGE, PUNCH_HOLE, Opened, fallocate
from lab.released.released_dump import GROUPS, USERS

ODD_NAMES = [b"with space", b"line\nbreak", b"\xff\xfe not UTF-8", "広島".encode(), b"-", b"n" * 250]
CAPABILITY = struct.pack("<5I", 0x02000001, 1 << 13, 0, 0, 0)     # cap_net_raw=ep
TIMES = [0, 1, -1_500_000_000_123_456_789, 1_100_000_000_999_999_999, 5_000_000_000_000_000_007]
OFFSETS = [0, 0, 1, PAGE - 3, 65536 - 100, 200_000, 4 * MIB - 5000, 9 * MIB + 17]
LENGTHS = [1, 100, PAGE, 5000, 20_000, 70_000]
FAR = 1 << 40
SPECIAL = [stat.S_IFIFO, stat.S_IFSOCK, stat.S_IFCHR, stat.S_IFBLK]


class Tree:
    """Paths are bytes, relative to a mount. Each regular file has a twin in a local directory, named by the inode
    number, to which the same is written."""

    def __init__(self, seed, mounts, twins):
        self.random, self.mounts, self.twins = random.Random(seed), [os.fsencode(m) for m in mounts], twins
        self.directories, self.files, self.others = [b"."], [], []
        self.unsynced = set()     # inode numbers
        self.open = []            # descriptors that stay open to the end
        self.count = 0
        self.mount = self.mounts[0]

    def at(self, path):
        return os.path.join(self.mount, path)

    def pick(self, choices):
        return self.random.choice(choices)

    def new_name(self, directory=None):
        self.count += 1
        name = self.pick(ODD_NAMES) if self.random.random() < 0.08 else b"name"
        return os.path.join(directory or self.pick(self.directories), b"%s-%d" % (name, self.count))

    def data(self, length):
        """It compresses well, but no two pages are alike."""
        self.count += 1
        return b"".join((b"%d.%d " % (self.count, n)).ljust(512, b"~") for n in range(length // 512 + 1))[:length]

    def anything(self):
        """But symbolic links, and the root: all visitors have to get in."""
        return self.pick(self.directories[1:] + self.files + [p for p in self.others if not os.path.islink(self.at(p))])

    # --- data ---

    def on_both(self, fd, change, sync):
        ino = os.fstat(fd).st_ino
        change(fd)
        with Opened(f"{self.twins}/{ino}", os.O_RDWR | os.O_CREAT) as twin:
            change(twin)
        if sync:
            os.fsync(fd)
        (self.unsynced.discard if sync else self.unsynced.add)(ino)

    def change(self, path, change):
        with Opened(self.at(path), os.O_RDWR) as fd:
            self.on_both(fd, change, self.random.random() < 0.6)

    def writing(self, offsets=OFFSETS):
        data, offset = self.data(self.pick(LENGTHS)), self.pick(offsets)
        return lambda fd: os.pwrite(fd, data, offset)

    def write(self):
        self.change(self.pick(self.files), self.writing())

    def write_far(self):
        self.change(self.pick(self.files), self.writing([FAR - 2000]))

    def truncate(self):
        size = self.pick(OFFSETS) + self.random.randrange(PAGE)
        self.change(self.pick(self.files), lambda fd: os.ftruncate(fd, size))

    def punch(self):
        offset, length = self.pick(OFFSETS[:5]), self.pick(LENGTHS[2:])
        self.change(self.pick(self.files), lambda fd: fallocate(fd, PUNCH_HOLE | KEEP_SIZE, offset, length))

    # --- names ---

    def make_file(self, directory=None):
        path = self.new_name(directory)
        with Opened(self.at(path), os.O_RDWR | os.O_CREAT, self.pick([0o600, 0o640, 0o666, 0o755])) as fd:
            empty = self.random.random() < 0.15
            self.on_both(fd, (lambda _: None) if empty else self.writing([0]), self.random.random() < 0.5)
        self.files.append(path)

    def make_directory(self):
        path = self.new_name()
        os.mkdir(self.at(path), self.pick([0o755, 0o755, 0o1777, 0o775]))
        self.directories.append(path)

    def make_symlink(self, directory=None):
        path = self.new_name(directory)
        os.symlink(self.pick([b"nowhere", b"../" + self.new_name()[-200:], b"t/" * 2000]), self.at(path))
        self.others.append(path)

    def make_special(self, kind=None):
        path, kind = self.new_name(), kind or self.pick(SPECIAL)
        device = os.makedev(self.random.randrange(240, 255), self.pick([0, 77, 300_000]))     # no driver has these
        os.mknod(self.at(path), kind | 0o660, device)
        self.others.append(path)

    def link(self):
        kind, path = self.pick([self.files, self.files, self.others]), self.new_name()
        os.link(self.at(self.pick(kind)), self.at(path), follow_symlinks=False)
        kind.append(path)

    def unlink(self):
        kind = self.pick([self.files, self.others])
        os.unlink(self.at(kind.pop(self.random.randrange(len(kind)))))

    def rename(self):
        old, new = self.pick(self.directories[1:] + self.files + self.others), self.new_name()
        if new.startswith(old + b"/"):
            return
        os.rename(self.at(old), self.at(new))
        for paths in (self.directories, self.files, self.others):
            paths[:] = [new + p[len(old):] if (p + b"/").startswith(old + b"/") else p for p in paths]

    def replace(self):
        old, new = self.random.sample(self.files, 2)
        if not os.path.samefile(self.at(old), self.at(new)):
            os.rename(self.at(old), self.at(new))
            self.files.remove(old)

    def burst(self):
        """Many changes in a new directory, as tar makes them: an access server sends those in batches."""
        self.make_directory()
        directory = self.directories[-1]
        for n in range(12):
            (self.make_file if n % 4 else self.make_symlink)(directory)
        os.chmod(self.at(self.files[-1]), 0o4711)
        os.unlink(self.at(self.files.pop(-2)))
        moved = self.new_name(directory)
        os.rename(self.at(self.files[-2]), self.at(moved))
        self.files[-2] = moved

    # --- attributes ---

    def chown(self):
        path = self.pick(self.directories[1:] + self.files + self.others)
        os.lchown(self.at(path), self.pick([0, *USERS, 4_000_000_000]), self.pick([0, *GROUPS]))

    def chmod(self):
        path = self.anything()
        searchable = 0o111 if path in self.directories else 0     # or it would hide who may use what is below
        os.chmod(self.at(path), self.random.randrange(0o10000) | searchable)

    def utime(self):
        path = self.pick(self.directories + self.files + self.others)
        os.utime(self.at(path), ns=(self.pick(TIMES), self.pick(TIMES)), follow_symlinks=False)

    def drawn_acl(self, always=0):
        def rights():
            return self.random.randrange(8) | always
        users, groups = (sorted(self.random.sample(ids, self.random.randint(1, 2))) for ids in (USERS, GROUPS))
        return acl((OWNER, rights()), *((USER, rights(), uid) for uid in users), (GROUP, rights()),
                   *((NAMED_GROUP, rights(), gid) for gid in groups), (MASK, rights() | 4), (OTHERS, rights()))

    def set_acl(self):
        path = self.anything()
        os.setxattr(self.at(path), ACCESS, self.drawn_acl(1 if path in self.directories else 0))

    def set_default_acl(self):
        os.setxattr(self.at(self.pick(self.directories[1:])), DEFAULT, self.drawn_acl(1))

    def set_xattr(self):
        space = self.pick(["user", "user", "trusted", "security"])
        path = self.pick(self.directories + self.files + (self.others if space != "user" else []))
        value = self.pick([b"", self.random.randbytes(20), self.data(3000), self.data(65536)])
        os.setxattr(self.at(path), f"{space}.kept-{self.random.randrange(3)}", value, follow_symlinks=False)

    def remove_xattr(self):
        path = self.at(self.anything())
        for name in os.listxattr(path)[:1]:
            os.removexattr(path, name)

    def set_capability(self):
        os.setxattr(self.at(self.pick(self.files)), "security.capability", CAPABILITY)

    # --- the whole ---

    def draw(self, times):
        """Each change so many times, in a drawn order; the site changes now and then."""
        changes = [change for change, n in times.items() for _ in range(n)]
        self.random.shuffle(changes)
        for change in changes:
            if self.random.random() < 0.2:
                self.mount = self.pick(self.mounts)
            change()

    def begin(self):
        self.draw({self.make_directory: 5, self.make_file: 8, self.make_special: 2, self.make_symlink: 2})
        self.rare_cases()

    def rare_cases(self):
        """What the draws might miss. They leave these alone."""
        for kind, when in zip(SPECIAL, TIMES[1:]):
            self.make_special(kind)
            os.utime(self.at(self.others.pop()), ns=(when, when))
        self.make_file()
        self.change(self.files.pop(), self.writing([FAR]))
        self.make_file(b".")
        path = self.at(self.files.pop())
        os.chown(path, 0, GROUPS[0])
        os.setxattr(path, ACCESS, acl((OWNER, 6), (USER, 6, USERS[2]), (GROUP, 0), (MASK, 6), (OTHERS, 0)))
        os.setxattr(path, "security.capability", CAPABILITY)

    def round(self):
        self.draw({self.make_directory: 2, self.make_file: 8, self.make_symlink: 1, self.make_special: 2, self.burst: 1,
                   self.link: 3, self.unlink: 3, self.rename: 4, self.replace: 1,
                   self.write: 14, self.write_far: 1, self.truncate: 3, self.punch: 4,
                   self.chown: 12, self.chmod: 8, self.utime: 6, self.set_acl: 8, self.set_default_acl: 1,
                   self.set_xattr: 12, self.remove_xattr: 3, self.set_capability: 2})

    def last_changes(self):
        """Of the catalog alone. The last one is not queued, so all have reached its log."""
        self.draw({self.make_special: 2, self.link: 1, self.rename: 2, self.set_default_acl: 1})
        self.make_directory()
        os.setxattr(self.at(self.directories[-1]), ACCESS, self.drawn_acl(1))

    def leave_open(self):
        """In each site a locked file with synced and unsynced data, and one that has lost its name."""
        for self.mount in self.mounts:
            for named in (True, False):
                self.make_file()
                fd = os.open(self.at(self.files[-1]), os.O_RDWR)
                self.open.append(fd)
                os.lockf(fd, os.F_LOCK, 100)
                os.setxattr(fd, "user.open", b"to the end")
                self.on_both(fd, self.writing(), True)
                path = self.files.pop()     # nothing else may take it away from this site
                if not named:
                    os.unlink(self.at(path))
        self.write_open()

    def write_open(self):
        for fd in self.open:
            self.on_both(fd, self.writing([0, 1, PAGE - 3]), False)
