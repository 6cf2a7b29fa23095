"""Other programs, on this host and on the other hypervisors."""

import json
import shlex
import subprocess
from typing import Any

from definition import Refusal

PAGE = "how-to/high-availability.md"
ANSWER_SECONDS = 10
WORK_SECONDS = 120
SSH_FAILED = 255


class Failed(Refusal):
    def __init__(self, text: str, code: int | None, said: str = ""):
        """`code` is None if the program has not ended in time."""
        super().__init__(text)
        self.code, self.said = code, said


def run(*argv: str, well: tuple[int, ...] = (0,), advice: str = "", seconds: float | None = WORK_SECONDS,
        given: str = "") -> str:
    """It does not wait for a program that is late, since one that hangs on the mount may outlast SIGKILL."""
    try:
        process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                   errors="replace")
    except FileNotFoundError:
        raise Refusal(f"{argv[0]} is not installed: see {PAGE}") from None
    try:
        out, err = process.communicate(given, seconds)
    except subprocess.TimeoutExpired:
        process.kill()
        raise Failed(f"{' '.join(argv[:2])} does not answer within {seconds} s", None, f"no answer within {seconds} s") from None
    if process.returncode not in well:
        said = (err or out).strip()
        raise Failed(f"{' '.join(argv[:2])} has failed: {said}\n{advice}".strip(), process.returncode, said)
    return out


def distcloud(*words: str) -> Any:
    return json.loads(run("distcloud", "--json", "--timeout", "5s", *words, seconds=2 * ANSWER_SECONDS))


def by_ssh(host: str, *argv: str) -> list[str]:
    """Nobody types a password for Pacemaker's migrations either."""
    return ["ssh", "-o", "BatchMode=yes", "-o", "ConnectTimeout=5", "-o", "ServerAliveInterval=5", "--", host, shlex.join(argv)]
