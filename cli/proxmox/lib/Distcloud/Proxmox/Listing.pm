package Distcloud::Proxmox::Listing;

# Lists that do no harm: they touch no file whose writer does not answer.
#
# The size and the parent of a qcow2 or vmdk image are in its header, and the catalog hears late of a raw disk's size. So
# each disk has them as a note, "SIZE PARENT". That is renewed by each call that changes them, before each start, and by
# each listing that finds the disk closed.

use v5.36;

use File::Path qw(make_path);
use File::Temp ();
use List::Util qw(any);

use Distcloud::Proxmox::Catalog;
use Distcloud::Proxmox::Disks;
use Distcloud::Proxmox::Guard;
use Distcloud::Proxmox::System qw(as_bytes names_in qemu_img);

sub _format ($path) {
    return $path =~ s/\A.*[.]//sr;
}

sub _has_header ($path) {
    return $path =~ /[.](?:qcow2|vmdk)\z/;
}

sub _read_note ($path) {
    return ((stat($path))[7] // die "$!\n") . ' ' if !_has_header($path);
    my $info = qemu_img('info', '--force-share', '--output=json', '-f', _format($path), $path);
    utf8::encode(my $parent = $info->{'backing-filename'} // '');    # QEMU's JSON has characters
    return "$info->{'virtual-size'} $parent";
}

sub _warn ($what) {
    warn("$what: " . $@ =~ s/\n\z//r . "\n");
    return;
}

# After a change of the disk. $size: what a running guest is about to give it.
sub remember ($path, $size = undef) {
    return if $path !~ /[.](?:raw|qcow2|vmdk)\z/;
    my $store = sub { Distcloud::Proxmox::Catalog::set_note($path, _read_note($path) =~ s{\A(\d+)}{as_bytes($size // $1)}er) };
    return eval { $store->(); 1 } || _warn("lists may show an old size for $path");
}

# The disk's note, which is first renewed if that does no harm.
sub _note ($path, $entry) {
    my $note = $entry->{note} // '';
    return $note if $entry->{is_old} || ($entry->{is_open} && $note && _has_header($path));
    my $now = _has_header($path) ? eval { _read_note($path) } // _warn("cannot read $path") : "$entry->{size} ";
    if (defined($now) && defined($entry->{note}) && $now ne $note) {
        eval { Distcloud::Proxmox::Catalog::set_note($path, $now); 1 } or _warn("lists may show an old size for $path");
    }
    return $now // $note;
}

# Before a start: others than the plug-in may have changed the disk.
sub renew ($path) {
    my $entry = Distcloud::Proxmox::Catalog::entry($path);
    return defined($entry->{note}) ? _note($path, $entry) : ();
}

sub _why_unknown ($entry) {
    return 'its writer does not answer or has failed; see distcloud why. If that node is lost, start or move its guest first'
        if $entry->{is_old};
    return 'qemu-img cannot read it; repair it with qemu-img check -r all, or take it out of the storage';
}

# {name, format, size, used, parent, ctime} of the disks in a guest's directory. Without a note, an image that cannot be
# read has the size 0, which a rescan ignores, and the reason in {unknown}.
sub disks ($directory) {
    my $entries = Distcloud::Proxmox::Catalog::entries($directory);
    my @disks;
    for my $name (sort grep { Distcloud::Proxmox::Disks::is_name($_) } keys %$entries) {
        my $disk = { $entries->{$name}->%{qw(size used ctime)}, name => $name, format => _format($name), parent => undef };
        if ($disk->{format} eq 'subvol') {
            $disk->@{qw(size used)} = (0, 0);
        } else {
            my ($size, $parent) = _note("$directory/$name", $entries->{$name}) =~ /\A(\d+) (\S+\z)?/a;
            $size //= $disk->{size} if !_has_header($name);
            $disk->@{qw(size parent unknown)} = (int($size // 0), $parent, !defined($size) && _why_unknown($entries->{$name}));
        }
        Distcloud::Proxmox::Guard::progress();
        push(@disks, $disk);
    }
    return @disks;
}

# {name, parent, unknown} of the images in a guest's directory, by their headers and never by a note.
sub _headers ($directory) {
    my $entries = Distcloud::Proxmox::Catalog::entries($directory);
    my @disks;
    for my $name (sort grep { Distcloud::Proxmox::Disks::is_name($_) && _has_header($_) } keys %$entries) {
        my $now = !$entries->{$name}{is_old} && (eval { _read_note("$directory/$name") } // _warn("cannot read $directory/$name"));
        push(@disks, { name => $name, $now ? (parent => $now =~ s/\A\d+ //r) : (unknown => _why_unknown($entries->{$name})) });
    }
    return @disks;
}

sub _check_unused ($disks_in, $images, $vmid, $name) {
    for my $directory (map { "$images/$_" } grep { /\A\d+\z/a && $_ ne $vmid } names_in($images)) {
        next if !any { _has_header($_) } names_in($directory);
        for my $disk ($disks_in->($directory)) {
            die "$directory/$disk->{name} may have the template as its backing file: $disk->{unknown}\n" if $disk->{unknown};
            my ($base) = ($disk->{parent} // '') =~ m{\A[.][.]/$vmid/(.+)} or next;
            die "$directory/$disk->{name} has the template as its backing file: move that disk to a raw image first\n"
                if $base eq ($name // $base);
        }
    }
    return;
}

# Dies if that image in this guest's directory is the backing file of another guest's, or if a parent is not known.
sub check_unused ($images, $vmid, $name) {
    return _check_unused(\&disks, $images, $vmid, as_bytes($name));
}

# The same for all images in the directory, and without relying on what was last known.
sub check_unused_now ($images, $vmid) {
    return _check_unused(\&_headers, $images, $vmid, undef);
}

# Proxmox VE's own lists of backups and ISO images look every file up. If that would do harm, this makes a directory
# for them to list instead, $below the temporary one that it returns: links, and empty files of the last known size.
sub stand_in ($directory, $below) {
    my $entries = Distcloud::Proxmox::Catalog::entries($directory);
    return if !any { $_->{is_old} } values %$entries;
    my $top = File::Temp->newdir('list-XXXXXX', DIR => Distcloud::Proxmox::Guard::directory());
    make_path("$top/$below");
    for my $name (keys %$entries) {
        my $path = "$top/$below/$name";
        if ($entries->{$name}{is_old}) {
            open(my $file, '>', $path) or die "cannot create $path: $!\n";
            truncate($file, $entries->{$name}{size}) if $name !~ /[.]notes\z/;
            close($file);
        } else {
            symlink("$directory/$name", $path) or die "cannot create $path: $!\n";
        }
    }
    return $top;
}

1;
