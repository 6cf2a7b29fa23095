"""A guest that boots from the datastore and writes files, and the check of its image."""

import os
import subprocess
import time

import guest_image
import qemu
from cluster import Failure, wait_for

FILES = 20

# Prints "w N SUM" once the N-th file is durable; N modulo FILES names the file.
WRITER = ("n={first}; while [ ! -e /tmp/stop ]; do n=$((n+1)); f=/mnt/f$((n%{files})); "
          "dd if=/dev/urandom of=$f.new bs=4k count=8 conv=fsync 2>/dev/null; mv $f.new $f; "
          "sync; echo w $n $(md5sum <$f | cut -c1-32); done &")


class Guest(qemu.Guest):
    """One that says `w N SUM` for each file that it wrote."""

    def __init__(self, image):
        self.written = []  # (when, n, sum)
        self.busy = []     # for each of them: computing()
        super().__init__(image, told=self.note)

    def note(self, line):
        words = line.split()
        if words[:1] != ["w"] or len(words) != 3:
            return False
        self.busy.append(self.computing())
        self.written.append((time.monotonic(), int(words[1]), words[2]))
        return True

    def longest_gap(self, since, pauses):
        """Between two files, or since the last one. Without KVM a file takes the guest itself a good part of a
        second, and several on a busy machine. That does not count: a guest that waits for its disk sleeps."""
        marks = [*zip((w[0] for w in self.written), self.busy), (time.monotonic(), self.computing())]
        return max((b - a - max(pauses.between(a, b), *(now - was.get(thread, now) for thread, now in busy.items()), 0)
                    for (a, was), (b, busy) in zip(marks, marks[1:]) if b > since), default=0.0)

    def stop_writer(self):
        self.command("echo >/tmp/stop; wait; rm /tmp/stop")


def check_files(guest, written):
    """The guest's files hold what was acknowledged last for each, or something newer."""
    newest = {n % FILES: (n, s) for _, n, s in written}
    top = max((n for _, n, _ in written), default=0)
    guest.send("for i in $(ls /mnt); do echo have $i $(md5sum </mnt/$i | cut -c1-32); done")
    have = {}
    while True:
        line = guest.expect("", 60)
        if line.startswith("done "):
            break
        words = line.split()
        if words[:1] == ["have"] and len(words) == 3:
            have[words[1]] = words[2]
    for slot, (n, s) in newest.items():
        found = have.get(f"f{slot}")
        if found == s:
            continue
        # The write that was under way when the guest died may be there already.
        if slot == (top + 1) % FILES and found is not None:
            continue
        raise Failure(f"f{slot} in the guest has sum {found}; write {n} with sum {s} was acknowledged")
    return len(newest)


def qemu_img(*args):
    """With an image that nobody has open any more. A kernel tells a file system of the last close a moment
    after the process has ended, and QEMU's locks are there until then."""
    def done():
        said = subprocess.run(["qemu-img", *args], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if said.returncode != 0 and " lock" not in said.stdout:
            raise Failure(f"qemu-img {' '.join(args)} ended with {said.returncode}:\n{said.stdout}")
        return said.returncode == 0
    wait_for(f"qemu-img {' '.join(args)} to get its locks", done, 30)


def start_writer(guest, first=0):
    guest.command(WRITER.format(first=first, files=FILES))
    wait_for("the guest to write", lambda: len(guest.written) > 5, 300)


def refused_elsewhere(image):
    """A second machine on the same image is kept out by QEMU's own locks, across sites."""
    done = subprocess.run(["qemu-img", "info", image], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode == 0 or "lock" not in done.stdout:
        raise Failure(f"an image in use by a guest was opened in another site as well:\n{done.stdout}")


def kernel(cluster):
    os.environ["PATH"] += ":/sbin:/usr/sbin"
    return guest_image.fetch_kernel(cluster.root + "-kernel")
