"""Parts of proxmox.py: `move --all` with --start and --check. Each part has a Proxmox cluster of its own as the source."""

import contextlib
import json
import os
import pty
import re
import subprocess
import types

from lab.monitoring.watching import cut_off, expect
from lab.operations.draining import state
from lab.proxmox.pve_disks import new_disk
from lab.proxmox.pve_listings import await_deletions, first_page, overlay
from lab.proxmox.pve_moves import Running, killed_at
from lab.proxmox.pve_nodes import Node, read, tree_of, write
from cluster import run, wait_for

COMMAND = "/usr/sbin/distcloud-proxmox"


@contextlib.contextmanager
def two_clusters(lab, name):
    """A node in the first site with the storage `dc`, and one in the third with `pool`."""
    nodes = [Node(lab.cluster, f"{name}-{end}", f"{name}-{end}1", lab.cluster.sites[n]) for end, n in (("old", 0), ("new", 2))]
    try:
        for node, storage in zip(nodes, ("dc", "pool")):
            node.add(storage, content="images,rootdir")
        yield nodes
    finally:
        for node in nodes:
            node.end()


def add_guests(node, guests, storage="dc"):
    """guests: {vmid: its lines but the disk}. One with a hostname is a container. Returns {vmid: Content}."""
    contents = {}
    for vmid, lines in guests.items():
        volid, contents[vmid] = new_disk(node, storage, vmid)
        kind, key = ("lxc", "rootfs") if "hostname" in lines else ("qemu-server", "scsi0")
        write(node.config_path(vmid, kind), f"{key}: {volid}\n{lines}")
    await_copies(node, storage, guests)
    return contents


def await_copies(node, storage, vmids):
    directory = node.outside(node.directory(storage))
    wait_for("the copies", lambda: node.poll() and all(os.path.exists(f"{directory}/guests/{v}.json") for v in vmids), 120, 0.5)
    node.wait_idle()


def move_all(node, source, storage, *options, code=0, before=()):
    """{vmid: what the JSON has}, and the text."""
    done = subprocess.run([*node.within, *before, COMMAND, "move", source, "--all", "--storage", storage, "--json", *options],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True)
    expect(done.returncode == code and " line " not in done.stderr, f"exit code {done.returncode}:\n{done.stderr}{done.stdout}")
    return {guest["vmid"]: guest for guest in json.loads(done.stdout)["guests"]}, done.stderr


def starts(node):
    """{vmid: time}, in their order."""
    return {int(vmid): float(at) for vmid, at in map(str.split, (read(f"{node.etc}/started") or "").splitlines())}


def kinds(guest):
    return " ".join(obstacle["kind"] for obstacle in guest["obstacles"])


