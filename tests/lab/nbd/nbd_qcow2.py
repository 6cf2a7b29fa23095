#!/usr/bin/env python3
"""qcow2 with lazy refcounts by NBD. After a crash QEMU repairs an image with little memory, and the guest still grows it a
hundredfold and takes internal snapshots. Only a dirty image gets a smaller size. A client keeps its size when it reconnects,
and the target of a migration gets the largest.

usage: nbd_qcow2.py BINDIR DIRECTORY
"""

import os
import struct
import subprocess
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nbd import nbd_lab as lab
from lab.nbd.dirty_qcow2 import GIB, LARGEST, TIB, crash, create
from lab.nbd.nbd_lab import INFO, MIB, QemuIo, Raw, expect, expect_in, export
from lab.restart import successors
from cluster import main_guard, run

DIRTY_BYTE = 79


def told(e):
    """The size, which NBD_OPT_INFO and NBD_OPT_GO agree on."""
    client = Raw(e["socket"])
    size = client.open(e["export"], INFO)
    expect("the size at the opening", client.open(e["export"]), size)
    client.leave()
    return size


def monitor(e, *commands):
    """What a QEMU with that disk says to them, and the most memory that it has had."""
    qemu = subprocess.Popen(["qemu-system-x86_64", "-M", "none", "-nodefaults", "-display", "none", "-monitor", "stdio",
                             "-drive", f"if=none,id=d,{lab.qemu_options(e)}"],
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    qemu.stdin.write("".join(f"{line}\n" for line in (*commands, "quit")))
    qemu.stdin.flush()
    said = qemu.stdout.read()
    _, status, usage = os.wait4(qemu.pid, 0)
    lines = [line for line in said.splitlines() if not line.startswith("(qemu)")]
    expect(f"QEMU is content: {lines}", status == 0 and not any(word in said.lower() for word in ("fail", "error:")))
    return said, usage.ru_maxrss << 10


def starts_and_grows(server, clusters):
    name = f"{clusters}.qcow2"
    e = create(server, name, f",cluster_size={clusters}")
    expect("a clean image", told(e), LARGEST)
    crash(server, e)
    expect("the spare size of a dirty one, in GiB", (told(e) - TIB) // GIB, 1)
    said, memory = monitor(e, 'qemu-io d "read -P 7 0 1M"', "snapshot_blkdev_internal d before", "block_resize d 100G",
                           'qemu-io d "write -P 8 0 64k"', 'qemu-io d "write -P 9 99G 64k"', "snapshot_blkdev_internal d after")
    expect_in("the first read", "read 1048576/1048576", said)
    expect(f"QEMU's {memory // MIB} MiB are few", memory < 400 * MIB)
    lab.wait_clients(server, 0)
    path = f"{server.mount}/{name}"
    run(["qemu-img", "check", "-q", path])
    expect("the file stays small", os.stat(path).st_size < 16 * MIB)
    run(["qemu-io", path, "-c", "read -P 8 0 64k", "-c", "read -P 9 99G 64k"])
    run(["qemu-img", "snapshot", "-a", "before", path])
    run(["qemu-io", path, "-c", "read -P 7 0 1M"])
    expect("the repaired image", told(e), LARGEST)


def any_header(server):
    """A thin disk can still be filled. What is not a dirty qcow2 image, or is not exported as one, is told what it was."""
    def header(version=3, disk=GIB, magic=b"QFI\xfb"):
        return struct.pack(">4sI16xQ40xQ", magic, version, disk, 1)
    for n, (data, size) in enumerate(((header(disk=8 * TIB), 9 * TIB + 2 * MIB), (header(disk=2 ** 64 - 1), LARGEST),
                                      (header(version=2), LARGEST), (header(magic=b"QFI!"), LARGEST),
                                      (header()[:-1], LARGEST), (b"", LARGEST))):
        lab.make_file(server, f"h{n}", len(data), data)
        expect(f"the size with {data}", told(export(server, f"h{n}", "--format", "qcow2")), size)
    for options in (), ("--format", "qcow2", "--read-only"):
        expect(f"the size with {options}", told(export(server, "h0", *options)), 80)


def keeps_its_size(server):
    e = create(server, "kept.qcow2")
    for dirty in b"\1", b"\0":
        client = Raw(e["socket"], e["export"])
        expect("a new client has the largest size", client.size == LARGEST, dirty == b"\1")
        expect("the write", client.write(DIRTY_BYTE, dirty), 0)
        successors.kill(server)
        again = Raw(e["socket"], e["export"])
        expect("the size after a reconnect", again.size, client.size)
        again.leave()
        lab.wait_clients(server, 0)


def migrates(here, there):
    source = QemuIo(create(here, "moves.qcow2"))
    source.do("write -P 7 0 1M")
    expect("a running guest's image is dirty", lab.content(there, "moves.qcow2", DIRTY_BYTE, 1), b"\1")
    expect("it is announced", lab.announce(there, "moves.qcow2"))
    e = export(there, "moves.qcow2", "--format", "qcow2")
    target = Raw(e["socket"], e["export"])
    expect("the target's size", target.size, LARGEST)
    source.quit()
    target.leave()


def context_ids(server):
    e = export(server, "h0")
    client, name = Raw(e["socket"]), e["export"].encode()
    client.option(lab.STRUCTURED)
    query = struct.pack(">I", len(name)) + name + struct.pack(">II", 1, 15) + b"base:allocation"
    expect("the listed context", client.option(lab.LIST_META_CONTEXT, query)[0], b"\0\0\0\0base:allocation")
    expect("the one that is set", client.option(lab.SET_META_CONTEXT, query)[0], b"\0\0\0\1base:allocation")


def test(cluster):
    here, there, _ = lab.start(cluster)
    for clusters in "64k", "32k":
        starts_and_grows(here, clusters)
    expect_in("nbd uri", "resize and check on the mount",
              lab.command(here, "nbd", "uri", "--format", "qcow2", f"{here.mount}/64k.qcow2").stderr)
    any_header(here)
    keeps_its_size(here)
    migrates(here, there)
    context_ids(here)


if __name__ == "__main__":
    sys.exit(main_guard(test, lab.new_cluster(sys.argv)))
