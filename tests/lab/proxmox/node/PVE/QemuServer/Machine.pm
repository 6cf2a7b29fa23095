package PVE::QemuServer::Machine;

# Stands in for qemu-server's list of machine versions. Only 7.2 has a revision, which is +pve1. 7.1 plays a failure.

use v5.36;

sub get_pve_version ($version) {
    die "the list is out of order\n" if $version eq '7.1';
    return $version eq '7.2' ? 1 : 0;
}

1;
