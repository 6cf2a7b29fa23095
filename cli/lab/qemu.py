"""A virtual machine of guest_image.py's, run by QEMU without KVM and spoken to over its serial console; and the
machine protocol (QMP) of a running QEMU, as far as live migration needs it."""

import contextlib
import ctypes
import glob
import json
import queue
import signal
import socket
import subprocess
import threading
import time

from cluster import Failure, wait_for

BOOT_SECONDS = 120
TAIL = 100          # lines of the console
PR_SET_PDEATHSIG = 1


def die_with_parent():
    """With the thread that started it, to be exact."""
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class Guest:
    """A running virtual machine."""

    def __init__(self, image, form="qcow2", extra=(), within=(), told=None, program="qemu-system-x86_64"):
        """within: what the command line begins with; told(line): true for a line that nobody waits for.

        Its processors share one thread. With one each, Linux can crash at boot while it patches its own code."""
        self.process = subprocess.Popen(
            [*within, program, "-accel", "tcg,thread=single", "-m", "192", "-display", "none", "-serial", "stdio",
             "-monitor", "none", "-no-reboot", "-nic", "none",
             "-drive", f"file={image},if=virtio,format={form},cache=none", *extra],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, preexec_fn=die_with_parent)
        self.lines = queue.Queue()
        self.tail = []
        self.told = told or (lambda line: False)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for raw in self.process.stdout:
            line = raw.decode(errors="replace").strip()
            self.tail = self.tail[-TAIL:] + [line]
            if not self.told(line):
                self.lines.put(line)
        self.lines.put(None)

    def computing(self):
        """{thread: seconds for which it has had a processor, or waited for one}"""
        found = {}
        for path in glob.glob(f"/proc/{self.process.pid}/task/*/schedstat"):
            with contextlib.suppress(OSError), open(path) as f:     # threads come and go
                found[path] = sum(map(int, f.read().split()[:2])) / 1e9
        return found

    def console(self):
        """What was said last, by the guest or by QEMU."""
        return "\n".join(self.tail)

    def expect(self, start, seconds=BOOT_SECONDS):
        """The next console line that begins with `start`; what comes before is passed over."""
        end = time.monotonic() + seconds
        while True:
            try:
                line = self.lines.get(timeout=max(0.01, end - time.monotonic()))
            except queue.Empty:
                raise Failure(f"the guest did not say '{start}' in {seconds} s:\n" +
                              self.console()) from None
            if line is None:
                raise Failure(f"the guest ended before it said '{start}':\n" + self.console())
            if line.startswith(start):
                return line

    def ready(self):
        """Waits until it is up; the exit code of its fsck (0 clean, 1 repaired)."""
        code = int(self.expect("fsck ").split()[1])
        self.expect("guest ready")
        return code

    def send(self, command):
        self.process.stdin.write(command.encode() + b"\n")
        self.process.stdin.flush()

    def command(self, command, seconds=BOOT_SECONDS):
        """Runs it in the guest; Failure unless its exit code is 0."""
        self.send(command)
        done = self.expect("done ", seconds)
        if done != "done 0":
            raise Failure(f"in the guest '{command}' ended with {done}:\n" + self.console())

    def shut_down(self):
        self.command("umount /mnt")
        self.send("poweroff -f")
        try:
            self.process.wait(60)
        except subprocess.TimeoutExpired:
            raise Failure("the guest did not power off:\n" + self.console()) from None

    def kill(self):
        self.process.kill()
        self.process.wait()


class Qmp:
    """One command after the other to the QEMU that listens at this socket."""

    def __init__(self, path, seconds=30):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(seconds)

        def connected():
            try:
                self.socket.connect(path)
                return True
            except (FileNotFoundError, ConnectionRefusedError):
                return False
        wait_for("QEMU to listen for commands", connected, seconds, 0.05)
        self.file = self.socket.makefile("rw")
        self.file.readline()            # its greeting
        self.do("qmp_capabilities")

    def do(self, command, **arguments):
        """What it returns; Failure with what it says is wrong."""
        self.file.write(json.dumps({"execute": command, "arguments": arguments}) + "\n")
        self.file.flush()
        while True:
            answer = json.loads(self.file.readline() or '{"error": {"desc": "it ended"}}')
            if "error" in answer:
                raise Failure(f"QEMU does not {command}: {answer['error']['desc']}")
            if "return" in answer:
                return answer["return"]

    def close(self):
        self.file.close()
        self.socket.close()
