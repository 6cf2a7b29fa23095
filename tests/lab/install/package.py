#!/usr/bin/env python3
"""The Debian package for the release that runs here: what lintian says of it, what it carries, and what it tells an
administrator who comes from an earlier release or goes back to it.

usage: package.py BINDIR DIRECTORY [COMMIT]        exit status 77: this machine has no lintian

The machines are those of setup.py. The earlier releases are built from the repository's history. COMMIT names the one
whose package is upgraded, by default 0.1.0.
"""

import os
import re
import shutil
import sys
import tempfile

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.setup_page import RESTART, ROOT, Follower, follow
from cluster import Failure, run, wait_for

SKIPPED = 77
FIRST_PACKAGE, WITHOUT_LEVELS = "8171c3a", "4a15d32"
PREVIOUS = sys.argv[3] if len(sys.argv) > 3 else FIRST_PACKAGE
FULL_STOP = "needs one full stop"
DIRECTORIES = "/etc/distcloud /var/lib/distcloud /var/lib/distcloud/hint /srv/distcloud"
TIMERS = "/etc/systemd/system/timers.target.wants"
SERVERS = "cat /run/distcloud@*.pid; pgrep -o -x distcloud-hint; pgrep -o -x distcloud-core"


def expect(ok, what):
    if not ok:
        raise Failure(what)


def build_package(tree, **env):
    return os.path.join(tree, run([f"{tree}/common/package/build"], env={**os.environ, **env}).split()[-1])


def programs_of(commit, target):
    return run([f"{ROOT}/tests/lab/released/build", commit, target]).split()[-1]


def check_contents(package):
    said = run(["lintian", "--allow-root", "--display-info", package], well=(0, 2))
    print(said, end="", flush=True)
    expect(not re.search("^E: | hardening-", said, re.M), "lintian has found an error, or a program without hardening")
    commit = run(["git", "-C", ROOT, "rev-parse", "--short=7", "HEAD"]).strip()
    version = run(["dpkg-deb", "--field", package, "Version"]).strip()
    with tempfile.TemporaryDirectory() as files:
        run(["dpkg-deb", "--extract", package, files])
        said = run([f"{files}/usr/sbin/distcloud", "--version"])
        expect(f".g{commit}~" in version and said == f"distcloud {version.partition('+')[0]} ({commit})\n",
               f"commit {commit} is version {version}, and says {said}")
        pages = run(["git", "-C", f"{ROOT}/docs", "ls-files"]).split()
        pages += ["html/" + page.replace("README", "index").replace(".md", ".html") for page in [*pages, "pages.js", "lunr.js"]]
        missing = [page for page in pages if not os.path.isfile(f"{files}/usr/share/doc/distcloud/{page}")]
        expect(not missing, f"of docs/ the package lacks {missing}")


