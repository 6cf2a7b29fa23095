#!/usr/bin/env python3
"""A Linux NFS client writes under a lock while its access server is reloaded and killed (P10). The floating IP stays
where it is, another site never gets the lock, and the client can still release it.

usage: nfs_outlive.py BINDIR DIRECTORY [VERSION]    (of NFS: 4.2, or 3, which has no locks here)
"""

import errno
import fcntl
import os
import sys
import threading
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.nfs import floating_address, nfs_client
from lab.posix.posix_calls import expect, write
from lab.restart import successors
from cluster import Failure, wait_for

# The lock is taken after the writer's open, and released before the close.
WRITER = floating_address.WRITER.replace("while not", "import fcntl\nfcntl.lockf(fd, fcntl.LOCK_EX)\nwhile not") + """
fcntl.lockf(fd, fcntl.LOCK_UN)
while not os.path.exists(shared + "/close"):
    time.sleep(0.1)
"""


def gets_lock(fd):
    try:
        fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as e:
        expect("the refusal", e.errno, errno.EAGAIN)
        return False
    return True


class Watcher(threading.Thread):
    def __init__(self, cluster, server, fd):
        super().__init__(daemon=True)
        self.cluster, self.server, self.fd, self.seen, self.ends = cluster, server, fd, set(), False

    def run(self):
        while not self.ends:
            if floating_address.holder(self.cluster) is not self.server:
                self.seen.add("the floating IP has left its server")
            if self.fd is not None and gets_lock(self.fd):
                self.seen.add("another site got the lock")
            time.sleep(0.05)


def disturb(cluster, shared, guest, locks):
    floating_address.goes_on("the start", shared, guest)
    server, fd = floating_address.holder(cluster), os.open(f"{cluster.mount(cluster.sites[2])}/records", os.O_RDWR)
    watcher = Watcher(cluster, server, fd if locks else None)
    watcher.start()
    for replace in (successors.reload, successors.kill, successors.kill):
        expect("its complaint", replace(server) or "", "")
        floating_address.goes_on(f"a {replace.__name__}", shared, guest)
    watcher.ends = True
    watcher.join()
    if watcher.seen:
        raise Failure(", and ".join(watcher.seen))
    write(f"{shared}/end", b"")
    wait_for("the client to release its lock", lambda: gets_lock(fd), 15)
    write(f"{shared}/close", b"")
    guest.wait()
    successors.kill(server)
    server.stop()
    if f"{floating_address.ADDRESS}/32" in cluster.machines[server].addresses():
        raise Failure("a stop right after a restart has left the floating IP")


def test(cluster):
    version = sys.argv[3] if len(sys.argv) > 3 else "4.2"
    shared, guest = os.path.join(cluster.root, "shared"), None
    cluster.make_network()
    try:
        cluster.start()
        os.makedirs(shared)
        write(f"{shared}/writer.py", WRITER.encode())
        wait_for("one server to have the address", lambda: floating_address.holder(cluster), 60)
        guest = nfs_client.Guest(cluster.root, f"""mkdir /mnt/a
mount -t nfs -o {floating_address.OPTIONS[version]} {floating_address.ADDRESS}:/ /mnt/a
{sys.executable} {shared}/writer.py {shared}
""")
        disturb(cluster, shared, guest, version != "3")
    finally:
        if guest:
            guest.end()
        for m in cluster.machines.values():
            m.holder.kill()
    floating_address.check(cluster, *floating_address.told(shared))


if __name__ == "__main__":
    nfs_client.main(test, floating_address.AddressCluster)
