package Distcloud::Proxmox::Move;

# Moves a stopped guest from another Proxmox cluster's directory to this node. That cluster takes no part.
#
#   1. Plan, from the copy of the configuration. Refuse if a disk is open anywhere.
#   2. Reserve a number with a locked, empty configuration.
#   3. Record the plan in the source (VMID.move). From here a repeated command goes on with it.
#   4. Rename the files one by one. Renaming their directory would take along calls that wait in a partitioned
#      site, such as an unlink, since these name the directory by its inode. Snapshots of schedules and backups are not
#      in the plan, since they come and go. Those that exist by then follow their disk.
#   5. Fence again, since the guest may have been started meanwhile. If it was, or has changed, undo everything.
#      Otherwise take the disks from hosts that are away.
#   6. Give the new directory the schedules of the old ones, and write the configuration.
#
# Until then the record has all that any cluster needs to cancel the move.
#
# No file can be renamed into another project. So a move has a target storage for each project, {storeid, path, images,
# content}, and each disk goes to that of its own. The record has the {targets} that get a disk, as paths by storage.
# Its {storage} and {target} are the first of them, and all that a record of 0.4.0 has.

use v5.36;

use Fcntl qw(:flock O_CREAT O_EXCL O_RDWR O_WRONLY);
use File::Basename qw(basename dirname);
use File::Path qw(make_path);
use File::Spec;
use List::Util qw(any first minstr uniq);

use PVE::Cluster;
use PVE::INotify;
use PVE::Storage;

use Distcloud::Proxmox::Copies;
use Distcloud::Proxmox::Disks;
use Distcloud::Proxmox::Firewall;
use Distcloud::Proxmox::HA;
use Distcloud::Proxmox::Homes;
use Distcloud::Proxmox::Listing;
use Distcloud::Proxmox::Schedules;
use Distcloud::Proxmox::Settings;
use Distcloud::Proxmox::System qw(json mount_of names_in on_mount project_of read_file sync_directory trusted);

my $DISK_KEY = join('|', qw(rootfs vmstate), map { "$_\\d+" } qw(efidisk ide mp sata scsi tpmstate unused virtio));
my $RESERVED = '#being moved here from guest';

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

sub _check_directory ($self, $directory) {
    my %disks = map { $_ => 1 } Distcloud::Proxmox::Disks::names($directory);
    for my $name (names_in($directory)) {
        my $path = "$directory/$name";
        die "the rollback of $path was interrupted: repeat it first, with distcloud snapshot rollback\n"
            if $name =~ /[.]rollback\z/;
        next if !$disks{$name};
        Distcloud::Proxmox::Homes::take_over_if_lost($path, $self->{patience});
        die "$path is no image file, so it cannot be moved\n" if -l $path || !-f _;
        die "$path has a backing file: move that disk to a raw image first\n"
            if Distcloud::Proxmox::Disks::backing_file($path);
    }
    return if !any { /\Abase-/ } keys %disks;
    return Distcloud::Proxmox::Listing::check_unused_now(dirname($directory), $self->{vmid});
}

# The images/ of the source cluster's storages on this datastore, by storage.
sub image_directories ($self, $copy) {
    my %all = map { $_ => _join($self->{source}, $copy->{storages}{$_}{images}) } keys $copy->{storages}->%*;
    return { %all{ grep { $self->_is_on_datastore($all{$_}) } keys %all } };
}

# The directories of these storages. A record of a move names them, too.
sub storage_directories ($self, $copy) {
    my @paths = sort grep { $self->_is_on_datastore($_) } map { _join($self->{source}, $_->{path}) } values $copy->{storages}->%*;
    return @paths;
}

# Path by volume id, of all that the guest has in the source cluster's storages on this datastore.
sub _disks ($self, $copy) {
    my $images = $self->image_directories($copy);
    my %paths;
    for my $storeid (keys %$images) {
        my $directory = "$images->{$storeid}/$self->{vmid}";
        $self->_check_directory($directory);
        $paths{"$storeid:$self->{vmid}/$_"} = "$directory/$_" for Distcloud::Proxmox::Disks::names($directory);
    }
    return \%paths;
}

