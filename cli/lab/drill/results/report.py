"""Writes what a drill was and how it went, for people and for programs, into a directory:

    report.html     the verdict, the picture, events, states before, during and after
    timeline.svg    the picture: who waited how long, and what was broken
    map.svg         the sites and their distances
    result.json     the verdict for programs
    raw/            operations as CSV, samples and snapshots as JSON, the drill, its topology, the servers' logs
"""

import csv
import json
import os
import re
import shutil

from . import checks, losses, oplog, plain, sitemap, summary, timeline
from .plot import escape, show_seconds
from .units import several

STYLE = """body{font:16px/1.5 sans-serif;max-width:900px;margin:2em auto;padding:0 1em;color:#222}
h1{font-size:1.5em}h2{font-size:1.2em;margin-top:2em}.said{font-size:1.25em}
table{border-collapse:collapse;margin:1em 0}td,th{border:1px solid #ccc;padding:.3em .6em;text-align:left;
vertical-align:top}.ok{color:#00734f;font-weight:bold}.bad{color:#b34700;font-weight:bold}.open{color:#666;font-weight:bold}
pre{background:#f6f6f6;padding:.8em;overflow:auto;font-size:12px}svg{display:block;max-width:100%;height:auto;margin:1em 0}
.map svg{width:420px}summary{cursor:pointer}
@media print{body{font-size:10pt;max-width:none;margin:0}details{display:none}tr,svg{break-inside:avoid}}"""


def write(story, lines, well, directory):
    """Nothing is left there of an earlier one."""
    remove(directory)
    os.makedirs(os.path.join(directory, "raw"))
    pictures = {"timeline.svg": timeline.draw(story), "map.svg": sitemap.draw(story.drill.topology)}
    for name, picture in pictures.items():
        put(directory, name, picture)
    put(directory, "result.json", json.dumps(result(story, lines, well), indent=1) + "\n")
    put(directory, "report.html", page(story, lines, well, *pictures.values()))
    write_raw(story, os.path.join(directory, "raw"))


def remove(directory):
    shutil.rmtree(directory, ignore_errors=True)


def put(directory, name, text):
    with open(os.path.join(directory, name), "w", encoding="utf-8") as f:
        f.write(text)


def relative(story, when):
    """By the clock of result.json and of raw/, which begins with the work; people are told story.clock()."""
    return round(when - story.began, 3) if when < float("inf") else None


def result(story, lines, well):
    return {
        "drill": story.drill.name, "title": story.drill.title, "well": well, "ended_early": story.ended_early,
        "summary": summary.sentences(story), "date": story.origin.date, "version": story.origin.version,
        "machine": story.origin.machine, "round_trips_ms": sitemap.distances(story.drill.topology),
        "seconds": relative(story, story.ended), "first_round": round(-story.clock(story.began), 3),
        "rounds": [{"begin": relative(story, r.begin), "end": relative(story, r.end),
                    "events": {n: [relative(story, t) for t in span] for n, span in r.events.items()},
                    "healthy_after": r.healthy if r.healthy < float("inf") else None} for r in story.rounds],
        "moves": [{"machine": s.name, "begin": relative(story, s.begin), "end": relative(story, s.end)}
                  for s in plain.spans(story) if s.moves],
        "takeovers": [{"round": loss.round, "writer": loss.writer.name, "heir": loss.heir.name, "lost_writes": len(loss.writes),
                       "lost_seconds": round(loss.span, 3), "recovered_after": round(story.took(loss.since, loss.recovered), 3)}
                      for loss in losses.of(story) if loss.taken_over],
        "expectations": [{"sentence": e.sentence, "words": e.words, "well": e.well,
                          "measured": [text for _, text in e.measured]} for e in lines],
    }


# --- the page ---

def unbroken(text):
    """Escaped, and no number is parted from its unit."""
    return re.sub(r"(\d) (m?s)\b", r"\1&nbsp;\2", escape(text))


def cell(text, kind="td"):
    return f"<{kind}>{text}</{kind}>"


def row(*cells, kind="td"):
    return "<tr>" + "".join(cell(c, kind) for c in cells) + "</tr>"


def mark(text):
    return f'<span class="{ {"ok": "ok", "FAILED": "bad"}.get(text, "open")}">{text}</span>'


