"""Builds the servers' cores with a fault in one file, and runs what should notice it."""

import fcntl
import json
import glob
import os
import resource
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from shutil import rmtree, which
from tempfile import mkdtemp
from typing import NamedTuple

from places import Fault, room_of, with_bugs

HERE = os.path.dirname(os.path.realpath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
# A test may take any time by the clock, since the machine may be busy. What goes round for ever ends after so many
# seconds of the processor, and what waits for ever after so many in which none of its processes wanted that.
PROCESSOR = 30
ASLEEP = 20
LOOK_EVERY = 1
MEMORY = 4 << 30        # resident, of one process: the simulator reserves far more than it uses
SEEDS = 60
LONG = ("store_test", "test_replica")

LAB_SECONDS = 240       # by the clock, several times what such a test takes: it ends by itself
# With large pages the simulator is quicker.
SURROUNDINGS = {"LAB_SECONDS": str(LAB_SECONDS), "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}


class Room(NamedTuple):
    """Where a fault in one of its files may be noticed, quickest first: unit tests, simulator, real servers."""
    units: str
    simulated: str | None = None    # further words for the simulator, if that has it
    lab: tuple[str, ...] = ()

    def programs(self, thorough: bool) -> Iterator[list[str]]:
        """With their words. Ten seeds of the simulator find most, and take less than some unit tests."""
        units = self.units.split()
        yield from ([unit] for unit in units if unit not in LONG)
        if self.simulated is not None:
            sim = ["sim", *self.simulated.split(), "--jobs", "1"]
            yield [*sim, "--seeds", "1-10"]
        yield from ([unit] for unit in units if unit in LONG)
        if self.simulated is not None:
            yield [*sim, "--seeds", f"11-{SEEDS}"]
            if thorough:
                yield ["sim", "--scenarios", "--seeds", "1-1", "--jobs", "1"]


ROOMS = {
    "core-server/store": Room("core_admin_test store_test", ""),
    "hint-server/catalog": Room("unit_catalog_model unit_catalog", ""),
    "access-server/volume": Room("test_rights test_names test_volume", ""),
    "common/wire": Room("unit_wire unit_stale unit_session unit_catalog", ""),
    "core-server/replica": Room("test_replica", ""),
    "hint-server/raft": Room(
        "quorum_read_index_test quorum_log_test quorum_raft_wire_test quorum_voter_test quorum_disks_test "
        "quorum_chaos_test quorum_cluster_test", ""),
    **dict.fromkeys(("hint-server/quorum", "hint-server/health", "hint-server/admin"), Room(
        "quorum_status_test quorum_disks_test "
        "quorum_registering_test quorum_follow_test quorum_orders_test quorum_chaos_test quorum_cluster_test "
        "quorum_leases_test", "")),
    "access-server/nfs": Room(
        "unit_nfs_xdr unit_nfs_rpc unit_nfs_record unit_nfs3 unit_nfs4 unit_nfs_mount unit_nfs_names "
        "unit_nfs_steps unit_nfs_opens unit_nfs_locks unit_nfs_moved unit_nfs_data unit_nfs_sessions "
        "unit_nfs_service unit_nfs_away unit_nfs_courtesy unit_nfs_listen", "--nfs"),
    "common/session": Room("unit_leave unit_session", ""),
    "common/topology": Room("unit_topology", ""),
    "common/net": Room("unit_net_frames unit_net_late unit_net", lab=("start",)),
    "access-server/fuse": Room("test_caller test_mount test_kernel_names test_resting test_next_read test_size",
                               lab=("start", "posix_random --seed 1", "kernel_io")),
    "common/base": Room("unit_base unit_log", "", ("start",)),
    "common/config": Room("unit_config", lab=("start",)),
    "common/disk": Room("disk_uring_test", lab=("start",)),
    "common/kv": Room("unit_kv", "", ("start",)),
    "common/server": Room("unit_admin unit_service unit_state_dir", lab=("start", "admin")),
    "access-server": Room("", lab=("start", "nfs_session", "restart", "admin")),
    "core-server": Room("core_admin_test", lab=("start", "restart")),
    "hint-server": Room("", lab=("start", "admin")),
    "cli": Room("ctl_codes_test", lab=("admin",)),
}
# Lab tests that have what those of a file's room do not reach. They come first.
LAB_OF_FILE = {f"access-server/{name}.c": tests for names, tests in {
    "fuse/requests/ops_sys fuse/requests/ops_data_sys fuse/requests/dirents_sys": ("durable", "posix"),
    "fuse/invalidate/moved_dirs_sys fuse/invalidate/deleted_inodes_sys fuse/inodes/told_names_sys": ("durable", "posix"),
    "fuse/requests/reply_sys fuse/invalidate/invalidate_sys": ("durable", "kernel_cache", "posix"),
    "fuse/inodes/writeback_sys": ("durable", "full_disk", "posix"),
    "fuse/session/stop_sys fuse/session/session_sys fuse/mount/mount_sys fuse/front_uv stop_uv": ("durable", "restart", "signals"),
    "fuse/inodes/known_inodes_sys fuse/inodes/forget_sys": ("known_files",),
    "fuse/invalidate/recalls_sys fuse/mount/guard_sys fuse/pages/pages_sys": ("kernel_locked",),
    "fuse/size/size_uv fuse/size/stat_helper_sys fuse/size/size_pending_sys": ("size_seen",),
    "fuse/requests/call_sys fuse/device/caller_sys": ("signals",),
    "fuse/pages/remote_read_sys": ("hypervisor_calls",),
    "nfs/front/front_uv": ("nfs_session",),
    "nfs/front/floating_ip_uv": ("nfs_address 4.2",),
}.items() for name in names.split()}
SERVERS = ("distcloud", "distcloud-access", "distcloud-core", "distcloud-hint", "access_with_bugs")
CLIENTS = ("kernel_io", "nfs_session", "distcloud-wan")


def limits() -> None:
    resource.setrlimit(resource.RLIMIT_CPU, (PROCESSOR, PROCESSOR))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    for one in signal.SIGHUP, signal.SIGINT, signal.SIGQUIT:     # what runs in the background ignores them
        signal.signal(one, signal.SIG_DFL)


def family(root: int) -> dict[int, str]:
    """A process with all below it, and their states. The workers of a unit test have sessions of their own."""
    found, below = dict[int, str](), dict[int, list[tuple[int, str]]]()
    for process in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{process}/stat") as f:
                state, parent = f.read().rpartition(") ")[2].split()[:2]
        except OSError:
            continue        # it has ended
        below.setdefault(int(parent), []).append((int(process), state))
        if int(process) == root:
            found[root] = state
    left = [root]
    while left:
        for child, state in below.get(left.pop(), []):
            found[child] = state
            left.append(child)
    return found


def resident(process: int) -> int:
    try:
        with open(f"/proc/{process}/statm") as f:
            return int(f.read().split()[1]) * resource.getpagesize()
    except OSError:
        return 0        # it has ended


class Tree:
    """A copy of the sources with a build of its own. Neither changes with a fault: the changed file goes through
    the compiler's standard input, and its object is linked in the place of the right one."""

    def __init__(self, directory: str) -> None:
        self.root = os.path.join(directory, "tree")
        self.build = os.path.join(self.root, "build/release")   # as everywhere: the compiler's cache knows it
        self.own = mkdtemp(prefix="changed.", dir=directory)    # what is built with the fault
        os.chmod(self.own, 0o755)       # lab tests act as other users, too
        self.object = os.path.join(self.own, "changed.o")
        os.makedirs(self.root, exist_ok=True)
        with open(os.path.join(directory, "lock"), "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.make()
        with open(os.path.join(self.build, "compile_commands.json")) as f:
            commands = [(os.path.relpath(c["file"], self.root), shlex.split(c["command"])) for c in json.load(f)]
        self.sources = {words[words.index("-o") + 1]: path for path, words in commands}      # of each object
        self.commands = {path: words for path, words in reversed(commands)}     # that of its own room comes first
        self.runner = next(o for o, path in self.sources.items() if path == "tests/mutants/runner.c")
        self.links = dict[str, list[str]]()
        self.sound = set[tuple[str, ...]]()     # what passes without a fault

    def make(self) -> None:
        files = subprocess.run(["git", "-C", ROOT, "ls-files", "-co", "--exclude-standard", "-z"],
                               capture_output=True, check=True).stdout
        subprocess.run(["rsync", "-lp", "--checksum", "--ignore-missing-args", "--from0", "--files-from=-", ROOT,
                        self.root], input=files, check=True)
        if not os.path.exists(os.path.join(self.build, "build.ninja")):     # which sees to itself from then on
            subprocess.run(["cmake", "-S", self.root, "-B", self.build, "-G", "Ninja",
                            "-DCMAKE_BUILD_TYPE=RelWithDebInfo"], stdout=subprocess.DEVNULL, check=True)
        units = {unit for room in ROOMS.values() for unit in room.units.split()}
        subprocess.run(["ninja", "-C", self.build, "-j1", "--quiet", *sorted(units), "sim",
                        "dc_mutants_runner", *SERVERS, *CLIENTS], check=True)

    def clear(self) -> None:
        rmtree(self.own, ignore_errors=True)

    def read(self, path: str) -> str:
        with open(os.path.join(self.root, path)) as f:
            return f.read()

    def files(self, room: str) -> list[str]:
        return sorted(path for path in self.commands if room_of(path) == room and "print" not in path)

    def plain(self, thing: str) -> bytes:
        """An object without notes about lines and files."""
        plain = os.path.join(self.own, "plain.o")
        subprocess.run(["strip", "--strip-unneeded", "-R", ".comment", "-o", plain, thing], cwd=self.build, check=True)
        with open(plain, "rb") as f:
            return f.read()

    def is_fault(self, fault: Fault) -> bool:
        """Whether it compiles, and into other code than before. Leaves the object."""
        words = self.commands[fault.path]
        at = words.index("-o")      # -o OBJECT -c SOURCE come last
        file = os.path.join(self.root, fault.path)
        name = os.path.relpath(file, self.build) if which("ccache") else file       # as the build has it in __FILE__
        # && beside || without parentheses is a warning, and warnings are errors.
        source = (f'#pragma GCC diagnostic ignored "-Wparentheses"\n#line 1 "{name}"\n'
                  + fault.planted(self.read(fault.path)))
        command = [*words[:at], "-g0", "-iquote", os.path.dirname(file), "-o", self.object, "-c", "-x", "c", "-"]

        def compiles(*more: str) -> bool:
            return subprocess.run([*command, *more], input=source.encode(), cwd=self.build,
                                  stderr=subprocess.DEVNULL).returncode == 0
        # An index that is too large ends the program, as in the build with that sanitizer.
        return (compiles() and self.plain(self.object) != self.plain(words[at + 1])
                and compiles("-fsanitize=bounds", "-fsanitize-undefined-trap-on-error"))

    def last_command(self, target: str) -> list[str]:
        if target not in self.links:
            said = subprocess.run(["ninja", "-C", self.build, "-t", "commands", "-s", target], capture_output=True,
                                  text=True, check=True)
            self.links[target] = shlex.split(said.stdout)
        return self.links[target]

    def link_command(self, program: str) -> list[str]:
        command = self.last_command(f"bin/{program}")
        words = command[command.index("&&") + 1:]
        return words[:words.index("&&")]

    def archive(self, path: str) -> str:
        """The library of a file, with the changed object. Returns its name."""
        command = self.commands[path]
        folder = command[command.index("-o") + 1].partition(".dir/")[0] + ".dir/"       # .../dc_NAME.dir/
        parts = [os.path.join(self.build, o) for o, source in self.sources.items()
                 if o.startswith(folder) and source != path]
        name = os.path.basename(folder[:-len(".dir/")])
        library = os.path.join(self.own, f"lib{name}.a")
        if os.path.exists(library):
            os.unlink(library)
        subprocess.run(["ar", "rcsT", library, self.object, *parts], check=True)
        return name

    def link(self, program: str, path: str, name: str) -> bool:
        """A program with the changed object, or without a path the right one; False if it has no such thing."""
        words = self.link_command(program)
        library, room = os.path.join(self.own, f"lib{name}.a"), f"tests/sim/{name}.o"
        if room in words:       # the simulator has some libraries as one object each, which hides names
            whole = os.path.join(self.own, "room.o")
            subprocess.run(["ld", "-r", "-S", "-o", whole, "--whole-archive", library], cwd=self.build, check=True)
            names = [word for word in self.last_command(room) if word.startswith("--keep-global-symbol=")]
            subprocess.run(["objcopy", "--wildcard", *names, whole], check=True)
            library = whole
        changed = [self.object if self.sources.get(word) == path else
                   library if word == room or os.path.basename(word) == f"lib{name}.a" else word for word in words]
        if changed == words and path:
            return False
        changed[changed.index("-o") + 1] = os.path.join(self.own, program)
        quick = ["-fuse-ld=lld"] if which("ld.lld") else []
        if any(word.endswith("/teardown.c.o") for word in words):       # unit tests
            quick.append(self.runner)
        subprocess.run([*changed, *quick, "-Wl,-S"], cwd=self.build, check=True)
        return True

    def link_with_bugs(self, fault: Fault) -> bool:
        """access_with_bugs, with the fault in a copy that has the planted bugs, too. Its object comes before the
        libraries, so theirs is left out."""
        source = with_bugs(fault.path, fault.planted(self.read(fault.path)))
        if source is None or not fault.path.startswith("access-server/fuse/"):      # as far as its tests go
            return False
        words, copy = self.commands[fault.path], os.path.join(self.own, "with_bugs.o")
        subprocess.run([*words[:words.index("-o")], "-g0", "-w", "-o", copy, "-c", "-x", "c", "-"],
                       input=source.encode(), cwd=self.build, check=True)
        words = self.link_command("access_with_bugs")
        at = words.index("-o")
        subprocess.run([*words[:at], copy, "-o", os.path.join(self.own, "access_with_bugs"), *words[at + 2:]],
                       cwd=self.build, check=True)
        return True

    def ends(self, *words: str, patience: int = ASLEEP) -> int | None:
        """The exit code; None if it waits for ever."""
        process = subprocess.Popen(words, cwd=self.own, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                   preexec_fn=limits, env={**os.environ, **SURROUNDINGS})
        asleep = 0
        try:
            while asleep < patience:
                try:
                    return process.wait(LOOK_EVERY)
                except subprocess.TimeoutExpired:
                    states = family(process.pid)
                    if any(resident(one) > MEMORY for one in states):
                        return -signal.SIGKILL
                    wanting = any(state in "RD" for state in states.values())
                    asleep += 0 if wanting else LOOK_EVERY
            return None
        finally:
            if process.returncode is None:
                for one in family(process.pid):
                    with suppress(ProcessLookupError):
                        os.kill(one, signal.SIGKILL)
                process.wait()

    def fails(self, program: str, *words: str) -> bool:
        """With the fault, and the first time that it does, not without it."""
        if self.passes(program, *words):
            return False
        if (program, *words) not in self.sound:
            self.link(program, "", "")
            if not self.passes(program, *words):
                raise SystemExit(f"{program} {' '.join(words)} fails without any fault")
            self.sound.add((program, *words))
        return True

    def passes(self, program: str, *words: str) -> bool:
        """One that waits for ever has to do so twice."""
        code = self.ends(os.path.join(self.own, program), *words)
        if code is None:
            print(f"{program} {' '.join(words)}: no end", flush=True)
            code = self.ends(os.path.join(self.own, program), *words)
        return code == 0

    def right_servers(self) -> None:
        for old in (*SERVERS, *CLIENTS):
            with suppress(FileNotFoundError):
                os.unlink(os.path.join(self.own, old))

    def lab_fails(self, test: str) -> bool:
        if self.lab(test):
            return False
        if (test,) not in self.sound:
            self.right_servers()
            if not self.lab(test):
                raise SystemExit(f"the lab test {test} fails without any fault")
            self.sound.add((test,))
        return True

    def lab(self, test: str) -> bool:
        """A lab test with the servers that link() left, and the right ones in the place of all others."""
        for program in (*SERVERS, *CLIENTS):
            if not os.path.exists(os.path.join(self.own, program)):
                os.symlink(os.path.join(self.build, "bin", program), os.path.join(self.own, program))
        script, *words = test.split()
        path, = glob.glob(f"{glob.escape(self.root)}/tests/lab/*/{script}.py")
        return self.ends(sys.executable, path, self.own, os.path.join(self.own, "lab"), *words, patience=2 * LAB_SECONDS) == 0

    def notices(self, fault: Fault, thorough: bool) -> str:
        """The first test that fails with the object that is_fault() left, or nothing."""
        room = ROOMS[fault.room()]
        name = self.archive(fault.path)
        self.right_servers()
        linked = dict[str, bool]()
        for program, *words in room.programs(thorough):
            if program not in linked:
                linked[program] = self.link(program, fault.path, name)
            if linked[program] and self.fails(program, *words):
                return " ".join((program, *words))
        if room.lab:
            linked |= {server: self.link(server, fault.path, name) for server in SERVERS}
            linked["access_with_bugs"] = self.link_with_bugs(fault)
            tests = list(dict.fromkeys((*LAB_OF_FILE.get(fault.path, ()), *room.lab)))
            for test in tests if thorough else tests[:1]:
                if self.lab_fails(test):
                    return f"lab_{test}"
        if not any(linked.values()):
            raise SystemExit(f"{fault.path}: no test of its room has it")
        return ""
