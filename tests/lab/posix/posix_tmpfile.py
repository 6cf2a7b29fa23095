"""Files without a name (O_TMPFILE), and what becomes of them."""

import errno
import os

from lab.posix.posix_calls import PAGE, Opened, as_user, checked, expect, fails, libc, mode_of, read

AT_FDCWD, AT_EMPTY_PATH = -100, 0x1000


def link_fd(fd, path):
    """As open(2) tells to: by the descriptor itself."""
    checked(libc.linkat(fd, b"", AT_FDCWD, path.encode(), AT_EMPTY_PATH))


def tmpfile_link(a, b):
    """Written in peace, there with all its data once it has a name, in every site."""
    with Opened(a, os.O_TMPFILE | os.O_RDWR, 0o640) as fd:
        expect("links of a file without a name", os.fstat(fd).st_nlink, 0)
        os.write(fd, b"whole")
        os.setxattr(fd, "user.kind", b"new")
        expect("names while it has none", os.listdir(b), [])
        link_fd(fd, f"{a}/f")
        expect("links with a name", os.fstat(fd).st_nlink, 1)
        expect("its content elsewhere", read(f"{b}/f"), b"whole")
        expect("its mode", mode_of(f"{b}/f"), 0o640)
        expect("its attribute", os.getxattr(f"{b}/f", "user.kind"), b"new")
        expect("its number", os.stat(f"{b}/f").st_ino, os.fstat(fd).st_ino)
        os.pwrite(fd, b"W", 0)
        fails(errno.EEXIST, "to a name that is there", link_fd, fd, f"{a}/f")
        link_fd(fd, f"{a}/g")
        expect("links with two names", os.stat(f"{b}/f").st_nlink, 2)
    expect("after its close", read(f"{b}/g"), b"Whole")
    os.unlink(f"{b}/f")
    os.unlink(f"{b}/g")
    expect("names after their removal", os.listdir(a), [])


def tmpfile_proc(a, b):
    """The way without privileges: through /proc."""
    with Opened(a, os.O_TMPFILE | os.O_WRONLY) as fd:
        os.write(fd, bytes(3 * PAGE))
        os.link(f"/proc/self/fd/{fd}", f"{a}/f", src_dir_fd=fd) # so that Python takes linkat(2)
    expect("size elsewhere", os.stat(f"{b}/f").st_size, 3 * PAGE)


def tmpfile_unnamed(a, b):
    """Without a name it goes with its descriptor; O_EXCL says that it never gets one. A file that lost
    its last name does not get another."""
    before = os.stat(a)
    with Opened(a, os.O_TMPFILE | os.O_RDWR | os.O_EXCL) as fd:
        os.write(fd, b"scratch")
        fails(errno.ENOENT, "a name after O_EXCL", link_fd, fd, f"{a}/f")
        expect("its data", os.pread(fd, 10, 0), b"scratch")
    expect("the directory's mtime", os.stat(b).st_mtime_ns, before.st_mtime_ns)
    with Opened(f"{a}/old", os.O_CREAT | os.O_RDWR) as fd:
        os.unlink(f"{b}/old")
        fails(errno.ENOENT, "a name after the last was removed", link_fd, fd, f"{a}/again")
    fails(errno.EINVAL, "O_TMPFILE to read only", os.open, a, os.O_TMPFILE | os.O_RDONLY)
    os.chmod(a, 0o755)
    fails(errno.EACCES, "in another's directory", as_user, 1000, 1000, [], os.open, b,
          os.O_TMPFILE | os.O_RDWR)


CALLS = [tmpfile_link, tmpfile_proc, tmpfile_unnamed]
