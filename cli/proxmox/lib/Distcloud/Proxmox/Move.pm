package Distcloud::Proxmox::Move;

# Moves a stopped guest from another Proxmox cluster's directory to this node. That cluster takes no part.
#
#   1. Plan, from the copy of the configuration. Refuse if a disk is open anywhere.
#   2. Reserve a number with a locked, empty configuration.
#   3. Record the plan in the source (VMID.move). From here a repeated command goes on with it.
#   4. Rename the files one by one. Renaming their directory would take along calls that wait in a partitioned
#      site, such as an unlink, since these name the directory by its inode.
#   5. Fence again, since the guest may have been started meanwhile. If it was, undo everything.
#      Otherwise take the disks from hosts that are away.
#   6. Write the configuration.

use v5.36;

use Fcntl qw(:flock O_CREAT O_EXCL O_RDWR O_WRONLY);
use File::Basename qw(basename dirname);
use File::Path qw(make_path);
use List::Util qw(any first uniq);

use PVE::Cluster;
use PVE::INotify;
use PVE::Storage;

use Distcloud::Proxmox::Copies;
use Distcloud::Proxmox::Disks;
use Distcloud::Proxmox::System qw(mount_of names_in read_file trusted);

my $DISK_KEY = join('|', qw(rootfs vmstate), map { "$_\\d+" } qw(efidisk ide mp sata scsi tpmstate unused virtio));

# --- the plan ---

# Without "..": a record's paths are compared and shown.
sub _join ($directory, $relative) {
    for my $part (grep { $_ ne '.' } split(m{/}, $relative)) {
        $directory = $part eq '..' ? dirname($directory) : "$directory/$part";
    }
    return $directory;
}

sub _is_on_datastore ($self, $path) {
    my $mount = mount_of($path);
    return $mount && $mount->{path} eq $self->{mount};
}

sub _check_directory ($directory, $vmid) {
    my %disks = map { $_ => 1 } Distcloud::Proxmox::Disks::names($directory);
    for my $name (names_in($directory)) {
        my $path = "$directory/$name";
        die "the rollback of $path was interrupted: repeat it first, with distcloud snapshot rollback\n"
            if $name =~ /[.]rollback\z/;
        next if !$disks{$name};
        die "$path is no image file, so it cannot be moved\n" if -l $path || !-f _;
        die "$path has a backing file: move that disk to a raw image first\n"
            if Distcloud::Proxmox::Disks::backing_file($path);
    }
    return if !any { /\Abase-/ } keys %disks;
    for my $other (map { dirname($directory) . "/$_" } names_in(dirname($directory))) {
        for my $path (map { "$other/$_" } Distcloud::Proxmox::Disks::names($other)) {
            die "$path has the template as its backing file: move that disk to a raw image first\n"
                if Distcloud::Proxmox::Disks::backing_file($path) =~ m{\A[.][.]/$vmid/};
        }
    }
    return;
}

# Path by volume id, of all that the guest has in the source cluster's storages on this datastore.
sub _disks ($self, $copy) {
    my %paths;
    for my $storeid (keys $copy->{storages}->%*) {
        my $directory = _join($self->{source}, $copy->{storages}{$storeid}{images}) . "/$self->{vmid}";
        next if !$self->_is_on_datastore($directory);
        _check_directory($directory, $self->{vmid});
        $paths{"$storeid:$self->{vmid}/$_"} = "$directory/$_" for Distcloud::Proxmox::Disks::names($directory);
    }
    return \%paths;
}

# New name by volume id. Two storages may have used the same name.
sub _names ($self, $disks, $number) {
    my (%names, %taken);
    for my $volid (sort keys %$disks) {
        my $name = basename($disks->{$volid}) =~ s/\A(vm|base)-$self->{vmid}-/$1-$number-/r;
        for (my $n = 0; $taken{$name}; $n++) {
            $name =~ s/\A(base-)?.*([.]\w+)\z/($1 \/\/ 'vm-') . "$number-disk-$n$2"/e;
        }
        $taken{$name} = 1;
        $names{$volid} = $name;
    }
    return \%names;
}

sub _exists_here ($volid) {
    return eval { -e PVE::Storage::path(PVE::Storage::config(), $volid) };
}

# Returns what the volume of a configuration line becomes, or undef if the line is left out. No volume id of the
# other cluster may stay, since it can mean another guest's disk here.
sub _volume ($self, $plan, $key, $volume, $is_cdrom) {
    my $name = $plan->{names}{$volume};
    $name //= "vm-$plan->{vmid}-cloudinit.raw" if $volume =~ /vm-\d+-cloudinit/;    # made anew at each start
    return "$self->{storeid}:$plan->{vmid}/$name" if $name;
    if ($is_cdrom) {
        return $volume if $volume =~ /\A(?:none|cdrom)\z/ || ($volume =~ m{:iso/} && _exists_here($volume));
        push($plan->{notes}->@*, "$key is empty now: this cluster has no $volume");
        return 'none';
    }
    push($plan->{ $key =~ /\Aunused/ ? 'notes' : 'missing' }->@*, "$key ($volume) stays behind");
    return;
}

