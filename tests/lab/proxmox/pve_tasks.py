"""Parts of proxmox.py: tasks of several calls, which are refused, interrupted, or short of time."""

import contextlib
import fcntl
import json
import os
import re
import signal
import struct
import subprocess
import time

from lab.monitoring.watching import cut_off, expect
from lab.proxmox.pve_disks import new_disk, nothing_is_left, roll_back
from lab.proxmox.pve_moves import Running
from lab.proxmox.pve_nodes import Content, Node, read, write
from cluster import run, wait_for

MIB = 1 << 20
GIB = 1 << 30


def fill(path, word, mib):
    with open(path, "r+b", buffering=0) as f:
        f.write(word * (mib * MIB // len(word)))
        os.fsync(f.fileno())


def rollback_space(lab):
    """Two disks in two storages of one project. Each has room to be rolled back, but not both."""
    node = lab.east1
    lab.cluster.distcloud("project", "create", "tight", "--quota", "44M")
    disks = []
    for storage in "tight1", "tight2":
        node.add(storage, path=f"{node.datastore}/tight/{storage}")
        disks.append(node("vdisk_alloc", storage, 500, "raw", None, 8 << 10))
    for name in "old", "new":
        for volid in disks:
            fill(node.file(volid), f"{name}\n".encode(), 8)
            node("volume_snapshot", volid, name)

    def has_free(least, most):
        found = os.statvfs(f"{node.mount}/tight")
        return least * MIB <= found.f_bavail * found.f_frsize <= most * MIB

    def states():
        return [read(node.file(volid))[:3] for volid in disks]
    wait_for("the snapshots to count against the quota", lambda: has_free(11, 12), 60, 0.2)
    with open(node.file(disks[0]), "r+b"), node.task():     # the guest runs
        node("volume_rollback_is_possible", disks[0], "old", [])
        node.refuses("^the rollback of the guest's disks needs 16.0 MiB", "volume_rollback_is_possible", disks[1], "old", [])
    node("activate_volumes", disks)
    expect(states() == ["new", "new"], str(states()))
    lab.cluster.distcloud("project", "set", "tight", "--quota", "52M")
    wait_for("the new quota", lambda: has_free(19, 20), 60, 0.2)
    roll_back(node, disks, "old")
    expect(states() == ["old", "old"], str(states()))
    for volid in disks:
        node("vdisk_free", volid)


def half_rolled_back(lab):
    """A guest has two raw disks and, in another storage, a qcow2 one."""
    node, other = lab.east1, lab.east2
    node.add("mixed", format="qcow2")
    raw = dict(new_disk(node, "dc", 510) for _ in range(2))
    qcow2 = node("vdisk_alloc", "mixed", 510, "qcow2", None, 4096)
    disks = [*raw, qcow2]
    run(["qemu-io", "-c", "write -P 1 0 64k", node.file(qcow2)])
    for volid in raw:
        node("volume_snapshot", volid, "one")
    node.refuses("has no snapshot 'one'", "volume_rollback_is_possible", qcow2, "one", [])
    node("volume_snapshot", qcow2, "one")
    later = {volid: content.copy().write(node.file(volid)) for volid, content in raw.items()}
    run(["qemu-io", "-c", "write -P 2 0 64k", node.file(qcow2)])

    def ask_all():
        for volid in disks:
            node("volume_rollback_is_possible", volid, "one", [])
    with open(other.file(disks[1]), "r+b"), node.task():
        ask_all()
        node.begin("volume_snapshot_rollback", disks[0], "one")
        expect(re.search("disk-1.raw is open.*qm unlock", error := node.answer()["error"]), error)
    other("activate_volumes", disks)
    later[disks[0]].check(other.file(disks[0]))

    def interrupted_after(done):
        with node.task() as pid:
            ask_all()
            for volid in disks[:done]:
                node("volume_snapshot_rollback", volid, "one")
            os.kill(pid, signal.SIGKILL)
            node.answer()
        other.refuses("rollback was interrupted.*qm unlock", "activate_volumes", disks)
    for done in 1, 2:
        interrupted_after(done)
    roll_back(other, disks, "one")
    node("activate_volumes", disks)
    for volid, content in raw.items():
        content.check(node.file(volid))
    run(["qemu-io", "-r", "-c", "read -P 1 0 64k", node.file(qcow2)])

    interrupted_after(1)
    for volid in disks:
        node("vdisk_free", volid)
    for storage in "dc", "mixed":
        nothing_is_left(node, storage, 510)


@contextlib.contextmanager
def no_second_site(lab):
    """Names can be changed meanwhile, but no data of east1 becomes durable."""
    cores = [core for core in lab.cluster.of("core") if core.site != lab.east1.site]
    for core in cores:
        core.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for core in cores:
            core.signal(signal.SIGCONT)


def scribble(path, data):
    """As qemu-img copies: without a sync."""
    with open(path, "r+b", buffering=0) as f:
        f.write(data)


def durable_copies(lab):
    """Each of these calls is the last before Proxmox VE records a copy, or deletes something that it replaces."""
    node = lab.east1

    def waits_for_data(path, *call, meanwhile=lambda: True):
        fill(path, b"held", 1)      # east1 has the lease
        with no_second_site(lab):
            scribble(path, b"copy")
            node.begin(*call)
            expect(node.is_silent_for(1.5) and meanwhile(), f"{call} goes on before the data is in two sites")
        expect(not (error := node.answer()["error"]), error)
    with node.task():
        volid = node("vdisk_alloc", "dc", 520, "raw", None, 4096)
        for call in ("volume_size_info", volid, 10), ("deactivate_volumes", [volid]):
            waits_for_data(node.file(volid), *call)
    node("vdisk_free", volid)

    dump = node.outside(node.add("dumps", content="backup")) + "/dump"
    old, new = (f"{dump}/vzdump-qemu-520-2026_01_0{day}-03_04_05.vma.zst" for day in (1, 2))
    for path in old, new:
        write(path, "backup")
    waits_for_data(new, "prune_backups", "dumps", {"keep-last": 1}, 520, "qemu", 0, meanwhile=lambda: os.path.exists(old))
    expect(os.listdir(dump) == [os.path.basename(new)], str(os.listdir(dump)))

    content, stream = Content(0, os.urandom(MIB)), f"{lab.cluster.root}/stream"
    with open(stream, "wb") as f:
        f.write(struct.pack("<Q", MIB) + content.data)
    with node.task() as pid, traced(lab, pid, "write,fsync") as calls:
        volid = node("receive", "dc:521/vm-521-disk-0.raw", stream)
    on_disk = [call for call in calls if "vm-521-disk-0.raw>" in call]
    expect("write(" in "".join(on_disk) and "fsync(" in on_disk[-1], f"an import ends with {on_disk[-3:]}")
    content.check(lab.east2.file(volid))
    node("vdisk_free", volid)


def lost_copy(lab):
    """The site is cut off just after a copy, and another one recovers the file without the last writes."""
    node = lab.east1
    by_qm, by_api = (node("vdisk_alloc", "dc", 526, "raw", None, 4096, task=False, api=api) for api in (False, True))
    with node.task():
        by_task = node("vdisk_alloc", "dc", 525, "raw", None, 4096, api=True)
        copiers = {lab.east2.file(volid): Running(node.file(volid)) for volid in (by_task, by_qm, by_api)}
        expect(all(copier.commit(b"held" * 1024) == 0 for copier in copiers.values()), "it cannot write")
        with cut_off(lab.cluster, node.site):
            for copier in copiers.values():
                print((b"copy" * 1024).hex(), file=copier.process.stdin, flush=True)
            expect(all(read(there)[:4] == "held" for there in copiers), "the write has arrived")
        for copier in copiers.values():
            copier.process.communicate()
        node.refuses("the task has ended with wait status 256", "deactivate_volumes", [by_task])
    lab.cluster.wait_healthy()
    answer = node.ask("deactivate_volumes", [by_qm], task=False)
    expect(answer["error"] and "is incomplete" in str(answer), f"qm disk import ends with {answer}")
    node("deactivate_volumes", [by_api], task=False, api=True)      # a daemon keeps no disk open
    for volid in by_task, by_qm, by_api:
        node.patiently("vdisk_free", volid)


@contextlib.contextmanager
def traced(lab, pid, names):
    """Afterwards the list has those system calls of the process and its children."""
    calls, log = [], f"{lab.cluster.root}/trace"
    strace = subprocess.Popen(["strace", "-f", "-y", "-o", log, "-e", f"trace={names}", "-p", str(pid)], stderr=subprocess.PIPE)
    try:
        expect(b"attached" in strace.stderr.readline(), "strace has not attached")
        yield calls
    finally:
        strace.terminate()
        strace.communicate()
    calls += read(log).splitlines()


def large_qcow2(lab):
    """Each sync costs a round trip, so their number must not follow the size."""
    node = lab.east1
    node.add("large", format="qcow2")
    syncs = {}
    for gib in 1, 32:
        with node.task() as pid, traced(lab, pid, "fsync,fdatasync") as calls:
            volid = node("vdisk_alloc", "large", 530, "qcow2", None, gib << 20)
            path = node.file(volid)
            expect(os.stat(path).st_size > gib * GIB, "it is not preallocated")
            node("volume_resize", volid, 2 * gib * GIB, 0)
        syncs[gib] = sum("sync(" in call and ".qcow2>" in call for call in calls)
        run(["qemu-img", "check", "-q", path])
        expect(json.loads(run(["qemu-img", "info", "--output=json", path]))["virtual-size"] == 2 * gib * GIB, "another size")
        node("vdisk_free", volid)
    expect(0 < syncs[32] <= syncs[1] + 8, f"syncs by GiB: {syncs}")
    node.refuses("cannot create", "vdisk_alloc", "large", 530, "qcow2", None, 1 << 50)
    nothing_is_left(node, "large", 530)


def parallel_clones(lab):
    """Other clones have the storage's lock for longer than the 10 s that Proxmox VE would wait."""
    base = lab.east1("vdisk_create_base", new_disk(lab.east1, "dc", 540)[0])
    nodes = {541: lab.east1, 542: lab.east2}
    with open(f"{lab.east1.etc}/.lock-storage-dc", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        for vmid, node in nodes.items():
            node.begin("vdisk_clone", base, vmid, None)
        expect(lab.east1.is_silent_for(13), "a clone does not wait for the lock")
    for node in nodes.values():
        expect(not (answer := node.answer())["error"], str(answer))
        node("vdisk_free", answer["result"])
    lab.east1("vdisk_free", base)


def late_datastore(lab):
    """The datastore answers, but the node's calls from an hour before have not returned yet."""
    node = Node(lab.cluster, "late", "late1", lab.east1.site)
    node.add("one")
    volid = node("vdisk_alloc", "one", 550, "raw", None, 4096)
    slots = f"/proc/{node.process.pid}/root/run/distcloud-proxmox"
    with contextlib.ExitStack() as stack:
        stuck = [stack.enter_context(open(f"{slots}/{name}", "w")) for name in os.listdir(slots) if name.startswith("probe-")]
        for slot in stuck:
            fcntl.flock(slot, fcntl.LOCK_EX)
            print(f"{time.monotonic() - 3600:020.3f}", end="", file=slot, flush=True)
        node.refuses("does not answer", "volume_list", "one", task=False)
        node.begin("activate_volumes", [volid])
        expect(node.is_silent_for(1), "a start fails at once")
        stuck[0].close()
        expect(not (error := node.answer()["error"]), error)
        node("activate_volumes", [volid])
    node.end()
