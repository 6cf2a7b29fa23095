"""The cases that disturb nothing else. Each takes the fixture and a front end, and uses both qm and the API."""

import json
import shlex
from collections.abc import Callable

from acceptance import survey
from acceptance.fixture import Fixture
from acceptance.guests import Container, Guest, State
from acceptance.nodes import Cluster, Skipped, despite_cleanup, expect, wait_for

Case = Callable[[Fixture, str], None]


def restarts(guest: Guest, is_advised: bool | None = None) -> State:
    synced = guest.state().record
    guest.stop()
    log = guest.start()
    expect(is_advised in (None, any("aio=threads" in line for line in log)), f"the advice in the start's log is wrong: {log}")
    return guest.has_found(synced)


def check_copy(f: Fixture, front_end: str, vmid: int, least: int, most: int | None = None) -> None:
    copy = Guest(f.node, vmid)
    copy.start()
    copy.has_found(least, most)
    f.check_front_end(copy, front_end)
    f.destroy(copy)


def in_trash(f: Fixture, front_end: str, word: str) -> list[str]:
    return [path for path in survey.trashed(f.node, f.directory(front_end, f.cluster)) if word in path]


def import_disk(f: Fixture, front_end: str) -> None:
    """All other guests get their disk by the API's import-from."""
    storage, guest = f.storage(front_end), Guest(f.node, f.number())
    guest.run("create", *(word for key, value in f.settings().items() for word in (f"--{key}", value)))
    guest.run("disk import", f.node.run("pvesm", "path", f.image).strip(), storage)
    guest.run("set", "--scsi0", guest.volume("unused0"), "--boot", "order=scsi0")
    check_copy(f, front_end, guest.vmid, 0, 0)


def disk_options(f: Fixture, front_end: str) -> None:
    guest = f.guest(front_end)
    volume = guest.volume()
    guest.run("set", "--scsi0", f"{volume},aio=threads,cache=writeback,discard=on")
    restarts(guest, is_advised=False)
    expect("aio=threads" in guest.config()["scsi0"], "the disk lacks its new options")
    despite_cleanup(lambda: f.node.request("PUT", f"/nodes/{f.node.name}/qemu/{guest.vmid}/config", scsi0=f"{volume},iothread=1"))
    restarts(guest, is_advised=front_end == "mount")


def move_disk(f: Fixture, front_end: str) -> None:
    """To a local storage and back, first while the guest runs."""
    guest, storage = f.guest(front_end), f.storage(front_end)
    state = guest.state()
    guest.run("disk move", "scsi0", f.local, "--delete", 1)
    state = guest.goes_on(state)
    guest.task("POST", "/move_disk", disk="scsi0", storage=storage, delete=1)
    state = guest.goes_on(state)
    guest.stop()
    guest.task("POST", "/move_disk", disk="scsi0", storage=f.local, delete=1)
    guest.run("disk move", "scsi0", storage, "--delete", 1)
    expect(guest.volume().startswith(f"{storage}:"), f"the disk is {guest.volume()}")
    guest.start()
    guest.has_found(state.record)
    f.check_front_end(guest, front_end)


def resize(f: Fixture, front_end: str) -> None:
    guest = f.guest(front_end)
    before = guest.state()
    guest.stop()
    guest.run("disk resize", "scsi0", "+8M")
    guest.start()
    expect(guest.has_found(before.record).sectors == before.sectors + 16384, "the guest does not see the new size")


def resize_running(f: Fixture, front_end: str) -> None:
    if front_end == "nbd":
        raise Skipped("a documented limit: a raw disk cannot grow while it is open by NBD")
    guest = f.guest(front_end)
    before = guest.state()
    guest.task("PUT", "/resize", disk="scsi0", size="+8M")
    expect(guest.goes_on(before).sectors == before.sectors + 16384, "the guest does not see the new size")


def snapshot(f: Fixture, front_end: str) -> None:
    guest = f.guest(front_end)
    before = guest.state()
    guest.run("snapshot", "plain")
    after = guest.state()
    guest.goes_on(after)
    guest.task("POST", "/snapshot/plain/rollback")
    guest.start()
    guest.has_found(before.record, after.record + 1)
    guest.task("DELETE", "/snapshot/plain")


def snapshot_with_memory(f: Fixture, front_end: str) -> None:
    """The guest itself notices a disk that is not of the same instant as its memory."""
    guest = f.guest(front_end)
    before = guest.state()
    guest.task("POST", "/snapshot", snapname="memory", vmstate=1)
    guest.goes_on(before)
    guest.run("rollback", "memory")
    guest.goes_on(before)
    guest.run("delsnapshot", "memory")


