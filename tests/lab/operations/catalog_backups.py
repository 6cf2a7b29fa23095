#!/usr/bin/env python3
"""Images of the catalog reach every core server unasked, also in a site without a hint server. A few are kept, and
count against the capacity. Status and metrics tell when they fail or grow old. `catalog save` and `catalog verify`.

usage: catalog_backups.py BINDIR DIRECTORY
"""

import json
import os
import shutil
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.rescuing import images, wait_for_images
from lab.monitoring.watching import expect, scrape, serve_http, total
from lab.posix.posix_calls import MIB, read, write
from cluster import Cluster, main_guard, run, wait_for

KEPT = 3


def warned(cluster, words):
    return any(words in warning for warning in cluster.status()["warnings"])


def they_come(cluster):
    hint, cores = cluster.of("hint")[0], cluster.of("core")
    first = wait_for("an image", lambda: images(cores[2]))[0]
    wait_for("the first image to go", lambda: not os.path.exists(first))
    wait_for("a few to be kept", lambda: all(len(images(s)) == KEPT for s in cores))
    backup = wait_for("status to know", lambda: (b := cluster.status().get("backup", {})).get("copies") == 3 and b)
    expect(backup["core_servers"] == 3 and "age_seconds" in backup, f"status has {backup}")
    expect("s old, on 3 of 3 core servers" in cluster.distcloud("status", well=(0, 1)), "status lacks its line")
    wait_for("the metric", lambda: total(scrape(hint), "backup_time_seconds", server=str(cores[2].id)) > 1e9)


def a_new_hint_server_is_asked(cluster):
    """While the core servers' sessions last. It waits for a second vote, so it does not learn the cluster's level."""
    hint = cluster.of("hint")[0]
    hint.kill()
    os.rename(hint.directory, f"{hint.directory}.kept")
    write(hint.config, b"\n[hint 99]\naddress = 127.1.0.99:7200\nvote = yes\n", "ab")
    hint.format()
    hint.start()
    time.sleep(1)
    expect(hint.running(), "the new hint server has ended")
    hint.kill()
    shutil.rmtree(hint.directory)
    os.rename(f"{hint.directory}.kept", hint.directory)
    hint.write_config()
    hint.start()
    wait_for("a leader", cluster.leader)


def they_take_space(cluster):
    """The image has several parts, so pauses begin: no more are awaited after this one."""
    def free():
        return min(s["free"] for s in cluster.status()["servers"] if s["kind"] == "core")
    before, path = free(), f"{cluster.mount(cluster.sites[0])}/attributes-"
    for n in range(3):
        write(f"{path}{n}", b"")
        for k in range(6):
            os.setxattr(f"{path}{n}", f"user.{k}", os.urandom(65536))
    run(cluster.distcloud_argv("catalog", "save", f"{cluster.root}/large.img"))
    core = cluster.of("core")[2]
    copy = wait_for("a large image", lambda: [p for p in images(core) if os.path.getsize(p) > MIB])[0]
    cluster.distcloud("catalog", "verify", copy)
    expect("/backups/catalog-" in cluster.distcloud("catalog", "verify", core.directory), "verify names no image")
    said = cluster.distcloud("catalog", "verify", cluster.of("hint")[0].directory, well=(2,))
    expect("without --confirm" in said, said)
    wait_for("the image to count", lambda: free() < before - MIB)


def they_fail(cluster):
    hint, core = cluster.of("hint")[0], cluster.of("core")[1]
    for server in (core, hint):
        folder = f"{server.directory}/backups"
        run(["mount", "--bind", "-o", "ro", folder, folder])
        wait_for("a warning", lambda: warned(cluster, f"{server.kind} server {server.id} on {os.uname().nodename} cannot write backups"))
        if server is hint:
            said = cluster.distcloud("catalog", "save", f"{cluster.root}/none.img", well=(2,))
            expect("Read-only file system" in said, said)
            expect(not [n for n in os.listdir(cluster.root) if n.startswith("none.img")], "a file is left")
            wait_for("a warning of old images", lambda: warned(cluster, "is old or missing"))
            wait_for("the metrics", lambda: total(scrape(hint), "backup_overdue") and total(scrape(hint), "backup_failed"))
        run(["umount", "-l", folder])
        cluster.distcloud("catalog", "save", f"{cluster.root}/now.img")
        wait_for("the warnings to end", lambda: not warned(cluster, "backup"))


def notes_fail(cluster):
    """A restore needs the maps in them as much as an image."""
    core = cluster.of("core")[0]
    core.stop()
    os.unlink(f"{core.directory}/catalog.notes")
    os.mkdir(f"{core.directory}/catalog.notes.new")
    core.start()
    wait_for("a warning of the notes", lambda: warned(cluster, f"core server {core.id} on {os.uname().nodename} cannot write backups"))
    os.rmdir(f"{core.directory}/catalog.notes.new")


def save_and_verify(cluster):
    path = f"{cluster.root}/saved.img"
    commit = cluster.status()["commit"]
    saved = json.loads(cluster.distcloud("--json", "catalog", "save", path))
    expect(saved["index"] >= commit and saved["cluster"] == 1, f"{saved} lacks entry {commit}")
    expect(json.loads(cluster.distcloud("--json", "catalog", "verify", path)) == saved, "verify sees another image")
    program, good = os.path.join(cluster.bindir, "distcloud"), read(path)
    run([program, "catalog", "verify", path], env={"DISTCLOUD_CONFIG": "/nowhere"})
    write(f"{cluster.root}/other.conf", read(f"{cluster.root}/distcloud.conf").replace(b"id = 1\n", b"id = 2\n", 1))
    said = run([program, "--config", f"{cluster.root}/other.conf", "catalog", "verify", path], well=(2,))
    expect("is of cluster 1, not of cluster 2" in said, said)
    for data, sentence in ((good[:-1], "is truncated"), (good[:200] + b"rotten" + good[206:], "is damaged between"),
                           (b"a letter\n", "is not an image")):
        write(path, data)
        said = cluster.distcloud("catalog", "verify", path, well=(2,))
        expect(sentence in said, said)


def another_catalog_displaces_none(cluster):
    hint, cores = cluster.of("hint")[0], cluster.of("core")
    hint.kill()
    shutil.rmtree(hint.directory)
    hint.format()
    hint.start()
    first = wait_for("an image of the new catalog", lambda: images(hint))[0]
    wait_for("several more", lambda: not os.path.exists(first))
    for core in cores:
        newest = json.loads(cluster.distcloud("--json", "catalog", "verify", images(core)[-1]))
        expect(newest["files"] == 3, f"{core} has taken an image of the empty catalog: {newest}")


def test(cluster):
    serve_http(cluster)
    cluster.start()
    wait_for_images(cluster)
    for part in (they_come, a_new_hint_server_is_asked, they_fail, save_and_verify, they_take_space, notes_fail,
                 another_catalog_displaces_none):
        part(cluster)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, hints=(1, 0, 0), options={
        "core": {"capacity": "256MiB", "journal": "8MiB"}, "hint": {"backup_every": "200ms"}})))
