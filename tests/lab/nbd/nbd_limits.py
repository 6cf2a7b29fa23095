#!/usr/bin/env python3
"""Who may open what by NBD; bad input and limits; what monitoring shows; servers that stop or cannot listen; projects
and local durability.

usage: nbd_limits.py BINDIR DIRECTORY
"""

import contextlib
import json
import multiprocessing
import os
import socket
import struct
import sys
import time
import xml.etree.ElementTree as ElementTree

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring import watching
from lab.monitoring.watching import incidents
from lab.nbd import nbd_lab as lab
from lab.nbd.nbd_lab import EINVAL, ENOSPC, EPERM, GROUP, MIB, QemuIo, Raw, expect, expect_in, export, refusal
from lab.restart import successors
from cluster import main_guard, run, wait_for

USER, TEAM = 1234, 2345
LAG = 1     # second


def common(server):
    return lab.directory(server) + "/socket"


def as_user(groups, call, *args):
    def child(answers):
        os.setgroups(groups)
        os.setgid(USER)
        os.setuid(USER)
        try:
            answers.send(call(*args))
        except OSError as e:
            answers.send(type(e).__name__)
    ours, theirs = multiprocessing.Pipe()
    process = multiprocessing.get_context("fork").Process(target=child, args=[theirs])
    process.start()
    theirs.close()
    answer = ours.recv()
    process.join()
    return answer


def reconfigure(server, **options):
    server.options.update(options)
    server.write_config()
    wait_for(f"a reload of {server}", successors.Killer(server, 0).reloaded)


def rights(server):
    def tries(name, *groups):
        return as_user([GROUP, *groups], refusal, common(server), name)
    top = server.mount
    os.makedirs(f"{top}/vm/inner")
    lab.make_file(server, "vm/inner/a", MIB)
    expect("a stranger", as_user([], refusal, common(server), "ro:/vm/inner/a"), "PermissionError")
    os.chmod(common(server), 0o666)
    expect("a stranger at an open socket", as_user([], refusal, common(server), "ro:/vm/inner/a"), "ConnectionResetError")
    expect("a member reads", tries("ro:/vm/inner/a"), "")
    expect_in("a member writes", "may not read and write", tries("vm/inner/a"))
    os.chown(f"{top}/vm/inner/a", 0, TEAM)
    os.chmod(f"{top}/vm/inner/a", 0o660)
    expect("by a further group", tries("vm/inner/a", TEAM), "")
    expect_in("without it", "may not read", tries("ro:vm/inner/a"))
    run(["setfacl", "-m", f"u:{USER}:rw", f"{top}/vm/inner/a"])
    expect("by an ACL", tries("vm/inner/a"), "")
    os.chmod(f"{top}/vm", 0o700)
    os.symlink("vm/inner/a", f"{top}/link")
    for name in "vm/inner/a", "link", "vm/../vm/inner/a":
        expect_in(f"{name} below a closed directory", "search a directory", tries(name))
    run(["setfacl", "-m", f"u:{USER}:x", f"{top}/vm"])
    for name in "link", "/vm/./inner/../inner//a":
        expect(name, tries(name), "")


