"""Makes a qcow2 image, and leaves it dirty as a crash does."""

from lab.nbd import nbd_lab as lab
from lab.nbd.nbd_lab import QemuIo, export
from cluster import run

GIB, TIB = 1 << 30, 1 << 40
LARGEST = 64 * TIB


def create(server, name, options="", size="1G"):
    run(["qemu-img", "create", "-q", "-f", "qcow2", "-o", f"lazy_refcounts=on{options}", f"{server.mount}/{name}", size])
    return export(server, name, "--format", "qcow2")


def crash(server, e):
    guest = QemuIo(e)
    guest.do("write -P 7 0 1M")
    guest.do("flush")
    guest.kill()
    lab.wait_clients(server, 0)
