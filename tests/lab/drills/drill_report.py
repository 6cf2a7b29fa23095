#!/usr/bin/env python3
"""The reports of the drills, from logs of workers whose every operation is known: no server runs.

usage: drill_report.py DIRECTORY"""

import json
import math
import os
import re
import shutil
import sys
import types
import xml.etree.ElementTree as ElementTree

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from drill import drillfile, faults, losses, oplog, origin, plain, plot, report, sitemap, topology, verdict
from drill.expect import parse_incident, parse_rate
from drill.guard import expect, step
from drill.story import Round, Story
from drill.summary import taken_over

BEGAN = 5000.0          # of the work, by the machine's clock; the round begins 3 s later
TITLE = "<script>alert(1)</script> & \"広島が切れた\" \x1b[31m"
DRILL = f"""
[drill]
title = {TITLE}
topology = triangle
length = 30s
[writer near]
site = nara
[writer lone]
site = hiroshima
[creator paced]
site = kanazawa
every = 100ms
[vm guest]
site = nara
to = kanazawa
at = 8s
[event cut]
at = 5s
for = 10s
do = interface gw-hiroshima all down
"""
RELEASED = {"drill", "title", "well", "ended_early", "seconds", "rounds", "expectations"}


def write(story, name, took, every=0.0, code=0):
    """Operations one behind the other from the work's begin on; took: seconds of each. The last one failed with code."""
    log, when = oplog.Log(story.logs[name]), BEGAN
    for seq, seconds in enumerate(took, 1):
        log.add(oplog.START, when, when, 0, seq, 4096, 1)
        failed = code and seq == len(took)
        log.add(oplog.ERROR if failed else oplog.DONE, BEGAN if failed else when, when + seconds, 0, seq, 4096, 1,
                code if failed else 0)      # as worker.py logs them
        when += max(seconds, every)
    os.close(log.fd)


def told(root, name, near_last=0.010, code=0):
    """A drill that went as its file wants it. Everybody works for 33 s."""
    directory = os.path.join(root, name)
    os.makedirs(directory)
    path = os.path.join(directory, "told.drill")
    with open(path, "w") as f:
        f.write(DRILL)
    story = Story(drillfile.load(path))
    story.origin = origin.look(["true"], "")
    story.logs = {w: os.path.join(directory, w + ".log") for w in story.drill.workers}
    write(story, "near", [0.010] * 1000 + [0.058] + [0.010] * 2293 + [near_last], code=code)
    write(story, "lone", [0.010] * 800 + [10.5] + [0.010] * 1450)
    write(story, "paced", [0.020] * 330, every=0.1)
    write(story, "guest", [0.050] * 220 + [2.5] + [0.050] * 390)
    with open(story.logs["guest"] + ".moves", "w") as f:
        json.dump([{"begin": BEGAN + 11, "end": BEGAN + 13.3, "why": ""}], f)
    cut = (BEGAN + 8, BEGAN + 18)
    story.rounds = [Round(BEGAN + 3, BEGAN + 33, {"cut": cut}, {"cut": cut}, {}, 1.0)]
    story.began, story.ended, story.verified = BEGAN, BEGAN + 35, True
    story.started["paced"] = BEGAN - 4
    story.samples = [{"time": BEGAN + t, "site": "nara", "leader": 1 if t != 20 else 0, "health": "healthy", "heard": 7,
                      "servers": {("hiroshima", "core1"): "ended" if 16 < t < 19 else "up"}} for t in range(35)]
    return story


def written(story):
    """(result, page, picture) of its report."""
    place = os.path.join(os.path.dirname(story.logs["near"]), "report")
    lines = verdict.lines_of(story)
    report.write(story, lines, all(line.well for line in lines), place)
    texts = []
    for name in ("result.json", "report.html", "timeline.svg", "map.svg"):
        with open(os.path.join(place, name), encoding="utf-8") as f:
            texts.append(f.read())
    return json.loads(texts[0]), *texts[1:]


