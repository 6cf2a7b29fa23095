#!/usr/bin/env python3
"""Rules of the source text that no compiler checks. Prints each breach; exits 1 if there is one.

usage: tidy.py ROOT COMPILE_COMMANDS_JSON
"""

import collections
import functools
import json
import os
import re
import subprocess
import sys

LINE_MAX = 100
FUNCTION_MAX = 70
FILE_MAX = 1000
HEADER_MAX = 500
FOLDER_MAX = 45
PLANTED_RANGE = 256
# A list of slots that is written out misses the fourth. Only the inode's fields site1, moved2 and so on are copied that way.
SLOT_BY_LITERAL = re.compile(r"^(?!.*\b(site|moved)[12]\b).*(?<!\w )\b(server|sites?|moved|rpc)\[2\]")
BANNED = re.compile(r"\b(strcpy|strcat|sprintf|vsprintf|atoi|atol|gets|rand|srand|time|assert)\s*\(")
BARE_MALLOC = re.compile(r"\b(malloc|calloc|realloc)\s*\(")
SYSTEM_HEADERS = re.compile(r'#include <(unistd|pthread|sys/(?!stat|types)[a-z_]+|time|signal|poll|liburing|lmdb|'
                            r'netdb)\.h>')
SERVERS = ("core-server", "access-server", "hint-server")
# Rescue and restore read the catalog. Rescue also reads the disks of core servers, and check the maps noted there.
MAY_INCLUDE = {"hint-server": ("cli/rescue/", "cli/restore/"),
               "core-server": ("cli/rescue/bare.h", "cli/rescue/bare_sys.c", "cli/host/hardware_sys.c")}


def listed(root, *what):
    out = subprocess.run(["git", "-C", root, "ls-files", "--cached", "--others", "--exclude-standard", *what],
                         capture_output=True, text=True, check=True).stdout
    return sorted(p for p in out.splitlines() if os.path.isfile(os.path.join(root, p)))


def strip(text):
    """The code without comments and string contents, line numbers kept."""
    keep = lambda m: re.sub(r"[^\n]", " ", m.group())
    text = re.sub(r"/\*.*?\*/|//[^\n]*", keep, text, flags=re.S)
    return re.sub(r'"(\\.|[^"\\\n])*"', lambda m: '"' + " " * (len(m.group()) - 2) + '"', text)


def functions(lines):
    """(name, first line, length) of each function: a brace in column one opens its body."""
    for i, line in enumerate(lines):
        if line.rstrip() == "{":
            end = next((j for j in range(i, len(lines)) if lines[j].startswith("}")), i)
            head = " ".join(lines[max(0, i - 4):i])
            names = re.findall(r"(\w+)\s*\(", head)
            yield (names[-1] if names else "?"), i + 1, end - i - 1


def is_dispatch(body):
    """A pure dispatch switch may be long: at least a case in every fourth line."""
    return sum("case " in line for line in body) * 4 >= len(body)


@functools.cache
def cli_layers(root):
    """The folders of cli/, from the bottom up. That of the files directly in it is "."."""
    with open(os.path.join(root, "cli/rooms.txt")) as f:
        return re.findall(r"^(\S+)/ ", f.read(), re.M)


def cli_folder(path):
    return path.split("/")[1] if path.count("/") > 1 else "."


def check_cli(root, path, raw):
    layers, folder = cli_layers(root), cli_folder(path)
    if folder not in layers:
        yield 1, "its folder is not in cli/rooms.txt"
        return
    for number, line in enumerate(raw.split("\n"), 1):
        if folder != "base" and re.search(r"\bstrftime\s*\(", line):
            yield number, "formats a date: use cli/base/times.h"
        if folder != "base" and '"distcloud: ' in line:
            yield number, "prints a message by itself: use cli/base/fail.h"
        found = re.match(r'#include "(([^"/]+)/[^"]+)"', line)
        if not found:
            continue
        header, top = found.groups()
        if top in SERVERS and not path.startswith(MAY_INCLUDE.get(top, ())):
            yield number, "includes a server's header: move what both need to common/"
        if top == "cli" and cli_folder(header) not in layers[:layers.index(folder) + 1]:
            yield number, "includes a header of a higher folder: see cli/rooms.txt"
        if header.endswith("private.h") and os.path.dirname(header) != os.path.dirname(path):
            yield number, "includes another folder's private.h"


def check_layers(path, text, raw):
    name = os.path.basename(path)
    # a server's own folder holds its wiring: main, start and stop
    adapter = re.search(r"(_uv|_sys|main\w*)\.[ch]$", name) or path.startswith(("tests/", "bench/", "cli/")) \
        or "/fuse/" in path or "/net/" in path or path.count("/") == 1
    if "#include <uv.h>" in raw and not adapter:
        yield 1, "includes <uv.h>: only *_uv files may"
    if SYSTEM_HEADERS.search(raw) and not adapter:
        yield 1, "includes a system header: only *_sys and *_uv files may make system calls"
    top = path.split("/")[0]
    for number, line in enumerate(raw.split("\n"), 1):
        found = re.match(r'#include "([^"]+)"', line)
        if not found:
            continue
        other = found.group(1).split("/")[0]
        if top == "common" and other in SERVERS:
            yield number, "common includes a server's header"
        if top in SERVERS and other in SERVERS and other != top:
            yield number, "a server includes another server's header"
        if top in ("common", *SERVERS) and other == "cli":
            yield number, "includes a header of the command, which stands above the servers"
    _ = text


