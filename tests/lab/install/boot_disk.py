"""The disk from which a virtual machine with systemd boots."""

import glob
import os
import shutil
import subprocess

import guest_image
import qemu
from cluster import Failure, run

NEEDED = ("qemu-system-x86_64", "debootstrap", "mkfs.ext4", "debugfs")
BOOT_SECONDS = 1800     # from the kernel's start to power off, without KVM
# The kernel's first program: the machine needs no modules of its own.
MODULES = [*guest_image.MODULES, "fuse"]
INIT = """#!/bin/sh
mount -t devtmpfs dev /dev
for m in {modules}; do modprobe $m; done
mount -t ext4 /dev/vda /mnt
umount /dev
exec switch_root /mnt /sbin/init
"""


class Disk:
    """An ext4 filesystem with all of the machine, and the kernel beside it."""

    def __init__(self, directory):
        self.directory, self.image = directory, f"{directory}/disk"

    def make(self, machine, kernel, modules=MODULES):
        files = f"{self.directory}/files"
        os.makedirs(files)
        pack = subprocess.Popen(machine.argv("tar -C / --exclude='./proc/*' --exclude='./dev/*' --exclude='./run/*' "
                                             "--exclude='./var/cache/apt/*' -c ."), stdout=subprocess.PIPE)
        run(["tar", "-C", files, "-x"], stdin=pack.stdout)
        if pack.wait() != 0:
            raise Failure("the machine's files cannot be packed")
        # Not in the initramfs: it is the package that has to load BBR. The other one is for ss.
        modules_of = glob.glob(f"{kernel}/lib/modules/*")[0]
        paths = guest_image.module_files(modules_of, ["tcp_bbr", "tcp_diag"])
        for path in paths + glob.glob("modules.*", root_dir=modules_of):
            copy = f"{files}/usr/lib/modules/{os.path.basename(modules_of)}/{path}"
            os.makedirs(os.path.dirname(copy), exist_ok=True)
            shutil.copy(f"{modules_of}/{path}", copy)
        shutil.copy(glob.glob(f"{kernel}/boot/vmlinuz-*")[0], f"{self.directory}/vmlinuz")
        guest_image.make_initramfs(kernel, self.directory, INIT, modules)
        run(["mkfs.ext4", "-q", "-d", files, self.image, "6G"])
        shutil.rmtree(files)

    def replace(self, path, text):
        with open(f"{self.directory}/text", "w") as f:
            f.write(text)
        run(["debugfs", "-w", "-f", "-", self.image], input=f"rm {path}\nwrite {self.directory}/text {path}\n")

    def boot(self):
        """Until it is off again; what the services said."""
        said = []

        def told(line):
            with open(f"{self.directory}/console", "a") as f:
                f.write(line + "\n")
            if "user: " in line:
                said.append(line.partition("user: ")[2])
                print(f"    {said[-1]}", flush=True)
            elif "Failed unmounting" in line and "datastore" in line:
                said.append("systemd tried to unmount the datastore while it was in use")
            return True
        # Its clock counts instructions. By the real one, on a busy host, seven servers' timers would take all its time.
        guest = qemu.Guest(self.image, "raw", told=told, extra=(
            "-icount", "shift=1",
            "-m", "1024", "-smp", "1", "-kernel", f"{self.directory}/vmlinuz", "-initrd", f"{self.directory}/initrd",
            "-append", "console=ttyS0 quiet no_timer_check rdinit=/init"))
        try:
            guest.process.wait(BOOT_SECONDS)
        except subprocess.TimeoutExpired:
            raise Failure(f"the machine was not off after {BOOT_SECONDS} s:\n{guest.console()}") from None
        finally:
            guest.kill()
        return said
