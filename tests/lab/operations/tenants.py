"""Members of projects, and a small client of NFS 3."""

import json
import socket
import struct

from lab.monitoring.watching import host

MIB = 1 << 20
NFS, MOUNT, STALE = 100003, 100005, 70


def show(cluster, name):
    return json.loads(cluster.distcloud("--json", "project", "show", name))


def becomes_member(cluster, site):
    access = cluster.of("access", site)[0]
    access.stop()
    access.options["project"] = f"{show(cluster, 'geo')['number']} geo"
    access.write_config()
    access.start()
    cluster.wait_mounted(sites=[site])
    return access.mount


def opaque(data):
    return struct.pack(">I", len(data)) + data + bytes(-len(data) % 4)


class NfsClient:
    def __init__(self, server, address):
        self.socket, self.xid = socket.create_connection((host(server), 2049), 30, (address, 0)), 0
        self.session, self.sequence = b"", 0

    def call(self, program, version, procedure, args):
        """The status, and what follows it."""
        self.xid += 1
        call = struct.pack(">7I", self.xid, 0, 2, program, version, procedure, 1) + opaque(bytes(20)) + bytes(8) + args
        self.socket.sendall(struct.pack(">I", 1 << 31 | len(call)) + call)
        (length,) = struct.unpack(">I", self.socket.recv(4, socket.MSG_WAITALL))
        reply = self.socket.recv(length & ~(1 << 31), socket.MSG_WAITALL)
        return int.from_bytes(reply[24:28], "big"), reply[28:]

    def handle(self, *call):
        status, rest = self.call(*call)
        return None if status else rest[4:4 + int.from_bytes(rest[:4], "big")]

    def mount(self, path):
        return self.handle(MOUNT, 3, 1, opaque(path.encode()))

    def lookup(self, directory, name):
        return self.handle(NFS, 3, 3, opaque(directory) + opaque(name.encode()))

    def compound(self, *ops):
        return self.call(NFS, 4, 1, struct.pack(">3I", 0, 1, len(ops)) + b"".join(ops))

    def status4(self, *ops):
        """Of these operations, in a session."""
        if not self.session:
            given = self.compound(struct.pack(">IQ", 42, 1) + opaque(str(id(self)).encode()) + bytes(12))[1][16:28]
            channel = struct.pack(">7I", 0, 8192, 8192, 1024, 8, 1, 0)
            self.session = self.compound(struct.pack(">I", 43) + given + bytes(4) + channel * 2 + bytes(8))[1][16:32]
        self.sequence += 1
        return self.compound(struct.pack(">I", 53) + self.session + struct.pack(">4I", self.sequence, 0, 0, 0), *ops)[0]
