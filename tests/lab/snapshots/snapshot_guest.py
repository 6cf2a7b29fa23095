#!/usr/bin/env python3
"""A virtual machine runs PostgreSQL, with the tables on one disk and the log on another, and gets snapshots while it
commits (P13). Clones of each boot in another site. Both file systems and the database are sound there, and it has every
commit that was confirmed before the snapshot.

usage: snapshot_guest.py BINDIR DIRECTORY [SNAPSHOTS]       # 20
"""

import os
import re
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.durability import postgres
from lab.snapshots.images import command, in_snapshot
import guest_image
from cluster import Cluster, main_guard, run, wait_for
from drill.guard import expect, step
from qemu import Guest

SNAPSHOTS = int(sys.argv[3]) if len(sys.argv) > 3 else 20
SECONDS = 600       # without KVM
DISKS = ("first.raw", "second.raw")
LIBRARIES = os.path.normpath(postgres.PROGRAMS + "../lib")
FILES = [postgres.PROGRAMS + "postgres", postgres.PROGRAMS + "psql", f"{LIBRARIES}/plpgsql.so", f"{LIBRARIES}/amcheck.so",
         "/usr/bin/setpriv"]
MOUNT = ("e2fsck -p /dev/vdb; [ $? -le 1 ] && mount -t ext4 /dev/vdb /mnt/log && mount -o bind /dev /mnt/dev && "
         "mount -o bind /proc /mnt/proc && rm -f /mnt/data/postmaster.pid")
INSIDE = f"busybox chroot /mnt /usr/bin/setpriv --reuid postgres --regid postgres --clear-groups {postgres.PROGRAMS}"
LOAD = f"""do $$ begin for n in 1..1000000 loop
insert into commits values (n, n * 37 % {postgres.ACCOUNTS}, md5(n::text));
update accounts set balance = balance + n where id = n * 37 % {postgres.ACCOUNTS};
commit; raise notice 'confirmed %.', n; perform pg_sleep(0.01); end loop; end $$
"""
CHECK = f"""select 'found ' || count(*) || ' ' || coalesce(max(n), 0) || ' ' || ({" ".join(postgres.UNBALANCED.split())}) || ' ' || \
(select count(*) from verify_heapam('commits')) + (select count(*) from verify_heapam('accounts')) || ' ' || \
(select count(bt_index_parent_check(indexrelid, true)::text) from pg_index where indrelid in ('commits'::regclass, 'accounts'::regclass)) \
from commits
"""


def install(tree):
    """PostgreSQL of this machine, and what it needs."""
    libraries = set(re.findall(r"(/\S+) \(0x", run(["ldd", *FILES])))
    shares = postgres.PROGRAMS.replace("/lib/", "/share/").removesuffix("bin/") + "timezonesets/Default"
    for path in [*FILES, *libraries, shares, "/etc/passwd", "/etc/group"]:
        os.makedirs(tree + os.path.dirname(path), exist_ok=True)
        shutil.copy(path, tree + path)
    for path in libraries:      # the guest has no ld.so.conf, which may name those of another compiler
        os.symlink(path, f"{tree}/usr/lib/{os.path.basename(path)}")
    for name in ("dev", "proc", "log", "tmp", "usr/share/zoneinfo"):
        os.makedirs(f"{tree}/{name}")
    os.chmod(f"{tree}/tmp", 0o1777)
    for name, text in (("load.sql", LOAD), ("check.sql", CHECK)):
        with open(f"{tree}/{name}", "w") as f:
            f.write(text)


def make_disks(root, directory):
    first, second = f"{root}/first", f"{root}/second"
    install(first)
    postgres.Postgres(f"{root}/postgres").create(f"{first}/data")
    with open(f"{first}/data/postgresql.conf", "a") as f:
        f.write("jit = off\ntimezone = GMT\nlog_timezone = GMT\nunix_socket_directories = '/tmp'\ncheckpoint_timeout = 30s\n")
    os.mkdir(second)
    os.rename(f"{first}/data/pg_wal", f"{second}/wal")
    os.symlink("/log/wal", f"{first}/data/pg_wal")
    guest_image.make_image(guest_image.fetch_kernel(root + "-kernel"), f"{first}.raw", 256)
    run(["mke2fs", "-q", "-F", "-t", "ext4", "-d", first, "-E", f"offset={guest_image.DATA_AT}", f"{first}.raw", "200M"])
    run(["mke2fs", "-q", "-t", "ext4", "-d", second, f"{second}.raw", "64M"])
    os.mkdir(directory)
    run(["cp", "--sparse=always", f"{first}.raw", f"{second}.raw", directory])


