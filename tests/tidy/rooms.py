#!/usr/bin/env python3
"""Rooms call only rooms below them, and no two rooms write the same field. Prints each breach; exits 1 if any.

usage: rooms.py ROOT BUILD [AREA...]                    check; an AREA is a folder with a rooms.txt, default all
       rooms.py ROOT BUILD [AREA...] --writers [FIELD]  who writes each field, or those that begin with FIELD

An area's rooms.txt has these sections. A line is a name, then its job or reason; an indented line continues it.

  [rooms]       Folders, from the bottom up. The files directly in the area's folder are the top room;
                list it as ./ if rooms above it call its entry points.
  [callbacks]   Functions that lower rooms may call.
  [requests]    Structs, or single fields (rpc.done), that carry the arguments and results of one request. The
                caller fills them in and the callee answers, so they belong to whichever room has the request.
                State that outlives a request does not belong here.
  [unchecked]   The entry `fields` leaves out the check of writes, for an area without lasting state.

An entry of [callbacks] or [requests] that nothing needs is a breach, too.

Calls. Every reference to a function or table of a higher room counts: those in the object files, and the use of
inline functions and macros of its headers. A function pointer that a higher room passes down does not count.
Inline functions and macros in the top room's headers are shared: their code counts for each room that uses it.

Writes. A room writes a field of a struct of the area if it
  - assigns to it, or uses ++, --, memset() or the like, also on a struct around it or an array it points to;
  - changes a list or hash table: that writes the head, and the links in the elements;
  - takes its address, unless that goes to a pointer to const or is only compared.
A struct that is embedded in one place is part of the struct around it (file.lease.phase): its address may be
passed around, and the writes through that pointer count. A struct that is embedded in several places, such as a
timer, is one field in each, with one writer.
Initial values are no writes: local variables and their initialisers, and what is stored in an object within the
block that got it from mem_new(). A result that a function stores through a parameter named `out` is a write of
the caller.
"""

import argparse
import contextlib
import functools
import glob
import json
import os
import re
import subprocess
import sys
from collections import defaultdict, namedtuple

from c_writes import Area, Body, Source

TOP = "top"
SECTIONS = ("rooms", "callbacks", "requests", "unchecked")
NAME = re.compile(r"(?<![\w.>])[A-Za-z_]\w*")
CALLED = re.compile(r"(?<![\w.>])\w+(?=\()")
PASSED = re.compile(r"(?<=[ (])\w+_\w+(?=[,;)])")

# own: the write names one of several embedded copies of the struct, so it cannot meet another such write.
Write = namedtuple("Write", "room source at own")


@functools.cache
def read_source(root, path):
    """The source, and the headers that it includes."""
    with open(os.path.join(root, path)) as f:
        raw = f.read()
    return Source(path, raw), re.findall(r'^#include "(.*)"', raw, re.M)


class Plan:
    """An area's rooms.txt, and the sources of each room."""

    def __init__(self, root, folder):
        self.root, self.folder, self.path = root, folder, f"{folder}/rooms.txt"
        self.entries = {name: {} for name in SECTIONS}  # name: (line, text)
        self.errors = []
        self.read()
        folders = [os.path.normpath(f"{folder}/{name}") for name in self.entries["rooms"]]
        folders += [] if folder in folders else [folder]
        self.rooms = [TOP if f == folder else os.path.basename(f) for f in folders]
        self.room_of = {}
        for room, path in zip(self.rooms, folders):
            found = self.files(path if room == TOP else f"{path}/**")
            self.room_of.update((read_source(root, p)[0], room) for p in found)
            if not found:
                self.errors.append(f"{self.path}: {path} has no sources")
        known = {s.path for s in self.room_of}
        self.errors += [f"{p}: is in no room of {self.path}"
                        for p in self.files(f"{folder}/**") if p not in known]
        self.names = {s: set(NAME.findall(s.code)) for s in self.room_of if s.path.endswith(".c")}

    def files(self, pattern):
        return sorted(glob.glob(f"{pattern}/*.[ch]", root_dir=self.root, recursive=True))

    def read(self):
        section = None
        with open(os.path.join(self.root, self.path)) as f:
            for number, line in enumerate(f, 1):
                name, _, text = " ".join(line.split()).partition(" ")
                if not name or line[0] in "# \t":
                    continue
                if name[0] == "[":
                    section = self.entries.get(name.strip("[]"))
                if section is None or not (text or name[0] == "["):
                    self.errors.append(f"{self.path}:{number}: expected a section, or a name with its reason")
                elif text:
                    section[name] = number, text

    def is_shared(self, source):
        return self.room_of[source] == TOP and source.path.endswith(".h")

    def users(self, source, function):
        """The rooms for which the code of a function counts."""
        if not self.is_shared(source):
            return {self.room_of[source]}
        return {self.room_of[s] for s, names in self.names.items() if function.name in names}

    def unused(self, section, used):
        return [f"{self.path}:{line}: nothing needs {name} in [{section}]"
                for name, (line, _) in self.entries[section].items() if name not in used]


