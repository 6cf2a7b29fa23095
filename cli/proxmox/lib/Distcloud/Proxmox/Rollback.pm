package Distcloud::Proxmox::Rollback;

# Makes one rollback of a guest out of the calls for its disks.
#
# Proxmox VE asks for each disk whether it can be rolled back, stops the guest, and rolls them back one by one, all in
# one task. So the questions tell which disks belong together. Before the first one changes, all are checked again and
# marked. A disk loses its mark when it is done, and no guest starts with a marked disk.
#
# The mark is an empty file among the disk's snapshots, so it is renamed, moved and deleted with them.

use v5.36;

use Fcntl qw(O_CREAT O_TRUNC O_WRONLY);
use File::Basename qw(basename dirname);
use File::Path qw(make_path);
use IO::Handle;
use List::Util qw(any sum0 uniq);

use Distcloud::Proxmox::Disks;
use Distcloud::Proxmox::Homes;
use Distcloud::Proxmox::System qw(distcloud distcloud_report mount_of qemu_img read_file space trusted);

my $HOW_TO_REPEAT = 'unlock the guest with qm unlock or pct unlock, and roll back again';
my $TPM_BYTES = 4 << 20;

my %asked;    # of this task's disks that are not done, by path: {snapshot, kind, bytes}
my $has_begun;

sub _mark ($disk) {
    return dirname($disk) . '/.snapshots/.unfinished/' . basename($disk);
}

# A start replaces the file of a TPM that has no state yet, and the datastore rolls no file back to another's snapshot.
sub _needs_copy ($disk, $snapshot) {
    my ($inode, $bytes) = ((stat($disk))[1], (stat(Distcloud::Proxmox::Disks::snapshot_path($disk, $snapshot)))[7]);
    return 0 if !defined($inode) || !defined($bytes) || $bytes > $TPM_BYTES;
    return any { $_->{ino} != $inode } distcloud('snapshot', 'list', $disk)->{files}->@*;
}

sub _copy ($disk, $snapshot) {
    my $path = Distcloud::Proxmox::Disks::snapshot_path($disk, $snapshot);
    my $content = trusted(read_file($path) // die "$path is missing\n");
    sysopen(my $file, $disk, O_WRONLY | O_TRUNC) or die "cannot open $disk: $!\n";
    (print({$file} $content) && $file->flush && $file->sync && close($file)) or die "cannot write $disk: $!\n";
    return;
}

# The work of run() for a raw disk.
sub raw ($disk, $snapshot) {
    return _needs_copy($disk, $snapshot) ? _copy($disk, $snapshot) : distcloud('snapshot', 'rollback', '--yes', $disk, $snapshot);
}

# Dies unless the disk can be rolled back, and returns the space that this takes. The guest may still run.
sub _try ($disk, $snapshot, $kind) {
    Distcloud::Proxmox::Homes::refuse_if_lost($disk);
    return $TPM_BYTES if $kind eq 'raw' && _needs_copy($disk, $snapshot);
    return distcloud('snapshot', 'rollback', '--dry-run', $disk, $snapshot)->{needed_bytes} if $kind eq 'raw';
    return 0 if $kind eq 'chain';
    my $inside = qemu_img('info', '--force-share', '--output=json', '-f', 'qcow2', $disk)->{snapshots} // [];
    return (any { $_->{name} eq $snapshot } @$inside) ? 0 : die "$disk has no snapshot '$snapshot'\n";
}

# The datastore's top tells the space of the default class of disks.
sub _in_default_class ($mount, @disks) {
    my %class = map { $_->{name} => $_->{class} } distcloud_report('project', 'list')->@*;
    return grep { ($class{ (m{\A\Q$mount\E/([^/]+)})[0] } // 'default') eq 'default' } @disks;
}

# The disks share the space of their datastore, and of their project, which is a directory at its top.
sub _check_space (%bytes) {
    my %sharing;
    for my $disk (keys %bytes) {
        my $mount = mount_of($disk)->{path};
        push($sharing{$_}->@*, $disk) for $mount, $disk =~ m{\A(\Q$mount\E/[^/]+)/};
    }
    for my $place (sort keys %sharing) {
        my ($needed, $free) = (sum0(@bytes{ $sharing{$place}->@* }), (space($place))[1]);
        $needed = sum0(@bytes{ _in_default_class($place, $sharing{$place}->@*) })
            if $needed > $free && $place eq mount_of($place)->{path};
        die sprintf("the rollback of the guest's disks needs %.1f MiB, and %.1f MiB are free in %s;",
            $needed / 2**20, $free / 2**20, $place)
            . " delete snapshots or files and run distcloud trash purge, or raise the quota\n"
            if $needed > $free;
    }
    return;
}

sub is_asked ($disk, $snapshot) {
    return $asked{$disk} && $asked{$disk}{snapshot} eq $snapshot;
}

# Dies unless this disk can be rolled back together with those that were asked for before it.
# $kind: raw, qcow2, or chain for a qcow2 image with a volume chain.
sub ask ($disk, $snapshot, $kind) {
    my $bytes = _try($disk, $snapshot, $kind);
    _check_space((map { $_ => $asked{$_}{bytes} } keys %asked), $disk => $bytes);
    $asked{$disk} = { snapshot => $snapshot, kind => $kind, bytes => $bytes };
    return;
}

# The guest has only just been stopped, and may have written more since the questions.
sub _begin () {
    my @disks = sort keys %asked;
    Distcloud::Proxmox::Disks::fence(grep { $asked{$_}{kind} eq 'raw' && -e } @disks);
    _check_space(map { $_ => _try($_, $asked{$_}->@{qw(snapshot kind)}) } @disks);
    for my $mark (map { _mark($_) } @disks) {
        make_path(dirname($mark), { error => \my $ignored });    # the next call tells
        sysopen(my $file, $mark, O_WRONLY | O_CREAT, oct(600)) or die "cannot create $mark: $!\n";
        close($file);
    }
    Distcloud::Proxmox::Disks::settle($_) for uniq(map { dirname($_) } @disks);
    $has_begun = 1;
    return;
}

# $work rolls one of the disks back, durably.
sub run ($disk, $work) {
    eval { $has_begun || _begin(); $work->(); 1 } or die($@ =~ s/\n\z//r . ". Then $HOW_TO_REPEAT\n");
    # Out of the trash it would come back with the guest's directory.
    Distcloud::Proxmox::Disks::discard(_mark($disk)) or $!{ENOENT} or die 'cannot remove ' . _mark($disk) . ": $!\n";
    Distcloud::Proxmox::Disks::settle(dirname($disk));
    delete $asked{$disk};
    $has_begun = 0 if !%asked;
    return;
}

# Why a rollback keeps the guest from using this disk, or ''.
sub obstacle ($disk) {
    my $why = "its rollback was interrupted, so $HOW_TO_REPEAT";
    return $why if -e "$disk.rollback" && !-e $disk;
    return '' if !-e _mark($disk);
    return "$why. To use it as it is, beside disks that may be rolled back, remove " . _mark($disk);
}

1;
