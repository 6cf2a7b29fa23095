package Distcloud::Proxmox::Disks;

# A guest's directory: its disks, and their snapshots in .snapshots/NAME/. All functions take paths.

use v5.36;

use Fcntl qw(F_UNLCK F_WRLCK O_RDONLY O_RDWR SEEK_SET);
use File::Basename qw(basename dirname);
use File::Path qw(make_path);
use IO::Handle;
use Time::HiRes ();

use Distcloud::Proxmox::System qw(as_bytes names_in sync_directory trusted);

my $F_OFD_GETLK = 36;
my $FLOCK = 's s x4 q q i x4';
my $NO_OTHER_WRITER = 201;    # the byte that QEMU locks to say so
my $CLOSES_WITHIN = 5;

# From cli/snapshots/turn.c and cli/backup/held.c.
my $DAY = qr/\d{4}-\d\d-\d\d/a;
my $OF_BACKUP = qr/backup-[\da-f]{8}-${DAY}T\d{6}Z(?:[.]part)?/a;
my $AUTOMATIC = qr/hourly-$DAY-\d\d|daily-$DAY|weekly-from-$DAY|$OF_BACKUP/a;

# From common/wire/ioctls.h and snapshot.h.
my ($IOCTL_FENCE, $IOCTL_DISCARD) = (0x8008_dc43, 0xc010_dc48);
my ($REFUSED_LEVEL, $REFUSED_OPEN) = (1, 15);
my $UPGRADE = 'the upgrade of distcloud is not finished; see distcloud upgrade';

sub is_name ($name) {
    return $name =~ /\A\S+[.](?:raw|qcow2|vmdk|subvol)\z/a;
}

# The disks in a directory, by name.
sub names ($directory) {
    return grep { is_name($_) } names_in($directory);
}

sub snapshot_path ($disk, $snapshot) {
    my ($name) = $snapshot =~ /\A(\w[\w.-]*)\z/a or die "'$snapshot' cannot be the name of a snapshot\n";
    return dirname($disk) . "/.snapshots/$name/" . basename($disk);
}

# The paths of all snapshots in a guest's directory.
sub all_snapshots ($directory) {
    my @paths;
    for my $snapshot (map { "$directory/.snapshots/$_" } names_in("$directory/.snapshots")) {
        push(@paths, map { "$snapshot/$_" } names_in($snapshot));
    }
    return @paths;
}

sub snapshots ($disk) {
    my $path = as_bytes($disk);
    return grep { basename($_) eq basename($path) } all_snapshots(dirname($path));
}

# What an interrupted rollback leaves: the disk under another name, and perhaps a snapshot of its own.
sub rollback_remains ($disk) {
    my $inode = (stat("$disk.rollback"))[1] // return;
    return (dirname($disk) . '/.snapshots/.rollback-' . trusted($inode), "$disk.rollback");
}

# [from, to] for a disk and each of its snapshots. The disk comes last.
sub renames ($from, $to) {
    my $below = dirname($to) . '/.snapshots/';
    return (map { [$_, $below . basename(dirname($_)) . '/' . basename($to)] } snapshots($from)), [$from, $to];
}

# Schedules and backups take and delete these at any time, and no guest's configuration names them.
sub is_automatic ($path) {
    return $path =~ m{/[.]snapshots/(?:$AUTOMATIC)/[^/]+\z};
}

# Gives the automatic snapshots that $from has by now to $to. Neither disk has to exist, but if both do they are two.
# Returns those that stay.
sub carry_automatic ($from, $to) {
    return if -e $to && -e $from;
    my @pairs = grep { is_automatic($_->[0]) } renames($from, $to);
    return map { $_->[0] } grep { !_carry(@$_) } @pairs;
}

# False if it stays. Nothing is replaced.
sub _carry ($from, $to) {
    return !-e $to && eval { rename_all([$from, $to]); 1 } || !-e $from;
}

# Removes what is empty of a guest's directory, and makes its changes durable: Proxmox VE is about to record them.
sub settle ($directory) {
    my @snapshots = map { "$directory/.snapshots/$_" } names_in("$directory/.snapshots");
    for my $path (@snapshots, "$directory/.snapshots", $directory) {
        sync_directory($path) if !rmdir($path) && -d $path;
    }
    sync_directory(dirname($directory));
    return;
}

# Skips what an interrupted call has done. Nothing is replaced.
sub rename_all (@pairs) {
    for my $pair (@pairs) {
        my ($from, $to) = @$pair;
        next if -e $to;
        make_path(dirname($to), { error => \my $ignored });    # the rename tells
        rename($from, $to) or die "cannot rename $from to $to: $!\n";
    }
    return;
}