# --- calls ---

def objects_of(root, build):
    """Source: its object file, if that is not older."""
    with open(os.path.join(build, "compile_commands.json")) as f:
        commands = json.load(f)
    found = {}
    for c in commands:
        path = os.path.join(c["directory"], re.search(r" -o (\S+)", c["command"])[1])
        source = os.path.realpath(c["file"])
        with contextlib.suppress(FileNotFoundError):
            if os.path.getmtime(path) >= os.path.getmtime(source):
                found.setdefault(os.path.relpath(source, root), path)
    return found


def symbols(plan, objects):
    """What each .c file defines for others, and what it needs. The text stands in for a missing object file."""
    built = {objects[s.path]: s for s in plan.names if s.path in objects}
    defines, needs = defaultdict(set), defaultdict(set)
    if built:
        out = subprocess.run(["nm", "-APg", *built], capture_output=True, text=True, check=True).stdout
        for path, name, kind in re.findall(r"^(.*): (\w+) (\w)", out, re.M):
            (needs if kind == "U" else defines)[built[path]].add(name)
    for s in plan.names:
        if s.path not in objects:
            defines[s] = {f.name for f in s.functions if not s.signatures[f.name][0].startswith("static")}
            needs[s] = {*CALLED.findall(s.code), *PASSED.findall(s.code)}
            needs[s] -= {f.name for f in s.functions}
    return defines, needs


def upward_references(plan, objects):
    """(function, its room, the room that refers to it, source, position) of each."""
    defines, needs = symbols(plan, objects)
    home = {name: plan.room_of[s] for s, names in defines.items() for name in names}
    headers = [s for s in plan.room_of if s.path.endswith(".h") and not plan.is_shared(s)]
    inline = {f.name: plan.room_of[s] for s in headers for f in s.functions + s.macros
              if f"#undef {f.name}\n" not in s.code}
    home.update(inline)
    for s, names in plan.names.items():
        needs[s] |= (names & inline.keys()) - {f.name for f in s.functions + s.macros}
    for s in headers:
        needs[s] = {n for f in s.functions + s.macros for n in CALLED.findall(s.code, f.start, f.end)}
    for s, names in needs.items():
        room = plan.room_of[s]
        for name in sorted(names & home.keys()):
            if plan.rooms.index(home[name]) > plan.rooms.index(room):
                found = re.search(rf"(?<![\w.>]){name}\b", s.code)
                yield name, home[name], room, s, found.start() if found else 0


def check_calls(plan, objects):
    """Function: its breaches; and the errors of the plan."""
    breaches, used = defaultdict(list), set()
    for name, high, low, source, at in upward_references(plan, objects):
        used.add(name)
        if name not in plan.entries["callbacks"]:
            place = f"{source.path}:{source.line(at)}"
            breaches[name].append(f"{place}: {low} calls {name}() of {high}, a higher room")
    return breaches, plan.unused("callbacks", used)


# --- writes ---

def included_signatures(plan):
    found, seen, todo = {}, set(), [s.path for s in plan.room_of]
    while todo:
        path = todo.pop()
        if path not in seen and os.path.exists(os.path.join(plan.root, path)):
            seen.add(path)
            source, includes = read_source(plan.root, path)
            found.update(source.signatures if path.endswith(".h") else {})
            todo += includes
    return found


def embedded_struct(field):
    struct, name = field
    kind = struct.fields.get(name)
    return kind.struct if kind and not kind.stars else None


def fields_of(steps, own=False):
    """The fields that a write to this place changes, as (field, own)."""
    for i, step in enumerate(steps):
        inner = embedded_struct(step)
        if inner and not inner.is_part():
            yield step, own
            if steps[i + 1:]:
                yield from fields_of(steps[i + 1:], True)
            return
    if not inner or not inner.fields:
        yield steps[-1], own
        return
    for name in inner.fields:
        yield from fields_of(((inner, name),), own)


