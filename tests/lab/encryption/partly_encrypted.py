#!/usr/bin/env python3
"""What check, disk add and disk replace say of a machine that is encrypted in part (trap E8). They always end with 0.
The commands see a made-up sysfs and /proc/swaps. locked_disks.py has the real device mapper.

usage: partly_encrypted.py BINDIR DIRECTORY
"""

import json
import os
import re
import shlex
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.cities import expect, tokens_in

# The device `state` has /var/lib/distcloud, and the others are mounted under their names.
SYSFS = """mount -t tmpfs sys /sys; mkdir -p /sys/dev/block /sys/block; cd /sys/block
node() { mkdir -p $1; ln -sfn /sys/block/$1 /sys/dev/block/$(mountpoint -d $2); }
dm() { mkdir -p $1/dm; echo $2-0123 >$1/dm/uuid; }
luks() { for name; do dm $name CRYPT-LUKS2; done; }
on() { mkdir -p $1/slaves $2; ln -s /sys/block/$2 $1/slaves; }
swap() { printf '%s\\tfile\\t1024\\t0\\t-2\\n' "$@" >>/run/swaps; }
echo Filename Type Size Used Priority >/run/swaps; mount --bind /run/swaps /proc/swaps
node state /var/lib/distcloud; node etc /etc/distcloud; node data /srv/data; node new /srv/new
"""
DATA, STATE = ["/srv/data"], ["/var/lib/distcloud/access", "/var/lib/distcloud/hint"]
ARRAY = "luks state etc a; on data a; on data b"
BTRFS = "luks state etc data; d=/sys/fs/btrfs/0123/devices; mkdir -p b $d; ln -s $PWD/data $PWD/b $d"
SWAP = "luks state etc data; mknod /sys/sdz b $(mountpoint -d /srv/new | tr : ' '); swap /sys/sdz"
CASES = (   # the devices, what is not encrypted, and what cannot be told
    (":", [], []),
    ("luks new", [], []),
    ("rm /sys/dev/block/*", [], []),
    ("luks state etc data", [], []),
    ("luks state etc", DATA, []),
    ("luks etc data", STATE, []),
    ("luks state data", ["/etc/distcloud"], []),
    ("luks state etc a; dm data LVM; on data a", [], []),
    ("luks state etc; dm data LVM; on data a", DATA, []),
    ("luks state etc; dm data CRYPT-INTEGRITY; on data a", DATA, []),
    (ARRAY, DATA, []),
    (f"{ARRAY}; luks b; node data/p1 /srv/data; touch data/p1/partition", [], []),
    (BTRFS, DATA, []),
    (f"{BTRFS}; luks b", [], []),
    ("luks state etc; mkdir data/loop", [], DATA),
    ("luks state etc; on data data", [], DATA),
    ("luks state etc; mount -t tmpfs pool/data /srv/data", [], DATA),      # like ZFS, it has no block device
    ("luks state etc; umount -l /srv/data; mount -t tmpfs srv /srv; echo 'x /srv/data ext4 nofail' >/sys/fstab; "
     "mount --bind /sys/fstab /etc/fstab", [], []),
    (SWAP, ["swap on /sys/sdz"], []),
    (f"{SWAP}; dm new CRYPT-PLAIN", [], []),
    (f"{SWAP}; dm new LVM; on new state; swap /dev/zram0", [], []),
    (r"luks state etc data; touch /srv/swap '/srv/new/a b'; swap /srv/swap '/srv/new/a\040b'", ["swap on /srv/new/a b"], []),
)


def with_devices(host, devices, words):
    return host.run("unshare -m sh -ec " + shlex.quote(f"{SYSFS}{devices}; cd; distcloud {words}"))


def names(host, devices, words, plain, unknown=()):
    said = with_devices(host, devices, words)
    found = [sorted(re.findall(pattern, said)) for pattern in (": (.*) is not encrypted", "cannot tell whether (.*) is encrypted")]
    expect(found == [plain, list(unknown)], f"with {devices}, {words} should name {plain} and {unknown}:\n{said}")


def test(cities):
    host, other = cities.installed("st1", "192.0.2.10"), cities.installed("st2", "198.51.100.10")
    host.run("touch /etc/fstab; for dir in /etc/distcloud /srv/data /srv/new; do image=/srv/${dir##*/}.img; "
             "mkfs.ext4 -q -O ^has_journal $image 1G; mount --mkdir -o loop,noinit_itable $image $dir; done")
    other.run(f"distcloud join {tokens_in(host.run('distcloud bootstrap --data /srv/data'))[0]}")
    for devices, plain, unknown in CASES:
        names(host, devices, "check", plain, unknown)
    result = json.loads(with_devices(host, "luks state etc", "--json check 2>/dev/null"))
    expect("/srv/data is not encrypted" in str(result["notices"]), f"JSON lacks the notice: {result}")

    host.healthy(6)
    names(host, "luks state etc new", "disk replace --yes /srv/data /srv/new/a", [])
    host.healthy(6)
    host.stop("core2")
    host.run("rm -r /srv/new/a")
    names(host, "luks state etc", "disk replace --yes --accept-loss core2", ["/srv/new/a"])
    host.run("rm -r /srv/data/*")
    names(host, "luks state etc new", "disk add --yes --accept-less-safety /srv/index --data-on /srv/data", DATA)


if __name__ == "__main__":
    sys.exit(world.main(test))