def page(story, lines, well, picture, sites):
    drill, origin = story.drill, story.origin
    out = [f"<!DOCTYPE html><html lang=en><meta charset=utf-8><meta name=viewport content='width=device-width'>"
           f"<title>{escape(drill.title)}</title><style>{STYLE}</style><h1>{escape(drill.title)}</h1>",
           f'<p class="said">{unbroken(" ".join(summary.sentences(story)))}</p>']
    if story.ended_early:
        out.append(f'<p class="bad">Not carried out to its end: {escape(story.ended_early)}</p>')
    met = sum(line.well for line in lines)
    how = "ok" if well else "interrupted" if story.interrupted else "FAILED"
    part = f"{len(story.rounds)} of " if len(story.rounds) < drill.rounds else ""
    out.append(f"<p>{mark(how)} &mdash; {met} of {len(lines)} expectations were met, in {part}"
               f"{several(drill.rounds, 'round')} of {drill.length:g} s.<br>{escape(origin.date)}; {escape(origin.version)}<br>"
               f"{escape(origin.machine)}</p>")
    out += [picture, "<h2>Expectations</h2><table>" + row("", "expected", "measured, by round", kind="th")]
    for line in lines:
        measured = "<br>".join(escape(text) if ok or not line.looked else f'<span class="bad">{escape(text)}</span>'
                               for ok, text in line.measured)
        words = f"<br><small>{escape(line.words)}</small>" if line.words else ""
        out.append(row(mark(line.mark), escape(line.sentence) + words, measured))
    out += ["</table>", events(story), work(story), distances(story, sites), states(story), "</html>\n"]
    return "\n".join(out)


def events(story):
    """By the clock of the picture."""
    out = ["<h2>Events</h2><table>" + row("round", "what", "as the drill says it", "from", "until", "took", kind="th")]
    for span in plain.spans(story):
        over = span.end < float("inf")
        out.append(row(span.round, escape(span.label), escape(f"{span.name}: {span.words}"),
                       unbroken(f"{story.clock(span.begin):.1f} s"),
                       unbroken(f"{story.clock(span.end):.1f} s") if over else "never",
                       unbroken(show_seconds(span.end - span.begin)) if over else ""))
    return "\n".join(out) + "</table>"


def work(story):
    out = ["<h2>Work</h2><table>" + row("worker", "what", "acknowledged", "errors", "longest gap in a round", kind="th")]
    for w in story.drill.workers.values():
        if w.name not in story.logs or w.kind == "file":
            continue
        errors = {}
        for op in story.ops(w.name, oplog.ERROR):
            errors[checks.error_text(op.code)] = errors.get(checks.error_text(op.code), 0) + 1
        said = ", ".join(f"{n} {text}" for text, n in errors.items()) or "none"
        out.append(row(w.name, f"{w.kind} in {plain.whereabouts(story, w)}", f"{len(story.ops(w.name, oplog.DONE)):,}",
                       escape(said), show_seconds(story.longest_in_rounds(w.name))))
    return "\n".join(out) + "</table>"


def distances(story, sites):
    """The map; and where the way leads over several links, what they add up to."""
    t = story.drill.topology
    out = [f'<h2>The sites</h2><div class="map">{sites}</div>']
    if any(len(t.path(a, b)) > 2 for a in t.sites for b in t.sites):
        out.append("<table>" + row("round trips", *t.sites, kind="th"))
        for a in t.sites:
            out.append(row(a, *("" if a == b else sitemap.show_trip(t.rtt(a, b)) for b in t.sites)))
        out.append("</table>")
    return "\n".join(out)


def states(story):
    """Network and cluster at each snapshot, folded."""
    out = ["<h2>States</h2>"]
    for s in story.snapshots:
        leaders = sorted({str(v.get("leader")) for v in s["status"].values() if v.get("leader")})
        silent = [site for site, v in s["status"].items() if not v]
        head = f"{s['label']}: leader {', '.join(leaders) or 'none'}" + \
            (f"; no answer in {', '.join(silent)}" if silent else "") + \
            (f"; broken: {', '.join(f['fault'] for f in s['network']['faults'])}" if s["network"]["faults"] else "")
        out.append(f"<details><summary>{escape(head)}</summary>"
                   f"<pre>{escape(json.dumps(s, indent=1))}</pre></details>")
    return "\n".join(out)


# --- raw data ---

def write_raw(story, directory):
    for name, path in story.logs.items():
        with open(os.path.join(directory, name + ".csv"), "w", newline="") as f:
            out = csv.writer(f)
            out.writerow(["what", "begin_s", "end_s", "slot", "seq", "writer", "bytes", "error"])
            for op in oplog.read(path):
                out.writerow([{oplog.START: "start", oplog.DONE: "done"}.get(op.kind, "error"),
                              f"{op.begin - story.began:.6f}", f"{op.end - story.began:.6f}", op.slot, op.seq,
                              op.writer, op.size, op.code or ""])
    samples = [{**s, "time": relative(story, s["time"]),
                "servers": {"/".join(k): v for k, v in s["servers"].items()},
                "paths": {" to ".join(k): v for k, v in s.get("paths", {}).items()}} for s in story.samples]
    put(directory, "samples.json", json.dumps(samples, indent=1))
    put(directory, "snapshots.json", json.dumps(story.snapshots, indent=1))
    for path in (story.drill.path_name, story.drill.topology.path_name):
        shutil.copy(path, directory)


def copy_logs(cluster, directory):
    """The servers' logs: directory/raw/SITE-SERVER.log."""
    for s in cluster.servers:
        if os.path.exists(s.base + ".log"):
            shutil.copy(s.base + ".log", os.path.join(directory, "raw", f"{s.site}-{s.name}.log"))
