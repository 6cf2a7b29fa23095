#!/usr/bin/env python3
"""Other tests with their whole directory on a disk whose sectors have 4 KiB: all servers, rescue and restore.

usage: [FILE_SYSTEM=xfs] large_sectors.py BINDIR DIRECTORY
"""

import errno
import mmap
import os
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.faults.file_systems import FileSystem
import isolate

TESTS = ["kill_all.py", "rescue.py", "restore.py"]
SMALL = {"LAB_SMALL": "yes", "ROUNDS": "2"}


def refuses_small_sectors(directory):
    with open(f"{directory}/probe", "wb") as f:
        f.write(bytes(4096))
    fd = os.open(f.name, os.O_WRONLY | os.O_DIRECT)
    try:
        os.pwrite(fd, mmap.mmap(-1, 512), 512)
    except OSError as e:
        return e.errno == errno.EINVAL
    finally:
        os.close(fd)
    return False


def main(bindir, root):
    isolate.isolate()
    shutil.rmtree(root, ignore_errors=True)
    disk = FileSystem(f"{root}/disk", 8192, sector=4096)
    disk.make()
    if not refuses_small_sectors(disk.mount):
        sys.exit(f"{disk.kind} takes a direct write of 512 bytes, so this proves nothing")
    for test in TESTS:
        print(f"--- {test}", flush=True)
        if subprocess.run([f"{os.path.dirname(os.path.realpath(__file__))}/{test}", bindir, f"{disk.mount}/{test[:-3]}"],
                          env={**os.environ, **SMALL}).returncode:
            sys.exit(f"{test} failed; what it left is in {disk.image}")
    disk.remove()
    shutil.rmtree(root)


if __name__ == "__main__":
    main(*map(os.path.abspath, sys.argv[1:3]))
