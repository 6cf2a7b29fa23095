package PVE::Storage::Custom::DistcloudPlugin;

# The storage type distcloud: a directory storage whose raw disks have the datastore's snapshots and clones.
# Other formats keep what the directory storage does for them. Later versions of the API add arguments at the end.

use v5.36;

use File::Basename qw(basename dirname);
use File::Path qw(make_path);
use List::Util qw(any first min);

use PVE::INotify;

use Distcloud::Proxmox::Advice;
use Distcloud::Proxmox::Catalog;
use Distcloud::Proxmox::Copies;
use Distcloud::Proxmox::Disks;
use Distcloud::Proxmox::Guard;
use Distcloud::Proxmox::Health;
use Distcloud::Proxmox::Homes;
use Distcloud::Proxmox::Listing;
use Distcloud::Proxmox::NewDisks;
use Distcloud::Proxmox::Rollback;
use Distcloud::Proxmox::System qw(distcloud mount_of mounts names_in on_mount space sync_directory sync_file trusted);

use parent qw(PVE::Storage::DirPlugin);

my $API_NEWEST = 17;

# Seconds without an answer. A task outwaits an election, and the status daemon does not.
my %PATIENCE = (poll => 3, query => 10, task => 30, copy => 60);
# Seconds for a storage's lock, whose holders spend round trips. A task outwaits a dead holder, and a request has 30 s.
my %LOCK_PATIENCE = (task => 300, request => 25);
my $NBD_SMALLEST = 16 << 20;    # the state of a TPM is smaller, and is opened twice during a backup
# A backup's fleecing images, and the memory of a hibernated guest. From the trash they would return with the guest.
my $TEMPORARY = qr/\Avm-\d+-(?:fleece|state-suspend)-[\d-]+[.]\w+\z/a;

# --- configuration ---

sub api (@) {
    return min(PVE::Storage::APIVER(), $API_NEWEST);
}

sub type (@) {
    return 'distcloud';
}

# The GUI chooses qcow2 wherever it is offered, so only a storage with `format qcow2` offers it.
sub plugindata ($class, @) {
    return { $class->SUPER::plugindata()->%*, format => [{ raw => 1 }, 'raw'] };
}

sub decode_value ($class, $type, $key, $value) {
    return $key eq 'format' ? $value : $class->SUPER::decode_value($type, $key, $value);
}

sub get_formats ($class, $scfg, @) {
    my $default = $scfg->{format} // 'raw';
    return { default => $default, valid => { raw => 1, $default => 1 } };
}

# All plug-ins share one space of names, and a name that two define keeps Proxmox VE from starting.
sub properties (@) {
    return {
        'distcloud-nbd' => {
            description => 'Guests reach their disks by NBD instead of the mount, from their next start.',
            type => 'boolean',
            default => 0,
        },
        'distcloud-durability' => {
            description => "With 'local', a guest's flush waits only for its own site. Applies when its disks are next activated.",
            type => 'string',
            enum => [qw(default local)],
        },
        'distcloud-lag' => {
            description => 'With local durability, the most that a takeover can lose, in milliseconds.',
            type => 'integer',
            minimum => 1,
            maximum => 60_000,
            default => 1000,
        },
        'distcloud-takeover' => {
            description => "With local durability, a guest may start elsewhere once its site has been silent for this"
                . " many seconds. Without it, that takes 'distcloud durability takeover'.",
            type => 'integer',
            minimum => 1,
            maximum => 86_400,
        },
    };
}

sub options ($class, @) {
    return {
        $class->SUPER::options()->%*,
        path => { fixed => 1, optional => 1 },
        map { $_ => { optional => 1 } } keys $class->properties()->%*,
    };
}

# Also called whenever storage.cfg is read, so it must not depend on the node.
sub check_config ($class, $storeid, $config, $create, @more) {
    my $has_path = defined($config->{path});
    my %config = ($create ? (path => '/later', shared => 1) : (), %$config);
    my $scfg = $class->SUPER::check_config($storeid, \%config, $create, @more);
    delete $scfg->{path} if !$has_path;
    return $scfg;
}

