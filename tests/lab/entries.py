"""The entries of registry.py. The function that declares a test is its tier:

check      `make check`, and so `make test` and `make test-all`
quick      `make test`, and so `make test-all`
full       `make test-all`
address    `make test-all`, with the address sanitizer
thread     `make test-all`, with the thread sanitizer
soak       `make soak`

Lists are words with blanks between them. In `words` and `env`, {bin} and {dir} stand for the programs and the test's own
directory; the soak also fills in {seed}, {seed3} (two more), {seed20} (19 more) and {seconds}."""

import dataclasses

CLUSTER_NEEDS = "root fuse io_uring namespaces"
LAST_WORDS = 90     # seconds for a test that hangs to tell where (failed.py), before ctest ends it


@dataclasses.dataclass
class Test:
    name: str
    tier: str
    words: str              # its arguments
    env: str = ""
    needs: str = ""         # as tests/harness/needs knows them
    script: str = ""        # below tests/lab; without one, the first word is the program
    computes: bool = False  # it starts no servers and waits for no clock, so it runs at the lowest priority
    directory: str = ""     # the last part of {dir}
    # For ctest; see dc_test() in tests/suite.cmake.
    labels: str = ""
    seconds: int = 0
    limit: int = 0
    megabytes: int = 0
    release: str = ""       # the commit whose programs it needs
    builds: str = ""        # the commit whose programs it builds
    # For the soak.
    what: str = ""
    alone: bool = False
    lock: str = ""


def script(path, *tests, needs="", lock=""):
    """A script and its tests. needs: what all of them need, besides what every cluster needs.
    lock: parts of the soak with the same one take turns."""
    return [dataclasses.replace(test, script=path, needs=f"{test.needs} {needs}", lock=lock) for test in tests]


def with_servers(tier, labels, name, seconds, *, words="", env="", needs="", limit=900, megabytes=1500, release=""):
    """The test lab_NAME: real servers as processes, real mounts, real kills. It has networks and mounts of its own
    (isolate.py), and mostly waits, so several run beside one another.

    seconds: about what it takes. limit: many times that, since machines are slow at times."""
    return Test(f"lab_{name}", tier, "{bin} {dir} " + words, f"LAB_SECONDS={limit} LAB_SMALL=yes {env}",
                f"{CLUSTER_NEEDS} {needs}", directory=name, labels=labels, seconds=seconds, limit=limit + LAST_WORDS,
                megabytes=megabytes, release=release)


def check(name, seconds, covers, **more):
    return with_servers("check", f"lab check quick {covers}", name, seconds, **more)


def quick(name, seconds, covers, **more):
    """covers: the promises or features for which it stands in `make test` (tests/tidy/quick.py)."""
    return with_servers("quick", f"lab quick {covers}", name, seconds, **more)


def full(name, seconds, **more):
    return with_servers("full", "lab", name, seconds, **more)


def address(name, seconds, **more):
    return with_servers("address", "lab", name, seconds, **more)


def thread(name, seconds, **more):
    """Named as the other tests of tests/thread are, without lab_."""
    return dataclasses.replace(with_servers("thread", "thread", name, seconds, **more), name=name)


def without_servers(name, labels, *, words="", needs="", seconds=0, builds="", computes=True):
    """labels: check for `make check`, quick for `make test`, both or none.
    computes: it has no timeouts, and can run at the lowest priority."""
    tier = next((tier for tier in ("check", "quick") if tier in labels.split()), "full")
    return Test(name, tier, words, needs=needs, computes=computes, directory=name, labels=f"lab {labels}", seconds=seconds,
                builds=builds)


def soak(name, what, *, words="", env="", needs="", alone=False):
    """alone: it bounds a time or fills the machine, and so has it to itself."""
    return Test(name, "soak", "{bin} {dir} " + words, env, f"{CLUSTER_NEEDS} {needs}", directory=name, what=what, alone=alone)


def soak_program(name, what, command, *, alone=False):
    """Large pages save the simulator a fifth of its time."""
    return Test(name, "soak", command, env="" if alone else "GLIBC_TUNABLES=glibc.malloc.hugetlb=1", computes=not alone,
                directory=name, what=what, alone=alone)
