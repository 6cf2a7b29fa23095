#!/usr/bin/env python3
"""Follows docs/how-to/encrypt-disks.md with the package, in user-mode-linux for the sake of its device mapper. The two key
servers are containers. The power is cut before each of three boots: one key server is silent; both are, and the passphrase
is typed; the data disk is dead, and a key server returns late. No bare disk shows a file's name, its content or a key.

usage: locked_disks.py BINDIR DIRECTORY
"""

import base64
import os
import re
import select
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.cities import expect
from lab.install.cluster_managers import Rooms
from lab.install.containers import Container, Systems
from lab.install.machine import die_with_parent
from lab.install.pages import Page, shows
from cluster import Failure, run
from drill import netns

PAGE = Page("how-to/encrypt-disks")
INSTALL = re.compile(r"^apt-get install (.*)\n", re.M)
SYSTEMS = Systems(" ".join(["udev kmod dbus", *INSTALL.findall("".join(step.commands for step in PAGE.steps))]))
ADDRESS, PASSPHRASE, NAME, CONTENT = "192.0.2.10", "kept-in-a-safe", "a-telling-name", "the-secret-of-a-guest"
PATIENCE = 900      # seconds, on a busy machine
SHELL_UNIT = """[Unit]
After=network.target
[Service]
ExecStart=/usr/local/bin/serial-shell
[Install]
WantedBy=multi-user.target
"""
SHELL = """#!/bin/sh
exec </dev/ttyS0 >/dev/ttyS0 2>&1
stty -echo
echo "guest ready"
while read -r line; do
	echo $line | base64 -d >/run/commands
	sh -e /run/commands </dev/null
	printf '\\ndone %s\\n' $?
done
"""


class VirtualMachine:
    def __init__(self, cities):
        self.directory, self.process = cities.directory, None
        self.system, self.state, self.data = (f"{self.directory}/{name}" for name in ("disk", "state", "data"))
        bridge, router = cities.bridge(ADDRESS)
        netns.batch(["tuntap add tap0 mode tap", f"link set tap0 master {bridge} up"])
        files = cities.add("st1", SYSTEMS.system)
        files.write("/etc/systemd/network/lan.network",
                    f"[Match]\nType=ether\n[Network]\nAddress={ADDRESS}/24\nGateway={router}\nLinkLocalAddressing=no\n")
        files.write("/etc/systemd/system/serial-shell.service", SHELL_UNIT)
        files.write("/usr/local/bin/serial-shell", SHELL, 0o755)
        files.run(f"rm /usr/local/bin/systemctl; echo st1 >/etc/hostname; echo {ADDRESS} st1 >>/etc/hosts; : >/etc/resolv.conf; "
                  "export SYSTEMD_OFFLINE=1; systemctl enable serial-shell systemd-networkd; "
                  "systemctl mask getty.target apt-daily.timer apt-daily-upgrade.timer; touch -r /usr /etc/.updated /var/.updated")
        files.unpack("/usr/lib/uml", "modules", "/usr/lib")
        root = Rooms().keep(files, f"{self.directory}/files")
        run(["mkfs.ext4", "-q", "-d", root, self.system, "2G"])
        shutil.rmtree(root)
        run(["truncate", "-s", "2G", self.state, self.data])

    def cut_power(self):
        if self.process:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.communicate()
            self.process = None

    def boot(self, *disks):
        self.cut_power()
        self.process = subprocess.Popen(
            ["linux.uml", "mem=768M", "root=/dev/ubda", "rw", "con=null", "ssl=null", "ssl0=fd:0,fd:1", f"uml_dir={self.directory}",
             "vec0:transport=tap,ifname=tap0,depth=128", *(f"ubd{n}={disk}" for n, disk in enumerate([self.system, *disks]))],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0, start_new_session=True,
            preexec_fn=die_with_parent)
        while self.read_line() != "guest ready":
            pass

    def read_line(self):
        line = select.select([self.process.stdout], [], [], PATIENCE)[0] and self.process.stdout.readline()
        expect(line, "the virtual machine hangs, or has ended")
        return line.decode(errors="replace").strip()

    def run(self, commands):
        self.process.stdin.write(base64.b64encode(commands.encode()) + b"\n")
        said = ""
        while not (line := self.read_line()).startswith("done "):
            said += line + "\n"
        expect(line == "done 0", f"{commands}\nfails in the virtual machine:\n{said}")
        return said

    def wait_until(self, condition):
        self.run(f"for try in $(seq {PATIENCE // 10}); do if {condition}; then exit; fi; sleep 5; done; false")

    def has_its_file(self):
        self.wait_until("systemctl -q is-active distcloud-wait")
        self.run(f"yes {CONTENT} | head -c 100000 | cmp - /datastore/{NAME}; ! journalctl -b | grep 'ordering cycle'")
        failed = self.run("systemctl list-units --failed --no-legend 'distcloud*'").strip()
        expect(not failed, f"units have not waited for the disks:\n{failed}")


