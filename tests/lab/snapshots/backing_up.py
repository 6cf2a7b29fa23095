"""distcloud backup, and what its targets must have."""

import glob
import json
import os
import shutil
import subprocess

from lab.install.bootstrapped import faketime
from lab.snapshots.images import is_not_yet, same
from cluster import Failure, run, wait_for
from drill.guard import expect

INDEX = "distcloud-backups.json"


def argv(cluster, *words, ahead=None):
    """Its configuration does not exist, since it must need none. The jobs lie beside that."""
    clock = ["env", "NO_FAKE_STAT=1", *faketime(ahead).split()] if ahead else []
    return [*clock, f"{cluster.bindir}/distcloud", "--config", f"{cluster.root}/none.conf", *map(str, words)]


def backup(cluster, *words, well=0, says="", text=False, before=(), ahead=None, **kw):
    """Its JSON, or all that it says. `well` is the exit code, or a tuple of those that will do."""
    def answered():
        done = subprocess.run([*before, *argv(cluster, *([] if text else ["--json"]), "backup", *words, ahead=ahead)],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", timeout=600, **kw)
        if done.returncode in (well if isinstance(well, tuple) else (well,)) and says in done.stderr + done.stdout:
            return done
        if done.returncode == 2 and is_not_yet(done.stderr):
            return None
        raise Failure(f"{words} should end with {well} and say {says!r}; it ends with {done.returncode}:\n{done.stdout}{done.stderr}")
    done = wait_for(f"the servers to be ready for {words}", answered, 60, 0.5)
    return done.stdout + done.stderr if text else json.loads(done.stdout or "null")


def killed(cluster, call, when, *words, ahead=None):
    """True if it came as far as that system call for that time, and got SIGKILL before it. That may hit only the process of one guest."""
    done = subprocess.run(["strace", "-fqq", "-o", "/dev/null", "-e", f"trace={call}", "-e", f"inject={call}:signal=KILL:when={when}",
                           *argv(cluster, "backup", *words, ahead=ahead)], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=600)
    expect(f"it is killed, or succeeds: {done.stderr}", done.returncode in (0, -9) or "has died" in done.stderr or is_not_yet(done.stderr))
    return done.returncode != 0


def new_target(cluster, name):
    os.mkdir(target := f"{cluster.root}/{name}")
    return target


def runs(cluster, target, guest, **kw):
    return [row["run"] for row in backup(cluster, "list", target, guest, **kw)]


def held(directory):
    """The snapshots of jobs."""
    return sorted(os.path.basename(path) for path in glob.glob(f"{directory}/.snapshots/backup-*"))


def files_in(top):
    return sorted(os.path.join(place, name) for place, _, names in os.walk(top) for name in names)


def restores(cluster, target, guest, name, wanted, by_qemu=True):
    """That run has these files, {name: bytes}, for backup restore and for qemu-img alone."""
    place = f"{cluster.root}/restored"
    backup(cluster, "restore", target, guest, name, "--to", place)
    expect(f"{guest} {name} has {sorted(wanted)}: {os.listdir(place)}", sorted(os.listdir(place)) == sorted(wanted))
    for file, content in wanted.items():
        same(f"{place}/{file}", content)
        if by_qemu:
            run(["qemu-img", "convert", "-f", "qcow2", "-O", "raw", f"{target}/{guest}/{name}/{file}.qcow2", f"{place}/{file}"])
            same(f"{place}/{file}", bytes(content) + bytes(-len(content) % 512))
    shutil.rmtree(place)


def content(*images):
    return {os.path.basename(image.path): bytes(image.bytes) for image in images}
