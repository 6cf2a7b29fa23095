#!/usr/bin/env python3
"""Only the codec compares the names of servers' states and kinds, votes' goals, severities and
problems, and of the states of certificates, intent logs and drills.

usage: state_names.py ROOT
"""

import glob
import os
import re
import sys

NAMES, TABLE = "common/admin/status/names.h", "common/admin/status/table.h"
TOKEN = re.compile(r"""/\*.*?\*/|'(?:\\.|[^'])+'|"(?:\\.|[^"\\])*"|\w+\s*\(|[()]""", re.S)
COMPARES = re.compile(r"\w*cmp|json_equal|\w*_is|\w*_eq|(\w+_)?(is|has|same)_\w+")
# Words that also mean other things count only if their line says what they are.
KIND_TEXT = r'"kind"|kind(_text|_name)?[,(]'
AMBIGUOUS = {"core": KIND_TEXT, "access": KIND_TEXT, "hint": KIND_TEXT, "none": '"state"'}


def read(path):
    with open(path) as f:
        return f.read()


def names_of(root):
    lists = re.findall(r"#define (\w+)\(X\)(.*?)\nSCHEMA_", read(f"{root}/{NAMES}"), re.S)
    tables = [rows for name, rows in lists if name != "ALONE_POLICIES"]  # also words of the command line
    assert len(tables) >= 9, f"{NAMES} has fewer lists of names"
    codes = re.findall(r'X\(\w+, "([\w-]+)"', read(f"{root}/{TABLE}"))
    return {"healthy", *re.findall(r'"([\w-]+)"', "".join(tables)), *codes}


def compared(source, names):
    """The line and the name of each one that is an argument of a comparison."""
    calls = []
    for token in TOKEN.finditer(source):
        word = token[0]
        if word == ")":
            del calls[-1:]
        elif word.endswith("("):
            calls.append([word[:-1].strip()])
        elif word[0] == '"' and calls:
            function, *before = calls[-1]
            calls[-1].append(word[1:-1])
            is_key = function == "ctl_is" and not before
            if word[1:-1] in names and COMPARES.fullmatch(function) and not is_key:
                line = source.count("\n", 0, token.start())
                if re.search(AMBIGUOUS.get(word[1:-1], ""), source.split("\n")[line]):
                    yield line + 1, word


def faults(root):
    names = names_of(root)
    sample = 'a = strcmp(text(s, "state"), "drained") || ctl_is(p, "code", "core-down"); put(o, "up", 1);'
    assert [word for _, word in compared(sample, names)] == ['"drained"', '"core-down"']
    sample = 'ctl_is(c, "state", "revoked"), ctl_is(l, "state", "waits"), ctl_is(d, "phase", "fault"),\n' \
        'strcmp(s, "none")'
    assert [word for _, word in compared(sample, names)] == ['"revoked"', '"waits"', '"fault"']
    for top in ("hint-server", "cli"):
        for path in sorted(glob.glob(f"{root}/{top}/**/*.[ch]", recursive=True)):
            name = os.path.relpath(path, root)
            for line, word in compared(read(path), names):
                yield f"{name}:{line}: {word} is compared as a string: use its enum in common/admin/status"


if __name__ == "__main__":
    found = list(faults(sys.argv[1]))
    print(*found, sep="\n")
    sys.exit(bool(found))
