"""What the cases share: the token, the storages, the guest's image, and new guests."""

import itertools
import json
import shlex
import time
from pathlib import Path

from acceptance import survey
from acceptance.created import Created
from acceptance.guests import Guest
from acceptance.nodes import Cluster, Failure, Skipped, Word, expect

FRONT_ENDS = ("mount", "nbd")
TOKEN_LASTS = 12 * 3600


class Fixture:
    def __init__(self, clusters: list[Cluster], created: Created, first_number: int, kvm: bool) -> None:
        self.clusters, self.cluster, self.node = clusters, clusters[0], clusters[0].first
        self.created, self.run, self.kvm = created, created.run, kvm
        used = set().union(*map(survey.used_numbers, clusters))
        self.numbers = (n for n in itertools.count(first_number) if n not in used)
        self.image_owner = next(self.numbers)   # no guest has this number
        self.local, self.local_path = f"{self.run}-local", f"/var/lib/{self.run}"
        self.image = f"{self.local}:{self.image_owner}/vm-{self.image_owner}-disk-0.raw"
        self.why_no_nbd = ""
        self.running: dict[str, Guest] = {}

    def storage(self, front_end: str) -> str:
        """It has the same name in each cluster."""
        if front_end == "nbd" and self.why_no_nbd:
            raise Skipped(self.why_no_nbd)
        return f"{self.run}-{front_end}"

    def directory(self, front_end: str, cluster: Cluster) -> str:
        return str(cluster.first.request("GET", f"/storage/{self.storage(front_end)}")["path"])

    def other_cluster(self) -> Cluster:
        if len(self.clusters) < 2:
            raise Skipped("it needs a node of another cluster: see --other-node")
        return self.clusters[1]

    def set_up(self, parent: str | None) -> None:
        for cluster in self.clusters:
            self.add_token(cluster)
            self.add_storage(cluster, "mount", parent)
        self.why_no_nbd = self.lack_of_nbd()
        for cluster in self.clusters if not self.why_no_nbd else ():
            self.add_storage(cluster, "nbd", parent)
        self.build_guest()

    def add_token(self, cluster: Cluster) -> None:
        self.created.add("token", cluster, self.run)
        token = json.loads(cluster.first.run("pveum", "user", "token", "add", "root@pam", self.run, "--privsep", 0,
                                             "--expire", int(time.time()) + TOKEN_LASTS, "--output-format", "json"))
        for node in cluster.nodes:
            node.token = f"{token['full-tokenid']}={token['value']}"

    def add_storage(self, cluster: Cluster, front_end: str, parent: str | None) -> None:
        name = self.storage(front_end)
        options = ["--nodes", ",".join(node.name for node in cluster.nodes), "--content", "images,rootdir,backup"]
        options += ["--distcloud-nbd", "1"] if front_end == "nbd" else []
        options += ["--path", f"{parent}/{name}-{cluster.first.name}"] if parent else []
        self.created.add("storage", cluster, name)
        cluster.first.run("pvesm", "add", "distcloud", name, *options)

    def lack_of_nbd(self) -> str:
        for cluster in self.clusters:
            probe = f"{self.directory('mount', cluster)}/probe.raw"
            cluster.first.run("truncate", "-s", "1M", probe)
            for node in cluster.nodes:
                if survey.major_version(node) < 9:
                    return f"NBD needs Proxmox VE 9, which {node.name} does not have"
                try:
                    node.distcloud("nbd", "uri", "--read-only", probe)
                except Failure as e:
                    if "nbd = yes" not in str(e):
                        raise
                    return f"the access server of {node.name} does not have nbd = yes"
        return ""

    def build_guest(self) -> None:
        top, images = self.local_path, f"{self.local_path}/images/{self.image_owner}"
        self.created.add("local directory", self.cluster, top)
        self.node.run("mkdir", "-p", f"{top}/build", images, f"{top}/template/cache")
        for name in ("init", "build"):
            self.node.write(f"{top}/build/{name}", (Path(__file__).parent / "guest" / name).read_text())
        self.node.shell(f"cd {shlex.quote(top)}/build && sh build && mv container.tar.gz ../template/cache && "
                        f"mv guest.raw {images}/vm-{self.image_owner}-disk-0.raw", "build the guest")
        self.created.add("storage", self.cluster, self.local)
        self.node.run("pvesm", "add", "dir", self.local, "--path", top, "--nodes", self.node.name,
                      "--content", "images,vztmpl")

    def number(self) -> int:
        vmid = next(self.numbers)
        self.created.add("guest", self.cluster, vmid)
        return vmid

    def settings(self) -> dict[str, Word]:
        """A guest has no network."""
        return {"name": self.run, "memory": 256, "ostype": "l26", "scsihw": "virtio-scsi-single", "serial0": "socket",
                "tablet": 0, "kvm": int(self.kvm)}

    def create(self, **settings: Word) -> Guest:
        guest = Guest(self.node, self.number())
        self.node.task("POST", "/qemu", vmid=guest.vmid, **self.settings(), **settings)
        return guest

    def create_with_disk(self, front_end: str) -> Guest:
        """The disk has the options that the GUI's wizard proposes."""
        return self.create(scsi0=f"{self.storage(front_end)}:0,import-from={self.image},iothread=1", boot="order=scsi0")

    def check_front_end(self, guest: Guest, front_end: str) -> None:
        expect(guest.uses_nbd() == (front_end == "nbd"), f"guest {guest.vmid} does not use the front end {front_end}")

    def guest(self, front_end: str) -> Guest:
        """One that runs on the first node, with one disk and no snapshot. A case leaves it so, or retires it."""
        if front_end not in self.running:
            guest = self.create_with_disk(front_end)
            guest.start()
            guest.state()
            self.check_front_end(guest, front_end)
            self.running[front_end] = guest
        return self.running[front_end]

    def retire(self, front_end: str) -> Guest:
        """The next case gets another."""
        guest = self.guest(front_end)
        del self.running[front_end]
        return guest

    def destroy(self, guest: Guest, cluster: Cluster | None = None) -> None:
        cluster = cluster or self.cluster
        self.created.remove(self.created.add("guest", cluster, guest.vmid), cluster)

    def destroy_guests(self) -> list[str]:
        self.running.clear()
        return self.created.remove_all(self.clusters, ("guest",))
