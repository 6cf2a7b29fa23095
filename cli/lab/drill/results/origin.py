"""Where and when a drill was carried out, and with what: a report without that proves little."""

import contextlib
import os
import re
import subprocess
import time
from dataclasses import dataclass

from . import HOME


@dataclass
class Origin:
    date: str       # with its time zone
    version: str
    machine: str


def read(path: str) -> str:
    with contextlib.suppress(OSError), open(path, encoding="utf-8", errors="replace") as f:
        return f.read()
    return ""


def found(pattern: str, text: str, default: str = "") -> str:
    match = re.search(pattern, text, re.M)
    return match.group(1).strip() if match else default


def says(*argv: str) -> str:
    """What a command prints; nothing if it cannot."""
    try:
        done = subprocess.run(argv, capture_output=True, text=True, timeout=20, check=False, stdin=subprocess.DEVNULL)
        return done.stdout.strip() if done.returncode == 0 else ""
    except (OSError, subprocess.SubprocessError):
        return ""


def source() -> str:
    """The commit that these files are of, where they are a checkout."""
    root = os.path.join(HOME, "..", "..", "..")
    if not os.path.exists(os.path.join(root, ".git")):
        return ""
    # Root is not the owner of a user's checkout, and only asks.
    return says("git", "-c", f"safe.directory={os.path.realpath(root)}", "-C", root, "describe", "--always", "--dirty")


def this_machine() -> str:
    """Its name, processors, memory and system."""
    memory = int(found(r"^MemTotal:\s+(\d+)", read("/proc/meminfo"), "0")) / (1 << 20)
    processor = found(r"^model name\s*:\s*(.*)", read("/proc/cpuinfo"), os.uname().machine)
    system = found(r'^PRETTY_NAME="?([^"\n]*)', read("/etc/os-release"), "Linux")
    return (f"{os.uname().nodename}: {len(os.sched_getaffinity(0))} processors ({processor}), {memory:.0f} GiB, "
            f"{system}, Linux {os.uname().release}")


def look(asks_version: list[str], cluster: str) -> Origin:
    """asks_version: the command; cluster: the name of a real one, which is elsewhere."""
    version, commit = says(*asks_version) or "distcloud of an unknown version", source()
    return Origin(time.strftime("%Y-%m-%d %H:%M %Z"), version + (f", commit {commit}" if commit else ""),
                  f"the cluster {cluster}, drilled from {this_machine()}" if cluster else this_machine())
