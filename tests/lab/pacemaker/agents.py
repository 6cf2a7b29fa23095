#!/usr/bin/env python3
"""What we install for Pacemaker, on four real machines without it: corosync's votes, the guests that are refused, and the
answers of the fence agent.

usage: agents.py BINDIR DIRECTORY
"""

import os
import re
import subprocess
import sys
from xml.etree import ElementTree

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.bootstrapped import SITES
from lab.install.cities import expect
from lab.install.page_reader import IMAGES, Reader

GUEST_AGENT = "/usr/local/lib/ocf/resource.d/distcloud/distcloud-guest"
ON_MOUNT = f"<source file='{IMAGES}/web.img'/>"
STOPS = "<driver error_policy='stop'/>"
# What a disk has, and why it is refused (H4).
DISKS = (
    (STOPS + ON_MOUNT, None),
    (f"{STOPS}<source protocol='nbd' name='raw:/images/db.img'><host socket='/run/distcloud-nbd/image-{'0' * 24}'/></source>", None),
    ("<readonly/>", None),
    (f"{STOPS}<source file='/datastore-old/a.img'/>", "is not on a mount"),
    (f"{STOPS}<source file='{IMAGES}/link.img'/>", "is not on a mount"),
    (f"{STOPS}{ON_MOUNT}<backingStore><source file='/srv/base.img'/></backingStore>", "base.img is not on a mount"),
    ("<source file='/srv/install.iso'/><readonly/>", "install.iso is not on a mount"),
    (f"{STOPS}<source dev='/dev/sdb'/>", "name a file on the mount"),
    (f"{STOPS}<source protocol='nbd' name='raw:/a'><host name='st2'/></source>", "name a file on the mount"),
    (f"{STOPS}{ON_MOUNT}<shareable/>", "is shareable"),
    (ON_MOUNT, "add error_policy"),
)


def votes(host):
    def of(said):
        return " ".join(map("=".join, sorted(re.findall(r" name: (\S+).*?quorum_votes: (\d+)", said, re.S))))
    for names, wanted, qdevice in (("", "st1=1 st2=2 st3=2 st4=1", False), ("st1 st2 st3", "st1=1 st2=1 st3=1", False),
                                   ("st1 st2", "st1=1 st2=1", True)):
        said = host.run(f"distcloud ha corosync-conf {names}")
        expect(of(said) == wanted and ("model: net" in said) == qdevice, f"the votes are not {wanted}:\n{said}")
    host.says("distcloud ha corosync-conf st1 st2", "st3 has to run corosync-qnetd", f"host: {list(SITES.values())[2]}\n",
              "exec_distcloud: /usr/local/sbin/distcloud-quorate\n")
    for names, why in (("st1 st9", "no machine is called st9"), ("st1 st1", "named twice"), ("st1", "needs 2 to 32"),
                       ("st1 st2 st4", "as many in each")):
        host.says(f"distcloud ha corosync-conf {names}", why, well=(2,))
    host.says("distcloud ha corosync-conf >/dev/full", "cannot be written", well=(2,))


def refusals(host):
    disks = "".join(f"<disk>{inside}<target dev='vd{chr(97 + n)}'/></disk>" for n, (inside, _) in enumerate(DISKS))
    host.write("/root/web.xml", "<domain><name>web</name><os><nvram>/srv/VARS.fd</nvram>"
               "<loader type='pflash' readonly='no'>/srv/CODE.fd</loader></os>"
               f"<devices>{disks}<disk><transient/></disk><hostdev/><tpm/></devices></domain>")
    agent = f"OCF_RESKEY_guest=web OCF_RESKEY_definition=/root/web.xml {GUEST_AGENT}"
    said = host.says(f"ln -s /srv/a.img {IMAGES}/link.img; {agent} start", "UEFI", "passed through", "TPM",
                     "firmware is writable", "a disk is transient", well=(1,))
    for n, (inside, why) in enumerate(DISKS):
        about = "".join(line for line in said.splitlines() if f"disk vd{chr(97 + n)}" in line)
        expect(why in about if why else not about, f"for {inside} it says: {about}")
    host.says(f"chmod 666 web.xml; {agent} start", "others than root can change", well=(1,))
    host.run(f"rm web.xml; {agent} stop; {agent} monitor", (7,))
    host.says("distcloud ha protect 'a b'", "virsh domrename", well=(2,))
    host.says("distcloud ha protect distcloud-fencing", "the name of the fence device", well=(2,))
    host.says("distcloud ha protect web", "high-availability.md", well=(2,))
    host.says("distcloud ha status", "failover: at risk", "high-availability.md", well=(1,))
    host.says("distcloud ha migrate web --from st1", "either a guest or --from", well=(64,))


def hidden_files(host):
    """Only the image's header names them. The last image passes, so that libvirt is asked next."""
    host.write("/root/web.xml", "<domain><name>web</name><devices><disk><driver type='qcow2' error_policy='stop'/>"
               f"<source file='{IMAGES}/top.qcow2'/></disk></devices></domain>")
    host.run(f"truncate -s 4M /srv/local.raw {IMAGES}/base.raw")
    for options, words in (("-b /srv/local.raw -F raw", "uses /srv/local.raw"), ("-o data_file=/srv/local.raw", "uses /srv/local.raw"),
                           ("-b base.raw -F raw", "virsh")):
        host.says(f"qemu-img create -q -f qcow2 {options} {IMAGES}/top.qcow2 4M; distcloud-ha start web web.xml", words, well=(2,))


def fencing(asker, holder):
    def off(name, words, code):
        asker.says(f"printf 'action=off\\nplug={name}\\n' | fence_distcloud", words, well=(code,))
    asker.run("fence_distcloud -o monitor")
    asker.says("fence_distcloud -o reboot -n st2", "no power switch", well=(1,))
    off("", "needs the name", 1)
    off("st9", "no machine has that name", 1)
    off(holder.name, "holds no lock", 0)
    with subprocess.Popen(holder.argv(f"exec qemu-io -f raw {IMAGES}/web.img"), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as qemu:
        expect(qemu.stdout.read(1), "qemu-io has not opened the image")
        asker.says(f"fence_distcloud -o status -n {holder.name}", "Status: ON")
        holder.end()
    off(holder.name, "yes:", 0)
    asker.says(f"fence_distcloud -o status -n {holder.name}", "Status: OFF", well=(2,))


def test(cities):
    reader = Reader(cities, "high-availability")
    first = reader.cluster()[0]
    site, address = next(iter(SITES.items()))
    fourth = reader.install("st4", address.rpartition(".")[0] + ".99")
    fourth.run(f"distcloud join {first.invite()} --site {site} --no-data")
    for command in ("fence_distcloud -o metadata", f"{GUEST_AGENT} meta-data"):
        ElementTree.fromstring(first.run(command))
    votes(first)
    refusals(first)
    hidden_files(first)
    fencing(first, fourth)


if __name__ == "__main__":
    sys.exit(world.main(test))
