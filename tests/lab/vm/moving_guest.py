"""A booted guest under plain QEMU that commits to its disks in turn, and that a test moves between sites step by step."""

import contextlib
import glob
import json
import os
import subprocess
import tempfile
from typing import NamedTuple

import guest_image
import qemu
from cluster import Failure, run, wait_for
from drill.guard import expect

PAGE, DISK_BYTES = 4096, 128 << 20
PATIENCE = 300      # seconds, without KVM and on a busy machine
INIT = """#!/bin/sh
mount -t proc proc /proc
mount -t devtmpfs dev /dev
for m in {modules}; do modprobe $m; done
exec </dev/ttyS0 >/dev/ttyS0 2>&1
stty -echo
echo "guest ready"
while read -r line; do eval "$line"; echo "done $?"; done
"""
# Commit N has a page of its own. Then the guest reads commit N/2, which it mostly made in another site. An error ends the loop.
LOOP = ("page() {{ n=$1; set -- a b c; shift $((n%{disks})); disk=/dev/vd$1 at=$((n/{disks})); }}; i=0; "
        "while page $i; echo $i | dd of=$disk bs=4k seek=$at conv=sync,fsync oflag=direct status=none && echo w $i . && "
        "page $((i/2)) && dd if=$disk of=/tmp/page bs=4k skip=$at count=1 iflag=direct status=none && read got </tmp/page && "
        "[ $got = $n ]; do i=$((i+1)); busybox usleep 50000; done && echo failed at $i &")
# QEMU without KVM can lose a page that is written while it is copied. With these, it copies little more than the BIOS before it
# stops the guest. Unlike a stop by command, that leaves it to QEMU to run the guest on the target.
AT_ONCE = {"max-bandwidth": 400_000, "downtime-limit": 2_000_000}
REFUSALS = ("Failed to get", "no migration to this host is announced")


class Kind(NamedTuple):
    disks: int
    form: str
    nbd: bool = False
    local: bool = False         # durability
    newer: bool = False         # QEMU

    def __str__(self):
        return (f"{self.disks} x {self.form} " + ("by NBD" if self.nbd else "on the mount") + ", local durability" * self.local +
                ", the newer QEMU" * self.newer)


def boot_options(tree, scratch):
    initrd = guest_image.make_initramfs(tree, scratch, INIT, ["virtio_pci", "virtio_blk"])
    return ["-kernel", glob.glob(f"{tree}/boot/vmlinuz-*")[0], "-initrd", initrd, "-append", "console=ttyS0 quiet no_timer_check",
            "-vga", "none"]


class Process(qemu.Guest):
    """One of a guest's QEMUs."""

    def __init__(self, guest, site, more=()):
        self.site, socket = site, tempfile.mktemp(dir=guest.sockets)
        first, *others = guest.files(site)
        drives = [word for file in others for word in ("-drive", f"file={file},if=virtio,format={guest.kind.form},cache=none")]
        super().__init__(first, guest.kind.form, [*drives, *guest.options, "-qmp", f"unix:{socket},server=on,wait=off", *more],
                         guest.within(site), guest.note)
        guest.processes.append(self)
        try:
            self.monitor = qemu.Qmp(socket, PATIENCE)
        except (Failure, OSError):
            self.process.wait(PATIENCE)
            self.expect("what never comes")

    def state(self):
        return self.monitor.do("query-status")["status"]

    def can(self, capability, state=True):
        self.monitor.do("migrate-set-capabilities", capabilities=[{"capability": capability, "state": state}])

    def wait_migration(self, wanted):
        def reached():
            said = self.monitor.do("query-migrate")
            expect(f"the migration does not fail: {said}", said["status"] != "failed")
            return said["status"] == wanted
        wait_for(f"the migration to be {wanted}", reached, PATIENCE, 0.01)

    def wait_arrived(self):
        wait_for("the guest to arrive", lambda: self.state() != "inmigrate", PATIENCE, 0.01)

    def quit(self):
        with contextlib.suppress(Failure, OSError):     # it may end before it answers
            self.monitor.do("quit")
        self.process.wait(PATIENCE)


