#!/usr/bin/env python3
"""A virtual machine with two disks in one group (P14) commits to both in turn. It migrates, and then its new site is cut
off and lost. Starting QEMU in the third site causes the timed takeover. Both file systems are sound, and together they
have a prefix of the commits; those that are missing span no more than the lag.

usage: local_guest.py BINDIR DIRECTORY
"""

import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability import homes
import guest_image
from cluster import run, wait_for
from drill import guard, vm_worker
from drill.guard import expect, step

LAG, TAKEOVER = 1, 10
FIRST_MIB = 64
BOOT_SECONDS = 600          # without KVM, and beside three sites and their network
RUN, SLOTS = 16, 256        # commits to one disk, before the other has its turn; pages of the file on each
MOUNT = "busybox mkdir /mnt2; e2fsck -p /dev/vdb; [ $? -le 1 ] && mount -t ext4 /dev/vdb /mnt2"
PREPARE = f"for d in /mnt /mnt2; do dd if=/dev/zero of=$d/f bs=4k count={SLOTS} conv=fsync 2>/dev/null; done; sync"
LOOP = (f"n=0; while n=$((n+1)); d=/mnt; [ $((n/{RUN}%2)) = 1 ] && d=/mnt2; echo $n | dd of=$d/f bs=4k count=1 "
        f"seek=$((n%{SLOTS})) conv=notrunc,sync,fsync 2>/dev/null; do echo w $n .; done &")
READ = "echo have $(cat /mnt/f /mnt2/f | busybox tr -d '\\000')"


class Machine(vm_worker.Machine):
    def __init__(self, spec):
        super().__init__(spec)
        self.confirmed = {}

    def note(self, line):
        """A migration may cut a line in two."""
        words, now = line.split(), time.monotonic()
        if len(words) != 3 or words[::2] != ["w", "."]:
            return False
        self.confirmed[int(words[1])], self.last = homes.Commit(self.last or now, now), now
        return True

    def start(self, path, extra=(), within=()):
        second = f"file={os.path.dirname(path)}/second.raw,if=virtio,format=raw,cache=none"
        return super().start(path, ["-drive", second, *extra], within)

    def boot(self):
        self.guest, self.qmp = self.start(self.spec["path"], within=self.spec["within"])
        code = int(self.guest.expect("fsck ", BOOT_SECONDS).split()[1])
        expect(f"fsck ends with 0 or 1, not {code}", code <= 1)
        self.guest.expect("guest ready")
        self.guest.command(MOUNT)

    def goes_on(self, commits):
        wanted = len(self.confirmed) + commits
        wait_for("the guest to commit", lambda: len(self.confirmed) >= wanted, 300)

    def last_left(self):
        self.guest.send(READ)
        found = set(map(int, self.guest.expect("have").split()[1:]))
        self.guest.expect("done ")
        wanted = set({n % SLOTS: n for n in range(1, max(found) + 1)}.values())
        expect(f"the disks have all commits up to {max(found)}; they differ in {sorted(found ^ wanted)}", found == wanted)
        return max(found)


def place(cluster, site):
    return {"path": cluster.mount(site) + "/vm/first.raw", "within": cluster.network.command(site, []),
            "address": cluster.network.address(site)}


def make_disks(root, directory):
    os.mkdir(directory)
    guest_image.make_image(guest_image.fetch_kernel(root + "-kernel"), f"{root}/first.raw", FIRST_MIB)
    run(["mke2fs", "-q", "-t", "ext4", f"{root}/second.raw", "16M"])
    run(["cp", f"{root}/first.raw", f"{root}/second.raw", directory])


def lose_site(cluster, group, machine, site):
    """Early in a disk's turn, so that there are commits to lose."""
    group.wait_logs(site, count=2)
    wait_for("the next disk's turn", lambda: max(machine.confirmed) % RUN in (3, 4, 5), 300, 0.005)
    homes.break_links(cluster, site, "loss {} 100%")
    time.sleep(1.5 * LAG)
    machine.guest.kill()
    homes.kill(cluster.of(site=site))


def test(bindir, root):
    with homes.distant(bindir, root) as cluster:
        first, second, third = cluster.sites
        make_disks(root, cluster.mount(first) + "/vm")
        group = homes.Group(cluster, "/vm", LAG, f"{TAKEOVER}s")
        machine = Machine({"log": f"{root}/guest", **place(cluster, first), "to": place(cluster, second)})
        machine.boot()
        machine.guest.command(PREPARE)
        machine.guest.command(LOOP)
        machine.goes_on(4 * RUN)
        group.wait_logs(first, count=2)
        machine.move()
        expect(f"it has migrated: {machine.moves}", machine.moves[0]["end"])
        machine.goes_on(4 * RUN)
        lose_site(cluster, group, machine, second)
        lost_at = time.monotonic()
        group.wait_stuck()
        expect("a file that waits has its size", os.stat(place(cluster, third)["path"]).st_size == FIRST_MIB << 20)
        expect("nothing is taken over before a writer asks", not group.last_takeover())

        heir = Machine({"log": f"{root}/heir", **place(cluster, third)})
        heir.boot()
        took = time.monotonic() - lost_at
        expect("the takeover is recorded", group.last_takeover())
        lost, span = group.judge(machine.confirmed, heir.last_left())
        step(f"{lost} of {len(machine.confirmed)} commits are lost, which span {span:.3f} s; the guest was up after {took:.0f} s")
        heir.guest.command("umount /mnt2")
        heir.guest.shut_down()
        cluster.network.faults.clear()
        homes.start(cluster.of(site=second))
        cluster.wait_mounted()
        cluster.wait_healthy()
        for disk in (f"first.raw?offset={guest_image.DATA_AT}", "second.raw"):
            run(["e2fsck", "-fn", f"{cluster.mount(second)}/vm/{disk}"])


def prepare(root):
    os.environ["PATH"] += ":/sbin:/usr/sbin"
    guest_image.fetch_kernel(root + "-kernel")


if __name__ == "__main__":
    sys.exit(guard.main(test, prepare))
