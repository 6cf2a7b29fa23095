"""Finds and removes what a test leaves behind. Its mounts and networks are in namespaces, which end with its last process."""

import contextlib
import ctypes
import fcntl
import os
import re
import shutil
import signal
import time

PR_SET_CHILD_SUBREAPER = 36
FITHAW = 0xC0045878
GIVE_UP_SECONDS = 60
of_the_machine = set()      # loop devices that no test has mounted


def adopt_orphans():
    """From now on no process that this one starts can get out of sight, not even as a daemon."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    of_the_machine.update(loop_mounts("self"))


def descendants():
    children = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError), open(f"/proc/{pid}/stat", errors="replace") as f:
            children.setdefault(int(f.read().rpartition(")")[2].split()[1]), []).append(int(pid))
    found = list(children.get(os.getpid(), ()))
    for pid in found:
        found += children.get(pid, ())
    return found


def reap():
    """Whether a child is left."""
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    except ChildProcessError:
        return False
    return True


def loop_mounts(pid):
    with contextlib.suppress(OSError), open(f"/proc/{pid}/mounts", errors="replace") as f:
        return {device: re.sub(r"\\(\d{3})", lambda m: chr(int(m[1], 8)), place)
                for device, place, *_ in map(str.split, f) if device.startswith("/dev/loop")}
    return {}


def open_disks(pids, disks):
    """Adds {loop device: descriptor of its mount} for the tests' disks that these processes see."""
    for pid in pids:
        for device, place in loop_mounts(pid).items():
            if device not in disks and device not in of_the_machine:
                with contextlib.suppress(OSError):
                    disks[device] = os.open(f"/proc/{pid}/root{place}", os.O_RDONLY | os.O_DIRECTORY)


def end_processes():
    """Kills all descendants, and returns those that do not end.

    Tests freeze disks of their own. A frozen one keeps its loop device and whoever waits for it, so each is thawed."""
    disks = {}
    open_disks(["self"], disks)
    end = time.monotonic() + GIVE_UP_SECONDS
    while reap() and time.monotonic() < end:
        pids = descendants()
        open_disks(pids, disks)
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(0.05)
        thaw(disks.values())
    thaw(disks.values())
    for disk in disks.values():
        os.close(disk)
    return descendants() if reap() else []


def thaw(disks):
    for disk in disks:
        with contextlib.suppress(OSError):      # most are not frozen
            fcntl.ioctl(disk, FITHAW, 0)


def remove_clusters(lab):
    """Empties the directory of a build's lab tests, but for reports of failures and the guests' downloaded kernels."""
    with contextlib.suppress(FileNotFoundError):
        for entry in os.scandir(lab):
            if entry.is_dir(follow_symlinks=False) and not entry.name.endswith("kernel"):
                shutil.rmtree(entry.path, ignore_errors=True)
