"""POSIX ACLs: set in one site, obeyed by the kernel of the other, inherited by what is made."""

import errno
import os
import stat
import struct
import subprocess
import time

from lab.posix.posix_calls import Opened, as_user, checked, expect, fails, libc, mode_of, read, write
from cluster import run

ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"
OWNER, USER, GROUP, NAMED_GROUP, MASK, OTHERS = 1, 2, 4, 8, 16, 32
O_TMPFILE = 0o20200000
NOBODY = 0xffffffff


def acl(*entries):
    """As setxattr takes it; entries: (tag, rights) or (tag, rights, id)."""
    return struct.pack("<I", 2) + b"".join(
        struct.pack("<HHI", e[0], e[1], e[2] if len(e) > 2 else NOBODY) for e in entries)


def shown(path):
    """getfacl's words, in one line."""
    return " ".join(run(["getfacl", "-cnEp", path]).split())


def setfacl(*args):
    run(["setfacl", *args])


def opens(uid, groups, path, flags):
    as_user(uid, 1, groups, lambda: os.close(os.open(path, flags)))


def denied(uid, groups, path, flags):
    fails(errno.EACCES, f"opening for {uid} {groups}", opens, uid, groups, path, flags)


def acl_tools(a, b):
    """setfacl here, getfacl there; mask and mode are one; an ACL that says no more than the mode is none."""
    os.umask(0o022)
    write(f"{a}/f", b"x")
    expect("none", (shown(f"{b}/f"), os.listxattr(f"{b}/f")), ("user::rw- group::r-- other::r--", []))
    ctime = os.stat(f"{b}/f").st_ctime_ns
    setfacl("-m", "u:1001:rw,g:77:r", f"{a}/f")
    expect("elsewhere", shown(f"{b}/f"), "user::rw- user:1001:rw- group::r-- group:77:r-- mask::rw- other::r--")
    expect("mode and names", (mode_of(f"{b}/f"), os.listxattr(f"{b}/f")), (0o664, [ACCESS]))
    expect("ctime moves", os.stat(f"{b}/f").st_ctime_ns > ctime, True)
    os.chmod(f"{b}/f", 0o4640)
    expect("chmod sets the mask", shown(f"{a}/f"),
           "user::rw- user:1001:rw- group::r-- group:77:r-- mask::r-- other::---")
    expect("and the rest of the mode", mode_of(f"{a}/f"), 0o4640)
    os.rename(f"{b}/f", f"{b}/g")
    os.link(f"{b}/g", f"{b}/h")
    expect("after a rename, by another name", shown(f"{a}/h"), shown(f"{b}/g"))
    setfacl("-b", f"{b}/g")
    expect("removed", (shown(f"{a}/g"), os.listxattr(f"{a}/g")), ("user::rw- group::r-- other::---", []))
    os.removexattr(f"{a}/g", ACCESS)    # no error, unlike with other attributes
    os.setxattr(f"{a}/g", ACCESS, acl((OWNER, 6), (GROUP, 6), (OTHERS, 4)))
    expect("one that is a mode", (mode_of(f"{b}/g"), os.listxattr(f"{b}/g")), (0o4664, []))
    fails(errno.ENODATA, "its value", os.getxattr, f"{b}/g", ACCESS)


def acl_errors(a, b):
    """What Linux says to bad ones, on anything but files, and by whom one does not belong to."""
    write(f"{a}/f", b"x")
    os.symlink("f", f"{a}/l")
    good = acl((OWNER, 6), (USER, 6, 1001), (GROUP, 4), (MASK, 6), (OTHERS, 4))
    for what, bad in (("no mask", acl((OWNER, 6), (USER, 6, 1001), (GROUP, 4), (OTHERS, 4))),
                      ("no owner", acl((GROUP, 4), (OTHERS, 4))), ("a cut one", good[:-1]),
                      ("wrong order", acl((GROUP, 4), (OWNER, 6), (OTHERS, 4)))):
        fails(errno.EINVAL, what, os.setxattr, f"{b}/f", ACCESS, bad)
    fails(errno.EOPNOTSUPP, "another version", os.setxattr, f"{b}/f", ACCESS, b"\3" + good[1:])
    fails(errno.EACCES, "a default one of a file", os.setxattr, f"{b}/f", DEFAULT, good)
    fails(errno.EOPNOTSUPP, "of a link", os.setxattr, f"{b}/l", ACCESS, good, follow_symlinks=False)
    fails(errno.EPERM, "by another", as_user, 1001, 1001, [], os.setxattr, f"{b}/f", ACCESS, good)
    large = acl((OWNER, 6), *((USER, 4, i) for i in range(1000, 1507)), (GROUP, 4), (MASK, 6), (OTHERS, 4))
    os.setxattr(f"{b}/f", ACCESS, large)
    expect("the largest elsewhere", os.getxattr(f"{a}/f", ACCESS), large)
    larger = acl((OWNER, 6), *((USER, 4, i) for i in range(1000, 1508)), (GROUP, 4), (MASK, 6), (OTHERS, 4))
    fails(errno.E2BIG, "a larger one", os.setxattr, f"{b}/f", ACCESS, larger)


