"""distcloud as it comes, with TLS, by NBD."""

import json
import os

from cluster import Failure, run
from drill.servers import NetCluster

from .system import HERE, System


class Distcloud(System):
    def start(self) -> str:
        self.cluster = NetCluster(self.network, {"core": {"journal": "256MiB"}})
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

    def wait_idle(self) -> None:
        self.cluster.wait_healthy()

    def check_running(self) -> None:
        if self.cluster.crashed():
            raise Failure("ended by themselves: " + "\n".join(self.cluster.crashed()))
