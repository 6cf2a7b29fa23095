"""Sequences of metadata calls for metadata_random.py: drawing them, making them in a directory, and describing the
tree that results in terms that are the same on every file system."""

import collections
import errno
import os
import random
import stat
import struct
import time

from lab.posix.posix_acls import ACCESS, DEFAULT, GROUP, MASK, OTHERS, OWNER, USER, acl
from lab.posix.posix_calls import RENAME_EXCHANGE, RENAME_NOREPLACE, Opened, checked, libc, read, renameat2

AT_FDCWD, AT_SYMLINK_FOLLOW = -100, 0x400
NAMES = "abcdefgh"
DEPTH_MAX = 3
OPEN_MAX = 6
SET_TIMES = 10**18      # 2001: times that calls set are a little later, all others are much later
MODES = (0o644, 0o600, 0o755, 0o750, 0o777, 0o4755, 0o2750, 0o6775, 0o1777)
IDS = (0, 50, 1001, -1)
CAPABILITY = struct.pack("<5I", 0x02000001, 1 << 13, 0, 0, 0)
XATTRS = (("trusted.a", b"1"), ("trusted.a", b"22"), ("trusted.b", b""), ("security.capability", CAPABILITY))
ACLS = [acl((OWNER, 7), (USER, rights, 1001), (GROUP, 5), (MASK, rights), (OTHERS, 0)) for rights in (5, 7)]

# `number` counts the inodes in the order of their creation. `data`: content, target or device number.
Inode = collections.namedtuple("Inode", "number mode uid gid xattrs links data atime mtime")
Call = collections.namedtuple("Call", "name args elsewhere")


def set_time(ns):
    return ns - SET_TIMES if 0 <= ns - SET_TIMES < 10**15 else "now"


class Player:
    """Makes calls below a directory, which `other` reaches from another site. Their targets are paths below it, or
    the numbers of open files. What a call returns is compared."""

    def __init__(self, root, other):
        self.roots, self.root = (root, other), root
        self.open = {}
        os.mkdir(root, 0o755)
        self.numbers = {os.stat(root).st_ino: 0}

    def play(self, call):
        self.root = self.roots[call.elsewhere]
        try:
            return getattr(self, "do_" + call.name)(*call.args)
        except OSError as e:
            return errno.errorcode[e.errno]

    def at(self, target):
        return self.open[target] if isinstance(target, int) else os.path.join(self.root, target)

    def itself(self, target):
        return {} if isinstance(target, int) else {"follow_symlinks": False}

    def status(self, target):
        return os.stat(self.at(target), **self.itself(target))

    def made(self, target):
        self.numbers.setdefault(self.status(target).st_ino, len(self.numbers))

    def do_create(self, path, mode, flags, number):
        self.open[number] = os.open(self.at(path), os.O_RDWR | os.O_NOFOLLOW | flags, mode)
        self.made(number)

    def do_close(self, number):
        os.close(self.open.pop(number))

    def do_mkfile(self, path, mode, data):
        with Opened(self.at(path), os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode) as fd:
            os.write(fd, data)
        self.made(path)

    def do_mkdir(self, path, mode):
        os.mkdir(self.at(path), mode)
        self.made(path)

    def do_symlink(self, path, target):
        os.symlink(target, self.at(path))
        self.made(path)

    def do_mkfifo(self, path, mode):
        os.mkfifo(self.at(path), mode)
        self.made(path)

    def do_link(self, target, path):
        old, flags = self.at(target), 0
        if isinstance(old, int):
            old, flags = f"/proc/self/fd/{old}", AT_SYMLINK_FOLLOW
        checked(libc.linkat(AT_FDCWD, old.encode(), AT_FDCWD, self.at(path).encode(), flags))

    def do_unlink(self, path):
        os.unlink(self.at(path))

    def do_rmdir(self, path):
        os.rmdir(self.at(path))

    def do_rename(self, old, new, flags):
        renameat2(self.at(old), self.at(new), flags)

    def do_chmod(self, target, mode):
        os.chmod(self.at(target), mode)

    def do_chown(self, target, uid, gid):
        os.chown(self.at(target), uid, gid, **self.itself(target))

    def do_utime(self, target, atime, mtime):
        os.utime(self.at(target), ns=(SET_TIMES + atime, SET_TIMES + mtime), **self.itself(target))

    def do_touch(self, target):
        os.utime(self.at(target), **self.itself(target))

    def do_setxattr(self, target, name, value):
        os.setxattr(self.at(target), name, value, **self.itself(target))

    def do_removexattr(self, target, name):
        os.removexattr(self.at(target), name, **self.itself(target))

    def do_write(self, number, data, off):
        os.pwrite(self.open[number], data, off)

    def do_truncate(self, target, size):
        os.truncate(self.at(target), size)

    def do_fsync(self, target):
        if isinstance(target, int):
            os.fsync(self.open[target])
        else:
            with Opened(self.at(target), os.O_RDONLY) as fd:
                os.fsync(fd)
        return self.numbers[self.status(target).st_ino]

    def do_stat(self, target):
        st = self.status(target)
        return (self.numbers.get(st.st_ino), oct(st.st_mode), st.st_uid, st.st_gid, st.st_nlink,
                0 if stat.S_ISDIR(st.st_mode) else st.st_size, set_time(st.st_atime_ns), set_time(st.st_mtime_ns))

    def do_list(self, path):
        return sorted(os.listdir(self.at(path)))

    def do_pause(self, seconds):
        if self.roots[0] != self.roots[1]:
            time.sleep(seconds)

    def close(self):
        while self.open:
            os.close(self.open.popitem()[1])

    def types(self):
        """{path: its file type}, which is quick to get."""
        found, todo = {".": stat.S_IFDIR}, [""]
        for below in todo:
            for e in sorted(os.scandir(f"{self.roots[0]}/{below}"), key=lambda e: e.name):
                found[below + e.name] = (stat.S_IFLNK if e.is_symlink() else stat.S_IFDIR if e.is_dir() else
                                         stat.S_IFREG if e.is_file() else stat.S_IFIFO)
                if found[below + e.name] == stat.S_IFDIR:
                    todo.append(f"{below}{e.name}/")
        return found

    def tree(self, elsewhere=False):
        """{path: Inode}, with "." for the directory itself."""
        found, todo = {}, ["."]
        for path in todo:
            full = os.path.join(self.roots[elsewhere], path)
            st = os.lstat(full)
            if stat.S_ISDIR(st.st_mode):
                todo += [os.path.normpath(f"{path}/{name}") for name in sorted(os.listdir(full))]
            data = read(full) if stat.S_ISREG(st.st_mode) else os.readlink(full) if stat.S_ISLNK(st.st_mode) else None
            xattrs = tuple((name, os.getxattr(full, name, follow_symlinks=False))
                           for name in sorted(os.listxattr(full, follow_symlinks=False)) if name != "security.selinux")
            found[path] = Inode(self.numbers.get(st.st_ino), oct(st.st_mode), st.st_uid, st.st_gid, xattrs, st.st_nlink,
                                data, set_time(st.st_atime_ns), set_time(st.st_mtime_ns))
        return found


