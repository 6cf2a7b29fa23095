"""What a failed test tells whoever looks for the cause. It is printed, and kept in DIRECTORY-failed.txt
beside the test's directory, where no later run that goes well removes it.

Nothing here waits for a program: one that is started closes its copies of the test's files, which may
wait for a datastore that does not answer."""

import contextlib
import faulthandler
import os
import shutil
import signal
import sys
import threading
import time

LOG_LINES = 40          # of each server
LOG_BYTES = 16384
KERNEL_LINES = 15       # who was killed for want of memory, what hangs
RECENT_SECONDS = 600
GIVE_UP_SECONDS = 20
FOREIGN = ("mnt", "workers", "report", "state")     # mounts may hang; the others hold no logs, or copies
VOTES = "votes.log"     # of a hint server: not for people


def kernel_messages():
    """As dmesg shows them."""
    fd, said = os.open("/dev/kmsg", os.O_RDONLY | os.O_NONBLOCK), []
    try:
        while True:
            with contextlib.suppress(BrokenPipeError):      # one that was overwritten meanwhile
                head, _, text = os.read(fd, 8192).decode(errors="replace").partition(";")
                said.append(f"[{int(head.split(',')[2]) / 1e6:.3f}] {text.splitlines()[0]}")
    except BlockingIOError:
        return said
    finally:
        os.close(fd)


def machine(root):
    """What else may have gone wrong."""
    said = [f"--- the machine at {time.strftime('%FT%TZ', time.gmtime())}, up for {time.monotonic():.0f} s"]
    with contextlib.suppress(OSError, ValueError, IndexError):
        with open("/proc/loadavg") as f:
            said.append(f"load: {f.read().strip()}")
        said.append(f"free on its disk: {shutil.disk_usage(os.path.dirname(root)).free >> 20} MiB")
        said += kernel_messages()[-KERNEL_LINES:]
    return "\n".join(said)


def tail(path, lines=LOG_LINES):
    with open(path, "rb") as f:
        f.seek(max(0, os.path.getsize(path) - LOG_BYTES))
        return "".join(f.read().decode(errors="replace").splitlines(True)[-lines:])


def recent_logs(root):
    """{path below root: its end} of the logs that somebody has just written to."""
    found = {}
    for directory, below, files in os.walk(root):
        below[:] = sorted(d for d in below if d not in FOREIGN and not d.endswith(".disk"))
        for name in sorted(files):
            path = os.path.join(directory, name)
            with contextlib.suppress(OSError):
                if name.endswith(".log") and name != VOTES and time.time() - os.path.getmtime(path) < RECENT_SECONDS:
                    found[os.path.relpath(path, root)] = tail(path)
    return found


def tell(root, why, logs):
    """logs: {name: text}"""
    parts = [f"FAILED: {why}", machine(root), *(f"--- {name}\n{log}" for name, log in logs.items())]
    text = "\n".join(parts) + "\n"
    with contextlib.suppress(OSError):      # first: a full disk may be what failed
        with open(root + "-failed.txt", "w", errors="replace") as f:
            f.write(text)
    print(text, file=sys.stderr, flush=True)


def watch(fail, free=lambda: None):
    """A test that is not ready after LAB_SECONDS says where it is, and fails by fail(): ctest would end it
    without a word a little later. free() then ends what it may be waiting for."""
    seconds = float(os.environ.get("LAB_SECONDS", "0"))
    if not seconds:
        return

    def late():
        time.sleep(seconds)
        print(f"not ready after {seconds:.0f} s; it is here:", file=sys.stderr, flush=True)
        faulthandler.dump_traceback(sys.stderr)
        os.kill(os.getpid(), signal.SIGALRM)
        time.sleep(GIVE_UP_SECONDS)
        free()

    def on_alarm(_number, _frame):
        fail(f"not ready after {seconds:.0f} s")
    signal.signal(signal.SIGALRM, on_alarm)
    faulthandler.dump_traceback_later(seconds + 2 * GIVE_UP_SECONDS)    # even if nothing of this process runs
    threading.Thread(target=late, daemon=True).start()
