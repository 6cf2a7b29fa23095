"""Whose a run is. Its namespaces are called dc-PID-NAME after the process that owns it; each of its
processes has the run's id in its environment, also those that have left the namespaces' names behind."""

import os
import signal
import time

PREFIX = "dc-"
VARIABLE = "DISTCLOUD_DRILL"
PF_KTHREAD = 0x200000
ENV_END = 48    # of the fields of /proc/PID/stat behind the name
EXEC_SECONDS = 5


def start_of(pid):
    """When the process began, in ticks since the machine did; 0: there is none."""
    try:
        with open(f"/proc/{pid}/stat") as f:
            fields = f.read().rpartition(")")[2].split()
    except OSError:
        return 0
    return 0 if fields[0] in "ZX" else int(fields[19])


def new():
    """The id of a run that this process owns: PID.START, so that a pid used again is another owner."""
    return f"{os.getpid()}.{start_of(os.getpid())}"


def owner_lives(run):
    """run: an id, or a bare pid where only that is known."""
    pid, _, start = run.partition(".")
    began = start_of(int(pid))
    return began != 0 and (not start or int(start) == began)


def environment(run, base=None):
    return {**(os.environ if base is None else base), VARIABLE: run}


def read_environment(pid):
    """While a process takes on another program, as nsenter does, its environment reads as empty: of one that is no
    zombie and no part of the kernel it is read again."""
    tries, end = 20, time.monotonic() + EXEC_SECONDS
    while True:
        with open(f"/proc/{pid}/environ", "rb") as f:
            found = f.read()
        if found:
            break
        with open(f"/proc/{pid}/stat") as f:
            fields = f.read().rpartition(")")[2].split()
        tries -= fields[ENV_END] != "0"     # 0: it is still loaded, which takes long on a busy machine
        if fields[0] in "ZX" or int(fields[6]) & PF_KTHREAD or not tries or time.monotonic() > end:
            break
        time.sleep(0.001)
    return found


def processes():
    """{pid: run id} of all processes that any run has started that sees the same mounts, and so the same names of
    namespaces, as this process."""
    found, mounts = {}, os.readlink("/proc/self/ns/mnt")
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            if os.readlink(f"/proc/{pid}/ns/mnt") != mounts:
                continue
            for pair in read_environment(pid).split(b"\0"):
                if pair.startswith(VARIABLE.encode() + b"="):
                    found[int(pid)] = pair.partition(b"=")[2].decode(errors="replace")
        except OSError:
            pass
    return found


def kill(pids, seconds=10):
    """Ends processes at once and waits until they are gone; those that are not."""
    for pid in pids:
        try:
            os.kill(pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
    end = time.monotonic() + seconds
    left = [pid for pid in pids if start_of(pid)]
    while left and time.monotonic() < end:
        time.sleep(0.02)
        left = [pid for pid in left if start_of(pid)]
    return left


def end(find):
    """Ends the processes that find() tells, until it tells none: one may have started another while it was looked for.
    How many it was, and those that are left."""
    n = 0
    while found := find():
        n += len(found)
        if left := kill(found):
            return n, left
    return n, []