def answering(node, answer, *arguments):
    ours, theirs = pty.openpty()
    os.write(ours, answer)
    done = subprocess.run([*node.within, COMMAND, *arguments], stdin=theirs, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    os.close(ours)
    os.close(theirs)
    return done


def all_guests(lab):
    run(["ip", "link", "add", "vmbr0", "type", "bridge"])
    with two_clusters(lab, "all") as (old, new):
        source = old.directory("dc")
        contents = add_guests(old, {
            100: "onboot: 1\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\nserial0: socket\nusb0: spice\n\n[before]\nargs: -S\n",
            101: "onboot: 1\nstartup: order=10\n",
            102: "hostname: db\nonboot: 1\nstartup: up=1,order=2\n",
            103: "name: by-hand\n\n[before]\nonboot: 1\n",
            104: "onboot: 1\n\n[PENDING]\nargs: -S\n",
            105: "onboot: 1\nhookscript: local:snippets/\x1b[2J\xff\n",
            106: "onboot: 1\nnet0: virtio=BC:24:11:00:00:02,bridge=vmbr7\n",
            107: "hostname: odd\nonboot: 1\n[no heading]\nlxc.hook.pre-start = /bin/true\n",
            108: "onboot: 1\nstartup: 1\nmemory: 9999999\n",
            109: "onboot: 1\nlock: backup\n"})
        old.add("more")
        contents |= add_guests(old, {110: "onboot: 1\nstartup: order=2\n"}, "more")
        write(f"{old.outside(source)}/guests/111.json", '{"type": "../x", "config": "", "storages": {}}')
        write(new.config_path(100), "name: other\n")
        numbers = {vmid: vmid for vmid in contents} | {100: 111}
        arguments = "move", source, "--all", "--storage", "pool"

        before = tree_of(new.etc), tree_of(new.outside(source))
        said = run([*new.within, COMMAND, *arguments], (1,), input="yes\n")
        expect("add --yes" in said and re.search(r"\n100 +vm +- +becomes 111, and would start\n", said), said)
        done = answering(new, b"n\n", *arguments)
        expect(done.returncode == 1 and "may still answer on their addresses" in done.stdout and "\x1b" not in done.stdout, done.stdout)
        new.command(*arguments, "--check", "--start", refused="changes nothing")
        expect((tree_of(new.etc), tree_of(new.outside(source))) == before, "something has changed without consent")

        guests, said = move_all(new, source, "pool", "--start", "--yes", code=1)
        found = {vmid: (g["new_vmid"], g["start"], kinds(g)) for vmid, g in guests.items()}
        expect(found == {100: (111, "started", ""), 101: (101, "started", ""), 102: (102, "started", ""), 103: (103, None, ""),
                         104: (104, "held", "args"), 105: (105, "held", "hookscript"), 106: (106, "held", "bridge"),
                         107: (107, "held", "lxc"), 108: (108, "failed", ""), 109: (None, None, "lock"),
                         110: (110, "started", ""), 111: (None, None, "unknown")}, f"{found}\n{said}")
        expect("--force" in guests[109]["error"] and "damaged" in guests[111]["error"] and "too little memory" in said, said)
        expect(list(at := starts(new)) == [102, 110, 101, 111] and at[110] - at[102] >= 1, f"the starts are {at}")
        at_boot = {int(name[:3]) for kind in ("lxc", "qemu-server") for name in os.listdir(f"{new.etc}/nodes/{new.name}/{kind}")
                   if "\nonboot: 1" in read(new.config_path(name[:3], kind)).partition("[")[0]}
        expect(at_boot == {101, 102, 106, 108, 110, 111}, f"the next boot would start {at_boot}")

        os.unlink(f"{old.outside(source)}/guests/111.json")
        old.configure(109, read(old.config_path(109)).replace("lock: backup\n", ""), "dc")
        run(["ip", "link", "add", "vmbr7", "type", "bridge"])
        write(new.config_path(108), read(new.config_path(108)).replace("memory: 9999999\n", ""))
        done = answering(new, b"y\n", *arguments, "--start")
        expect(done.returncode == 1 and "Not started: 104 105 107." in done.stdout and "11 of 11" in done.stdout, done.stdout)
        expect(list(starts(new))[4:] == [108, 106, 109], f"the starts are {starts(new)}")
        for vmid, content in contents.items():
            content.check(new.file(f"pool:{numbers[vmid]}/vm-{numbers[vmid]}-disk-0.raw"))

        add_guests(new, {120: "name: native\n"}, "pool")
        os.unlink(old.config_path(100))     # qm destroy
        running = Running(new.file("pool:101/vm-101-disk-0.raw"))
        guests, said = move_all(old, new.directory("pool"), "dc", "--returning", "--yes", code=1)
        running.process.communicate()
        expect(list(guests) == sorted(numbers.values()) and guests[111]["new_vmid"] == 100, said)
        expect([vmid for vmid, g in guests.items() if g["error"]] == [101] and " is open " in guests[101]["error"], said)
        contents[100].check(old.file("dc:100/vm-100-disk-0.raw"))
    for bridge in "vmbr0", "vmbr7":
        run(["ip", "link", "delete", bridge])


def foreseen(lab):
    """--check while the guests run, and while their site is cut off. Then the failover does what was foreseen."""
    with two_clusters(lab, "check") as (old, new):
        source, trace = old.directory("dc"), f"{lab.cluster.root}/check.trace"
        contents = add_guests(old, dict.fromkeys((200, 201, 202, 203), "onboot: 1\n"))

        def check(code):
            tracing = "strace", "-f", "-y", "-s", "4096", "-o", trace, "-e", "trace=%file,%desc", "-e", "raw=read,write"
            guests, _ = move_all(new, source, "pool", "--check", code=code, before=tracing)
            calls = read(trace)
            expect(f"{source}/guests/200.json" in calls, "the trace is empty")
            expect(not (touched := re.findall(r".*[.](?:raw|qcow2|iso)\b.*", calls)), f"it touches disks: {touched}")
            return {vmid: (g["verdict"], g["takeover_s"], kinds(g)) for vmid, g in guests.items()}
        expected = dict.fromkeys(contents, ("starts", None, ""))
        expect((found := check(0)) == expected, str(found))
        lab.cluster.distcloud("project", "create", "apart")
        new.add("apart", path=f"{new.datastore}/apart/pool", content="images")
        guests, said = move_all(new, source, "apart", "--check", code=3)
        expect("another project" in str(guests[200]["obstacles"]), str(guests))
        for vmid, takeover, seconds in (201, "manual", 0), (202, "1s", 1), (203, "3600s", 3600):
            old.run("distcloud", "durability", "set", f"{source}/images/{vmid}", "local", "--takeover", takeover, "--yes")
            expected[vmid] = "takeover", seconds, ""
        expect((found := check(2)) == expected, str(found))

        add_guests(old, {204: "scsi1: local-lvm:vm-204-disk-0\n", 205: "hostpci0: 0000:01:00\ncpu: custom-fast\n",
                         206: "ide2: local:iso/debian.iso,media=cdrom\nnet0: e1000=BC:24:11:00:00:03,bridge=vmbr9\n",
                         207: "hostname: files\nmp0: /srv,mp=/srv\ndev0: /dev/ttyS0\n"})
        base = old("vdisk_create_base", old("vdisk_alloc", "dc", 208, "raw", None, 4096))
        old("activate_volumes", [overlay(old, base, 209)])
        write(old.config_path(208), f"template: 1\nscsi0: {base}\n")
        old.configure(209, "name: linked\n", "dc")
        expected |= {vmid: ("fails", None, why) for vmid, why in
                     {204: "disk", 205: "device cpu", 206: "bridge", 207: "disk device", 208: "image", 209: "image"}.items()}

        pages = {path: first_page(path) for path in (old.file(f"dc:{vmid}/vm-{vmid}-disk-0.raw") for vmid in contents)}
        writers = {Running(path): page for path, page in pages.items()}

        def commit_locally():
            expect(not any(writer.commit(page) for writer, page in writers.items() for _ in range(5)), "they cannot commit")
            groups = json.loads(old.run("distcloud", "--json", "durability", "show", source))["groups"]
            return sum(bool(group["logs"]) for group in groups) == 3
        wait_for("their intent logs", commit_locally, 60)
        expect((found := check(3)) == expected, str(found))
        await_deletions(lab.cluster)
        with cut_off(lab.cluster, old.site):
            for writer, page in writers.items():    # not flushed, so that an open in another site would fence it
                print(page.hex(), file=writer.process.stdin, flush=True)
            wait_for("the session to lapse", lambda: state(lab.cluster, lab.cluster.of("access", old.site)[0]) == "lapsed", 60, 0.5)
            expect((found := check(3)) == expected, str(found))
        for (writer, page), path in zip(writers.items(), pages):
            expect((int(writer.process.stdout.readline()), writer.commit(page)) == (0, 0), f"the writer of {path} is fenced")
        lab.cluster.wait_healthy()

        wait_for("their intent logs", commit_locally, 60)
        with cut_off(lab.cluster, old.site):
            wait_for("the session to lapse", lambda: state(lab.cluster, lab.cluster.of("access", old.site)[0]) == "lapsed", 60, 0.5)
            guests, said = move_all(new, source, "pool", "--start", "--yes", code=1)
            expect([vmid for vmid, g in guests.items() if g["new_vmid"]] == [200, 202, 205, 206], said)
            expect(list(starts(new)) == [200, 202], said)
            expect(all("durability takeover" in guests[vmid]["error"] for vmid in (201, 203)), said)
            groups = json.loads(new.run("distcloud", "--json", "durability", "show", source))["groups"]
            expect([g["waiting"] for g in groups if g["path"][-3:] in ("201", "203")] == [1, 1], f"taken over: {groups}")
            for vmid in 200, 202:
                contents[vmid].check(new.file(f"pool:{vmid}/vm-{vmid}-disk-0.raw"))
        fenced = [writer.is_fenced() for writer in writers]
        expect(fenced == [True, False, True, False], f"fenced: {fenced}")
        lab.cluster.wait_healthy()


def schedules_of(node, storage, vmid):
    listed = json.loads(node.run("distcloud", "--json", "snapshot", "list", f"{node.directory(storage)}/images/{vmid}"))
    return sorted((os.path.basename(s["path"]), s["every"], s["keep"]) for s in listed["schedules"])


def schedules_follow(lab):
    with two_clusters(lab, "timed") as (old, new):
        source = old.directory("dc")
        add_guests(old, dict.fromkeys((300, 301, 302), ""))
        add_guests(new, {303: ""}, "pool")
        write(new.config_path(301), "name: other\n")

        def schedule(node, path, every, keep, *more):
            node.run("distcloud", "snapshot", "schedule", path, "--every", every, "--keep", keep, *more, well=(0, 1))
        schedule(old, f"{source}/images", "hour", 6, "--each")
        for node, storage in (old, "dc"), (new, "pool"):
            schedule(node, f"{node.directory(storage)}/images", "week", 4, "--each")
        schedule(old, f"{source}/images/300", "hour", 24)
        schedule(old, f"{source}/images/301/vm-301-disk-0.raw", "day", 7)
        weekly = "images", "week", 4

        # It is killed when the old directory is gone: after it has renamed the record, the disk and the record.
        def interrupt():
            guest = types.SimpleNamespace(west=new, move=["move", source, 300, "--storage", "pool"])
            expect(killed_at(guest, 4) and not os.path.exists(new.outside(f"{source}/images/300")), "it was killed too early")
        interrupt()
        new.command("cancel", source, 300)
        expect((found := schedules_of(old, "dc", 300)) == [("300", "hour", 24), weekly], f"after cancel: {found}")

        interrupt()
        guests, said = move_all(new, source, "pool", "--yes")
        expect(not any(guest["notes"] for guest in guests.values()), said)
        found = {vmid: schedules_of(new, "pool", vmid) for vmid in (300, 100, 302, 303)}
        expect(found == {300: [("300", "hour", 24), weekly], 100: [("100", "hour", 6), weekly, ("vm-100-disk-0.raw", "day", 7)],
                         302: [("302", "hour", 6), weekly], 303: [weekly]}, str(found))
        new.run("distcloud", "snapshot", "run")
        for vmid in 300, 100, 302:
            taken = tree_of(new.outside(f"{new.directory('pool')}/images/{vmid}/.snapshots"))
            periods = {path.partition("-")[0] for path in taken if path.endswith(".raw")}
            expect(periods == {"hourly", "weekly"} | ({"daily"} if vmid == 100 else set()), f"guest {vmid} has {taken}")


def schedules_fire(lab):
    """Schedules of both storages take and delete snapshots in the middle of a move, and a backup takes one."""
    with two_clusters(lab, "busy") as (old, new):
        source, images = old.directory("dc"), f"{new.directory('pool')}/images"
        content = add_guests(old, {310: ""})[310]
        directory, backup = f"{source}/images/310", "backup-0123abcd-2020-01-01T010000Z"
        guest = types.SimpleNamespace(west=new, move=["move", source, 310, "--storage", "pool"])

        def take(name):
            old.run("distcloud", "snapshot", "create", directory, "mine")
            os.rename(old.outside(f"{directory}/.snapshots/mine"), old.outside(f"{directory}/.snapshots/{name}"))

        def turn(path, every):
            new.run("distcloud", "snapshot", "create", "--every", every, "--keep", 1, path)

        def has(path, vmid, kinds):
            names = sorted(os.listdir(new.outside(f"{path}/.snapshots")))
            expect([name.partition("-")[0] for name in names] == kinds and not any("ly-2020" in name for name in names),
                   f"{path} has {names}")
            for name in names:
                content.check(new.outside(f"{path}/.snapshots/{name}/vm-{vmid}-disk-0.raw"))

        take("hourly-2020-01-01-00")
        take("daily-2020-01-01")
        expect(killed_at(guest, 2), "it was not killed behind its record")
        turn(directory, "hour")
        take(backup)
        expect(killed_at(guest, 5) and os.path.exists(new.outside(f"{images}/310/vm-310-disk-0.raw")), "its disk has not moved")
        turn(f"{images}/310", "day")
        new.command("cancel", source, 310)
        has(directory, 310, ["backup", "daily", "hourly"])
        expect(not os.path.exists(new.outside(f"{images}/310")), "the target keeps a part of the guest")

        expect(killed_at(guest, 5), "it was not killed before its disk")
        turn(directory, "week")
        guests, said = move_all(new, source, "pool", "--yes")
        expect(not guests[310]["notes"] and not os.path.exists(new.outside(directory)), said)
        has(f"{images}/310", 310, ["backup", "daily", "hourly", "weekly"])