# The target in the project of a source's directory, or undef.
sub _target_for ($self, $directory) {
    return $self->{targets}{ project_of($directory) };
}

# The new {target, name} by volume id. Two storages may have used the same name. Only a forecast gets here with a disk
# that has no target, and has said so.
sub _destinations ($self, $disks, $number) {
    my (%destinations, %taken);
    for my $volid (sort keys %$disks) {
        my $target = $self->_target_for(dirname(dirname($disks->{$volid}))) // $self->{first_target};
        my $name = basename($disks->{$volid}) =~ s/\A(vm|base)-$self->{vmid}-/$1-$number-/r;
        for (my $n = 0; $taken{"$target->{storeid}:$name"}; $n++) {
            $name =~ s/\A(base-)?.*([.]\w+)\z/($1 \/\/ 'vm-') . "$number-disk-$n$2"/e;
        }
        $taken{"$target->{storeid}:$name"} = 1;
        $destinations{$volid} = { target => $target, name => $name };
    }
    return \%destinations;
}

sub _exists_here ($volid) {
    return eval { -e PVE::Storage::path(PVE::Storage::config(), $volid) };
}

# Returns what the volume of a configuration line becomes, or undef if the line is left out. No volume id of the
# other cluster may stay, since it can mean another guest's disk here.
sub _volume ($self, $plan, $key, $volume, $is_cdrom) {
    my $new = $plan->{destinations}{$volume};
    $new //= { target => $plan->{target}, name => "vm-$plan->{vmid}-cloudinit.raw" }    # made anew at each start
        if $volume =~ /vm-\d+-cloudinit/;
    return "$new->{target}{storeid}:$plan->{vmid}/$new->{name}" if $new;
    if ($is_cdrom) {
        return $volume if $volume =~ /\A(?:none|cdrom)\z/ || ($volume =~ m{:iso/} && !$plan->{is_forecast} && _exists_here($volume));
        push($plan->{notes}->@*, "$key is empty now: this cluster has no $volume");
        return 'none';
    }
    push($plan->{ $key =~ /\Aunused/ ? 'notes' : 'missing' }->@*, "$key ($volume) stays behind");
    $plan->{leaves_disks} = 1;
    return;
}