class Drawer:
    """Draws calls that mostly succeed in the local tree, and mostly concern what the last ones did. Each seed leaves
    some kinds of calls out: those that go to the catalog at once empty the queue, which could never grow otherwise."""

    ALWAYS = {"create": 4, "close": 2, "mkdir": 2, "fsync": 1, "unpack": 3}
    SOMETIMES = {"mkfile": 3, "tmpfile": 1, "symlink": 2, "mkfifo": 1, "link": 4, "unlink": 4, "rmdir": 2, "rename": 5,
                 "exchange": 1, "chmod": 5, "chown": 5, "utime": 3, "touch": 1, "setxattr": 1, "acl": 1, "removexattr": 1,
                 "write": 4, "truncate": 2, "stat": 4, "list": 1}
    UNPACKING = ("chown", "chown", "chmod", "chmod", "chmod", "utime", "link", "rename", "setxattr", "fsync")

    def __init__(self, seed, player):
        self.random, self.player = random.Random(seed), player
        some = self.random.choice((0.2, 0.5, 0.8))
        self.weights = self.ALWAYS | {k: w for k, w in self.SOMETIMES.items() if self.random.random() < some}
        self.prepared = self.random.choice((0, 0, 0, 30))      # the first calls are made in the other site,
        self.share = self.random.choice((0, 0, 0, 0.03))       # and this share of the later ones
        self.pauses = self.random.random() < 0.5               # they let the queue leave between two calls on a file
        self.count, self.recent, self.types = 0, [], {}
        self.unpacked, self.planned = None, []

    def next(self):
        self.types, self.count = self.player.types(), self.count + 1
        self.elsewhere = self.count <= self.prepared or self.random.random() < self.share
        while True:
            if not self.planned:
                self.unpacked = None
                self.planned = self.random.choices(list(self.weights), list(self.weights.values()))
            before = list(self.recent)
            name, *args = getattr(self, "draw_" + self.planned.pop(0))()
            if None not in args and not (self.elsewhere and name in ("create", "close", "write")):
                return Call(name, tuple(args), self.elsewhere)
            self.recent = before

    def choose(self, among):
        lately = [x for x in self.recent if x in among]
        if self.unpacked in among:
            return self.unpacked
        if not among:
            return None
        chosen = self.random.choice(lately if lately and self.random.random() < 0.7 else among)
        self.recent = self.recent[-2:] + [chosen]
        return chosen

    def paths(self, *kinds):
        return [path for path, kind in self.types.items() if not kinds or kind in kinds]

    def numbers(self):
        return [] if self.elsewhere else list(self.player.open)

    def target(self, *kinds):
        return self.choose(self.paths(*kinds) + self.numbers())

    def entry(self, *kinds):
        return self.choose([p for p in self.paths(*kinds) if p != "."])

    def place(self):
        """A name that may be taken."""
        below = self.choose([p for p in self.paths(stat.S_IFDIR) if p.count("/") < DEPTH_MAX - 1])
        self.recent.append(os.path.normpath(f"{below}/{self.random.choice(NAMES)}"))
        return self.recent[-1]

    def mode(self):
        return self.random.choice(MODES if self.random.random() < 0.2 else MODES[:5])

    def data(self):
        return self.random.randbytes(self.random.choice((1, 10, 5000)))

    def new_number(self):
        self.recent.append(self.count)
        return self.count if len(self.player.open) < OPEN_MAX else None

    def draw_create(self):
        path = self.place()
        flags = os.O_CREAT | self.random.choice((0, os.O_EXCL, os.O_TRUNC))
        return "create", None if path in self.paths(stat.S_IFIFO) else path, self.mode(), flags, self.new_number()

    def draw_unpack(self):
        """As programs that unpack or copy: a new file, and a few calls on it alone."""
        self.unpacked = os.path.normpath(f"{self.choose(self.paths(stat.S_IFDIR))}/{self.count}")
        self.planned = ["pause"] * self.pauses + self.random.choices(self.UNPACKING, k=self.random.randint(2, 4))
        return "mkfile", self.unpacked, self.mode(), self.data()

    def draw_pause(self):
        return "pause", self.random.uniform(0.002, 0.006)

    def draw_tmpfile(self):
        return "create", self.choose(self.paths(stat.S_IFDIR)), self.mode(), os.O_TMPFILE, self.new_number()

    def draw_close(self):
        return "close", next(iter(self.player.open), None)

    def draw_mkfile(self):
        return "mkfile", self.place(), self.mode(), self.data()

    def draw_mkdir(self):
        return "mkdir", self.place(), self.mode()

    def draw_symlink(self):
        return "symlink", self.place(), f"nowhere{self.count}"

    def draw_mkfifo(self):
        return "mkfifo", self.place(), self.mode()

    def draw_link(self):
        return "link", self.target(stat.S_IFREG, stat.S_IFLNK, stat.S_IFIFO), self.place()

    def draw_unlink(self):
        return "unlink", self.entry(stat.S_IFREG, stat.S_IFLNK, stat.S_IFIFO)

    def draw_rmdir(self):
        return "rmdir", self.entry(stat.S_IFDIR)

    def draw_rename(self):
        old = self.entry() if self.random.random() < 0.3 else self.entry(stat.S_IFREG, stat.S_IFLNK)
        return "rename", old, self.place(), self.random.choice((0, 0, 0, RENAME_NOREPLACE))

    def draw_exchange(self):
        return "rename", self.entry(), self.entry(), RENAME_EXCHANGE

    def draw_chmod(self):
        return "chmod", self.target(stat.S_IFREG, stat.S_IFDIR, stat.S_IFIFO), self.random.choice(MODES)

    def draw_chown(self):
        return "chown", self.target(), *self.random.sample(IDS, 2)

    def draw_utime(self):
        return "utime", self.target(), 2 * self.count, 2 * self.count + 1

    def draw_touch(self):
        return "touch", self.target()

    def draw_setxattr(self):
        return "setxattr", self.target(stat.S_IFREG, stat.S_IFDIR), *self.random.choice(XATTRS)

    def draw_acl(self):
        if self.random.random() < 0.3:
            return "setxattr", self.choose(self.paths(stat.S_IFDIR)), DEFAULT, self.random.choice(ACLS)
        return "setxattr", self.target(stat.S_IFREG, stat.S_IFDIR), ACCESS, self.random.choice(ACLS)

    def draw_removexattr(self):
        name = self.random.choice([ACCESS, DEFAULT] + [name for name, _ in XATTRS])
        return "removexattr", self.target(stat.S_IFREG, stat.S_IFDIR), name

    def draw_write(self):
        return "write", self.choose(self.numbers()), self.data(), self.random.choice((0, 5, 4090))

    def draw_truncate(self):
        """Never to the size that it has: file systems differ in whether that changes mtime."""
        return "truncate", self.target(stat.S_IFREG), 20 + self.count

    def draw_fsync(self):
        return "fsync", self.target(stat.S_IFREG, stat.S_IFDIR)

    def draw_stat(self):
        return "stat", self.target()

    def draw_list(self):
        return "list", self.choose(self.paths(stat.S_IFDIR))