sub _check_options ($class, $options) {
    die "distcloud-nbd needs Proxmox VE 9\n" if $options->{'distcloud-nbd'} && $class->api() < 12;
    die "a distcloud storage is always shared\n" if !($options->{shared} // 1);
    return;
}

sub _default_path ($storeid) {
    my @mounts = mounts();
    die "no datastore is mounted on this node: see systemctl status distcloud\@access\n" if !@mounts;
    die "this node has several datastores (@mounts): choose a directory with --path\n"
        if grep { on_mount($mounts[0], $_) ne $mounts[0] } @mounts;
    return join('/', $mounts[0], 'proxmox', Distcloud::Proxmox::Copies::cluster_name(), $storeid);
}

sub on_add_hook ($class, $storeid, $scfg, @) {
    $class->_check_options($scfg);
    my $path = $scfg->{path} //= _default_path($storeid);
    # Otherwise the first node that uses the storage claims it.
    return if $scfg->{disable} || ($scfg->{nodes} && !$scfg->{nodes}{ PVE::INotify::nodename() });
    _guarded($storeid, $scfg, 'query', 'task', sub { Distcloud::Proxmox::Copies::claim($path) });
    return;
}

sub on_update_hook ($class, $storeid, $changes, @) {
    return $class->_check_options($changes);
}

# --- calls that must not hang ---

# The slots of a $kind are shared by the storages of one mount. A task asks for itself, whatever has become of earlier
# calls: Proxmox VE tries only once to start a guest.
sub _guarded ($storeid, $scfg, $kind, $patience, $work) {
    my $path = $scfg->{path} // die "storage '$storeid' has no path in storage.cfg\n";
    my $mount = mount_of($path)
        // die "storage '$storeid': $path is not on a mounted datastore; see systemctl status distcloud\@access\n";
    my $seconds = $PATIENCE{$patience};
    my $is_hopeless =
        !Distcloud::Proxmox::Guard::is_task() && Distcloud::Proxmox::Guard::hangs("probe-$mount->{device}", $seconds);
    my $values = !$is_hopeless && Distcloud::Proxmox::Guard::call("$kind-$mount->{device}", $seconds, $work);
    die "storage '$storeid': the datastore at $mount->{path} does not answer; see distcloud status\n" if !$values;
    return @$values;
}

# For what the GUI waits for.
sub _query ($storeid, $scfg, $work) {
    return $work->() if Distcloud::Proxmox::Guard::is_task() || Distcloud::Proxmox::Guard::inside();
    return _guarded($storeid, $scfg, 'query', 'query', $work);
}

# The directory storage waits only 2 s for its path, which is less than our callers do.
sub _activate_directory ($class, $storeid, $scfg) {
    my $activate = sub { $class->SUPER::activate_storage($storeid, $scfg, {}); 1 };
    return if eval { local $SIG{__WARN__} = sub (@) { }; $activate->() };
    space($scfg->{path}) if -e $scfg->{path};
    return $activate->();
}

sub activate_storage ($class, $storeid, $scfg, $cache = {}, @) {
    my $probe = sub {
        space(mount_of($scfg->{path})->{path});    # never answered from a cache
        my $is_claimed = Distcloud::Proxmox::Copies::check_owner($scfg->{path});
        Distcloud::Proxmox::Guard::progress();
        $class->_activate_directory($storeid, $scfg);
        Distcloud::Proxmox::Copies::claim($scfg->{path}) if !$is_claimed;
        return space($scfg->{path});
    };
    my $patience = Distcloud::Proxmox::Guard::is_task() ? 'task' : 'poll';
    $cache->{distcloud}{space}{$storeid} = [_guarded($storeid, $scfg, 'probe', $patience, $probe)];
    return;
}

# {path, images} by id, of all storages of our type.
sub storages ($class) {
    my $all = PVE::Storage::config()->{ids};
    my @ours = grep { ($all->{$_}{type} // '') eq $class->type() && $all->{$_}{path} } keys %$all;
    return { map { $_ => { path => $all->{$_}{path}, images => $class->get_subdir($all->{$_}, 'images') } } @ours };
}

# The status daemon calls this every ten seconds on each node, which makes it the timer of the copies and the health, too.
sub status ($class, $storeid, $scfg, $cache = {}, @) {
    $class->activate_storage($storeid, $scfg, $cache) if !$cache->{distcloud}{space}{$storeid};
    Distcloud::Proxmox::Health::refresh();
    my $storages = $class->storages();
    my $error = $storages->{$storeid} && Distcloud::Proxmox::Guard::in_background(
        'copy-' . trusted($storeid), $PATIENCE{copy}, sub { Distcloud::Proxmox::Copies::refresh($storeid, $storages) });
    warn("storage '$storeid': the guests' configurations are not copied: " . $error =~ s/\n\z//r . "\n") if $error;
    return ($cache->{distcloud}{space}{$storeid}->@*, 1);
}

sub _list_content ($class, $storeid, $scfg, $vmid, $type) {
    my $stand_in = $type !~ /\A(?:images|rootdir|none)\z/
        && Distcloud::Proxmox::Listing::stand_in($class->get_subdir($scfg, $type), $class->get_subdir({ %$scfg, path => '.' }, $type));
    return $class->SUPER::list_volumes($storeid, $stand_in ? { %$scfg, path => "$stand_in" } : $scfg, $vmid, [$type])->@*;
}

sub list_volumes ($class, $storeid, $scfg, $vmid, $types, @) {
    return [_query($storeid, $scfg, sub { map { $class->_list_content($storeid, $scfg, $vmid, $_) } @$types })];
}

sub get_volume_attribute ($class, $scfg, $storeid, @more) {
    return (_query($storeid, $scfg, sub { scalar($class->SUPER::get_volume_attribute($scfg, $storeid, @more)) }))[0];
}

sub update_volume_attribute ($class, $scfg, $storeid, @more) {
    _query($storeid, $scfg, sub { $class->SUPER::update_volume_attribute($scfg, $storeid, @more) });
    return;
}

sub get_import_metadata ($class, $scfg, $volname, $storeid, @) {
    return (_query($storeid, $scfg, sub { $class->SUPER::get_import_metadata($scfg, $volname, $storeid) }))[0];
}

sub _refuse_if_lost ($class, $scfg, $volname) {
    return Distcloud::Proxmox::Homes::refuse_if_lost(scalar($class->filesystem_path($scfg, $volname)));
}

# Never what was last known: resizes, moves and backups rely on it.
sub _size_info ($class, $scfg, $storeid, $volname, $timeout) {
    $class->_refuse_if_lost($scfg, $volname);
    return $class->SUPER::volume_size_info($scfg, $storeid, $volname, $timeout) if !$class->_is_raw($volname);
    my @stat = stat($class->filesystem_path($scfg, $volname)) or return;
    my ($size, $ctime, $blocks) = map { int(trusted($_)) } @stat[7, 10, 12];
    return ($size, 'raw', $blocks * 512, undef, $ctime);
}

# Proxmox VE asks this between a copy and its entry in the guest's configuration.
sub volume_size_info ($class, $scfg, $storeid, $volname, $timeout = undef, @) {
    Distcloud::Proxmox::NewDisks::sync(scalar($class->filesystem_path($scfg, $volname)));
    my @info = _query($storeid, $scfg, sub { $class->_size_info($scfg, $storeid, $volname, $timeout) });
    return wantarray ? @info : $info[0];
}

sub _list_guest ($class, $storeid, $scfg, $vmid) {
    my @images;
    for my $disk (Distcloud::Proxmox::Listing::disks($class->_directory($scfg, $vmid))) {
        next if $disk->{name} =~ /\Asnap-.*[.]qcow2\z/;    # a part of a volume chain
        my $base = ($disk->{parent} // '') =~ m{\A[.][.]/(\d+/[^/]+)\z} ? "$1/" : '';
        my $volid = "$storeid:$base$vmid/$disk->{name}";
        warn "the size and the parent of $volid are not known: $disk->{unknown}\n" if $disk->{unknown};
        push(@images, { volid => $volid, vmid => $vmid, $disk->%{qw(format size used parent ctime)} });
    }
    return @images;
}

# All formats, also those that are not offered for new disks.
sub list_images ($class, $storeid, $scfg, $vmid = undef, $volids = undef, @) {
    my $list = sub {
        my @guests = grep { /\A\d+\z/a } names_in($class->get_subdir($scfg, 'images'));
        @guests = grep { $_ eq $vmid } @guests if defined($vmid) && !$volids;
        return map { $class->_list_guest($storeid, $scfg, $_) } @guests;
    };
    my %wanted = map { $_ => 1 } ($volids // [])->@*;
    return [grep { !$volids || $wanted{ $_->{volid} } } _query($storeid, $scfg, $list)];
}

# --- disks ---

# From version 17 on, the directory storage would tell vm-vol, vm-state and ct-vol apart. We treat them alike.
sub guest_volume_vtype (@) {
    return 'images';
}

sub _is_raw ($class, $volname) {
    my ($vtype, $format) = ($class->parse_volname($volname))[0, 6];
    return $vtype eq 'images' && $format eq 'raw';
}

sub _directory ($class, $scfg, $vmid) {
    my ($number) = $vmid =~ /\A(\d+)\z/a or die "'$vmid' is not the number of a guest\n";
    return $class->get_subdir($scfg, 'images') . "/$number";
}

# The name of a disk in the same family as $volname: that of a qcow2 overlay begins with its backing file's.
sub _volname ($class, $volname, $vmid, $name) {
    my ($basename, $basevmid) = ($class->parse_volname($volname))[3, 4];
    return ($basename ? "$basevmid/$basename/" : '') . "$vmid/$name";
}

sub filesystem_path ($class, $scfg, $volname, $snapshot = undef, @) {
    return $class->SUPER::filesystem_path($scfg, $volname, $snapshot) if !$class->_is_raw($volname);
    my ($path, @more) = $class->SUPER::filesystem_path($scfg, $volname);
    $path = Distcloud::Proxmox::Disks::snapshot_path($path, $snapshot) if length($snapshot);
    return wantarray ? ($path, @more) : $path;
}

# A name stays taken while it has snapshots, or a rollback hides its disk.
sub find_free_diskname ($class, $storeid, $scfg, $vmid, $format = undef, $with_suffix = undef, @) {
    my $directory = $class->_directory($scfg, $vmid);
    my @names = (names_in($directory), map { basename($_) } Distcloud::Proxmox::Disks::all_snapshots($directory));
    my %taken = map { /-$vmid-disk-(\d+)/ ? ($1 => 1) : () } @names;
    my $number = first { !$taken{$_} } 0 .. @names;
    return (($format // '') eq 'subvol' ? 'subvol' : 'vm') . "-$vmid-disk-$number" . ($with_suffix ? ".$format" : '');
}

my %lock;    # {afterwards} while a storage is locked: work that needs no lock, and may outlast its 60 s

sub cluster_lock_storage ($class, $storeid, $shared, $timeout, @more) {
    $timeout ||= $LOCK_PATIENCE{ Distcloud::Proxmox::Guard::is_task() ? 'task' : 'request' };
    my @afterwards;
    my $result = do {
        local $lock{afterwards} = \@afterwards;
        $class->SUPER::cluster_lock_storage($storeid, $shared, $timeout, @more);
    };
    $_->() for @afterwards;
    return $result;
}

sub _unallocated ($scfg) {
    return { %$scfg, preallocation => 'off' };
}

sub _preallocate ($class, $storeid, $scfg, $volname, $kib) {
    my ($path, $mode) = (scalar($class->filesystem_path($scfg, $volname)), $scfg->{preallocation} // 'metadata');
    return Distcloud::Proxmox::Listing::remember($path)
        if eval { Distcloud::Proxmox::NewDisks::preallocate($path, trusted($kib) . 'K', trusted($mode)); 1 };
    my $error = $@;
    $class->free_image($storeid, $scfg, $volname, 0, 'qcow2');
    die("cannot create $volname: " . $error =~ s/\n\z//r . "\n");
}

# With O_DIRECT on the mount, QEMU writes no raw image that ends within a page.
sub _whole_pages ($bytes) {
    return $bytes + -$bytes % 4096;
}

sub alloc_image ($class, $storeid, $scfg, $vmid, $format, $name, $kib, @more) {
    $kib = _whole_pages($kib * 1024) / 1024 if $format eq 'raw';
    my $in_steps = $lock{afterwards} && $format eq 'qcow2' && ($scfg->{preallocation} // '') ne 'off';
    my $volname = $class->SUPER::alloc_image($storeid, $scfg, $vmid, $format, $name, $in_steps ? 0 : $kib, @more);
    my $path = $class->filesystem_path($scfg, $volname);
    push($lock{afterwards}->@*, sub { $class->_preallocate($storeid, $scfg, $volname, $kib) }) if $in_steps;
    Distcloud::Proxmox::Listing::remember($path) if !$in_steps;
    Distcloud::Proxmox::Disks::settle($class->_directory($scfg, $vmid));
    Distcloud::Proxmox::NewDisks::keep($path) if !Distcloud::Proxmox::Guard::is_api_daemon() && $format ne 'subvol';
    return $volname;
}

# The sender deletes its disk when this returns.
sub volume_import ($class, $scfg, $storeid, @more) {
    my $volid = $class->SUPER::volume_import(_unallocated($scfg), $storeid, @more);
    my $path = $class->filesystem_path($scfg, $volid =~ s/\A[^:]+://r);
    Distcloud::Proxmox::NewDisks::sync($path);
    Distcloud::Proxmox::NewDisks::forget($path);
    Distcloud::Proxmox::Listing::remember($path);
    sync_file($path);
    sync_directory(dirname($path));
    return $volid;
}

# The last call before the source of a moved disk is deleted. Other disks are left alone: they may be in use elsewhere.
# `qm disk import` is no task. It heeds an exception, and deletes the copy.
sub deactivate_volume ($class, $storeid, $scfg, $volname, @) {
    my $path = $class->filesystem_path($scfg, $volname);
    Distcloud::Proxmox::NewDisks::sync($path, !Distcloud::Proxmox::Guard::is_task());
    return Distcloud::Proxmox::NewDisks::forget($path);
}

# Nothing has synced the newest backup. No backup goes until those of its guest that stay are durable. A sync would
# recover one whose writer does not answer, without what that has not flushed.
sub prune_backups ($class, $scfg, $storeid, $keep, $vmid = undef, $type = undef, $dry_run = undef, @more) {
    my $plan = $class->SUPER::prune_backups($scfg, $storeid, $keep, $vmid, $type, 1, @more);
    return $plan if $dry_run;
    my %pruned = map { $_->{vmid} => 1 } grep { $_->{mark} eq 'remove' } @$plan;
    my @kept = grep { $_->{mark} ne 'remove' && $pruned{ $_->{vmid} // '' } } @$plan;
    for my $path (map { scalar($class->filesystem_path($scfg, $_->{volid} =~ s/\A[^:]+://r)) } @kept) {
        die "no backup is pruned: $path may be incomplete, since its writer does not answer or has failed. "
            . "Prune again when that node is back, or else verify or delete this backup first\n"
            if Distcloud::Proxmox::Catalog::entry($path)->{is_old};
        sync_file($path);
    }
    sync_directory($class->get_subdir($scfg, 'backup')) if %pruned;
    return $class->SUPER::prune_backups($scfg, $storeid, $keep, $vmid, $type, 0, @more);
}

sub _after_removal ($class, $scfg, $vmid) {
    my $directory = $class->_directory($scfg, $vmid);
    Distcloud::Proxmox::Disks::settle($directory);
    Distcloud::Proxmox::Copies::forget($scfg->{path}, $vmid) if !Distcloud::Proxmox::Disks::names($directory);
    return;
}

# The snapshots go first, so that an interrupted call can be repeated. No template is immutable here.
sub free_image ($class, $storeid, $scfg, $volname, $is_base = undef, @more) {
    my ($path, $vmid, $vtype) = $class->filesystem_path($scfg, $volname);
    return $class->SUPER::free_image($storeid, $scfg, $volname, $is_base, @more) if $vtype ne 'images';
    Distcloud::Proxmox::Listing::check_unused($class->get_subdir($scfg, 'images'), $vmid, basename($path)) if $is_base;
    Distcloud::Proxmox::NewDisks::forget($path);
    for my $rest (Distcloud::Proxmox::Disks::snapshots($path), Distcloud::Proxmox::Disks::rollback_remains($path)) {
        unlink($rest) or $!{ENOENT} or die "cannot remove $rest: $!\n";
    }
    my $is_discarded = basename($path) =~ $TEMPORARY && Distcloud::Proxmox::Disks::discard($path);
    $class->SUPER::free_image($storeid, $scfg, $volname, 0, @more) if !$is_discarded;
    return $class->_after_removal($scfg, $vmid);
}

sub create_base ($class, $storeid, $scfg, $volname, @) {
    my ($vtype, $name, $vmid, undef, undef, $is_base, $format) = $class->parse_volname($volname);
    return $class->SUPER::create_base($storeid, $scfg, $volname) if $format eq 'subvol';
    die "$volname cannot become a template\n" if $vtype ne 'images' || $is_base || $name !~ /\Avm-/;
    my $base = $class->_volname($volname, $vmid, $name =~ s/\Avm-/base-/r);
    my $path = $class->filesystem_path($scfg, $base);
    Distcloud::Proxmox::Disks::rename_disk(scalar($class->filesystem_path($scfg, $volname)), $path);
    chmod(oct(444), $path) or warn "cannot make $path read-only: $!\n";
    return $base;
}

# The clone's name has no parent, so the template can be deleted.
sub clone_image ($class, $scfg, $storeid, $volname, $vmid, $snapshot = undef, @) {
    die "$volname has no linked clones\n" if !$class->volume_has_feature($scfg, 'clone', $storeid, $volname, $snapshot);
    my $name = $class->find_free_diskname($storeid, $scfg, $vmid, ($class->parse_volname($volname))[6], 1);
    my $directory = $class->_directory($scfg, $vmid);
    make_path($directory);
    my $error = eval {
        distcloud('clone', scalar($class->filesystem_path($scfg, $volname, $snapshot)), "$directory/$name");
        chmod(oct(640), "$directory/$name") or warn "cannot set the mode of $directory/$name: $!\n";
        Distcloud::Proxmox::Listing::remember("$directory/$name");
        '';
    } // $@;
    Distcloud::Proxmox::Disks::settle($directory);
    die($error =~ s/\n\z//r . "\n") if $error;
    return $class->_volname($volname, $vmid, $name);
}

sub rename_volume ($class, $scfg, $storeid, $volname, $vmid, $name = undef, @) {
    my ($from, $old_vmid) = $class->filesystem_path($scfg, $volname);
    Distcloud::Proxmox::Homes::refuse_if_lost($from);
    die "$volname has snapshots as a volume chain: delete them first\n"
        if Distcloud::Proxmox::Disks::backing_file($from) =~ /\Asnap-/;
    $name ||= $class->find_free_diskname($storeid, $scfg, $vmid, ($class->parse_volname($volname))[6], 1);
    my $renamed = $class->_volname($volname, $vmid, $name);
    Distcloud::Proxmox::Disks::rename_disk($from, scalar($class->filesystem_path($scfg, $renamed)));
    $class->_after_removal($scfg, $old_vmid);
    return "$storeid:$renamed";
}

# Without preallocation, as when the guest runs: an image with data needs all of QEMU's syncs, and the limit is 10 s.
sub volume_resize ($class, $scfg, $storeid, $volname, $size, $running = undef, @more) {
    my $path = $class->filesystem_path($scfg, $volname);
    Distcloud::Proxmox::Homes::refuse_if_lost($path);
    die "$volname is a raw disk that the guest reaches by NBD, which cannot grow while it is open: stop the guest first\n"
        if $running && $class->_is_raw($volname) && Distcloud::Proxmox::Disks::is_exported($path, 1);
    $size = _whole_pages($size) if !$running && $class->_is_raw($volname);
    my $is_left_to_qemu = $class->SUPER::volume_resize(_unallocated($scfg), $storeid, $volname, $size, $running, @more);
    Distcloud::Proxmox::Listing::remember($path, $running ? trusted($size) : undef);
    return $is_left_to_qemu;
}

sub volume_has_feature ($class, $scfg, $feature, $storeid, $volname, $snapshot = undef, @more) {
    my ($vtype, $is_base, $format) = ($class->parse_volname($volname))[0, 5, 6];
    if ($vtype eq 'images') {
        return 1 if $feature eq 'clone' && ($snapshot ? $format eq 'raw' : $is_base && $format ne 'subvol');
        return 1 if $format eq 'raw' && ($feature eq 'copy' || ($feature eq 'snapshot' && !$is_base));
    }
    return scalar($class->SUPER::volume_has_feature($scfg, $feature, $storeid, $volname, $snapshot, @more));
}

# --- snapshots ---

sub _paths ($class, $scfg, $volname, $snapshot) {
    my $disk = $class->filesystem_path($scfg, $volname);
    my $path = Distcloud::Proxmox::Disks::snapshot_path($disk, $snapshot);
    return ($disk, basename(dirname($path)), $path);
}

# A container's snapshot is mounted without replaying its journal.
sub volume_snapshot_needs_fsfreeze (@) {
    return 1;
}

sub volume_snapshot ($class, $scfg, $storeid, $volname, $snapshot, @more) {
    $class->_refuse_if_lost($scfg, $volname);
    return $class->SUPER::volume_snapshot($scfg, $storeid, $volname, $snapshot, @more) if !$class->_is_raw($volname);
    my ($disk, $name) = $class->_paths($scfg, $volname, $snapshot);
    Distcloud::Proxmox::Disks::touch($disk, 0);    # a snapshot recovers no file (trap S12)
    distcloud('snapshot', 'create', $disk, $name);
    return;
}

# Proxmox VE asks this for all disks before it stops the guest, and again just before each one's turn.
sub volume_rollback_is_possible ($class, $scfg, $storeid, $volname, $snapshot, @more) {
    my ($disk, $name, $path) = $class->_paths($scfg, $volname, $snapshot);
    return 1 if Distcloud::Proxmox::Rollback::is_asked($disk, $name);
    my $kind = $class->_is_raw($volname) ? 'raw' : $scfg->{'snapshot-as-volume-chain'} ? 'chain' : 'qcow2';
    my $ask = sub {
        die "$volname has no snapshot '$snapshot'\n" if $kind eq 'raw' && !-e $path;
        $class->SUPER::volume_rollback_is_possible($scfg, $storeid, $volname, $snapshot, @more) if $kind ne 'raw';
        return Distcloud::Proxmox::Rollback::ask($disk, $name, $kind);
    };
    _query($storeid, $scfg, $ask);
    return 1;
}

sub volume_snapshot_rollback ($class, $scfg, $storeid, $volname, $snapshot, @more) {
    my ($disk, $name) = $class->_paths($scfg, $volname, $snapshot);
    my $roll_back = sub {
        return Distcloud::Proxmox::Rollback::raw($disk, $name) if $class->_is_raw($volname);
        $class->SUPER::volume_snapshot_rollback($scfg, $storeid, $volname, $snapshot, @more);
        Distcloud::Proxmox::Listing::remember($disk);
        return sync_file($disk);
    };
    return Distcloud::Proxmox::Rollback::run($disk, $roll_back);
}

# Also called to clean up after a snapshot that has failed.
sub volume_snapshot_delete ($class, $scfg, $storeid, $volname, $snapshot, @more) {
    $class->_refuse_if_lost($scfg, $volname) if !$class->_is_raw($volname);
    return $class->SUPER::volume_snapshot_delete($scfg, $storeid, $volname, $snapshot, @more)
        if !$class->_is_raw($volname);
    my ($disk, $name, $path) = $class->_paths($scfg, $volname, $snapshot);
    distcloud('snapshot', 'delete', '--yes', $disk, $name) if -e $path || !$!{ENOENT};
    return Distcloud::Proxmox::Disks::settle(dirname($disk));
}

# --- starting a guest ---

# Set on the target of a live migration, and nowhere else.
sub _is_migration () {
    return length($ENV{PVE_MIGRATED_FROM} // '') > 0;
}

# Each guest is a group of its own. A guest that cannot get its setting starts with the one that it has.
sub _set_durability ($scfg, $directory) {
    my @how = $scfg->{'distcloud-durability'} // return;
    return if Distcloud::Proxmox::Homes::any_is_lost($directory);    # that disk is about to refuse the start
    my ($lag, $takeover) = $scfg->@{qw(distcloud-lag distcloud-takeover)};
    push(@how, '--yes', '--lag', ($lag // 1000) . 'ms', '--takeover', $takeover ? "${takeover}s" : 'manual')
        if $how[0] eq 'local';
    eval { distcloud('durability', 'set', $directory, map { trusted($_) } @how); 1 }
        or warn("the durability of $directory stays as it is: " . $@ =~ s/\n\z//r . "\n");
    return;
}

# $seen: whether each storage has local durability, of those in which one call has activated disks of this guest.
sub _warn_if_split ($vmid, $seen) {
    return if keys(%$seen) < 2 || !any { $_ } values %$seen;
    warn("guest $vmid has disks in the storages " . join(' and ', sort keys %$seen) . ', which are not one group of local '
        . "durability: after a takeover they can be of different instants. Keep disks that depend on each other in one storage\n");
    return;
}

sub _why_missing ($scfg, $vmid, $path) {
    my $move = Distcloud::Proxmox::Copies::load($scfg->{path}, "$vmid.move") // return '';
    return '' if !any { basename($_->[0]) eq basename($path) } $move->{renames}->@*;
    return ": the guest is being moved to the Proxmox cluster $move->{cluster}; see distcloud-proxmox --help"
        if $move->{state} ne 'done';
    return ": the guest was moved to the Proxmox cluster $move->{cluster}, as $move->{vmid}";
}

sub activate_volume ($class, $storeid, $scfg, $volname, $snapshot = undef, $cache = undef, @) {
    my ($path, $vmid, $vtype) = $class->filesystem_path($scfg, $volname, $snapshot);
    my ($is_base, $format) = ($class->parse_volname($volname))[5, 6];
    my $written = $vtype eq 'images' && !$snapshot && !$is_base && $format ne 'subvol';
    my $first = $written && !$cache->{distcloud}{guests}{ dirname($path) }++;
    my $activate = sub {
        my $may_take_over = $written && Distcloud::Proxmox::Guard::is_task() && !_is_migration();
        Distcloud::Proxmox::Homes::take_over_if_lost($path) if $may_take_over;
        Distcloud::Proxmox::Homes::refuse_if_lost($path) if !$may_take_over;
        my $obstacle = $written && Distcloud::Proxmox::Rollback::obstacle($path);
        die "volume '$storeid:$volname' cannot be used: $obstacle\n" if $obstacle;
        if (!-e $path) {
            die "cannot use $path: $!\n" if !$!{ENOENT};
            die "volume '$storeid:$volname' does not exist" . ($written ? _why_missing($scfg, $vmid, $path) : '') . "\n";
        }
        # Proxmox VE reads a disk before QEMU opens it, and a reader would wait for the lost site for ever. The catalog
        # of an unfinished upgrade does not tell of that.
        Distcloud::Proxmox::Disks::touch($path, 1) if $written && $scfg->{'distcloud-takeover'} && !_is_migration();
        Distcloud::Proxmox::Listing::renew($path) if $written;
        _set_durability($scfg, dirname($path)) if $first;
        return;
    };
    _query($storeid, $scfg, $activate);
    Distcloud::Proxmox::Advice::async_io($scfg, "$storeid:$volname");
    return if !$first;
    Distcloud::Proxmox::Health::warn_in_task($cache->{distcloud});
    $cache->{distcloud}{is_local}{$vmid}{$storeid} = ($scfg->{'distcloud-durability'} // '') eq 'local';
    _warn_if_split($vmid, $cache->{distcloud}{is_local}{$vmid});
    return;
}

# Other disks are opened by others too, or name files that QEMU cannot find behind NBD.
sub _suits_nbd ($class, $scfg, $volname, $options) {
    my ($vtype, $name, undef, $basename, undef, $is_base, $format) = $class->parse_volname($volname);
    return 0 if $vtype ne 'images' || $basename || $is_base || $name =~ /\Avm-\d+-(?:cloudinit|fleece-|state-)/;
    return 0 if $options->{'snapshot-name'} || $options->{hints}{'efi-disk'};
    return $format eq 'raw' || ($format eq 'qcow2' && !$scfg->{'snapshot-as-volume-chain'});
}

sub _nbd_options ($path, $format) {
    my $export = distcloud('nbd', 'uri', '--format', $format, $path);
    return {
        driver => 'nbd',
        server => { type => 'unix', path => $export->{socket} },
        export => $export->{export},
        'reconnect-delay' => $export->{reconnect_delay},
    };
}

# A running guest keeps its front end, whatever the storage's option says by now. So does one that is started a
# second time: it is not announced, and the export refuses it.
sub qemu_blockdev_options ($class, $scfg, $storeid, $volname, $machine, $options = {}, @) {
    my $choose = sub {
        my $file = $class->SUPER::qemu_blockdev_options($scfg, $storeid, $volname, $machine, $options);
        return $file if !$class->_suits_nbd($scfg, $volname, $options);
        my ($path, $format) = ($file->{filename}, ($class->parse_volname($volname))[6]);
        if (Distcloud::Proxmox::Disks::is_exported($path, _is_migration())) {
            my $nbd = _nbd_options($path, $format);
            distcloud('nbd', 'migrate', $path, '--to', 'here') if _is_migration();
            return $nbd;
        }
        return $file if _is_migration() || !$scfg->{'distcloud-nbd'};
        return $file if $class->volume_size_info($scfg, $storeid, $volname) < $NBD_SMALLEST;
        my $nbd = eval { _nbd_options($path, $format) };
        warn("$storeid:$volname is opened as a file, not by NBD: " . $@ =~ s/\n\z//r . "\n") if !$nbd;
        return $nbd // $file;
    };
    return (_query($storeid, $scfg, $choose))[0];
}

1;
