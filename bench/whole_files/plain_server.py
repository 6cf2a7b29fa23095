"""A plain NFS server: Debian's NFS-Ganesha, which exports a directory of this machine.

It runs as an ordinary process, as our servers do, whereas nfsd in user-mode-linux would be slowed by that kernel. Its
packages are only unpacked, since installing them starts services."""

import contextlib
import glob
import os
import re
import shutil
import subprocess
from collections.abc import Iterator

from cluster import Failure, run, wait_for
from drill import net

PACKAGES = ["nfs-ganesha", "nfs-ganesha-vfs"]
PORT = 2050     # it takes its port on all addresses of the site, also that of the access server
CONFIG = """NFS_CORE_PARAM {{
    NFS_Port = {port}; Protocols = 4; Enable_UDP = false; Enable_NLM = false; Enable_RQUOTA = false;
    Plugins_Dir = "{plugins}";
}}
NFSv4 {{ Graceless = true; RecoveryRoot = "/run"; Only_Numeric_Owners = true; }}
NFS_KRB5 {{ Active_krb5 = false; }}
EXPORT {{
    Export_Id = 1; Path = "{exported}"; Pseudo = /plain; Access_Type = RW; Squash = None; SecType = sys;
    FSAL {{ Name = VFS; }}
}}
"""
# With a /run of its own it finds neither the machine's rpcbind nor its D-Bus. It does not outlive the benchmark.
APART = ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "sh", "-ec", 'mount -t tmpfs tmpfs /run; exec "$@"', "sh"]


def unpack(tree: str) -> None:
    """The packages, with those that they need and this machine lacks. A tree of an earlier run is kept."""
    if os.path.isdir(tree):
        return
    lacking = re.findall(r"^Inst (\S+)", run(["apt-get", "-s", "--no-install-recommends", "install", *PACKAGES]), re.M)
    new = tree + ".new"
    shutil.rmtree(new, ignore_errors=True)
    os.makedirs(new)
    run(["apt-get", "-qq", "download", *sorted({*PACKAGES, *lacking})], cwd=new)
    for package in glob.glob(f"{glob.escape(new)}/*.deb"):
        run(["dpkg-deb", "--extract", package, new])
        os.remove(package)
    os.rename(new, tree)


def program(tree: str) -> list[str]:
    libraries = [path for pattern in ("usr/lib/ganesha", "usr/lib/*-linux-gnu*", "lib/*-linux-gnu*")
                 for path in glob.glob(f"{glob.escape(tree)}/{pattern}")]
    return ["env", "LD_LIBRARY_PATH=" + ":".join(libraries), f"{tree}/usr/bin/ganesha.nfsd"]


def version(tree: str) -> str:
    return "NFS-Ganesha " + run([*program(tree), "-v"]).partition("= V")[2].split()[0]


@contextlib.contextmanager
def serving(tree: str, network: net.Network, site: str) -> Iterator[int]:
    """Exports an empty directory as /plain. Gives the process id."""
    exported, config, log = (os.path.join(network.rundir, name) for name in ("plain", "plain.conf", "plain.log"))
    os.makedirs(exported, exist_ok=True)
    plugins = os.path.dirname(glob.glob(f"{glob.escape(tree)}/usr/lib/**/libfsalvfs.so", recursive=True)[0])
    with open(config, "w") as f:
        f.write(CONFIG.format(port=PORT, plugins=plugins, exported=exported))
    with open(log, "w") as f:
        server = network.popen(site, [*APART, *program(tree), "-F", "-f", config, "-L", "STDERR", "-p", "/run/pid"],
                               stdin=subprocess.DEVNULL, stdout=f, stderr=f)

    def ready() -> bool:
        with open(log, errors="replace") as f:
            said = f.read()
        if server.poll() is not None:
            raise Failure(f"NFS-Ganesha ended with {server.returncode}:\n{said[-2000:]}")
        return "NFS SERVER INITIALIZED" in said
    try:
        wait_for("NFS-Ganesha to start", ready, 60)
        yield server.pid
    finally:
        server.kill()
        server.wait()
