package Distcloud::Proxmox::NewDisks;

# The disks that this task or command has made. Proxmox VE copies data into them without a sync, and then deletes the source.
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
    my $file = delete $handles{$path} // return;
    close($file);    # It is synced or about to be deleted, so an error is no news.
    return;
}

# Waits for as long as it takes. Most callers in Proxmox VE take an exception for a warning and go on, so a failure
# ends the process, unless $may_die.
sub sync ($path, $may_die = 0) {
    my $file = $handles{$path} // return;
    until ($file->sync) {
        next if $!{EINTR};
        my $why = "the copy in $path is incomplete ($!), so its source stays. Do not use the copy; see distcloud incidents";
        die "$why\n" if $may_die;
        STDERR->printflush("TASK ERROR: $why\n");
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
