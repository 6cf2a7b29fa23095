"""The machine that has the job: its commands with their clock and time zone, its target, and its notifications."""

import contextlib
import dataclasses
import json
import math
import os
import shutil
import signal
import subprocess
import time

from lab.install.bootstrapped import faketime
from cluster import run, wait_for

PATIENCE_S = 300
KEEP_MESSAGES = '#!/bin/sh\ncat >>"{}"\n'


@dataclasses.dataclass
class Answer:
    code: int
    out: str
    said: str       # on standard error

    @property
    def json(self):
        return json.loads(self.out or "null")

    def __str__(self):
        return f"exit code {self.code}\n{self.said}{self.out[:3000]}"


def local_time(seconds, zone):
    """As `backup list` has to print it."""
    os.environ["TZ"] = zone
    time.tzset()
    try:
        return time.strftime("%F %T %Z", time.localtime(seconds))
    finally:
        del os.environ["TZ"]
        time.tzset()


def clock_ahead(seconds):
    return dict(word.split("=", 1) for word in faketime(f"{math.ceil(seconds):+}").split()) | {"NO_FAKE_STAT": "1"}


class Host:
    """It is in the first site, which never fails, and has that site's vote."""

    def __init__(self, cluster, program="distcloud", environment=None):
        self.cluster, self.program, self.environment = cluster, f"{cluster.bindir}/{program}", environment or {}
        self.mount, self.own = cluster.mount(cluster.sites[0]), f"{cluster.root}/host"
        self.config = cluster.of("hint")[0].config      # the jobs and notify.d lie beside it
        self.target, self.restored = f"{self.own}/disk/backups", f"{self.own}/restored"
        self.minutes, self.messages_read = 0, 0
        self.beside_config = set(os.listdir(os.path.dirname(self.config)))
        os.makedirs(self.own, exist_ok=True)
        for place, size in ((self.own, "64M"), (os.path.dirname(self.target), "48M"), ("/run", "1M")):
            os.makedirs(place, exist_ok=True)
            run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=755", "story", place])
        os.mkdir(self.target)
        os.mkdir(programs := f"{os.path.dirname(self.config)}/notify.d")
        with open(os.open(f"{programs}/keep", os.O_WRONLY | os.O_CREAT, 0o700), "w") as f:
            f.write(KEEP_MESSAGES.format(f"{self.own}/messages"))
        open(f"{self.own}/messages", "w").close()

    def close(self):
        """The next story gets a machine that remembers nothing."""
        run(["umount", "--lazy", "/run", self.own])
        for name in set(os.listdir(place := os.path.dirname(self.config))) - self.beside_config:
            (shutil.rmtree if os.path.isdir(f"{place}/{name}") else os.unlink)(f"{place}/{name}")

    # --- commands ---

    def start(self, words, at=None, zone="UTC0", before=(), environment=None):
        """at: what its clock shows. The command before it, such as strace, keeps the real one."""
        own = {"TZ": zone, **self.environment, **(clock_ahead(at - time.time()) if at else {}), **(environment or {})}
        return subprocess.Popen([*before, "env", *(f"{name}={value}" for name, value in own.items()), self.program,
                                 "--config", self.config, *map(str, words)], start_new_session=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, errors="replace")

    def finish(self, process):
        try:
            out, said = process.communicate(timeout=PATIENCE_S)
        except BaseException:
            os.killpg(process.pid, signal.SIGKILL)
            raise
        return Answer(process.returncode, out, said)

    def ask(self, *words, **how):
        return self.finish(self.start(["--json", *words], **how))

    def signalled(self, call, number, name):
        """For `before`: each of the command's processes gets the signal at its system call with that number."""
        open(f"{self.own}/trace", "w").close()
        return ["strace", "-fq", "-o", f"{self.own}/trace", "-e", f"trace={call}", "-e", f"inject={call}:signal={name}:when={number}"]

    def has_traced(self, words):
        with open(f"{self.own}/trace") as f:
            return words in f.read()

    @contextlib.contextmanager
    def stopped(self, call, number, then, *words, **how):
        """The command stands still after that system call, unless it ends before. At the end all its processes get the
        signal `then`. Yields a list for its answer."""
        process, answer = self.start(["--json", *words], before=self.signalled(call, number, "STOP"), **how), []
        try:
            wait_for(f"{words} to reach {call}", lambda: process.poll() is not None or self.has_traced("stopped by SIGSTOP"), PATIENCE_S, 0.02)
            yield answer
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, then)
            answer.append(self.finish(process))

    def status(self):
        return wait_for("a status", lambda: (answer := self.ask("status")).code in (0, 1) and answer.json, 120, 0.2)

    # --- the target ---

    def free_bytes(self):
        return shutil.disk_usage(os.path.dirname(self.target)).free

    def fill_target(self, free):
        """Its file system shrinks, which costs no memory."""
        used = shutil.disk_usage(disk := os.path.dirname(self.target)).used
        run(["mount", "-o", f"remount,size={used + free}", disk])

    def unplug_target(self, leaves_directory):
        os.rename(self.target, f"{self.target}-away")
        if leaves_directory:
            os.mkdir(self.target)

    def repair_target(self):
        run(["mount", "-o", "remount,size=48M", os.path.dirname(self.target)])
        if os.path.exists(f"{self.target}-away"):
            os.rename(f"{self.target}-away", self.target)       # which fails if a run has written to the empty directory

    def take_restored(self):
        """{name: bytes} of what a restore has written, which is then removed."""
        found = {}
        for place, _, names in os.walk(self.restored):
            for name in names:
                with open(f"{place}/{name}", "rb") as f:
                    found[os.path.relpath(f.name, self.restored)] = f.read()
        shutil.rmtree(self.restored, ignore_errors=True)
        return found

    # --- notifications ---

    def notify(self, minutes_later):
        """The timer's run, with all clocks moved on. Returns its answer, and the messages that it has sent."""
        self.minutes += minutes_later
        answer = self.ask("--timeout", "60s", "notify", "run",
                          environment=clock_ahead(60 * self.minutes) | {"FAKETIME_DONT_FAKE_MONOTONIC": "0"})
        with open(f"{self.own}/messages") as f:
            new = f.read().splitlines()[self.messages_read:]
        self.messages_read += len(new)
        return answer, [json.loads(line) for line in new]
