#!/usr/bin/env python3
"""The Ansible role installs the package on a fresh Debian whose package lists are empty, as those of cloud images are.

usage: ansible_fresh.py BINDIR DIRECTORY        exit status 77: no Ansible or no debootstrap
"""

import os
import shutil
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.install import cities as world
from lab.install.bootstrapped import SKIPPED
from cluster import run

ROOT = folders.SOURCE


class Fresh:
    def prepare(self, cities):
        """With this machine's network: apt needs it. So the machine seems to be in a cluster, and no server starts."""
        package = os.path.join(ROOT, run(["make", "-s", "-C", ROOT, "package", "SUITE=bookworm"]).split()[-1])
        self.host = host = cities.add("fresh", run([f"{ROOT}/common/package/system", "bookworm"]).strip())
        with open("/etc/resolv.conf") as f:
            host.write("/etc/resolv.conf", f.read())
        host.run("apt-get -q update; DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install python3-apt; "
                 "rm -rf /var/lib/apt/lists/*", seconds=900)
        host.write("/etc/apt/apt.conf.d/lean", 'APT::Install-Recommends "false";\n')
        host.write("/etc/distcloud/distcloud.conf", "")
        home = shutil.copytree(f"{ROOT}/common/package/templates/ansible", f"{cities.directory}/ansible")
        with open(f"{home}/ssh", "w") as f:
            f.write(f"#!{sys.executable}\nimport os, sys\nargv = {host.argv('')!r}\n"
                    "os.execvp(argv[0], argv[:-1] + [argv[-1] + sys.argv[-1]])\n")
        os.chmod(f.name, 0o755)
        with open(f"{home}/inventory", "w") as f:
            f.write(f"[distcloud]\nfresh ansible_ssh_executable={home}/ssh ansible_become=false ansible_ssh_transfer_method=piped "
                    f"ansible_python_interpreter=/usr/bin/python3 distcloud_package={package}\n")
        print(run(["ansible-playbook", "-i", "inventory", "site.yml"], cwd=home, input="",
                  env={**os.environ, "HOME": home, "LC_ALL": "C.UTF-8", "ANSIBLE_PIPELINING": "1"}), flush=True)

    def test(self, _cities):
        self.host.says("distcloud --version", "distcloud ")


if __name__ == "__main__":
    missing = [name for name in ("ansible-playbook", "debootstrap") if not shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")]
    if missing:
        print(f"not installed: {', '.join(missing)}")
        sys.exit(SKIPPED)
    fresh = Fresh()
    sys.exit(world.main(fresh.test, fresh.prepare))
