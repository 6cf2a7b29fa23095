"""Commits numbered pages to a file, and finds the last commit that it holds."""

import contextlib
import multiprocessing
import os
import time

from lab.monitoring.watching import expect

PAGE, PAGES = 4096, 256


def page(number):
    return number.to_bytes(8, "little") * (PAGE // 8)


class Committer(multiprocessing.Process):
    """Commit n overwrites page n % PAGES. Its journal has when each began and ended."""

    def __init__(self, path, journal):
        super().__init__(daemon=True)
        self.path, self.journal = path, journal
        open(journal, "w").close()

    def run(self):
        with contextlib.suppress(OSError), open(self.path, "w+b", buffering=0) as f, open(self.journal, "a", 1) as journal:
            f.write(bytes(PAGE * PAGES))
            os.fsync(f.fileno())
            for number in range(1, 1 << 30):
                began = time.monotonic()
                os.pwrite(f.fileno(), page(number), number % PAGES * PAGE)
                os.fdatasync(f.fileno())
                journal.write(f"{began} {time.monotonic()}\n")
                time.sleep(0.02)

    def commits(self):
        with open(self.journal) as f:
            return [tuple(map(float, line.split())) for line in f if line.endswith("\n")]

    def end(self):
        self.kill()
        self.join()


def last_commit(path):
    """Fails unless the file has all commits up to that one, and no other."""
    with open(path, "rb") as f:
        pages = [f.read(PAGE) for _ in range(PAGES)]
    last = max(int.from_bytes(p[:8], "little") for p in pages)
    expect(pages == [page(max(0, last - (last - i) % PAGES)) for i in range(PAGES)], f"{path} is no state of its writer")
    return last
