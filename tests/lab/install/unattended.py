#!/usr/bin/env python3
"""A cluster without an operator, in containers with systemd, the package and Debian's dma as sendmail. Only the delays are shortened.
A disk dies under a guest, a mail arrives on the loopback address, the data is rebuilt, and a second mail says so. The machine
that has set a schedule is removed, and the snapshots go on. Each voter mails a scheduled drill's report.

usage: [PACKAGE=FILE] unattended.py BINDIR DIRECTORY      exit status 77: no systemd-nspawn or no debootstrap

Without PACKAGE it builds the package.
"""

import fcntl
import os
import shutil
import struct
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.drills.calendar_runs import PATIENT
from lab.install import cities as world
from lab.install.bootstrapped import FOURTH, SKIPPED
from lab.install.cities import expect
from lab.install.containers import Container, Systems
from lab.install.page_reader import Reader
from lab.monitoring.mail_server import PORT, Mailbox
from lab.vm.writing_guest import Guest, check_files, qemu_img, start_writer
import guest_image
from cluster import run, wait_for

EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2
GUESTS = "/datastore/guests"
ADDRESS = "ops@example.org"


def prepare(cities):
    systems.prepare(cities)
    guest_image.make_image(guest_image.fetch_kernel(f"{cities.directory}-kernel"), f"{cities.directory}/guest.raw")


def arrives(boxes, words, count=1):
    def found():
        return [mail for box in boxes for mail in box.mails() if words in mail.get_content()]
    began = time.monotonic()
    wait_for(f"{count} mails with '{words}'", lambda: len(found()) >= count, 600, 1)
    print(f"--- after {time.monotonic() - began:.0f} s: {found()[0]['Subject']}\n{found()[0].get_content()}", flush=True)
    return found()


def upgrade_starts_timer(host):
    """As after a release that had none."""
    host.says("systemctl is-active distcloud-notify.timer", "active")
    host.run("systemctl stop distcloud-notify.timer; dpkg-reconfigure distcloud; systemctl is-active distcloud-notify.timer")


def kill_disk(host):
    """All its requests fail from now on."""
    fd = os.open(host.other, os.O_RDONLY)
    fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
    os.close(fd)


def disk_dies(reader, boxes, first, second, third):
    second.run("distcloud disk add --yes /srv/other")
    first.healthy(10)
    dying = max(s["id"] for s in first.json("status")["servers"] if s["kind"] == "core" and s["host"] == "st2")
    for n in range(12):
        reader.store(first, f"more{n}")
    path = f"{GUESTS}/101/disk.qcow2"

    def begins_there():
        """The disk is small, and gets few blocks. Each cluster that the guest allocates is written into the first one."""
        first.run(f"mkdir -p {GUESTS}/101; rm -f {path}; echo x | dd of={path} conv=fsync status=none")
        return any(row["server"] == dying and row["blocks"] for row in first.json(f"file show {path}")["blocks"])
    wait_for("a file whose first block is on that disk", begins_there, 300)
    image = f"/proc/{first.init()}/root{path}"
    qemu_img("convert", "-O", "qcow2", f"{reader.cities.directory}/guest.raw", image)
    first.healthy(10)
    guest = Guest(image)
    guest.ready()
    start_writer(guest, 0)

    kill_disk(second)
    down = f"core server {dying} on st2"
    (mail,) = arrives(boxes, f"error: {down} is down, since its disk under")
    expect(f"distcloud disk replace {dying}" in mail.get_content() and mail["To"] == ADDRESS and mail["From"], str(mail))
    (mail,) = arrives(boxes, f"warning: {down} is dead, and its data has been rebuilt on the other disks of kanazawa\n    since")
    first.soon_says("distcloud status", "health:   healthy", f"{down} is dead")
    first.run(f"distcloud server forget --yes {dying}")
    arrives(boxes, f"ended: {down} is down")

    written = len(guest.written)
    wait_for("the guest to write on", lambda: len(guest.written) > written, 120)
    guest.stop_writer()
    guest.command("sync; echo 3 >/proc/sys/vm/drop_caches")
    print(f"the guest has written {len(guest.written)} files, and has the last {check_files(guest, guest.written)}", flush=True)
    guest.shut_down()
    reader.compare(third)


