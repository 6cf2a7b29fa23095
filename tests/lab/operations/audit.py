#!/usr/bin/env python3
"""The audit log: what commands send to a socket of the test's own, and what the leader logs of their orders.

usage: audit.py BINDIR DIRECTORY
"""

import concurrent.futures
import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install.cities import expect
from cluster import Cluster, main_guard, run, wait_for

HEADER = re.compile(r"<85>distcloud-audit\[\d+\]: (.*)")     # authpriv.notice
ANY_CODE = (0, 1, 2)


@contextlib.contextmanager
def system_log(kind=socket.SOCK_DGRAM):
    """A socket, and the environment of a command that logs to it."""
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX, kind) as log:
        log.bind(f"{directory}/log")
        log.setblocking(False)
        yield log, {**os.environ, "DISTCLOUD_AUDIT_SOCKET": f"{directory}/log"}


def lines_of(cluster, *words, **kw):
    lines = []
    with system_log() as (log, env), contextlib.suppress(BlockingIOError):
        run(cluster.distcloud_argv(*words), ANY_CODE, env=env, errors="replace", **kw)
        while True:
            sent = log.recv(1 << 16)
            line = HEADER.fullmatch(sent.decode())
            expect(line and len(sent) <= 2048, f"this is not one line for the system's log: {sent}")
            lines.append(line[1])
    return lines


def orders(cluster):
    logs = "".join(hint.log_tail(100000) for hint in cluster.of("hint"))
    return "".join(re.findall(r" audit\.order: (.*\n)", logs))


def wait_for_order(cluster, pattern):
    wait_for(f"an applied order from {pattern}",
             lambda: re.search(rf"^(order \S+) from {pattern}\n(.*\n)*\1 applied$", orders(cluster), re.M))


def through(cluster, hint, *words):
    """A command that knows only that hint server."""
    config = pathlib.Path(cluster.root, f"through-{hint.id}.conf")
    config.write_text(re.sub(rf"\[hint (?!{hint.id}\])\d+\]\n.*\n.*\n", "", "\n".join(cluster.common_config())))
    return [f"{cluster.bindir}/distcloud", "--config", str(config), *words]


def commands(cluster):
    for words in ("status", "upgrade", "quorate", "snapshot run", "nbd uri /x", "file recover /x", "server drain --help"):
        expect(not lines_of(cluster, *words.split()), f"{words} is logged")
    for words, code in (("upgrade --finish", 0), ("server drain 999", 2)):
        started, finished = lines_of(cluster, *words.split(), cwd="/usr")
        expect(re.fullmatch(rf"started user=\S+ loginuid=\S+ uid=0 cwd=/usr config=.*: --config .* {words}", started), started)
        expect(finished.endswith(f" exit={code}: {words.rpartition(' ')[0]}"), finished)
    expect(not orders(cluster), f"nothing has changed, but the leader logs {orders(cluster)}")
    started, _ = lines_of(cluster, "project", "remove", 'a" b\\n\nfinished %n\x1b\udcff')
    expect(started.endswith(r' remove "a\" b\\n\nfinished %n\x1b\xff"'), started)
    *parts, _ = lines_of(cluster, "project", "remove", "語" * 2000, "--delete-files")
    expect("".join(part.removeprefix("continued ") for part in parts).endswith(f'"{"語" * 2000}" --delete-files'), parts)


def login_user(cluster):
    """As after sudo, the command runs as root for another user's login."""
    for uid, shown in ((1, "user=daemon loginuid=1"), (54321, "user=- loginuid=54321"), (2**32 - 1, "user=- loginuid=-")):
        try:
            started, _ = lines_of(cluster, "rebuild", "resume",
                                  preexec_fn=lambda: pathlib.Path("/proc/self/loginuid").write_text(str(uid)))
        except subprocess.SubprocessError:
            print(f"not tried: this machine does not let a process set its login user to {uid}")
        else:
            expect(started.startswith(f"started {shown} uid=0 "), started)


def other_daemons(cluster):
    argv = cluster.distcloud_argv("rebuild", "resume")
    with system_log(socket.SOCK_STREAM) as (log, env):
        log.listen()
        run(argv, env=env)
        with log.accept()[0] as connection:
            expect(connection.recv(2048).endswith(b" rebuild resume\0"), "a stream socket gets no line")
    with system_log() as (log, env):
        with contextlib.suppress(BlockingIOError):
            while True:
                with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as other:
                    other.sendto(b"unread", socket.MSG_DONTWAIT, log.getsockname())
        expect("the audit log lacks a line" in run(argv, env=env, timeout=60), "no warning of a daemon that hangs")
        log.close()
        expect("the audit log lacks a line" in run(argv, env=env), "no warning of a daemon that has died")


def senders(cluster, sender):
    """Two of the three hint servers relay the order."""
    for hint in cluster.of("hint"):
        run(through(cluster, hint, "rebuild", "pause", f"{hint.id}m"))
        wait_for_order(cluster, rf"{sender}: rebuild-pause .*:{hint.id * 60}\b.*")


def secrets(cluster):
    token = re.search(r"dc1\.\S+", cluster.distcloud("invite"))[0]
    wait_for_order(cluster, r'.*: invite {"valid_ms":\d+}')
    for words in (("join", token[:-3]), ("catalog", "rejoin", token[1:]), ("project", "remove", token),
                  ("invite", f"--project={token}"), ("project", "remove", f" {token}\r"), ("rebuild", "resume", "--config", token)):
        started, finished = lines_of(cluster, *words)
        expect(started.endswith(" [secret]") and token[8:-8] not in started + finished, started)
    expect(not any(token[8:-8] in server.log_tail(100000) for server in cluster.servers), "a server logs the token")


def burst(cluster):
    times = range(5000, 5100)
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        list(pool.map(lambda seconds: cluster.distcloud("rebuild", "pause", f"{seconds}s"), times))
    for seconds in times:
        wait_for_order(cluster, rf".*: rebuild-pause .*:{seconds}\b.*")


def leader_dies(cluster):
    """Without its followers it cannot apply the order. On a slow machine it may step down before the order arrives."""
    leader = wait_for("a leader", cluster.leader)
    followers = [hint for hint in cluster.of("hint") if hint is not leader]
    for hint in followers:
        hint.signal(signal.SIGSTOP)
    run(through(cluster, leader, "--timeout", "300ms", "rebuild", "pause", "7777s"), ANY_CODE)
    logged = re.search(r"(order \S+) from .*:7777\b", leader.log_tail())
    if logged:
        leader.kill()
        expect(f"{logged[1]} applied" not in orders(cluster), "an order is applied without a majority")
    for hint in followers:
        hint.signal(signal.SIGCONT)
    return logged


def test(cluster):
    os.environ.pop("LAB_TLS", None)
    cluster.start()
    commands(cluster)
    login_user(cluster)
    other_daemons(cluster)
    senders(cluster, r'"127\.[\d.:]+" \(unverified: no TLS\)')
    burst(cluster)
    cluster.demand_tls()
    senders(cluster, r'certificate 21474836\d\d of machine "[^":]+"')
    secrets(cluster)
    wait_for("the line of an order that is not applied", lambda: leader_dies(cluster), 60)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={"hint": {"log": "error"}})))
