"""A copy with flushes that runs beside a drill, and times its calls."""

import os
import random
import threading
import time

from lab.monitoring.watching import expect
from lab.relays.layouts import FAR, NEAR

MIB = 1 << 20
FILE_MIB, FLUSH_MIB = 48, 12
DATA = random.Random(1).randbytes(2 * MIB)


class Copy(threading.Thread):
    def __init__(self, path):
        super().__init__(daemon=True)
        self.fd, self.ends, self.written = os.open(path, os.O_CREAT | os.O_WRONLY, 0o644), False, 0
        self.longest, self.called = 0.0, time.monotonic()

    def timed(self, call, *arguments):
        self.called = time.monotonic()
        call(self.fd, *arguments)
        self.longest = max(self.longest, time.monotonic() - self.called)

    @staticmethod
    def piece(number):
        return DATA[number * 4099 % MIB:][:MIB]

    def run(self):
        while not self.ends or self.written % FLUSH_MIB:
            self.timed(os.pwrite, self.piece(self.written), self.written % FILE_MIB * MIB)
            self.written += 1
            if self.written % FLUSH_MIB == 0:
                self.timed(os.fdatasync)
        os.close(self.fd)

    def lap(self, seconds):
        """The longest call in that time, also if it has not ended."""
        self.longest = 0.0
        time.sleep(seconds)
        expect(self.is_alive(), "the copy has failed")
        return max(self.longest, time.monotonic() - self.called)

    def expected(self):
        return b"".join(self.piece(at + (self.written - 1 - at) // FILE_MIB * FILE_MIB) for at in range(FILE_MIB))

    def end(self, cluster):
        self.ends = True
        self.join(60)
        cluster.network.set_links(rate=0)
        cluster.wait_healthy()
        for site in NEAR, FAR:
            with open(f"{cluster.mount(site)}/copy", "rb") as f:
                expect(f.read() == self.expected(), f"{site} reads other bytes")
