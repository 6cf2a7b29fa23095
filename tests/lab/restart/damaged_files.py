#!/usr/bin/env python3
"""Each file of an access server is emptied, garbled or deleted, and the server is then reloaded or crashes. A writer
on its mount meets no error, and the files are written again. While no server can start at all, the writer waits.

usage: damaged_files.py BINDIR DIRECTORY [COMMIT]     COMMIT: a release whose keeper and server come first
"""

import json
import os
import shutil
import signal
import socket
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.posix.posix_calls import expect, read, write
from lab.restart.successors import install, kill, log_of, logs, reload, says
import workload
from cluster import Cluster, main_guard, run, wait_for

RELEASE = sys.argv[3] if len(sys.argv) > 3 else None
OLD = {}
NEEDED = ("identity", "tls/trust", "tls/cert.pem")


def empty(path):
    os.truncate(path, 0)


def garble(path):
    write(path, bytes(b ^ 0x55 for b in read(path)))


def delete(path):
    (shutil.rmtree if os.path.isdir(path) else os.remove)(path)


def pipe(path):
    os.mkfifo(f"{path}.pipe")
    os.rename(f"{path}.pipe", path)


def reloaded(server):
    expect("a reload", reload(server), "")


def goes_on(writer, what):
    count = writer.count()
    wait_for(f"the writer after {what}", lambda: writer.count() > count + 2 or writer.error)
    expect(f"the writer's error after {what}", writer.error, None)


def contents(server):
    return [os.path.isfile(path) and read(path) for path in (f"{server.directory}/{name}" for name in NEEDED)]


def wait_for_trust(cluster):
    """A new certificate revokes the one before only once it is used. All servers then write their trust anew."""
    def is_stored():
        view = json.loads(cluster.distcloud("--json", "cert", "show"))
        return all(c["state"] == "valid" and c.get("tls", {}).get("stored_version") == view["version"]
                   for c in view["certs"] if c["kind"] != "admin")
    wait_for("all servers to store the trust", is_stored)


def wait_for_status(cluster, words):
    wait_for(f"status to say '{words}'", lambda: words in cluster.distcloud("status", well=(0, 1)))


def previous_release(cluster, server, writer):
    """It passes nothing on, so the new program needs the files. Each remedy is followed."""
    install(server, f"{cluster.bindir}/distcloud-access")
    pid, identity = server.pid(), read(f"{server.directory}/identity")
    for name, damage in (("tls/cert.pem", empty), ("tls/cert.pem", delete), ("tls/trust", garble), ("identity", delete)):
        before = len(log_of(server))
        damage(f"{server.directory}/{name}")
        says("--reload", reload(server), "the previous one goes on")
        remedy = "put it back" if name == "identity" else f"distcloud cert issue {server.id}"
        wait_for("the remedy in the log", lambda: remedy in log_of(server)[before:])
        expect("the server after a refused reload", server.pid(), pid)
        if name == "identity":
            write(f"{server.directory}/identity", identity)
        else:
            cluster.distcloud("cert", "issue", server.config)
            wait_for_trust(cluster)
        goes_on(writer, f"a refused reload without {name}")
    reloaded(server)


def each_file(server, writer):
    before = contents(server)
    cases = [(name, damage) for name in (*NEEDED, "hints") for damage in (empty, garble, delete)]
    cases += [(name, pipe) for name in (*NEEDED, "hints")]
    for i, (name, damage) in enumerate([*cases, ("tls", delete), ("tls", delete), ("lock", delete), ("", delete), ("", delete)]):
        wait_for(f"the file {name}", lambda: os.path.exists(f"{server.directory}/{name}"))
        damage(f"{server.directory}/{name}")
        (kill if i % 2 else reloaded)(server)
        goes_on(writer, f"{damage.__name__} {name}")
        wait_for(f"the files after {damage.__name__} {name}",
                 lambda: contents(server) == before and os.path.isfile(f"{server.directory}/hints"))


def other_contents(cluster, server, writer):
    stale = contents(server)
    cluster.distcloud("cert", "renew", str(server.id))
    wait_for_trust(cluster)
    for name, old in zip(NEEDED, stale):    # a backup is put back, whose certificate is revoked
        write(f"{server.directory}/{name}", old)
    kill(server)
    goes_on(writer, "old keys")
    wait_for("the new certificate", lambda: contents(server)[2] != stale[2])

    own, core = contents(server), cluster.of("core")[0]
    for name, theirs in zip(NEEDED, contents(core)):
        write(f"{server.directory}/{name}", theirs)
    reloaded(server)
    goes_on(writer, "another server's files")
    expect("another server's files", contents(server), contents(core))
    wait_for_status(cluster, "is another server's now")
    for name, text in zip(NEEDED, own):
        write(f"{server.directory}/{name}", text)


def read_only(server, writer):
    empty(f"{server.directory}/tls/cert.pem")
    delete(f"{server.directory}/identity")
    run(["mount", "--bind", "-o", "ro", server.directory, server.directory])
    kill(server)
    goes_on(writer, "a read-only directory")
    wait_for_status(server.cluster, "cannot keep its certificate")
    run(["umount", "--lazy", server.directory])     # the server keeps trying to write there
    empty(server.config)
    kill(server)
    goes_on(writer, "an empty configuration")
    server.write_config()


def take_port(server):
    """Between a server and its successor."""
    host, port = server.address.split(":")
    taken, keeper, before = socket.socket(), server.main_pid(), len(log_of(server))
    taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)

    def binds():
        try:
            return taken.bind((host, int(port))) is None
        except OSError:
            return False
    os.kill(keeper, signal.SIGSTOP)
    os.kill(server.pid(), signal.SIGKILL)
    wait_for("the server's port", binds)
    taken.listen()
    os.kill(keeper, signal.SIGCONT)
    wait_for("the keeper to wait", lambda: "keeper.waits" in log_of(server)[before:], 60)
    return taken


def no_server_starts(server, writer):
    with take_port(server):
        pass
    reloaded(server)
    goes_on(writer, "a time without any server")


def stops_while_waiting(server):
    with take_port(server):
        server.stop(60)
    logs(server, "keeper.ends")


def test(cluster):
    server = cluster.of("access")[0]
    if RELEASE:
        for s in cluster.of("hint") + cluster.of("core"):
            s.program = lambda s=s: f"{OLD['bin']}/distcloud-{s.kind}"
        install(server, f"{OLD['bin']}/distcloud-access")
    cluster.start()
    cluster.wait_healthy()
    cluster.demand_tls()
    writer = workload.Writer(1, f"{server.mount}/written")
    writer.start()
    if RELEASE:
        previous_release(cluster, server, writer)
    each_file(server, writer)
    other_contents(cluster, server, writer)
    read_only(server, writer)
    if not RELEASE:
        no_server_starts(server, writer)
    writer.stop()
    server.stop()
    server.start()      # with the files alone
    cluster.wait_mounted()
    expect("the writer's problems", workload.check(f"{server.mount}/written", writer), [])
    if not RELEASE:
        stops_while_waiting(server)


def find_release(_cluster):
    if RELEASE:
        OLD["bin"] = run([os.path.join(folders.TESTS, "released", "build"), RELEASE]).split()[-1]


if __name__ == "__main__":
    CLUSTER = Cluster(sys.argv[1], sys.argv[2], sites=1, cores=1, options={"core": {"capacity": "1GiB", "journal": "8MiB"}})
    sys.exit(main_guard(test, CLUSTER, find_release))