def boot(directory, told=None):
    guest = Guest(f"{directory}/{DISKS[0]}", "raw", ["-drive", f"file={directory}/{DISKS[1]},if=virtio,format=raw,cache=none"], told=told)
    code = int(guest.expect("fsck ", SECONDS).split()[1])
    expect(f"fsck ends with 0 or 1, not {code}", code <= 1)
    guest.expect("guest ready", SECONDS)
    guest.command(MOUNT, SECONDS)
    return guest


def take_snapshots(cluster, vm):
    """{name: the last commit that was confirmed before it}"""
    confirmed, taken = [0], {}

    def note(line):
        found = re.search(r"confirmed (\d+)\.", line)
        confirmed.extend([int(found[1])] if found else [])
        return bool(found)

    def goes_on():
        wanted = confirmed[-1] + 60
        wait_for("the guest to commit", lambda: confirmed[-1] >= wanted or guest.process.poll() is not None, SECONDS)
        expect(f"the guest runs:\n{guest.console()}", confirmed[-1] >= wanted)
    guest = boot(vm, note)
    guest.command(f"{INSIDE}postgres -D /data &")
    guest.command(f"until {INSIDE}psql -h /tmp -c 'select 1'; do busybox sleep 1; done", SECONDS)
    guest.command(f"{INSIDE}psql -h /tmp -f /load.sql &")
    for n in range(SNAPSHOTS):
        goes_on()
        taken[f"n{n}"] = confirmed[-1]
        command(cluster, "snapshot", "create", vm, f"n{n}")
    goes_on()
    guest.kill()
    return taken


def last_commit(cluster, vm, name):
    """In clones of that snapshot. The server recovers as after a power cut, and runs the check by itself."""
    directory = f"{vm}-{name}"
    os.mkdir(directory)
    for disk in DISKS:
        command(cluster, "clone", in_snapshot(f"{vm}/{disk}", name), f"{directory}/{disk}")
    guest = boot(directory)
    guest.command(f"{INSIDE}postgres --single -c exit_on_error=on -D /data postgres </mnt/check.sql && echo", SECONDS)
    found = re.search(r'"found ([\d ]+)"', guest.console())
    expect(f"the check has a result:\n{guest.console()}", found)
    count, last, unbalanced, corrupt, indexes = map(int, found[1].split())
    expect(f"the database is sound: {found[0]}", count == last and not unbalanced and not corrupt and indexes == 4)
    guest.command("umount /mnt/log /mnt/dev /mnt/proc")
    guest.shut_down()
    for disk in (f"{DISKS[0]}?offset={guest_image.DATA_AT}", DISKS[1]):
        run(["e2fsck", "-fn", f"{directory}/{disk}"])
    shutil.rmtree(directory)
    return last


def test(cluster):
    cluster.start()
    cluster.wait_healthy()
    here, there = (cluster.mount(site) + "/vm" for site in cluster.sites[:2])
    make_disks(cluster.root, here)
    before = 0
    for name, confirmed in take_snapshots(cluster, here).items():
        last = last_commit(cluster, there, name)
        step(f"{name} has {last} commits, and {confirmed} were confirmed before it")
        expect("it has those, and more than the one before", last >= confirmed and last > before)
        before = last
    cluster.wait_healthy()


def prepare(cluster):
    os.environ["PATH"] += ":/sbin:/usr/sbin"
    expect("the package postgresql is installed", postgres.PROGRAMS)
    guest_image.fetch_kernel(cluster.root + "-kernel")


if __name__ == "__main__":
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={"core": {"capacity": "2GiB", "journal": "16MiB"}}),
                        prepare))
