"""What a release from 0.4.0 on does unattended: the trash, a schedule of the cluster and a nightly backup job, all in /upkeep, and
mail about their problems. What the machine with the timers has stored lies beside the servers' directories, with the job's
target. Prepared is the part of the release, and Continued that of today's programs."""

import contextlib
import email
import email.policy
import json
import os
import shutil
import subprocess
import time

from lab.posix.posix_calls import expect, write
from lab.released.released_dump import compare, digest, dump
from lab.released.released_images import SIZE, Disk, clock_of
from lab.snapshots.images import is_not_yet, names, read
from cluster import Failure, wait_for

TOP, MACHINE = "upkeep", "machine"
JOBS = f"{MACHINE}/backups.json"
TARGET = "/var/backups"     # a chain goes on only under the same path
POLICY = {"trash": "7d", "scrub-every": "60d", "rebuild-after": "2d"}
NIGHTS = ["2020-01-01", "2020-01-02"]     # every later clock finds the schedule and the job overdue
KEEP = len(NIGHTS)
ADDRESS = "ops@example.org"
WARNINGS = {"schedule-unattended": f"no machine has run the schedule of /{TOP}/scheduled",
            "guest-backup-stopped": f"the nightly backup of /{TOP}/guests by kept has had no result"}
WARNING_DELAY = 3     # seconds, with --after 1s
ON_MACHINE = f"""hostname kept && mount --bind sbin /usr/local/sbin && mount --bind target {TARGET} && mount --bind run /run &&
exec "$@" """


class Machine:
    """That of the first hint server. Its commands have a name, a /run, a sendmail and a target of their own."""

    def __init__(self, cluster):
        self.cluster, self.root, self.clock = cluster, f"{cluster.root}/{MACHINE}", {}
        self.top = f"{cluster.mount(cluster.sites[1])}/{TOP}"
        for name in ("sbin", "target", "run"):
            os.makedirs(f"{self.root}/{name}", exist_ok=True)
        write(f"{self.root}/sbin/sendmail", b"#!/bin/sh\n{ cat; printf '\\0'; } >>/usr/local/sbin/mails\n")
        os.chmod(f"{self.root}/sbin/sendmail", 0o755)

    def command(self, *words, well=(0,)):
        """Its JSON."""
        def answered():
            done = subprocess.run(argv, cwd=self.root, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=600)
            if done.returncode not in well and not is_not_yet(done.stderr):
                raise Failure(f"{words} ends with {done.returncode}:\n{done.stdout}{done.stderr}")
            return done.returncode in well and done
        argv = ["unshare", "--mount", "--uts", "sh", "-c", ON_MACHINE, "sh", "env", *map("=".join, self.clock.items()),
                os.path.abspath(f"{self.cluster.bindir}/distcloud"), "--config", f"{self.root}/distcloud.conf", "--json",
                *map(str, words)]
        return json.loads(wait_for(f"the servers to be ready for {words}", answered, 60, 0.5).stdout or "null")

    def mailed(self, kind, words=""):
        """How often it has mailed such a line, whichever release ran."""
        path = f"{self.root}/sbin/mails"
        mails = [email.message_from_bytes(text, policy=email.policy.default)
                 for text in (read(path).split(b"\0")[:-1] if os.path.exists(path) else [])]
        return sum(line.startswith(f"{kind}: {words}") for mail in mails if mail["To"] == ADDRESS
                   for line in mail.get_content().splitlines())

    def notify(self):
        self.command("--timeout", "60s", "notify", "run")

    def until_mailed(self, kind):
        wait_for(f"mail with '{kind}:' of {list(WARNINGS)}",
                 lambda: self.notify() or all(self.mailed(kind, words) for words in WARNINGS.values()), 120, 0.2)

    def warnings(self):
        return {check["code"] for check in self.cluster.status()["checks"]} & set(WARNINGS)

    def policy(self):
        return {key: value for key, value in self.command("policy", "show").items()
                if key.startswith(tuple(name.replace("-", "_") for name in POLICY))}

    def trash(self):
        return sorted([e["id"], e["path"]] for e in self.command("trash", "list", f"/{TOP}")["entries"])


def lasting(tree):
    """What neither a deletion nor a restore may change in a dump."""
    fields = ("mode", "ino", "uid", "gid", "size", "xattrs", "target", "content")
    return {key: {field: entry.get(field) for field in fields if field != "size" or "entries" not in entry}
            for key, entry in tree.items()}


# --- by the release ---

