"""The one client of all systems: the tree's fio, in the guest's site."""

import json
import os
import pathlib
import signal
import subprocess
from typing import Any

from cluster import Failure, wait_for

from . import tree
from .system import HERE, System

# Every page is random data with its offset and a checksum, which every read checks.
PAGES = ["--verify=crc32c", "--verify_interval=4k", "--verify_fatal=1", "--verify_state_save=0"]
INTERRUPTED = 128
Report = dict[str, Any]


def side_by_side(options: list[str], size: int) -> list[str]:
    """In place of a depth, as many jobs of depth 1, each with its part of the image."""
    depth = next((int(word.partition("=")[2]) for word in options if word.startswith("--iodepth=")), 1)
    return [*options, "--iodepth=1", f"--numjobs={depth}", f"--size={size // depth}", f"--offset_increment={size // depth}",
            "--group_reporting"]


class Job:
    """It has opened its image when the constructor returns."""

    count, stopped = 0, False

    def __init__(self, system: System, options: list[str]) -> None:
        Job.count += 1
        self.system, name = system, f"fio{Job.count}"
        self.base = f"{system.sites.directory}/{name}"
        writes = any(option in options for option in ("--rw=write", "--rw=randwrite"))
        if not system.queues:
            options = side_by_side(options, system.sites.image_bytes)
        argv = ["env", "-C", tree.WORK, "fio", "--output-format=json", f"--output={name}.json", f"--name={name}", f"--randseed={Job.count}",
                f"--size={system.sites.image_bytes}", f"--exec_prerun=touch {name}.began", *PAGES,
                f"--do_verify={int(not writes)}", *options]
        with open(self.base + ".log", "w") as log:
            self.process = system.network.popen(HERE, tree.command(*argv), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_for("fio to begin", lambda: os.path.exists(self.base + ".began") or not self.running(), 120, 0.02)

    def running(self) -> bool:
        return self.process.poll() is None

    def stop(self) -> None:
        """It still reports."""
        self.stopped = True
        self.process.send_signal(signal.SIGINT)

    def report(self) -> Report:
        """Waits for its end."""
        code = self.process.wait(300)
        self.system.check_running()
        said = pathlib.Path(self.base + ".json").read_text() if os.path.exists(self.base + ".json") else ""
        if code and not (self.stopped and code == INTERRUPTED):
            raise Failure(f"fio ended with {code}: {pathlib.Path(self.base + '.log').read_text()}{said.partition('{')[0]}")
        report: Report = json.JSONDecoder().raw_decode(said[said.index("{"):])[0]["jobs"][0]
        return report
