"""distcloud as it comes, with TLS, by NBD."""

import json
import os

from cluster import Failure, run, wait_for
from drill.servers import NetCluster

from .system import HERE, System, disk_bytes

CAPACITY_MIN = 16 << 30     # as in the other benchmarks


class Distcloud(System):
    def start(self) -> str:
        capacity = f"{max(disk_bytes(self.sites.image_bytes), CAPACITY_MIN) >> 20}MiB"
        self.cluster = NetCluster(self.network, {"core": {"journal": "256MiB", "capacity": capacity}})
        self.access = self.cluster.of("access", HERE)[0]
        self.access.options.update(nbd="yes", nbd_directory="/run/distcloud-nbd")
        self.cluster.start(60)
        self.cluster.wait_healthy()
        if os.environ.get("LAB_TLS") != "yes":
            self.cluster.demand_tls()
        self.program = f"{self.cluster.bindir}/distcloud"
        return str(run([self.program, "--version"])).split()[1]

    def folder(self, image: str) -> str:
        return f"{self.cluster.mount(HERE)}/{image}"

    def create(self, image: str, size: int) -> list[str]:
        os.mkdir(self.folder(image))
        with open(f"{self.folder(image)}/disk", "w") as f:
            f.truncate(size)
        said = run([self.program, "--config", self.access.config, "--json", "nbd", "uri", "--format", "raw", f.name])
        return ["--ioengine=nbd", "--thread", f"--uri={json.loads(said)['uri']}"]

    def take_snapshot(self, image: str, name: str) -> None:
        self.cluster.distcloud("snapshot", "create", self.folder(image), name)

    def delete_snapshot(self, image: str, name: str) -> None:
        self.cluster.distcloud("snapshot", "delete", self.folder(image), name, "--yes")

    def tell_links(self, uplinks: bool) -> None:
        self.cluster.distcloud("policy", "set", "--links", "uplink" if uplinks else "pairs")

    def wait_idle(self) -> None:
        self.cluster.wait_healthy()

    def left_a_replica_out(self) -> bool:
        return any(problem["code"] in ("files-stale", "blocks-stale") for problem in self.cluster.status()["problems"])

    def expect_failures(self) -> str:
        """The worse case: the site that is cut off has the catalog's leader."""
        leader = wait_for("a leader of the catalog", self.cluster.leader)
        if leader.site == HERE:
            leader.stop()
            wait_for("another leader", lambda: self.cluster.leader() not in (None, leader))
            leader.start()
            self.cluster.wait_healthy()
            leader = wait_for("a leader of the catalog", self.cluster.leader)
        if leader.site == HERE:
            raise Failure("the catalog's leader stays in the guest's site")
        return str(leader.site)

    def check_running(self) -> None:
        if self.cluster.crashed():
            raise Failure("ended by themselves: " + "\n".join(self.cluster.crashed()))
