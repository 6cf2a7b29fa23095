"""The checker's rules for notifications. It reads them as a program in notify.d gets them."""

import os

from lab.safety_net.rules import hold

FAILED, DAMAGED = "guest-backup-failed", "guest-backup-damaged"
WATCHED = ("pages-lost", "core-down", "site-down", FAILED, DAMAGED)
LOOKS_MINUTES = (1, 30, 30)     # a warning is told after 15 minutes, and can wait as long again for the hourly limit
LAST_LOOK_MINUTES = 400         # the end of a problem that has come back often is told after 320


class News:
    def __init__(self, model, host):
        self.model, self.host = model, host
        self.open = set()       # (code, culprit) of the problems whose begin is told, and whose end is not
        self.missed_told = 0    # the most guests without a backup since the job's failure was told
        self.seen = None        # what was true at the last look

    def lasts(self, event):
        """By the model, whatever status says. A slow machine can cause other problems, which come and go."""
        model, about = self.model, f"{event['culprit']} {event['text']}"
        return {"pages-lost": model.lost_page and f"/{os.path.basename(model.lost_page)} " in about,
                "core-down": model.dead_disk and f"core server {model.dead_disk} " in about,
                "site-down": model.dead_site and model.dead_site in about,
                FAILED: model.last_night and model.last_night.missed,
                DAMAGED: any(run.is_reported and run.is_damaged for run in model.runs)}.get(event["code"])

    def look(self, intervals):
        """The codes of the problems that it tells of."""
        began = set()
        for minutes in intervals:
            answer, messages = self.host.notify(minutes)
            hold("told", answer.code == 0, f"notify run: {answer}")
            for message, event in ((message, event) for message in messages for event in message["events"]):
                key = event["code"], event["culprit"]
                if event["event"] == "ended":
                    hold("all-clear", not self.lasts(event), f"\"{event['text']}\" has not ended:\n{message['subject']}\n{message['text']}")
                    self.open.discard(key)
                    self.missed_told *= event["code"] != FAILED
                else:
                    self.open.add(key)
                    began.add(event["code"])
        return began

    def check(self, codes):
        """codes: the problems in the status, which the checker has compared with the model."""
        model, due = self.model, codes.intersection(WATCHED)
        missed = model.last_night.missed if model.last_night and FAILED in due else 0
        if self.seen == (now := (codes, missed, model.lost_page, model.dead_disk, model.dead_site)):
            return
        self.seen, began = now, self.look(LOOKS_MINUTES)
        real = {"pages-lost": model.lost_page, "core-down": model.dead_disk, "site-down": model.dead_site}
        for code in sorted(code for code in due if real.get(code, True)):
            hold("told", any(code == told for told, _ in self.open), f"status has {code}, and no message has")
        hold("told", missed <= max(self.missed_told, 1) or FAILED in began,
             f"{missed} guests have no backup now, and the last message was sent when {self.missed_told} had none")
        self.missed_told = max(self.missed_told, missed)

    def at_end(self, codes):
        self.look((1, LAST_LOOK_MINUTES, 30))
        covered = {FAILED} if "guest-backup-stopped" in codes else set()
        left = sorted((code, culprit) for code, culprit in self.open if code in WATCHED and code not in codes | covered)
        hold("told", not left, f"no message says that these are over: {left}")
