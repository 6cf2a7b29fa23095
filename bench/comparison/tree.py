"""A Debian in a directory with Ceph, NFS-Ganesha and fio, and namespaces that nothing started in them outlives."""

import os
import shutil
import signal
import sys
import traceback
from collections.abc import Callable
from subprocess import SubprocessError

import isolate
from cluster import Failure, run
from lab import folders

SUITE = "trixie"        # the Ceph of Debian 12 is two releases older
PACKAGES = ["ceph-mon", "ceph-osd", "ceph-mgr", "ceph-common", "nfs-ganesha", "nfs-ganesha-vfs", "rpcbind", "fio"]
ROOT = f"{folders.SOURCE}/build/systems/peers"
WORK = "/mnt"           # the run's directory, as programs in the tree see it
CLONE_NEWPID, PR_SET_PDEATHSIG = 0x20000000, 1


def command(*argv: str) -> list[str]:
    """Without the caller's environment, which may name another Ceph. It begins in /, from where Debian's Ceph finds its plug-ins."""
    return ["chroot", ROOT, "env", "-i", "PATH=/usr/sbin:/usr/bin", "DEBIAN_FRONTEND=noninteractive", *argv]


def version(package: str) -> str:
    return str(run(command("dpkg-query", "-W", "-f", "${source:Upstream-Version}", package))).partition("+")[0]


def as_first_process(work: Callable[[], None]) -> int:
    try:
        isolate.libc_call("prctl", PR_SET_PDEATHSIG, signal.SIGKILL)
        os.setsid()     # Ctrl-C is for the parent
        isolate.libc_call("unshare", isolate.CLONE_NEWNS)
        run(["mount", "--make-rprivate", "/"])
        run(["mount", "-t", "proc", "proc", "/proc"])
        work()
        return 0
    except (Failure, OSError, SubprocessError) as e:
        print(f"peers: {e}", file=sys.stderr)
    except BaseException:
        traceback.print_exc()
    return 1


def contained(work: Callable[[], None]) -> bool:
    """Runs work() as the first process of new PID and mount namespaces, and tells whether it went well. However that
    process or this one ends, the kernel ends all others in there, and their mounts go with them."""
    with open("/proc/self/ns/pid") as own:
        isolate.libc_call("unshare", CLONE_NEWPID)
        child = os.fork()
        if child == 0:
            os._exit(as_first_process(work))
        isolate.libc_call("setns", own.fileno(), CLONE_NEWPID)
    try:
        return os.waitpid(child, 0)[1] == 0
    except BaseException:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        raise


def add_packages() -> None:
    run(["mount", "--bind", "/proc", f"{ROOT}/proc"])
    run(command("apt-get", "update"))
    run(command("apt-get", "install", "-y", "--no-install-recommends", *PACKAGES))
    run(command("apt-get", "clean"))


def install() -> None:
    """Unless it is there."""
    if os.path.exists(ROOT + ".ready"):
        return
    print(f"Installing Ceph and NFS-Ganesha in {ROOT}", file=sys.stderr)
    base = run([f"{folders.SOURCE}/common/package/system", SUITE]).splitlines()[-1]
    shutil.rmtree(ROOT, ignore_errors=True)
    run(["cp", "-a", base, ROOT])
    with open(f"{ROOT}/usr/sbin/policy-rc.d", "w") as f:
        f.write("#!/bin/sh\nexit 101\n")    # no package starts its service
        os.fchmod(f.fileno(), 0o755)
    if not contained(add_packages):
        raise Failure(f"the packages could not be installed in {ROOT}")
    open(ROOT + ".ready", "w").close()


def enter(directory: str) -> None:
    """Within contained(): leaves the machine's network and its /run, and lets the tree see the directory as WORK."""
    isolate.isolate()
    run(["mount", "-n", "-t", "tmpfs", "-o", "mode=755", "none", "/run"])
    os.mkdir("/run/netns")
    for source, target in (("/proc", "/proc"), ("/sys", "/sys"), ("/dev", "/dev"), ("/run", "/run"), (directory, WORK)):
        run(["mount", "-n", "--bind", source, ROOT + target])
