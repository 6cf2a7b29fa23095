"""The test's guests, and what they say of their records (guest/init)."""

import re
import threading
from dataclasses import dataclass

from acceptance.nodes import Node, Word, end, expect, wait_for

LINE = re.compile(r"record (\d+) boot (\S+) found (\d+) faults (\d+) sectors (\d+) user (\S+) end")
CHECKED_WITHIN = 5   # records, after which a guest has read all of its disk again


@dataclass(frozen=True)
class State:
    record: int   # the last that is synced
    boot: str
    found: int
    faults: int
    sectors: int
    user: str


def parse(text: str) -> State | None:
    if not (m := LINE.search(text)):
        return None
    return State(int(m[1]), m[2], int(m[3]), int(m[4]), int(m[5]), m[6])


class Guest:
    kind, command = "qemu", "qm"

    def __init__(self, node: Node, vmid: int) -> None:
        self.node, self.vmid = node, vmid

    def run(self, verb: str, *words: Word) -> str:
        return self.node.run(self.command, *verb.split(), self.vmid, *words)

    def task(self, method: str, path: str, **parameters: Word) -> list[str]:
        return self.node.task(method, f"/{self.kind}/{self.vmid}{path}", **parameters)

    def config(self) -> dict[str, str]:
        return dict(self.node.request("GET", f"/nodes/{self.node.name}/{self.kind}/{self.vmid}/config"))

    def volume(self, key: str = "scsi0") -> str:
        return self.config()[key].partition(",")[0]

    def path(self, key: str = "scsi0") -> str:
        return self.node.run("pvesm", "path", self.volume(key)).strip()

    def start(self) -> list[str]:
        """After the cleanup of its last process, which would otherwise hold its lock for 30 s."""
        self.node.shell(f"while pgrep -f '/qm cleanup {self.vmid} ' >/dev/null; do sleep 0.2; done", "wait for qm cleanup")
        return self.task("POST", "/status/start")

    def stop(self) -> None:
        """As by a power cut."""
        self.task("POST", "/status/stop")

    def console(self) -> str:
        return f"socat -u -T 20 UNIX-CONNECT:/var/run/qemu-server/{self.vmid}.serial0 STDOUT"

    def last_line(self) -> str:
        return self.node.shell(f"{self.console()} 2>/dev/null | grep -a -m 1 '^record .* end'", "read the console", 300)

    def state(self, at_least: int = 1) -> State:
        def look() -> State | None:
            state = parse(self.last_line())
            return state if state and (state.faults or state.record >= at_least) else None
        state = wait_for(f"guest {self.vmid} to sync record {at_least}", look, 300, 0.2)
        expect(not state.faults, f"guest {self.vmid} has failed to write or find its records: {state}")
        return state

    def goes_on(self, before: State) -> State:
        """Without a reboot, and with all its records."""
        state = self.state(max(self.state().record, before.record) + CHECKED_WITHIN)
        expect(state.boot == before.boot, f"guest {self.vmid} has rebooted")
        return state

    def has_found(self, least: int, most: int | None = None) -> State:
        state = self.state()
        expect(state.found >= least, f"guest {self.vmid} has found {state.found} records of {least} that were synced")
        expect(most is None or state.found <= most, f"guest {self.vmid} has found {state.found} records, not at most {most}")
        return state

    def uses_nbd(self) -> bool:
        """Since its start."""
        arguments = self.node.shell(f"tr '\\0' ' ' </proc/$(cat /var/run/qemu-server/{self.vmid}.pid)/cmdline")
        return '"driver":"nbd"' in arguments


class Container(Guest):
    kind, command = "lxc", "pct"

    def last_line(self) -> str:
        return self.node.run("lxc-attach", "-n", self.vmid, "--", "/bin/tail", "-n", 1, "/printed")


class Listener:
    """Hears each record that a guest has synced, until its node dies."""

    def __init__(self, guest: Guest) -> None:
        self.synced = 0
        self.process = guest.node.start(guest.console())
        self.thread = threading.Thread(target=self.listen, daemon=True)
        self.thread.start()
        wait_for(f"the console of guest {guest.vmid}", lambda: self.synced)

    def listen(self) -> None:
        for line in self.process.stdout or ():
            if state := parse(line):
                self.synced = state.record

    def finish(self) -> int:
        self.thread.join(2)   # ssh does not notice that its peer has lost power
        end(self.process)
        return self.synced
