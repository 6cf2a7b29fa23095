"""Parts of proxmox.py: the copies of guests' configurations, and guests that move from east to west."""

import errno
import itertools
import json
import os
import re
import subprocess
import sys
import time

from lab.monitoring.watching import cut_off, expect
from lab.proxmox.pve_disks import new_disk, roll_back
from lab.proxmox.pve_nodes import read, tree_of, write
from cluster import Failure, wait_for

CONFIG = """#{vmid} and dc:{vmid}/vm-{vmid}-disk-0.raw stay in the description
ide0: {storage}:{number}/vm-{number}-cloudinit.raw,media=cdrom
ide2: {iso},media=cdrom
name: db
parent: monday
scsi0: {storage}:{number}/vm-{number}-disk-0.raw,iothread=1,size=4M
scsi1: backup=0,file={second}
scsihw: virtio-scsi-single
vmstatestorage: {storage}

[monday]
scsi0: {storage}:{number}/vm-{number}-disk-0.raw,size=4M
vmstate: {storage}:{number}/vm-{number}-state-monday.raw
"""


class Guest:
    """A stopped guest of east1 with two disks, a snapshot with memory, and a cloud-init drive."""

    def __init__(self, lab, vmid, second="dc"):
        self.east, self.west, self.vmid = lab.east1, lab.west, vmid
        self.source = self.east.directory("dc")
        self.disks = dict((new_disk(self.east, "dc", vmid), new_disk(self.east, second, vmid),
                           new_disk(self.east, "dc", vmid, f"vm-{vmid}-state-monday.raw")))
        self.east("vdisk_alloc", "dc", vmid, "raw", f"vm-{vmid}-cloudinit.raw", 4096)
        self.first, self.second, _ = self.disks
        self.east("volume_snapshot", self.first, "monday")
        self.monday = self.disks[self.first].copy()
        self.disks[self.first].write(self.east.file(self.first))
        self.config = CONFIG.format(vmid=vmid, number=vmid, storage="dc", iso="local:iso/debian.iso", second=self.second)
        write(f"{self.east.etc}/firewall/{vmid}.fw", "[OPTIONS]\nenable: 1\n")
        self.east.configure(vmid, self.config, "dc")
        self.move = ["move", self.source, vmid, "--storage", "pool"]

    def is_in_east(self):
        for volid, content in self.disks.items():
            content.check(self.east.file(volid))
        self.monday.check(self.east.file(self.first, "monday"))
        paths = tree_of(self.west.etc) + tree_of(self.west.outside(self.west.directory("pool")))
        left = [p for p in paths if re.search(rf"\b{self.vmid}\b", p)]
        expect(not left, f"west has {left}")

    def is_in_west(self, number):
        volids = [f"pool:{number}/vm-{number}-{name}.raw" for name in ("disk-0", "disk-1", "state-monday")]
        config = CONFIG.format(vmid=self.vmid, number=number, storage="pool", iso="none", second=volids[1])
        expect(read(self.west.config_path(number)) == config, f"the configuration is\n{read(self.west.config_path(number))}")
        expect(read(f"{self.west.etc}/firewall/{number}.fw") == "[OPTIONS]\nenable: 1\n", "the firewall is lost")
        copy = json.loads(read(self.west.outside(f"{self.west.directory('pool')}/guests/{number}.json")))
        expect(copy["config"] == config, "west has no copy")
        self.west("activate_volumes", volids)
        for volid, content in zip(volids, self.disks.values()):
            content.check(self.west.file(volid))
        self.monday.check(self.west.file(volids[0], "monday"))
        expect(not os.path.exists(self.west.outside(f"{self.source}/images/{self.vmid}")), "east keeps its directory")
        return volids

    def east_is_powerless(self):
        self.east.refuses("moved to the Proxmox cluster west", "activate_volumes", [self.first])
        self.east.refuses("has no snapshot", "volume_rollback_is_possible", self.first, "monday", [])
        self.east.refuses(".", "volume_snapshot_rollback", self.first, "monday")
        self.east("volume_snapshot_delete", self.first, "monday", 0)
        for volid in self.disks:
            expect(not os.path.exists(self.east.file(volid)), f"east can open {volid}")
            self.east.ask("vdisk_free", volid)


