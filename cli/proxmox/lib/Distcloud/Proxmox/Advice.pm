package Distcloud::Proxmox::Advice;

# What a guest's start says of a disk's options. Proxmox VE chooses io_uring for all storage types that it does not know,
# and lets no plug-in change that.

use v5.36;

use PVE::INotify;

use Distcloud::Proxmox::Settings;
use Distcloud::Proxmox::System qw(read_file);

# On the mount, io_uring blocks QEMU's thread in each write that waits for a flush, and so all reads too. Under local
# durability flushes are short.
sub async_io ($scfg, $volid) {
    return if $scfg->{'distcloud-nbd'} || ($scfg->{'distcloud-durability'} // '') eq 'local';
    my ($vmid) = $0 =~ /\Atask UPID:\S*:qmstart:(\d+):/a or return;
    my $path = '/etc/pve/nodes/' . PVE::INotify::nodename() . "/qemu-server/$vmid.conf";
    my $config = eval { read_file($path) } // return;    # the target of a live migration does not have it yet
    my ($key, $value) = Distcloud::Proxmox::Settings::hard_disk($config, $volid) or return;
    return if $value =~ /(?:\A|,)aio=threads(?:,|\z)/;
    my $better = ($value =~ s/(?:\A|,)aio=\w+//r =~ s/\A,//r) . ',aio=threads';
    say "$key: reads wait while this disk is flushed. From the next start they do not if its Async IO is threads: "
        . "qm set $vmid --$key $better";
    return;
}

1;
