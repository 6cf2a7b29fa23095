"""The servers' directories that are kept of earlier releases, and a cluster on them."""

import glob
import json
import os

from lab import folders
from lab.posix.posix_acls import ACCESS, DEFAULT
from lab.posix.posix_calls import expect, read, write
from lab.released.released_dump import WHOLE_MAX, dump
from lab.released.released_upkeep import JOBS
from cluster import Cluster, run

KEPT = os.path.join(folders.TESTS, "released")
ROOT = "@DIRECTORY@"      # stands in the kept configurations for where the test runs
DUMP = "dump.json"
CAPABILITY = "security.capability"
PROJECT = "geo"           # in the directories of 0.2.0 and later
PROJECT_SETTINGS = [("--quota", "quota_bytes", 5 << 40), ("--files", "files_max", 100_000), ("--iops", "iops", 200_000),
                    ("--rate", "rate", 2 << 30)]
STAT_RECOVERS = ("4a15d32", "9ff12d6", "8171c3a", "b82d76bf", "0a1e1cad", "b19c7470")     # the commits before level 29


def kept_cluster(bindir, root):
    """The cluster that all kept directories are of."""
    return Cluster(bindir, root, cores=1, options={"core": {"capacity": "1GiB", "journal": "8MiB"}})


def archive(name):
    return f"{KEPT}/{name}.tar.xz"


def configurations(cluster):
    return [s.config for s in cluster.servers] + [os.path.join(cluster.root, "distcloud.conf"), *glob.glob(f"{cluster.root}/{JOBS}")]


def replace(paths, old, new):
    for path in paths:
        write(path, read(path).replace(old.encode(), new.encode()))


def unpack(cluster, path):
    """An archive() into the root of a kept_cluster(). Then each server's start() uses the release's configuration, and
    the cluster's start() writes today's."""
    os.makedirs(cluster.root, exist_ok=True)
    run(["tar", "--extract", "--file", path, "--directory", cluster.root])
    replace(configurations(cluster), ROOT, cluster.root)
    write(f"{cluster.root}/formatted", b"")
    for site in cluster.sites:
        os.makedirs(cluster.mount(site), exist_ok=True)


def kept_dump(cluster):
    """After unpack(): what dump_as_kept() of a mount has to give."""
    return json.loads(read(f"{cluster.root}/{DUMP}"))


def dump_as_kept(name, mount):
    """From level 29 on a stat recovers no file. The blocks that it counts for a dead writer's file then depend on whether a
    repair has come first, until the file is opened."""
    return dump(mount, late_blocks=not name.startswith(STAT_RECOVERS))


def check_variety(tree):
    """The tree is drawn: it must not lack what it is kept for."""
    wanted = {f"type {kind}": lambda e, kind=kind: e["mode"][0] == kind for kind in "-dlpscb"}
    for name in (ACCESS, DEFAULT, CAPABILITY, "user.", "trusted.", "security.kept"):
        wanted[name] = lambda e, name=name: any(x.startswith(name) for x in e["xattrs"])
    wanted.update({
        "hard link": lambda e: "content" in e and e["nlink"] > 1,
        "hole": lambda e: len(e.get("extents", [])) > 1,
        "huge file": lambda e: e["size"] > WHOLE_MAX,
        "setuid": lambda e: e["mode"][3] in "sS",
        "time before 1970": lambda e: e["mtime_ns"] < 0,
        "group that an ACL refuses": lambda e: ACCESS in e["xattrs"] and e["mode"][4] == "r" and
            e.get(f"access of user 2000 in groups {[e['gid']]}", "r")[0] == "-",
    })
    expect("what the kept tree lacks", [what for what, has in wanted.items() if not any(map(has, tree.values()))], [])