class Upgrader(Follower):
    def prepare(self, _cluster):
        self.new = build_package(ROOT)
        check_contents(self.new)
        tree = os.path.realpath(f"{programs_of(PREVIOUS, 'distcloud')}/../../..")
        self.old = build_package(tree, DC_COMMIT=f"0.g{PREVIOUS}", CC="/usr/bin/gcc")
        self.oldest = programs_of(WITHOUT_LEVELS, "distcloud-core")
        self.make_machines("/")
        for m in self.machines.values():
            for package in (self.old, self.new):
                m.unpack(*os.path.split(package), "/root")

    def install(self, m, package):
        return m.run(f"dpkg -i {os.path.basename(package)}")

    def install_over_servers(self, m, package):
        """What it says. It touches no server and no owner."""
        look = f"{SERVERS}; stat -c '%u:%g %n' {DIRECTORIES}"
        before, said = m.run(look), self.install(m, package)
        expect(m.run(look) == before, f"before the package:\n{before}afterwards:\n{m.run(look)}")
        return said

    def over_a_server_without_levels(self, m):
        """That release had no package."""
        m.unpack(self.oldest, "distcloud-core", "/usr/local/sbin")
        m.write("/root/core.conf", self.files[0][2] + "[server]\nid = 99\nkind = core\ndirectory = /srv/old\n"
                f"listen = {self.sites[m.name]}:7100\ncapacity = 1GiB\njournal = 8MiB\n")
        m.run("distcloud-core --config core.conf --format; "
              "setsid distcloud-core --config core.conf >core.log 2>&1 & echo $! >core.pid")
        wait_for("the old server to start", lambda: " core.up: " in m.run("cat core.log"), 60, 0.2)
        for before in (None, self.old):     # the files of a later release say nothing of the server that runs
            if before:
                self.install(m, before)
            said = self.install(m, self.new)
            expect(FULL_STOP in said and RESTART not in said, f"over a server of {WITHOUT_LEVELS}:\n{said}")
        m.run("p=$(cat core.pid); kill -9 $p; while [ -e /proc/$p ]; do sleep 0.05; done; "
              "rm -r /usr/local/sbin/distcloud-core /srv/old; dpkg -P distcloud")

    def over_make_install(self, m):
        """Its servers keep their sandbox when its files are removed."""
        drop_ins = "/etc/systemd/system/distcloud@core.service.d"
        m.run(f"mkdir -p {drop_ins}; ln -s /usr/local/share/distcloud/sandbox.conf {drop_ins}/10-sandbox.conf")
        self.install(m, self.new)
        m.run(f"rm -rf /usr/local/share/distcloud; grep -q ^User= {drop_ins}/10-sandbox.conf; rm -r {drop_ins}; dpkg -P distcloud")

    def upgrade_all(self):
        for m in self.machines.values():
            said = self.install_over_servers(m, self.new)
            expect(RESTART in said and "upgrade.md" in said and FULL_STOP not in said, f"over {PREVIOUS}:\n{said}")
        self.restart_as_told()

    def go_back(self, m):
        m.run(f"mkdir -p {TIMERS}; ln -s /lib/systemd/system/distcloud-backup.timer {TIMERS}")
        said = self.install_over_servers(m, self.old)
        has_backups = "distcloud-backup.service" in m.run("dpkg -L distcloud")
        expect(("makes no nightly backups" in said) != has_backups, f"going back:\n{said}")
        m.run(f"rm {TIMERS}/distcloud-backup.timer")
        if PREVIOUS == FIRST_PACKAGE:
            restarts = re.findall("^  (systemctl restart .*)", said, re.M)
            expect("--finish" in said and "new protocol" not in said and len(restarts) == 3, f"going back:\n{said}")
        else:
            restarts = [f"systemctl restart distcloud@{kind}" for kind in ("access", "core", "hint")]
            expect(RESTART in said and FULL_STOP not in said, f"going back:\n{said}")
        for command in restarts:
            m.run(command)
            wait_for(f"health after {command}", lambda: self.healthy(m), 120, 0.5)
        expect(m.run("cat /datastore/greeting") == "hello\n", "the file has changed")

    def steps(self):
        nara = self.machines["nara"]
        self.over_a_server_without_levels(nara)
        self.over_make_install(nara)
        for m in self.machines.values():
            self.install(m, self.old)
        self.write_files()
        self.start()
        self.use()
        nara.run(f"chown 1234:1234 {DIRECTORIES}")
        self.upgrade_all()
        self.go_back(nara)
        self.install_over_servers(nara, self.new)
        self.restart_as_told()
        nara.run("distcloud upgrade --finish")
        wait_for("health after the upgrade", lambda: self.healthy(nara), 120, 0.5)
        self.use()
        nara.run("distcloud drill list")
        self.remove()


if __name__ == "__main__":
    if not shutil.which("lintian"):
        print("not installed: lintian")
        sys.exit(SKIPPED)
    sys.exit(follow(Upgrader(f"{os.path.abspath(sys.argv[2])}.machines", None)))
