#!/usr/bin/env python3
"""Takes docs/pictures/page.png: the page of three distant sites, in which five images are read and written.

usage: page_picture.py BINDIR DIRECTORY PICTURE        as root; it takes about three minutes
"""

import mmap
import multiprocessing
import os
import random
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.browser import Browser
from lab.monitoring.watching import PORT, host, name_machines, serve_http
from lab.vm import unequal
from cluster import run
from isolate import CLONE_NEWNET, libc_call

GUESTS, SECONDS = ("db", "mail", "web", "files", "wiki"), 120


def prepare(cluster):
    serve_http(cluster)
    name_machines(cluster)
    cluster.spread(cluster.sites, unequal.Distances(18, 9, 12))
    cluster.options["core"]["capacity"] = "2GiB"
    cluster.options["hint"]["http_clients"] = cluster.prefix(cluster.sites[0])


def work(path, commits_per_second):
    fd, buffer = os.open(path, os.O_RDWR | os.O_DIRECT), mmap.mmap(-1, 128 << 10)
    while True:
        for call in (os.preadv, os.preadv, os.preadv, os.pwritev):
            call(fd, [buffer], random.randrange(128) * len(buffer))
        os.fdatasync(fd)
        time.sleep(random.expovariate(commits_per_second))


def main(bindir, directory, picture):
    os.makedirs(target := f"{directory}/backups")
    with unequal.sites(bindir, directory, prepare=prepare) as cluster:
        hint, top, loads = cluster.of("hint")[0], f"{cluster.mount(cluster.sites[0])}/vm", []
        with open(f"/proc/{hint.pid()}/ns/net") as network:
            libc_call("setns", network.fileno(), CLONE_NEWNET)
        cluster.distcloud("policy", "set", "--trash", "7d", "--rebuild-after", "1h", "--scrub-every", "14d")
        for i, guest in enumerate(GUESTS):
            os.makedirs(folder := f"{cluster.mount(cluster.sites[i % 3])}/vm/{guest}")
            run(["dd", "if=/dev/urandom", f"of={folder}/disk.raw", "bs=1M", "count=16", "conv=fsync"])
            cluster.distcloud("snapshot", "schedule", folder, "--every", "day", "--keep", "7", well=(0, 1))
            loads.append(multiprocessing.Process(target=work, args=(f"{folder}/disk.raw", 20 / (i + 1)), daemon=True))
        cluster.distcloud("backup", "run", top, "--each", "--to", target)
        cluster.distcloud("scrub")
        for load in loads:
            load.start()
        with Browser(directory) as browser:
            browser.screen(1280, 900, "light")
            time.sleep(SECONDS)
            browser.open(f"http://{host(hint)}:{PORT}/")
            time.sleep(5)
            browser.screenshot(picture)
        for load in loads:
            load.kill()


if __name__ == "__main__":
    sys.exit(main(*map(os.path.abspath, sys.argv[1:])) if len(sys.argv) == 4 else __doc__)
