"""Backups of all guests, which are checked against their models when they are made, and when they are restored."""

import json

from lab.install.cities import expect
from lab.snapshots.images import is_not_yet
from lab.story.disk_model import Model
from lab.story.story_guests import PATIENCE, digest, read
from lab.story.story_world import say
from cluster import wait_for

TARGET = "/srv/backup"


class Backups:
    def __init__(self, world):
        self.world, self.host = world, world.hosts[0]
        self.runs = {}      # {(guest, run): the digests of its files}
        self.host.run(f"mkdir {TARGET}")
        for parent in world.parents():      # exit code 1: the machine has no timer
            world.type(self.host, f"distcloud backup schedule {parent} --each --to {TARGET} --keep 14", (1,))

    def attempt(self, words, guests):
        """Returns the rows of the guests that it has saved."""
        before = {guest: guest.model.progress for guest in guests}
        said = self.host.run(f"distcloud --json backup run {words} 2>/run/said || cat /run/said", seconds=PATIENCE)
        expect(said.startswith("["), said)
        rows, end = json.JSONDecoder().raw_decode(said)
        expect(not said[end:].strip() or is_not_yet(said[end:]), said)
        saved = {guest: row for guest in guests for row in rows if (row["guest"], row["state"]) == (guest.name, "saved")}

        def note(guest):
            if not (row := saved.get(guest)):
                return
            expect(not row["lacks"] and not row["warnings"], str(row))
            names = guest.listed(self.host)
            (held,) = (name for name in names if name.startswith("backup-"))
            guest.deleted.update({name: guest.snapshots.pop(name) for name in list(guest.snapshots)
                                  if name.startswith("backup-") and name != held})
            guest.note_snapshot(self.host, held, before[guest])
            self.runs[guest, row["run"]] = guest.snapshots[held]
        self.world.for_all(note)
        return saved

    def run(self, new_chain=None, **others):
        """The machine's jobs. new_chain: why one has to begin; others: that of single guests."""
        with self.world.timer.in_turn:
            rows = self.attempt("", self.world.guests)
            for guest in set(self.world.guests) - set(rows):
                rows.update(wait_for(f"a backup of {guest.name}",
                                     lambda g=guest: self.attempt(f"{g.directory} --to {TARGET}", [g]), PATIENCE, 1))
        say("backed up: " + ", ".join(f"{guest.name} {row['data_bytes'] >> 10} KiB" for guest, row in rows.items()))
        for guest, row in rows.items():
            expect(row["new_chain"] == others.get(guest.name, new_chain), f"the reason for a new chain is wrong: {row}")

    def restore(self, guest, run, place):
        self.host.run(f"distcloud backup restore {TARGET} {guest.name} {run} --to {place}", seconds=PATIENCE)
        files = read(self.host, *(f"{place}/{file}" for file in guest.files))
        expect(list(map(digest, files)) == self.runs[guest, run], f"the backup {run} of {guest.name} differs from its snapshot")
        return files

    def replace(self, guest):
        """As the manual says. It goes back to its last run, and its former disks end in the trash."""
        last = max(run for of, run in self.runs if of is guest)
        with self.world.timer.without(guest):
            guest.shut_down()
            guest.take(self.host, "former")     # or the cluster's schedule would spare its last one of these disks
            had, _ = guest.compare(self.host)
            self.world.type(self.host, f"mkdir /datastore/aside; mv {' '.join(guest.paths())} /datastore/aside")
            restored = guest.content(f"{guest.name}, restored", self.restore(guest, last, guest.directory))
            expect(restored != had, f"{guest.name} has written nothing since its backup")
            guest.model = Model(restored)
            guest.start(guest.host)
            self.world.type(self.host, "rm -r /datastore/aside")

    def compare_all(self):
        self.world.type(self.host, f"distcloud backup verify {TARGET}")
        self.world.for_all(lambda guest: [self.restore(guest, run, f"/run/{guest.name}-{run}") for of, run in self.runs if of is guest])
        say(f"{len(self.runs)} backups restore as their snapshots were")