def acl_obeyed(a, b):
    """By the kernel of the other site, from the moment on that it was changed."""
    os.chmod(a, 0o755)
    write(f"{a}/f", b"x")
    os.chown(f"{a}/f", 1000, 77)
    os.chmod(f"{a}/f", 0o600)
    denied(1001, [], f"{b}/f", os.O_RDONLY)
    for _ in range(5):
        setfacl("-m", "u:1001:rw,g:88:r", f"{a}/f")
        opens(1001, [], f"{b}/f", os.O_RDWR)
        opens(1002, [88], f"{b}/f", os.O_RDONLY)
        denied(1002, [88], f"{b}/f", os.O_WRONLY)
        denied(1002, [89], f"{b}/f", os.O_RDONLY)
        os.chmod(f"{a}/f", 0o640)
        opens(1001, [], f"{b}/f", os.O_RDONLY)
        denied(1001, [], f"{b}/f", os.O_RDWR)
        setfacl("-m", "u:1001:-,o::r,m::r", f"{a}/f")
        denied(1001, [], f"{b}/f", os.O_RDONLY)
        opens(1003, [], f"{b}/f", os.O_RDONLY)
        setfacl("-b", f"{a}/f")
        os.chmod(f"{a}/f", 0o600)
        denied(1001, [], f"{b}/f", os.O_RDONLY)
    os.mkdir(f"{a}/d", 0o700)
    write(f"{a}/d/f", b"in")
    fails(errno.EACCES, "a way through", as_user, 1001, 1, [], os.stat, f"{b}/d/f")
    setfacl("-m", "u:1001:x", f"{a}/d")
    as_user(1001, 1, [], lambda: expect("read", read(f"{b}/d/f"), b"in"))
    fails(errno.EACCES, "a listing", as_user, 1001, 1, [], os.listdir, f"{b}/d")
    fails(errno.EACCES, "a new file", as_user, 1001, 1, [], write, f"{b}/d/new", b"")
    setfacl("-m", "u:1001:rwx", f"{a}/d")
    as_user(1001, 1, [], write, f"{b}/d/new", b"")
    expect("made by", os.stat(f"{a}/d/new").st_uid, 1001)


def acl_by_handle(a, b):
    """Who has a file open sees its ACL as another site has just set it, also while that one writes the file."""
    for i in range(50):
        write(f"{a}/f{i}", b"x")
        with Opened(f"{b}/f{i}", os.O_RDONLY) as fd:
            for rights in (4, 6, 7, 5):
                fails(errno.ENODATA, "none", os.getxattr, fd, ACCESS)
                value = acl((OWNER, 6), (USER, rights, 1001), (GROUP, 4), (MASK, rights), (OTHERS, 0))
                os.setxattr(f"{a}/f{i}", ACCESS, value)
                expect("set elsewhere", os.getxattr(fd, ACCESS), value)
                os.removexattr(f"{a}/f{i}", ACCESS)


def acl_of_a_written_file(a, b):
    """Its holder still knows of the ACL when another site has looked at the file."""
    value = acl((OWNER, 6), (USER, 4, 1001), (GROUP, 4), (MASK, 6), (OTHERS, 0))
    for i in range(5):
        write(f"{a}/f{i}", b"x" * 5000)
        os.setxattr(f"{a}/f{i}", ACCESS, value)
        with Opened(f"{a}/f{i}", os.O_RDONLY) as fd:
            expect("here", (os.fstat(fd).st_size, os.getxattr(fd, ACCESS)), (5000, value))
            expect("there", os.stat(f"{b}/f{i}").st_size, 5000)
            time.sleep(0.6)     # as long as the kernel believes what it was told
            expect("here again", os.getxattr(fd, ACCESS), value)


def named_tmpfile(directory, name):
    with Opened(directory, os.O_WRONLY | O_TMPFILE, 0o666) as fd:
        checked(libc.linkat(-100, f"/proc/self/fd/{fd}".encode(), -100, f"{directory}/{name}".encode(), 0x400))


