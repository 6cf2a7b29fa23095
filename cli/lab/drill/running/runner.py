"""One drill from its file to its report."""

import contextlib
import os
import signal

from cluster import Failure

from . import drillfile, report, story, summary, units, verdict
from .engine import Engine, lab


def run(path, directory, bindir, rounds=None, say=print, world=lab):
    """True: everything was as expected. Failure, KeyboardInterrupt: it was not carried out to its end; what there is
    of a report is written all the same, and everything is put back."""
    drill = drillfile.load(path)
    drill.rounds = rounds or drill.rounds
    engine, well = Engine(drill, directory, bindir, say, world), False
    say(f"{drill.title}\n{units.several(drill.rounds, 'round')} of {drill.length:g} s; everything of it is in {directory}")
    try:
        engine.run()
    except KeyboardInterrupt:
        engine.story.ended_early = story.INTERRUPTED
        raise
    except Exception as e:  # also a mistake of the drill's own programs
        engine.story.ended_early = str(e) if isinstance(e, Failure) else f"{type(e).__name__}: {e}"
        raise
    finally:
        with undisturbed():
            if engine.story.began:
                well = tell(engine, directory, say)
            elif engine.story.interrupted:
                report.remove(place_of(directory))      # the engine may not have come to that
                say("There is no report: the work had not begun.")
            if engine.cluster:
                clear(engine.cluster, well or engine.story.interrupted, say)
    return well


def clear(cluster, unwanted, say):
    """Of a drill that failed, somebody may want to look at what the servers have."""
    try:
        if unwanted:
            cluster.discard()
            return
    except Failure as e:    # the way to a real cluster
        say(str(e))
    say(cluster.kept())


@contextlib.contextmanager
def undisturbed():
    """A second Ctrl-C does not stop this half-way."""
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


def place_of(directory):
    return os.path.join(directory, "report")


def tell(engine, directory, say):
    told = engine.story
    lines = verdict.lines_of(told)
    well = not told.ended_early and all(line.well for line in lines)
    place = place_of(directory)
    report.write(told, lines, well, place)
    report.copy_logs(engine.cluster, place)
    say(verdict.text_of(lines))
    say(" ".join(summary.sentences(told)))
    how = "As expected." if well else "Interrupted." if told.interrupted else "NOT as expected."
    say(f"{how} The report: {os.path.join(place, 'report.html')}")
    return well
