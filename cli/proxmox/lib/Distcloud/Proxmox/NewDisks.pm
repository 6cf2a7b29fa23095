package Distcloud::Proxmox::NewDisks;

# The disks that this task has made. Proxmox VE copies data into them without a sync, and then deletes the source.
#
# Each stays open until the task is done with it, since a handle that is opened later does not learn of lost writes.

use v5.36;

use Fcntl qw(O_RDWR);
use IO::Handle;
use POSIX ();

use Distcloud::Proxmox::System qw(qemu_img sync_file);

my %handles;    # by path

sub keep ($path) {
    sysopen($handles{$path}, $path, O_RDWR) or die "cannot open $path: $!\n";
    return;
}

sub forget ($path) {
    delete $handles{$path};
    return;
}

# Waits for as long as it takes. Proxmox VE takes an exception here for a warning and goes on, so a failure ends the task.
sub sync ($path) {
    my $file = $handles{$path} // return;
    until ($file->sync) {
        next if $!{EINTR};
        STDERR->printflush("TASK ERROR: the copy in $path is incomplete ($!), so its source stays. Do not use the copy;"
                . " see distcloud incidents\n");
        POSIX::_exit(1);
    }
    return;
}

# Gives an empty qcow2 image its size. QEMU would sync some times for each GiB, and nothing needs that order yet.
sub preallocate ($path, $bytes, $mode) {
    my $image = 'driver=qcow2,cache.no-flush=on,file.cache.no-flush=on,file.filename=' . $path =~ s/,/,,/gr;
    qemu_img('resize', '-q', "--preallocation=$mode", '--image-opts', $image, $bytes);
    return sync_file($path);
}

1;
