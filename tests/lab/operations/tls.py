#!/usr/bin/env python3
"""A cluster in the clear gets TLS while a writer in each site syncs continuously: no connection breaks, and a capture
then shows no name and no content. Whoever has no certificate, a revoked one, another cluster's or another server's
gets nothing, and is logged. Certificates are renewed, revoked and issued, the CA is replaced, and no clock matters.
The last site's access server has its core server's address: only these two use the local hop, until a revocation.

usage: tls.py BINDIR DIRECTORY
       tls.py BINDIR DIRECTORY 8171c3a     # that release makes the cluster, which is upgraded under the same load; no
                                           # commit may take more than 0.5 s
"""

import glob
import json
import os
import shutil
import socket
import ssl
import subprocess
import sys
import threading

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.released import upgrading
from lab.released.upgrading import Load, expect, log_of
from lab.restart import successors
from cluster import Cluster, main_guard, run, wait_for

ETH_P_IP, SO_RCVBUFFORCE = 0x0800, 33
FILE_BYTES = 1 << 20


def certs(cluster):
    view = json.loads(cluster.distcloud("--json", "cert", "show"))
    return {**view, "certs": {c["id"]: c for c in view["certs"]}}


def logged(server, before, *words):
    wait_for(f"{words} in the log of {server}", lambda: any(
        all(w in line for w in words) for line in log_of(server)[before:].splitlines()))


def broken_connections(cluster):
    return {str(s): successors.stats(s)["net"]["reconnects"] for s in cluster.servers}


def local_hop_is(cluster, used):
    """At both ends, and nowhere else."""
    pair = [s for s in cluster.of(site=cluster.sites[-1]) if s.kind != "hint"]
    wanted = {s.id: int(used and s in pair) for s in cluster.servers if used or s is not pair[0]}
    wait_for(f"these local connections: {wanted}", lambda: wanted == {
        s.id: successors.stats(s)["tls"]["local"] for s in cluster.servers if s.id in wanted})


