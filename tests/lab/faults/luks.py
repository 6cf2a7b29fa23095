#!/usr/bin/env python3
"""Encryption at rest, by the commands of docs/reference/security.md, in user-mode-linux for the sake of its device mapper.
A hint and a core server keep a file there. It is back after the disk was locked, and the bare disk shows neither its
content nor its name.

usage: luks.py BINDIR DIRECTORY
"""

import os
import re
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.nfs import nfs_client
from cluster import Cluster, run
from drill.guard import expect

NAME, CONTENT, DISK = "a-telling-name", b"a guest's secret. " * 4096, "/srv/distcloud"
PREPARE = """export PATH=/usr/sbin:/sbin:/usr/bin:/bin DM_DISABLE_UDEV=1
mount -t tmpfs tmpfs /srv
mkdir /run/cryptsetup
modprobe -d /run/r -a cbc ecb xts loop fuse dm-crypt
head -c 64 /dev/urandom >/run/key
disk=$(losetup --find --show {image})
"""


def recipe():
    """With a key file for the passphrase, and without the seconds and the gigabyte that deriving a key takes."""
    with open(f"{folders.SOURCE}/docs/reference/security.md") as f:
        lines = re.search(r"## Encryption at rest.*?\n\n((?:    [^\n]*\n)+)", f.read(), re.S)[1]
    return (lines.replace("/dev/sdb", "$disk").replace("cryptsetup", "cryptsetup --batch-mode --key-file /run/key")
            .replace("luksFormat", "luksFormat --pbkdf pbkdf2 --pbkdf-force-iterations 1000"))


def in_guest(bindir, step):
    cluster = Cluster(bindir, f"{DISK}/lab", sites=1, cores=1, options={"core": {"capacity": "128MiB", "journal": "8MiB"}})
    path = f"{cluster.mount(cluster.sites[0])}/{NAME}"
    cluster.start(300)
    if step == "write":
        with open(path, "wb") as f:
            f.write(CONTENT)
            os.fsync(f.fileno())
    with open(path, "rb") as f:
        expect("the file is whole", f.read() == CONTENT)
    cluster.stop(120)


def test(cluster):
    image, opens = f"{cluster.root}/disk.img", "".join(line for line in recipe().splitlines(True) if re.search(" open |mount ", line))
    os.makedirs(cluster.root, exist_ok=True)
    run(["truncate", "-s", "600M", image])
    nfs_client.network(["10.99.0.1"])
    script = (PREPARE.format(image=image) + recipe() + f"({nfs_client.in_guest(cluster.bindir, 'write')})\n"
              f"umount {DISK}\ngrep -qa {NAME} /dev/mapper/distcloud\ngrep -qa 's secret. ' /dev/mapper/distcloud\n"
              f"cryptsetup close distcloud\n{opens}({nfs_client.in_guest(cluster.bindir, 'read')})\numount {DISK}\ncryptsetup close distcloud\n")
    print(nfs_client.Guest(cluster.root, script).wait(800))
    run(["grep", "-qaF", "-e", NAME, "-e", "s secret. ", image], well=(1,))


if __name__ == "__main__":
    nfs_client.main(test, Cluster, in_guest)