def copies(lab):
    node, other = lab.east1, lab.east2
    volid, _ = new_disk(node, "dc", 300)
    guests = node.outside(node.directory("dc") + "/guests")
    write(node.config_path(301), "name: no-disk-here\n")
    node.configure(300, f"#caf\u00e9\nname: old\nscsi0: {volid}\n", "dc")
    expect((os.stat(guests).st_mode & 0o777, os.stat(f"{guests}/300.json").st_mode & 0o777) == (0o700, 0o600), "others can read")
    expect(not os.path.exists(f"{guests}/301.json"), "a guest of other storages is copied")
    os.unlink(node.config_path(300))    # it migrates
    other.configure(300, f"name: new\nscsi0: {volid}\n", "dc")
    listed = lab.west.command("guests", node.directory("dc"))
    expect(["300", "vm", "new"] in [line.split() for line in listed.splitlines()], listed)

    def polled(node):
        node.wait_idle()
        answer = node.ask("storage_info")
        node.wait_idle()
        return answer
    polled(other)
    other.set_quorate(False)
    write(other.config_path(300), "name: stale\n")
    polled(other)
    os.unlink(other.config_path(300))
    other.set_quorate(True)
    polled(other)
    expect("name: new" in read(f"{guests}/300.json"), "a node without quorum, or without the guest, has changed the copy")

    os.chmod(guests, 0o777)
    lab.west.command("move", node.directory("dc"), 300, "--storage", "pool", refused="mode 0700")
    polled(other)
    expect("configurations are not copied" in str(polled(other)["warnings"]), "nobody hears of the failure")
    os.chmod(guests, 0o700)
    polled(other)
    expect(not polled(other)["warnings"], "the warning stays")
    node("vdisk_free", volid)
    expect(not os.path.exists(f"{guests}/300.json"), "the copy outlives the last disk")


def move(lab):
    """Its number is taken in west, and its two disks have the same name in two storages."""
    lab.east1.add("second")
    guest = Guest(lab, 310, "second")
    for number in 100, 310:
        write(lab.west.config_path(number, "lxc"), "hostname: other\n")
    inode = os.stat(lab.east1.file(guest.first)).st_ino
    lab.west.command(*guest.move, "--vmid", 310, refused="310 is taken")
    began = time.monotonic()
    said = lab.west.command(*guest.move)
    print(f"moved in {time.monotonic() - began:.1f} s", flush=True)
    expect("is now 101 on west1" in said and "ide2 is empty now" in said and "also deletes" not in said, said)
    guest.east_is_powerless()
    lab.east1("vdisk_alloc", "dc", 310, "raw", "vm-310-cloudinit.raw", 4096)    # as an attempt to start it does
    lab.east1.configure(310, guest.config, "dc")
    expect(lab.west.command(*guest.move) == said, "the repeated command says something else")
    lab.east1("vdisk_free", "dc:310/vm-310-cloudinit.raw")
    volids = guest.is_in_west(101)
    expect(os.stat(lab.west.file(volids[0])).st_ino == inode, "the disk was copied")
    roll_back(lab.west, volids[:1], "monday")
    guest.monday.check(lab.west.file(volids[0]))

    write(f"{lab.west.etc}/ha/resources.cfg", "vm: 101\n")
    lab.west.configure(101, read(lab.west.config_path(101)).replace("name: db", "name: under-ha"), "pool")
    lab.east2.command("move", lab.west.directory("pool"), 101, "--storage", "dc", "--vmid", 311)
    os.unlink(f"{lab.west.etc}/ha/resources.cfg")
    expect("description\nonboot: 1\n" in read(lab.east2.config_path(311)), "nothing would start the guest that was under HA")
    guest.monday.check(lab.east2.file("dc:311/vm-311-disk-0.raw", "monday"))


