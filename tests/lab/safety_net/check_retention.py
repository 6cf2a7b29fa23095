"""The checker's rules for what retention has to keep, has to delete, and has to warn of. They only read the model."""

from lab.safety_net.model import MANIFEST
from lab.safety_net.rules import hold, names
from lab.safety_net.steps import DAY

SLACK_S = 600       # a command reads its clock some time after it was set
PILE_MAX = 5


def check_kept(model, gone, is_sound, keep, young_since):
    """The model still has the runs that are gone. is_sound: as far as the command could know.
    young_since: None if the clock is wrong, so that only the number of runs protects them."""
    hold("restoring", not model.restoring or not set(gone) & set(model.restoring.ancestry()),
         f"{names(gone)} went during the restore of {model.restoring}")
    for guest in sorted({run.guest for run in gone}):
        runs = model.runs_of(guest)
        sound, left = [run for run in runs if is_sound(run)], [run for run in runs if run not in gone]
        hold("kept", not set(sound[-keep:]) & set(gone), f"{names(gone)} went, and the last {keep} sound runs were {names(sound[-keep:])}")
        hold("kept", any(not run.is_damaged for run in left) or all(run.is_damaged for run in runs), f"{guest} has no run left that restores")
        hold("kept", not any(run.parent in gone for run in left), f"{names(gone)} went, and a run that stays builds on that")
        young = [run for run in sound if run in gone and run.clock_was_right and young_since and run.time > young_since + SLACK_S]
        hold("kept", not young, f"{names(young)} went before --min-age")
        for disk in set().union(*(run.disks() for run in sound)):
            last = [run for run in sound if disk in run.disks()][-1]
            hold("last-copy", last not in gone, f"{last} went, and no later run has one of its disks")


def may_be_young(runs, index, now, min_age_s):
    """A run from the future is no younger than the next one that is not."""
    time = next((run.time for run in runs[index:] if run.time <= now + SLACK_S), now)
    return time > now - min_age_s - SLACK_S


def has_last_copy(model, first):
    """Of a disk, or of a file of some name."""
    chain = model.chain_of(first)
    later = [run for run in model.runs_of(first.guest) if run.name > chain[-1].name and model.is_untouched(run)]
    return any(not any(name in other.files for other in later) or file.is_disk and not any(file.identity in other.disks() for other in later)
               for run in chain for name, file in run.files.items())


def check_expired(model, night, row):
    """After a guest's backup, each of its chains has a reason to be there."""
    job, guest, spared = model.job, row["guest"], {one["chain"] for one in row["spared"]}
    hold("expired", not row["former"] or guest in model.renewed, f"{guest} is taken for a new guest: {row}")
    runs = [run for run in model.runs_of(guest) if run.name not in row["former"]]
    for run in runs:
        hold("expired", run.name not in spared or has_last_copy(model, run), f"{run} is spared for nothing: {row}")
    counted = [run for run in runs if model.is_untouched(run)]
    if row["warnings"] or len(counted) < job.keep or model.restoring and model.restoring.guest == guest:
        return
    needed = [counted[-job.keep], *(run for i, run in enumerate(runs) if may_be_young(runs, i, night.time, job.min_age * job.night_s))]
    overdue = [run for run in runs if run.name < min(one.first.name for one in needed) and run.first.name not in spared]
    hold("expired", not overdue, f"{names(overdue)} should have gone, and nothing warns: {row}")


def check_warnings(model, night, row, before):
    """before: the guest's last run before this night, or None."""
    *older, new = model.runs_of(row["guest"])
    known = [run for run in (*older, new) if MANIFEST not in run.rotten]
    earlier_guests = sum(not run.disks() & following.disks() for run, following in zip(known, known[1:]))
    reasons = {
        "chains pile up": len(row["spared"]) > PILE_MAX or earlier_guests > PILE_MAX,
        "the run before is dated in the future": before and MANIFEST not in before.rotten and before.time > night.time + DAY,
        "a new chain is due": new.parent and new.time - new.first.time > model.job.full_every * model.job.night_s - SLACK_S,
    }
    for reason, applies in reasons.items():
        hold("named", not applies or row["warnings"], f"{reason}, and {new} has no warning: {row}")