def paths(server):
    for name, target in ("up", "../x"), ("absolute", f"{server.mount}/vm/inner/a"), ("loop", "loop"), ("vm/back", ".."):
        os.symlink(target, f"{server.mount}/{name}")
    for name, words in (("..", "leaves the root"), ("vm/../../x", "leaves the root"), ("up", "leaves the root"),
                        ("absolute", "leaves the root"), ("vm/back/..", "leaves the root"), ("loop", "symbolic links"),
                        ("", "no regular file"), ("vm", "no regular file"), ("none", "No such file"),
                        ("link/a", "Not a directory"), ("x" * 300, "too long")):
        expect_in(f"the export '{name[:20]}'", words.lower(), refusal(common(server), name).lower())
    own = export(server, "absolute")
    expect("the command follows links", own["export"], "raw:/vm/inner/a")
    expect("the image's socket", refusal(own["socket"], own["export"]), "")
    for other in "ro:" + own["export"], "raw:/link":
        expect_in("another export there", "opens only", refusal(own["socket"], other, lab.INFO))
    for words, said in (([f"{server.mount}/none"], "No such file"), (["/etc/passwd"], "not on the mount"), ([server.mount], "no regular")):
        expect_in("the command", said.lower(), lab.command(server, "nbd", "uri", *words, well=(2,)).stderr.lower())
    name = "it's <a> \"disk\" & more"
    lab.make_file(server, name, MIB)
    source = ElementTree.fromstring(lab.command(server, "nbd", "xml", f"{server.mount}/{name}").stdout).find("source")
    expect("the export in XML", refusal(source.find("host").get("socket"), source.get("name")), "")
    expect_in("the warning of uri", "does not reconnect", lab.command(server, "nbd", "uri", "/link").stderr)
    programs = f"{server.cluster.root}/programs"
    os.mkdir(programs)
    for version, warns in ("9.1.0", True), ("9.2.0", False), ("11.3.0", False):
        with open(f"{programs}/libvirtd", "w") as f:
            f.write(f"#!/bin/sh\necho 'libvirtd (libvirt) {version}'\n")
        os.chmod(f.name, 0o755)
        said = lab.command(server, "nbd", "xml", "/link", env={"PATH": programs}).stderr
        expect(f"the warning of xml for libvirt {version}: {said}", "ignores the reconnect delay" in said, warns)


def bad_input(server):
    lab.make_file(server, "b", 64 * MIB)
    good = Raw(common(server), "b")
    data = os.urandom(32 * MIB)
    expect("the largest write", good.write(1, data), 0)
    for what, error, request in (("beyond the end", ENOSPC, (lab.WRITE, 64 * MIB - 1, 2, b"ab")),
                                 ("an offset that wraps", EINVAL, (lab.READ, (1 << 64) - 1, 2)),
                                 ("too large a simple reply", EINVAL, (lab.READ, 0, 2 * MIB)),
                                 ("an unknown command", EINVAL, (99,)), ("an unknown flag", EINVAL, (lab.READ, 0, 1, b"", 64)),
                                 ("block status, unasked", EINVAL, (7, 0, 1))):
        expect(what, good.call(*request), error)
    reader = Raw(common(server), "ro:b")
    expect("a write to a read-only export", reader.write(0, b"x"), EPERM)
    reader.leave()
    for name, sent in (("b", b"x" * 28), ("b", struct.pack(">IHHQQI", 0x25609513, 0, lab.WRITE, 0, 0, 33 * MIB)), (None, b"x" * 16),
                       (None, b"IHAVEOPT" + struct.pack(">II", lab.GO, MIB)), (None, b"IHAVEOPT" + struct.pack(">III", lab.GO, 4, 9))):
        bad = Raw(common(server), name)
        bad.socket.sendall(sent)
        bad.is_closed()
    expect("malformed connections", lab.counters(server)["malformed"], 5)
    torn = Raw(common(server), "b")
    torn.send(lab.WRITE, 1, 8192, b"x" * 5000)
    torn.socket.close()
    deaf = Raw(common(server), "b")
    for n in range(100):
        deaf.send(lab.READ, 0, MIB, cookie=n)
    wait_for("the limit of a connection", lambda: lab.counters(server)["in_flight"] >= 5)
    expect("beside all that", good.read(1, MIB) == data[:MIB])
    expect("a client that reads no replies is not read", lab.counters(server)["in_flight"] <= 7)
    deaf.socket.close()
    wait_for("their end", lambda: lab.counters(server)["connections"] == 1, 60, 0.2)
    with contextlib.ExitStack() as many:
        for _ in range(255):
            many.callback(Raw(common(server)).socket.close)
        with socket.socket(socket.AF_UNIX) as last:
            last.connect(common(server))
            expect("one connection too many", last.recv(18), b"")
    os.rename(f"{server.mount}/b", f"{server.mount}/renamed")
    good.leave()
    expect("the whole write", lab.content(server, "renamed", 1, len(data)) == data)
    lab.wait_clients(server, 0)


