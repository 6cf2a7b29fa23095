"""All that a tree shows, as a dictionary from path to properties that JSON can keep."""

import errno
import hashlib
import json
import os
import stat
import traceback

from cluster import Failure

USERS = [1001, 1002, 1003]
GROUPS = [50, 51, 52]
# uid and groups of those whose access is tried: the users, a stranger in each group, and one in none.
VISITORS = [(1001, [50]), (1002, [51, 52]), (1003, [900]), *((2000, [g]) for g in GROUPS), (2001, [900])]
PAGE = 4096
ZEROS = bytes(PAGE)
WHOLE_MAX = 32 << 20     # of a larger file, the holes are read only next to data


def text(name):
    """Names are any bytes."""
    return name.decode("latin-1")


def path_of(key):
    return key.encode("latin-1")


def digest(value):
    return value.hex() if len(value) <= 64 else f"{len(value)} bytes, SHA-256 {hashlib.sha256(value).hexdigest()}"


def extents(fd):
    """[start, end] of each run of data, as lseek tells them."""
    found, at = [], 0
    while True:
        try:
            start = os.lseek(fd, at, os.SEEK_DATA)
        except OSError as e:
            if e.errno != errno.ENXIO:
                raise
            return found
        at = os.lseek(fd, start, os.SEEK_HOLE)
        found.append([start, at])


def content(fd, whole_max=WHOLE_MAX):
    """A digest of the size and of every page that is not all zeros."""
    size, pages = os.fstat(fd).st_size, {}
    for start, end in [(0, size)] if size <= whole_max else extents(fd):
        start = max(0, start // PAGE - 1) * PAGE
        data = os.pread(fd, end + PAGE - start, start)
        pages.update((start + at, data[at:at + PAGE].rstrip(b"\0")) for at in range(0, len(data), PAGE)
                     if not data.startswith(ZEROS, at))
    return hashlib.sha256(repr([size, sorted(p for p in pages.items() if p[1])]).encode()).hexdigest()


def metadata(path):
    s = os.lstat(path)
    entry = {"mode": stat.filemode(s.st_mode)}
    for field in "ino nlink uid gid rdev size blocks atime_ns mtime_ns ctime_ns".split():
        entry[field] = getattr(s, "st_" + field)
    names = os.listxattr(path, follow_symlinks=False)
    entry["xattrs"] = {name: digest(os.getxattr(path, name, follow_symlinks=False)) for name in names}
    if stat.S_ISLNK(s.st_mode):
        entry["target"] = text(os.readlink(path))
    if stat.S_ISDIR(s.st_mode):
        with os.scandir(path) as listing:     # in its own order
            entry["entries"] = [[text(e.name), e.inode()] for e in listing]
    return entry


def walk(tree, key):
    tree[key] = metadata(path_of(key))
    for name, _ in tree[key].get("entries", []):
        walk(tree, f"{key}/{name}")


def opens(path, flags):
    try:
        os.close(os.open(path, flags))
    except PermissionError:
        return False
    return True


def rights(key, entry):
    """As "rwx". Files and directories are really opened; devices and pipes must not be."""
    path, kind = path_of(key), entry["mode"][0]
    may = [opens(path, os.O_RDONLY) if kind in "-d" else os.access(path, os.R_OK),
           opens(path, os.O_WRONLY) if kind == "-" else os.access(path, os.W_OK), os.access(path, os.X_OK)]
    return "".join(letter if granted else "-" for letter, granted in zip("rwx", may))


def rights_of(uid, groups, tree):
    """By a process of that user, which begins in the tree: it may not be able to get there."""
    answer, pipe = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            os.setgroups(groups)
            os.setresgid(groups[0], groups[0], groups[0])
            os.setresuid(uid, uid, uid)
            with open(pipe, "w") as f:
                json.dump({key: rights(key, e) for key, e in tree.items() if "target" not in e}, f)
            os._exit(0)
        except BaseException:
            traceback.print_exc()
            os._exit(1)
    os.close(pipe)
    with open(answer) as f:
        said = f.read()
    if os.waitpid(child, 0)[1]:
        raise Failure(f"user {uid} could not try what it may do")
    return json.loads(said)


def dump(mount, visitors=VISITORS, whole_max=WHOLE_MAX, late_blocks=False):
    """Metadata first: reading or opening a file may make the servers store its inode anew, and so hide a fault.
    late_blocks: but a file's number of blocks is taken after it was read."""
    tree, before = {}, os.open(".", os.O_PATH)
    os.chdir(mount)
    try:
        walk(tree, ".")
        for uid, groups in visitors:
            for key, granted in rights_of(uid, groups, tree).items():
                tree[key][f"access of user {uid} in groups {groups}"] = granted
        for key, entry in tree.items():
            if entry["mode"][0] == "-":
                with open(path_of(key), "rb") as f:
                    entry.update(extents=extents(f.fileno()), content=content(f.fileno(), whole_max))
                    if late_blocks:
                        entry["blocks"] = os.fstat(f.fileno()).st_blocks
    finally:
        os.fchdir(before)
        os.close(before)
    return tree


def compare(what, found, right):
    lines = [f"{key!a} is missing" for key in right if key not in found]
    lines += [f"{key!a} should not be there" for key in found if key not in right]
    differing = len(lines)
    for key in (key for key in right if key in found and found[key] != right[key]):
        differing += 1
        for field in {**right[key], **found[key]}:
            if found[key].get(field) != right[key].get(field):
                lines.append(f"{key!a:.100}: {field}: {found[key].get(field)!a:.300}, not {right[key].get(field)!a:.300}")
    if differing:
        raise Failure(f"{what}: {differing} of {len(right)} entries differ:\n" + "\n".join(lines[:40]))