def check_file(path, raw):
    text = strip(raw)
    lines, code = raw.split("\n"), text.split("\n")
    if len(lines) > FILE_MAX:
        yield 1, f"{len(lines)} lines: one file, one purpose"
    if path.endswith(".h") and len(lines) > HEADER_MAX and not path.endswith("status/table.h"):  # only rows
        yield 1, f"header of {len(lines)} lines"
    if path.endswith(".h") and "#pragma once" not in raw:
        yield 1, "no #pragma once"
    for number, line in enumerate(lines, 1):
        if len(line.expandtabs(8)) > LINE_MAX + 12:
            yield number, f"line of {len(line.expandtabs(8))} columns"
        if line != line.rstrip():
            yield number, "space at the end of the line"
    in_test = path.startswith(("tests/", "bench/"))
    for number, line in enumerate(code, 1):
        banned = BANNED.search(line)
        if banned and not (banned.group(1) == "time" and path.endswith("_sys.c")):
            yield number, f"{banned.group(1)}() is not used here"
        if SLOT_BY_LITERAL.search(line) and not in_test and path != "common/topology/quorums.h":
            yield number, "a slot is indexed by a literal: loop over SLOTS, or use common/topology/quorums.h"
        if BARE_MALLOC.search(line) and not in_test and path != "common/base/mem.c":
            yield number, "bare malloc: use common/base/mem.h or iobuf.h"
    for name, number, length in functions(code):
        if length > FUNCTION_MAX and not is_dispatch(code[number:number + length]):
            yield number, f"{name}() has {length} lines"
    yield from check_layers(path, text, raw)
    yield from check_planted_bugs(path, text)


def check_planted_bugs(path, text):
    """Each has a number of its own (tests/planted/planted.h), and none stands in the product."""
    line = lambda found: text.count("\n", 0, found.start()) + 1
    for enum in re.finditer(r"\benum \w+_bug \{(.*?)\}", text, flags=re.S):
        if not path.startswith("tests/planted/"):
            yield line(enum), "planted bugs are listed in tests/planted"
        if enum.group(1).count("=") != 1 or not re.match(r"\s*\w+_BUGS = PLANTED_\w+,", enum.group(1)):
            yield line(enum), "an enum of bugs begins with X_BUGS = PLANTED_X, and gives no other number"
        if enum.group(1).count(",") > PLANTED_RANGE:
            yield line(enum), "more bugs than PLANTED_RANGE"
    if path.startswith("tests/"):
        return
    for bug in re.finditer(r"\bPLANTED\b|\b[A-Z]+_BUG_\w+", text):
        yield line(bug), "a planted bug is an entry in tests/planted: see tests/README.md"


def check_targets(root, commands, paths):
    with open(commands) as f:
        built = {os.path.relpath(os.path.realpath(c["file"]), os.path.realpath(root)) for c in json.load(f)}
    for p in paths:
        if p.endswith(".c") and p not in built:
            yield p, 1, "belongs to no target"


def check_folders(root):
    """Sources are C and scripts. Data, such as a corpus, does not count, and neither does a link."""
    def is_source(path):
        with open(path, "rb") as f:
            return path.endswith((".c", ".h", ".py", ".js")) or f.read(3) == b"#!/"
    paths = [p for p in listed(root) if not os.path.islink(os.path.join(root, p))]
    counts = collections.Counter(os.path.dirname(p) for p in paths if is_source(os.path.join(root, p)))
    for folder, count in counts.items():
        if count > FOLDER_MAX:
            yield folder or ".", 1, f"{count} source files, of at most {FOLDER_MAX}: sort them into folders by topic"


def check_scripts(root):
    """What an interpreter says only when it gets there, or never: unknown names, one name for two methods."""
    scripts = [p for p in listed(root) if p.endswith(".py") or is_python(os.path.join(root, p))]
    said = subprocess.run(["pyflakes3", *scripts], cwd=root, capture_output=True, text=True)
    for line in (said.stdout + said.stderr).splitlines():
        path, number, what = re.fullmatch(r"([^:]+):(\d+)(?::\d+:?)? (.*)|.*", line).groups()
        if not path:
            yield "pyflakes3", 0, line
        elif not excused(os.path.join(root, path), int(number)):
            yield path, int(number), what


def is_python(path):
    with open(path, "rb") as f:
        return re.match(rb"#!.*python3", f.readline(100)) is not None


def excused(path, number):
    """Where it is meant to be so, the line says why."""
    with open(path) as f:
        return "# noqa: F" in f.read().split("\n")[number - 1]


def main():
    root, commands = sys.argv[1], sys.argv[2]
    paths = listed(root, "*.c", "*.h")
    found = [*check_targets(root, commands, paths), *check_folders(root), *check_scripts(root)]
    for p in paths:
        with open(os.path.join(root, p)) as f:
            raw = f.read()
        found += [(p, number, what) for number, what in check_file(p, raw)]
        if p.startswith("cli/"):
            found += [(p, number, what) for number, what in check_cli(root, p, raw)]
    for p, number, what in found:
        print(f"{p}:{number}: {what}")
    print(f"{len(paths)} files, {len(found)} breaches")
    return 1 if found or not paths else 0


if __name__ == "__main__":
    sys.exit(main())