def hoarding(server):
    """One process asks for more than all buffers, and neither takes replies nor sends data. Others write on."""
    lab.make_file(server, "hoard", 8 * MIB)
    lab.make_file(server, "other", 8 * MIB)
    e, closed = export(server, "hoard"), lab.counters(server)["malformed"]
    hoarders = [Raw(e["socket"], e["export"]) for _ in range(64)]
    with socket.socket(socket.AF_UNIX) as last:
        last.connect(e["socket"])
        expect("one connection too many for an image's socket", last.recv(18), b"")
    for n, client in enumerate(hoarders):
        for kind in [lab.READ] * 8 if n % 2 else [lab.WRITE]:
            client.send(kind, 0, MIB)
    expect_in("another client", "wrote 8388608", lab.once(export(server, "other"), "write -f 0 8M"))
    lab.make_file(server, "other", 8 * MIB, b"x" * 8 * MIB)
    wait_for("hoarders to be closed", lambda: lab.counters(server)["malformed"] > closed, 60, 0.5)
    for client in hoarders:
        client.socket.close()
    wait_for("their end", lambda: lab.counters(server)["in_flight"] == 0, 60, 0.2)
    refusal(e["socket"], e["export"])
    lab.wait_clients(server, 0)


def monitoring(cluster, server):
    def top():
        writer.do("write 0 64k")
        return json.loads(cluster.distcloud("--json", "top", well=(0, 1)))
    lab.make_file(server, "seen", MIB)
    writer = QemuIo(export(server, "seen"))
    successors.kill(server)
    wait_for("top", lambda: any((i["path"], i["nbd"]) == ("/seen", True) for i in top()["images"]), 60, 0.2)
    wait_for("the hypervisor", lambda: [h["nbd_clients"] for h in top()["hypervisors"] if h["server"] == server.id] == [1], 60, 0.2)
    wait_for("the metrics", lambda: all(watching.total(watching.scrape(cluster.of("hint")[0]), name) == 1
                                        for name in ("nbd_clients", "nbd_reconnects_total")), 60, 0.2)
    writer.do("flush")
    with watching.cut_off(cluster, server.site):
        earlier = len(successors.log_of(server))    # a busy machine has had other waits
        writer.do("aio_write -f 0 4k")
        wait_for("the wait in the log", lambda: " volume.wait: " in successors.log_of(server)[earlier:], 60)
    writer.do("aio_flush")
    wait_for("its incident", lambda: any("/seen" in json.dumps(i) and "(1 by NBD)" in i["text"]
                                         for i in incidents(cluster, "")), 90, 0.5)
    writer.quit()


def stops(cluster, server):
    """A writer outlives neither the keeper nor a stop. A reader does."""
    for end in server.kill, server.stop:
        name = end.__name__
        lab.make_file(server, name, MIB)
        e = export(server, name)
        writer, reader = Raw(e["socket"], e["export"]), Raw(common(server), f"ro:{name}")
        expect("a write", writer.write(0, b"x"), 0)
        end()
        server.prepare_mount()
        server.start()
        cluster.wait_mounted(sites=[server.site])
        expect_in("the writer", "when the access server stopped", refusal(e["socket"], e["export"]))
        expect("the reader", refusal(common(server), f"ro:{name}"), "")
        wait_for("the warning", lambda: f"wrote /{name} " in json.dumps(lab.warnings(cluster).get("nbd-writer-lost")))
        wait_for("another process", lambda: "1 MiB" in lab.once(e, "length", well=(0, 1)), 60)
        writer.socket.close()
        reader.socket.close()


