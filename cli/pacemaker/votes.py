"""corosync's votes."""

import re
from collections.abc import Iterable

from programs import ANSWER_SECONDS, run

QUORUMTOOL_CODES = (0, 1, 2)    # they tell whether there is a quorum, and differ between releases


class Votes:
    def __init__(self) -> None:
        keys = dict(re.findall(r"^(\S+) \(\w+\) = (.*)$", run("corosync-cmapctl", seconds=ANSWER_SECONDS), re.M))
        nodes = [key.removesuffix(".name") for key in keys if re.fullmatch(r"nodelist\.node\.\d+\.name", key)]
        self.of_host = {keys[f"{node}.name"]: int(keys.get(f"{node}.quorum_votes", 1)) for node in nodes}
        self.witness = keys.get("quorum.device.net.host", "") if "quorum.device.model" in keys else None
        by_default = len(nodes) - 1 if keys.get("quorum.device.net.algorithm") == "lms" else 1
        self.of_qdevice = 0 if self.witness is None else int(keys.get("quorum.device.votes", by_default))
        self.quorum = 1 if keys.get("quorum.two_node") == "1" else (sum(self.of_host.values()) + self.of_qdevice) // 2 + 1
        # A member's line has its id, its votes, and NR or the flags of its QDevice: alive, voting, master wins.
        members = run("corosync-quorumtool", "-s", well=QUORUMTOOL_CODES, seconds=ANSWER_SECONDS)
        flags = dict(re.findall(r"^ *(\w+) +\d+ +A,(N?V),", members, re.M))
        voting = {keys[f"{node}.name"]: flags.get(keys.get(f"{node}.nodeid", "")) for node in nodes}
        self.with_daemon = {host for host, flag in voting.items() if flag}      # corosync-qdevice runs there
        self.with_vote = {host for host, flag in voting.items() if flag == "V"}

    def suffice(self, hosts: Iterable[str]) -> bool:
        """If the QDevice works."""
        votes = sum(self.of_host.get(host, 0) for host in hosts)
        return votes > 0 and votes + self.of_qdevice >= self.quorum
