"""A cluster that serves NFS, and the way to it from a client's network."""

import socket
import threading

from cluster import Cluster

ADDRESS = {"hiroshima": "10.99.0.1", "kanazawa": "10.99.0.11"}
PORT = 2049
RECORD, RECORDS = 4096, 800


def pump(source, target):
    try:
        while data := source.recv(1 << 20):
            target.sendall(data)
    except OSError:
        pass
    for s in (source, target):
        try:
            s.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass


def lead(address, to):
    """Whoever connects to `address` gets the server at `to`."""
    listener = socket.create_server((address, PORT))

    def accept():
        while True:
            client, _ = listener.accept()
            server = socket.create_connection((to, PORT))
            for pair in ((client, server), (server, client)):
                threading.Thread(target=pump, args=pair, daemon=True).start()
    threading.Thread(target=accept, daemon=True).start()


class NfsCluster(Cluster):
    """Its first two access servers are where the guest can reach them."""

    def __init__(self, *args):
        super().__init__(*args, options={"access": {"nfs": "yes", "nfs_clients": "10.99.0.0/24"}})
        for site, address in ADDRESS.items():
            self.of("access", site)[0].address = f"{address}:7300"

    def prefix(self, site):
        return super().prefix(site) + (f" {ADDRESS[site]}/32" if site in ADDRESS else "")
