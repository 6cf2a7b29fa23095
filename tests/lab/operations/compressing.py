"""Links that are slow enough for compression, its policy, and the bytes that servers count."""

import json
import os

from cluster import run, wait_for
from lab.monitoring.watching import expect, scrape, total

MIB = 1 << 20


def slow_links(cluster, mbit=60):
    """Loopback would be too fast for compression."""
    run(["tc", "qdisc", "add", "dev", "lo", "root", "handle", "1:", "htb"])
    run(["tc", "class", "add", "dev", "lo", "parent", "1:", "classid", "1:1", "htb", "rate", f"{mbit}mbit"])
    every = "{ " + ", ".join(map(cluster.prefix, cluster.sites)) + " }"
    rules = "".join(f"ip saddr {own} ip daddr {every} ip daddr != {own} meta priority set 0x10001; "
                    for own in map(cluster.prefix, cluster.sites))
    run(["nft", f"table ip slow {{ chain out {{ type filter hook postrouting priority 0; {rules}}}; }}"])


def write(cluster, name, data):
    with open(f"{cluster.mount(cluster.sites[0])}/{name}", "wb") as f:
        f.write(data)
        f.flush()
        os.fsync(f.fileno())


def compare(cluster, site, name, data):
    with open(f"{cluster.mount(site)}/{name}", "rb") as f:
        expect(f.read() == data, f"{name} has other data in {site}")


def setting(cluster):
    return json.loads(cluster.distcloud("--json", "policy", "show"))["compression"]


def switch(cluster, word):
    """Returns when the first site's access server has had two more heartbeats answered, and so have the others."""
    def answered(s):
        return json.loads(cluster.distcloud("--json", "server", "show", str(s.id)))["session"]["answered"]
    said = cluster.distcloud("policy", "set", "--compression", word)
    expect(f"compression: {word}" in said and setting(cluster) == word, said)
    for s, before in [(s, answered(s)) for s in cluster.of("access") + cluster.of("core")]:
        wait_for(f"{s} to hear of it", lambda: answered(s) >= before + 2)


class Counted:
    """What servers with these labels send from now on."""

    def __init__(self, cluster, **labels):
        self.hint, self.labels = cluster.of("hint")[0], labels
        self.began = self.now()

    def now(self):
        samples = scrape(self.hint)
        return [total(samples, name, **self.labels) for name in
                ("compression_before_bytes_total", "compression_after_bytes_total", "server_sent_bytes_total",
                 "compression_skipped_bytes_total")]

    def since(self):
        return [now - began for now, began in zip(self.now(), self.began)]

    def until(self, what, index, least):
        def enough():
            since = self.since()
            return since[index] >= least and since
        since = wait_for(f"{what} to be counted", enough, 120, 0.2)
        print(f"{what}: {since[0] / MIB:.1f} MiB before, {since[1] / MIB:.1f} after, {since[2] / MIB:.1f} sent in all", flush=True)
        return since

    def shrinks(self, what, size):
        """Some is skipped: by a connection that does not know yet that its link is slow, and on a busy machine."""
        before, after, sent, skipped = self.until(what, 0, size)
        expect(skipped < 0.9 * before and 0 < after - skipped < (before - skipped) / 3,
               f"{what}: {before} bytes became {after}, and {skipped} were skipped")
        return before, after, sent