def failures(cluster, server, neighbour):
    lab.make_file(server, "d", MIB)
    writer = QemuIo(export(server, "d"), 0)
    with open(f"{server.mount}/kept", "w") as kept:
        reconfigure(server, nbd="no")
        expect_in("the command", "nbd = yes", lab.command(server, "nbd", "uri", f"{server.mount}/d", well=(2,)).stderr)
        expect_in("the client", "fail", writer.ask("write 0 4k"))
        wait_for("its lock to go", lambda: "1 MiB" in lab.once(export(neighbour, "d"), "length", well=(0, 1)))
        for options, words in (({"nbd": "yes", "nbd_directory": lab.directory(neighbour)}, "another access server"),
                               ({"nbd_directory": lab.directory(server), "nbd_group": "no-such-group"}, "does not exist")):
            reconfigure(server, **options)
            wait_for(f"the warning '{words}'", lambda: words in json.dumps(lab.warnings(cluster).get("nbd-failed")))
        expect("root without the group", refusal(common(server), "d"), "")
        reconfigure(server, nbd_group=GROUP)
        wait_for("the end of the warning", lambda: "nbd-failed" not in lab.warnings(cluster))
        kept.write("the mount has gone on")
    writer.kill()


def project(cluster, member):
    cluster.distcloud("project", "create", "geo", "--quota", "8M")
    member.stop()
    member.options["project"] = f"{json.loads(cluster.distcloud('--json', 'project', 'show', 'geo'))['number']} geo"
    member.write_config()
    member.start()
    cluster.wait_mounted(sites=[member.site])
    lab.make_file(member, "e", 256 * MIB)
    expect("a member's export", export(member, "e")["export"], "raw:/e")
    for name, words in ("../renamed", "leaves the root"), ("renamed", "no such file"), ("geo/e", "no such file"):
        expect_in(f"a member opens {name}", words, refusal(common(member), name).lower())
    client = Raw(common(member), "e")
    expect("its quota", next(filter(None, (client.write(n * MIB, bytes(MIB)) for n in range(256))), 0), ENOSPC)
    client.leave()


def local_durability(cluster, home, other):
    """The intent log confirms commits. When the home is lost, opening for writing causes the timed takeover."""
    def group():
        return json.loads(cluster.distcloud("--json", "durability", "show", "/fast", well=(0, 1)))["groups"][0]

    def commit():
        commits.append(len(commits) + 1)
        expect("a commit", (client.write(0, struct.pack(">Q", commits[-1]) * 512), client.call(lab.FLUSH)), (0, 0))
        return [f["home"] for f in group()["files"] if f["state"] == "in-use"] == [home.site]
    commits = []
    lab.make_file(home, "fast", MIB, b"\0" * MIB)
    cluster.distcloud("durability", "set", "/fast", "local", "--lag", f"{LAG}s", "--takeover", "2s", "--yes")
    client = Raw(common(home), "fast")
    wait_for("commits by the log", commit, 120)
    cluster.wait_healthy()
    wait_for("the other sites to have them", lambda: commit() and group()["behind_ms"] == 0, 120)
    # That figure may be older than the last commit. A later commit proves that they have all from before the lag bound.
    time.sleep(2 * LAG)
    expect("a later commit", (client.write(4096, b"later"), client.call(lab.FLUSH)), (0, 0))
    for server in cluster.of(site=home.site):
        server.kill()
    e = wait_for("the other site to answer", lambda: lab.command(other, "--json", "nbd", "uri", "/fast", well=(0, 2)).stdout, 120)
    wait_for("the guest to start there", lambda: "1 MiB" in lab.once(json.loads(e), "length", well=(0, 1)), 120)
    expect("the last commit", lab.content(other, "fast", 0, 8), struct.pack(">Q", commits[-1]))


def test(cluster):
    watching.serve_http(cluster)
    cluster.of("access")[0].options["memory"] = "128MiB"
    here, there, third = lab.start(cluster)
    rights(here)
    paths(here)
    bad_input(here)
    hoarding(here)
    monitoring(cluster, here)
    stops(cluster, here)
    failures(cluster, here, there)
    project(cluster, third)
    for server in here, there, third:
        expect(f"a failed check in the log of {server}", "CHECK" in successors.log_of(server), False)
    local_durability(cluster, here, there)


if __name__ == "__main__":
    sys.exit(main_guard(test, lab.new_cluster(sys.argv)))
