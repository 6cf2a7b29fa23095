"""A worker on a machine of the real cluster: its program goes there through its input, its log comes back
through its output, in our time. To the engine it looks like the process that a worker is in the lab."""

import contextlib
import itertools
import os
import subprocess
import threading
import time

from .. import oplog, servers, worker
from .clock import Receiver

EVERY, FIRST = 1.0, 0.1     # of the first answers the program's start is a part
LAB = os.path.dirname(os.path.dirname(os.path.realpath(worker.__file__)))
SOURCES = {"drill.oplog": oplog.__file__, "workload": os.path.join(LAB, "workload.py")}
# Reads a line that is a program, and becomes it; the next line is for that one.
BOOT = 'import json; f = open(0, "rb", 0, closefd=False); exec(json.loads(f.readline()))'
MODULES = """
import sys, types
for name, text in {sources!r}:
    m = types.ModuleType(name)
    exec(compile(text, name, "exec"), m.__dict__)
    sys.modules[name] = m
sys.modules["drill"] = types.ModuleType("drill")
sys.modules["drill"].oplog = sys.modules["drill.oplog"]
exec(compile({main!r}, "worker", "exec"), {{"__name__": "__main__", "__file__": "/nowhere/drill/worker.py"}})
"""


def program():
    """The worker with what it imports, as one text."""
    texts = []
    for name, path in SOURCES.items():
        with open(path, encoding="utf-8") as f:
            texts.append((name, f.read()))
    with open(worker.__file__, encoding="utf-8") as f:
        return MODULES.format(sources=texts, main=f.read())


class RemoteWorker:
    """As a subprocess.Popen, as far as the engine looks: stdin.close(), wait(), kill(), returncode."""

    def __init__(self, connections, login, spec):
        self.path = spec["log"]
        self.process = connections.popen(login, ["python3", "-c", BOOT], bufsize=0, stdin=subprocess.PIPE,
                                         stdout=subprocess.PIPE)
        self.receiver, self.lock = Receiver(time.monotonic), threading.Lock()
        self.stdin, self.closed = self, False
        servers.instruct(self.process, program(), {**spec, "log": oplog.STREAM})
        self.ask()
        self.receiving = threading.Thread(target=self.receive, daemon=True)
        self.receiving.start()
        threading.Thread(target=self.ask_again, daemon=True).start()

    def receive(self):
        with open(self.path, "ab", buffering=0) as log:
            while True:
                data = os.read(self.process.stdout.fileno(), 1 << 16)
                if not data:
                    return
                log.write(self.receiver.take(data))

    def ask(self):
        """What time it is there."""
        self.receiver.ask()
        with contextlib.suppress(OSError):  # it has ended
            self.process.stdin.write(b"\n")

    def ask_again(self):
        for seconds in itertools.chain((FIRST, FIRST), itertools.repeat(EVERY)):
            time.sleep(seconds)
            with self.lock:
                if self.closed or self.process.poll() is not None:
                    return
                self.ask()

    def close(self):
        """Of its input."""
        with self.lock:
            if not self.closed:
                self.closed = True
                self.process.stdin.close()

    def wait(self, timeout=None):
        code = self.process.wait(timeout)
        self.receiving.join(timeout)   # all that it said is in the log
        return code

    def kill(self):
        """The connection; the worker ends with its input."""
        self.process.kill()

    @property
    def returncode(self):
        return self.process.returncode