def scheduler_is_removed(cities, reader, first):
    fourth = reader.install("st4", FOURTH)
    fourth.run(f"distcloud join {first.invite()} --site hiroshima --no-data")
    fourth.run(f"distcloud snapshot schedule {GUESTS} --each --every hour --keep 3")
    fourth.end()
    first.soon_says("distcloud machine remove --yes st4")
    first.run(f"mkdir {GUESTS}/102; head -c 1M /dev/urandom >{GUESTS}/102/disk.raw; sync {GUESTS}/102/disk.raw")
    first.write("/etc/systemd/system/distcloud-schedules.timer.d/quick.conf", "[Timer]\nOnActiveSec=5s\nOnUnitInactiveSec=5s\n"
                "RandomizedDelaySec=0\n")
    first.run("systemctl daemon-reload; systemctl try-restart distcloud-schedules.timer")
    for guest, disk in (("101", "disk.qcow2"), ("102", "disk.raw")):
        wait_for(f"a snapshot of {guest}", lambda g=guest: "hourly-" in first.run(f"distcloud snapshot list {GUESTS}/{g}"), 300, 2)
        first.run(f"cd {GUESTS}/{guest}; cmp {disk} .snapshots/$(ls .snapshots | tail -1)/{disk}")
    print("the snapshots go on without the machine that has scheduled them", flush=True)


def drill(boxes, first):
    first.soon_says(f"distcloud drill schedule --at $(date -d '+75 sec' +%H:%M) --site nara --length 10s {PATIENT}", "drills run")
    mails = arrives(boxes, "drill: the scheduled drill has passed", 3)
    expect(all("longest stall" in mail.get_content() for mail in mails), "a mail lacks the report")
    first.run("distcloud drill unschedule")


def test(cities):
    reader, boxes = Reader(cities, "get-notified"), []
    reader.install = lambda name, address: reader.hosts.setdefault(name, Container(cities, name, address, systems.system))
    try:
        first, second, third = hosts = reader.cluster()
        upgrade_starts_timer(first)
        for host in hosts:
            boxes.append(Mailbox(host.name, f"{host.base}/mail"))
            host.write("/etc/dma/dma.conf", f"SMARTHOST 127.0.0.1\nPORT {PORT}\nMAILNAME {host.name}.example.org\n")
        first.run(f"distcloud notify set --after 10s {ADDRESS}; distcloud policy set --rebuild-after 90s; distcloud notify test")
        arrives(boxes, "test: this is a test", 3)
        drill(boxes, first)
        disk_dies(reader, boxes, *hosts)
        scheduler_is_removed(cities, reader, first)
        print("all mails:", *(mail["Subject"] for box in boxes for mail in box.mails()), sep="\n    ")
        print(first.run("journalctl -q -u distcloud-notify"))
        second.run("systemctl stop distcloud@core; distcloud rescue /srv/distcloud --to /root/rescued || true")
        found = second.run("find /root/rescued -type f -exec md5sum {} +")
        expect(all(md5 in found for md5 in reader.sums.values()), f"the site's last disk lacks some of {reader.sums}:\n{found}")
    except Exception:
        for host in reader.hosts.values():
            if host.init():
                print(host.run("journalctl -q -n 40 -u 'distcloud*'; distcloud status", range(256)), flush=True)
        raise
    finally:
        for box in boxes:
            box.end()
    for host in reader.hosts.values():
        host.end()
        run(["umount", "--recursive", host.root, f"{host.base}/data"])


if __name__ == "__main__":
    missing = [name for name in ("systemd-nspawn", "debootstrap") if not shutil.which(name)]
    if missing:
        print(f"not installed: {', '.join(missing)}")
        sys.exit(SKIPPED)
    systems = Systems("dma")
    sys.exit(world.main(test, prepare))
