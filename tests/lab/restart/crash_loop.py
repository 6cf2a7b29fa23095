#!/usr/bin/env python3
"""What the keeper does when restarts go wrong: a new program or configuration that does not work, a program that crashes
again and again, and requests that crash every server. A bystander writes all the time and meets no error.

Also: a page that the kernel has written back is not lost, which it is with a planted bug; and the mount ends with a stop,
or with the keeper.

usage: crash_loop.py BINDIR DIRECTORY [slow]        slow: also with servers that are slow to start
"""

import contextlib
import ctypes
import errno
import mmap
import os
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.posix import posix_aio
from lab.posix.posix_calls import Opened, expect, fails, libc, read, write, write_back
from lab.restart.successors import install, kill, log_of, logs, reload, says, stats
import workload
from cluster import Cluster, Failure, main_guard, name_of, wait_for

ANSWERED_DONE, POISON = 1 << 11, 1 << 12    # tests/planted/fuse.h
PAGE = 4096
SLOW_START = 12     # seconds; the keeper allows the first one 10


def start_with(server, bugs):
    os.environ["DISTCLOUD_FS_BUGS"] = str(bugs)
    server.stop()
    if server.cluster.is_listed(server.site):
        raise Failure("a stop has left the mount")
    install(server, f"{server.cluster.bindir}/access_with_bugs")
    server.start()
    server.cluster.wait_mounted(sites=[server.site])


def edit(server, old, new):
    with open(server.config) as f:
        text = f.read()
    write(server.config, text.replace(old, new).encode())


def bad_configuration(server):
    edit(server, "[server]", "[server]\nnonsense = 1")
    says("--reload", reload(server), "the previous one goes on")
    kill(server)    # a successor does not read the file
    os.listdir(server.mount)
    edit(server, "nonsense = 1", "mount_options = noexec")
    says("--reload", reload(server), "needs a new mount")
    server.write_config()
    expect("a reload", reload(server), "")
    edit(server, ":7200", ":7201")
    os.remove(f"{server.base}/hints")   # or it would find the cluster by what it has learned
    says("--reload", reload(server), "the previous one goes on")
    logs(server, "keeper.previous: the new server does not reach the cluster")
    os.listdir(server.mount)
    server.write_config()
    expect("a reload", reload(server), "")


def bad_programs(server):
    good = f"{server.cluster.bindir}/access_with_bugs"
    install(server, "/bin/false")
    says("--reload", reload(server), "the previous one goes on")
    wait_for("the refusal in status", lambda: stats(server)["keeper"]["runs_previous"])
    install(server, "/bin/true")    # it passes the check, so the server is killed for it
    says("--reload", reload(server), "the previous one goes on")
    says("status", server.cluster.distcloud("status", well=(0, 1)),
         f"access server {server.id} on {os.uname().nodename} runs its previous program")
    install(server, good)
    expect("a reload", reload(server), "")
    expect("it runs the previous program", stats(server)["keeper"]["runs_previous"], False)
    for _ in range(2):
        kill(server, signal.SIGSEGV)
        os.listdir(server.mount)
    logs(server, "keeper.previous: the new program crashes again and again")


def poisoned_lookup(server):
    fails(errno.EIO, "a lookup that crashes the server", os.stat, f"{server.mount}/poison")
    logs(server, "mount.poison: request", f"of process {os.getpid()}")
    says("status", server.cluster.distcloud("status", well=(0, 1)),
         f"access server {server.id} on {os.uname().nodename} has crashed")


def poisoned_write(server):
    path = f"{server.mount}/written"
    write(path, b"before")
    fd = os.open(path, os.O_RDWR)
    os.fsync(fd)
    fails(errno.EIO, "a write that crashes the server", os.pwrite, fd, b"poison", 0)
    fails(errno.EIO, "an fsync of its handle", os.fsync, fd)
    logs(server, f"volume.dropped: file={os.stat(path).st_ino}")
    try:
        os.close(fd)
    except OSError:
        pass
    expect("the file, opened again", read(path), b"before")


def opened_before_an_append(stack, server, name):
    """The kernel knows one page, and another site appends a second."""
    write(f"{server.mount}/{name}", bytes(PAGE))
    fd = stack.enter_context(Opened(f"{server.mount}/{name}", os.O_RDWR | os.O_DIRECT))
    os.fstat(fd)
    posix_aio.append(elsewhere(server, name), b"b" * PAGE)
    return fd


def elsewhere(server, name):
    return f"{server.cluster.of('access')[1].mount}/{name}"


def poisoned_asynchronous_write(server):
    """The kernel then truncates to the size that it knows."""
    poison = mmap.mmap(-1, 6)
    poison[:] = b"poison"
    with contextlib.suppress(OSError), contextlib.ExitStack() as stack:     # the handle's close may fail
        fd = opened_before_an_append(stack, server, "appended")
        result = posix_aio.submit(fd, posix_aio.PWRITE, poison, 2 * PAGE)
    expect("an asynchronous write that crashes the server", result, -errno.EIO)
    expect("what another site had appended", read(elsewhere(server, "appended"))[PAGE:], b"b" * PAGE)


