#!/usr/bin/env python3
"""Makes DIRECTORY/disk.img, the guest of docs/tutorial/first-guest.md: Debian's kernel, and a shell on the serial console.

usage: small_guest.py DIRECTORY
"""

import os
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
import lab  # noqa: F401
import guest_image
from cluster import Failure

INIT = """#!/bin/sh
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
for m in {modules}; do modprobe $m; done
mount -t ext4 /dev/vda2 /mnt && echo "The guest is up, and its disk is mounted on /mnt."
while :; do PS1='guest# ' setsid cttyhack sh; done
"""

if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    os.environ["PATH"] += ":/sbin:/usr/sbin"
    directory = os.path.abspath(sys.argv[1])
    try:
        guest_image.make_image(guest_image.fetch_kernel(directory), f"{directory}/disk.img", init=INIT)
    except (Failure, OSError) as e:
        sys.exit(f"small_guest.py: {e}\ndocs/tutorial/first-guest.md lists the packages that it needs")
    print(f"{os.path.join(sys.argv[1], 'disk.img')} is ready")
