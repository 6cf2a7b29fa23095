#!/usr/bin/env python3
"""A large write leaves its site once, in the clear, with TLS and compressed, and arrives the same everywhere. The policy
`direct` ends that.

usage: forwarding.py BINDIR DIRECTORY [firewall]

firewall: instead, the core servers cannot reach each other. Writes go directly, and status, the metrics and
check --network say so until the port is open.
"""

import json
import os
import random
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.watching import expect, host, scrape, serve_http, total
from lab.operations.compressing import Counted, compare, slow_links, switch, write
from cluster import Cluster, main_guard, run, wait_for

MIB = 1 << 20
SIZE = 16 * MIB
DATA = random.Random(1).randbytes(SIZE)


def start(cluster):
    serve_http(cluster)
    slow_links(cluster, 300)
    cluster.start()
    cluster.wait_healthy()


def figure(cluster, name):
    return total(scrape(cluster.of("hint")[0]), name)


def copy(cluster, name, data=DATA):
    """Returns which share of it the core servers have forwarded, and how often its writer has sent it."""
    def forwarded():
        return figure(cluster, "relay_forwarded_bytes_total")

    def reported():
        for core in cluster.of("core"):
            for _ in range(2):      # the first may have been on its way
                Counted(cluster, kind="core", site=core.site).until("a new report", 2, 1)
    before, writer = forwarded(), Counted(cluster, kind="access", site=cluster.sites[0])
    write(cluster, name, data)
    reported()
    return (forwarded() - before) / len(data), writer.since()[2] / len(data)


def is_relayed(cluster, name):
    """A copy begins directly, and on a busy machine a relay may be late."""
    share, sent = wait_for("a copy to be relayed", lambda: (found := copy(cluster, name))[0] > 0.5 and found, 120)
    expect(sent < 2.6, f"{share:.2f} were forwarded, but the writer has sent it {sent:.2f} times")
    compare(cluster, cluster.sites[2], name, DATA)


def set_links(cluster, word):
    said = cluster.distcloud("policy", "set", "--links", word)
    expect(f"links:    {word}" in said and json.loads(cluster.distcloud("--json", "policy", "show"))["links"] == word, said)


def test(cluster):
    start(cluster)
    said = cluster.distcloud("policy", "set", "--links", "mesh", well=(64,))
    expect("uplink" in said and "pairs" in said and "links:    uplink" in cluster.distcloud("policy", "show"), said)
    is_relayed(cluster, "clear")
    cluster.demand_tls()        # which is refused while any connection is in the clear
    is_relayed(cluster, "encrypted")
    expect(figure(cluster, "relay_refused_total") == 0, "a voucher was refused")

    switch(cluster, "on")
    relays, text = Counted(cluster, kind="core"), b"".join(DATA[at:at + 128] + b"." * 384 for at in range(0, SIZE, 512))
    wait_for("a relay to compress", lambda: copy(cluster, "text", text) and 0 < (s := relays.since())[1] < 0.9 * s[0], 120)
    compare(cluster, cluster.sites[2], "text", text)

    set_links(cluster, "direct")
    switch(cluster, "off")
    expect(copy(cluster, "direct")[0] == 0, "the policy is not heeded")


def blocked(cluster):
    return [check["text"] for check in cluster.status().get("checks", []) if check["code"] == "relay-blocked"]


def checked(cluster):
    said = cluster.distcloud("--json", "check", "--network", well=(0, 1, 2))
    found = json.JSONDecoder().raw_decode(said[said.index("{"):])[0]
    return found["network"].get("relays"), [text for text in found["notices"] if "twice as fast" in text]


def firewall(cluster):
    cores = "{ " + ", ".join(map(host, cluster.of("core")[1:])) + " }"
    run(["nft", f"table ip wall {{ chain in {{ type filter hook input priority 0; ip saddr {cores} ip daddr {cores} drop; }}; }}"])
    start(cluster)
    said = wait_for("status to name the firewall", lambda: expect(copy(cluster, "walled")[0] == 0, "it is forwarded") or
                    blocked(cluster), 120)
    print(*said)
    expect(cluster.health().startswith("healthy") and all(f"core server {core.id}" in said[0] for core in cluster.of("core")[1:]), f"{said}")
    wait_for("the metrics to name it", lambda: total(scrape(cluster.of("hint")[0]), "problem", code="relay-blocked"), 60, 0.5)
    compare(cluster, cluster.sites[2], "walled", DATA)
    relays, notices = checked(cluster)
    expect(len(relays["blocked"]) == 2 and len(notices) == 1, f"check --network finds {relays} and says {notices}")

    run(["nft", "delete table ip wall"])
    wait_for("the warning to end", lambda: not blocked(cluster), 60, 0.5)
    relays, notices = checked(cluster)
    expect(relays["paths"] > 0 and not relays["blocked"] and not notices, f"check --network still finds {relays}")
    is_relayed(cluster, "open")


if __name__ == "__main__":
    sys.exit(main_guard(firewall if sys.argv[3:] else test, Cluster(sys.argv[1], sys.argv[2], cores=1, options={
        "core": {"capacity": "256MiB", "journal": "32MiB"}, "hint": {"follow": "never"}})))
