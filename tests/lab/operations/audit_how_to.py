#!/usr/bin/env python3
"""Follows docs/how-to/audit-log.md with a journald and two rsyslog daemons of the test's own. There is no systemd, so the test
starts them where the page calls systemctl, and connects the hint servers to the journal. The two daemons are in
different time zones. The journal is on a disk of its own, a copy of which shows what a power cut would leave.

usage: audit_how_to.py BINDIR DIRECTORY
"""

import contextlib
import datetime
import os
import pathlib
import subprocess
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.pages import Page, shows
from cluster import Cluster, Failure, main_guard, run, wait_for

JOURNAL = "/run/systemd/journal"
DISK = "/run/journal.img"
RESTART = "systemctl restart rsyslog\n"


def start(daemons, *argv):
    daemons.callback(daemons.enter_context(subprocess.Popen(argv)).kill)


def start_journald(daemons):
    for private in ("/run", "/var/log", "/var/spool/rsyslog", "/etc/rsyslog.d", "/etc/systemd"):
        run(["mount", "-t", "tmpfs", "private", private])
    pathlib.Path("/etc/systemd/journald.conf").write_text("[Journal]\nReadKMsg=no\nAudit=\nForwardToSyslog=yes\n")
    run(["sh", "-ec", f"mkfs.ext4 -q {DISK} 64M; mkdir /var/log/journal; mount -o loop {DISK} /var/log/journal"])
    start(daemons, "/lib/systemd/systemd-journald")
    wait_for("journald", lambda: os.path.exists(f"{JOURNAL}/dev-log") and os.path.exists(f"{JOURNAL}/stdout"))
    run(["journalctl", "--flush"])
    os.environ["DISTCLOUD_AUDIT_SOCKET"] = f"{JOURNAL}/dev-log"


def start_rsyslog(daemons, step, socket, zone):
    run(["sh", "-ec", step.commands.removesuffix(RESTART)])
    written, = pathlib.Path("/etc/rsyslog.d").iterdir()
    config = pathlib.Path(f"/run/{step.place}.conf")
    config.write_text(f'module(load="imuxsock" SysSock.Name="{socket}")\n$WorkDirectory /var/spool/rsyslog\n'
                      f"*.* /var/log/{step.place}\n{written.read_text()}")
    written.unlink()
    run(["rsyslogd", "-N1", "-f", str(config)])
    start(daemons, "env", f"TZ={zone}", "rsyslogd", "-n", "-iNONE", "-f", str(config))
    wait_for("rsyslog", lambda: os.path.exists(socket))


def follow(page, step):
    def said():
        return run(["sh", "-ec", step.commands], (0,) if step.shown is None else (0, 1, 2))
    try:
        wait_for("the page's output", lambda: shows(step.shown, said()), 90, 0.5)
    except Failure:
        raise page.differs(step, said()) from None


def power_cut(cluster):
    cluster.distcloud("rebuild", "pause", "2h")
    left = run(["sh", "-ec", f"cp {DISK} /run/cut.img; mkdir /run/cut; mount -o loop /run/cut.img /run/cut; "
                "journalctl -D /run/cut -t distcloud-audit -n 2 || true; umount /run/cut"])
    if not shows("...\n... started ... rebuild pause 2h\n... finished ... exit=0: rebuild pause\n", left):
        raise Failure(f"after a power cut the journal has:\n{left}")


def test(cluster):
    page = Page("how-to/audit-log")
    os.environ.update(PATH=f"{cluster.bindir}:{os.environ['PATH']}:/usr/sbin", DISTCLOUD_CONFIG=f"{cluster.root}/distcloud.conf")
    run(["ip", "address", "add", "192.0.2.50/32", "dev", "lo"])
    for hint in cluster.of("hint"):
        hint.popen = lambda argv, **kw: subprocess.Popen(["systemd-cat", "-t", "distcloud-hint", *argv], **kw)
    with contextlib.ExitStack() as daemons:
        start_journald(daemons)
        cluster.start()
        cluster.demand_tls()
        for step in page.take("1."):
            follow(page, step)
        power_cut(cluster)
        collector, sender = page.take("2.")
        change, result = page.take("3.")
        start_rsyslog(daemons, sender, f"{JOURNAL}/syslog", "JST-9")
        began = time.time()
        follow(page, change)
        start_rsyslog(daemons, collector, "/run/collector", "UTC0")     # late, so the lines have to wait in the queue
        follow(page, result)
        for line in pathlib.Path("/var/log/distcloud-audit.log").read_text().splitlines():
            if abs(datetime.datetime.fromisoformat(line.split()[0]).timestamp() - began) > 1800:
                raise Failure(f"the log server has a wrong time: {line}")
    page.check_all_taken()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1)))
