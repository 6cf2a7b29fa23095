"""Two booted guests, one on the mount and one by NBD, which docs/how-to/high-availability.md protects."""

import contextlib
import json
import pathlib
import re
import time

from lab.install.cities import expect
from lab.install.page_reader import Reader
from lab.pacemaker.hypervisors import NOT_LIVE
import guest_image
from cluster import Failure, wait_for

SECONDS = 300
PAGE_NAMES = "hv1 hv2 hv3 hv4"
# It appends a number to a file each second, and says so once that is synced. The power button ends it.
# On its way off, Linux fails the disk's requests. If init ended then, the guest would panic and boot again.
INIT = guest_image.INIT.partition("while read")[0] + """/bin/busybox --install -s /bin
(dd if=/dev/input/$(grep -A5 'Power Button' /proc/bus/input/devices | grep -o 'event[0-9]*') of=/dev/null bs=24 count=1 &&
    echo "shut down" && touch /off && poweroff -f) &
touch /mnt/log; sync
n=$(wc -l </mnt/log)
seq $n | cmp - /mnt/log && echo "booted $n" || echo "booted -1"
while n=$((n + 1)); echo $n >>/mnt/log && sync /mnt/log; do echo "synced $n"; read -t 1 nothing; done
[ ! -e /off ] || wait
"""
DOMAIN = """<domain type='qemu'><name>{name}</name><memory unit='MiB'>160</memory>
<os><type arch='x86_64' machine='pc'>hvm</type></os><features><acpi/></features>
<devices>{disk}<controller type='usb' model='none'/><memballoon model='none'/>
<serial type='file'><source path='/var/log/libvirt/{name}.console' append='on'/></serial></devices></domain>"""
DISK = "<disk type='file'><driver name='qemu' type='raw'/><source file='{}'/><target dev='vda' bus='virtio'/></disk>"


@contextlib.contextmanager
def broken(host, fault, repair):
    host.run(fault)
    yield
    host.run(repair)


def named(host, code, words, lasting=True, guests=("web", "db")):
    """Waits until `ha status` has this problem, which puts just these guests at risk."""
    said = [""]

    def is_named():
        said[0] = host.run("distcloud --json ha status && echo 0 || echo $?")
        text, _, exit_code = said[0].strip().rpartition("\n")
        status = json.loads(text)
        expect(exit_code == str(int(status["at_risk"])) and (status["at_risk"] or not any(g["at_risk"] for g in status["guests"])), said[0])
        return any(p["code"] == code and words in p["text"] and p["lasting"] == lasting and set(p["guests"]) == set(guests)
                   for p in status["problems"])
    try:
        wait_for(f"ha status to name {code} with '{words}'", is_named, 60, 1)
    except Failure as e:
        raise Failure(f"{e}:\n{said[0]}") from None


class Guest:
    may_lose = 0

    def __init__(self, sites, name):
        self.sites, self.name, self.image = sites, name, f"/datastore/vm/{name}/disk0.raw"

    def create(self, host, by_nbd):
        host.run(f"mkdir -p $(dirname {self.image}); cp --sparse=always guest.raw {self.image}; "
                 f"chmod 600 {self.image}; sync {self.image}")
        disk = DISK.format(self.image)
        if by_nbd:
            host.run(f"chown libvirt-qemu: {self.image}")
            disk = host.json(f"nbd xml {self.image}")["xml"]
        host.write("/root/guest.xml", DOMAIN.format(name=self.name, disk=disk.replace("<driver", "<driver error_policy='stop'")))
        host.run(f"virsh define guest.xml; virsh autostart {self.name}; virsh start {self.name}")

    def console(self):
        paths = [pathlib.Path(f"{host.root}/var/log/libvirt/{self.name}.console") for host in self.sites.hosts]
        return "|\n".join(path.read_text(errors="replace") for path in paths if path.exists())

    def numbers(self, word):
        return sorted(map(int, re.findall(rf"^{word} (-?\d+)\n", self.console(), re.M)))

    def boots(self):
        return len(self.numbers("booted"))

    def hosts(self):
        """One for each QEMU."""
        return [host for host in self.sites.alive()
                for _ in host.run(f"pgrep -f '^[^ ]*qemu-system.* guest={self.name},'", (0, 1)).split()]

    def host(self):
        hosts = self.hosts()
        expect(len(hosts) == 1, f"{self.name} has a QEMU on {[host.name for host in hosts]}")
        return hosts[0]

    def is_started_on(self, host):
        with contextlib.suppress(FileNotFoundError), open(f"/proc/{host.init()}/root/run/libvirt/qemu/{self.name}.xml") as f:
            return "<domstatus state='running'" in f.read()

    def goes_on(self):
        before = len(self.numbers("synced"))
        wait_for(f"{self.name} to commit", lambda: len(self.numbers("synced")) > before + 1, SECONDS, 0.3)

    def has_lost_nothing(self):
        """After a loss, or with two writers, a number would be synced twice."""
        synced = self.numbers("synced")
        expect(-1 not in self.numbers("booted") and len(synced) - len(set(synced)) <= self.may_lose,
               f"{self.name} has lost commits: it has booted with {self.numbers('booted')}, and synced {synced}")