def says(result, *sentences):
    for sentence in sentences:
        expect(f"{sentence!r} is in {result['summary']}", sentence in result["summary"])


def summary(root):
    result, page, _, _ = written(told(root, "well"))
    says(result, "Hiroshima was cut off for 10 s.", "The machine guest moved from Nara to Kanazawa in 2.3 s.",
         "No acknowledged write was lost.", "Nara never waited longer than 58 ms.", "Hiroshima waited up to 10 s.",
         "Kanazawa never waited longer than 20 ms.", "The machine guest waited up to 2.5 s.")
    expect("it is the first that the page says", page.index("was cut off for 10&nbsp;s") < page.index("<svg"))
    story = told(root, "lost")
    story.breaches = ["ledger in nara: page 3 is not there", "and another"]
    result = written(story)[0]
    says(result, "A promise was broken: ledger in nara: page 3 is not there. And 1 more of the kind.")
    expect("a lost write is not called kept", not any("No acknowledged" in s for s in result["summary"]))
    expect("nor well", not result["well"])
    story = told(root, "errors", code=5)
    expect("an error counts from its own operation on", max(e - b for b, e, _ in story.operations("near")) < 0.1)
    says(written(story)[0], "Nara never waited longer than 58 ms and was told of an error.")
    step("the first sentences say what was")


def ended_early(root):
    """In the middle of the cut, with a write under way."""
    story = told(root, "early")
    story.ended, story.verified, story.ended_early = BEGAN + 12, False, "interrupted"
    for name in story.logs:
        ops = [op for op in oplog.read(story.logs[name]) if op.end <= story.ended]
        with open(story.logs[name], "wb") as f:
            f.write(b"".join(oplog.RECORD.pack(op.kind, op.code, *op[2:]) for op in ops))
    rnd = story.rounds[0]
    rnd.end, rnd.events, rnd.healthy = math.inf, {"cut": (BEGAN + 8, math.inf)}, math.inf
    with open(story.logs["guest"] + ".moves", "w") as f:
        json.dump([{"begin": BEGAN + 11, "end": None, "why": ""}], f)
    result, page, picture, _ = written(story)
    expect("nor is a write that was under way", "that failed" not in picture and "under way when the drill ended" in picture)
    expect("nothing is called failed that was not looked at", "FAILED" not in page and 'class="open"' in page)
    says(result, "The machine guest was to move from Nara to Kanazawa and did not arrive.")
    says(result, "Hiroshima was cut off until the drill was ended.", "Hiroshima waited up to 4 s.")
    expect("nobody says that nothing was lost", not any("No acknowledged" in s for s in result["summary"]))
    expect("the page says why it ended", "to its end: interrupted" in page)
    step("a drill that was interrupted has a report of what was")


def clocks(root):
    """The picture, the tables and the sentences count from the round's begin, result.json as it did in every release."""
    story = told(root, "clocks")
    result, page, picture, _ = written(story)
    expect(f"the released keys are there: {sorted(result)}", set(result) >= RELEASED)
    expect("its clock begins with the work", result["rounds"][0]["events"]["cut"] == [8.0, 18.0])
    expect("it says when the round begins", result["first_round"] == 3.0)
    rows = re.findall(r"<tr><td>1</td>(.*?)</tr>", page)
    expect(f"the events are the cut and the move: {rows}", len(rows) == 2 and "cut off" in rows[0] and "moving" in rows[1])
    expect("at their times", "5.0&nbsp;s</td><td>15.0&nbsp;s" in rows[0] and
           "8.0&nbsp;s</td><td>10.3&nbsp;s" in rows[1])
    expect("the longest gap is that of the round, not the time behind the work", "<td>58 ms</td>" in page)
    root_element = ElementTree.fromstring(picture)
    texts = {t.text: float(t.get("x")) for t in root_element.iter() if t.tag.endswith("}text")}
    areas = [r for r in root_element.iter() if r.tag.endswith("}rect") and r.get("fill") in (plot.SAND, plot.MIST)
             and float(r.get("height")) > 100]
    spans = [(float(r.get("x")), float(r.get("x")) + float(r.get("width"))) for r in areas]
    second = (texts["20"] - texts["0"]) / 20
    wanted = [(5, 15), (8, 10.3)]
    expect(f"the picture has them there: {spans}", len(spans) == 2 and all(
        abs((x - texts["0"]) / second - t) < 0.05 for got, want in zip(spans, wanted) for x, t in zip(got, want)))
    step("one clock for the picture, the table and the sentences")


