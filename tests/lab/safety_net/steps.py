"""Draws a story from its seed. Nothing here depends on what the commands answer, so a seed always gives the same steps.

A step chooses its guest, disk or run by a number, which counts round among those that exist when its turn comes.
Each story has only some kinds of steps, so that these meet each other often (swarm testing)."""

import dataclasses
import random

HOUR, DAY = 3600, 86400
YEAR = 365 * DAY
KIB = 1024
# As rules of POSIX, which need no time zone database.
ZONES = ("UTC0", "JST-9", "CET-1CEST,M3.5.0,M10.5.0/3", "PST8PDT,M3.2.0,M11.1.0", "NZST-12NZDT,M9.5.0,M4.1.0/3", "NPT-5:45")
# A run is killed at one of these system calls, at the latest at the call with this number in one of its processes.
KILLS = {"pwrite64": 6, "fsync": 12, "renameat": 5, "renameat2": 3, "unlinkat": 8, "ioctl": 10}

# The kinds of steps that a story has or lacks together, with their weights.
THEMES = {
    "restores": {"restore": 3, "restore_during_nights": 2, "change_zone": 1},
    "rot": {"rot": 3, "verify": 3, "restore": 2, "undo_rot": 1},
    "prune": {"prune": 2},
    "kills": {"killed_night": 3},
    "clocks": {"night_with_wrong_clock": 2, "restore": 1, "change_zone": 1},
    "target": {"fill_target": 2, "unplug_target": 1, "repair_target": 3},
    "disks": {"replace_disk": 2, "add_disk": 1, "remove_disk": 1, "compact_nightly": 1},
    "guests": {"reuse_name": 2, "add_guest": 1, "delete_guest": 1, "move_guest_out": 1},
    "failing guests": {"break_guest": 3, "repair_guest": 1},
    "trash": {"delete_and_undelete": 2},
    "servers": {"lose_page": 1, "kill_disk": 2, "kill_site": 1, "repair_cluster": 1},
}


@dataclasses.dataclass(frozen=True)
class Job:
    """Times are in nights. Status takes a job for stopped if its clock is 36 hours off, so most stories have a night every
    hour. The others have one a day, around a change of summer time."""
    night_s: int
    first_night: int    # in seconds since 1970; 0: thirty hours ago
    keep: int
    min_age: int
    full_every: int
    verify_every: int   # 0: never
    zone: str
    guests: int


@dataclasses.dataclass(frozen=True)
class Step:
    kind: str
    arguments: dict

    def __str__(self):
        return " ".join([self.kind, *(f"{name}={value}" for name, value in self.arguments.items())])


def draw_job(r):
    night_s, keep = r.choice([HOUR, HOUR, DAY]), r.randint(1, 4)
    before_change = r.choice([1772582400, 1774310400, 1792454400, 1793059200])      # of summer time, in 2026
    return Job(night_s, 0 if night_s == HOUR else before_change + r.randrange(48) * HOUR // 2, keep,
               min_age=r.choice([0, keep - 1, keep - 1, keep + 1]), full_every=r.randint(1, 4),
               verify_every=r.choice([0, 0, 3, 7]), zone=r.choice(ZONES), guests=r.randint(1, 3))


def draw_arguments(r, kind):
    guest, disk, run = ({name: r.randrange(60)} for name in ("guest", "disk", "run"))
    call = r.choice(sorted(KILLS))
    return {
        "killed_night": {"call": call, "number": r.randint(1, KILLS[call]), "whole": r.random() < 0.6},
        "night_with_wrong_clock": {"off_s": r.choice([YEAR, YEAR, 3 * DAY, 2 * HOUR, -2 * HOUR, -3 * DAY, -YEAR])},
        "change_zone": {"zone": r.choice(ZONES)},
        "restore": {**guest, **run, "by": r.choice(["name", "name", "nothing", "prefix", "day", "minute", "whole time"])},
        "restore_during_nights": {**guest, "run": r.choice([0, 0, run["run"]]), "stopped_at": r.choice(["mkdirat", "fdatasync"]),
                                  "nights": r.randint(1, 4), "prune": r.random() < 0.3},
        "rot": {**guest, "run": r.choice([-1, -2, run["run"]]), "file": r.choice([*range(5), "manifest"]),
                "how": r.choice(["bit", "bit", "bit", "bit", "cut", "gone"]), "permille": r.choice([999, r.randrange(1000)])},
        "prune": {"keep": r.choice([None, 1, 2]), "yes": r.random() < 0.85},
        "fill_target": {"free": r.choice([0, 40, 120, 200, 400]) * KIB},
        "unplug_target": {"leaves_directory": r.random() < 0.5},
        "replace_disk": {**guest, **disk, "same_bytes": r.random() < 0.5},
        "remove_disk": {**guest, **disk},
        "reuse_name": {**guest, "keeps_directory": r.random() < 0.6},
        "delete_and_undelete": {**guest, **disk, "linked": r.random() < 0.4, "nights": r.choice([0, 0, 1])},
        "kill_disk": {"site": r.choice([1, 2])},
        "kill_site": {"site": r.choice([1, 2])},
        **dict.fromkeys(("add_disk", "compact_nightly", "delete_guest", "move_guest_out", "break_guest", "repair_guest"), guest),
    }.get(kind, {})


def draw(seed):
    """(job, steps)"""
    r = random.Random(seed)
    job, weights = draw_job(r), {}
    for theme in r.sample(sorted(THEMES), r.choice([2, 3, 3, 4, 6])):
        weights.update(THEMES[theme])
    kinds = ["night"] * 2
    for _ in range(r.randint(16, 28)):
        kinds += ["night"] if r.random() < 0.42 else r.choices(list(weights), list(weights.values()))
    kinds += ["repair_cluster", "repair_target", "night", "verify"]
    return job, [Step(kind, draw_arguments(r, kind)) for kind in kinds]
