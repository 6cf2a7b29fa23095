"""Somebody who follows a how-to on bootstrapped machines, and compares what they say with the page."""

import os
import pty
import re
import subprocess
import time

from lab.install.administering import Guest, stop
from lab.install.bootstrapped import SITES
from lab.install.cities import expect, tokens_in
from lab.install.pages import Page, shows
from lab.snapshots.images import is_not_yet
from cluster import Failure, wait_for

QUESTION = "Go on? [y/N] "
# These change nothing, so a reader repeats them until they say what the page shows. Their exit code is a verdict.
LOOKS = re.compile(r"crm_mon|distcloud (status|ha status|why|image list|disk list|rebalance status|(server|machine) ok-to-stop)\b")
IMAGES = "/datastore/images"


class Reader:
    """An administrator with a page, and the machines st1, st2 and st3, one in each site."""

    def __init__(self, cities, name):
        self.cities, self.page = cities, Page(f"how-to/{name}")
        self.hosts, self.token, self.sums = {}, None, {}
        self.image_pattern = f"{IMAGES}/{{0}}.img"

    def install(self, name, address):
        host = self.hosts[name] = self.cities.installed(name, address)
        for server in ("core", "hint"):     # so that its systemctl knows the servers that distcloud starts
            host.run(f"ln -s distcloud/{server}.pid /run/distcloud@{server}.pid")
        return host

    def cluster(self, disk_size=None):
        hosts = [self.install(f"st{n}", address) for n, address in enumerate(SITES.values(), 1)]
        for host in hosts if disk_size else ():
            mount_disk(host, "/srv/distcloud", disk_size)
        sites = list(SITES)
        tokens = tokens_in(hosts[0].run(f"distcloud bootstrap --site {sites[0]}"))
        for host, token, site in zip(hosts[1:], tokens, sites[1:]):
            host.run(f"distcloud join {token} --site {site}")
        hosts[0].healthy(9)
        hosts[0].run(f"mkdir {IMAGES}; sync /datastore")
        for name in ("web", "db"):
            self.store(hosts[0], name)
        return hosts

    def give_guests_directories(self):
        """Before cluster(), for a page that names an image."""
        self.image_pattern = "/datastore/vm/{0}/{0}.img"

    def image(self, name):
        return self.image_pattern.format(name)

    def make_directory(self, host, name):
        host.run(f"d=$(dirname {self.image(name)}); [ -d $d ] || {{ mkdir -p $d; sync $d/..; }}")

    def store(self, host, name):
        path = self.image(name)
        self.make_directory(host, name)
        self.sums[path] = host.run(f"head -c 6M /dev/urandom | tee {path} | md5sum; sync {path}").split()[0]

    def start_guest(self, host):
        """It has synced new data to web.img, and keeps that open."""
        guest = Guest(host, self.image("web"))
        self.sums[self.image("web")] = guest.sum.split()[0]
        return guest

    def compare(self, host):
        host.write("/run/images", "".join(f"{md5}  {path}\n" for path, md5 in self.sums.items()))
        host.run("md5sum --quiet -c /run/images")

    def compare_disk(self, host, server, directory):
        """That disk alone has every image. Its server stays stopped."""
        stop(host, server)
        found = host.run(f"rm -rf /run/rescued; distcloud rescue {directory} --to /run/rescued || true; "
                         "find /run/rescued -type f -exec md5sum {} +")
        expect(all(md5 in found for md5 in self.sums.values()), f"{directory} on {host.name} lacks some of {self.sums}:\n{found}")

    def paste(self, host, commands):
        """The exit code, and what a terminal shows if the answer to a question is yes."""
        ours, theirs = pty.openpty()
        os.write(ours, b"yes\n")
        done = subprocess.run(host.argv(commands.replace("TOKEN", self.token or "TOKEN")), stdin=theirs,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300)
        os.close(ours)
        os.close(theirs)
        print(f"{host.name}# {commands}{done.stdout}", flush=True)
        self.token = (tokens_in(done.stdout) or [self.token])[0]
        return done.returncode, done.stdout.replace(QUESTION, f"{QUESTION}yes\n")

    def look(self, step):
        said = [""]

        def as_shown():
            said[0] = self.paste(self.hosts[step.place], step.commands)[1]
            return shows(step.shown, said[0])
        try:
            wait_for("what the page shows", as_shown, 90, 1)
        except Failure:
            raise self.page.differs(step, said[0]) from None

    def follow(self, *sections, exit_code=0):
        for step in (step for section in sections for step in self.page.take(section)):
            if LOOKS.match(step.commands):
                self.look(step)
                continue
            code, said = self.paste(self.hosts[step.place], step.commands)
            for _ in range(60):     # such a refusal changes nothing, and says to repeat the command
                if code != 2 or not is_not_yet(said):
                    break
                time.sleep(1)
                code, said = self.paste(self.hosts[step.place], step.commands.splitlines(keepends=True)[-1])
            if code != exit_code or not shows(step.shown, said):
                raise self.page.differs(step, f"{said}Its exit code is {code}.")

    def repeat(self, section, place, host, words=None):
        """With another machine in that place, and other words in the commands. Its output has other names."""
        for step in self.page.take(section):
            commands = step.commands
            for old, new in (words or {}).items():
                commands = commands.replace(old, new)
            code, said = self.paste(host if step.place == place else self.hosts[step.place], commands)
            expect(code == 0, f"{step.commands}fails when it is repeated for {host.name}:\n{said}")


def mount_disk(host, directory, size):
    host.run(f"mkdir -p {directory}; disk=$(mktemp /srv/disk.XXXX); mkfs.ext4 -qF $disk {size}; mount -o loop $disk {directory}")


def share_disk(owner, directory, host, place):
    """Mounts a disk of mount_disk() in another machine too, where it outlasts its owner."""
    device = owner.run(f"findmnt -no SOURCE {directory}").strip()
    host.run(f"mkdir -p {place}; mount {device} {place}")