def readable(root):
    """Pictures have all that explains them, and a user's text is text in them."""
    _, page, picture, sites = written(told(root, "readable"))
    shown = ElementTree.fromstring(picture)
    texts = " ".join(t.text or "" for t in shown.iter() if t.tag.endswith("}text"))
    for words in ("広島が切れた", "<script>alert(1)</script>", "time per operation", "seconds since", "Hiroshima cut off",
                  "machine guest moving to Kanazawa", "guest in Nara, then Kanazawa", "something is broken", "one operation", "shut out", "10 ms"):
        expect(f"{words!r} is in the picture: {texts}", words in texts)
    expect("the page runs no user's script", "<script" not in page and "\x1b" not in page)
    sizes = [float(t.get("font-size")) for t in [*shown.iter(), *ElementTree.fromstring(sites).iter()] if t.get("font-size")]
    expect("no text is smaller than 6 points in a column of 8.5 cm", min(sizes) * 85 / plot.WIDTH / 0.3528 > 5.95)
    names = [t for t in shown.iter() if t.text in ("Hiroshima", "Kanazawa", "Nara") and t.get("text-anchor") == "end"]
    room = [float(t.get("x")) - 1.1 * plot.width_of(t.text) for t in names]     # some fonts are wider
    expect(f"no site's name is cut at the edge: {room}", len(room) == 3 and min(room) >= 0)
    expect("one thing is no plural", "in 1 round of" in page and "1 rounds" not in page and "1 errors" not in page)
    expect("the map has the sites", all(plain.place(s) in sites for s in ("hiroshima", "nara", "kanazawa")))
    step("the pictures explain themselves")


def edge(root):
    """What begins just before the end is named within the picture."""
    story = told(root, "edge")
    with open(story.logs["guest"] + ".moves", "w") as f:
        json.dump([{"begin": BEGAN + 32, "end": BEGAN + 32.9, "why": ""}], f)
    label = next(t for t in ElementTree.fromstring(written(story)[2]).iter()
                 if t.text == "machine guest moving to Kanazawa" and t.get("font-weight") == "bold")
    end = float(label.get("x")) + 20.4 * plot.SMALL     # in DejaVu Sans Bold, which is wide
    expect(f"the move's name ends within the picture, not at {end}", end < plot.WIDTH)
    step("no name is cut at the edge")


def words():
    """Every fault has a sentence, and so has every one that a shipped drill makes."""
    expect(f"a phrase for {set(faults.VOCABULARY.forms) ^ set(plain.PHRASES)}",
           set(faults.VOCABULARY.forms) == set(plain.PHRASES))
    here = folders.DRILL
    for name in os.listdir(os.path.join(here, "drills")):
        drill = drillfile.load(os.path.join(here, "drills", name))
        for event in drill.events.values():
            for text in event.faults:
                expect(f"{name}: {text} in plain words", "in force" not in plain.phrase(text, drill.topology))
    t = topology.load(os.path.join(here, "topologies", "national12.conf"))
    expect("the distances are those of the links", sitemap.distances(t)["hiroshima-u"]["kyushu"] == 3.6)
    step("all faults are told in plain words")


def incidents():
    rnd = Round(0, incidents=["Core server 21 on st2 in nara restarted."])
    for said, well in (("server 21 on st2 in nara", True), ("server 21 in nara restarted", True), ("server 21 on st3", False),
                       ("server 21 in tokyo", False)):
        look, _ = parse_incident(["says", *said.split()], None)
        expect(f"'incident says {said}' is {well}", look(None, rnd)[0] == well)
    step("a drill may name a server's machine, or leave it out")
    story = types.SimpleNamespace(rounds=[Round(0), Round(1)])
    look, _ = parse_incident(["first", "says", "restarted"], None)
    expect("'incident first says' judges the first round only", [look(story, r)[0] for r in story.rounds] == [False, True])