sub _line ($self, $plan, $line) {
    return if $line =~ /\Afleecing-images:/;
    if (my ($storeid) = $line =~ /\Avmstatestorage:\s*(\S+)/) {
        my $images = $self->image_directories($plan)->{$storeid};
        my $target = ($images && -d $images && $self->_target_for($images)) || $plan->{target};
        return "vmstatestorage: $target->{storeid}" if $plan->{storages}{$storeid};
        push($plan->{notes}->@*, "vmstatestorage is not set now: $storeid is a storage of the other cluster");
        return;
    }
    my ($key, $value) = $line =~ /\A($DISK_KEY):\s*(.*\S)/ or return $line;
    my @parts = split(/,/, $value);
    my $at = first { $parts[$_] =~ /\A(?:file=|volume=|[^=]*(?:[:\/]|\z))/ } 0 .. $#parts;
    die "cannot find the volume in '$line'\n" if !defined($at);
    my ($prefix, $volume) = $parts[$at] =~ /\A(file=|volume=|)(.*)/;
    $parts[$at] = $prefix . ($self->_volume($plan, $key, $volume, scalar(any { $_ eq 'media=cdrom' } @parts)) // return);
    return "$key: " . join(',', @parts);
}

# The new {config}, and what else _line() has found. This touches no disk.
sub _translate ($self, $copy, $disks, $number, $is_forecast) {
    my $plan = { vmid => $number, destinations => $self->_destinations($disks, $number), notes => [], missing => [] };
    $plan->{target} = $plan->{destinations}{ minstr(keys %$disks) }{target};
    $plan->@{qw(storages is_forecast)} = ($copy->{storages}, $is_forecast);
    $plan->{config} = join('', map { "$_\n" } map { $self->_line($plan, $_) } split(/\n/, $copy->{config}));
    return $plan;
}

# What not even --force overcomes. @images: the images/ of the storages in which the guest has disks.
sub _refusals ($self, $copy, @images) {
    my ($vmid, $source) = $copy->{config} =~ /\A\Q$RESERVED\E (\d+) of (.*)/;
    return "guest $self->{vmid} has not arrived in $self->{source}: it is guest $vmid of $source. Repeat or cancel that move"
        if $vmid;
    my $content = $copy->{type} eq 'lxc' ? 'rootdir' : 'images';
    my @refusals;
    for my $images (sort @images) {
        my $target = $self->_target_for($images);
        push(@refusals, "$images is in another project than the target: add --storage with a storage of this cluster in that project")
            if !$target;
        push(@refusals, "storage '$target->{storeid}' lacks the content type $content") if $target && !$target->{content}{$content};
    }
    return uniq(@refusals);
}

# For a guest with these disks: why its move would be refused, its configuration here, and the disks that it would miss.
sub foresee ($self, $copy, $disks) {
    my $plan = $self->_translate($copy, $disks, $self->{vmid}, 1);
    my @refusals = $self->_refusals($copy, map { dirname(dirname($_)) } values %$disks);
    return (\@refusals, $plan->{config}, [uniq($plan->{missing}->@*)]);
}

# Returns the configuration with the onboot that the guest gets here, and whether it is meant to run. No move turns
# onboot on for a guest with claims on the node, or one that would start without its firewall's rules.
sub _plan_onboot ($self, $plan, $ha, $copy) {
    my $wanted = Distcloud::Proxmox::HA::as_onboot($plan->{config}, $ha);
    my $is_changed = $wanted ne $plan->{config};
    my $config = $self->{is_wary} || $is_changed ? Distcloud::Proxmox::Settings::without_onboot($wanted) : $wanted;
    my @unfiltered = Distcloud::Proxmox::Firewall::lacks($copy->{firewall}, $copy->{datacenter_firewall});
    $config = $plan->{config} if $is_changed && $ha eq 'started' && @unfiltered;
    push($plan->{notes}->@*, "its state in HA was $ha, and HA does not move: add it to this cluster's HA") if $ha;
    if ($config ne $wanted) {
        push($plan->{notes}->@*, 'onboot is off now: turn it on when you have checked the configuration');
    } elsif ($is_changed) {
        push($plan->{notes}->@*, 'onboot is ' . ($ha eq 'started' ? 'on' : 'off') . ' now, in place of HA');
    }
    return ($config, Distcloud::Proxmox::Settings::summary($wanted)->{onboot});
}

sub _plan ($self, $copy, $disks, $number) {
    my $plan = $self->_translate($copy, $disks, $number, 0);
    my $ha = Distcloud::Proxmox::HA::saved_state($copy);
    my ($config, $had_onboot) = $self->_plan_onboot($plan, $ha, $copy);
    my @renames;
    for my $volid (sort keys %$disks) {
        my ($target, $name) = $plan->{destinations}{$volid}->@{qw(target name)};
        push(@renames, grep { !Distcloud::Proxmox::Disks::is_automatic($_->[0]) }
            Distcloud::Proxmox::Disks::renames($disks->{$volid}, "$target->{images}/$number/$name"));
        push($plan->{notes}->@*, "$name is not in the configuration: a rescan adds it as unused")
            if $config !~ m{[\s=,]\Q$target->{storeid}:$number/$name\E(?:,|$)}m;
    }
    return {
        state => 'renaming',
        cluster => Distcloud::Proxmox::Copies::cluster_name(),
        cluster_id => Distcloud::Proxmox::Copies::cluster_id(),
        node => $self->{node},
        source => $self->{source},
        target => $plan->{target}{path},
        storage => $plan->{target}{storeid},
        targets => { map { $_->{target}->@{qw(storeid path)} } values $plan->{destinations}->%* },
        vmid => $number,
        type => $copy->{type},
        copy => $copy,
        storages => $copy->{storages},
        had_onboot => $had_onboot,
        ha => $ha,
        datacenter_firewall => $copy->{datacenter_firewall},
        config => $config,
        renames => \@renames,
        leaves_disks => $plan->{leaves_disks},
        notes => [uniq($plan->{notes}->@*)],
        missing => [uniq($plan->{missing}->@*)],
    };
}

# --- this cluster's configuration ---

sub _config_path ($type, $node, $number) {
    return "/etc/pve/nodes/$node/$type/$number.conf";
}

# Escaped as Proxmox VE escapes a description, so it stays the same if that rewrites the file.
sub _comment ($self) {
    return "$RESERVED $self->{vmid} of $self->{source}" =~ s/([^ -~]|[%:])/sprintf('%%%02X', ord($1))/ger . "\n";
}

# Proxmox VE neither starts nor destroys a locked guest.
sub _placeholder ($self) {
    return $self->_comment() . "lock: create\n";
}

# Also after `qm unlock`.
sub _is_placeholder ($self, $text) {
    return defined($text) && ($text eq $self->_placeholder() || $text eq $self->_comment());
}

# True for the configuration that a move has written, whatever the user has changed since.
sub _has_arrived ($move, $text) {
    return 0 if $move->{state} ne 'renamed' || $text =~ /\A\Q$RESERVED\E/;
    return 1 if $text eq $move->{config};
    for my $storeid (keys $move->{targets}->%*) {
        return 1 if any { index($text, "$storeid:$move->{vmid}/" . basename($_)) >= 0 } _images_in($move, $storeid);
    }
    return 0;
}

# The configuration that has the move's number, on any node. Undef if there is none.
sub _occupant ($move) {
    PVE::Cluster::cfs_update(1);
    my $guest = PVE::Cluster::get_vmlist()->{ids}{ $move->{vmid} } // return;
    return read_file(_config_path($guest->{type} eq 'lxc' ? 'lxc' : 'qemu-server', trusted($guest->{node}), $move->{vmid}));
}

# The configuration that a move has brought to this node, or undef if the guest is not here.
sub arrived_here ($self, $move) {
    return if $move->{cluster_id} ne Distcloud::Proxmox::Copies::cluster_id();
    my $text = read_file(_config_path($move->{type}, $self->{node}, $move->{vmid})) // return;
    return _has_arrived({ %$move, state => 'renamed', config => '' }, $text) ? $text : undef;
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

# %$given: numbers that other moves are about to take.
sub free_number ($self, $type, $given = {}, $wish = $self->{vmid}) {
    PVE::Cluster::cfs_update(1);
    my $guests = PVE::Cluster::get_vmlist()->{ids} // {};
    my $reserved = first { $self->_is_placeholder(scalar(read_file(_config_path($type, $self->{node}, $_)))) }
        map { trusted($_) } keys %$guests;
    return $reserved if $reserved;
    my $is_free = sub ($number) {
        !$guests->{$number} && !$given->{$number} && !any { -e "$_->{images}/$number" } values $self->{targets}->%*;
    };
    my $number = $self->{number} // $wish;
    return $number if $is_free->($number);
    die "the number $number is taken in this cluster\n" if $self->{number};
    $number = 100;
    $number++ until $is_free->($number);
    return $number;
}

sub _how_to_cancel ($self) {
    return "distcloud-proxmox cancel $self->{source} $self->{vmid}";
}

sub _reserve ($self, $move) {
    my $path = _config_path($move->@{qw(type node vmid)});
    return _create($path, $self->_placeholder()) if !defined(_occupant($move));
    my $text = read_file($path);
    die "another guest has taken the number $move->{vmid}. Do not destroy it, since that can delete moved disks. "
        . 'Run ' . $self->_how_to_cancel() . ", and repeat the command\n"
        if !$self->_is_placeholder($text);
    return $text eq $self->_placeholder() || _replace($path, $self->_placeholder());
}

# --- the steps ---

sub _save ($self, $move) {
    return Distcloud::Proxmox::Copies::save($self->{source}, "$self->{vmid}.move", $move);
}

# Another cluster may have mounted the datastore elsewhere.
sub last_move ($self) {
    my $move = Distcloud::Proxmox::Copies::load($self->{source}, "$self->{vmid}.move") // return;
    my $here = sub ($path) { _join($self->{source}, trusted(File::Spec->abs2rel($path, $move->{source}))) };
    my @renames = map { [$here->($_->[0]), $here->($_->[1])] } $move->{renames}->@*;
    die "$self->{source}/guests/$self->{vmid}.move is damaged: remove it\n"
        if join("\n", map { $_ // '' } $move->@{qw(type node vmid)}) !~ /\A(?:qemu-server|lxc)\n\w[\w.-]*\n\d+\z/a
        || any { !$self->_is_on_datastore($_) } map { @$_ } @renames;
    my %targets = ($move->{targets} // { $move->@{qw(storage target)} })->%*;
    $_ = $here->($_) for values %targets;
    return { %$move, source => $self->{source}, target => $here->($move->{target}), targets => \%targets, renames => \@renames };
}

# $side is 0 for the old names and 1 for the new.
sub _paths ($move, $side) {
    return map { $_->[$side] } $move->{renames}->@*;
}

sub _images (@paths) {
    return grep { !m{/[.]snapshots/[^/]+/[^/]+\z} } @paths;
}

# The new paths of the disks that one of the targets gets.
sub _images_in ($move, $storeid) {
    my $prefix = File::Spec->canonpath($move->{targets}{$storeid}) . '/';
    return grep { index(File::Spec->canonpath($_), $prefix) == 0 } _images(_paths($move, 1));
}

# Gives the automatic snapshots the names of that side. Returns a note for each that keeps its own.
sub _carry ($move, $side) {
    my @disks = grep { _images($_->[0]) } $move->{renames}->@*;
    return map { "$_ stays behind" } map { Distcloud::Proxmox::Disks::carry_automatic($_->[1 - $side], $_->[$side]) } @disks;
}

sub _settle ($move) {
    my @directories = uniq(map { dirname($_) } _images(_paths($move, 1), _paths($move, 0)));
    Distcloud::Proxmox::Disks::settle($_) for @directories;
    return;
}

# Returns the record of a new move, or $done if that has left nothing to move.
sub _begin ($self, $done) {
    my $copy = Distcloud::Proxmox::Copies::guest($self->{source}, $self->{vmid});
    return $done // die "$self->{source} has no copy of guest $self->{vmid}: see distcloud-proxmox guests\n" if !$copy;
    my @images = grep { Distcloud::Proxmox::Disks::names("$_/$self->{vmid}") } values $self->image_directories($copy)->%*;
    die "$_\n" for $self->_refusals($copy, @images);    # before any disk is taken over
    my $disks = $self->_disks($copy);
    # A start of the guest that was left behind makes a new cloud-init drive.
    return $done // die "guest $self->{vmid} has no disk in $self->{source}\n" if !any { !/-cloudinit/ } keys %$disks;
    my $move = $self->_plan($copy, $disks, $self->free_number($copy->{type}));
    my $lock = Distcloud::Proxmox::Settings::locked_by($move->{config});
    if (!$self->{force}) {
        die "guest $self->{vmid} is locked ($lock). If that task will never end, use --force\n" if $lock;
        die 'not all disks are on this datastore: ' . join('; ', $move->{missing}->@*)
            . ". If the guest was just changed, try again in 10 s. --force moves it without them\n"
            if $move->{missing}->@*;
    }
    push($move->{notes}->@*, "it is still locked ($lock): unlock it") if $lock;
    Distcloud::Proxmox::Disks::touch($_, 1) for _images(_paths($move, 0));
    Distcloud::Proxmox::Disks::fence(_paths($move, 0));
    push($move->{notes}->@*, Distcloud::Proxmox::Schedules::note_down($move, uniq(map { dirname($_) } sort values %$disks)));
    $self->_reserve($move);
    $self->_save($move);
    return $move;
}

# The guest can be used in its old cluster until its first disk is renamed, which may be long after the plan was made.
# That cluster drops its copy when the last disk has gone.
sub _check_plan ($self, $move) {
    my $copy = Distcloud::Proxmox::Copies::load($self->{source}, "$self->{vmid}.json") // $move->{copy};
    my @snapshots = grep { !Distcloud::Proxmox::Disks::is_automatic($_) }
        map { Distcloud::Proxmox::Disks::snapshots($_) } _images(_paths($move, 0));
    my $change = first { basename($_) !~ /-cloudinit/ } values($self->_disks($copy)->%*), @snapshots;
    $change //= 'its configuration' if json()->encode($copy) ne json()->encode($move->{copy});
    die "guest $self->{vmid} has changed since the move began ($change), so repeat the command\n" if $change;
    return;
}

sub _undo ($self, $move) {
    Distcloud::Proxmox::Disks::rename_back($move->{renames}->@*);
    my @notes = _carry($move, 0);
    _settle($move);
    warn("guest $self->{vmid}: $_\n") for @notes, Distcloud::Proxmox::Schedules::give_back($move);
    Distcloud::Proxmox::Copies::save($self->{source}, "$self->{vmid}.json", $move->{copy})
        if !Distcloud::Proxmox::Copies::load($self->{source}, "$self->{vmid}.json");
    for my $storeid (keys $move->{targets}->%*) {
        Distcloud::Proxmox::Copies::forget($move->{targets}{$storeid}, $move->{vmid})
            if !any { Distcloud::Proxmox::Disks::names(dirname($_)) } _images_in($move, $storeid);
    }
    my $path = _config_path($move->@{qw(type node vmid)});
    unlink("/etc/pve/firewall/$move->{vmid}.fw", $path)
        if $move->{cluster_id} eq Distcloud::Proxmox::Copies::cluster_id() && $self->_is_placeholder(scalar(read_file($path)));
    unlink("$self->{source}/guests/$self->{vmid}.move") or die "cannot remove the record of the move: $!\n";
    return sync_directory("$self->{source}/guests");
}

sub _rename ($self, $move) {
    $self->_reserve($move);
    my $error = eval {
        _carry($move, 1);    # before a schedule of the target finds a disk without them, and takes their names
        Distcloud::Proxmox::Disks::rename_all($move->{renames}->@*);
        Distcloud::Proxmox::Disks::fence(_paths($move, 1));
        $self->_check_plan($move);
        Distcloud::Proxmox::Disks::take($_) for _images(_paths($move, 1));
        push($move->{notes}->@*, _carry($move, 1));
        '';
    } // $@;
    if ($error) {
        $self->_undo($move);
        die($error =~ s/\n\z//r . "; the move is undone\n");
    }
    _settle($move);
    $move->{state} = 'renamed';
    return $self->_save($move);
}

# $config is what the target has. If that is not what was planned, the record keeps the planned one.
sub _close ($self, $move, $config) {
    Distcloud::Proxmox::Copies::forget($_, $self->{vmid}) for $self->storage_directories($move->{copy});
    return $self->_save({ %$move, state => 'done', $config eq $move->{config} ? (config => undef, copy => undef) : () });
}

sub _finish ($self, $move) {
    my $config = _occupant($move) // '';
    if (!_has_arrived($move, $config)) {
        $self->_reserve($move);
        push($move->{notes}->@*, Distcloud::Proxmox::Schedules::give_to_target($move));
        my ($path, $rules) = ("/etc/pve/firewall/$move->{vmid}.fw", $move->{copy}{firewall});
        make_path(dirname($path));
        defined($rules) ? _replace($path, $rules) : unlink($path);
        _replace(_config_path($move->@{qw(type node vmid)}), $config = $move->{config});
        push($move->{notes}->@*, map { "$_ has been deleted meanwhile" } grep { !-e } _paths($move, 1));
    }
    # At no moment is the datastore without a copy. That in {target} comes first, since cancel() looks for it.
    Distcloud::Proxmox::Copies::refresh($_, PVE::Storage::Custom::DistcloudPlugin->storages(), $move->{vmid})
        for uniq($move->{storage}, sort keys $move->{targets}->%*);
    return $self->_close($move, $config);
}

sub _add_target ($self, $storeid) {
    my $config = PVE::Storage::config();
    my $scfg = $config->{ids}{$storeid};
    die "this cluster has no distcloud storage '$storeid'\n" if !$scfg || $scfg->{type} ne 'distcloud';
    PVE::Cluster::check_cfs_quorum();
    PVE::Storage::activate_storage($config, $storeid);
    my $target = { storeid => $storeid, images => PVE::Storage::get_image_dir($config, $storeid), $scfg->%{qw(content path)} };
    $target->{$_} = on_mount($self->{mount}, $target->{$_}) for qw(images path);    # a rename needs one mount
    die "storage '$storeid' is not on the datastore at $self->{mount}\n" if !$self->_is_on_datastore($target->{path});
    my $chosen = $self->{targets}{ project_of($target->{path}) } //= $target;
    die "the storages '$chosen->{storeid}' and '$storeid' are in one project: give --storage once for each project\n"
        if $chosen->{storeid} ne $storeid;
    $self->{first_target} //= $target;
    return;
}

sub check_targets ($self) {
    $self->_add_target($_) for $self->{storeids}->@*;
    die "$self->{source} is a storage of this cluster: migrate the guest instead\n"
        if $self->{owner} eq Distcloud::Proxmox::Copies::cluster_id();
    return $self;
}

# Held until the handle is dropped.
sub _lock ($self) {
    my $path = "$self->{source}/guests/$self->{vmid}.lock";
    sysopen(my $lock, $path, O_RDWR | O_CREAT, oct(600)) or die "cannot create $path: $!\n";
    flock($lock, LOCK_EX) or die "cannot lock $path: $!\n";
    return $lock;
}

# %arguments: source (a storage's directory) and vmid. run() also needs storeids and check_targets(), and takes
# number, force, patience (of Homes.pm), and is_wary: a guest with claims on the node (Settings.pm) loses its onboot.
sub new ($class, %arguments) {
    my $self = bless({ %arguments, node => trusted(PVE::INotify::nodename()) }, $class);
    $self->{mount} = (mount_of($self->{source}) // die "$self->{source} is not on a mounted datastore\n")->{path};
    my $owner = Distcloud::Proxmox::Copies::load($self->{source}, 'cluster')
        // die "$self->{source} is not the directory of a distcloud storage\n";
    $self->{owner} = $owner->{id};
    return $self;
}

sub source ($self) {
    return $self->{source};
}

sub owner ($self) {
    return $self->{owner};
}

sub has_same_owner ($self, $storage) {
    return (Distcloud::Proxmox::Copies::load($storage, 'cluster') // return 0)->{id} eq $self->{owner};
}

# The move of another guest of the same cluster, to the same targets.
sub of ($self, $source, $vmid, %arguments) {
    return bless({ %$self, source => on_mount($self->{mount}, $source), vmid => $vmid, %arguments }, ref($self));
}

# Returns the record of the move.
sub run ($self) {
    my $lock = $self->_lock();
    my $move = $self->last_move();
    $move = $self->_begin($move) if !$move || $move->{state} eq 'done';
    my $is_done = $move->{state} eq 'done';
    if ($move->{cluster_id} ne Distcloud::Proxmox::Copies::cluster_id()) {
        die "guest $self->{vmid} was moved to the cluster $move->{cluster}, as $move->{vmid}\n" if $is_done;
        die "guest $self->{vmid} is being moved to the cluster $move->{cluster}: repeat the command on $move->{node}. "
            . 'If that cluster is lost, run ' . $self->_how_to_cancel() . "\n";
    }
    $self->_rename($move) if $move->{state} eq 'renaming';
    $self->_finish($move) if !$is_done;
    return $move;
}

# Gives the disks of an unfinished move back, in any cluster. Returns the record that the move had.
sub cancel ($self) {
    my $lock = $self->_lock();
    my $move = $self->last_move() // die "guest $self->{vmid} of $self->{source} is not being moved\n";
    my $copy = Distcloud::Proxmox::Copies::load($move->{target}, "$move->{vmid}.json");
    my $has_arrived = $copy && _has_arrived($move, $copy->{config});
    $self->_close($move, $copy->{config}) if $has_arrived;
    die "guest $self->{vmid} has arrived in the cluster $move->{cluster}: move it on as guest $move->{vmid} of $move->{target}\n"
        if $has_arrived || $move->{state} eq 'done';
    my @moved = map { $_->[1] } grep { -e $_->[1] && !-e $_->[0] } $move->{renames}->@*;
    Distcloud::Proxmox::Homes::take_over_if_lost($_) for _images(@moved);
    Distcloud::Proxmox::Disks::touch($_, 1) for _images(@moved);
    Distcloud::Proxmox::Disks::fence(@moved);
    Distcloud::Proxmox::Disks::take($_) for _images(@moved);
    $self->_save({ %$move, state => 'renaming' });    # true of whatever an interruption leaves
    $self->_undo($move);
    return $move;
}

1;