def on_the_wire(cluster, tag):
    """Whether the name and the content of a file that one site writes and another reads are in the packets of this
    test's own network."""
    name, content = f"secret-name-{tag}", f"secret-content-{tag}".encode()
    packets, over = [], threading.Event()
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_IP)) as tap:
        tap.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 256 << 20)
        tap.bind(("lo", 0))

        def listen():
            while not over.is_set() or b"end of the capture" not in packets[-1]:
                packets.append(tap.recv(1 << 17))
        listener = threading.Thread(target=listen, daemon=True)
        listener.start()
        data = content * (FILE_BYTES // len(content))
        with open(os.path.join(cluster.mount(cluster.sites[0]), name), "wb") as f:
            f.write(data)
            f.flush()
            os.fsync(f.fileno())
        with open(os.path.join(cluster.mount(cluster.sites[1]), name), "rb") as f:
            expect(f.read() == data, "another site reads other bytes")
        over.set()
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as last:
            last.bind(("127.0.0.1", 0))
            last.sendto(b"end of the capture", last.getsockname())
        listener.join(60)
    expect(not listener.is_alive() and sum(map(len, packets)) > 3 * FILE_BYTES, "the capture has missed packets")
    return any(name.encode() in p for p in packets), any(content in p for p in packets)


def turn_on(cluster, load):
    expect(any("distcloud cert offer" in n for n in cluster.status()["notices"]), "status has no notice")
    expect(on_the_wire(cluster, "clear") == (True, True), "the capture cannot see what is sent in the clear")
    expect("cert offer first" in cluster.distcloud("cert", "demand", well=(2,)), "demanded without a CA")
    before = broken_connections(cluster)
    listed = cluster.distcloud("cert", "offer")
    expect(all(f" {s.id}  {s.kind} " in listed for s in cluster.servers), listed)
    expect(any("only offered" in n for n in cluster.status()["notices"]), "status does not say what is left to do")
    load.goes_on()
    cluster.distcloud("cert", "demand")
    status = cluster.status()
    expect(status["tls"] == "demanded" and not any("TLS" in n for n in status["notices"]), str(status["notices"]))
    expect(on_the_wire(cluster, "tls") == (False, False), "the capture shows a name or content")
    local_hop_is(cluster, True)
    cluster.distcloud("cert", "renew", "all")
    local_hop_is(cluster, True)
    wait_for("cert show to tell of the local hop", lambda: " 0 clear, 1 local" in cluster.distcloud("cert", "show"), 60, 0.2)
    rows = [certs(cluster)["certs"][s.id] for s in cluster.servers]
    expect(all((r["generation"], r["state"], r["tls"]["clear"]) == (2, "valid", 0) for r in rows), str(rows))
    expect(all(r["tls"]["ca_key"] == (r["kind"] == "hint") for r in rows), f"the CA's key: {rows}")
    load.goes_on()
    after = broken_connections(cluster)
    expect(after == before, f"connections have broken: {before}, then {after}")


def command_with(cluster, name, keys):
    """The command line of an administrator that has a copy of these keys, or none."""
    home = os.path.join(cluster.root, name)
    os.makedirs(home)
    if keys:
        shutil.copytree(keys, os.path.join(home, "admin-1"))
    config = shutil.copy(os.path.join(cluster.root, "distcloud.conf"), home)
    return [os.path.join(cluster.bindir, "distcloud"), "--config", config]


def is_refused(cluster, command, words):
    hint = cluster.of("hint")[0]
    before = len(log_of(hint))
    said = run([*command, "status"], well=(2,), timeout=60)
    expect(words in said and "health" not in said and "must run" not in said, said)
    logged(hint, before, "net.refused", words)


def foreign_is_refused(cluster, pem):
    """A client that does not care whom it talks to."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(pem)
    for server in cluster.of(site=cluster.sites[0]):
        host, port = server.address.split(":")
        before = len(log_of(server))
        with context.wrap_socket(socket.create_connection((host, int(port)), 30)) as s:
            try:
                got = s.recv(1)
            except (ssl.SSLError, ConnectionError):
                got = b""
        expect(not got, f"{server} talks to another cluster")
        logged(server, before, "net.stranger", "not from this cluster's CA")


def administrators(cluster):
    own = os.path.join(cluster.root, "admin-1")
    expect(os.stat(own).st_mode & 0o77 == 0, "others can read the administrator's key")
    is_refused(cluster, command_with(cluster, "none", None), "has no certificate")
    core = cluster.of("core")[0]
    quorate = [os.path.join(cluster.bindir, "distcloud"), "--config", core.config, "quorate"]
    wait_for("quorate to say what it lacks", lambda: "has no certificate" in run(quorate, well=(1, 2)))
    is_refused(cluster, command_with(cluster, "core", core.directory + "/tls"), f"the certificate of core {core.id}")
    old = command_with(cluster, "old", own)
    run([*old, "cert", "show"])
    cluster.distcloud("cert", "renew", "admin")
    is_refused(cluster, old, "is revoked")
    hint = cluster.of("hint")[1]    # its machine has no administrator's certificate, but the CA's key
    beside = [os.path.join(cluster.bindir, "distcloud"), "--config", hint.config]
    run([*beside, "status"], well=(2,))
    run([*beside, "cert", "issue", "admin"])
    run([*beside, "status"], well=(0, 1))


def access_server_is_replaced(cluster, load):
    access = cluster.of("access")[0]
    said = successors.reload(access)
    expect(not said, said)
    load.goes_on()
    successors.kill(access)
    load.goes_on()
    tls = successors.stats(access)["tls"]
    expect((tls["mode"], tls["generation"], tls["clear"]) == ("demanded", 2, 0), str(tls))


def servers_come_and_go(cluster, load):
    core, hint, witness = cluster.of("core")[-1], cluster.of("hint")[-1], cluster.of("hint")[0]
    expect("cert renew" in cluster.distcloud("cert", "issue", core.config, well=(2,)), "a running server is cut off")
    before = len(log_of(witness))
    cluster.distcloud("cert", "revoke", str(core.id))
    logged(witness, before, "net.closed", f"server {core.id} ", "revoked")
    logged(core, 0, "net.refused_by", "revoked")
    logged(cluster.of("access")[-1], 0, "net.closed", f"server {core.id} at a unix socket", "revoked")
    local_hop_is(cluster, False)

    hint.stop()
    expect("no majority" in cluster.distcloud("cert", "revoke", str(witness.id), well=(2,)), "the majority may go")
    shutil.rmtree(hint.directory)
    hint.format()
    before = len(log_of(hint))
    hint.start()
    logged(hint, before, f"distcloud cert issue {hint.id}")
    hint.stop()
    cluster.distcloud("cert", "issue", hint.config)
    hint.start()

    wait_for("the end of the revoked server's session", lambda: certs(cluster)["certs"][core.id]["server"] == "ended")
    expect(any((c["code"], c["server"]) == ("cert-revoked", core.id) for c in cluster.status()["checks"]),
           "status does not say why")
    load.goes_on()
    cluster.distcloud("cert", "issue", core.config)
    core.stop()
    core.start()
    wait_for("the CA's key at the new voter", lambda: os.path.exists(hint.directory + "/tls/ca.pem"))
    cluster.wait_healthy()
    local_hop_is(cluster, True)


def ca_is_replaced(cluster, load):
    old = shutil.copy(cluster.of("core")[0].directory + "/tls/cert.pem", cluster.root)
    first = certs(cluster)["ca"]
    cluster.distcloud("cert", "withdraw")
    cluster.distcloud("cert", "withdraw")
    expect(not glob.glob(cluster.root + "/*/*/tls/*.pem"), "keys are left")
    load.goes_on()
    cluster.demand_tls()
    expect(certs(cluster)["ca"] != first, "the CA is the same")
    foreign_is_refused(cluster, old)
    load.goes_on()


def clocks(cluster):
    """All start two years later, and a voter and a core server in 1970."""
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    if not libraries:
        print("libfaketime is not installed: clocks are left out")
        return
    cluster.kill_all()
    for s in cluster.servers:
        when = "@1970-01-02 00:00:00" if s.site == cluster.sites[1] and s.kind != "access" else "+2y"
        # libc for its malloc: jemalloc and libfaketime wait for each other at the start
        env = {**os.environ, "LD_PRELOAD": libraries[0] + " libc.so.6", "FAKETIME": when,
               "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        s.popen = lambda argv, env=env, **kw: subprocess.Popen(argv, start_new_session=True, env=env, **kw)
    cluster.start()
    wait_for("every server", lambda: all(s["state"] == "up" for s in cluster.status()["servers"]))
    expect(" 1970-01-02" in " " + log_of(cluster.of("hint")[1]).replace("\n", " "), "no clock shows 1970")
    cluster.distcloud("cert", "renew", "all")   # issued in what is the future or the past for others
    expect(on_the_wire(cluster, "clocks") == (False, False), "the capture shows a name or content")
    is_refused(cluster, command_with(cluster, "later", None), "has no certificate")
    cluster.kill_all()
    for s in cluster.servers:
        del s.popen


def born_with_tls(cluster):
    """Keys that are there before the first start: the new catalog takes them over."""
    for s in cluster.servers:
        os.rename(s.directory + "/tls", s.base + ".tls")
        shutil.rmtree(s.directory)
        os.makedirs(s.directory)
        os.rename(s.base + ".tls", s.directory + "/tls")
        if s.kind != "access":
            s.format()
    cluster.start()
    wait_for("all certificates in the catalog", lambda: [c["state"] for c in certs(cluster)["certs"].values()] ==
             ["valid"] * len(cluster.servers))
    expect(certs(cluster)["mode"] == "demanded", "the catalog does not demand TLS")


def nobody_leaves_yet(cluster):
    """Its vote could not follow its data."""
    hint, core = cluster.of("hint")[0], cluster.of("core")[0]
    command = command_with(cluster, "leaving", None)
    with open(command[-1], "a") as f:
        f.write(f"\n[machine]\nhint = {hint.id} {hint.directory}\ncore = {core.id} {core.directory}\n")
    said = run([*command, "leave", "--accept-less-safety"], well=(2,), timeout=120)
    expect("finish the upgrade" in said and "this machine leaves" not in said, said)


def test(cluster):
    if upgrading.RELEASE:
        upgrading.start_old(cluster)
    else:
        cluster.start()
    cluster.wait_healthy()
    load = Load(cluster) if upgrading.RELEASE else Load(cluster, pace=0.03)
    if upgrading.RELEASE:
        for server in cluster.servers:
            upgrading.install(server, "new")
        upgrading.follow(cluster, load)
        expect("finish the upgrade" in cluster.distcloud("cert", "offer", well=(2,)), "offered at the old level")
        nobody_leaves_yet(cluster)
        cluster.distcloud("upgrade", "--finish")
        cluster.wait_healthy()
    turn_on(cluster, load)
    administrators(cluster)
    if upgrading.RELEASE:
        ca_is_replaced(cluster, load)
        load.verify()
        return
    access_server_is_replaced(cluster, load)
    servers_come_and_go(cluster, load)
    ca_is_replaced(cluster, load)
    load.verify()
    clocks(cluster)
    cluster.kill_all()
    born_with_tls(cluster)


if __name__ == "__main__":
    CLUSTER = Cluster(sys.argv[1], sys.argv[2], cores=1, options={"core": {"capacity": "1GiB", "journal": "8MiB"}})
    CLUSTER.of("access")[-1].address = CLUSTER.of("core")[-1].address.replace(":7100", ":7300")
    sys.exit(main_guard(test, CLUSTER, upgrading.find_programs))
