#!/usr/bin/env python3
"""Three machines become a cluster by the commands of docs/tutorial/three-sites.md, and no file is edited. A fourth one meets every
fault of joining, joins and leaves while files are written, and a capture shows no name and no content.

usage: join.py BINDIR DIRECTORY [PART]

PART instead:  killed    bootstrap, join and leave are killed at moments that SEED draws, and repeated
               grow      one machine with files grows to three sites, and is destroyed
               shrink    three machines leave one by one, up to the last copy
               again     two rooms in one network and a witness; a machine is reinstalled, then lost and replaced; one
                         is behind NAT; one was bootstrapped by mistake
               restore   all votes are lost, and the catalog is restored as docs/how-to/restore.md says
               ansible   the role; exit status 77 without Ansible
"""

import contextlib
import glob
import os
import random
import re
import shutil
import socket
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.bootstrapped import FAILED, FOURTH, SITES, SKIPPED, faketime, follow_page, killed_when, lose, three
from lab.install.cities import Writer, expect, tokens_in
from cluster import run, wait_for


# --- make test-all ---

def least_privilege(host):
    users = host.run("for n in hint core access; do ps -o user:20= $(cat /run/distcloud/$n.pid); done").split()
    expect(users == ["distcloud", "distcloud", "root"], f"the servers run as {users}")
    host.run("for n in hint core; do grep -q User= /etc/systemd/system/distcloud@$n.service.d/10-sandbox.conf; done")
    host.says("distcloud check", "/srv/distcloud")


def all_are_quorate(hosts):
    for host in hosts:
        wait_for(f"quorate on {host.name}", lambda h=host: h.run("distcloud quorate", (0, 1)).startswith("yes"))


def only_members_read(cities, hosts):
    with cities.capture(hosts[1]) as packets:
        hosts[0].run("yes secret-content | head -c 1M | dd of=/datastore/secret-name conv=fsync status=none")
        hosts[1].run("grep -c secret-content /datastore/secret-name; ls /datastore")
        wait_for("the file in the capture", lambda: sum(map(len, packets)) > 1 << 20)
    expect(not any(b"secret-" in p for p in packets), "the capture shows a name or content")
    hosts[1].says("cp /etc/distcloud/distcloud.conf /run; distcloud -c /run/distcloud.conf status", "has no certificate",
                  well=FAILED)
    hosts[0].run("grep -q net.refused /var/log/distcloud/hint.log")


def refusals(first, new, used):
    """None of them changes anything, here or there."""
    before, expiring, token = first.members(), first.invite("--valid 1ms"), first.invite()
    typo = token[:50] + ("B" if token[50] == "A" else "A") + token[51:]
    for given, words in ((used, "used already, by machine k1"), (expiring, "has expired"), (typo, "mistyped"),
                         (token[:-9], "cut short"), ("hello", "no token")):
        new.says(f"distcloud join {given}", words, well=FAILED)
        new.is_clean()
    new.run("mkdir /srv/distcloud; echo mine >/srv/distcloud/data")
    for command in ("bootstrap", f"join {token}"):
        new.says(f"distcloud {command}", "/srv/distcloud is not empty", well=FAILED)
    new.run("grep -q mine /srv/distcloud/data; rm /srv/distcloud/data")
    new.says(f"distcloud join {token} --data /var/lib/distcloud", "a place of its own", well=(64,))
    first.says("distcloud bootstrap", "has a cluster already", well=FAILED)
    first.says(f"distcloud join {token}", "in that cluster already")
    expect(first.members() == before, f"refusals have changed the cluster: {before}, then {first.members()}")
    return token


def blocked(first, new, token):
    before = first.members()
    new.firewall("tcp sport 7200 drop")
    new.says(f"distcloud --timeout 1s join {token}", "a firewall blocks", f"{first.address}:7200", well=FAILED)
    expect(first.members() == before, "a machine that reaches nobody has changed the cluster")
    new.firewall("tcp dport 7100 reject with tcp reset")
    new.says(f"{faketime()} distcloud join {token}", f"cannot reach this machine's core server at {FOURTH}:7100",
             "repeat it with the same token", *["the clock of this machine is 73"][:bool(faketime())], well=FAILED)
    expect(first.members()[:2] == before[:2], "a machine that nobody reaches has left a site or a server")
    new.firewall()