sub rename_back (@pairs) {
    return rename_all(map { [reverse(@$_)] } grep { -e $_->[1] } reverse(@pairs));
}

sub rename_disk ($from, $to) {
    my @pairs = renames($from, $to);
    -e $_->[1] and die "$_->[1] exists already\n" for @pairs;
    my $error = eval { rename_all(@pairs); '' } // $@;
    rename_back(@pairs) if $error;
    settle(dirname($_)) for $to, $from;
    die($error =~ s/\n\z//r . "\n") if $error;
    return;
}

# Reads a byte. That recovers a file whose writer has died. Through a writable handle, it also causes a takeover that is due.
sub touch ($path, $writable) {
    sysopen(my $file, $path, $writable ? O_RDWR : O_RDONLY) or die "cannot open $path: $!\n";
    defined(sysread($file, my $byte, 1)) or die "cannot read $path: $!\n";
    return close($file);
}

# A host whose session has ended loses its handles to a write (trap A9). A read would not do if it had neither a lease
# nor a lock. So this counts as a write, and changes no data. Nobody else may have the file open.
sub take ($path) {
    sysopen(my $file, $path, O_RDWR) or die "cannot open $path: $!\n";
    my $size = (stat($file))[7] // die "cannot use $path: $!\n";
    (truncate($file, trusted($size)) && $file->sync) or die "cannot take $path over: $!\n";
    return close($file);
}

# Returns why the file may be open somewhere, or ''.
sub _why_open ($path) {
    sysopen(my $file, $path, O_RDONLY) or die "cannot open $path: $!\n";
    my $answer = pack('L L', 0, 0);
    if (!ioctl($file, $IOCTL_FENCE, $answer)) {
        die "cannot ask who has $path open: " . ($!{ENOTTY} ? $UPGRADE : $!) . "\n";
    }
    my ($refusal, $server) = unpack('L L', $answer);
    die "cannot ask who has $path open: $UPGRADE\n" if $refusal == $REFUSED_LEVEL;
    return '' if !$refusal;
    return "$path is open on access server $server: stop what uses it there" if $refusal == $REFUSED_OPEN;
    return "$path may be open on an access server that does not answer: see distcloud status";
}

# Dies unless the files are closed on all hosts. Locks would not tell, since neither Proxmox VE's QEMU nor a container
# takes any. A program's last close arrives a moment after it has ended.
sub fence (@paths) {
    for my $path (@paths) {
        my $end = time() + $CLOSES_WITHIN;
        while (my $why = _why_open($path)) {
            die "$why\n" if time() > $end;
            Time::HiRes::sleep(0.2);
        }
    }
    return;
}

# Like unlink, but the file does not go to the trash. If the datastore refuses the request, it does.
sub discard ($path) {
    my (undef, $inode) = lstat($path);
    if (defined($inode) && sysopen(my $directory, dirname($path), O_RDONLY)) {
        ioctl($directory, $IOCTL_DISCARD, my $request = pack('Q L L', $inode, 0, 0));
    }
    return unlink($path);
}

# True if a guest in any site has the disk by NBD. An export holds QEMU's lock, which Proxmox VE's own QEMU never takes.
# A test of that byte alone waits for a lock that may have been closed just now, which a running guest's has not.
sub is_exported ($path, $is_running = 0) {
    sysopen(my $file, $path, O_RDONLY) or die "cannot open $path: $!\n";
    my $lock = pack($FLOCK, F_WRLCK, SEEK_SET, $NO_OTHER_WRITER, $is_running ? 2 : 1, 0);
    fcntl($file, $F_OFD_GETLK, $lock) or die "cannot test the locks of $path: $!\n";
    return unpack('s', $lock) != F_UNLCK;
}

# The name of a qcow2 image's backing file, or ''.
sub backing_file ($path) {
    return '' if $path !~ /[.]qcow2\z/;
    sysopen(my $file, $path, O_RDONLY) or die "cannot open $path: $!\n";
    (sysread($file, my $header, 20) // die "cannot read $path: $!\n") == 20 or return '';
    my ($offset, $length) = unpack('x8 Q> N', $header);
    return '' if !$offset || $length > 1023;
    sysseek($file, $offset, SEEK_SET);
    defined(sysread($file, my $name, $length)) or die "cannot read $path: $!\n";
    return $name;
}

1;
