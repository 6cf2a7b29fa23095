"""A recording as a list of steps: an input line and the result lines that follow it (README.md)."""

import collections
import subprocess

Step = collections.namedtuple("Step", "line results")


def steps_of(text):
    steps = []
    for line in text.splitlines():
        if line.startswith("\t"):
            steps[-1].results.append(line[1:])
        else:
            steps.append(Step(line, []))
    return steps


def text_of(steps):
    return "".join(step.line + "\n" + "".join(f"\t{result}\n" for result in step.results) for step in steps)


def replay(program, lines):
    """The steps that the program makes of these input lines. If it crashes, that is the last result."""
    done = subprocess.run([program], input="".join(line + "\n" for line in lines), stdout=subprocess.PIPE, text=True)
    steps = steps_of(done.stdout) or [Step(lines[0], [])]
    if done.returncode:
        steps[-1].results.append(f"crashed {done.returncode}")
    return steps


def type_names(step):
    """By number, from the step `types`."""
    return {int(number): name for _, name, number in map(str.split, step.results)}


def outcome(step, names):
    """Of a log entry with a change: the change's name, and the status of its reply. Otherwise None."""
    if step.line.startswith("entry ") and step.results and step.results[0].startswith("reply "):
        return names[int(step.line.split()[2][:2], 16)], int(step.results[0].split()[2])
    return None