class Prepared(Machine):
    def __init__(self, cluster):
        """Before the cluster's first start."""
        super().__init__(cluster)
        os.symlink("../distcloud.conf", f"{self.root}/distcloud.conf")
        os.symlink(os.path.relpath(cluster.of("hint")[0].config, self.root), f"{self.root}/hint.conf")
        self.expected = {"runs": {}}
        for night in NIGHTS:
            with self.on(night):
                if night == NIGHTS[0]:
                    self.set_up()
                self.pass_night()

    @contextlib.contextmanager
    def on(self, night):
        """The cluster's schedules go by the clocks of its servers."""
        self.clock = clock_of(night)
        for server in self.cluster.servers:
            server.popen = lambda argv, **kw: subprocess.Popen(argv, start_new_session=True, env={**os.environ, **self.clock}, **kw)
        self.cluster.start()
        self.cluster.wait_healthy()
        yield
        expect("servers that did not stop", self.cluster.stop(60) or [], [])
        for server in self.cluster.servers:
            del server.popen
        self.clock = {}

    def set_up(self):
        self.scheduled, self.guest = (Disk(self.cluster, f"/{TOP}/{name}/vm/disk", SIZE, SIZE // 2) for name in ("scheduled", "guests"))
        for name, value in POLICY.items():
            self.command("policy", "set", f"--{name}", value, "--yes")
        self.command("snapshot", "schedule", f"{self.top}/scheduled", "--each", "--every", "day", "--keep", KEEP, well=(1,))
        self.command("backup", "schedule", f"{self.top}/guests", "--each", "--to", TARGET, "--keep", KEEP,
                     "--full-every", "36500d", well=(1,))     # neither has a timer

    def pass_night(self):
        self.command("snapshot", "run", f"{self.top}/scheduled")
        (row,) = self.command("backup", "run")
        self.expected["runs"][row["run"]] = digest(bytes(self.guest.bytes))
        for disk in (self.scheduled, self.guest):
            disk.scribble(3)

    def delete_guest(self):
        disk = Disk(self.cluster, f"/{TOP}/deleted/disk", SIZE, SIZE // 2)
        disk.take("before")
        disk.scribble(3)
        os.chown(disk.at(), 1001, 50)
        os.symlink("disk", f"{self.top}/deleted/boot")
        os.setxattr(f"{self.top}/deleted", "user.note", b"kept")
        with open(disk.at(), "r+b") as f:
            os.fsync(f.fileno())
        self.expected["deleted"] = lasting(dump(f"{self.top}/deleted", visitors=()))
        shutil.rmtree(f"{self.top}/deleted")
        os.fsync(directory := os.open(self.top, os.O_RDONLY))
        os.close(directory)

    def go_on(self, reboots):
        """In the present. After a reboot the machine has only the copy of the mail's state."""
        self.delete_guest()
        self.command("notify", "set", "--after", "1s", ADDRESS)
        self.notify()
        self.command("notify", "test")
        self.until_mailed("warning")
        self.expected.update(policy=self.policy(), trash=self.trash())
        write(f"{self.root}/expected.json", json.dumps(self.expected, indent=1).encode())
        if reboots:
            shutil.rmtree(f"{self.root}/run")


# --- by today's programs ---

class Continued(Machine):
    def __init__(self, cluster):
        super().__init__(cluster)
        self.expected = json.loads(read(f"{self.root}/expected.json"))
        self.guest = f"{self.top}/guests/vm/disk"

    def mail_counts(self, kind):
        return [self.mailed(kind, words) for words in WARNINGS.values()]

    def as_left(self):
        expect("the policy", self.policy(), self.expected["policy"])
        expect("the trash", self.trash(), self.expected["trash"])
        wait_for("status to miss the schedule and the job", lambda: self.warnings() == set(WARNINGS), 60, 0.2)
        self.repeats_no_mail()
        self.schedule_goes_on()
        self.job_goes_on()
        self.until_mailed("ended")
        expect("the mails of begins and ends", (self.mail_counts("warning"), self.mail_counts("ended")), ([1, 1], [1, 1]))

    def repeats_no_mail(self):
        """It looks for longer than a new warning would have to last."""
        self.notify()
        end = time.monotonic() + WARNING_DELAY + 1
        while time.monotonic() < end:
            time.sleep(0.2)
            self.notify()
        expect("the mails of both releases", (self.mail_counts("warning"), self.mailed("test")), ([1, 1], 1))

    def schedule_goes_on(self):
        """The first turn after a pause prunes nothing."""
        disk = f"{self.top}/scheduled/vm/disk"
        self.command("snapshot", "run", f"{self.top}/scheduled")
        *old, new = names(self.cluster, disk)
        expect("the schedule's earlier snapshots", old, [f"daily-{night}" for night in NIGHTS])
        expect(f"whether {new} has the disk", read(f"{self.top}/scheduled/vm/.snapshots/{new}/disk") == read(disk), True)

    def job_goes_on(self):
        runs = self.expected["runs"]
        (row,) = self.command("backup", "run")
        expect("why a new chain begins", row["new_chain"], None)
        runs[row["run"]] = digest(read(self.guest))
        self.command("backup", "verify", TARGET)
        expect("the runs in the target", sorted(row["run"] for row in self.command("backup", "list", TARGET, "vm")), sorted(runs))
        for name, wanted in runs.items():
            place = f"{self.cluster.root}/restored-{name}"
            self.command("backup", "restore", TARGET, "vm", name, "--to", place)
            expect(f"the disk of run {name}", digest(read(f"{place}/disk")), wanted)
            shutil.rmtree(place)

    def after_finish(self):
        self.command("trash", "restore", f"/{TOP}/deleted")
        compare("out of the trash", lasting(dump(f"{self.top}/deleted", visitors=())), self.expected["deleted"])
        with open(self.guest, "r+b") as f:
            f.write(b"written at the new level")
        self.job_goes_on()
