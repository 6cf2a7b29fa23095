"""distcloud-pacemaker.service runs this each minute. The access server passes RISK on to the hint servers, so that it reaches
`distcloud status`, the mail and the alerts.

A check has each host log in to each other, so only one host makes it: the first in corosync.conf that is able to. The others
see that by the age of its file CHECKED."""

import contextlib
import pathlib
import re

import assessment
import crm
import migration
from definition import Refusal, mounts
from programs import ANSWER_SECONDS, Failed, by_ssh, run

DIRECTORY = pathlib.Path("/run/distcloud-pacemaker")
RISK = DIRECTORY / "risk"       # as in access-server/machine_sys.c
CHECKED = DIRECTORY / "checked"
CHECK_COUNTS_MINUTES = 3


def hosts_to_defer_to() -> list[str]:
    """Without its Pacemaker, this host only has something to tell if no other can check."""
    hosts = re.findall(r"^\s*name:\s*(\S+)", pathlib.Path("/etc/corosync/corosync.conf").read_text(), re.M)
    try:
        crm.query()
        here = crm.this_host()
    except Refusal:
        CHECKED.unlink(missing_ok=True)
        return hosts
    return hosts[:hosts.index(here)] if here in hosts else []


def has_checked(host: str) -> bool:
    try:
        return str(CHECKED) in run(*by_ssh(host, "find", str(CHECKED), "-mmin", f"-{CHECK_COUNTS_MINUTES}"), seconds=ANSWER_SECONDS)
    except Failed:
        return False


def tell(risk: str) -> None:
    new = RISK.with_suffix(".new")
    new.write_text(risk)
    new.rename(RISK)


def watch() -> None:
    DIRECTORY.mkdir(exist_ok=True)
    with contextlib.suppress(Refusal):
        migration.remove_stale_preferences()
        migration.forget_other_migrations()
    if any(map(has_checked, hosts_to_defer_to())):
        CHECKED.unlink(missing_ok=True)
        tell("")
        return
    found = assessment.status()
    causes = [problem["text"] for problem in found["problems"] if problem["guests"] or not found["losses"]]
    tell(causes[0] + (f" (and {len(causes) - 1} more)" if causes[1:] else "") if found["at_risk"] else "")
    if found["losses"] and any(mounts().values()):      # without an access server, RISK reaches nobody
        CHECKED.touch()
    else:
        CHECKED.unlink(missing_ok=True)