def acl_default(a, b):
    """A directory's default ACL stands in for the umask, whatever is made, in either site."""
    os.umask(0o077)
    os.mkdir(f"{a}/d")
    setfacl("-d", "-m", "u::rwx,u:1001:rwx,g::rx,o::x", f"{a}/d")
    expect("the directory's own", (mode_of(f"{b}/d"), os.listxattr(f"{b}/d")), (0o700, [DEFAULT]))
    made = "user::rw- user:1001:rwx group::r-x mask::rw- other::---"
    for i, path in enumerate((f"{a}/d", f"{b}/d")):
        other = (f"{b}/d", f"{a}/d")[i]
        write(f"{path}/f{i}", b"x")
        expect("a file", (shown(f"{other}/f{i}"), mode_of(f"{other}/f{i}")), (made, 0o660))
        os.mkfifo(f"{path}/p{i}", 0o622)
        expect("a fifo", shown(f"{other}/p{i}"), "user::rw- user:1001:rwx group::r-x mask::-w- other::---")
        named_tmpfile(path, f"t{i}")
        expect("a file that got its name later", shown(f"{other}/t{i}"), made)
        os.symlink("x", f"{path}/l{i}")
        expect("a link", mode_of(f"{other}/l{i}"), 0o777)
        os.mkdir(f"{path}/d{i}")
        expect("a directory", shown(f"{other}/d{i}"),
               "user::rwx user:1001:rwx group::r-x mask::rwx other::--x default:user::rwx "
               "default:user:1001:rwx default:group::r-x default:mask::rwx default:other::--x")
        write(f"{other}/d{i}/f", b"x")
        expect("a file below", shown(f"{path}/d{i}/f"), made)
    setfacl("-k", f"{b}/d")
    write(f"{a}/d/plain", b"x")
    expect("when it is gone", (shown(f"{b}/d/plain"), mode_of(f"{b}/d/plain")),
           ("user::rw- group::--- other::---", 0o600))
    os.umask(0o022)


def acl_of_many(a, b):
    """File after file: also while the access server makes them without asking the catalog."""
    os.umask(0o027)
    os.mkdir(f"{a}/d")
    for turn, entry in enumerate(("u:1001:r", "u:1002:rw")):
        for i in range(60):
            write(f"{a}/d/before{turn}-{i}", b"x")
        setfacl("-d", "-m", entry, (f"{a}/d", f"{b}/d")[turn])
        for i in range(60):
            write(f"{a}/d/after{turn}-{i}", b"x")
        for i in range(60):
            st = os.stat(f"{b}/d/before{turn}-{i}")
            expect("its mode", stat.S_IMODE(st.st_mode), (0o640, 0o640)[turn])
            expect(f"{turn}-{i}", entry.replace("u:", "user:") in shown(f"{b}/d/after{turn}-{i}"), True)
        setfacl("-k", f"{a}/d")
    os.umask(0o022)


def acl_setgid(a, b):
    """Setting an ACL takes setgid away from who is not in the group, as chmod does."""
    write(f"{a}/f", b"x")
    value = acl((OWNER, 7), (USER, 4, 1001), (GROUP, 5), (MASK, 5), (OTHERS, 0))
    for groups, kept in (([77], 0o2750), ([], 0o750)):
        os.chown(f"{a}/f", 1000, 77)
        os.chmod(f"{a}/f", 0o2755)
        os.stat(f"{b}/f")
        as_user(1000, 1000, groups, os.setxattr, f"{b}/f", ACCESS, value)
        expect(f"by who is in {groups}", oct(mode_of(f"{a}/f")), oct(kept))
    os.setxattr(f"{a}/f", ACCESS, acl((OWNER, 7), (GROUP, 4), (OTHERS, 0)))
    os.chmod(f"{a}/f", 0o2744)
    with Opened(f"{b}/f", os.O_WRONLY) as fd:
        os.write(fd, b"held")
        os.setxattr(f"{a}/f", ACCESS, acl((OWNER, 7), (GROUP, 7), (OTHERS, 7)))
        expect("setgid is one now", oct(mode_of(f"{b}/f")), oct(0o2777))
        as_user(1001, 1, [], lambda: write(f"{b}/f", b"y"))
        expect("and a write takes it away", oct(mode_of(f"{a}/f")), oct(0o777))


def acl_copies(a, b):
    """cp -a and rsync -A take them along, within the file system and out of it and back."""
    os.mkdir(f"{a}/from")
    setfacl("-m", "u:1001:rx", "-d", "-m", "g:88:rw", f"{a}/from")
    write(f"{a}/from/f", b"x")
    setfacl("-m", "u:1002:rw", f"{a}/from/f")
    run(["cp", "-a", f"{b}/from", f"{b}/copy"])
    run(["rsync", "-aA", f"{b}/from/", f"{b}/synced/"])
    run(["rsync", "-aA", f"{a}/copy/", f"{a}/synced/"])
    for name in ("", "/f"):
        want = shown(f"{a}/from{name}")
        expect("cp -a", shown(f"{a}/copy{name}"), want)
        expect("rsync -A", shown(f"{b}/synced{name}"), want)
    saved = subprocess.run(["getfacl", "-R", "."], cwd=f"{a}/from", check=True, capture_output=True).stdout
    setfacl("-R", "-b", f"{a}/from")
    subprocess.run(["setfacl", "--restore=-"], cwd=f"{b}/from", check=True, input=saved)
    expect("saved and restored", shown(f"{a}/from/f"), shown(f"{a}/copy/f"))


CALLS = [acl_tools, acl_errors, acl_obeyed, acl_by_handle, acl_of_a_written_file, acl_default, acl_of_many, acl_setgid,
         acl_copies]
