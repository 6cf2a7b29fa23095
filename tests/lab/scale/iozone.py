#!/usr/bin/env python3
"""What `make iozone` measures and draws with, on a small local file.

usage: iozone.py BINDIR DIRECTORY"""

import importlib.machinery
import importlib.util
import os
import re
import shutil
import subprocess
import sys
import xml.etree.ElementTree as ElementTree

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders

BENCH = os.path.join(folders.SOURCE, "bench")
sys.path.insert(0, BENCH)
from drill import plot  # noqa: E402
from drill.guard import expect, step  # noqa: E402
from surface import Point, histogram, surfaces  # noqa: E402
from whole_files import ceiling  # noqa: E402

SIZE, RECORD = 1 << 20, 1 << 14
NAMES = ["write", "rewrite", "read", "reread", "random-read", "random-write", "backward-read", "record-rewrite", "stride-read",
         "fwrite", "frewrite", "fread", "freread"]


def patterns(program, path):
    def run(*words):
        return subprocess.run([program, *map(str, words)], capture_output=True, text=True)
    missing = run(path, SIZE, RECORD, 10)
    expect(f"a missing file is named: {missing}", missing.returncode == 1 and f"{path}: open" in missing.stderr)
    expect("so is what may be written", "usage" in run(path, SIZE + 1).stderr)
    expect("the file is written", run(path, SIZE).returncode == 0 and os.path.getsize(path) == SIZE)
    done = run(path, SIZE, RECORD, 10)
    rows = [line.split() for line in done.stdout.splitlines()]
    expect(f"all patterns, in iozone's order: {done}", [row[0] for row in rows] == NAMES)
    expect(f"each moves all of the file: {rows}", all(int(row[1]) == SIZE for row in rows))
    expect(f"none begins with it in the cache: {rows}", all(row[3] == "0" for row in rows))
    expect(f"nothing else is left: {os.listdir(os.path.dirname(path))}", os.listdir(os.path.dirname(path)) == ["file"])
    with open(path, "rb") as f:     # the first 8 bytes of each record are its number
        written = [int.from_bytes(f.read(RECORD)[:8], "little") for _ in range(SIZE // RECORD)]
    expect("every record is where it belongs", written == list(range(SIZE // RECORD)))
    short = [line.split() for line in run(path, SIZE, 4096, 1e-6).stdout.splitlines()]
    expect(f"the time ends it: {short}", all(0 < int(row[1]) < SIZE for row in short))
    step("thirteen patterns on one file")
    os.remove(path)
    for name in ("write", "rewrite", "read"):
        done = run(path, SIZE, RECORD, name)
        expect(f"{name} alone moves all of the file, and keeps it: {done}",
               done.stdout.split()[:2] == [name, str(SIZE)] and done.stdout.count("\n") == 1 and os.path.getsize(path) == SIZE)
    expect("an unknown pattern is refused", "usage" in run(path, SIZE, RECORD, "wrote").stderr)
    step("one pattern on a whole file")


def ceilings():
    """A record crosses the sites' link in 1 ms, and the client's in 2."""
    links = ceiling.Links(0.010, 12e6, 6e6)
    wanted = {(ceiling.DISK, "write"): 0, (ceiling.REPLICA, "read"): 0, (ceiling.REPLICA, "write"): 14,
              (ceiling.REPLICA, "record-rewrite"): 11, (ceiling.LOGGED, "write"): 4, (ceiling.NO_REPLICA, "read"): 14,
              (ceiling.NO_REPLICA, "random-read"): 44, (ceiling.PLAIN, "write"): 8, (ceiling.BY_NFS, "read"): 8,
              (ceiling.BY_NFS, "write"): 48}
    got = {key: round(1e3 * ceiling.seconds(links, *key, 4 * 1448, 1448), 6) for key in wanted}
    expect(f"the least ms for four records: {got}", got == wanted)
    step("ceilings of the links")


def pictures():
    points = [Point("<b>disk</b>", name, size, record, 10.0 * (1 + i), 0.1) for i, name in enumerate(NAMES)
              for size in (1 << 22, 1 << 23) for record in (4096, 65536, 1 << 20)]
    whole = ElementTree.fromstring(surfaces(points, "a & b", "now"))
    expect("a user's text is text", any("<b>disk</b>" in (t.text or "") for t in whole.iter()))

    def tiles(drawn):
        return sum(e.get("stroke-width") == "0.70" for e in drawn.iter())
    expect(f"two tiles a pattern: {tiles(whole)}", tiles(whole) == 2 * len(NAMES))
    missing = ElementTree.fromstring(surfaces(points[1:], "a", "now"))
    expect("where a point is missing there is no tile", tiles(missing) == tiles(whole) - 1)

    def floors(drawn):
        return sum(e.get("fill") == plot.GRID and e.tag.endswith("path") for e in drawn.iter())
    few = [Point("far", name, 1 << 22, 4096, 10.0) for name in NAMES]       # of a run that was ended
    expect("a place without a tile has no floor", floors(ElementTree.fromstring(surfaces(points + few, "a", "now"))) ==
           floors(whole) == 1 + len(NAMES))
    bars = re.findall(r'fill="(#\w+)"><title>(\d+) (reads|writes)<', histogram(points, "a", "now"))
    for what, colour in (("reads", plot.BLUE), ("writes", plot.ORANGE)):
        n = sum(int(n) for c, n, kind in bars if (c, kind) == (colour, what))
        expect(f"the histogram counts all {what}: {n}", n == 6 * sum(("write" in name) == (what == "writes") for name in NAMES))
    step("surface and histogram")


def ended_early(bindir, root):
    """The pictures say that a part is missing."""
    loader = importlib.machinery.SourceFileLoader("run_iozone", os.path.join(BENCH, "iozone"))
    program = importlib.util.module_from_spec(importlib.util.spec_from_loader(loader.name, loader))
    loader.exec_module(program)
    run = program.Run(bindir, root, 1 << 24)
    run.points = [Point("local disk", "write", 1 << 22, 4096, 10.0)]
    for why in ("interrupted", ""):
        for path in run.draw(why):
            with open(path, encoding="utf-8") as f:
                expect(f"{path} says why it is not whole: {why!r}", ("interrupted" in f.read()) == bool(why))
    step("pictures of a run that was interrupted say so")


def main():
    bindir, root = map(os.path.abspath, sys.argv[1:3])
    shutil.rmtree(root, ignore_errors=True)
    os.makedirs(root)
    patterns(os.path.join(bindir, "patterns_bench"), os.path.join(root, "file"))
    ceilings()
    pictures()
    ended_early(bindir, root)
    shutil.rmtree(root)


if __name__ == "__main__":
    main()
