package PVE::Storage::DirPlugin;

# Stands in for the directory storage of Proxmox VE, as far as the tests need it: raw and qcow2 images.

use v5.36;

use File::Path qw(make_path);
use JSON::PP;

sub _qemu_img (@arguments) {
    open(my $output, '-|', 'qemu-img', @arguments) or die "qemu-img: $!\n";
    my $text = join('', <$output>);
    close($output) or die "qemu-img @arguments has failed\n";
    return ($text =~ /(.*)/s)[0];
}

sub type ($class) {
    return 'dir';
}

sub options ($class) {
    return { map { $_ => {} } qw(content disable format is_mountpoint path shared) };
}

sub get_formats ($class, @) {
    return { default => 'raw', valid => { raw => 1, qcow2 => 1 } };
}

sub decode_value ($class, $type, $key, $value) {
    return $key eq 'content' ? { map { $_ => 1 } split(/,/, $value) } : $value;
}

sub check_config ($class, $id, $given, $create, $) {
    my %given = ($create ? (content => 'images,rootdir') : (), %$given);
    $class->options()->{$_} or die "$id has the unknown option $_\n" for keys %given;
    die "$id has no path\n" if $create && !$given{path};
    return { type => $class->type(), map { $_ => $class->decode_value($class->type(), $_, $given{$_}) } keys %given };
}

sub on_add_hook (@) {
    return;
}

sub get_subdir ($class, $scfg, $kind) {
    return "$scfg->{path}/$kind";
}

sub activate_storage ($class, $id, $scfg, $cache) {
    return make_path("$scfg->{path}/images");
}

sub status (@) {
    return (1, 1, 0, 1);
}

sub parse_volname ($class, $volname) {
    my ($basevmid, $basename, $vmid, $name, $is_base, $format) =
        $volname =~ m{\A(?:(\d+)/([^/\s]+)/)?(\d+)/((base-)?[^/\s]+[.](raw|qcow2))\z} or die "bad name $volname\n";
    return ('images', $name, $vmid, $basename, $basevmid, $is_base, $format);
}

sub filesystem_path ($class, $scfg, $volname, $snapshot = undef) {
    my ($kind, $name, $vmid, undef, undef, undef, $format) = $class->parse_volname($volname);
    die "a raw image has no snapshots\n" if defined($snapshot) && $format eq 'raw';
    my $path = "$scfg->{path}/images/$vmid/$name";
    return wantarray ? ($path, $vmid, $kind) : $path;
}

sub activate_volume ($class, $id, $scfg, $volname, @) {
    return -e $class->filesystem_path($scfg, $volname) || die "$volname does not exist\n";
}

sub list_volumes ($class, $id, $scfg, $vmid, $) {
    return $class->list_images($id, $scfg, $vmid);
}

sub volume_size_info ($class, $scfg, $id, $volname, $timeout = undef) {
    my $info = decode_json(_qemu_img('info', '--output=json', scalar($class->filesystem_path($scfg, $volname))));
    return wantarray ? $info->@{qw(virtual-size format actual-size backing-filename)} : $info->{'virtual-size'};
}

sub alloc_image ($class, $id, $scfg, $vmid, $format, $name, $kib) {
    $name //= $class->find_free_diskname($id, $scfg, $vmid, $format, 1);
    my $path = $class->filesystem_path($scfg, "$vmid/$name");
    die "$path exists\n" if -e $path;
    make_path("$scfg->{path}/images/$vmid");
    _qemu_img('create', '-f', $format, $path, "${kib}K");
    return "$vmid/$name";
}

sub free_image ($class, $id, $scfg, $volname, @) {
    unlink(scalar($class->filesystem_path($scfg, $volname))) or warn "$volname does not exist\n";
    return;
}

sub volume_resize ($class, $scfg, $id, $volname, $bytes, $running, @) {
    my $format = ($class->parse_volname($volname))[6];
    return $running || _qemu_img('resize', '-f', $format, scalar($class->filesystem_path($scfg, $volname)), $bytes);
}

sub volume_has_feature ($class, $scfg, $feature, $id, $volname, $snapshot, @) {
    my ($is_base, $format) = ($class->parse_volname($volname))[5, 6];
    return $format eq 'qcow2' if $feature eq 'snapshot' || $snapshot;
    return $feature eq 'clone' ? $is_base : $feature eq 'copy' || !$is_base;
}

sub _internal_snapshot ($class, $option, $scfg, $id, $volname, $snapshot, @) {
    return _qemu_img('snapshot', $option, $snapshot, scalar($class->filesystem_path($scfg, $volname, $snapshot)));
}

sub volume_snapshot ($class, @arguments) {
    return $class->_internal_snapshot('-c', @arguments);
}

sub volume_rollback_is_possible (@) {
    return 1;
}

sub volume_snapshot_rollback ($class, @arguments) {
    return $class->_internal_snapshot('-a', @arguments);
}

sub volume_snapshot_delete ($class, @arguments) {
    return $class->_internal_snapshot('-d', @arguments);
}

sub qemu_blockdev_options ($class, $scfg, $id, $volname, $machine, $options) {
    return { driver => 'file', filename => scalar($class->filesystem_path($scfg, $volname, $options->{'snapshot-name'})) };
}

1;