def refused(lab):
    guest = Guest(lab, 320)
    lab.east2.command("move", guest.source, 320, "--storage", "dc", refused="migrate the guest instead")
    lab.west.command("move", guest.source, 329, "--storage", "pool", refused="no copy of guest 329")
    lab.west.command("move", guest.source, 320, "--storage", "nothing", refused="no distcloud storage")
    with open(lab.east1.file(guest.second), "r+b"):     # idle and without a lock, as the QEMU of Proxmox VE may be
        lab.west.command(*guest.move, refused="vm-320-disk-1.raw.* open")
    with open(lab.east2.file(guest.first, "monday"), "rb"):
        lab.west.command(*guest.move, refused="monday/vm-320-disk-0.raw.* open")
    lab.east1.configure(320, "lock: backup\n" + guest.config, "dc")
    lab.west.command(*guest.move, refused=r"locked \(backup\)")
    lab.east1.configure(320, "efidisk0: local-lvm:vm-320-disk-0,size=4M\nunused0: local:1/x.raw\n" + guest.config +
                        "vmstatestorage: local\n", "dc")
    lab.west.command(*guest.move, refused=r"efidisk0 \(local-lvm:vm-320-disk-0\) stays behind")
    guest.is_in_east()
    said = lab.west.command(*guest.move, "--force")
    expect("also deletes the disks that stay behind" in said and "vmstatestorage is not set now" in said, said)
    guest.is_in_west(320)


