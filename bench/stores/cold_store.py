"""One core server with a large synthetic image, on the disks that cold_disk.c models, and its guests by NBD.

All files lie in a tmpfs, in which the data file stays sparse."""

import contextlib
import ctypes
import json
import mmap
import os
import pathlib
import random
import signal
import struct
import subprocess
import threading
import time
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from lab.nbd import nbd_lab
from cluster import Cluster, Failure, has_ended, run, wait_for
from guests import MIB, PAGE

TABLE_BYTES = 64 * PAGE     # what one page table of the index covers
INDEX, DATA = 0, 1
FUA = 1
PATIENCE_S = 1800


class State(ctypes.Structure):
    """As `struct state` in cold_disk.c."""
    _fields_ = [("read_us", ctypes.c_int64 * 2),
                *((name, ctypes.c_int64) for name in
                  ("channels", "index_apart", "budget_pages", "drop", "loop_thread", "reads_by_loop")),
                *((name, ctypes.c_int64 * 2) for name in ("reads", "bytes_read", "bytes_written"))]


class Model(NamedTuple):
    gib: int            # of the image
    mib_a_tib: int      # of the index that stay in memory; 0: all
    read_us: int
    channels: int
    index_us: int       # of a read from the index's own device; 0: it shares the data's


class Counts(NamedTuple):
    seconds: float
    faults: int         # of the event loop
    reads_by_loop: int
    index_reads: int
    index_pages_written: float
    data_bytes_read: int

    @property
    def waits(self) -> int:
        """Linux does not count a fault that a signal interrupts, and the model does not see one that waits for another
        thread's read."""
        return max(self.faults, self.reads_by_loop)


class Image:
    """Requests go to the first pages of page tables. Each read is compared with what was written."""

    def __init__(self, store: "Store", name: str) -> None:
        self.client = nbd_lab.Raw(store.socket, name)
        self.tables = self.client.size // TABLE_BYTES
        self.written = store.written.setdefault(name, set())
        self.ends = 0.0

    def anywhere(self, count: int = 1 << 60) -> Iterator[int]:
        return (random.randrange(self.tables) for _ in range(count))

    def run(self, kind: int, tables: Iterable[int], depth: int = 32, seconds: float = PATIENCE_S, rest: float = 0) -> list[float]:
        """The times of the requests in ms, sorted. A write is a commit."""
        self.ends = time.monotonic() + seconds
        requests, times, writes = enumerate(tables), list[float](), kind == nbd_lab.WRITE
        sent: dict[int, tuple[int, float]] = {}
        while True:
            while len(sent) < depth and time.monotonic() < self.ends and (request := next(requests, None)):
                cookie, table = request
                sent[cookie] = table, time.monotonic()
                self.client.send(kind, table * TABLE_BYTES, PAGE, content(table) if writes else b"", FUA if writes else 0, cookie)
            if not sent:
                return sorted(times)
            error, cookie = self.client.reply()
            table, began = sent.pop(cookie)
            if error:
                raise Failure(f"a request at {table * TABLE_BYTES} failed: {os.strerror(error)}")
            if writes:
                self.written.add(table)
            elif self.client.take(PAGE) != (content(table) if table in self.written else bytes(PAGE)):
                raise Failure(f"the page at {table * TABLE_BYTES} differs from what was written")
            times.append(1e3 * (time.monotonic() - began))
            if rest:
                time.sleep(rest)


