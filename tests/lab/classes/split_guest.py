#!/usr/bin/env python3
"""A guest of libvirt has disks in two projects. Each command that takes one directory for the guest names the other disks.

usage: split_guest.py BINDIR DIRECTORY
"""

import os
import re
import signal
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.classes.tiers import ask, checks, says, store, wait_check
from lab.monitoring.watching import cut_off, expect
from lab.proxmox.pve_moves import Running
from lab.snapshots.images import command
from cluster import Cluster, main_guard, wait_for

DEFINITION = """<domain type='kvm'>
  <name>web</name>
  <devices>
    <disk type='file' device='disk'>
      <source file='{top}/vm/web/system.raw'/>
      <backingStore type='file'>
        <source file='{top}/templates/debian.raw'/>
      </backingStore>
    </disk>
    <disk type='file' device='cdrom'>
      <source file='{top}/archive/debian.iso'/>
    </disk>
    <disk type='file' device='disk'>
      <source file='{top}/archive/shared.raw'/>
      <readonly/>
    </disk>
    <disk type="file" device="disk">
      <source file="{top}/archive/vm/web/r&amp;d.raw"/>
    </disk>
    <disk type='network' device='disk'>
      <source protocol='nbd' name='raw:/archive/vm/web/logs.raw'>
        <host transport='unix' socket='/run/distcloud/image-0'/>
      </source>
    </disk>
  </devices>
</domain>
"""
OTHERS = ["/archive/vm/web/r&d.raw", "/archive/vm/web/logs.raw"]


def names(cluster, words, consequence, wanted=OTHERS):
    said = says(cluster, words, consequence)
    expect(re.findall(r"the disk \S*/mnt(\S+)[.,] ", said) == wanted, f"distcloud {words} should name {wanted}:\n{said}")


def define(directory, text):
    with open(f"{directory}/web.xml", "w") as f:
        f.write(text)
        f.flush()
        os.fsync(f.fileno())


def snapshots_and_backups(cluster, top):
    web, target = f"{top}/vm/web", f"{cluster.root}/target"
    command(cluster, "snapshot", "create", web, "one", says="logs.raw. It is not in this snapshot")
    names(cluster, f"snapshot rollback --yes {web} one", "It stays as it is")
    names(cluster, f"snapshot rollback --yes {web}/system.raw one", "", [])
    os.mkdir(target, 0o700)
    names(cluster, f"backup run {web} --to {target}", "is incomplete")
    names(cluster, f"backup restore {target} web --to {top}/copy", "is incomplete")
    names(cluster, f"snapshot create {top}/copy one", "", [])     # its definition is the original's
    own = DEFINITION.format(top=top).replace(f"{top}/vm/web", f"{top}/copy")
    for n, damaged in enumerate(("", own[:own.index("&amp;") + 2], own.replace("'", ""), "\0" + own)):
        define(f"{top}/copy", damaged)
        names(cluster, f"snapshot create {top}/copy damaged{n}", "", [])


def schedules(cluster, top):
    def schedule(*words):
        said = cluster.distcloud("snapshot", "schedule", *words, "--every", "day", "--keep", "2", well=(0, 1))
        cluster.distcloud("snapshot", "create", "--every", "day", "--keep", "2", f"{top}/vm/web", well=(0, 1))
        return said
    expect("It needs a schedule of its own" in (said := schedule(f"{top}/vm/web")), said)
    wait_check(cluster, "schedule-incomplete", OTHERS[-1])
    schedule(f"{top}/archive/vm", "--each")
    wait_for("the warning to end", lambda: not checks(cluster, "schedule-incomplete"), 60, 0.3)


def durability(cluster, top):
    names(cluster, "durability set --yes /vm/web local", "It is not in this group")
    names(cluster, f"durability set {top}/vm/web default", "It keeps the durability")
    access = cluster.of("access")[0]
    access.signal(signal.SIGSTOP)
    says(cluster, f"--timeout 25s durability set --yes {top}/archive/vm/web local", "mount does not answer", "is now local")
    access.signal(signal.SIGCONT)
    cluster.wait_healthy()

    with open("/proc/self/mounts") as f:    # the command asks the first mount of this machine
        home = max(cluster.sites, key=lambda site, text=f.read(): text.index(cluster.mount(site)))
    says(cluster, "durability set --yes /vm/web local")
    guest = Running(f"{cluster.mount(home)}/vm/web/system.raw")

    def group():
        return ask(cluster, "durability show /vm/web")["groups"][0]
    wait_for("its intent log", lambda: not any(guest.commit(b"x" * 4096) for _ in range(5)) and group()["logs"], 60)
    with cut_off(cluster, home):
        wait_for("the group to wait", lambda: "waits" in cluster.distcloud("durability", "show", "/vm/web", well=(0, 1, 2))
                 and group()["waiting"], 90, 0.5)
        names(cluster, "durability takeover --yes /vm/web", "may need a takeover of its own")
    guest.process.kill()


def test(cluster):
    cluster.start()
    top = cluster.mount(cluster.sites[0])
    says(cluster, "project create archive")
    for path in "/vm/web/system.raw", *OTHERS:
        os.makedirs(os.path.dirname(top + path), exist_ok=True)
        store(cluster, path, 1)
    define(f"{top}/vm/web", DEFINITION.format(top=top))
    cluster.wait_healthy()
    for part in snapshots_and_backups, schedules, durability:
        part(cluster, top)


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(*sys.argv[1:3], cores=1)))