def commands(section):
    """The packages are installed already."""
    return INSTALL.sub("", "".join(step.commands for step in PAGE.take(section)))


def set_up(machine, key_servers):
    """Without the seconds and the gigabyte that deriving a key takes."""
    typed = commands("2.").replace("/dev/sd", "/dev/ubd").replace("luksFormat", "luksFormat --pbkdf pbkdf2 --pbkdf-force-iterations 1000")
    for n, server in enumerate(key_servers, 1):
        typed = typed.replace(f"THUMBPRINT{n}", server.run(commands("1.")).split()[-1])
    machine.boot(machine.state, machine.data)
    machine.run(f"/lib/systemd/systemd-networkd-wait-online; yes {PASSPHRASE} | {{\n{typed}}}")
    machine.run(f"distcloud --timeout 120s bootstrap; yes {CONTENT} | head -c 100000 >/datastore/{NAME}; sync /datastore/{NAME}; sync")


def forgotten_swap(machine):
    check, = PAGE.take("3.")
    said = machine.run(check.commands)
    expect("encrypted" not in said, f"the page leaves something out:\n{said}")
    said = machine.run(f"umask 077; head -c 1M /dev/zero >/swapfile; mkswap /swapfile; swapon /swapfile; {check.commands}swapoff -a")
    if not shows(check.shown, said):
        raise PAGE.differs(check, said)


def one_key_server(machine, key_servers):
    """The disks also change their names."""
    key_servers[0].firewall("drop")
    machine.boot(machine.data, machine.state)
    machine.has_its_file()


def passphrase(machine, key_servers):
    key_servers[1].firewall("drop")
    machine.boot(machine.state, machine.data)
    machine.wait_until("[ $(ls /run/systemd/ask-password | grep -c ^ask) = 2 ]")
    machine.run(f"while sleep 2; do echo {PASSPHRASE} || break; done | script -qec '{commands('If no key')}' /dev/null")
    machine.has_its_file()


def dead_disk_and_late_key_server(machine, key_servers):
    """Once systemd has given the dead disk up, its default timeout has passed for the locked one too."""
    machine.boot(machine.state)
    machine.wait_until("! systemctl list-jobs | grep -q distcloud@core")
    machine.run("sleep 5; test ! -e /dev/mapper/state")
    key_servers[0].firewall()
    machine.wait_until("systemctl -q is-active distcloud@access")
    machine.run("systemctl is-active distcloud@hint; rmdir /srv/distcloud")


def test(cities):
    key_servers = [Container(cities, f"tang{n}", address, SYSTEMS.system)
                   for n, address in enumerate(re.findall(r"http://([\d.]+)", commands("2.")), 1)]
    machine = VirtualMachine(cities)
    try:
        set_up(machine, key_servers)
        forgotten_swap(machine)
        key = machine.run("grep -rh -A1 'BEGIN.*PRIVATE KEY' /etc/distcloud").splitlines()[1]
        for boot in one_key_server, passphrase, dead_disk_and_late_key_server:
            print(boot.__name__, flush=True)
            boot(machine, key_servers)
    except Failure as e:
        print(e, flush=True)
        if machine.process:
            print(machine.run("systemctl list-jobs | cat; journalctl -b -n 80 | cat"), flush=True)
        raise
    finally:
        machine.cut_power()
    PAGE.check_all_taken()
    for disk, secrets in (machine.system, [CONTENT, key]), (machine.state, [NAME, key]), (machine.data, [NAME, CONTENT]):
        run(["grep", "-lF", "\n".join(secrets), disk], well=(1,))
    for server in key_servers:
        server.end()
        run(["umount", "--recursive", server.root, f"{server.base}/data"])


if __name__ == "__main__":
    sys.exit(world.main(test, SYSTEMS.prepare))
