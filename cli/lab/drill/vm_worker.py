#!/usr/bin/env python3
"""The virtual machine of a drill: QEMU on the mount of its site, as a program on a host there would run it. The guest
writes to its own filesystem and says on its console what fsync acknowledged, which is logged as of any worker.

usage: vm_worker.py    the first line of its input is a JSON object; the guest is shut down when its input ends

{"log": PATH, "path": the image, "slots": files that the guest writes in turn, "number": its own,
 "to": {"within": command line of the other site, "path": the image there, "address": where a QEMU there listens}}
A line `move` has it migrate there while it runs, once. What became of that is in LOG.moves."""

import json
import os
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
import qemu  # noqa: E402
from cluster import Failure, wait_for  # noqa: E402
from drill import oplog  # noqa: E402

PAGE = 4096
PORT = 4444
MIGRATES_SECONDS = 60
HANGS_SECONDS = 45      # sooner than the drill gives up on this worker: what is wrong is to be said
EIO = 5
# Overwrites the file n modulo SLOTS with n, in place, and says so when it is durable in the guest.
LOOP = ("n=0; while [ ! -e /tmp/stop ]; do n=$((n+1)); echo $n | dd of=/mnt/f$((n%{slots})) bs=4k count=1 "
        "conv=notrunc,sync,fsync 2>/dev/null && echo w $n || echo e $n; done &")


class Machine:
    def __init__(self, spec):
        self.spec, self.log = spec, oplog.Log(spec["log"])
        self.last = None        # when the write before ended
        self.moves = []

    def note(self, line):
        words = line.split()
        if len(words) != 2 or words[0] not in ("w", "e") or not words[1].isdigit():
            return False
        n, now = int(words[1]), time.monotonic()
        begin, slot = self.last or now, n % self.spec["slots"]
        self.log.add(oplog.START, begin, begin, slot, n, PAGE, self.spec["number"])
        if words[0] == "w":
            self.log.add(oplog.DONE, begin, now, slot, n, PAGE, self.spec["number"])
        else:
            self.log.add(oplog.ERROR, begin, now, slot, n, code=EIO)
        self.last = now
        return True

    def start(self, path, extra=(), within=()):
        name = f"{self.spec['log']}.qmp{len(self.moves)}"
        if os.path.exists(name):
            os.unlink(name)
        guest = qemu.Guest(path, "raw", ["-qmp", f"unix:{name},server=on,wait=off", *extra], within, self.note)
        return guest, name

    def boot(self):
        self.guest, self.qmp = self.start(self.spec["path"])
        code = self.guest.ready()
        if code:
            raise Failure(f"the guest's fsck ended with {code} at its first start")
        self.guest.command(LOOP.format(slots=self.spec["slots"]))

    def move(self):
        """To the other site: a QEMU there takes over its memory, then its disk, which is the same file."""
        to, begin, source = self.spec["to"], time.monotonic(), self.guest
        told = {"begin": begin, "end": None, "why": ""}
        self.moves.append(told)
        self.tell_moves()
        try:
            target, name = self.start(to["path"], ["-incoming", f"tcp:{to['address']}:{PORT}"], to["within"])
            qemu.Qmp(name).close()
            self.migrate(to["address"])
            self.go_on(name)
            self.guest, self.qmp, told["end"] = target, name, time.monotonic()
            source.kill()
        except Failure as e:
            told["why"] = str(e)
            self.log.add(oplog.ERROR, begin, time.monotonic(), code=EIO)
        self.tell_moves()

    def tell_moves(self):
        """Also of one that is under way: this process may be killed."""
        with open(self.spec["log"] + ".new", "w") as f:
            json.dump(self.moves, f)
        os.replace(self.spec["log"] + ".new", self.spec["log"] + ".moves")

    def go_on(self, name):
        """Where it arrived, which the other side does not wait for."""
        monitor = qemu.Qmp(name)
        wait_for("the machine to arrive", lambda: monitor.do("query-status")["status"] != "inmigrate", every=0.01)
        monitor.do("cont")
        monitor.close()

    def migrate(self, address):
        """The guest rests while its memory is sent. QEMU without KVM misses pages that are written meanwhile, which its
        commit 9458a9a1df1a made rare: on any disk, one guest in about 50 panics where it arrives."""
        monitor = qemu.Qmp(self.qmp)
        monitor.do("stop")
        monitor.do("migrate", uri=f"tcp:{address}:{PORT}")

        def over():
            status = monitor.do("query-migrate").get("status")
            if status in ("failed", "cancelled"):
                raise Failure(f"migration {status}")
            return status == "completed"
        try:
            wait_for("the migration to end", over, MIGRATES_SECONDS, 0.02)
        except Failure:
            monitor.do("cont")
            raise
        finally:
            monitor.close()

    def shut_down(self):
        try:
            self.guest.command("echo >/tmp/stop; wait; rm /tmp/stop", HANGS_SECONDS)
        except Failure as e:
            raise Failure(f"{e}\n{self.state()}") from None
        self.guest.shut_down()

    def state(self):
        """Of a machine that hangs: does its processor run, and what has its disk to do?"""
        try:
            monitor = qemu.Qmp(self.qmp, 5)
            return "\n".join([f"QEMU: {monitor.do('query-status')}",
                              *(f"{d['device']}: {d['stats']}" for d in monitor.do("query-blockstats")),
                              *(monitor.do("human-monitor-command", **{"command-line": f"info {what}"})
                                for what in ("registers", "lapic", "irq", "pic"))])
        except (Failure, OSError, ValueError) as e:
            return f"QEMU does not say how it is: {e}"


def main():
    machine = Machine(json.loads(sys.stdin.readline()))
    machine.boot()
    for line in sys.stdin:
        if line.strip() == "move":
            machine.move()      # here: a QEMU ends with the thread that started it
    machine.shut_down()


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"vm_worker: {failure}")
