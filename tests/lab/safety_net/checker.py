"""Holds the rules of rules.py after each step, by comparing what the commands say and restore with the model.

It restores only runs without damage, since a restore that fails changes what the commands know."""

import os
import time

from lab.safety_net import check_retention
from lab.safety_net.check_news import DAMAGED, FAILED, News
from lab.safety_net.check_retention import SLACK_S
from lab.safety_net.host import local_time
from lab.safety_net.model import Run
from lab.safety_net.rules import hold, names
from lab.safety_net.steps import HOUR, KIB
from lab.snapshots.images import NOT_YET, PAGE, read
import cluster

EXPORT_TABLES_BYTES = 24 * KIB      # at most, for a disk of a story
RECORDS_BYTES = 16 * KIB            # a manifest and the index
STOPPED_AFTER_S = 36 * HOUR


def contents(files):
    return {name: file.bytes for name, file in files.items()}


def differing(found, wanted):
    return sorted(name for name in {*found, *wanted} if found.get(name) != wanted.get(name))


class Checker:
    def __init__(self, model, host, random):
        self.model, self.host, self.random, self.news = model, host, random, News(model, host)
        self.is_listed = False      # since the last command that may have changed the target

    # --- the list ---

    def read_list(self, night=None):
        """Adds that night's runs to the model. Returns them, and those that the target no longer has."""
        model, answer = self.model, self.host.ask("backup", "list", self.host.target)
        hold("listed", answer.code in (0, 1), f"list: {answer}")
        rows, known = {f"{row['guest']}/{row['run']}": row for row in answer.json}, set(map(str, model.runs))
        hold("recorded", answer.code == any(row["fault"] for row in rows.values()), f"list: {answer}")
        new = [self.add_run(night, row) for name, row in rows.items() if name not in known]
        for run in (run for run in model.runs if str(run) in rows):
            fault = rows[str(run)]["fault"]
            hold("verified", not fault or any(one.is_suspect for one in run.ancestry()), f"list says of the whole run {run}: {fault}")
            hold("recorded", fault or not (run.is_reported and run.is_damaged), f"{run} was found damaged, and list has no fault for it")
            run.has_fault = bool(fault)
        self.is_listed = True
        return new, [run for run in model.runs if str(run) not in rows]

    def add_run(self, night, row):
        model, guest = self.model, self.model.guests.get(row["guest"])
        hold("listed", night and guest and abs(row.get("time_ms", 0) / 1000 - night.time) < SLACK_S, f"no night has made this run: {row}")
        older = model.runs_of(guest.name)
        hold("listed", all(run.name < row["run"] for run in older), f"{row['run']} does not sort behind {names(older)}")
        hold("listed", row["chain"] in (row["run"], *(run.first.name for run in older[-1:])), f"it does not build on the last run: {row}")
        run = Run(guest.name, row["run"], row["time_ms"] / 1000, night.clock_is_right, dict(guest.files),
                  {file["name"] for file in row["files"] if file["whole"]}, None if row["chain"] == row["run"] else older[-1])
        hold("recorded", not run.parent or not any(one.is_reported and one.is_damaged for one in run.parent.ancestry()),
             f"{run} builds on a chain that was found damaged")
        if any(not run.disks() & other.disks() for other in older):
            model.renewed.add(guest.name)
        model.runs.append(run)
        return run

    def forget(self, gone):
        """What stays beside them must not have suffered."""
        self.model.runs = [run for run in self.model.runs if run not in gone]
        for guest in sorted({run.guest for run in gone}):
            self.compare(self.model.runs_of(guest)[0])

    # --- restores ---

    def compare(self, run):
        if run.is_damaged:
            return
        self.restored(run, self.host.ask("backup", "restore", self.host.target, run.guest, run.name, "--to", self.host.restored))
        if self.random.random() < 0.1:
            name, raw = self.random.choice(sorted(run.files)), f"{self.host.own}/raw"
            cluster.run(["qemu-img", "convert", "-f", "qcow2", "-O", "raw", f"{self.host.target}/{run}/{name}.qcow2", raw])
            wanted = run.files[name].bytes
            hold("restores", read(raw) == wanted + bytes(-len(wanted) % 512), f"qemu-img gives other bytes for {run}/{name}")

    def restored(self, run, answer):
        found = self.host.take_restored()
        if run.is_damaged:
            hold("restores", answer.code == 2 and not found, f"the damaged run {run} gives {sorted(found)}: {answer}")
            run.is_reported = True
            self.is_listed = False
            return
        hold("restores", answer.code == 0, f"{run} has no damage: {answer}")
        hold("chosen", answer.json["run"] == run.name, f"{run} was asked for: {answer}")
        hold("restores", found == contents(run.files), f"{run} gives other bytes for {differing(found, contents(run.files))}")

    def restored_by(self, guest, name, date, answer):
        """With RUN, with --date, or with neither."""
        model, runs = self.model, self.model.runs_of(guest)

        def dated(text):
            return [run for run in runs if local_time(run.time, model.zone).startswith(text)][-1:]
        (meant,) = dated(date) if date else [run for run in runs if run.name.startswith(name or "")][-1:]
        if date:
            table = self.host.finish(self.host.start(["backup", "list", self.host.target, guest], zone=model.zone)).out
            hold("chosen", any(meant.name in line and date in line for line in table.splitlines()), f"{meant} is of {date}:\n{table}")
        self.restored(meant, answer)
        for other in dated(name) if name and not meant.is_damaged else ():
            hold("chosen", other is meant or meant.name in answer.said and other.name in answer.said,
                 f"{name} means {meant} by name and {other} by local time: {answer}")

    def verified(self, answer):
        model, damaged = self.model, [run for run in self.model.runs if run.is_damaged]
        hold("verified", answer.code == (2 if damaged else 0) and
             sorted(f"{one['guest']}/{one['run']}" for one in answer.json["damaged"]) == sorted(map(str, damaged)),
             f"damaged are {names(damaged)}: {answer}")
        for run in model.runs:
            run.is_reported = run.is_suspect = run.is_damaged
        self.is_listed = False

    def undeleted(self, guest, answer, found, linked):
        """linked: the name of the disk that lives on elsewhere, or None. An older disk of that name may come back."""
        wrong = differing(found, contents(guest.files))
        hold("undeleted", set(wrong) <= {linked}, f"{wrong} of {guest.name} are not as they were: {answer}")
        hold("undeleted", answer.code == 1 and linked in answer.said if linked else answer.code == 0,
             f"of {guest.name}, {linked or 'no file'} is missing: {answer}")

    # --- nights and prune ---

    def has_room_for_changes(self, night, guest, new):
        """On a chain that can go on, and beside all that this night has written."""
        model = self.model
        last = (model.runs_of(guest.name) or [None])[-1]
        if not last or not model.is_untouched(last) or {n: f.identity for n, f in last.files.items()} != {n: f.identity for n, f in guest.files.items()}:
            return False
        if not any(name.endswith(last.name) and files == set(last.files) for name, files in night.held[guest.name].items()):
            return False

        def needs(files, before):
            return RECORDS_BYTES + sum(EXPORT_TABLES_BYTES + PAGE * len(file.changes_since(before.get(name, b"")))
                                       for name, file in files.items())
        written = sum(needs(run.files, {name: run.parent.files[name].bytes for name in set(run.files) - run.whole}) for run in new)
        return night.free_bytes - written >= needs(guest.files, contents(last.files))

    def after_night(self, night):
        model, job = self.model, self.model.job
        before = {guest: model.runs_of(guest)[-1] for guest in model.backed_up()}
        doubted = {run for run in model.runs if run.has_fault}
        new, gone = ([], []) if model.is_unplugged else self.read_list(night)
        for run in new:
            self.compare(run)
        hold("kept", all(any(one.guest == run.guest and not one.is_damaged for one in new) for run in gone),
             f"{names(gone)} went without a new run that restores")
        if ": reading " not in night.said:      # what the job's own verification finds, it finds after its deletions
            doubted |= {run for run in model.runs if run.has_fault}
        check_retention.check_kept(model, gone, lambda run: run not in doubted and not (run in gone and run.is_damaged),
                                   job.keep, night.time - job.min_age * job.night_s if night.clock_is_right else None)
        self.forget(gone)
        night.missed = len(model.guests) - len(new)
        model.last_night = None if night.code is None else night
        for run in new:
            run.is_confirmed = night.code is not None
        if night.code is not None:
            self.check_report(night, new, gone, before)

    def check_report(self, night, new, gone, before):
        model, told = self.model, f"exit code {night.code}\n{night.said}{night.rows}"
        saved = [row for row in night.rows.values() if row["state"] == "saved"]
        hold("listed", sorted(f"{row['guest']}/{row['run']}" for row in saved) == sorted(map(str, new)), f"new are {names(new)}: {told}")
        hold("listed", sorted(f"{row['guest']}/{name}" for row in saved for name in row["deleted"]) == sorted(map(str, gone)),
             f"gone are {names(gone)}: {told}")
        warns = any(row["warnings"] for row in night.rows.values())
        hold("visible", night.code in ((2,) if night.missed or not model.guests else (1, 2) if warns else (0, 1, 2)), told)
        hold("visible", night.code < 2 or night.missed or model.is_full or not model.guests or any(run.is_damaged for run in model.runs),
             f"every guest has its backup: {told}")
        for guest in model.guests.values():
            can = not guest.is_broken and not model.is_unplugged and (not model.is_full or self.has_room_for_changes(night, guest, new))
            is_slow = any(words in str(night.rows.get(guest.name)) for words in NOT_YET)
            hold("saved", not can or is_slow or any(run.guest == guest.name for run in new), f"{guest.name} has no backup: {told}")
        if model.job.verify_every and night.clock_is_right and not model.is_unplugged and not model.is_full:
            unseen = [run for run in model.runs if run.rotten and not run.has_fault and
                      model.now - run.rotted_at > model.job.verify_every * model.job.night_s]
            hold("recorded", not unseen, f"the job has not found the damage in {names(unseen)}")
        for row in saved:
            check_retention.check_warnings(model, night, row, before.get(row["guest"]))
            if night.clock_is_right:
                check_retention.check_expired(model, night, row)
        while model.moved_out and not model.is_unplugged and not model.is_full:
            guest = model.moved_out.pop()
            hold("named", night.code and f"moved-{guest}" in night.said, f"{guest} has left with the job's snapshot: {told}")

    def pruned(self, answer, keep, yes):
        """How many runs it has deleted."""
        model, job = self.model, self.model.job
        hold("listed", answer.code in (0, 1) or answer.code == 2 and (model.is_full or any(run.is_suspect for run in model.runs)), f"prune: {answer}")
        doubted = {run for run in model.runs if run.has_fault}
        _, gone = self.read_list()
        hold("kept", yes or not gone, f"{names(gone)} went without consent")
        check_retention.check_kept(model, gone, lambda run: not run.is_damaged and run not in doubted and not run.has_fault,
                                   keep or job.keep, None if keep else model.now - job.min_age * job.night_s)
        self.forget(gone)
        return len(gone)

    # --- after every step ---

    def check_fresh(self, status):
        """Backups age by the servers' clocks, so none of a story gets old."""
        model, answer = self.model, self.host.ask("image", "list", "/story")
        hold("fresh", answer.code in (0, 1), f"image list: {answer}")
        states = {row["path"]: row["backup"]["state"] for row in answer.json["images"] if "backup" in row}
        for guest in model.guests.values():
            runs = model.runs_of(guest.name)
            for name, file in guest.files.items():
                state = states.get(f"/story/vm/{guest.name}/{name}")
                having = [run for run in runs if file.identity in {one.identity for one in run.files.values()}]
                hold("fresh", state != "fresh" or any(not (run.is_reported and run.is_damaged) for run in having),
                     f"{guest.name}/{name} is called fresh, and the runs that have it are {names(having)}")
                hold("fresh", state == "fresh" or not (having and having[-1] is runs[-1] and runs[-1].is_confirmed and model.is_untouched(runs[-1])),
                     f"{guest.name}/{name} is called {state}, and the runs that have it are {names(having)}")
        fresh = set(map(os.path.dirname, states)) - {os.path.dirname(path) for path, state in states.items() if state != "fresh"}
        hold("fresh", status["guests"]["fresh"] == len(fresh) and status["guests"]["count"] >= len(model.guests),
             f"status has {status['guests']}, and image list {states}")

    def check_status(self):
        """Returns the codes of its problems."""
        model, night, status = self.model, self.model.last_night, self.host.status()
        codes = {check["code"] for check in status["checks"] if check["severity"] != "notice"}
        told = f"{status['guest_backups']}, {status['warnings']}"
        found = [run for run in model.runs if run.is_reported and run.is_damaged]
        hold("recorded", not found or DAMAGED in codes, f"{names(found)} were found damaged: {told}")
        hold("verified", DAMAGED not in codes or any(run.is_suspect for run in model.runs) or not night, f"no run is damaged: {told}")
        if night and abs(abs(night.time - time.time()) - STOPPED_AFTER_S) > HOUR:
            (job,) = status["guest_backups"]["list"]
            is_late = abs(night.time - time.time()) > STOPPED_AFTER_S
            hold("visible", is_late == ("guest-backup-stopped" in codes), f"the job's clock is {night.time - time.time():.0f} s ahead: {told}")
            hold("visible", is_late or not night.code or codes & {FAILED, DAMAGED}, f"the night has ended with {night.code}: {told}")
            hold("visible", is_late or (FAILED in codes if night.missed else night.code or FAILED not in codes),
                 f"the night has ended with {night.code}: {told}")
            hold("visible", job.get("missed", 0) == night.missed, f"{night.missed} guests have no backup: {told}")
        self.check_fresh(status)
        return codes

    def after_step(self):
        model = self.model
        if not model.is_unplugged:
            gone = [] if self.is_listed else self.read_list()[1]
            hold("kept", not gone, f"{names(gone)} went, though no retention has run")
            if model.runs:
                self.compare(self.random.choice(model.runs))
        self.is_listed = False
        self.news.check(self.check_status())

    def at_end(self):
        for run in self.model.runs:
            self.compare(run)
        self.news.at_end(self.check_status())
