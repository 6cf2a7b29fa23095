#!/usr/bin/env python3
"""Today's code gives the results that a release recorded, and the recording has all that it is meant to have.

usage: check.py REPLAY RECORDING.xz
"""

import itertools
import lzma
import os
import sys

from recording import outcome, replay, steps_of, type_names

REFUSALS_MIN = 90                         # different pairs of a change and a status other than OK
RECORDS = "mMnvsridcxytlhkoueabfgj"       # the first letters of keys: hint-server/catalog/records/records.h
LEVEL_RECORDS = "GZzJTqQPNKWXY"           # ... in releases that have levels; votes and restores write V, R and D
SNAPSHOT_RECORDS = "SLHBpUwF"             # ... from 0.3.0 on
TRASH_RECORDS = "ACEIO129"                # ... from 0.4.0 on
CLASS_RECORDS = "34"                      # ... from 0.5.0 on
AFTER_RESTORE = "op_restored"             # succeeds only in a catalog that no log leads to
INNER_FORMATS = """new_file_made new_file_directory new_file_symlink new_file_gone new_file_linked new_file_moved
    new_file_homed new_file_set release stale_run map_site map_server listed_inode raft_entry raft_append_entries
    raft_append_entries_result raft_request_vote raft_request_vote_result raft_timeout_now""".split()
CLASS_FORMATS = "map_four_copies map_step map_server_class map_rule_class page_sums_only".split()     # from 0.5.0 on
NOT_SIMULATED = {"0a1e1cad": ["new_file_homed"]}     # that release lacks the scenario p3-homed; earlier ones have the format
EMPTY = ("0", "0.0", "[0]")


def same(recorded, today):
    """A message may have got fields since, which are empty in a frame of that release."""
    if recorded is None or today is None or recorded == today:
        return recorded == today
    known = {word.split("=")[0] for word in recorded.split()}
    words = [word for word in today.split() if word.split("=")[0] in known or word.partition("=")[2] not in EMPTY]
    return words == recorded.split()


def first_byte(recorded, today):
    """Where the values differ, if both lines are about the same record or reply."""
    if not recorded or not today or recorded.split()[0] not in ("put", "reply"):
        return []
    (head, old), (other_head, new) = recorded.rsplit(" ", 1), today.rsplit(" ", 1)
    at = next((i for i, (x, y) in enumerate(zip(old, new)) if x != y), min(len(old), len(new)))
    return [f"the first difference is at byte {at // 2} of the value"] if head == other_head else []


def described(program, line):
    kind, *words = line.split()
    if kind != "entry":
        return [line]
    if words[1] == "-":
        return [f"entry {words[0]}, which has no change"]
    return [f"entry {words[0]}:", *replay(program, [f"body {words[1]}"])[0].results]


def difference(program, recorded):
    """The first one, as lines to print."""
    source = ""
    for old, new in zip(recorded, replay(program, [step.line for step in recorded])):
        if old.line.startswith("#"):
            source = old.line[2:]
        results = [r for r in new.results if old.line != "types" or r in old.results]     # there may be new types
        for was, now in itertools.zip_longest(old.results, results):
            if not same(was, now):
                return [f"in what was recorded from: {source}", *described(program, old.line),
                        f"recorded: {was or 'nothing more'}", f"today:    {now or 'nothing more'}",
                        *first_byte(was, now)]
    return []


def gaps_in_log(steps):
    names = type_names(steps[0])
    outcomes = {outcome(step, names) for step in steps} - {None}
    written = {result.split()[1] for step in steps for result in step.results if result.startswith("put ")}
    refusals = sum(status != 0 for _, status in outcomes)
    for name in names.values():
        if name.startswith("op_") and name not in ("op_refused", AFTER_RESTORE) and (name, 0) not in outcomes:
            yield f"no {name} that succeeds"
    if not any(name == "op_refused" for name, _ in outcomes):
        yield "no op_refused"
    if refusals < REFUSALS_MIN:
        yield f"only {refusals} kinds of refusals"
    wanted = RECORDS + LEVEL_RECORDS * ("op_level" in names.values()) + SNAPSHOT_RECORDS * ("op_snapshot" in names.values())
    wanted += TRASH_RECORDS * ("op_discard" in names.values()) + CLASS_RECORDS * ("op_disk_class" in names.values())
    yield from (f"no record '{letter}'" for letter in wanted if letter not in written)


def gaps_in_frames(steps, excused):
    frames = {step.results[1].split()[0] for step in steps if step.line.startswith("frame ") and step.results[1:]}
    inside = {result.split()[0] for step in steps for result in step.results}
    yield from (f"no frame {name}" for name in type_names(steps[0]).values() if name not in frames)
    wanted = INNER_FORMATS + CLASS_FORMATS * ("op_disk_class" in type_names(steps[0]).values())
    yield from (f"no {name}" for name in wanted if name not in inside and name not in excused)


def main(program, path):
    with lzma.open(path, "rt") as f:
        steps = steps_of(f.read())
    release, what, _ = os.path.basename(path).split(".")
    gaps = gaps_in_log(steps) if what == "log" else gaps_in_frames(steps, NOT_SIMULATED.get(release, ()))
    found = difference(program, steps) + [f"{path} has {gap}" for gap in gaps]
    print("\n".join(found) or f"{len(steps)} steps, all {sum(len(s.results) for s in steps)} results as recorded")
    return 1 if found else 0


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    sys.exit(main(*sys.argv[1:]))