def killed_at(guest, n):
    """Kills the command before its nth rename. False if it has fewer."""
    calls = "rename,renameat,renameat2"
    done = subprocess.run([*guest.west.within, "strace", "-o", "/dev/null", "-e", f"trace={calls}", "-e",
                           f"inject={calls}:signal=KILL:when={n}", "/usr/sbin/distcloud-proxmox", *map(str, guest.move)],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    expect(done.returncode in (0, -9, 137), done.stdout)
    return done.returncode != 0


def interrupted(lab):
    guest = Guest(lab, 330)
    expect(killed_at(guest, 1) and killed_at(guest, 4), "it was not killed")
    expect("lock: create" in read(lab.west.config_path(330)), "half a guest can be started")
    with open(lab.east1.file(guest.second), "r+b"):     # opened after the first check
        lab.west.command(*guest.move, refused="open.*the move is undone")
    guest.is_in_east()
    # Each run gets one step further, unless it has to repeat some.
    record = lab.west.outside(f"{guest.source}/guests/330.move")
    n = 2
    for kills in itertools.count():
        before = read(record), tree_of(lab.west.outside(lab.west.directory("pool") + "/images")), read(lab.west.config_path(330))
        if not killed_at(guest, n):
            break
        after = read(record), tree_of(lab.west.outside(lab.west.directory("pool") + "/images")), read(lab.west.config_path(330))
        n = 2 if after != before else n + 1
    expect(kills >= 8, f"only {kills} kills")
    guest.is_in_west(330)
    guest.east_is_powerless()


def disturbed(lab):
    """Things happen between an interruption and the next command. A whole move renames the record, five files, the
    record, the firewall rules and the configuration."""
    guest, east, west = Guest(lab, 360), lab.east1, lab.west
    record, placeholder = west.outside(f"{guest.source}/guests/360.move"), west.config_path(360)

    def stops_in(state, n):
        expect(killed_at(guest, n) and json.loads(read(record))["state"] == state, f"the record is {read(record)}")

    stops_in("renaming", 2)
    east("volume_snapshot", guest.first, "tuesday")
    west.command(*guest.move, refused="has changed.*tuesday.*undone")
    east("volume_snapshot_delete", guest.first, "tuesday", 0)
    stops_in("renaming", 2)
    added, _ = new_disk(east, "dc", 360)
    west.command(*guest.move, refused="has changed.*disk-2.*undone")
    east("vdisk_free", added)
    stops_in("renaming", 2)
    east.configure(360, "memory: 64\n" + guest.config, "dc")
    west.command(*guest.move, refused="has changed.*its configuration.*undone")
    east.configure(360, guest.config, "dc")

    stops_in("renaming", 5)
    write(placeholder, read(placeholder).replace("lock: create\n", ""))     # qm unlock
    stops_in("renamed", 5)
    west.configure(360, read(placeholder), "pool")
    expect("lock: create" in read(placeholder), "it is not locked again")

    # West is lost, and east has dropped its copy of a guest without disks.
    wait_for("east's copy to go", lambda: east.poll() and not read(east.outside(f"{guest.source}/guests/360.json")), 120, 0.2)
    east.wait_idle()
    east.refuses("is being moved to the Proxmox cluster west", "activate_volumes", [guest.first])
    east.command("move", west.directory("pool"), 360, "--storage", "dc", "--force", refused="has not arrived")
    expect("has its disks back" in lab.east2.command("cancel", guest.source, 360), "it is not cancelled")
    east("activate_volumes", list(guest.disks))
    for path in placeholder, f"{west.etc}/firewall/360.fw.moving", west.outside(f"{west.directory('pool')}/guests/360.lock"):
        os.unlink(path)
    guest.is_in_east()

    stops_in("renamed", 8)
    write(placeholder, "name: another\n")
    west.command(*guest.move, refused="has taken the number 360.*cancel")
    os.unlink(placeholder)      # qm destroy
    stops_in("renamed", 3)
    west.configure(360, read(placeholder), "pool")
    east.command("cancel", guest.source, 360, refused="has arrived in the cluster west")
    guest.is_in_west(360)
    guest.east_is_powerless()


class Running:
    """Has a disk open without a lock. It is a process of its own, since each child of ours would wait to close it."""

    PROGRAM = """import os, sys
fd = os.open(sys.argv[1], os.O_RDWR)
print(flush=True)
for line in sys.stdin:
    try:
        os.pwrite(fd, bytes.fromhex(line), 0)
        print(os.fdatasync(fd) or 0, flush=True)
    except OSError as e:
        print(e.errno, flush=True)
"""

    def __init__(self, path):
        self.process = subprocess.Popen([sys.executable, "-c", self.PROGRAM, path], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)
        expect(self.process.stdout.readline(), f"cannot open {path}")

    def commit(self, data):
        """Returns the errno."""
        print(data.hex(), file=self.process.stdin, flush=True)
        return int(self.process.stdout.readline())

    def is_fenced(self):
        error = self.commit(b"late" * 1024)
        self.process.communicate()
        return error == errno.EIO


def high_availability(lab):
    """A guest with local durability commits until its site is cut off, and HA starts it on another node."""
    one, two = lab.east1, lab.east2
    one.add("ha", **{"distcloud-durability": "local", "distcloud-takeover": 1})
    volid, content = new_disk(one, "ha", 350)
    running = Running(one.file(volid))

    def commits_locally():
        expect(not any(running.commit(content.data[:4096]) for _ in range(5)), "it cannot commit")
        return json.loads(lab.cluster.distcloud("durability", "show", "/proxmox/east/ha", "--json"))["groups"][0]["logs"]
    wait_for("an intent log", commits_locally, 60)
    with cut_off(lab.cluster, one.site):
        wait_for("the start", lambda: not two.ask("activate_volumes", [volid])["error"], 120)
        content.check(two.file(volid))      # a reader, which causes no takeover
        content.write(two.file(volid))
    expect(running.is_fenced(), "the old node still writes")
    content.check(one.file(volid))
    lab.cluster.wait_healthy()


def partitioned(lab):
    """The guest runs, with one busy and one idle disk, when its site is cut off. There a deletion begins to wait."""
    guest = Guest(lab, 340)
    state = lab.east1.file(list(guest.disks)[2])
    busy, idle = (Running(lab.east1.file(volid)) for volid in (guest.first, guest.second))
    guest.disks[guest.second].write(lab.east2.file(guest.second))   # so east1 has no lease for it
    expect(busy.commit(guest.disks[guest.first].data[:4096]) == 0, "it cannot commit")
    os.stat(state)
    with cut_off(lab.cluster, lab.east1.site):
        removal = subprocess.Popen(["rm", state], stderr=subprocess.DEVNULL)
        began = time.monotonic()

        def moved():
            try:
                return lab.west.command(*guest.move)
            except Failure as e:
                expect("does not answer" in str(e) or " open" in str(e), str(e))    # its session has not expired yet
                return None
        wait_for("the move", moved, 120)
        print(f"moved {time.monotonic() - began:.1f} s after the partition began", flush=True)
        guest.is_in_west(340)
    expect(busy.is_fenced(), "east writes to a moved disk that was busy")
    expect(idle.is_fenced(), "east writes to a moved disk that was idle")
    removal.wait()
    guest.east_is_powerless()
    guest.is_in_west(340)
    lab.cluster.wait_healthy()