def content(table: int) -> bytes:
    return struct.pack("<Q", table + 1) * (PAGE // 8)


class Store:
    """The cluster has one site. Its second core server does not run until add_core(). `large` is the image, and `small`
    a neighbour's. Reads take no time outside of cold()."""

    def __init__(self, programs: str, root: str, model: Model) -> None:
        self.model, self.root = model, root
        # A server takes 2 % of its capacity in advance, which is memory here until its data lies behind the model.
        options = {"core": {"capacity": "32GiB", "journal": "128MiB"},
                   "access": {"nbd": "yes", "nbd_directory": f"{root}/nbd"}}
        self.cluster = Cluster(programs, root, sites=1, cores=2, options=options)
        self.core, self.second_core = self.cluster.of("core")
        self.cluster.servers.remove(self.second_core)
        self.access, = self.cluster.of("access")
        self.mount, self.socket = self.access.mount, f"{root}/nbd/socket"
        self.written: dict[str, set[int]] = {}
        pathlib.Path(root, "state").write_bytes(bytes(ctypes.sizeof(State)))
        with open(f"{root}/state", "r+b") as f:
            self.disk = State.from_buffer(mmap.mmap(f.fileno(), 0))
        self.disk.channels, self.disk.index_apart = model.channels, model.index_us > 0
        self.disk.budget_pages = model.mib_a_tib * model.gib * MIB // 1024 // PAGE

    def create_files(self) -> int:
        """Returns the inode of the image."""
        self.cluster.start()
        for name in ("small", "large"):
            nbd_lab.make_file(self.access, name, 4 * MIB if name == "small" else self.model.gib << 30, bytes(4 * MIB))
        inode = os.stat(f"{self.mount}/large").st_ino
        self.access.stop()      # it knows which blocks it has written
        self.core.stop()
        return inode

    def start_access(self) -> None:
        pathlib.Path(self.socket).unlink(missing_ok=True)
        self.access.start()
        self.cluster.wait_mounted()
        wait_for("the socket of NBD", lambda: os.path.exists(self.socket))

    def start_core(self) -> None:
        """Until it serves."""
        def starts() -> int:
            if crashed := self.cluster.crashed():
                raise Failure("ended by themselves: " + "\n".join(crashed))
            return pathlib.Path(self.core.base + ".log").read_bytes().count(b" core.up: ")
        self.core.wait_gone()
        before = starts()
        self.core.start()
        self.disk.loop_thread, self.disk.reads_by_loop = self.core.process.pid, 0
        wait_for("the core server to start", lambda: starts() > before, PATIENCE_S, 0.02)

    def stop_core(self, how: int = signal.SIGTERM) -> None:
        """It stays a zombie until the next start, so that counts() still works."""
        self.core.signal(how)
        wait_for("the core server to end", lambda: has_ended(self.disk.loop_thread), PATIENCE_S, 0.02)

    def restart_core(self) -> None:
        """That makes a checkpoint, and empties the server's own cache."""
        self.stop_core()
        self.start_core()

    def add_core(self) -> None:
        self.cluster.servers.append(self.second_core)
        self.second_core.write_config()
        self.second_core.format()
        self.second_core.start()

    def command(self, *words: str) -> str:
        return run(self.cluster.distcloud_argv("--timeout", f"{PATIENCE_S}s", *words))

    def stats(self) -> Any:
        return json.loads(self.command("--json", "server", "show", str(self.core.id)))

    def own_mib(self) -> float:
        """The core server's memory, without what it maps of files."""
        lines = pathlib.Path(f"/proc/{self.disk.loop_thread}/status").read_text().splitlines()
        return sum(int(line.split()[1]) for line in lines if line.startswith(("RssAnon", "RssShmem"))) / 1024

    def counts(self, since: Counts = Counts(0, 0, 0, 0, 0, 0)) -> Counts:
        disk, pid = self.disk, self.disk.loop_thread
        faults = int(pathlib.Path(f"/proc/{pid}/task/{pid}/stat").read_text().rpartition(")")[2].split()[9])
        now = (time.monotonic(), faults, disk.reads_by_loop, disk.reads[INDEX], disk.bytes_written[INDEX] / PAGE,
               disk.bytes_read[DATA])
        return Counts._make(a - b for a, b in zip(now, since))

    def drop_index(self) -> None:
        self.disk.drop = self.model.mib_a_tib > 0
        wait_for("the index to leave the memory", lambda: not self.disk.drop)

    @contextlib.contextmanager
    def cold(self, index_takes_time: bool = True) -> Iterator[None]:
        self.disk.read_us[:] = (self.model.index_us or self.model.read_us) * index_takes_time, self.model.read_us
        try:
            yield
        finally:
            self.disk.read_us[:] = 0, 0

    @contextlib.contextmanager
    def neighbour(self) -> Iterator[list[float]]:
        """It commits, and rests for 20 ms, again and again. Afterwards the list has its times."""
        image, times, errors = Image(self, "small"), list[float](), list[Exception]()

        def commit() -> None:
            try:
                times.extend(image.run(nbd_lab.WRITE, iter(int, 1), depth=1, rest=0.02))
            except (Failure, OSError) as e:
                errors.append(e)
        image.run(nbd_lab.WRITE, [0])
        thread = threading.Thread(target=commit, daemon=True)
        thread.start()
        time.sleep(0.05)
        yield times
        image.ends = 0
        thread.join()
        if errors:
            raise errors[0]
        image.client.leave()


@contextlib.contextmanager
def cold_store(bindir: str, programs: str, root: str, model: Model, all_sums: bool = False,
               data_directory: bool = False) -> Iterator[Store]:
    """bindir has today's tools, and `programs` the servers. Without all_sums only the pages that Image uses can be read,
    and the store is made much faster. The caller has namespaces of its own."""
    with contextlib.ExitStack() as stack:
        run(["mount", "-t", "tmpfs", "-o", "size=64T", "cold", root])
        stack.callback(run, ["umount", "--lazy", root])
        store = Store(programs, root, model)
        stack.callback(store.cluster.kill_all)
        if data_directory:
            store.core.options["data_directory"] = f"{root}/slow"
            os.mkdir(f"{root}/slow")
        inode = store.create_files()
        index, data = f"{store.core.directory}/index", f"{store.core.options.get('data_directory', store.core.directory)}/data"
        run([f"{bindir}/enlarge_store", *([] if all_sums else ["--first-sums"]), data, index, str(model.gib), str(inode)])
        os.mkdir(f"{root}/model")
        process = subprocess.Popen([f"{bindir}/cold_disk", f"{root}/state", f"{index}/data.mdb", data, f"{root}/model"])
        stack.enter_context(process)
        stack.callback(process.kill)
        stack.callback(store.cluster.kill_all)     # before the model, for which a page fault may be waiting
        wait_for("the model of the disks", lambda: os.path.exists(f"{root}/model/index"))
        run(["mount", "--bind", f"{root}/model/index", f"{index}/data.mdb"])
        run(["mount", "--bind", f"{root}/model/data", data])
        store.core.options["capacity"] = f"{model.gib * 3 // 2 + 8}GiB"
        store.core.write_config()
        if not model.mib_a_tib:
            subprocess.run(["cat", f"{root}/model/index"], stdout=subprocess.DEVNULL, check=True)
        store.start_core()
        store.start_access()
        yield store
        store.cluster.check_running(store.core.site)
