"""A file system of its own for a core server, whose requests are counted, and can take as long as a spinning disk's."""

import contextlib
import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterator
from typing import Any, NamedTuple

from cluster import run, wait_for

SECTOR = 512


class Counts(NamedTuple):
    reads: int
    bytes_read: int
    writes: int


class Disk(NamedTuple):
    file: str
    stat: pathlib.Path

    def spin(self, on: bool) -> None:
        os.chmod(self.file, 0o600 if on else 0o700)

    def counts(self, since: Counts = Counts(0, 0, 0)) -> Counts:
        """Flushes are no writes."""
        n = [int(word) for word in self.stat.read_text().split()]
        return Counts(n[0] - since.reads, n[2] * SECTOR - since.bytes_read, n[4] - n[15] - since.writes)


@contextlib.contextmanager
def own_disk(core: Any, bindir: str) -> Iterator[Disk]:
    """The server is killed at the end, and its data is gone."""
    image, file, before = core.base + ".img", core.base + ".disk", core.base + ".before"
    core.stop()
    with contextlib.ExitStack() as stack:
        run(["mkfs.ext4", "-q", "-m0", "-N1024", "-J", "size=64", "-E", "lazy_itable_init=1", image, "64G"])
        stack.callback(os.unlink, image)
        pathlib.Path(file).touch()
        model = stack.enter_context(subprocess.Popen([os.path.join(bindir, "spinning_disk"), image, file]))
        stack.callback(model.terminate)
        wait_for("the model of a disk", lambda: os.path.getsize(file) > 0)
        os.rename(core.directory, before)
        os.mkdir(core.directory)
        run(["mount", "-o", "loop,noinit_itable", file, core.directory])
        stack.callback(run, ["umount", core.directory])
        stack.callback(core.kill)
        os.rmdir(core.directory + "/lost+found")
        run(["cp", "-a", "--sparse=never", before + "/.", core.directory])
        shutil.rmtree(before)
        core.start()
        device = os.stat(core.directory).st_dev
        disk = Disk(file, pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat"))
        stack.callback(disk.spin, False)
        yield disk