class Protected:
    def __init__(self, sites):
        self.sites, self.reader = sites, Reader(sites, "high-availability")
        self.hosts = self.reader.hosts = {host.name: host for host in sites.hosts}
        self.first, self.names = sites.hosts[0], " ".join(host.name for host in sites.hypervisors())
        self.web, self.db = self.guests = [Guest(sites, "web"), Guest(sites, "db")]

    def make_image(self, init):
        guest_image.make_image(self.sites.kernel, f"{self.first.root}/root/guest.raw", 48, init,
                               [*guest_image.MODULES, "button", "evdev"])

    def set_up(self, section="1."):
        self.make_image(INIT)
        for guest in self.guests:
            guest.create(self.first, by_nbd=guest is self.db)
        if self.names == PAGE_NAMES:
            self.reader.follow(section, "2.")
        else:
            self.reader.repeat(section, "hv1", self.first, {PAGE_NAMES: self.names})
        for guest in self.guests:
            guest.goes_on()
        self.settle()
        self.first.run(NOT_LIVE)
        with self.restarts("the guests are protected"):
            self.reader.follow("3.")
            self.first.run("distcloud ha protect db")
            self.reader.follow("4.")

    def settle(self):
        def is_whole():
            said = self.first.run("crm_mon -1A", range(256))
            return f"Online: [ {self.names} ]" in said and len(re.findall(r"distcloud\s+: 0", said)) == len(self.names.split())
        wait_for("all nodes to be online and served", is_whole, SECONDS, 2)
        self.sites.healthy()
        self.first.run("crm_resource --wait", seconds=SECONDS)

    @contextlib.contextmanager
    def restarts(self, what, *guests):
        """After it, these guests have booted once more, the others have not, and each has one QEMU and all its commits."""
        print(f"{time.strftime('%T')} {what}", flush=True)
        wanted = {guest.name: guest.boots() + (guest in guests) for guest in self.guests}
        yield
        self.settle()
        for guest in self.guests:
            guest.goes_on()
            guest.host()
            guest.has_lost_nothing()
        boots = {guest.name: guest.boots() for guest in self.guests}
        expect(boots == wanted, f"{what}: the guests have booted {boots} times, not {wanted}")

    def move_to(self, host):
        with self.restarts(f"the guests migrate to {host.name}"):
            for guest in self.guests:
                if guest.host() is not host:
                    self.reader.repeat("Migrate", "hv1", host, {"web": guest.name, "hv2": host.name})
                    expect(guest.host() is host, f"{guest.name} has not moved")

    def together(self):
        """The host of both guests, so that an event hits both."""
        if self.web.host() is not self.db.host():
            self.move_to(self.web.host())
        return self.web.host()

    def fail_over(self, lost, began, guests=None):
        """The seconds until each guest is started on another host."""
        took, guests = {}, guests or self.guests

        def all_started():
            for guest in guests:
                if any(guest.is_started_on(host) for host in self.sites.alive() if host not in lost):
                    took.setdefault(guest.name, round(time.monotonic() - began, 1))
            return len(took) == len(guests)
        wait_for("the guests to be started elsewhere", all_started, SECONDS, 0.1)
        print(f"    started after {took} s", flush=True)
        for guest in guests:
            guest.goes_on()
        return took

    def hosts_in(self, site):
        return [host for host in self.sites.hosts if host.site == site]

    def site_dies(self, site):
        with self.restarts(f"{site} dies", *self.guests):
            lost, began = self.hosts_in(site), time.monotonic()
            self.sites.power_off(lost)
            took = self.fail_over(lost, began)
            self.sites.power_on(lost)
        return took

    def site_is_cut_off(self, site):
        with self.restarts(f"{site} is cut off", *self.guests):
            self.sites.set_loss(1, site)
            took = self.fail_over(self.hosts_in(site), time.monotonic())
            wait_for("the old guests to end", lambda: all(len(guest.hosts()) == 1 for guest in self.guests), SECONDS, 1)
            self.sites.set_loss(0)
        return took
