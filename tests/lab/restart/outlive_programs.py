"""Programs that must not notice a restart. Each is a process, works until it is told to end, and then compares all that
it has written with what another site reads. They sync as little as they can."""

import errno
import fcntl
import itertools
import mmap
import os
import random
import sqlite3
import struct
import time

from lab.posix import drawn_calls, metadata_sequence
from lab.posix.posix_calls import expect, fails, read, write
from cluster import Failure

PAGE = 4096
PACE = 0.003
F_OFD_SETLK, F_OFD_SETLKW = 37, 38
WHOLE, NOTHING = (struct.pack("hhqqi4x", kind, 0, 0, 0, 0) for kind in (fcntl.F_WRLCK, fcntl.F_UNLCK))


class Stage:
    """What a program gets: its directory in its own site and in another, and its turns."""

    def __init__(self, name, here, there, local, seed, shared, place):
        self.name, self.here, self.there, self.local = name, here, there, local
        self.seed, self.random = seed, random.Random(seed)
        self.shared, self.place = shared, place     # [0]: it is time to end; [place]: its turns so far

    def turns(self, pace=PACE):
        for n in itertools.count(1):
            if self.shared[0]:
                return
            yield n
            self.shared[self.place] = n
            time.sleep(pace)

    def paths(self, name=None):
        return f"{self.here}/{name or self.name}", f"{self.there}/{name or self.name}"


def same(what, got, want):
    if got != want:
        at = next((i for i, (x, y) in enumerate(zip(got, want)) if x != y), min(len(got), len(want)))
        raise Failure(f"{what}: {len(got)} bytes, expected {len(want)}; the first difference is at {at}")


def calls(stage, second=None):
    """Random calls in two sites beside a model."""
    run = drawn_calls.Run([stage.here, second or stage.there], stage.seed)
    for n in stage.turns():
        try:
            run.step()
        except OSError as e:
            run.wrong(f"call {n}, {run.what}", e, "no error")
    run.what = "read at the end"
    for f in run.files:
        same(f.name, read(f"{stage.there}/random{stage.seed}/{f.name}"), f.content)
    run.end()


def calls_alone(stage):
    """The same in one site, which keeps its leases."""
    calls(stage, stage.here)


def metadata(stage):
    """Random changes of names and attributes beside a local file system."""
    for n in stage.turns():
        metadata_sequence.compare_whole(metadata_sequence.Sequence(stage.seed + n, stage.local, [stage.here, stage.there]))