def field_names(field):
    """All ways to spell it, the longest last: lease_state.phase, file.lease.phase."""
    struct, path = field
    names = [f"{struct.name}.{path}"]
    while struct.is_part():
        struct, name = struct.embedded[0]
        path = f"{name}.{path}"
        names.append(f"{struct.name}.{path}")
    return names


def find_writes(plan):
    """Field: its writes; and the places that could not be understood."""
    area = Area(list(plan.room_of), included_signatures(plan))
    writes, errors = defaultdict(list), []
    for source in plan.room_of:
        for function in source.functions + source.macros:
            rooms = plan.users(source, function)
            for at, steps in Body(area, source, function).writes():
                if steps is None:
                    errors.append(f"{source.path}:{source.line(at)}: cannot tell which struct is written: "
                                  "use a variable of its type")
                    continue
                for field, own in fields_of(steps):
                    writes[field] += [Write(room, source, at, own) for room in rooms]
    return writes, errors


def writers(plan, writes):
    """Room: its writes, from the bottom up."""
    return {room: mine for room in plan.rooms if (mine := [w for w in writes if w.room == room])}


def request_entry(plan, field):
    inner = embedded_struct(field)
    names = field_names(field) + ([inner.name] if inner else [])
    return next((e for e in plan.entries["requests"] if any(f"{n}.".startswith(f"{e}.") for n in names)), None)


def places(writes):
    return list(dict.fromkeys(f"{w.source.path}:{w.source.line(w.at)}" for w in writes))


def check_writes(plan):
    """Field: its breaches; and the errors of the plan."""
    writes, errors = find_writes(plan)
    breaches, used = {}, set()
    for field, all_writes in writes.items():
        if len({w.room for w in all_writes}) < 2 or all(w.own for w in all_writes):
            continue
        entry = request_entry(plan, field)
        used.add(entry)
        if not entry:
            rooms, name = writers(plan, all_writes), field_names(field)[-1]
            most = max(rooms, key=lambda room: len(rooms[room]))
            breaches[name] = [f"{place}: {room} writes {name}, and so does {most} ({places(rooms[most])[0]})"
                              for room in rooms if room != most for place in places(rooms[room])]
    return breaches, errors + plan.unused("requests", used)


def print_writers(plan, prefix):
    """With a prefix every place, otherwise the files."""
    for field, writes in sorted(find_writes(plan)[0].items(), key=lambda item: field_names(item[0])[-1]):
        if not any(name.startswith(prefix) for name in field_names(field)) or all(w.own for w in writes):
            continue
        rooms = writers(plan, writes)
        mark = " " if len(rooms) == 1 else "r" if request_entry(plan, field) else "!"
        lists = []
        for room, mine in rooms.items():
            where = dict.fromkeys(os.path.basename(p if prefix else p.split(":")[0]) for p in places(mine))
            lists.append(f"{room}: {' '.join(where)}")
        print(mark, field_names(field)[-1].ljust(36), "; ".join(lists))


def check(plan, objects):
    failed, summary = list(plan.errors), []
    results = {"calls": check_calls(plan, objects)}
    if "fields" not in plan.entries["unchecked"]:
        results["fields"] = check_writes(plan)
    for kind, (breaches, errors) in results.items():
        failed += errors + [line for name in sorted(breaches) for line in breaches[name]]
        summary.append(f"{len(breaches)} {kind} in breach")
    unbuilt = sum(s.path not in objects for s in plan.names)
    summary += [f"{unbuilt} files are not built, so their calls were read from the text"] if unbuilt else []
    print(*failed, f"{plan.folder}: {len(plan.rooms)} rooms, {', '.join(summary)}", sep="\n")
    return not failed


def main(words):
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     usage=argparse.SUPPRESS)
    parser.add_argument("root")
    parser.add_argument("build")
    parser.add_argument("areas", nargs="*")
    parser.add_argument("--writers", nargs="?", const="", help="! marks a breach, r a field of a request")
    args = parser.parse_args(words)
    root = os.path.realpath(args.root)
    areas = args.areas or sorted(os.path.dirname(p) for depth in ("*", "*/*")
                                 for p in glob.glob(f"{depth}/rooms.txt", root_dir=root))
    plans = [Plan(root, os.path.normpath(area)) for area in areas]
    if args.writers is not None:
        for plan in plans:
            print_writers(plan, args.writers)
        return 0
    objects = objects_of(root, args.build)
    return 0 if all([check(plan, objects) for plan in plans]) and plans else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
