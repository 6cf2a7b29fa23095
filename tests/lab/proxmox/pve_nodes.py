"""Nodes of Proxmox VE, as far as storage goes. Each has a mount namespace and a host name, in which our package is
installed beside a storage layer, and one site's datastore is mounted. The nodes of a cluster share /etc/pve.
The test has a /run of its own.

The storage layer is the stand-in of this folder. With PVE_VERSION=8 or 9 it is the real one, from the checkouts
$PVE_SOURCES/$PVE_VERSION/pve-storage and pve-common."""

import contextlib
import json
import os
import re
import select
import shutil
import subprocess

from lab import folders
from lab.monitoring.watching import expect
from lab.snapshots.images import is_not_yet
from cluster import Failure, mounts, run, wait_for
from qemu import die_with_parent

HERE = os.path.dirname(os.path.realpath(__file__))
VERSION = int(os.environ.get("PVE_VERSION", 9))
IS_REAL = "PVE_VERSION" in os.environ
# What the real storage layer loads, and a directory storage never calls.
UNUSED = ("APIClient::LWP", "DataCenterConfig", "RADOS", "SSHInfo", "Systemd")
TAKE_SNAPSHOTS = ("volume_snapshot", "volume_rollback_is_possible", "volume_snapshot_rollback", "vdisk_clone")

ENTER = """set -e
hostname "$NAME"
mount --move "$MOUNT" "$DATASTORE"
[ -z "$SECOND" ] || mount --bind "$SECOND" "${DATASTORE}2"
for other in $OTHERS; do umount --lazy --no-canonicalize --no-mtab "$other" || true; done    # in this namespace alone
mount -t overlay -o "lowerdir=$TREE/usr:/usr" usr /usr
mount -t overlay -o "lowerdir=$TREE/etc:/etc" etc /etc
mount --bind "$PVE" /etc/pve
mount --bind "$CONFIG" /etc/distcloud
mkdir -p /run/distcloud-proxmox
mount -t tmpfs -o mode=700 run /run/distcloud-proxmox
exec perl -T "$DAEMON"
"""


def install(cluster, tree):
    """Fills the tree that lies over a node's /usr and /etc."""
    package = run([f"{folders.SOURCE}/cli/proxmox/package", cluster.root]).strip()
    run(["dpkg-deb", "--raw-extract", package, tree])
    perl = f"{tree}/usr/share/perl5/PVE"
    layers = [f"{HERE}/standin/PVE"]
    if IS_REAL:
        sources = f"{os.environ.get('PVE_SOURCES') or '$PVE_SOURCES'}/{VERSION}"
        layers = [f"{sources}/{name}/src/PVE" for name in ("pve-common", "pve-storage")]
        expect(all(map(os.path.isdir, layers)), f"{sources} must have pve-common and pve-storage: see cli/proxmox/README.md")
    for layer in (*layers, f"{HERE}/pmxcfs/PVE", f"{HERE}/node/PVE"):
        shutil.copytree(layer, perl, dirs_exist_ok=True)
    for module in UNUSED if IS_REAL else ():
        write(f"{perl}/{module.replace('::', '/')}.pm", f"package PVE::{module};\n1;\n")
    if IS_REAL:
        write(f"{perl}/RPCEnvironment.pm", "package PVE::RPCEnvironment;\nuse parent 'PVE::RESTEnvironment';\n1;\n")
    os.symlink("/bin/true", f"{tree}/usr/sbin/udevadm")     # the real layer waits for udev whenever a device has changed
    for name in "qm", "pct":
        shutil.copy(f"{HERE}/qm.pl", f"{tree}/usr/sbin/{name}")
    os.symlink("/usr/bin/qemu-system-x86_64", f"{tree}/usr/sbin/kvm")
    os.symlink(f"{cluster.bindir}/distcloud", f"{tree}/usr/sbin/distcloud")
    os.makedirs(f"{tree}/etc/pve")
    os.makedirs(f"{tree}/etc/distcloud")


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path + ".new", "w", encoding="latin-1") as f:
        f.write(text)
    os.rename(path + ".new", path)


def read(path):
    with contextlib.suppress(FileNotFoundError), open(path, encoding="latin-1") as f:
        return f.read()
    return None


