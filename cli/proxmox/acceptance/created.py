"""The record of what a run has created, and its removal.

Everything is recorded durably before it is created. Its name has the run's random name in it, and nothing without
that is removed: a recorded guest number may have been taken by somebody else."""

import contextlib
import dataclasses
import json
import os
import re
import secrets
import time
from dataclasses import dataclass
from pathlib import Path

from acceptance.nodes import Cluster, Failure, Node, expect, wait_for
from acceptance.survey import trashed

KINDS = ("guest", "storage", "datastore directory", "local directory", "token")   # in the order of their removal
STATUS_PERIOD = 12   # seconds until no node's status daemon makes the directory of a removed storage again


@dataclass(frozen=True)
class Item:
    kind: str
    node: str   # the first node of its cluster
    name: str

    def __str__(self) -> str:
        return f"the {self.kind} {self.name} ({self.node})"


class Created:
    def __init__(self, path: Path) -> None:
        self.path = path
        self.run = f"dctest-{secrets.token_hex(4)}"
        self.items: list[Item] = []
        if path.exists():
            try:
                saved = json.loads(path.read_text())
                self.run, self.items = saved["run"], [Item(**item) for item in saved["items"]]
                expect(re.fullmatch("dctest-[0-9a-f]{8}", self.run) and {i.kind for i in self.items} <= set(KINDS), "")
            except (ValueError, KeyError, TypeError, Failure):
                raise Failure(f"{path} is damaged: remove what has dctest- in its name, and then this file") from None

    def save(self) -> None:
        if self.items:
            with open(f"{self.path}.new", "w") as new:
                json.dump({"run": self.run, "items": [dataclasses.asdict(item) for item in self.items]}, new, indent=1)
                new.flush()
                os.fsync(new.fileno())
            os.rename(new.name, self.path)
        else:
            self.path.unlink(missing_ok=True)
        directory = os.open(self.path.parent, os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)

    def add(self, kind: str, cluster: Cluster, name: str | int) -> Item:
        item = Item(kind, cluster.first.name, str(name))
        if item not in self.items:
            self.items.append(item)
            self.save()
        return item

    def remove(self, item: Item, cluster: Cluster) -> None:
        node = cluster.node(item.node)
        expect(item.kind == "guest" or self.run in os.path.basename(item.name), "its name is not of this run")
        if item.kind == "guest":
            self.remove_guest(cluster, int(item.name))
        elif item.kind == "storage":
            self.remove_storage(cluster, item.name)
        elif item.kind == "token":
            if any(token["tokenid"] == item.name for token in node.get("/access/users/root@pam/token")):
                node.run("pveum", "user", "token", "remove", "root@pam", item.name)
        else:
            node.run("rm", "-rf", "--one-file-system", item.name)
            if item.kind == "datastore directory":
                wait_for("its files to leave the trash", lambda: purged(node, item.name))
        self.items.remove(item)
        self.save()

    def remove_storage(self, cluster: Cluster, name: str) -> None:
        for storage in cluster.first.get("/storage"):
            if storage["storage"] == name:
                if storage["type"] == "distcloud":
                    self.add("datastore directory", cluster, storage["path"])
                cluster.first.run("pvesm", "remove", name)

    def remove_guest(self, cluster: Cluster, vmid: int) -> None:
        if not (path := configuration_path(cluster.first, vmid)):
            return
        with contextlib.suppress(Failure):   # a task that was interrupted may still make it, or move it
            wait_for("its task", lambda: not has_task(cluster, vmid), 120, 2)
        if not (path := configuration_path(cluster.first, vmid)):
            return
        expect(re.search(rf"^(host)?name: {self.run}\b", cluster.first.run("cat", path), re.M),
               f"it is not called {self.run}, so it stays. If it is not of this test, remove its entry from {self.path}")
        if f"vm: {vmid}" in cluster.first.shell("cat /etc/pve/ha/resources.cfg 2>/dev/null || true").splitlines():
            cluster.first.run("ha-manager", "remove", f"vm:{vmid}")
        node, command = cluster.node(path.split("/")[4]), "pct" if "/lxc/" in path else "qm"
        if re.search("^lock:", node.run("cat", path), re.M):
            node.run(command, "unlock", vmid)
        if "stopped" not in node.run(command, "status", vmid):
            node.run(command, "stop", vmid)
        node.run(command, "destroy", vmid)

    def remove_all(self, clusters: list[Cluster], kinds: tuple[str, ...] = KINDS) -> list[str]:
        """Returns what stays, and why. A storage stays with its guests, and directories with the storages."""
        complaints: list[str] = []
        for kind in kinds:
            if kind != "token" and any(item.kind in KINDS[:min(KINDS.index(kind), 2)] for item in self.items):
                continue
            items = [item for item in reversed(self.items) if item.kind == kind]
            if items and kind == "datastore directory":
                time.sleep(STATUS_PERIOD)
            for item in items:
                try:
                    cluster = next((c for c in clusters if item.node in c.members), None)
                    if not cluster:
                        raise Failure(f"name {item.node} with --node or --other-node")
                    self.remove(item, cluster)
                except Failure as e:
                    complaints.append(f"{item} is not removed: {e}")
        return complaints


def configuration_path(node: Node, vmid: int) -> str:
    """Empty if there is no such guest."""
    return node.shell(f"ls /etc/pve/nodes >/dev/null && for path in /etc/pve/nodes/*/*/{vmid}.conf; do\n"
                      '[ ! -e "$path" ] || echo "$path"; done', f"find guest {vmid}").strip()


def has_task(cluster: Cluster, vmid: int) -> bool:
    """A clone's task has the number of its source."""
    return any(node.shell(f"pgrep -f '^task UPID:.*(:{vmid}:|:qmclone:)' || true") for node in cluster.nodes)


def purged(node: Node, path: str) -> bool:
    if trashed(node, path):
        node.run("distcloud", "trash", "purge", "--yes", path)
    return not trashed(node, path)