def image(stage):
    """A guest with cache=none that never flushes."""
    here, there = stage.paths()
    fd, model, buffer = os.open(here, os.O_RDWR | os.O_CREAT | os.O_DIRECT), bytearray(8 << 20), mmap.mmap(-1, 1 << 20)
    os.ftruncate(fd, len(model))
    for n in stage.turns():
        length = stage.random.choice((512, PAGE, PAGE, PAGE, 16 * PAGE, 16 * PAGE, 200 * PAGE))
        at, view = stage.random.randrange(0, len(model) - length, 512), memoryview(buffer)[:length]
        if n % 4 == 0:
            os.preadv(fd, [view], at)
            same(f"a read at {at}", bytes(view), model[at:at + length])
        else:
            model[at:at + length] = view[:] = struct.pack("Q", n) * (length // 8)
            expect("written", os.pwrite(fd, view, at), length)
    same("the image", read(there), model)


def reads(stage, length=1 << 20):
    """Keeps the kernel copying answers."""
    here, model = stage.paths()[0], stage.random.randbytes(8 << 20)
    write(here, model)
    fd, buffer = os.open(here, os.O_RDONLY | os.O_DIRECT), mmap.mmap(-1, length)
    for n in stage.turns(0):
        at = n * length % len(model)
        os.preadv(fd, [buffer], at)
        same(f"a read at {at}", buffer[:], model[at:at + length])


def small_reads(stage):
    reads(stage, 4 * PAGE)


def mapping(stage):
    """Another site's reads have the kernel write its pages."""
    here, there = stage.paths()
    model = bytearray(64 * PAGE)
    write(here, model)
    with open(here, "r+b") as f, mmap.mmap(f.fileno(), len(model)) as view:
        for n in stage.turns():
            at = stage.random.randrange(0, len(model), 8)
            model[at:at + 8] = view[at:at + 8] = struct.pack("Q", n)
            if n % 20 == 0:
                same("the mapping", view[:], model)
            if n % 100 == 0:
                view.flush()
                same("the mapped file", read(there), model)
    same("the mapped file", read(there), model)


def appends(stage):
    """Mostly in one site. Each record is there once."""
    fds, model = [os.open(p, os.O_WRONLY | os.O_CREAT | os.O_APPEND) for p in stage.paths()], bytearray()
    for n in stage.turns():
        record = b"%d\n" % n * stage.random.choice((1, 1, 400))
        expect("appended", os.write(fds[n % 50 == 0], record), len(record))
        model += record
    same("the log", read(stage.paths()[1]), model)


def deleted(stage):
    """Files without a name, one of which another site has deleted."""
    here, there = stage.paths()
    fds = [os.open(stage.here, os.O_RDWR | os.O_TMPFILE)]
    for path in (here, there):
        fds.append(os.open(here, os.O_RDWR | os.O_CREAT | os.O_EXCL))
        os.unlink(path)
    for n in stage.turns(0.01):
        fd = fds[n % 3]
        if n > 3:
            expect("what it wrote last", os.pread(fd, 8, (n - 3) % 90 * PAGE), struct.pack("Q", n - 3))
        os.pwrite(fd, struct.pack("Q", n), n % 90 * PAGE)
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        expect("links", os.fstat(fd).st_nlink, 0)


def renames(stage):
    """So many new files in a row that the directory is delegated. A listing is open all the time."""
    here, there = stage.paths()
    os.mkdir(here)
    model, listing = {}, os.open(here, os.O_RDONLY)
    for n in stage.turns():
        name, data = f"f{stage.random.randrange(200)}", b"%d" % n * stage.random.choice((1, 1000))
        write(f"{here}/new", data, "xb")
        os.rename(f"{here}/new", f"{here}/{name}")
        model[name] = data
        if n % 7 == 0:
            os.unlink(f"{here}/{name}")
            del model[name]
        if n % 100 == 0:
            expect("the names", sorted(os.listdir(listing)), sorted(model))
        if n % 1000 == 0:
            os.fsync(listing)
    expect("the names", sorted(os.listdir(there)), sorted(model))
    for name, data in model.items():
        same(name, read(f"{there}/{name}"), data)


def held_locks(stage):
    """It holds three kinds of lock all the time, and nobody else gets them."""
    takes = {"ofd": lambda fd: fcntl.fcntl(fd, F_OFD_SETLK, WHOLE),
             "flock": lambda fd: fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB),
             "posix": lambda fd: fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)}
    fds = {kind: [os.open(p, os.O_RDWR | os.O_CREAT) for p in stage.paths(f"{stage.name}-{kind}")] for kind in takes}
    for kind, take in takes.items():
        take(fds[kind][0])
    for _ in stage.turns(0.03):
        for kind, take in takes.items():
            fails(errno.EAGAIN, f"the {kind} lock in another site", take, fds[kind][1])
    for kind in takes:
        os.close(fds[kind][0])
    fcntl.fcntl(fds["ofd"][1], F_OFD_SETLKW, WHOLE)
    fcntl.flock(fds["flock"][1], fcntl.LOCK_EX)
    fcntl.lockf(fds["posix"][1], fcntl.LOCK_EX)


def counter(stage):
    """Programs of two sites wait for locks, and count under them: each its own turns, and both the sum."""
    fd = os.open(stage.paths("counter")[0], os.O_RDWR | os.O_CREAT)
    for n in stage.turns(0.02):
        fcntl.flock(fd, fcntl.LOCK_EX)
        fcntl.fcntl(fd, F_OFD_SETLKW, WHOLE)
        counts = list(struct.unpack("64Q", os.pread(fd, 512, 0).ljust(512, b"\0")))
        expect("its count, and the sum", (counts[stage.place], counts[0]), (n - 1, sum(counts[1:])))
        counts[0], counts[stage.place] = counts[0] + 1, n
        os.pwrite(fd, struct.pack("64Q", *counts), 0)
        fcntl.fcntl(fd, F_OFD_SETLK, NOTHING)
        fcntl.flock(fd, fcntl.LOCK_UN)


def database(stage, name="database", mode="delete"):
    """SQLite, in one database with another site."""
    here, there = stage.paths(name)
    db, n = sqlite3.connect(here, timeout=300, isolation_level=None), 0
    db.execute(f"pragma journal_mode={mode}")
    db.execute("create table if not exists t(who, n, filler)")
    for n in stage.turns(0.05):
        db.execute("insert into t values(?, ?, ?)", (stage.place, n, stage.random.randbytes(700)))
    db.close()
    db = sqlite3.connect(there, timeout=300)
    expect("the check", db.execute("pragma integrity_check").fetchall(), [("ok",)])
    expect("its rows", [r[0] for r in db.execute("select n from t where who = ? order by n", (stage.place,))],
           list(range(1, n + 1)))


def database_wal(stage):
    """A write-ahead log has its index in a shared mapping."""
    database(stage, stage.name, "wal")


FIRST_SITE = (calls, calls_alone, metadata, image, mapping, appends, deleted, renames, held_locks, counter, database,
              database_wal)
MOSTLY_READING = (reads, small_reads, image, mapping, held_locks, counter, database)
SECOND_SITE = (image, renames, held_locks, counter, database)