class Node:
    def __init__(self, cluster, pve, name, site, second=None):
        """pve: the name of its Proxmox cluster. second: a further access server, whose mount it gets as datastore2."""
        self.second = second
        self.name, self.site, self.mount = name, site, cluster.mount(site)
        self.pve, self.etc = pve, f"{cluster.root}/pve-{pve}"
        self.datastore, self.tree = f"{cluster.root}/datastore", f"{cluster.root}/tree"
        if not os.path.exists(self.tree):
            install(cluster, self.tree)
            os.mkdir(self.datastore)
            os.mkdir(f"{self.datastore}2")
        write(f"{self.etc}/pve-root-ca.pem", f"the authority of {pve}\n")
        config = read(cluster.of("access", site)[0].config).replace(f"mount = {self.mount}", f"mount = {self.datastore}")
        write(f"{cluster.root}/etc-{name}/distcloud.conf", self.config_of_two(cluster) if second else config)
        self.set_quorate(True)
        self.in_task = self.ends_task = False
        for kind in "qemu-server", "lxc":
            os.makedirs(f"{self.etc}/nodes/{name}/{kind}", exist_ok=True)
        enter = ["unshare", "--mount", "--uts", "sh", "-c", ENTER]
        self.process = subprocess.Popen(
            cluster.network.command(site, enter) if hasattr(cluster, "network") else enter,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            preexec_fn=die_with_parent,
            env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "NAME": name, "MOUNT": self.mount, "DATASTORE": self.datastore,
                 "OTHERS": " ".join(place for place, _ in mounts() if place != self.mount), "TREE": self.tree,
                 "SECOND": second.mount if second else "", "DISTCLOUD_AUDIT_SOCKET": "/nonexistent/log",
                 "PVE": self.etc, "CONFIG": f"{cluster.root}/etc-{name}", "DAEMON": f"{HERE}/daemon.pl"})
        self.within = ["nsenter", "--target", str(self.process.pid), "--mount", "--uts", "--net"]
        self.ask("volume_has_feature", "copy", "/")     # it has started

    def config_of_two(self, cluster):
        servers = {"": cluster.of("access", self.site)[0], "2": self.second}
        lines = [*cluster.common_config(), "[machine]", f"address = {servers[''].address.split(':')[0]}",
                 *(f"access{n} = {server.id} {self.datastore}{n}" for n, server in servers.items())]
        for n, server in servers.items():
            lines += [f"[server access{n}]", *(f"{key} = {value}" for key, value in server.options.items())]
        return "\n".join(lines) + "\n"

    def set_quorate(self, quorate, name=None):
        write(f"{self.etc}/.members", json.dumps({"cluster": {"name": name or self.pve, "quorate": int(quorate)}}))

    def begin(self, name, *arguments, task=True, migrated_from=None, container=None, api=False, worker=None):
        """task: as a task of Proxmox VE calls, and not as its status daemon or a request of the GUI.
        container: as the hook does that LXC runs at the start of this one. api: in the daemon of the API, and not in a command.
        worker: the task's type and guest, as in qmstart:100."""
        print(json.dumps({"name": name, "arguments": arguments, "task": int(task), "migrated_from": migrated_from,
                          "container": container, "api": int(api), "more": int(self.in_task), "worker": worker}),
              file=self.process.stdin, flush=True)
        self.ends_task = task and not self.in_task

    def line(self):
        line = self.process.stdout.readline()
        expect(line, f"the daemon of {self.name} has ended")
        return json.loads(line)

    def answer(self):
        answer = self.line()
        if "ended" in answer:
            self.in_task = False
            return {"result": None, "error": f"the task has ended with wait status {answer['ended']}", "warnings": []}
        expect(not self.ends_task or self.line() == {"ended": 0}, "the task has not ended well")
        return answer

    def is_silent_for(self, seconds):
        return not select.select([self.process.stdout], [], [], seconds)[0]

    @contextlib.contextmanager
    def task(self):
        """One task makes all calls meanwhile. Gives its process id."""
        self.in_task = True
        yield self("pid")
        if self.in_task:
            self.in_task = False
            self("pid")

    def ask(self, *call, **how):
        """{result, error, warnings}"""
        def answered():
            self.begin(*call, **how)
            answer = self.answer()
            return not (call[0] in TAKE_SNAPSHOTS and is_not_yet(answer["error"])) and answer
        return wait_for(f"the servers to be ready for {call}", answered, 60, 0.5)

    def __call__(self, *call, **how):
        answer = self.ask(*call, **how)
        expect(not answer["error"] and not answer["warnings"], f"{self.name}: {call} gives {answer}")
        return answer["result"]

    def refuses(self, why, *call, **how):
        answer = self.ask(*call, **how)
        expect(re.search(why, answer["error"]), f"{self.name}: {call} should fail with '{why}', but gives {answer}")

    def patiently(self, *call):
        """As the GUI calls, again if a busy machine has been too slow."""
        def answered():
            answer = self.ask(*call, task=False)
            return "does not answer" not in str(answer) and answer
        answer = wait_for(f"an answer to {call}", answered, 120)
        expect(not answer["error"] and not answer["warnings"], f"{self.name}: {call} gives {answer}")
        return answer["result"]

    def poll(self):
        return self.patiently("storage_info", None, 1)

    def add(self, storage, **options):
        self("create", {"storage": storage, "type": "distcloud", **options})
        return self.directory(storage)

    def directory(self, storage):
        return re.search(rf"^\w+: {storage}\n(?:\t.*\n)*?\tpath (.*)", read(f"{self.etc}/storage.cfg"), re.M).group(1)

    def outside(self, path):
        """Where the test finds a path of this node."""
        if self.second and path.startswith(f"{self.datastore}2/"):
            return self.second.mount + path.removeprefix(f"{self.datastore}2")
        expect(path.startswith(self.datastore + "/"), f"{path} is not on the datastore")
        return self.mount + path[len(self.datastore):]

    def file(self, volid, snapshot=None):
        return self.outside(self("path", volid, snapshot))

    def config_path(self, vmid, kind="qemu-server"):
        return f"{self.etc}/nodes/{self.name}/{kind}/{vmid}.conf"

    def configure(self, vmid, text, storage, kind="qemu-server"):
        """Writes a guest's configuration, and polls until the storage has a copy."""
        write(self.config_path(vmid, kind), text)
        copy = self.outside(f"{self.directory(storage)}/guests/{vmid}.json")
        wait_for(f"a copy of guest {vmid}", lambda: self.poll() and json.loads(read(copy) or "{}").get("config") == text, 120, 0.2)
        self.wait_idle()    # the last poll has begun another copy, which could replace a later one

    def run(self, *argv, well=(0,)):
        return run([*self.within, *map(str, argv)], well)

    def command(self, *arguments, refused=None):
        said = self.run("/usr/sbin/distcloud-proxmox", *arguments, well=(1, 64) if refused else (0,))
        if refused and not re.search(refused, said):
            raise Failure(f"distcloud-proxmox {arguments} should fail with '{refused}', but says: {said}")
        expect(" line " not in said, f"Perl complains: {said}")
        return re.sub(r"(?m)^still waiting for the datastore.*\n", "", said)     # a busy machine

    def processes(self):
        """The ids of all on this node, by command line."""
        found = {}
        own = os.readlink(f"/proc/{self.process.pid}/ns/uts")
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if os.readlink(f"/proc/{pid}/ns/uts") == own:
                    found[int(pid)] = read(f"/proc/{pid}/cmdline")
        return found

    def wait_idle(self):
        wait_for("the plug-in's processes to end", lambda: all(
            pid == self.process.pid or "qemu-system" in (line or "") for pid, line in self.processes().items()), 60)

    def end(self):
        self.process.kill()
        self.process.wait()


def tree_of(directory):
    return sorted(os.path.relpath(os.path.join(at, name), directory)
                  for at, directories, files in os.walk(directory) for name in directories + files)


class Content:
    """What a raw disk should hold. Each write puts new bytes at its start, its end and somewhere between."""

    def __init__(self, size, data=None):
        self.data = bytearray(data or size)

    def copy(self):
        return Content(0, self.data)

    def write(self, path):
        size = len(self.data)
        with open(path, "r+b", buffering=0) as f:
            for at in 0, int.from_bytes(os.urandom(4), "big") % (size - 9000), size - 9000:
                self.data[at:at + 9000] = os.urandom(9000)
                os.pwrite(f.fileno(), self.data[at:at + 9000], at)
            os.fsync(f.fileno())
        return self

    def check(self, path):
        with open(path, "rb") as f:
            expect(f.read() == self.data, f"{path} has other content")
