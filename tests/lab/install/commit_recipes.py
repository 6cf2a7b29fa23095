"""The hosts' part of docs/how-to/speed-up-commits.md, for how_to.py. durability/async_commit.py has the guest's."""

import json

from lab.install.cities import expect
from cluster import wait_for

GUEST, QUOTA_MIB = "/datastore/vm/102", 256
COMMIT = "dd if=/run/page of={} conv=notrunc,fdatasync status=none"


def two_disks(reader, host, other):
    def groups():
        return {g["path"]: [f["state"] for f in g["files"]] for g in host.json("durability show")["groups"]}

    disks = [f"/datastore/vm/101/disk{n}.raw" for n in (0, 1)]
    md5 = host.run("head -c 4k /dev/urandom | tee /run/page | md5sum").split()[0]
    reader.sums.update(dict.fromkeys(disks, md5))
    host.run("mkdir /datastore/vm/101; distcloud durability set --yes /datastore/vm/101 local")
    for disk in disks:
        host.run(f"cp /run/page {disk}; (while [ ! -e /run/end ]; do {COMMIT.format(disk)} || touch /run/failed; sleep 0.05; done) "
                 f"3<>{disk} >/dev/null 2>&1 &")
    wait_for("one group with both logs", lambda: groups() == {"/vm/101": ["in-use"] * 2}, 120, 0.5)
    reader.follow("Two busy disks")
    wanted = {disk.removeprefix("/datastore"): ["in-use"] for disk in disks}
    wait_for("a group and a log for each disk", lambda: groups() == wanted, 120, 0.5)
    host.run("touch /run/end; [ ! -e /run/failed ]")
    reader.compare(other)


class Image:
    """A qcow2 image in the datastore, and a raw one outside that gets the same writes."""

    def __init__(self, host, name):
        self.host, self.name, self.path, self.twin, self.writes = host, name, f"{GUEST}/{name}", f"/run/{name}.raw", 0
        host.run(f"truncate -s 20G {self.twin}")

    def size(self):
        return int(self.host.run(f"stat -c %s {self.path}"))

    def grows(self):
        """Commits to new clusters, all over the disk."""
        before, numbers = self.size(), range(self.writes + 1, self.writes + 9)
        commands = " ".join(f"-c 'write -P {n} {n * 800}M 4k' -c flush" for n in numbers)
        self.host.run(f"qemu-io -f qcow2 -t none {commands} {self.path}; qemu-io -f raw {commands} {self.twin}")
        self.writes = numbers[-1]
        return self.size() != before

    def compare(self, path=None):
        path = path or self.path
        self.host.run(f"qemu-img check {path}; qemu-img compare -f qcow2 -F raw {path} {self.twin}")


def stored_mib(host, directory):
    return int(host.run(f"du -sm {directory}").split()[0])


def images(reader, host):
    def back_up():
        host.run(f"distcloud backup run {GUEST} --to /srv/backup")

    new, old = Image(host, "disk0.qcow2"), Image(host, "disk1.qcow2")
    host.run(f"mkdir {GUEST} /srv/backup; qemu-img create -f qcow2 {old.path} 20G")
    reader.follow("A new qcow2")
    expect(not new.grows() and old.grows(), "only an image without preallocation grows")
    back_up()
    host.run(f"distcloud snapshot create {GUEST} short; cp --sparse=always {old.twin} /run/short.raw")
    short = old.size()
    reader.follow("An existing qcow2")
    old.compare()
    expect(not old.grows(), "the extended image grows")
    host.run(f"truncate -s '>1M' {old.path}; distcloud snapshot create {GUEST} long")
    back_up()
    host.run(f"distcloud backup verify /srv/backup; distcloud backup restore /srv/backup 102 --to {GUEST}-restored")
    for image in (new, old):
        for directory in (GUEST, f"{GUEST}/.snapshots/long", f"{GUEST}-restored"):
            image.compare(f"{directory}/{image.name}")
    host.says("distcloud backup list /srv/backup 102", "whole", "changes")
    stored = {d: stored_mib(host, d) for d in ("/srv/backup", f"{GUEST}-restored")}
    stored["quota"] = int(host.run("df -m --output=used /datastore/vm").split()[-1])
    print(f"MiB for two images of 20 GiB: {json.dumps(stored)}", flush=True)
    expect(max(stored.values()) < QUOTA_MIB / 4, "holes take space")

    host.run(f"distcloud snapshot rollback --yes {GUEST} short; mv /run/short.raw {old.twin}")
    expect(old.size() == short, "a rollback keeps the later length")
    old.compare()
    host.run(f"truncate -s {short // 2} {old.path}; ! qemu-img compare {old.path} {old.twin}")


def speed_up_commits(reader):
    """In a project whose quota is far below the images' lengths."""
    first, second, _ = reader.cluster()
    first.run(f"distcloud project create vm --quota {QUOTA_MIB}M")
    two_disks(reader, first, second)
    images(reader, first)
    for section in ("ext4", "Take ext4"):
        reader.page.take(section)
