#!/usr/bin/env python3
"""docs/tutorial/three-sites.md on fresh machines with Debian 12 and 13 in one cluster, each of its two steps in under 60 s. Then a
virtual machine from a generic image becomes a fourth site by the shipped cloud-init file, which it reads from a disk.
There systemd runs the servers, in their sandboxes.

usage: join_fresh.py BINDIR DIRECTORY [SUITE SUITE SUITE]       exit status 77: no QEMU or no debootstrap
"""

import os
import re
import shutil
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.install import boot_disk, cities as world
from lab.install.bootstrapped import FOURTH, SITES, SKIPPED, follow_page
from lab.install.cities import expect
import guest_image
import qemu
from cluster import run
from drill import netns

ROOT = folders.SOURCE
SUITES = sys.argv[3:] or ["bookworm", "trixie", "bookworm"]
STEP_SECONDS = 60
APT = "DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install"
MODULES = [*boot_disk.MODULES, "virtio_net", "vfat", "nls_cp437", "nls_ascii", "nls_utf8"]
NETWORK = """version: 1
config:
  - type: physical
    name: eth0
    subnets: [{{type: static, address: {address}/24, gateway: {router}}}]
"""
# One more item of the template's runcmd, which runs only if that has gone well.
LOOK = """  - |
    echo from the guest >/datastore/guest
    for name in hint core access; do
      user=$(stat -c %U /proc/$(systemctl show -P MainPID distcloud@$name))
      echo "look $name $user $(systemd-analyze security distcloud@$name | tail -n 1)" >/dev/console
    done
    until [ -e /datastore/seen ]; do sleep 1; done
    distcloud leave
    echo left $(systemctl is-enabled distcloud@hint distcloud@core distcloud@access) $(findmnt -n /datastore) \\
      $(find /etc/systemd/system /srv /var/lib/distcloud -path '*distcloud*' ! -type d) \\
      $(grep -hs distcloud- /proc/[0-9]*/comm) >/dev/console
"""
# If cloud-init fails.
TELL_WHY = """[Service]
ExecStopPost=/bin/sh -c 'journalctl -b -q -n 60 -u "distcloud@*" >/dev/console; systemctl --no-block poweroff'
"""


class Fresh:
    def prepare(self, cities):
        """With this machine's network: apt needs it."""
        self.packages = {suite: os.path.join(ROOT, run(["make", "-s", "-C", ROOT, "package", f"SUITE={suite}"]).split()[-1])
                         for suite in sorted(set(SUITES))}
        self.hosts = [self.install(cities, name[0] + "1", suite) for name, suite in zip(SITES, SUITES)]
        self.disk = boot_disk.Disk(cities.directory)
        image = self.install(cities, "image", SUITES[0], "systemd-sysv udev ifupdown iproute2 cloud-init")
        # What the package depends on stays, since the guest reaches no mirror. It asks no metadata service either.
        image.run("dpkg -P distcloud; rm /usr/local/bin/systemctl /root/*.deb; : >/etc/machine-id; "
                  "ln -s /dev/null /etc/systemd/system/serial-getty@ttyS0.service; touch -r /usr /etc/.updated /var/.updated")
        image.write("/etc/cloud/cloud.cfg.d/99-disk.cfg", "datasource_list: [NoCloud]\n")
        image.write("/etc/systemd/system/cloud-final.service.d/why.conf", TELL_WHY)
        expect(not image.run("find /etc /var/lib -path '*distcloud/*'"), "the image is not generic")
        self.disk.make(image, guest_image.fetch_kernel(f"{cities.directory}-kernel"), MODULES)
        image.end()

    def install(self, cities, name, suite, more=""):
        host, package = cities.add(name, run([f"{ROOT}/common/package/system", suite]).strip()), self.packages[suite]
        host.unpack(os.path.dirname(package), os.path.basename(package), "/root")
        with open("/etc/resolv.conf") as f:
            host.write("/etc/resolv.conf", f.read())
        host.run(f"apt-get -q update; {APT} {more} /root/distcloud_*.deb", seconds=900)
        return host

    def seed(self, cities, token):
        """The disk that cloud-init reads."""
        template = self.hosts[0].run("cat /usr/share/distcloud/templates/cloud-init.yaml")
        files = {"user-data": template.replace("TOKEN", token).replace("SITE", "osaka") + LOOK,
                 "meta-data": "instance-id: one\nlocal-hostname: guest\n",
                 "network-config": NETWORK.format(address=FOURTH, router=cities.bridge(FOURTH)[1])}
        seed = f"{cities.directory}/seed"
        run(["mformat", "-C", "-T", "65536", "-h", "16", "-s", "32", "-v", "CIDATA", "-i", seed, "::"])
        for name, text in files.items():
            run(["mcopy", "-i", seed, "-", f"::{name}"], input=text)
        run(["mcopy", "-i", seed, self.packages[SUITES[0]], "::distcloud.deb"])
        return seed

    def boot(self, cities, seed):
        netns.batch(["tuntap add guest mode tap", f"link set dev guest master {cities.bridge(FOURTH)[0]} up"])

        def keep(line):
            with open(f"{cities.directory}/console", "a") as f:
                f.write(line + "\n")
        return qemu.Guest(self.disk.image, "raw", told=keep, extra=(
            "-m", "1536", "-smp", "2", "-kernel", f"{cities.directory}/vmlinuz", "-initrd", f"{cities.directory}/initrd",
            "-append", "console=ttyS0 quiet no_timer_check rdinit=/init net.ifnames=0 ds=nocloud",
            "-drive", f"file={seed},if=virtio,format=raw,readonly=on",
            "-netdev", "tap,id=lan,ifname=guest,script=no,downscript=no", "-device", "virtio-net-pci,netdev=lan"))

    def watch(self, guest):
        first, began = self.hosts[0], time.monotonic()
        for name, user, most in (("hint", "distcloud", 3), ("core", "distcloud", 3), ("access", "root", 7)):
            line = guest.expect(f"look {name} ", boot_disk.BOOT_SECONDS)
            print(f"{time.monotonic() - began:.0f} s: {line}", flush=True)
            expect(line.split()[2] == user and float(re.search(r": (\d+\.\d)", line).group(1)) < most, line)
        expect(first.run("cat /datastore/guest") == "from the guest\n", "the guest's file has not come")
        expect("osaka" in first.members()[0], f"the cluster has {first.members()}")
        first.healthy(12)
        first.run("touch /datastore/seen")
        line = guest.expect("left ", boot_disk.BOOT_SECONDS)
        print(f"{time.monotonic() - began:.0f} s: {line}", flush=True)
        expect(line == "left disabled disabled disabled", "the guest has left something behind")
        first.healthy(9)

    def test(self, cities):
        for host, address in zip(self.hosts, SITES.values()):
            cities.connect(host, address)
        *steps, _ = follow_page(self.hosts)
        print(f"{', '.join(SUITES)}: bootstrap {steps[0]:.1f} s, both joins {steps[1]:.1f} s", flush=True)
        expect(max(steps) < STEP_SECONDS, f"a step has taken more than {STEP_SECONDS} s")
        guest = self.boot(cities, self.seed(cities, self.hosts[0].invite()))
        try:
            self.watch(guest)
        finally:
            guest.kill()


if __name__ == "__main__":
    missing = [name for name in (*boot_disk.NEEDED, "mformat") if not shutil.which(name)]
    if missing:
        print(f"not installed: {', '.join(missing)}")
        sys.exit(SKIPPED)
    fresh = Fresh()
    sys.exit(world.main(fresh.test, fresh.prepare))
