#!/usr/bin/env python3
"""Runs one test, and leaves nothing of it behind: however it ends, and also after Ctrl-C.

usage: contain.py NAME DIRECTORY NEEDS COMMAND...

DIRECTORY is the test's own, as an absolute path, or "-". It is removed, and so are its companions; after a failure their logs
and configurations stay in DIRECTORY-failed.tar.gz.
NEEDS is a list for `needs lacking`, with commas, or "-". If one is missing the test is skipped, with exit status 77.
If TEST_COSTS names a file, that gets a line with the test's seconds, processor seconds and megabytes of disk."""

import contextlib
import ctypes
import os
import resource
import shutil
import signal
import subprocess
import sys
import time

import leftovers

HERE = os.path.dirname(os.path.realpath(__file__))
SKIPPED = 77
CLONE_NEWNS = 0x00020000
MS_REC, MS_PRIVATE = 0x4000, 0x40000
NETWORK_NAMES = b"/run/netns"
ENDING = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
MEASURE_EVERY = 2
BESIDE = ("", ".machines", "-scratch", "-disks", "-targets")    # what tests add to the name of their directory


@contextlib.contextmanager
def own_mounts():
    """What is mounted within it, and the names of network namespaces, go with it. Who may not do this cannot make either."""
    libc = ctypes.CDLL(None)
    with open("/proc/self/ns/mnt") as outside:
        apart = libc.unshare(CLONE_NEWNS) == 0
        if apart and libc.mount(b"none", b"/", None, MS_REC | MS_PRIVATE, None) == 0:
            os.makedirs(NETWORK_NAMES, exist_ok=True)
            libc.mount(b"netns", NETWORK_NAMES, b"tmpfs", 0, b"mode=755")
        yield
        if apart:
            libc.setns(outside.fileno(), CLONE_NEWNS)


def directories(directory):
    return [path for path in (directory + suffix for suffix in BESIDE) if os.path.isdir(path)]


def files_in(directory):
    """Mounts are left out, since they may hang."""
    with open("/proc/self/mounts", errors="replace") as f:
        mounts = {line.split()[1].replace("\\040", " ") for line in f}
    for top in directories(directory):
        for parent, below, names in os.walk(os.path.realpath(top)):
            below[:] = [name for name in below if os.path.join(parent, name) not in mounts]
            yield from (os.path.join(parent, name) for name in names)


def bytes_in(directory):
    total = 0
    for path in files_in(directory):
        with contextlib.suppress(OSError):
            total += os.lstat(path).st_blocks * 512
    return total


def keep_logs(directory):
    import tarfile      # takes longer to load than many tests to run
    with contextlib.suppress(OSError), tarfile.open(directory + "-failed.tar.gz", "w:gz", compresslevel=1) as kept:
        for path in files_in(directory):
            if path.endswith((".log", ".conf", ".txt")) and not path.endswith("/votes.log"):
                kept.add(path, os.path.relpath(path, os.path.dirname(os.path.realpath(directory))))


def wait(test, directory):
    """Its exit status as a shell gives it, and the most bytes that its directory held. Orphans are reaped meanwhile."""
    most, due = 0, time.monotonic() + MEASURE_EVERY
    while True:
        pid, status = os.waitpid(-1, os.WNOHANG)
        if pid == test:
            code = os.waitstatus_to_exitcode(status)
            return (code if code >= 0 else 128 - code), most
        if pid:
            continue
        got = signal.sigtimedwait((signal.SIGCHLD, *ENDING), MEASURE_EVERY)
        if got and got.si_signo in ENDING:
            return 128 + got.si_signo, most
        if directory and time.monotonic() >= due:
            most, due = max(most, bytes_in(directory)), time.monotonic() + MEASURE_EVERY


def note_costs(name, seconds, most):
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    with open(os.environ["TEST_COSTS"], "a") as f:
        print(f"{name:36} {seconds:7.1f} {used.ru_utime + used.ru_stime:7.1f} {most / 1e6:7.0f}", file=f)


def main():
    if len(sys.argv) < 5:
        sys.exit(__doc__)
    name, directory, needs, *command = ("" if word == "-" and at < 3 else word for at, word in enumerate(sys.argv[1:]))
    if needs:
        said = subprocess.run([os.path.join(HERE, "needs"), "lacking", *needs.split(",")], stdout=subprocess.PIPE, text=True)
        if said.returncode:
            print("this machine lacks " + "; and ".join(said.stdout.splitlines()))
            return SKIPPED
    measured = "TEST_COSTS" in os.environ
    os.environ["DISTCLOUD_AUDIT_SOCKET"] = "/nonexistent/log"   # no test writes to the machine's audit log
    leftovers.adopt_orphans()
    began = time.monotonic()
    signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGCHLD, *ENDING))
    with own_mounts() if directory else contextlib.nullcontext():
        test = os.posix_spawnp(command[0], command, os.environ, setsigmask=(), setsigdef=(signal.SIGPIPE, signal.SIGXFSZ, *ENDING))
        code, most = wait(test, measured and directory)
        stuck = leftovers.end_processes()
    if directory and directories(directory):
        if code not in (0, SKIPPED, *(128 + number for number in ENDING)):
            keep_logs(directory)
        for path in directories(directory):
            shutil.rmtree(path, ignore_errors=True)
    if measured:
        note_costs(name, time.monotonic() - began, most)
    if stuck:
        print(f"processes that SIGKILL does not end: {stuck}")
    return code or int(bool(stuck))


if __name__ == "__main__":
    sys.exit(main())
