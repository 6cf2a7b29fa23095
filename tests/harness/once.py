"""Runs each part of a long job once, several at a time, and keeps notes by which an interrupted run goes on.

The notes have a line for each run of a part: its name, passed, FAILED or skipped, the commit, and the seconds. A line
with `again` takes back the results before it. The output of a part's last run is PART.log beside the notes."""

import collections
import os
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.realpath(__file__))
RESULTS = {0: "passed", 77: "skipped"}

# alone: nothing runs beside it. shares: two parts that name the same thing there do not run at the same time.
# needs: as contain.py takes them.
Part = collections.namedtuple("Part", "name argv directory alone shares needs", defaults=["-"])
Note = collections.namedtuple("Note", "result commit seconds")
Run = collections.namedtuple("Run", "part process commit began")


class Notes:
    def __init__(self, path):
        self.path = os.path.abspath(path)
        os.makedirs(os.path.dirname(self.path), exist_ok=True)

    def add(self, name, result, commit="-", seconds=0):
        with open(self.path, "a") as f:
            print(f"{name:28} {result:8} {commit:16} {seconds:6.0f}", file=f)

    def last(self):
        """{name: Note} of the parts that have a result."""
        with open(self.path, "a+") as f:
            f.seek(0)
            notes = {words[0]: Note(*words[1:]) for words in map(str.split, f) if len(words) == 4}
        return {name: note for name, note in notes.items() if note.result != "again"}

    def log(self, name):
        return os.path.join(os.path.dirname(self.path), f"{name}.log")


def commit():
    said = subprocess.run(["git", "-C", HERE, "describe", "--always", "--dirty", "--exclude=*"], capture_output=True, text=True)
    return said.stdout.strip() or "-"


def fits(part, beside):
    return not any(part.alone or other.alone or (part.shares and part.shares == other.shares) for other in beside)


def start(part, notes):
    """In a session of its own: Ctrl-C reaches only the runner, which so takes no interrupted part for a failed one."""
    with open(notes.log(part.name), "w") as log:
        print(*part.argv, file=log, flush=True)
        process = subprocess.Popen([sys.executable, "-B", f"{HERE}/contain.py", part.name, part.directory, part.needs,
                                    *part.argv],
                                   stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
    print(f"{time.strftime('%T')} {part.name} begins", flush=True)
    return Run(part, process, commit(), time.monotonic())


def note_end(ended, notes):
    name, seconds = ended.part.name, time.monotonic() - ended.began
    result = RESULTS.get(ended.process.returncode, "FAILED")
    notes.add(name, result, ended.commit, seconds)
    where = "" if result == "passed" else f": {notes.log(name)}"
    print(f"{time.strftime('%T')} {name} {result}, {seconds:.0f} s{where}", flush=True)


def run(parts, notes, at_once):
    """Those that have not passed. Parts that run alone come last, and among the others those that failed before."""
    last = notes.last()
    waiting = [part for part in parts if part.name not in last or last[part.name].result != "passed"]
    waiting.sort(key=lambda part: (part.alone, part.name in last))
    running = []
    try:
        while waiting or running:
            for part in list(waiting):
                if len(running) < at_once and fits(part, [other.part for other in running]):
                    waiting.remove(part)
                    running.append(start(part, notes))
            time.sleep(0.2)
            for ended in [one for one in running if one.process.poll() is not None]:
                running.remove(ended)
                note_end(ended, notes)
    finally:
        for one in running:
            one.process.terminate()
        for one in running:
            one.process.wait()


def summary(names, notes):
    """Prints it. Whether no part has failed or is left."""
    last = notes.last()
    having = collections.defaultdict(list)
    for name in names:
        having[last[name].result if name in last else "left"].append(name)
    for result in ("skipped", "FAILED"):
        for name in having[result]:
            print(f"{result}: {name}, at {last[name].commit}: {notes.log(name)}")
    if having["left"]:
        print("left:", *having["left"])
    commits = collections.Counter(last[name].commit for name in having["passed"])
    if commits:
        print("passed:", ", ".join(f"{count} at {which}" for which, count in commits.items()))
    print(f"Of {len(names)} parts, {len(having['passed'])} passed, {len(having['FAILED'])} failed, "
          f"{len(having['skipped'])} were skipped and {len(having['left'])} are left. Notes: {notes.path}")
    return not having["FAILED"] and not having["left"]
