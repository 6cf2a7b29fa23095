"""The story of how_to.py for the page on classes of disks, and what the commands for disks do with a class."""

from lab.install.administering import stop
from lab.install.cities import Writer, expect
from lab.install.page_reader import mount_disk


def class_of(host, directory):
    return next(disk["class"] for disk in host.json("disk list") if disk.get("directory") == directory)


def replaced_disks(host):
    """A disk that still works, and then a dead one (C9)."""
    mount_disk(host, "/srv/hdd2", "1G")
    host.run("distcloud disk replace --yes core2 /srv/hdd2")
    expect(class_of(host, "/srv/hdd2") == "bulk", "the successor of a working disk lacks its class")
    stop(host, "core3")
    host.run("umount /srv/hdd2")
    mount_disk(host, "/srv/hdd2", "1G")
    host.run("distcloud disk replace --yes core3")
    expect(class_of(host, "/srv/hdd2") == "bulk", "the successor of a dead disk lacks its class")
    host.says("distcloud disk add --yes --class nvme /srv/hdd2", "has the class bulk", "disk set", well=(2,))


def small_first_disk(host):
    """The site loses the class only by permission (C3), and its next first disk has to hold all of it (C4)."""
    host.says("distcloud disk remove --yes core2", "--cross-classes", well=(2,))
    host.says("distcloud leave --yes --accept-less-safety", "first run distcloud site remove nara", well=(2,))
    host.says("distcloud site remove --yes --accept-less-safety nara", "hiroshima would have too few", well=(2,))
    host.run("distcloud disk remove --yes --cross-classes core2")
    host.run("dd if=/dev/urandom of=/datastore/archive/large bs=1M count=300 conv=fsync")
    mount_disk(host, "/srv/small", "300M")
    host.says("distcloud disk add --yes --class bulk /srv/small", "does not fit", well=(2,))
    expect("/srv/small" not in host.run("cat /etc/distcloud/distcloud.conf"), "the refused disk is in the configuration")


def use_disk_classes(reader):
    first, second, third = hosts = reader.cluster("1G")
    first.run("distcloud project create geo")
    reader.image_pattern = "/datastore/geo/{0}.img"
    reader.store(first, "maps")
    writer = Writer(first, "w")
    for host in hosts:
        mount_disk(host, "/srv/hdd1", "1G")
    reader.follow("1.")
    for host in second, third:
        reader.repeat("1.", "st1", host)
    reader.follow("2.", "3.", "Move a project")
    replaced_disks(second)
    writer.finish(second)
    reader.compare(second)
    small_first_disk(third)
    reader.compare(third)