def hibernation(f: Fixture, front_end: str) -> None:
    guest = f.guest(front_end)
    before = guest.state()
    guest.run("suspend", "--todisk", 1)
    guest.start()
    guest.goes_on(before)
    expect(not (kept := in_trash(f, front_end, "state-suspend")), f"the trash has the guest's memory: {kept}")


def live_migration(f: Fixture, front_end: str) -> None:
    """Through all nodes, and back to the first."""
    if len(f.cluster.nodes) < 2:
        raise Skipped("it needs a second --node")
    guest = f.guest(front_end)
    state = guest.state()
    for target in [*f.cluster.nodes[1:], f.node]:
        if target is f.node:
            guest.task("POST", "/migrate", target=target.name, online=1)
        else:
            guest.run("migrate", target.name, "--online")
        guest.node = target
        state = guest.goes_on(state)
        f.check_front_end(guest, front_end)


def clones(f: Fixture, front_end: str) -> None:
    """A full clone of the running guest becomes the template of a linked and a full one."""
    guest, storage = f.guest(front_end), f.storage(front_end)
    template, linked, full = Guest(f.node, f.number()), f.number(), f.number()
    before = guest.state()
    guest.run("clone", template.vmid, "--full", "--storage", storage, "--name", f.run)
    after = guest.goes_on(before)
    template.run("template")
    template.task("POST", "/clone", newid=linked, full=0, name=f.run)
    template.task("POST", "/clone", newid=full, full=1, storage=storage, name=f.run)
    f.destroy(template)
    for vmid in (linked, full):
        check_copy(f, front_end, vmid, before.record, after.record)


def cloud_init(f: Fixture, front_end: str) -> None:
    guest = f.guest(front_end)
    guest.run("set", "--scsi1", f"{f.storage(front_end)}:cloudinit", "--ciuser", "first")
    expect(restarts(guest).user == "first", "the guest does not find its cloud-init data")
    guest.task("POST", "/config", ciuser="second")
    expect(restarts(guest).user == "second", "the guest finds its old cloud-init data")
    f.destroy(f.retire(front_end))


def back_up(f: Fixture, guest: Guest, storage: str, *options: str) -> str:
    """Returns the archive. It mails nobody and runs no hook, whatever /etc/vzdump.conf says."""
    f.node.run("vzdump", guest.vmid, "--storage", storage, "--compress", "zstd", "--remove", 0,
               "--notification-mode", "legacy-sendmail", "--mailto", "", "--script", "/bin/true", *options)
    backups = f.node.request("GET", f"/nodes/{f.node.name}/storage/{storage}/content", content="backup", vmid=guest.vmid)
    expect(len(backups) == 1, f"the storage lists {len(backups)} backups of guest {guest.vmid}")
    return str(backups[0]["volid"])


def efi_and_tpm(f: Fixture, front_end: str) -> None:
    """Only the firmware runs. What it has stored outlasts a migration, a rollback and a restore."""
    storage = f.storage(front_end)
    guest = f.create(bios="ovmf", efidisk0=f"{storage}:1,efitype=4m", tpmstate0=f"{storage}:1,version=v2.0")

    def digests(paths: list[str]) -> list[str]:
        """A restore may round a size up."""
        return [f.node.shell(f"test -s {path} && cat {path} >/dev/null && tr -d '\\0' <{path} | sha256sum")
                for path in map(shlex.quote, paths)]

    def are_written() -> bool:
        return all(now != before for now, before in zip(digests(paths), blank))
    paths = [guest.path("efidisk0"), guest.path("tpmstate0")]
    blank = digests(paths)
    guest.run("snapshot", "blank")
    guest.start()
    wait_for("the firmware to write both", are_written, 300)
    # swtpm 0.10 enlarges its file when it first ends. If a migration ends it, the next one fails, on any file system.
    guest.stop()
    guest.start()
    for target in (f.cluster.nodes[1], f.node) if len(f.cluster.nodes) > 1 else ():
        guest.task("POST", "/migrate", target=target.name, online=1)
        guest.node = target
    guest.stop()
    expect(are_written(), "the state is blank again")
    copy = Guest(f.node, f.number())
    f.node.run("qmrestore", back_up(f, guest, storage), copy.vmid, "--storage", storage)
    expect(digests([copy.path("efidisk0"), copy.path("tpmstate0")]) == digests(paths), "the restored state differs")
    guest.run("rollback", "blank")
    expect(digests(paths) == blank, "the rollback has not brought the earlier state back")
    f.destroy(copy)
    f.destroy(guest)


