"""The rules into which the checker divides the four promises. A failure names the one that is broken."""

from cluster import Failure

RULES = {
    # A run that verify accepts restores, and you get the one that you asked for.
    "listed": "the target has the runs that the commands have reported, with ascending names and their times",
    "restores": "a run without damage restores with every byte, and one with damage restores nothing",
    "chosen": "a restore takes the run that was asked for, and names both if a date can mean two",
    "verified": "verify names the damaged runs, and no others",
    "recorded": "damage that was found shows in list and status, and no run builds on it",
    "restoring": "a restore keeps its chain from retention",
    # Retention rests on no guess.
    "kept": "the last sound runs and the young ones stay",
    "last-copy": "the last backup of a replaced or deleted disk stays",
    "expired": "retention goes on, or a warning says why not",
    "named": "chains that pile up, stray snapshots, runs from the future and overdue chains are warnings",
    "saved": "each guest that can be backed up is, whatever happens to the others",
    # You can see what is not protected.
    "visible": "exit codes and status say which guests have no backup",
    "fresh": "image list and status call a backup fresh if there is one, and only then",
    "undeleted": "trash restore brings everything back, or says what it does not",
    # Bad news arrives, and good news is true.
    "told": "a problem is told when it begins, when it grows, and when it is over",
    "all-clear": "no problem is said to have ended while it lasts",
}


class Broken(Failure):
    def __init__(self, rule, text):
        super().__init__(f"the rule \"{rule}\" is broken ({RULES[rule]}): {text}")
        self.rule, self.text = rule, text


def hold(rule, is_true, text):
    if not is_true:
        raise Broken(rule, text)


def names(runs):
    return ", ".join(map(str, runs)) or "none"
