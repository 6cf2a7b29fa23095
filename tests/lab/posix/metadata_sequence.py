"""A drawn sequence of metadata calls, and the comparison of a mount with a local file system after it."""

from lab.posix.metadata_calls import Drawer, Player
from cluster import Failure

CALLS = 120
SHOWN = 40      # last calls


class Sequence:
    """The calls of a seed, and what they gave locally: `results`, and the last of `trees`. If it is to be `killed` it ends
    with an fsync, and has the trees before the first call and after each."""

    def __init__(self, seed, local, mounts, killed=False):
        self.seed, self.calls, self.results = seed, [], []
        player = Player(f"{local}/{seed}", f"{local}/{seed}")
        drawer = Drawer(seed, player)
        self.trees = [player.tree()]
        while len(self.calls) < CALLS or (killed and (self.calls[-1].name != "fsync" or self.calls[-1].elsewhere)):
            self.calls.append(drawer.next())
            self.results.append(player.play(self.calls[-1]))
            if killed or len(self.calls) == CALLS:
                self.trees.append(player.tree())
        player.close()
        self.player = Player(*(f"{mount}/{seed}" for mount in mounts))
        self.played = 0

    def wrong(self, what, got, want):
        calls = [f"{n}: {c.name}{tuple(a[:8] if isinstance(a, bytes) else a for a in c.args)}"
                 f"{' in the other site' * c.elsewhere} -> {self.results[n]}" for n, c in enumerate(self.calls[:self.played])]
        raise Failure(f"seed {self.seed}: {what}: {got!s:.400}, expected {want!s:.1000}; the last calls, with the local "
                      "results:\n  " + "\n  ".join(calls[-SHOWN:]))

    def play(self, until):
        while self.played < until:
            got, want = self.player.play(self.calls[self.played]), self.results[self.played]
            self.played += 1
            if got != want:
                self.wrong("the last call", got, want)

    def compare(self, elsewhere):
        got, want = self.player.tree(elsewhere), self.trees[-1]
        for path in sorted(got.keys() | want.keys()):
            one, other = got.get(path), want.get(path)
            if one != other:
                if one and other and one.data == other.data:
                    one, other = one._replace(data=None), other._replace(data=None)
                self.wrong(f"{path} in {'the other' if elsewhere else 'this'} site", one, other)


def compare_whole(sequence):
    sequence.play(len(sequence.calls))
    first = sequence.seed % 3 > 0   # a look from here has the queue entered, one from there recalls the directories
    sequence.compare(elsewhere=first)
    sequence.compare(elsewhere=not first)
    sequence.player.close()