def backup(f: Fixture, front_end: str) -> None:
    guest, storage = f.guest(front_end), f.storage(front_end)
    before = guest.state()
    archive = back_up(f, guest, storage, "--mode", "snapshot", "--fleecing", f"enabled=1,storage={storage}")
    after = guest.goes_on(before)
    expect(not (kept := in_trash(f, front_end, "fleece")), f"the trash has a fleecing image: {kept}")
    vmid = f.number()
    f.node.task("POST", "/qemu", vmid=vmid, archive=archive, storage=storage)
    check_copy(f, front_end, vmid, before.record, after.record)


def wait_for_copy(guest: Guest, directory: str) -> None:
    """Of its configuration, which the status daemon makes."""
    def is_current() -> bool:
        copy = json.loads(guest.node.run("cat", f"{directory}/guests/{guest.vmid}.json"))
        return bool(copy["config"] == guest.node.run("cat", f"/etc/pve/qemu-server/{guest.vmid}.conf"))
    wait_for(f"the copy of the configuration of guest {guest.vmid}", is_current)


def trash(f: Fixture, front_end: str) -> None:
    """As how-to/deleted-the-wrong-thing.md says."""
    directory = f.directory(front_end, f.cluster)
    if not f.node.distcloud("policy", "show").get("trash_s"):
        raise Skipped("the trash is off: see distcloud policy set --trash")
    guest = f.retire(front_end)
    synced, copy = guest.state().record, f"{directory}/guests/{guest.vmid}.json"
    guest.stop()
    wait_for_copy(guest, directory)
    guest.run("destroy")
    f.node.run("distcloud", "trash", "restore", f"{directory}/images/{guest.vmid}")
    f.node.run("distcloud", "trash", "restore", copy)
    f.node.write(f"/etc/pve/qemu-server/{guest.vmid}.conf", json.loads(f.node.run("cat", copy))["config"])
    check_copy(f, front_end, guest.vmid, synced)


def container(f: Fixture, front_end: str) -> None:
    if front_end == "nbd":
        raise Skipped("a documented limit: containers always use the mount")
    storage, guest = f.storage(front_end), Container(f.node, f.number())
    guest.run("create", f"{f.local}:vztmpl/container.tar.gz", "--rootfs", f"{storage}:1", "--ostype", "unmanaged",
              "--hostname", f.run, "--memory", 64, "--unprivileged", 1)
    guest.start()
    before = guest.state()
    guest.run("snapshot", "plain")
    after = guest.state()
    archive = back_up(f, guest, storage, "--mode", "snapshot")
    latest = guest.goes_on(after)
    guest.stop()
    guest.task("POST", "/snapshot/plain/rollback")
    guest.start()
    guest.has_found(before.record, after.record + 1)
    f.destroy(guest)
    copy = Container(f.node, f.number())
    copy.run("restore", archive, "--storage", storage)
    copy.start()
    copy.has_found(after.record, latest.record)
    f.destroy(copy)


def take(f: Fixture, vmid: int, front_end: str, directory: str, target: Cluster) -> Guest:
    """Moves a guest out of another cluster's directory, and starts it."""
    f.created.add("guest", target, vmid)
    target.first.run("distcloud-proxmox", "move", directory, vmid, "--storage", f.storage(front_end), "--vmid", vmid)
    guest = Guest(target.first, vmid)
    guest.start()
    return guest


def hand_over(f: Fixture, guest: Guest, front_end: str, source: Cluster, target: Cluster) -> Guest:
    synced, directory = guest.state().record, f.directory(front_end, source)
    guest.stop()
    wait_for_copy(guest, directory)
    moved = take(f, guest.vmid, front_end, directory, target)
    f.destroy(guest, source)
    moved.goes_on(moved.has_found(synced))
    f.check_front_end(moved, front_end)
    return moved


def move_between_clusters(f: Fixture, front_end: str) -> None:
    other = f.other_cluster()
    there = hand_over(f, f.retire(front_end), front_end, f.cluster, other)
    f.destroy(hand_over(f, there, front_end, other, f.cluster))


CASES: dict[str, Case] = {
    "import": import_disk, "disk-options": disk_options, "move-disk": move_disk, "resize": resize,
    "resize-running": resize_running, "snapshot": snapshot, "snapshot-with-memory": snapshot_with_memory,
    "hibernation": hibernation, "live-migration": live_migration, "clones": clones, "backup": backup,
    "cloud-init": cloud_init, "efi-and-tpm": efi_and_tpm, "container": container, "trash": trash,
    "move-between-clusters": move_between_clusters,
}
