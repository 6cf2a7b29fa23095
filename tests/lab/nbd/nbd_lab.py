"""What the tests of NBD share: a cluster that serves it, qemu-io as a client that stays, and a client of bytes."""

import json
import os
import socket
import struct
import subprocess

from cluster import Cluster, Failure, run, wait_for

MIB = 1 << 20
GROUP = 64055
GO, INFO, STRUCTURED, LIST_META_CONTEXT, SET_META_CONTEXT = 7, 6, 8, 9, 10
READ, WRITE, DISC, FLUSH, TRIM = range(5)
EPERM, EIO, EINVAL, ENOSPC = 1, 5, 22, 28


def expect(what, got, wanted=True):
    if got != wanted:
        raise Failure(f"{what}: {str(got)[:600]}, and not {str(wanted)[:300]}")


def expect_in(what, words, text):
    if words not in text:
        raise Failure(f"{what}: no '{words}' in: {text}")


def directory(server):
    return f"/run/nbd-{server.site}"


def turn_on(cluster):
    """Before the configurations are written. /run becomes the test's own."""
    run(["mount", "-t", "tmpfs", "-o", "mode=755", "run", "/run"])
    for server in cluster.of("access"):
        server.options.update(nbd="yes", nbd_group=GROUP, nbd_directory=directory(server))


def start(cluster):
    """Returns the access servers."""
    turn_on(cluster)
    cluster.start()
    return cluster.of("access")


def new_cluster(argv):
    return Cluster(argv[1], argv[2], cores=1)


def command(server, *words, well=(0,), **kw):
    """distcloud as on that server's machine."""
    done = subprocess.run([os.path.join(server.cluster.bindir, "distcloud"), "--config", server.config, *words],
                          capture_output=True, text=True, timeout=120, **kw)
    if done.returncode not in well:
        raise Failure(f"distcloud {' '.join(words)} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done


def export(server, name, *options):
    """The JSON of `distcloud nbd uri`."""
    return json.loads(command(server, "--json", "nbd", "uri", *options, f"{server.mount}/{name}").stdout)


def announce(server, name, *options):
    said = command(server, "--json", "nbd", "migrate", *options, f"{server.mount}/{name}").stdout
    return json.loads(said)["images"][0]["announced"]


def make_file(server, name, size, data=b""):
    with open(f"{server.mount}/{name}", "wb") as f:
        f.write(data)
        f.truncate(size)
        os.fsync(f.fileno())


def content(server, name, off=0, size=-1):
    with open(f"{server.mount}/{name}", "rb") as f:
        f.seek(off)
        return f.read(size)


def counters(server):
    return json.loads(server.cluster.distcloud("--json", "server", "show", str(server.id)))["nbd"]


def wait_clients(server, n):
    wait_for(f"{server} to have {n} NBD clients", lambda: counters(server)["clients"] == n)


def warnings(cluster):
    return {check["code"]: check for check in cluster.status()["checks"]}


def qemu_options(e, delay=None):
    """For -drive, or --image-opts."""
    return (f"driver={e['format']},file.driver=nbd,file.server.type=unix,file.server.path={e['socket']},"
            f"file.export={e['export']},file.reconnect-delay={e['reconnect_delay'] if delay is None else delay}")


def once(e, *commands, well=(0,)):
    """A qemu-io that comes and goes."""
    return run(["qemu-io", *["-r"] * e["read_only"], "-f", e["format"], e["uri"],
                *(word for c in commands for word in ("-c", c))], well, timeout=120)


class QemuIo:
    """One that stays. It flushes only when it is told to."""

    def __init__(self, e, delay=None):
        self.process = subprocess.Popen(["qemu-io", "-t", "writeback", "--image-opts", qemu_options(e, delay)],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0)
        self.answer()

    def answer(self):
        said = b""
        while not said.endswith(b"qemu-io> "):
            if not (more := self.process.stdout.read(4096)):
                raise Failure(f"qemu-io has ended: {said.decode()}")
            said += more
        return said.decode()

    def ask(self, line):
        self.process.stdin.write(line.encode() + b"\n")
        return self.answer()

    def do(self, line):
        if "fail" in (said := self.ask(line)):
            raise Failure(f"qemu-io's {line}: {said}")

    def quit(self):
        self.process.stdin.close()
        self.process.wait(60)

    def kill(self):
        self.process.kill()
        self.process.wait()


class Refused(Failure):
    pass


class Raw:
    """A connection of this process, with simple replies."""

    def __init__(self, path, name=None):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(120)
        self.socket.connect(path)
        expect("the greeting", self.take(18), b"NBDMAGICIHAVEOPT\0\3")
        self.socket.sendall(struct.pack(">I", 3))
        if name is not None:
            self.size = self.open(name)

    def take(self, n):
        data = bytearray()
        while len(data) < n:
            if not (more := self.socket.recv(n - len(data))):
                raise ConnectionResetError("the server has closed the connection")
            data += more
        return bytes(data)

    def option(self, code, payload=b""):
        """The payloads of its replies."""
        self.socket.sendall(b"IHAVEOPT" + struct.pack(">II", code, len(payload)) + payload)
        found = []
        while True:
            kind, length = struct.unpack(">12xII", self.take(20))
            found.append(self.take(length))
            if kind >> 31:
                raise Refused(found[-1].decode(errors="replace"))
            if kind == 1:
                return found

    def open(self, name, code=GO):
        """The size."""
        name = os.fsencode(name)
        return struct.unpack(">2xQ2x", self.option(code, struct.pack(">I", len(name)) + name + b"\0\0")[0])[0]

    def send(self, kind, off=0, length=0, data=b"", flags=0, cookie=0):
        self.socket.sendall(struct.pack(">IHHQQI", 0x25609513, flags, kind, cookie, off, length) + data)

    def reply(self):
        """(error, cookie)"""
        return struct.unpack(">4xIQ", self.take(16))

    def call(self, kind, off=0, length=0, data=b"", flags=0):
        """The error."""
        self.send(kind, off, length, data, flags)
        return self.reply()[0]

    def write(self, off, data):
        return self.call(WRITE, off, len(data), data)

    def read(self, off, length):
        expect("the error of a read", self.call(READ, off, length), 0)
        return self.take(length)

    def is_closed(self):
        try:
            while self.socket.recv(65536):
                pass
        except ConnectionResetError:
            pass
        return True

    def leave(self):
        self.send(DISC)
        self.is_closed()
        self.socket.close()


def refusal(path, name, code=GO):
    """Why this process cannot open that; "" if it can."""
    client = Raw(path)
    try:
        client.open(name, code)
    except Refused as e:
        client.socket.close()
        return str(e)
    if code == GO:
        client.leave()
    return ""


def on_mount(path):
    """A qemu-io with QEMU's locks."""
    io = object.__new__(QemuIo)
    io.process = subprocess.Popen(["qemu-io", "-f", "raw", "-t", "none", path], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, bufsize=0)
    io.answer()
    return io
