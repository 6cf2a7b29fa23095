"""The cluster's daily schedule of all guests. It goes by the servers' clocks, which the story leaves alone. Instead, each
night's snapshot is renamed to a day in the past, so that today's is missing again and the oldest is pruned."""

import datetime

from lab.install.cities import expect
from lab.snapshots.images import is_not_yet
from lab.story.story_guests import PATIENCE
from cluster import wait_for

DAYS_KEPT = 2
FIRST_DAY = datetime.date(2020, 1, 1)


class DailySchedule:
    def __init__(self, world):
        self.world, self.day = world, FIRST_DAY
        for parent in world.parents():      # exit code 1: the machine has no timer
            world.type(world.hosts[0], f"distcloud snapshot schedule {parent} --each --every day --keep {DAYS_KEPT}", (1,))

    def run(self):
        """The machines take turns."""
        self.day += datetime.timedelta(days=1)
        host = self.world.hosts[self.day.toordinal() % len(self.world.hosts)]

        def has_run(parent):
            said = host.run(f"distcloud snapshot run {parent} 2>&1 && echo done", (0, 1, 2), PATIENCE)
            expect(said.endswith("done\n") or is_not_yet(said), f"{host.name}: {said}")
            return said.endswith("done\n")
        with self.world.timer.in_turn:
            before = {guest: guest.model.progress for guest in self.world.guests}
            for parent in self.world.parents():
                wait_for(f"the daily snapshots of {parent}", lambda parent=parent: has_run(parent), PATIENCE, 1)
            self.world.for_all(lambda guest: self.note(guest, host, before[guest]))

    def note(self, guest, host, before):
        older = sorted(name for name in guest.snapshots if name.startswith("daily-"))
        names, name = guest.listed(host), f"daily-{self.day}"
        new, gone = sorted(names - set(guest.snapshots)), set(guest.snapshots) - names
        expect(len(new) == 1 and gone == set((older + new)[:-DAYS_KEPT]), f"after {older}, {guest.name} has {sorted(names)}")
        guest.deleted.update({old: guest.snapshots.pop(old) for old in gone})
        host.run(f"cd {guest.directory}/.snapshots; mv {new[0]} {name}; sync .", seconds=PATIENCE)
        guest.note_snapshot(host, name, before)
