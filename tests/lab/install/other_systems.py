#!/usr/bin/env python3
"""What `make demo` runs first, on systems that are not Debian. It starts no package manager and changes no source of packages.
It goes on if the libraries are there, and otherwise names them with their versions. Only Debian 12 gets backports.

usage: other_systems.py

The system is this machine in a mount namespace, with another os-release, an empty /etc/apt, and programs that only note
their calls in the place of apt's.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from cluster import Failure, run

ENTER = 'mount --bind "$0/os-release" /etc/os-release; mount --bind "$0/apt" /etc/apt; PATH=$0/bin:$PATH exec "$@"'
INSTALL = f"{folders.SOURCE}/.ci/install-packages"
SOURCES = "deb file:/mirror {} main\n"


def expect(ok, what):
    if not ok:
        raise Failure(what)


def write(path, text, mode=0o644):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as f:
        f.write(text)
    os.chmod(path, mode)


def on(system, suite, *argv, **env):
    """The exit code, the output, the calls of package managers, and the sources that were added."""
    with tempfile.TemporaryDirectory() as top:
        write(f"{top}/os-release", f'ID="{system}"\nID_LIKE=debian\nVERSION_CODENAME={suite}\n')
        write(f"{top}/apt/sources.list", SOURCES.format(suite))
        os.mkdir(f"{top}/apt/sources.list.d")
        write(f"{top}/calls", "")
        for program in "apt-get", "apt-cache", "dpkg", "dpkg-query", "systemctl":
            write(f"{top}/bin/{program}", f"#!/bin/sh\necho {program} >>{top}/calls\n", 0o755)
        done = subprocess.run(["unshare", "--mount", "sh", "-ec", ENTER, top, *argv], env={**os.environ, **env},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        expect(run(["cat", f"{top}/apt/sources.list"]) == SOURCES.format(suite), "sources.list has changed")
        return done.returncode, done.stdout, run(["cat", f"{top}/calls"]), os.listdir(f"{top}/apt/sources.list.d")


def with_libraries(directory):
    """This machine's, but for one that is missing and two that are too old."""
    for place in run(["pkg-config", "--variable", "pc_path", "pkg-config"]).strip().split(":"):
        if os.path.isdir(place):
            shutil.copytree(place, directory, dirs_exist_ok=True, ignore_dangling_symlinks=True)
    os.unlink(f"{directory}/libuv.pc")
    for name, version in ("fuse3", "3.10.2"), ("raft", "0.15.0"):
        write(f"{directory}/{name}.pc", f"Name: {name}\nDescription: old\nVersion: {version}\n")
    return directory


def main():
    with open(f"{folders.SOURCE}/CMakeLists.txt") as f:
        libraries = re.findall(r"pkg_check_modules\(\w+ REQUIRED (?:IMPORTED_TARGET )?(\w+)", f.read())
    for system, suite in ("ubuntu", "noble"), ("fedora", ""):
        found = on(system, suite, INSTALL, "--programs")
        expect(found == (0, "", "", []), f"{system} with all libraries: {found}")
    with tempfile.TemporaryDirectory() as directory:
        code, said, *changes = on("fedora", "", INSTALL, PKG_CONFIG_LIBDIR=directory)
        unnamed = [name for name in libraries if not re.search(rf"^    {name} .*\d", said, re.M)]
        expect(code == 1 and libraries and not unnamed and changes == ["", []], f"without libraries, {unnamed} lack in:\n{said}")
        code, said, *changes = on("ubuntu", "noble", INSTALL, "--programs", PKG_CONFIG_LIBDIR=with_libraries(directory))
    expect((code, changes) == (1, ["", []]) and re.findall("^    (.*)", said, re.M) == [
        "libuv (tested with 1.44)", "fuse3 3.14 or later (found 3.10.2)", "raft 0.22.1 exactly (found 0.15.0)"], said)
    for suite, added in ("bookworm", ["distcloud-backports.list"]), ("trixie", []):
        code, said, _, sources = on("debian", suite, INSTALL, "--programs")
        expect(sources == added and "no apt source offers libraft-dev" in said, f"{suite} without libraft gets {sources}:\n{said}")
    print("ok")


if __name__ == "__main__":
    sys.exit(main())
