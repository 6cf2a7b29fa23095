"""The guest `web` of the manual's pages on libvirt, which has no operating system."""

from lab.vm.hypervisor import DATASTORE

DOMAIN = """<domain type='qemu'><name>web</name><memory unit='MiB'>32</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>
<devices>{disk}</devices></domain>
"""


def type_in(host, commands, name="web"):
    """The hypervisors of the lab have no ssh."""
    return host.run("sh", "-ec", commands.replace("/datastore", DATASTORE).replace("web", name).replace("qemu+ssh", "qemu+tcp"))
