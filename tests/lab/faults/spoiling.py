"""Pages that can be found on a core server's disk, and are overwritten there with garbage."""

import os

PAGE = 4096


def page(i):
    return (b"page %08d " % i) * (PAGE // 14) + bytes(PAGE % 14)


def spoil(server, wanted, every):
    """Overwrites every n-th stored page that `wanted` knows in the server's data file."""
    count = spoiled = 0
    with open(os.path.join(server.base, "data"), "r+b", buffering=0) as f:
        at = 0
        while chunk := f.read(PAGE):
            if chunk in wanted:
                count += 1
                if count % every == 0:
                    f.seek(at)
                    f.write(os.urandom(PAGE))
                    spoiled += 1
                f.seek(at + PAGE)
            at += PAGE
        os.fsync(f.fileno())
    return spoiled
