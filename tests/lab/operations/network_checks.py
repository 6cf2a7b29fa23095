"""Runs `distcloud check --network` on a machine, and looks at what it says."""

from lab.operations.machines import expect

SHARED = """[cluster]
id = 1
name = lab
[site hiroshima]
id = 1
prefixes = 10.1.0.0/16
[site kanazawa]
id = 2
prefixes = 10.2.0.0/16
[site nara]
id = 3
prefixes = 10.3.0.0/16
[site osaka]
id = 4
prefixes = 10.4.0.0/16
[hint 18]
address = 10.1.0.1:7200
[hint 28]
address = 10.2.0.1:7200
[hint 38]
address = 10.3.0.1:7200
"""
BUSY = ("for a sync", "a round trip to",    # a test machine may be; its round trips then outgrow Linux' default buffers
        "tcp_wmem from 4194304", "tcp_rmem from 6291456")


def check(machine, **kw):
    """The figures by site, and all complaints."""
    found = machine.json("check", "--network", well=(0, 1, 2), **kw)
    found["sites"] = {m["site"]: m for m in found["network"]["machines"]}
    found["warnings"] = [w for w in found["warnings"] if not any(b in w for b in BUSY)]
    return found


def says(found, level, *sentences):
    """Exactly these: each is given by some of its words."""
    expect(len(found[level]) == len(sentences) and
           all(any(all(w in line for w in words) for line in found[level]) for words in sentences),
           f"{level} should be {sentences}: {found}")
