"""Pacemaker's configuration (the CIB) for protected guests."""

from xml.etree.ElementTree import Element, SubElement

FENCE_AGENT, GUEST_AGENT = "fence_distcloud", "distcloud-guest"
GUEST_AGENT_PATH = f"/usr/lib/ocf/resource.d/distcloud/{GUEST_AGENT}"
FENCE_DEVICE = "distcloud-fencing"
START_SECONDS = STOP_SECONDS = 120
PROPERTIES = {
    "stonith-enabled": "true",
    "stonith-action": "off",
    "concurrent-fencing": "true",
    # The agent says no for as long as a host keeps its locks, and that host may still die later.
    "stonith-max-attempts": "INFINITY",
    # corosync may lose its quorum while the datastore serves. The node attribute decides what stops (trap H2).
    "no-quorum-policy": "freeze",
    # A start that has met a lock is repeated (trap H6).
    "start-failure-is-fatal": "false",
    # One busy hypervisor would otherwise make all guests start one after the other.
    "load-threshold": "0%",
    # A host's migrations share its link, and would time out together.
    "migration-limit": "2",
    # A guest outlives the end of its protection. Where Pacemaker ignores this, the agent's stop spares it.
    "stop-orphan-resources": "false",
}
GUEST_META = {
    "allow-migrate": "true",
    "resource-stickiness": "100",
    "multiple-active": "stop_start",    # stop_unexpected may keep the guest that is fenced (trap H6)
    "migration-threshold": "3",
    "failure-timeout": "60s",
}


def add(parent: Element, tag: str, suffix: str, **attributes: str) -> Element:
    return SubElement(parent, tag, attributes, id=f"{parent.get('id')}-{suffix}")


def add_primitive(resources: Element, identity: dict[str, str], parameters: dict[str, str], meta: dict[str, str],
                  timeouts: dict[str, int]) -> None:
    primitive = SubElement(resources, "primitive", identity)
    for tag, pairs in (("instance_attributes", parameters), ("meta_attributes", meta)):
        group = add(primitive, tag, tag)
        for name, value in pairs.items():
            add(group, "nvpair", name, name=name, value=value)
    operations = add(primitive, "operations", "operations")
    for name, seconds in timeouts.items():
        add(operations, "op", name, name=name, timeout=f"{seconds}s", interval="10s" if name == "monitor" else "0")


def additions(guest: str, definition: str, takeover_seconds: int) -> Element:
    """The fence device, the guest and its rule. Their ids are fixed, so merging them again changes nothing."""
    configuration = Element("configuration")
    resources = SubElement(configuration, "resources")
    add_primitive(resources, {"id": FENCE_DEVICE, "class": "stonith", "type": FENCE_AGENT},
                  {"pcmk_host_check": "none", "pcmk_reboot_action": "off", "pcmk_action_limit": "-1", "pcmk_off_retries": "1"},
                  {"failure-timeout": "60s"}, {"monitor": 20})
    add_primitive(resources, {"id": resource_id(guest), "class": "ocf", "provider": "distcloud", "type": GUEST_AGENT},
                  {"guest": guest, "definition": definition}, GUEST_META,
                  {"start": START_SECONDS + takeover_seconds, "stop": STOP_SECONDS, "monitor": 60, "migrate_to": 1200,
                   "migrate_from": 60})
    location = SubElement(SubElement(configuration, "constraints"), "rsc_location",
                          id=f"{resource_id(guest)}-needs-distcloud", rsc=resource_id(guest))
    # The attribute is missing for a moment whenever Pacemaker starts, and that must not stop the guests that it finds.
    add(add(location, "rule", "rule", score="-INFINITY"), "expression", "no", attribute="distcloud", operation="eq", value="1")
    return configuration


def resource_id(guest: str) -> str:
    """An id in XML cannot begin with a digit."""
    return f"_{guest}" if guest[0].isdigit() else guest


def definition_of(cib: Element, guest: str) -> str | None:
    """None if the guest is not protected."""
    pair = cib.find(f".//primitive[@id='{resource_id(guest)}'][@type='{GUEST_AGENT}']//nvpair[@name='definition']")
    return None if pair is None else pair.get("value")


def definitions(cib: Element) -> dict[str, str]:
    """The path for each protected guest."""
    guests = (pair.attrib["value"] for pair in cib.iterfind(f".//primitive[@type='{GUEST_AGENT}']//nvpair[@name='guest']"))
    return {guest: path for guest in guests if (path := definition_of(cib, guest))}


def preference(guest: str, host: str, score: str) -> Element:
    return Element("rsc_location", id=f"{resource_id(guest)}-migrates", rsc=resource_id(guest), node=host, score=score)


def migration_sources(cib: Element, guest: str) -> set[str]:
    """The hosts whose history has a migration of the guest."""
    record = f".//lrm_resource[@id='{resource_id(guest)}']/lrm_rsc_op[@operation='migrate_to']"
    return {node.get("uname", "") for node in cib.findall("status/node_state") if node.find(record) is not None}


def preference_of(cib: Element, guest: str) -> Element | None:
    return cib.find(f"configuration/constraints/rsc_location[@id='{resource_id(guest)}-migrates']")


def foreign_resources(cib: Element) -> list[str]:
    return [primitive.attrib["id"] for primitive in cib.iter("primitive")
            if primitive.get("type") not in (FENCE_AGENT, GUEST_AGENT)]


def constraints_on(cib: Element, guest: str) -> list[Element]:
    return [constraint for constraint in cib.findall("configuration/constraints/*")
            if resource_id(guest) in map(constraint.get, ("rsc", "with-rsc", "first", "then"))]
