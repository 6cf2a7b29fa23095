"""The parts of docs/how-to/use-a-large-host.md that need neither systemd nor a hypervisor."""

import contextlib

from lab.install.administering import CONFIG, NO, Guest
from lab.install.cities import expect
from cluster import wait_for

WEB = "vm/web"
KEEPER = "$(pgrep -of '[-]-name access2$')"
SERVER = f"$(pgrep -P {KEEPER} -x distcloud-acces)"


def checks(host, code):
    return [c for c in wait_for("a status", lambda: host.json("status"), 60)["checks"] if c["code"] == code]


def make_disks(host):
    host.run(f"mkdir -p /datastore/{WEB}; cd /datastore/{WEB}; truncate -s 16M disk0.raw disk1.raw; "
             "chown libvirt-qemu: *; sync . *")


@contextlib.contextmanager
def writing(host, *paths):
    """An access server may learn the group of a new file only at its second flush."""
    guests = [Guest(host, path) for path in paths]
    try:
        for path in paths:
            host.run(f"dd if=/dev/urandom of={path} bs=4k count=3 conv=notrunc oflag=dsync")
        yield
    finally:
        for guest in guests:
            guest.end()


def splits(reader, first, second):
    """Beside the split group, /vm/db has writers on two machines, and /images has the default durability."""
    first.run(f"mkdir /datastore/vm/db; sync /datastore/vm; for g in {WEB} vm/db; do distcloud durability set --yes /$g local; done")
    with writing(first, f"/datastore/{WEB}/disk0.raw"), contextlib.ExitStack() as others:
        with writing(first, f"/datastore2/{WEB}/disk1.raw"):
            reader.follow("Keep", "Maintenance")
            others.enter_context(writing(second, "/datastore/vm/db/a"))
            others.enter_context(writing(first, "/datastore2/vm/db/b", "/datastore/images/a", "/datastore2/images/b"))
            with writing(first, "/datastore/vm/db/c"):
                first.soon_says("distcloud status", "/vm/web and 1 more is written", well=(0, 1))
        wait_for("the warning to end, although the leases stay", lambda: not checks(first, "group-split"), 60, 0.3)
    with writing(first, f"/datastore2/{WEB}/disk1.raw"):
        first.soon_says("distcloud machine ok-to-stop --idle st1", "no: ", "1 file is in use", well=NO)


def one_hangs(host):
    host.soon_says("distcloud quorate", "yes: this machine's side serves\n")
    host.run(f"kill -STOP {KEEPER} {SERVER}")
    host.soon_says("distcloud quorate", "no: ", "access server 10019 (distcloud@access2) does not answer", well=NO)
    host.says("distcloud --timeout 1s wait", "access server 10019", well=NO)
    host.run(f"kill -CONT {KEEPER} {SERVER}")
    host.soon_says("distcloud quorate", "yes: this machine's side serves\n")


def slips(host):
    host.run(f"sed /^nbd_directory/d {CONFIG} >/root/one.conf; grep -qxF '[server access]' /root/one.conf || "
             "printf '[server access]\\nnbd = yes\\n' >>/root/one.conf")
    host.says("distcloud check /root/one.conf", "an nbd_directory of its own", well=(2,))
    host.run(f"sed -i '/^access2 = /a access3 = 20019 /datastore3' {CONFIG}")
    host.soon_says("distcloud quorate", "yes: ", "access server 20019 (distcloud@access3) does not run")
    directory = "/var/lib/distcloud/access3"      # its lock is held as by a server that starts
    host.soon_says(f"mkdir -p {directory}; flock {directory}/lock distcloud quorate", "yes: ", "(distcloud@access3) has no session")
    host.run(f"rm -r {directory}; [ ! -d /run/systemd/system ] || distcloud --timeout 60s wait")    # its unit is disabled
    host.run(f"sed -i '/^access3 = /d' {CONFIG}")


def remove(reader, host):
    look, stop, forget = reader.page.take("Remove")
    reader.look(look)
    host.run(stop.commands)
    host.soon_says(forget.commands)
    expect("access2" not in host.run(f"cat {CONFIG}; distcloud check"), "the configuration still has it")


def use_a_large_host(reader):
    """large_host.py runs the other sections."""
    first, second, _ = reader.cluster()
    first.run("id libvirt-qemu || useradd --system --user-group libvirt-qemu")
    make_disks(first)
    reader.follow("2.", "4.")
    splits(reader, first, second)
    slips(first)
    one_hangs(first)
    for section in ("1.", "3.", "5.", "Proxmox", "Remove"):
        reader.page.take(section)
