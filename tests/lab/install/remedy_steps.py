"""Takes the remedy of a problem from status, carries it out, and waits for the problem to end."""

import re

from lab.install.administering import answered
from lab.install.cities import expect
from cluster import Failure, wait_for
from tidy.problems import commands


def until(host, what, condition, seconds=60):
    def holds():
        status = host.json("status")
        return status and condition(status["checks"])
    try:
        return wait_for(what, holds, seconds, 0.5)
    except Failure as e:
        raise Failure(f"{e}:\n{host.run('distcloud status', range(256))}") from None


def told(host, code, *words):
    """The remedy, which has these words."""
    check = until(host, f"{code}, with {words} in its remedy", lambda checks: next(
        (c for c in checks if c["code"] == code and all(w in c["remedy"] for w in words)), None))
    print(f"{code}: {check['text']}: {check['remedy']}", flush=True)
    return check["remedy"]


def ends(host, *codes):
    until(host, f"the end of {codes}", lambda checks: not any(c["code"] in codes for c in checks))
    print(f"    ended: {', '.join(codes)}", flush=True)


def follow(host, remedy, n=0, **blanks):
    """Runs its n-th command, with the words in capitals filled in."""
    command = re.sub(r"\b[A-Z]+\b", lambda blank: str(blanks[blank[0]]), commands(remedy)[n])
    if not command.startswith("distcloud disk "):
        return host.run(command)
    code, said = answered(host, command, "yes")
    expect(code == 0, f"{command} ends with {code}:\n{said}")
    return said