def rates(root):
    """A stream of 10 MiB/s stands still for the first 2 s of the cut, has 8 MiB/s for the rest of it, and then 10 again."""
    story = told(root, "rates")
    os.unlink(story.logs["near"])
    log = oplog.Log(story.logs["near"])
    for second, n in enumerate([10] * 8 + [0] * 2 + [8] * 8 + [10] * 15):
        for i in range(n):
            log.add(oplog.DONE, BEGAN + second, BEGAN + second + (i + 0.5) / n, 0, 1, 1 << 20, 1)
    for said, seen in (("70% in cut", (False, "64% of 10/s before (6.4 of 10.0 MiB/s)")),
                       ("70% after 2s in cut", (True, "80% of 10/s before (8.0 of 10.0 MiB/s)")),
                       ("70% after 11s in cut", (False, "0% of 10/s before (0.0 of 10.0 MiB/s)")),
                       ("9MiB/s after 2s in cut", (False, "8.0 MiB/s")),
                       ("70% after cut", (True, "100% of 10/s before (10.0 of 10.0 MiB/s)"))):
        look, _ = parse_rate(["near", "at", "least", *said.split()], story.drill)
        expect(f"'{said}' is {seen}, not {look(story, story.rounds[0])}", look(story, story.rounds[0]) == seen)
    step("a rate is judged in an event, in its later part, or after it")


def inherited(root, name, there, taken_over=True):
    """The writer made 500 writes of 10 ms in turn to 64 slots. Its heir finds those that are `there`, 11 s after the event."""
    directory = os.path.join(root, name)
    os.makedirs(directory)
    story = Story(drillfile.load(os.path.join(folders.DRILL, "drills", "home-lost.drill")))
    story.logs = {w: os.path.join(directory, w + ".log") for w in ("local", "successor")}
    writer, heir = map(oplog.Log, story.logs.values())
    for seq in range(1, 501):
        for kind, took in ((oplog.START, 0), (oplog.DONE, 0.009)):
            writer.add(kind, BEGAN + seq / 100, BEGAN + seq / 100 + took, seq % 64, seq, 4096, 1)
    for slot, seq in {seq % 64: seq for seq in there}.items():
        heir.add(oplog.DONE, BEGAN + 6, BEGAN + 16, slot, seq, 4096, 1)
    story.rounds = [Round(BEGAN, BEGAN + 35, {"fire": (BEGAN + 5, BEGAN + 30)},
                          collected={"successor": (BEGAN + 6, story.logs["successor"], BEGAN + 16)})]
    losses.measure(story, story.rounds[0], story.drill.workers["successor"], taken_over)
    return story


def takeovers(root):
    story = inherited(root, "bounded", range(1, 496))
    expect(f"a loss within the lag is no breach: {story.breaches}", not story.breaches)
    says({"summary": taken_over(story)},
         "Kanazawa had taken the file over after 11 s. That cost the last 40 ms of local's work, 5 acknowledged writes.")
    for words, there, taken in (("more than the lag", range(1, 390), True), ("without a takeover", range(1, 496), False),
                                ("write 498 of local is there, and 496 is not", [*range(1, 496), 498], True)):
        found = inherited(root, words, there, taken).breaches
        expect(f"{words!r} is the breach in {found}", len(found) == 1 and words in found[0])
    step("a takeover may drop the last writes, within the lag, and no others")


def main():
    root = os.path.abspath(sys.argv[1])
    shutil.rmtree(root, ignore_errors=True)
    for test in (summary, ended_early, clocks, readable, edge, rates, takeovers):
        test(root)
    words()
    incidents()
    shutil.rmtree(root)


if __name__ == "__main__":
    main()
