"""The running Pacemaker: its configuration, and its view of hosts and guests."""

from dataclasses import dataclass
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

import cib
from definition import Refusal
from programs import ANSWER_SECONDS, PAGE, by_ssh, run

NO_SUCH_RESOURCE = 105      # an exit code of Pacemaker's tools


def ask(*argv: str) -> str:
    return run(*argv, advice=f"Pacemaker has to run on this host: see {PAGE}", seconds=ANSWER_SECONDS)


def query() -> Element:
    now = ElementTree.fromstring(ask("cibadmin", "--query"))
    if now.get("have-quorum") != "1" or not now.get("dc-uuid"):
        raise Refusal("Pacemaker has no quorum on this host, or is still starting: see crm_mon -1")
    return now


def change(element: Element, *options: str) -> None:
    run("cibadmin", *options, "--xml-text", ElementTree.tostring(element, encoding="unicode"))


def remove_constraint(constraint: Element) -> None:
    change(Element(constraint.tag, id=constraint.attrib["id"]), "--delete", "--scope", "constraints")


def probe_again(guest: str) -> None:
    run("crm_resource", "--refresh", "--resource", cib.resource_id(guest), well=(0, NO_SUCH_RESOURCE))


def is_idle() -> bool:
    """Pacemaker runs no action, and has no host to fence."""
    root = State().root
    controller = root.find("summary/current_dc[@name]")
    return (controller is not None and root.find("nodes/node[@unclean='true']") is None
            and "S_IDLE" in ask("crmadmin", "--status", controller.attrib["name"]))


def this_host() -> str:
    return ask("crm_node", "--name").strip()


def helper_on(host: str, here: str, *words: str) -> list[str]:
    return ["distcloud-ha", *words] if host == here else by_ssh(host, "distcloud-ha", *words)


@dataclass
class Node:
    online: bool
    standby: bool           # or in maintenance
    shuts_down: bool
    attribute: str | None   # of distcloud-pacemaker.service

    def takes_guests(self) -> bool:
        return self.online and not self.standby and not self.shuts_down and self.attribute != "1"


@dataclass
class Resource:
    host: str = ""
    started: bool = False   # it runs, and nothing is pending
    off: bool = False
    disabled: bool = False  # the administrator has stopped it
    managed: bool = True


class State:
    """As crm_mon tells it, whose output is the same in Pacemaker 2 and 3, unlike the CIB's status section."""

    def __init__(self) -> None:
        self.root = ElementTree.fromstring(ask("crm_mon", "--output-as=xml", "--inactive"))
        self.nodes = {node.attrib["name"]: self.node(node) for node in self.root.findall("nodes/node")}

    def node(self, node: Element) -> Node:
        attribute = self.root.find(f"node_attributes/node[@name='{node.get('name')}']/attribute[@name='distcloud']")
        return Node(node.get("online") == "true", "true" in (node.get("standby"), node.get("maintenance")),
                    node.get("shutdown") == "true", None if attribute is None else attribute.get("value"))

    def online(self) -> set[str]:
        return {name for name, node in self.nodes.items() if node.online}

    def option(self, name: str) -> bool:
        return self.root.find(f"summary/cluster_options[@{name}='true']") is not None

    def resource(self, name: str) -> Resource:
        found = self.root.find(f"resources//resource[@id='{cib.resource_id(name)}']")
        if found is None:
            return Resource()
        settled = not found.get("pending")
        return Resource(host=next((node.attrib["name"] for node in found.findall("node")), ""),
                        started=settled and found.get("role") == "Started" and found.get("failed") == "false",
                        off=settled and found.get("active") == "false",
                        disabled=found.get("target_role", "").lower() == "stopped", managed=found.get("managed") != "false")


def check_is_protected(now: Element, guest: str) -> str:
    """Returns the path of its definition."""
    path = cib.definition_of(now, guest)
    if not path:
        raise Refusal(f"{guest} is not protected: distcloud ha status lists the guests that are")
    return path
