"""NFS-Ganesha with one copy, in another site than the guest: the plainest way to commits that outlive the guest's site."""

import os
import pathlib

from cluster import wait_for

from . import tree
from .system import HERE, NEAR, System

PORTMAPPER, NFS = "100000", "100003"

# fio's NFS engine cannot flush, so NFS_Commit makes each write stable. That is one round trip, as for Linux' client
# with O_DIRECT and O_SYNC; a write and a COMMIT would be two.
CONFIG = """
NFS_CORE_PARAM {{ Protocols = 3; Enable_NLM = false; Enable_RQUOTA = false; Allow_Set_Io_Flusher_Fail = true; }}
NFSV4 {{ Graceless = true; RecoveryRoot = {work}/recovery; }}
EXPORT {{
    Export_Id = 1; Path = {work}/export; Protocols = 3; SecType = sys; Access_Type = RW; Squash = No_Root_Squash;
    NFS_Commit = true;
    FSAL {{ Name = VFS; }}
}}
"""


class Ganesha(System):
    replicated = flushed = False
    queues = False      # fio's NFS engine drops what is under way when a job ends, and may then hang

    def start(self) -> str:
        self.export, self.address = pathlib.Path(self.sites.directory, "export"), self.network.address(NEAR)
        self.export.mkdir()
        (self.export.parent / "ganesha.conf").write_text(CONFIG.format(work=tree.WORK))
        self.daemon("rpcbind", NEAR, "rpcbind", "-f")
        wait_for("rpcbind", lambda: self.answers(PORTMAPPER), 60, 0.2)
        self.daemon("ganesha", NEAR, "ganesha.nfsd", "-F", "-f", f"{tree.WORK}/ganesha.conf", "-L", "STDERR",
                    "-p", "/run/ganesha.pid")
        wait_for("NFS-Ganesha", lambda: self.answers(NFS), 60, 0.2)
        return tree.version("nfs-ganesha")

    def answers(self, program: str) -> bool:
        self.check_running()
        return "ready" in self.call(HERE, "rpcinfo", "-T", "tcp", self.address, program, "3", well=(0, 1))

    def create(self, image: str, size: int) -> list[str]:
        with open(self.export / image, "w") as f:
            os.posix_fallocate(f.fileno(), 0, size)
        return ["--ioengine=nfs", f"--nfs_url=nfs://{self.address}{tree.WORK}/export", f"--filename={image}"]

    def drop_caches(self) -> None:
        for path in self.export.iterdir():
            with open(path) as f:
                os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
