#!/usr/bin/env python3
"""NBD with stock clients: libnbd's tools, qemu-img and qemu-io. An image has one writer, also while it migrates, and
that writer outlives its access server.

usage: nbd_tools.py BINDIR DIRECTORY
"""

import json
import os
import random
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nbd import nbd_lab as lab
from lab.nbd.nbd_lab import MIB, QemuIo, expect, expect_in, export, once
from lab.restart import successors
from cluster import main_guard, run, wait_for


def data_extents(uri):
    found = []
    for e in json.loads(run(["nbdinfo", "--map", "--json", uri])):
        if e["type"] == 0:
            found.append((e["offset"], e["length"]))
    return found


def libnbd(here, there, scratch):
    name, data = "a disk & more?.raw", random.randbytes(6 * MIB + 512)
    lab.make_file(here, name, 64 * MIB)
    uri, looks = export(here, name)["uri"], export(there, name, "--read-only")["uri"]
    told = json.loads(run(["nbdinfo", "--json", "--no-content", uri]))
    expect("structured replies", told["structured"])
    for ability in "flush", "fua", "trim", "zero", "fast_zero", "multi_conn":
        expect(ability, told["exports"][0]["can_" + ability])
    with open(scratch, "wb") as f:
        f.seek(9 * MIB)
        f.write(data)
        f.truncate(64 * MIB)
    run(["nbdcopy", "--connections=4", "--threads=4", "--flush", scratch, uri])
    whole = bytes(9 * MIB) + data + bytes(55 * MIB - len(data))
    expect("the other site's mount has the copy", lab.content(there, name) == whole)
    expect("its data", data_extents(looks), [(9 * MIB, 6 * MIB + 4096)])
    run(["nbdcopy", "--request-size=33554432", "--no-extents", "--queue-size=67108864", looks, scratch])
    with open(scratch, "rb") as f:
        expect("the copy comes back, in the largest requests", f.read() == whole)
    expect_in("a write to a read-only export", "read-only", run(["nbdcopy", scratch, looks], well=(1,)))


def qemu(here, there, scratch):
    lab.make_file(here, "b.raw", 16 * MIB)
    e = export(here, "b.raw")
    expect("the mount before", lab.content(here, "b.raw", 0, 4096), bytes(4096))
    said = once(e, "write -P 1 100 5M", "write -f -P 2 1M 4k", "discard 2M 1M", "write -z -f 4M 5000", "read -P 1 3M 1M")
    expect(f"qemu-io is content: {said}", "fail" not in said)
    model = bytearray(bytes(100) + b"\1" * 5 * MIB + bytes(11 * MIB - 100))
    model[MIB:MIB + 4096], model[2 * MIB:3 * MIB], model[4 * MIB:4 * MIB + 5000] = b"\2" * 4096, bytes(MIB), bytes(5000)
    for server in here, there:
        expect(f"the mount of {server.site} has it", lab.content(server, "b.raw") == model)
    run(["qemu-img", "create", "-q", "-f", "qcow2", f"{here.mount}/c.qcow2", "64M"])
    expect("qcow2 is not guessed", export(here, "c.qcow2")["format"], "raw")
    run(["qemu-img", "convert", "-n", "-f", "raw", "-O", "qcow2", scratch, export(here, "c.qcow2", "--format", "qcow2")["uri"]])
    lab.wait_clients(here, 0)
    looks = export(there, "c.qcow2", "--format", "qcow2", "--read-only")["uri"]
    run(["qemu-img", "check", "-q", "-f", "qcow2", looks])
    run(["qemu-img", "compare", "-q", "-f", "raw", "-F", "qcow2", scratch, looks])


def one_writer(here, there, third):
    """Returns the writer, which has moved `there`."""
    lab.make_file(here, "d.raw", 16 * MIB)
    at = {server: export(server, "d.raw") for server in (here, there, third)}
    first = QemuIo(at[here])
    expect_in("a second writer", "no migration to this host", once(at[there], "length", well=(1,)))
    expect_in("QEMU on a mount", 'Failed to get "write" lock', run(["qemu-io", "-f", "raw", f"{third.mount}/d.raw"], well=(1,)))
    expect_in("why", f"by NBD, for process {first.process.pid}", here.cluster.distcloud("why", "/d.raw", well=(0, 1)))
    first.do("write -P 3 0 4k")
    expect("it is announced", lab.announce(third, "d.raw", "--to", str(there.id)))
    expect_in("another host", "no migration to this host", once(at[third], "length", well=(1,)))
    second = QemuIo(at[there])
    first.do("write -P 4 4k 4k")
    second.do("write -P 5 8k 4k")
    expect_in("the source's next write", "Operation not permitted", first.ask("write -P 6 8k 4k"))
    first.quit()
    for read in "read -P 3 0 4k", "read -P 4 4k 4k", "read -P 5 8k 4k":
        second.do(read)
    return second


def outlives(writer, server, elsewhere):
    def reload(server):
        wait_for(f"a reload of {server}", successors.Killer(server, 0).reloaded)
    for n, replace in enumerate((successors.kill, reload), 7):
        writer.do(f"write -P {n} {n}M 1M")
        replace(server)
        writer.do(f"read -P {n} {n}M 1M")
    successors.kill(server)
    expect_in("a second writer beside an idle one", "no migration to this host",
              once(export(elsewhere, "d.raw"), "length", well=(1,)))
    writer.do("flush")
    writer.kill()
    lab.wait_clients(server, 0)
    wait_for("the next writer", lambda: "1 MiB" in once(export(elsewhere, "d.raw"), "read -P 8 8M 1M", well=(0, 1)))
    expect("what it wrote", lab.content(elsewhere, "d.raw", 7 * MIB, 2 * MIB) == b"\7" * MIB + b"\10" * MIB)
    successors.Killer(server, 0).check_log()


def test(cluster):
    here, there, third = lab.start(cluster)
    scratch = f"{cluster.root}/scratch"
    lab.make_file(here, "e.raw", MIB)
    expect_in("another mount's configuration", "--config", lab.command(there, "nbd", "uri", f"{here.mount}/e.raw", well=(2,)).stderr)
    libnbd(here, there, scratch)
    qemu(here, there, scratch)
    outlives(one_writer(here, there, third), there, third)


if __name__ == "__main__":
    sys.exit(main_guard(test, lab.new_cluster(sys.argv)))
