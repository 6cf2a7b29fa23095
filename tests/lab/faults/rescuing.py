"""What the tests of `distcloud rescue` share."""

import errno
import glob
import itertools
import os
import subprocess

from lab.posix.posix_calls import expect, read
from lab.released.released_dump import compare, dump
from cluster import Failure, run, wait_for

NOT_RESCUED = ("ino", "ctime_ns", "blocks", "extents", "entries", "access of")
NUMBERS = itertools.count()


def state_of(directories):
    """It changes with every write to them. st_blocks is no part of it: ext4 raises that when it writes a file back."""
    paths = (os.path.join(place, name) for d in directories for place, _, names in os.walk(d) for name in [".", *names])
    return {p: (s.st_size, s.st_mtime_ns, s.st_ctime_ns) for p in paths for s in [os.lstat(p)]}


def quick_dump(top):
    """It reads no holes, and tries nobody's rights."""
    return dump(top, visitors=(), whole_max=0)


def make_targets(cluster):
    """A file system that takes all that a datastore does: long attributes, far offsets and times."""
    os.makedirs(f"{cluster.root}-targets", exist_ok=True)
    run(["mount", "-t", "tmpfs", "-o", "noatime", "tmpfs", f"{cluster.root}-targets"])


def has_user_attributes(path):
    """tmpfs has them since Linux 6.6."""
    try:
        os.getxattr(path, "user.none")
    except OSError as e:
        return e.errno != errno.EOPNOTSUPP
    return True


def rescue_argv(cluster, *words):
    return [os.path.join(cluster.bindir, "distcloud"), "rescue", *words]


def refused(cluster, words, sentence):
    said = run(rescue_argv(cluster, *words), well=(2,))
    if sentence not in said:
        raise Failure(f"rescue {' '.join(words)} says {said!r}, without {sentence!r}")


def as_incomplete(key):
    """A long name is cut to make room."""
    folder, _, name = key.rpartition("/")
    return f"{folder}/{name[:255 - len('.incomplete')]}.incomplete"


class Rescue:
    """One run. lines: {inode: [(verdict, path, remarks)]} of its report."""

    def __init__(self, cluster, servers, *words, well=(0, 1)):
        directories = [getattr(s, "directory", s) for s in servers]
        self.to = f"{cluster.root}-targets/{next(NUMBERS)}"
        self.files, self.lost = f"{self.to}/files", f"{self.to}/lost+found"
        before = state_of(directories)
        done = subprocess.run(rescue_argv(cluster, *directories, "--to", self.to, *words), text=True, errors="replace",
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              env={"DISTCLOUD_CONFIG": "/nowhere", "DISTCLOUD_AUDIT_SOCKET": "/nonexistent/log"})
        self.code, self.said, self.progress = done.returncode, done.stdout, done.stderr
        if self.code not in well:
            raise Failure(f"rescue ended with {self.code}:\n{done.stdout}{done.stderr}{self.doubts()}")
        expect("the disks after a rescue", state_of(directories), before)
        expect("what the target has", sorted(os.listdir(self.to)), ["files", "lost+found", "report.txt"])
        self.lines = {}
        for verdict, path, ino, remarks in (line.split("\t") for line in self.report() if not line.startswith("#")):
            self.lines.setdefault(int(ino), []).append((verdict, path, remarks))

    def report(self):
        return read(f"{self.to}/report.txt").decode().splitlines() if os.path.exists(f"{self.to}/report.txt") else []

    def doubts(self):
        return "\n".join(line for line in self.report() if not line.startswith("certain"))

    def verdict(self, ino):
        return self.lines[ino][0][0]

    def says(self, ino, verdict, path, remark=""):
        found = self.lines.get(ino, [])
        if not any(line[:2] == (verdict, path) and remark in line[2] for line in found):
            raise Failure(f"the report says {found} of inode {ino}, not {(verdict, path, remark)}")

    def is_exactly(self, what, reference):
        """And the report is certain of it. A file without data that was held looks like one that was deleted."""
        self.compare(what, reference)
        expect(f"{what}: verdicts", {self.verdict(e["ino"]) for e in reference.values() if "content" in e and e["blocks"]},
               {"certain"})

    def compare(self, what, reference, but=()):
        """With a dump of the mount, except for the inodes in `but`."""
        found, users = quick_dump(self.files), has_user_attributes(self.files)
        skipped = {name for key, e in reference.items() if e["ino"] in but for name in (key, as_incomplete(key))}

        def essence(tree):
            return {key: {**{k: v for k, v in e.items() if not k.startswith(NOT_RESCUED) and (k != "size" or "entries" not in e)},
                          "xattrs": {k: v for k, v in e["xattrs"].items() if users or not k.startswith("user.")}}
                    for key, e in tree.items() if key not in skipped}
        compare(what, essence(found), essence(reference))
        filled = [key for key, e in reference.items() if "content" in e and key not in skipped and
                  found[key]["blocks"] > sum(-(-end // 4096) - start // 4096 for start, end in e["extents"]) * 8]
        expect(f"{what}: files whose holes were filled", filled, [])


def images(server):
    """The oldest first."""
    return sorted(glob.glob(f"{server.directory}/backups/catalog-*.img"))


def wait_for_images(cluster, servers=None):
    """Until core servers have the catalog as it is now."""
    now = cluster.status()["commit"]
    for s in servers or cluster.of("core"):
        wait_for(f"{s} to have a new image", lambda: any(int(p[:-4].rpartition("-")[2]) >= now for p in images(s)))