def failed_writes_of_two_files(server):
    """A successor takes the next truncate of each for the kernel's."""
    with contextlib.ExitStack() as stack:
        fds = {name: opened_before_an_append(stack, server, name) for name in ("first", "second")}
        for fd in fds.values():
            expect("a write behind the largest size", libc.pwrite(fd, b"a", 1, ctypes.c_long(posix_aio.LARGEST)), -1)
        expect("a reload", reload(server), "")
        for name, fd in fds.items():
            expect(f"the truncate of the {name} file", libc.ftruncate(fd, ctypes.c_long(PAGE)), -1)
            expect("its error", ctypes.get_errno(), errno.EINTR)
            expect("the size after it", os.stat(elsewhere(server, name)).st_size, 2 * PAGE)


def wake(pid):
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.SIGCONT)


def hold_next(server, old):
    """Stops the successor of `old` at once, for as long as a slow start takes or until it is killed."""
    pid = wait_for("a successor", lambda: (new := server.pid()) != old and new, 30, 0.0005)
    os.kill(pid, signal.SIGSTOP)
    until = time.monotonic() + SLOW_START
    wait_for("the end of the start", lambda: server.pid() != pid or time.monotonic() > until, 30, 0.0005)
    wake(pid)
    return pid


def slow_starts(server):
    os.nice(-15)    # so that it stops a process before that is ready
    old = server.pid()
    os.kill(old, signal.SIGKILL)
    first = hold_next(server, old)
    second = hold_next(server, first)
    logs(server, "killed, since it hung for 10 s")
    expect("the server after a second slow start", server.pid(), second)


def reload_while_starting(server):
    """The successor of a crash gets ready while the new program checks the configuration."""
    def hold_other(*known):
        def find():
            with open(f"/proc/{keeper}/task/{keeper}/children") as f:
                return next((pid for pid in map(int, f.read().split()) if pid not in known and name_of(pid) == "distcloud-acces"), 0)
        pid = wait_for("a child of the keeper", find, 30, 0.0005)
        os.kill(pid, signal.SIGSTOP)
        return pid

    keeper, old = server.main_pid(), server.pid()
    # It starts now: a new process would close the bystander's file, and wait for the server.
    asker = subprocess.Popen(["sh", "-c", f'read _; exec "$0" --reload {keeper}', f"{server.cluster.bindir}/distcloud-access"],
                             stdin=subprocess.PIPE)
    os.kill(old, signal.SIGKILL)
    successor = hold_other(old)
    asker.stdin.close()
    check = hold_other(old, successor)
    wake(successor)
    os.listdir(server.mount)
    time.sleep(1)
    wake(check)
    expect("the exit status of the reload", asker.wait(60), 0)


def written_back(server, other, name):
    """The page is answered and waits for the lease when the server is killed. Returns what another site reads."""
    write(f"{other.mount}/{name}", bytes(PAGE))
    with open(f"{server.mount}/{name}", "r+b") as f, mmap.mmap(f.fileno(), PAGE) as view:
        read(f"{other.mount}/{name}")
        expect("the page", view[:3], bytes(3))
        for hint in server.cluster.of("hint"):
            hint.signal(signal.SIGSTOP)
        view[:3] = b"new"
        write_back(f.fileno(), 0, PAGE)
        time.sleep(0.1)
        kill(server)
        for hint in server.cluster.of("hint"):
            hint.signal(signal.SIGCONT)
        os.fsync(f.fileno())
    return read(f"{other.mount}/{name}")[:3]


def keeper_killed(server):
    fd = os.open(f"{server.mount}/written", os.O_RDWR)
    server.kill()
    try:
        os.fsync(fd)
    except OSError:
        wait_for("the guard's line", lambda: "main process has died" in log_of(server))
        return
    raise Failure("a handle has outlived the keeper")


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    server, other = cluster.of("access")[:2]
    start_with(server, POISON)
    bystander = workload.Writer(1, f"{server.mount}/bystander")
    bystander.start()
    slow = (slow_starts, reload_while_starting) if "slow" in sys.argv[3:] else ()
    for case in (failed_writes_of_two_files, bad_configuration, bad_programs, poisoned_lookup, poisoned_write,
                 poisoned_asynchronous_write, *slow):
        case(server)
        count = bystander.count()
        wait_for(f"the bystander after {case.__name__}", lambda: bystander.count() > count + 3 or bystander.error)
        expect(f"the bystander's error after {case.__name__}", bystander.error, None)
    bystander.stop()
    expect("the bystander's problems", workload.check(f"{other.mount}/bystander", bystander), [])
    expect("a page that was written back", written_back(server, other, "page"), b"new")
    start_with(server, ANSWERED_DONE)
    expect("the same with the planted bug", written_back(server, other, "lost"), bytes(3))
    keeper_killed(server)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