def strange_files_stay(new, token):
    """They have come into the directory of an attempt that is undone, and have names that a server uses."""
    new.run("mkdir -p /srv/distcloud/tls; cd /srv/distcloud; echo mine | tee tls/cert.pem lock data")
    new.says(f"distcloud join {token}", "starting over", "/srv/distcloud is not empty", well=FAILED)
    new.run("cd /srv/distcloud; rm tls/cert.pem lock data; rmdir tls")


def fourth_joins(hosts, new, token):
    killed_when(new, f"distcloud join {token}", "[ -e /srv/distcloud/identity ]")
    expect(not new.run("ls /etc/distcloud/distcloud.conf 2>/dev/null", range(3)), "it was killed too late")
    killed_when(new, f"{faketime()} distcloud join {token}", "[ -e /etc/distcloud/distcloud.conf ]")
    new.says(f"echo distcloud join {token} | distcloud join -", "going on with")
    new.healthy(12)
    sites, servers, certs = hosts[0].members()
    expect(sites == [*SITES, new.name] and len(certs) == 16, f"the cluster has {sites}, {servers}, {certs}")
    expect(new.voters() == sorted(SITES), f"the votes are in {new.voters()}")


def stays_for_a_guest(host):
    """libvirt starts QEMU in a mount namespace of its own."""
    with subprocess.Popen(host.argv("unshare --mount --propagation unchanged sh -c 'exec 3</datastore/greeting; echo; exec cat'"),
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as guest:
        expect(guest.stdout.readline(), "the guest has not started")
        host.says("distcloud leave", "has a file of /datastore open", well=FAILED)


def leaves(first, others):
    """The first machine, which has a vote, and is the only hint server in its own configuration."""
    first.says("cd /datastore; distcloud leave", "programs use /datastore", well=FAILED)
    stays_for_a_guest(first)
    first.says("distcloud leave", "has left")
    first.is_clean()
    others[0].healthy(9)
    expect(others[0].voters() == sorted([*SITES][1:] + [others[-1].name]), f"the votes are in {others[0].voters()}")
    expect(len(others[0].members()[2]) == 12, f"certificates are left: {others[0].members()}")
    first.says("distcloud leave", "in no cluster")
    others[1].says("distcloud leave", "--accept-less-safety", "will have the only vote", "join a machine", well=FAILED)
    others[1].healthy(9)


def story(cities):
    hosts, new = three(cities), cities.installed("osaka", FOURTH)
    tokens = follow_page(hosts)[2]
    least_privilege(hosts[1])
    only_members_read(cities, hosts)
    token = refusals(hosts[0], new, tokens[0])
    blocked(hosts[0], new, token)
    strange_files_stay(new, token)
    writer = Writer(hosts[1], "w")
    fourth_joins(hosts, new, token)
    all_are_quorate([*hosts, new])
    writer.goes_on()
    leaves(hosts[0], [*hosts[1:], new])
    writer.finish(new)


# --- make soak ---

def killed_until_done(host, command, draw, longest):
    """Kills it at ever later moments, until it gets through."""
    kills = 0
    while not re.search(r"^exit 0$", said := host.run(
            f"set +e; timeout --foreground -s KILL {draw.uniform(0, longest * (1 + kills) / 8):.3f} {command}; echo exit $?",
            seconds=600), re.M):
        if "has a cluster already" in said:     # killed after its last step
            break
        expect("exit 137" in said, f"{host.name}: {command} fails after {kills} kills:\n{said}")
        kills += 1
    print(f"{host.name}: {command.split()[1]} was killed {kills} times", flush=True)


def killed(cities):
    seed = int(os.environ.get("SEED", "1"))
    draw, hosts = random.Random(seed), [*three(cities), cities.installed("osaka", FOURTH)]
    killed_until_done(hosts[0], "distcloud bootstrap", draw, 1)
    for host in hosts[1:]:
        killed_until_done(host, f"distcloud join {hosts[0].invite()}", draw, 3)
    hosts[0].healthy(12)
    writer = Writer(hosts[1], "w")
    for host in (hosts[0], hosts[2]):   # the second one then finds another hint server at an address that it knows
        killed_until_done(host, "distcloud leave", draw, 3)
        host.is_clean()
        hosts[1].healthy(9)
        killed_until_done(host, f"distcloud join {hosts[1].invite()}", draw, 3)
        hosts[1].healthy(12)
    writer.finish(hosts[0])
    sites, servers, certs = hosts[1].members()
    expect((len(sites), len(certs), len(set(hosts[1].voters()))) == (4, 16, 3), f"the cluster has {sites}, {servers}, {certs}")


def grow(cities):
    first, *others = three(cities)
    tokens = tokens_in(first.run("distcloud bootstrap"))
    first.run("cd /datastore; mkdir d; for n in $(seq 50); do head -c $((n * n * 4000)) /dev/urandom >d/$n; done; sync d/*")
    sums = first.run("md5sum /datastore/d/*")
    first.says("distcloud leave", "the cluster would end", well=FAILED)
    writer = Writer(first, "w")
    for host, token in zip(others, tokens):
        host.run(f"distcloud join {token}")
    writer.finish(others[0])
    sums += first.run("cat /run/sums")
    first.healthy(9)    # not while a file lacks a copy
    cities.destroy(first)
    others[1].write("/run/sums", sums)
    others[1].run("md5sum --quiet -c /run/sums; echo more | dd of=/datastore/more conv=fsync status=none")


def stays_for_nfs(host, token):
    host.run("printf '[server access]\\nnfs = yes\\nnfs_clients = 0.0.0.0/0\\n' >>/etc/distcloud/distcloud.conf; "
             "kill $(cat /run/distcloud/access.pid); while grep -qs distcloud-acc /proc/[0-9]*/comm; do sleep 0.1; done; "
             f"touch /etc/distcloud/unfinished; distcloud join {token}")     # which starts it again
    with socket.create_connection((host.address, 2049), 30):
        host.says("distcloud leave --accept-less-safety", "1 NFS connection", well=FAILED)


def stays_for_other_file(host):
    """The file counts, so the server that would be emptied is not the one that would be drained."""
    host.run("cd /etc/distcloud; cp distcloud.conf core.conf; sed -i -E 's/^(core = [0-9])1/\\17/' distcloud.conf")
    host.says("distcloud leave --accept-less-safety", "core.conf", "make them agree", well=FAILED)
    host.run("cd /etc/distcloud; mv core.conf distcloud.conf")


def started_by_hand(host):
    host.run("for n in access core hint; do p=$(cat /run/distcloud/$n.pid); rm /run/distcloud/$n.pid; kill $p; "
             "while grep -qs distcloud-$(echo $n | cut -c 1-3) /proc/[0-9]*/comm; do sleep 0.1; done; done; "
             "for n in hint core access; do u=distcloud; [ $n != access ] || u=root; "
             "setsid setpriv --reuid $u --regid $u --init-groups distcloud-$n --name $n >>/var/log/distcloud/$n.log 2>&1 & done")


def wrapped_tokens(member):
    token = member.invite("--valid 1d")
    head, tail = token[:4], token[4:]
    for command in (f"distcloud join -- {head} {tail}", f"distcloud join '{head} \r\n {tail}'",
                    f"printf 'distcloud join\\r\\n{head}\\r\\n{tail}\\r\\n' | distcloud join -"):
        member.says(command, "in that cluster already")
    member.says(f"distcloud join {token[:60]}", "in quotes", well=FAILED)
    member.says(f"distcloud join {token} nara", "an argument too many", well=(64,))


def revoked_is_the_cause(host, other):
    access = re.search(r"^access = (\d+)", host.run("cat /etc/distcloud/distcloud.conf"), re.M)[1]
    other.run(f"distcloud cert revoke {access}")
    wait_for("the cause in status", lambda: any("certificate is revoked" in p["text"] and p["server"] == int(access)
                                                for p in other.json("status")["problems"]), 60, 0.5)


def shrink(cities):
    """Machines from one image, with one name."""
    hosts = three(cities)
    for host in hosts:
        host.run("hostname clone")
    for host, token in zip(hosts[1:], tokens_in(hosts[0].run("distcloud bootstrap"))):
        host.run(f"distcloud join {token}")
    names = [host.run("grep -A1 machine] /etc/distcloud/distcloud.conf").split()[-1] for host in hosts]
    expect(names == hosts[0].members()[0] == ["clone", "clone-2", "clone-3"], f"they are called {names}")
    wrapped_tokens(hosts[0])
    hosts[1].says("distcloud check", "status shows who votes today", well=(0, 1))
    started_by_hand(hosts[0])
    hosts[2].healthy(9)
    writer = Writer(hosts[2], "w")
    stays_for_nfs(hosts[1], hosts[0].invite())
    stays_for_other_file(hosts[1])
    hosts[2].healthy(9)
    for host in hosts[:2]:
        host.says("distcloud leave --accept-less-safety", "accepted: ", "has the only vote")
        host.is_clean()
    writer.finish(hosts[2])
    hosts[0].says(f"distcloud join {hosts[2].invite()} --address 127.0.0.1", "is a loopback address", well=FAILED)
    hosts[2].says("distcloud site remove clone", "nothing to drain", "--site NAME", well=FAILED)
    hosts[0].says(f"distcloud join {hosts[2].invite()} --no-data --site renamed", "becomes the new site renamed")
    sites = [s["site"] for s in hosts[2].json("status")["servers"]]
    expect(sites.count("renamed") == 2 and "clone" not in sites, f"the servers are in {sites}")
    hosts[2].says("distcloud leave --accept-less-safety", "cannot be drained", well=FAILED)
    hosts[0].run("md5sum /datastore/w*")
    revoked_is_the_cause(hosts[0], hosts[2])


def follow_notes(host, said, servers):
    """Runs the command that join has printed. Then nothing is left of the old machine."""
    for line in re.findall(r"^  (distcloud .*)$", said, re.M):
        host.run(line)
    host.healthy(servers)
    certs = [c for c in host.json("cert show")["certs"] if c["state"] != "revoked"]
    expect(len(certs) == servers + len({c["id"] // 10 for c in certs if c["kind"] != "admin"}), f"{said}\nleaves {certs}")


def replaced(cities, lost, other):
    """By a machine with another address. The vote moves only by the administrator's word."""
    lose(cities, lost, other)
    heir = cities.installed("heir", "192.0.2.20")
    said = heir.says(f"distcloud join {other.invite()} --site b", "lost for good", "distcloud machine remove")
    expect([v["vote"] for v in other.json("status")["votes"] if not v["heard"]] == [True], "join has moved the vote")
    follow_notes(heir, said, 10)
    expect(other.voters() == ["a", "b", "w"], f"the votes are in {other.voters()}")
    return heir


@contextlib.contextmanager
def silent_until_mounted(host, new):
    """The hint server of `host` stands still until the join of `new` is about to place the votes."""
    def wake():
        try:
            wait_for("the mount", lambda: new.run("grep ' /datastore ' /proc/mounts", (0, 1)), 120, 0.2)
            time.sleep(3)
        finally:
            host.run("pkill -CONT -x distcloud-hint")
    host.run("pkill -STOP -x distcloud-hint")
    waker = threading.Thread(target=wake)
    waker.start()
    yield
    waker.join()


def again(cities):
    a, a2, b, witness = (cities.installed(name, f"192.0.2.{n}") for n, name in enumerate(("a", "a2", "b", "w"), 10))
    a.run("distcloud bootstrap --data /srv/one --data /srv/two")
    token = a.invite()
    killed_when(a2, f"distcloud join {token}", "[ -e /srv/distcloud/identity ]")
    a2.says("distcloud leave", "has left")
    a2.is_clean()
    expect(len(a.members()[2]) == 5, f"an undone join leaves {a.members()}")
    a2.says(f"distcloud join {token}", "used already", well=FAILED)
    a2.says(f"distcloud join {a.invite()} --no-mount", "joins site a")
    token = a.invite()
    with silent_until_mounted(a2, b):
        b.says(f"distcloud join {token} --site b", "would be lost with the other site")
    expect(a.voters() == ["a", "a", "b"], f"the votes are in {a.voters()}")
    witness.run(f"distcloud join {b.invite()} --witness")
    expect(a.voters() == ["a", "b", "w"], f"the votes are in {a.voters()}")
    a.healthy(10)
    lose(cities, b, a)
    witness.says("distcloud leave", "the majority needs", well=FAILED)
    successor = cities.installed("b-new", b.address)
    said = successor.says(f"distcloud join {a.invite()}", "joins site b", "of an earlier installation", "machine remove --yes b\n")
    votes = a.json("status")["votes"]
    expect(a.voters() == ["a", "b", "w"] and all(v["heard"] for v in votes), f"the votes are {votes}")
    follow_notes(successor, said, 10)
    successor = replaced(cities, successor, a)
    # The router forwards every port of one of its addresses. The others' hosts files have a name for that.
    remote = cities.installed("remote", "192.168.1.10")
    run(["nft", "-f", "-"], input="table ip n {\n chain in {\n type nat hook prerouting priority -100; "
        "ip saddr != 192.168.1.10 ip daddr 192.168.1.1 dnat to 192.168.1.10\n }\n}\n")
    stranger = cities.installed("other", FOURTH)
    for host in (a, a2, successor, witness, remote, stranger):
        host.write("/etc/hosts", "192.168.1.1 far.example\n")
        host.write("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files\n")
    token = a.invite()
    remote.firewall("tcp dport { 7100, 7200 } reject with icmpx host-unreachable")
    said = remote.says(f"distcloud join {token} --site far", "private address", well=FAILED)
    expect(said.count("--advertise") == 1 and "cannot reach" not in said, said)
    remote.firewall()
    remote.run(f"distcloud join {token} --advertise far.example --site far")
    expect("far.example:7100" in [s["addr"] for s in a.json("status")["servers"]], "its name is not published")
    stranger.run("distcloud bootstrap")
    stranger.says(f"distcloud join {a.invite()}", "belongs to another cluster", "undoes a bootstrap", well=FAILED)
    for make in ("echo mine >", "mkdir", "ln -s nowhere"):
        stranger.says(f"{make} /datastore/x; distcloud leave", "its datastore is not empty", well=FAILED)
        stranger.run("rm -r /datastore/x")
    wait_for("an empty datastore", lambda: stranger.json("status")["files"]["inodes"] == 1, 60, 0.3)
    stranger.says("distcloud leave", "the cluster ends", "has left")
    stranger.is_clean()
    stranger.run(f"distcloud join {a.invite()} --no-data")


def restore(cities):
    """The hint servers of two machines are destroyed. That of the bootstrap is not used, and its configuration knows of no
    other vote. A project's member joins anew."""
    founder, first, third = hosts = three(cities)
    for host, token in zip(hosts[1:], tokens_in(founder.run("distcloud bootstrap"))):
        host.run(f"distcloud join {token}")
    votes = [str(v["id"]) for v in first.json("status")["votes"]]
    first.run("distcloud project create geo --quota 1G")
    member = cities.installed("guest", "198.18.1.10")
    member.run(f"distcloud join {first.invite('--project geo')} --site h1")
    first.run("echo old | dd of=/datastore/old conv=fsync status=none; distcloud catalog save /root/catalog.img")
    member.run("echo own | dd of=/datastore/own conv=fsync status=none")
    third.run("echo young | dd of=/datastore/young conv=fsync status=none")
    for host in hosts:
        host.stop("hint", "KILL")
    for host in hosts[1:]:
        host.run("rm -r /var/lib/distcloud/hint")

    first.says("distcloud catalog restore /root/catalog.img", "new certificate authority", well=(1,))
    first.says("distcloud catalog restore --confirm /root/catalog.img", "was /young", "was /geo/own")
    first.run("distcloud catalog rejoin")
    third.run(f"distcloud catalog rejoin {first.invite()}")
    first.says(f"distcloud --timeout 2s vote add {votes[0]} {votes[2]}", "is not heard", well=(1,))    # too early
    founder.says(f"distcloud catalog rejoin {first.invite()}", "keeps its old catalog")
    founder.run("distcloud check")
    first.run(f"distcloud vote add {votes[0]} {votes[2]}")
    expect(founder.run("cat /datastore/old /datastore/lost+found/*-young") == "old\nyoung\n", "the files differ")
    for host in hosts:
        host.says("distcloud catalog rejoin", "needs anything")

    token = first.invite("--project geo")
    member.says(f"distcloud catalog rejoin {token}", "run distcloud leave", well=FAILED)
    member.run(f"distcloud leave; distcloud join {token} --site h1")
    expect(member.run("cat /datastore/lost+found/*") == "own\n", "the member's lost+found differs")
    member.says("distcloud catalog finish", "needs an administrator", well=FAILED)
    shown = first.json("project show geo")
    expect(shown["quota_bytes"] == 1 << 30 and shown["bytes"] == 4096, str(shown))
    first.run("distcloud catalog finish")
    first.healthy(10)
    expect(first.voters() == sorted(host.name for host in hosts), f"the votes are in {first.voters()}")
    cities.installed("osaka", FOURTH).run(f"distcloud join {founder.invite()}; grep -q old /datastore/old")


def ansible(cities):
    """Its ssh is a script that runs the command in the machine."""
    hosts, home = [*three(cities), cities.installed("osaka", FOURTH)], os.path.join(cities.directory, "ansible")
    shutil.copytree(glob.glob(f"{cities.staged}/**/templates/ansible", recursive=True)[0], home)
    with open(f"{home}/inventory", "w") as inventory:
        inventory.write("[distcloud]\n")
        for host in hosts:
            with open(f"{home}/{host.name}.ssh", "w") as f:
                f.write(f"#!{sys.executable}\nimport os, sys\nargv = {host.argv('')!r}\n"
                        "os.execvp(argv[0], argv[:-1] + [argv[-1] + sys.argv[-1]])\n")
            os.chmod(f.name, 0o755)
            inventory.write(f"{host.name} ansible_ssh_executable={f.name} ansible_become=false "
                            "ansible_python_interpreter=/usr/bin/python3 "
                            f"distcloud_options=\"['--site', 'at-{host.name}']\"\n")

    def play():
        return run(["ansible-playbook", "-v", "-i", "inventory", "site.yml"], cwd=home, input="",
                   env={**os.environ, "HOME": home, "LC_ALL": "C.UTF-8", "ANSIBLE_PIPELINING": "1"})
    expect("dc1." not in play(), "Ansible shows a token")
    hosts[0].healthy(12)
    expect(len(set(hosts[0].voters())) == 3, f"the votes are in {hosts[0].voters()}")
    expect(sorted(hosts[0].members()[0]) == sorted(f"at-{host.name}" for host in hosts), str(hosts[0].members()))
    expect(play().count("changed=0") == len(hosts), "a second run changes something")


if __name__ == "__main__":
    part = {"": story, "killed": killed, "grow": grow, "shrink": shrink, "again": again, "restore": restore,
            "ansible": ansible}["".join(sys.argv[3:])]
    if part is ansible and not shutil.which("ansible-playbook"):
        print("not installed: ansible-playbook")
        sys.exit(SKIPPED)
    sys.exit(world.main(part))