class Guest:
    def __init__(self, cluster, name, kind, options, sockets, prefix=()):
        """options: more of QEMU's; sockets: a directory with a short path; prefix: what QEMU's command line begins with."""
        self.cluster, self.name, self.kind, self.options, self.sockets, self.prefix = cluster, name, kind, options, sockets, prefix
        self.newest, self.error, self.now, self.processes = -1, None, None, []

    def __enter__(self):
        return self

    def __exit__(self, failed, *_):
        for one in self.processes:
            one.kill()
        for one in self.processes[-3:] if failed else ():
            print(f"--- a QEMU of {self.name} in {one.site}", *one.tail[-15:], sep="\n", flush=True)

    def within(self, site):
        return self.cluster.network.command(site, self.prefix)

    def paths(self, site):
        return [f"{self.cluster.mount(site)}/{self.name}/disk{n}" for n in range(self.kind.disks)]

    def nbd(self, site, *words):
        config = self.cluster.of("access", site)[0].config
        return run([f"{self.cluster.bindir}/distcloud", "--config", config, "--json", "nbd", *words])

    def files(self, site):
        if not self.kind.nbd:
            return self.paths(site)
        return [json.loads(self.nbd(site, "uri", "--format", self.kind.form, path))["uri"] for path in self.paths(site)]

    def note(self, line):
        """A migration may cut a line in two. The next one then stands for both commits."""
        words = line.split()
        if len(words) == 3 and words[::2] == ["w", "."]:
            self.newest = max(self.newest, int(words[1]))
            return True
        if "failed at" in line:
            self.error = line
        return False

    def create(self, site):
        os.mkdir(f"{self.cluster.mount(site)}/{self.name}")
        for path in self.paths(site):
            run(["qemu-img", "create", "-f", self.kind.form, path, str(DISK_BYTES)])

    def boot(self, site):
        self.now = Process(self, site)
        self.now.expect("guest ready", PATIENCE)
        self.now.command(LOOP.format(disks=self.kind.disks), PATIENCE)
        self.goes_on()

    def goes_on(self):
        """It commits to every disk."""
        wanted = self.newest + self.kind.disks + 2
        wait_for(f"{self.name} to commit in {self.now.site}", lambda: self.error or self.newest >= wanted, PATIENCE)
        expect(f"{self.name} has no error: {self.error}", not self.error)

    def target(self, site, *more):
        if self.kind.nbd:
            self.nbd(site, "migrate", *self.paths(site))
        return Process(self, site, ["-incoming", "defer", *more])

    def send(self, target):
        """The memory takes no time for the distance, which leaves the source the least time to give up the disks."""
        channel = "unix:" + tempfile.mktemp(dir=self.sockets)
        target.monitor.do("migrate-incoming", uri=channel)
        self.now.monitor.do("migrate-set-parameters", **AT_ONCE)
        self.now.monitor.do("migrate", uri=channel)

    def migrate(self, site):
        """As soon as it runs there, returns the QEMU that it has left."""
        source, target = self.now, self.target(site)
        self.send(target)
        source.wait_migration("completed")
        target.wait_arrived()
        expect(f"{self.name} runs in {site}", target.state() == "running")
        self.now = target
        return source

    def cancel_before(self, site):
        """At the switchover, while the source has its locks."""
        target = self.target(site)
        self.now.can("pause-before-switchover")
        self.send(target)
        self.now.wait_migration("pre-switchover")
        self.now.monitor.do("migrate_cancel")
        self.now.wait_migration("cancelled")
        self.goes_on()
        target.kill()
        self.now.can("pause-before-switchover", False)

    def cancel_after(self, site, taken):
        """The source has given up its locks. The target has `taken` them or not, and ends without having run the guest."""
        target = self.target(site, "-S")
        target.can("late-block-activate", not taken)
        self.send(target)
        self.now.wait_migration("completed")
        target.wait_arrived()
        if taken and any(command["name"] == "blockdev-set-active" for command in target.monitor.do("query-commands")):
            target.monitor.do("blockdev-set-active", active=True)       # since QEMU 10, -S always puts that off
        expect("the target has nothing to complain of", not target.tail)
        target.kill()
        self.now.monitor.do("cont")
        self.goes_on()

    def start_again(self, site):
        """That has to fail. Each time for another disk, since QEMU gives up at the first."""
        file = self.files(site)[len(self.processes) % self.kind.disks]
        done = subprocess.run([*self.within(site), "qemu-system-x86_64", "-S", "-nodefaults", "-display", "none", "-monitor", "stdio",
                               "-drive", f"file={file},if=virtio,format={self.kind.form},cache=none"],
                              input="quit\n", capture_output=True, text=True, timeout=PATIENCE)
        expect(f"a second start of {self.name} in {site} is refused: {done.returncode}, {done.stderr}",
               done.returncode == 1 and any(words in done.stderr for words in REFUSALS))

    def compare(self, site):
        """After its power is cut."""
        seen = os.path.join(self.cluster.root, f"{self.name}.seen")
        for disk, path in enumerate(self.paths(site)):
            if self.kind.form == "qcow2":
                run(["qemu-img", "check", "-U", path], (0, 3))      # a power cut may leak clusters
            commits = range(disk, self.newest + 1, self.kind.disks)
            run(["qemu-img", "dd", "-U", "-f", self.kind.form, "bs=64k", f"count={len(commits) // 16 + 1}", f"if={path}", f"of={seen}"])
            with open(seen, "rb") as f:
                for n in commits:
                    page = f.read(PAGE)
                    expect(f"{site} has commit {n} of {self.name}, and not {page[:16]}", page == f"{n}\n".encode().ljust(PAGE, b"\0"))
            os.unlink(seen)
