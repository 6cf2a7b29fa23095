package PVE::Storage::DirPlugin;

# Stands in for the directory storage of Proxmox VE, as far as the tests need it: raw and qcow2 images, and backups.

use v5.36;

use File::Path qw(make_path);
use JSON::PP;

use PVE::Cluster;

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
    return { map { $_ => {} } qw(content disable format is_mountpoint path preallocation shared) };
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
    return "$scfg->{path}/" . ($kind eq 'backup' ? 'dump' : $kind);
}

sub cluster_lock_storage ($class, $id, $shared, @more) {
    my $result = PVE::Cluster::cfs_lock_storage($id, @more);
    die $@ if $@;
    return $result;
}

sub activate_storage ($class, $id, $scfg, $cache) {
    return make_path("$scfg->{path}/images");
}

sub status (@) {
    return (1, 1, 0, 1);
}

sub guest_volume_vtype ($class, $format, $name) {
    return 'images' if $class->can('api') && $class->api() < 17;
    return $name =~ /\Avm-\d+-state-/ ? 'vm-state' : 'vm-vol';
}

sub parse_volname ($class, $volname) {
    return ('backup', $1, $2, undef, undef, undef, 'raw') if $volname =~ m{\Abackup/(vzdump-\w+-(\d+)-[^/]+)\z};
    my ($basevmid, $basename, $vmid, $name, $is_base, $format) =
        $volname =~ m{\A(?:(\d+)/([^/\s]+)/)?(\d+)/((base-)?[^/\s]+[.](raw|qcow2))\z} or die "bad name $volname\n";
    return ($class->guest_volume_vtype($format, $name), $name, $vmid, $basename, $basevmid, $is_base, $format);
}

sub filesystem_path ($class, $scfg, $volname, $snapshot = undef) {
    my ($kind, $name, $vmid, undef, undef, undef, $format) = $class->parse_volname($volname);
    die "a raw image has no snapshots\n" if defined($snapshot) && $format eq 'raw';
    my $path = $kind eq 'backup' ? $class->get_subdir($scfg, $kind) . "/$name" : $class->get_subdir($scfg, 'images') . "/$vmid/$name";
    return wantarray ? ($path, $vmid, $kind) : $path;
}

sub activate_volume ($class, $id, $scfg, $volname, @) {
    return -e $class->filesystem_path($scfg, $volname) || die "$volname does not exist\n";
}

sub _backups ($class, $id, $scfg) {
    my %sizes = map { $_ => -s } glob($class->get_subdir($scfg, 'backup') . '/*');
    return map { m{/(vzdump-\w+-(\d+)-[^/]+[.]zst)\z} ? { volid => "$id:backup/$1", vmid => $2, size => $sizes{$_} } : () }
        sort keys %sizes;
}

sub list_volumes ($class, $id, $scfg, $vmid, $kinds) {
    return [map { $_ eq 'backup' ? $class->_backups($id, $scfg) : $class->list_images($id, $scfg, $vmid)->@* } @$kinds];
}

sub prune_backups ($class, $scfg, $id, $keep, $vmid, $type, $dry_run, @) {
    my @backups = reverse(grep { $_->{vmid} == $vmid } $class->list_volumes($id, $scfg, $vmid, ['backup'])->@*);
    $backups[$_]{mark} = $_ < $keep->{'keep-last'} ? 'keep' : 'remove' for 0 .. $#backups;
    unlink(map { scalar($class->filesystem_path($scfg, $_->{volid} =~ s/.*://r)) } grep { $_->{mark} eq 'remove' } @backups)
        if !$dry_run;
    return \@backups;
}

sub volume_import ($class, $scfg, $id, $stream, $volname, @) {
    read($stream, my $size, 8);
    my ($name, $vmid) = ($class->parse_volname($volname))[1, 2];
    $class->alloc_image($id, $scfg, $vmid, 'raw', $name, (unpack('Q<', $size) =~ /(\d+)/)[0] >> 10);
    open(my $file, '+<', scalar($class->filesystem_path($scfg, $volname))) or die "$volname: $!\n";
    print {$file} <$stream>;
    close($file) or die "$volname: $!\n";
    return "$id:$volname";
}

sub volume_size_info ($class, $scfg, $id, $volname, $timeout = undef) {
    my $info = decode_json(_qemu_img('info', '--output=json', scalar($class->filesystem_path($scfg, $volname))));
    return wantarray ? $info->@{qw(virtual-size format actual-size backing-filename)} : $info->{'virtual-size'};
}

sub _preallocation ($scfg, $format) {
    return 'preallocation=' . ($scfg->{preallocation} // ($format eq 'qcow2' ? 'metadata' : 'off'));
}

sub alloc_image ($class, $id, $scfg, $vmid, $format, $name, $kib) {
    $name //= $class->find_free_diskname($id, $scfg, $vmid, $format, 1);
    my $path = $class->filesystem_path($scfg, "$vmid/$name");
    die "$path exists\n" if -e $path;
    make_path("$scfg->{path}/images/$vmid");
    _qemu_img('create', '-o', _preallocation($scfg, $format), '-f', $format, $path, "${kib}K");
    return "$vmid/$name";
}

sub free_image ($class, $id, $scfg, $volname, @) {
    unlink(scalar($class->filesystem_path($scfg, $volname))) or warn "$volname does not exist\n";
    return;
}

sub volume_resize ($class, $scfg, $id, $volname, $bytes, $running, @) {
    my $format = ($class->parse_volname($volname))[6];
    my $path = $class->filesystem_path($scfg, $volname);
    return $running || _qemu_img('resize', '--' . _preallocation($scfg, $format), '-f', $format, $path, $bytes);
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
