"""Migrations by `distcloud ha migrate` that a test can disturb."""

import contextlib
import subprocess

from lab.install.cities import expect
from lab.pacemaker.guests import SECONDS
from cluster import wait_for

WORKER = "$(pgrep -f '^python3 .*distcloud-ha move')"


@contextlib.contextmanager
def slow_migration(ha, guest, target):
    """Its command runs on a third host, if there is one. At 1 MiB/s the migration would take over a minute."""
    source = guest.host()
    third = next((host for host in ha.sites.hypervisors() if host not in (source, target)), source)
    source.run(f"virsh migrate-setspeed {guest.name} 1")
    with subprocess.Popen(third.argv(f"exec distcloud ha migrate {guest.name} {target.name}"), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as command:
        def has_begun():
            if command.poll() is not None:
                ends(command, None, "")
            return "Data processed" in source.run(f"virsh domjobinfo {guest.name}")
        command.host = third
        try:
            wait_for("the migration to begin", has_begun, 60, 1)
            yield command
        finally:
            command.kill()


def ends(command, code, words, seconds=SECONDS):
    wait_for("ha migrate to end", lambda: command.poll() is not None, seconds, 0.5)
    said = command.communicate(timeout=SECONDS)[0]
    print(f"    {said.strip()}", flush=True)
    expect(command.returncode == code and words in said, f"ha migrate has ended with {command.returncode}: {said}")


def has_preference(host):
    return "migrates" in host.run("cibadmin --query --scope constraints")


def place(ha, web, db):
    if (ha.web.host().name, ha.db.host().name) == (web, db):
        return
    with ha.restarts(f"the guests migrate to {web} and {db}"):
        ha.first.run(f"distcloud ha migrate web {web}; distcloud ha migrate db {db}", seconds=SECONDS)
    expect((ha.web.host().name, ha.db.host().name) == (web, db), "the guests are elsewhere")
