package PVE::Storage;

# Stands in for the storage layer of Proxmox VE 9: it passes each call to the plug-in, in that layer's order of arguments.

use v5.36;

use PVE::Cluster;
use PVE::Storage::Custom::DistcloudPlugin;
use PVE::Storage::DirPlugin;

sub APIVER () {
    return 17;
}

warn "the plug-in implements an older storage API\n" if PVE::Storage::Custom::DistcloudPlugin->api() < APIVER;

sub plugin ($type) {
    return { dir => 'PVE::Storage::DirPlugin', distcloud => 'PVE::Storage::Custom::DistcloudPlugin' }->{$type};
}

sub _parse ($path, $text) {
    my %ids;
    for my $section (split(/\n\n/, $text)) {
        my ($type, $id) = $section =~ /\A(\w+): (\S+)/;
        $ids{$id} = plugin($type)->check_config($id, { $section =~ /^\t(\S+) (.*)$/mg }, 1, 1);
    }
    return { ids => \%ids };
}

sub _print ($path, $config) {
    my $text = '';
    for my $id (sort keys $config->{ids}->%*) {
        my %scfg = $config->{ids}{$id}->%*;
        $text .= delete($scfg{type}) . ": $id\n";
        $scfg{content} = join(',', sort keys $scfg{content}->%*);
        $text .= join('', map { "\t$_ $scfg{$_}\n" } sort keys %scfg) . "\n";
    }
    return $text;
}

PVE::Cluster::cfs_register_file('storage.cfg', \&_parse, \&_print);

sub config () {
    return PVE::Cluster::cfs_read_file('storage.cfg');
}

sub write_config ($config) {
    return PVE::Cluster::cfs_write_file('storage.cfg', $config);
}

sub lock_storage_config ($code) {
    return $code->();
}

# Calls a method with the named arguments, followed by @more.
sub _call ($config, $volid, $method, $order, @more) {
    my %known;
    @known{qw(id name)} = split(/:/, $volid, 2);
    $known{scfg} = $config->{ids}{ $known{id} } // die "no storage $known{id}\n";
    return plugin($known{scfg}{type})->$method(@known{ split(' ', $order) }, @more);
}

sub activate_storage ($config, $id, $cache = {}) {
    return _call($config, $id, 'activate_storage', 'id scfg', $cache);
}

# The same for a call that changes names. Returns the new volume id.
sub _change ($config, $volid, @call) {
    my ($id) = split(/:/, $volid);
    activate_storage($config, $id);
    my $plugin = plugin($config->{ids}{$id}{type});
    my $name = $plugin->cluster_lock_storage($id, 1, undef, sub { _call($config, $volid, @call) }) // return;
    return $name =~ /\A\Q$id\E:/ ? $name : "$id:$name";
}

sub storage_info ($config, @) {
    my (%info, %cache);
    for my $id (keys $config->{ids}->%*) {
        my @status = eval { activate_storage($config, $id, \%cache); _call($config, $id, 'status', 'id scfg', \%cache) };
        warn $@ if !@status;
        $info{$id}->@{qw(total avail used active)} = @status ? @status : (0) x 4;
        $info{$id}{shared} = $config->{ids}{$id}{shared};
        $info{$id}{format} = [_call($config, $id, 'get_formats', 'scfg id')->@{qw(valid default)}];
    }
    return \%info;
}

sub activate_volumes ($config, $volids, $snapshot = undef) {
    my %cache;
    activate_storage($config, s/:.*//r, \%cache) for @$volids;
    _call($config, $_, 'activate_volume', 'id scfg name', $snapshot, \%cache, undef) for @$volids;
    return;
}

sub deactivate_volumes ($config, $volids) {
    _call($config, $_, 'deactivate_volume', 'id scfg name', undef, {}) for @$volids;
    return;
}

sub volume_import ($config, $stream, $volid, @more) {
    my ($id, $name) = split(/:/, $volid, 2);
    return _call($config, $id, 'volume_import', 'scfg id', $stream, $name, @more);
}

sub prune_backups ($config, $id, @more) {
    return _call($config, $id, 'prune_backups', 'scfg id', @more);
}

sub volume_snapshot_rollback ($config, $volid, $snapshot) {
    volume_rollback_is_possible($config, $volid, $snapshot);
    return _call($config, $volid, 'volume_snapshot_rollback', 'scfg id name', $snapshot);
}

sub volume_list ($config, $id) {
    activate_storage($config, $id);
    return _call($config, $id, 'list_volumes', 'id scfg', undef, [grep { $config->{ids}{$id}{content}{$_} } qw(images backup)]);
}

sub vdisk_alloc ($config, $id, $vmid, $format, @more) {
    return _change($config, $id, 'alloc_image', 'id scfg', $vmid, $format // 'raw', @more);
}

sub vdisk_free ($config, $volid) {
    return _change($config, $volid, 'free_image', 'id scfg name', (_call($config, $volid, 'parse_volname', 'name'))[5, 6]);
}

sub vdisk_clone ($config, $volid, @more) {
    return _change($config, $volid, 'clone_image', 'scfg id name', @more);
}

sub vdisk_create_base ($config, $volid) {
    return _change($config, $volid, 'create_base', 'id scfg name');
}

sub rename_volume ($config, $volid, @more) {
    return _change($config, $volid, 'rename_volume', 'scfg id name', @more);
}

sub path ($config, $volid, $snapshot = undef) {
    return scalar(_call($config, $volid, 'filesystem_path', 'scfg name', $snapshot));
}

sub map_volume (@arguments) {
    return path(@arguments);
}

sub get_image_dir ($config, $id) {
    return _call($config, $id, 'get_subdir', 'scfg', 'images');
}

sub volume_has_feature ($config, $feature, $volid, @more) {
    my ($id, $name) = split(/:/, $volid, 2);
    return _call($config, $volid, 'volume_has_feature', 'scfg', $feature, $id, $name, @more);
}

for my $method (qw(qemu_blockdev_options volume_resize volume_rollback_is_possible volume_size_info volume_snapshot
    volume_snapshot_delete volume_snapshot_needs_fsfreeze))
{
    no strict 'refs';
    *$method = sub ($config, $volid, @more) { _call($config, $volid, $method, 'scfg id name', @more) };
}

1;