sub _line ($self, $plan, $line) {
    return if $line =~ /\Afleecing-images:/;
    my ($key, $value) = $line =~ /\A($DISK_KEY):\s*(.*\S)/ or return $line;
    my @parts = split(/,/, $value);
    my $at = first { $parts[$_] =~ /\A(?:file=|volume=|[^=]*(?:[:\/]|\z))/ } 0 .. $#parts;
    die "cannot find the volume in '$line'\n" if !defined($at);
    my ($prefix, $volume) = $parts[$at] =~ /\A(file=|volume=|)(.*)/;
    $parts[$at] = $prefix . ($self->_volume($plan, $key, $volume, scalar(any { $_ eq 'media=cdrom' } @parts)) // return);
    return "$key: " . join(',', @parts);
}

sub _plan ($self, $copy, $disks, $number) {
    my $plan = { vmid => $number, names => $self->_names($disks, $number), notes => [], missing => [] };
    my $config = join('', map { "$_\n" } map { $self->_line($plan, $_) } split(/\n/, $copy->{config}));
    my @renames;
    for my $volid (sort keys %$disks) {
        my $name = $plan->{names}{$volid};
        push(@renames, Distcloud::Proxmox::Disks::renames($disks->{$volid}, "$self->{images}/$number/$name"));
        push($plan->{notes}->@*, "$name is not in the configuration: a rescan adds it as unused")
            if $config !~ m{:$number/\Q$name\E(?:,|$)}m;
    }
    return {
        state => 'renaming',
        cluster => Distcloud::Proxmox::Copies::cluster_name(),
        cluster_id => Distcloud::Proxmox::Copies::cluster_id(),
        node => $self->{node},
        source => $self->{source},
        storage => $self->{storeid},
        vmid => $number,
        type => $copy->{type},
        config => $config,
        firewall => $copy->{firewall},
        renames => \@renames,
        copies => [map { _join($self->{source}, $_->{path}) } values $copy->{storages}->%*],
        notes => [uniq($plan->{notes}->@*)],
        missing => [uniq($plan->{missing}->@*)],
    };
}

# --- this cluster's configuration ---

sub _config_path ($type, $node, $number) {
    return "/etc/pve/nodes/$node/$type/$number.conf";
}

# Proxmox VE neither starts nor destroys a locked guest.
sub _placeholder ($self) {
    return "#being moved here from guest $self->{vmid} of $self->{source}\nlock: create\n";
}

# The cluster file system refuses a number that exists on any node.
sub _create ($path, $text) {
    sysopen(my $file, $path, O_WRONLY | O_CREAT | O_EXCL, oct(640)) or die "cannot create $path: $!\n";
    (print({$file} $text) && close($file)) or die "cannot write $path: $!\n";
    return;
}

sub _replace ($path, $text) {
    unlink("$path.moving");
    _create("$path.moving", $text);
    rename("$path.moving", $path) or die "cannot replace $path: $!\n";
    return;
}

sub _number ($self, $type) {
    PVE::Cluster::cfs_update(1);
    my $guests = PVE::Cluster::get_vmlist()->{ids} // {};
    my $reserved = first { (read_file(_config_path($type, $self->{node}, $_)) // '') eq $self->_placeholder() }
        map { trusted($_) } keys %$guests;
    return $reserved if $reserved;
    my $is_free = sub ($number) { !$guests->{$number} && !-e "$self->{images}/$number" };
    my $number = $self->{number} // $self->{vmid};
    return $number if $is_free->($number);
    die "the number $number is taken in this cluster\n" if $self->{number};
    $number = 100;
    $number++ until $is_free->($number);
    return $number;
}

sub _reserve ($self, $move) {
    my $path = _config_path($move->@{qw(type node vmid)});
    my $text = read_file($path) // return _create($path, $self->_placeholder());
    die "another guest has taken the number $move->{vmid}: remove it, and repeat the command\n"
        if $text ne $self->_placeholder();
    return;
}

# --- the steps ---

sub _save ($self, $move) {
    return Distcloud::Proxmox::Copies::save($self->{source}, "$self->{vmid}.move", $move);
}

# $side is 0 for the old names and 1 for the new.
sub _paths ($move, $side) {
    return map { $_->[$side] } $move->{renames}->@*;
}

sub _images (@paths) {
    return grep { !m{/[.]snapshots/[^/]+/[^/]+\z} } @paths;
}

sub _settle ($move) {
    my @directories = uniq(map { dirname($_) } _images(_paths($move, 1), _paths($move, 0)));
    Distcloud::Proxmox::Disks::settle($_) for @directories;
    return;
}

# Returns the record of a new move, or $done if that has left nothing to move.
sub _begin ($self, $done) {
    my $copy = Distcloud::Proxmox::Copies::load($self->{source}, "$self->{vmid}.json");
    return $done // die "$self->{source} has no copy of guest $self->{vmid}: see distcloud-proxmox guests\n" if !$copy;
    my $disks = $self->_disks($copy);
    # A start of the guest that was left behind makes a new cloud-init drive.
    return $done // die "guest $self->{vmid} has no disk in $self->{source}\n" if !any { !/-cloudinit/ } keys %$disks;
    my $move = $self->_plan($copy, $disks, $self->_number($copy->{type}));
    my $content = $move->{type} eq 'lxc' ? 'rootdir' : 'images';
    die "storage '$self->{storeid}' lacks the content type $content\n" if !$self->{content}{$content};
    my ($lock) = $move->{config} =~ /^lock:\s*(?!suspended)(\w+)/m;
    if (!$self->{force}) {
        die "guest $self->{vmid} is locked ($lock). If that task will never end, use --force\n" if $lock;
        die 'not all disks are on this datastore: ' . join('; ', $move->{missing}->@*)
            . ". If the guest was just changed, try again in 10 s. --force moves it without them\n"
            if $move->{missing}->@*;
    }
    push($move->{notes}->@*, "it is still locked ($lock): unlock it") if $lock;
    Distcloud::Proxmox::Disks::touch($_, 1) for _images(_paths($move, 0));
    Distcloud::Proxmox::Disks::fence(_paths($move, 0));
    $self->_reserve($move);
    $self->_save($move);
    return $move;
}

sub _rename ($self, $move) {
    $self->_reserve($move);
    my $error = eval {
        Distcloud::Proxmox::Disks::rename_all($move->{renames}->@*);
        Distcloud::Proxmox::Disks::fence(_paths($move, 1));
        Distcloud::Proxmox::Disks::take($_) for _images(_paths($move, 1));
        '';
    } // $@;
    Distcloud::Proxmox::Disks::rename_back($move->{renames}->@*) if $error;
    _settle($move);
    if ($error) {
        unlink("$self->{source}/guests/$self->{vmid}.move") or die "cannot remove the record of the move: $!\n";
        unlink(_config_path($move->@{qw(type node vmid)}));
        die($error =~ s/\n\z//r . "; the move is undone\n");
    }
    return $self->_save({ %$move, state => 'renamed' });
}

# A configuration that is no longer the placeholder is the user's by now.
sub _finish ($self, $move) {
    my $path = _config_path($move->@{qw(type node vmid)});
    if ((read_file($path) // '') eq $self->_placeholder()) {
        my $rules = "/etc/pve/firewall/$move->{vmid}.fw";
        make_path(dirname($rules));
        defined($move->{firewall}) ? _replace($rules, $move->{firewall}) : unlink($rules);
        _replace($path, $move->{config});
    }
    # At no moment is the datastore without a copy.
    Distcloud::Proxmox::Copies::refresh($move->{storage}, PVE::Storage::Custom::DistcloudPlugin->storages());
    Distcloud::Proxmox::Copies::forget($_, $self->{vmid}) for grep { $self->_is_on_datastore($_) } $move->{copies}->@*;
    return $self->_save({ %$move, state => 'done', config => undef, firewall => undef });
}

# %arguments: source (a storage's directory), vmid, storeid, and perhaps number and force.
sub new ($class, %arguments) {
    my $self = bless({ %arguments, node => trusted(PVE::INotify::nodename()) }, $class);
    my $config = PVE::Storage::config();
    my $scfg = $config->{ids}{ $self->{storeid} };
    die "this cluster has no distcloud storage '$self->{storeid}'\n" if !$scfg || $scfg->{type} ne 'distcloud';
    PVE::Cluster::check_cfs_quorum();
    PVE::Storage::activate_storage($config, $self->{storeid});
    $self->{images} = PVE::Storage::get_image_dir($config, $self->{storeid});
    $self->{content} = $scfg->{content};
    $self->{mount} = mount_of($scfg->{path})->{path};
    die "$self->{source} is not on the datastore at $self->{mount}\n" if !$self->_is_on_datastore($self->{source});
    my $owner = Distcloud::Proxmox::Copies::load($self->{source}, 'cluster')
        // die "$self->{source} is not the directory of a distcloud storage\n";
    die "$self->{source} is a storage of this cluster: migrate the guest instead\n"
        if $owner->{id} eq Distcloud::Proxmox::Copies::cluster_id();
    return $self;
}

# Returns the record of the move.
sub run ($self) {
    my $path = "$self->{source}/guests/$self->{vmid}.lock";
    sysopen(my $lock, $path, O_RDWR | O_CREAT, oct(600)) or die "cannot create $path: $!\n";
    flock($lock, LOCK_EX) or die "cannot lock $path: $!\n";
    my $move = Distcloud::Proxmox::Copies::load($self->{source}, "$self->{vmid}.move");
    $move = $self->_begin($move) if !$move || $move->{state} eq 'done';
    my $is_done = $move->{state} eq 'done';
    if ($move->{cluster_id} ne Distcloud::Proxmox::Copies::cluster_id() || (!$is_done && $move->{source} ne $self->{source})) {
        die "guest $self->{vmid} was moved to the cluster $move->{cluster}, as $move->{vmid}\n" if $is_done;
        die "guest $self->{vmid} is being moved to the cluster $move->{cluster}: repeat the command on $move->{node}\n";
    }
    $self->_rename($move) if $move->{state} eq 'renaming';
    $self->_finish($move) if !$is_done;
    return $move;
}

1;
