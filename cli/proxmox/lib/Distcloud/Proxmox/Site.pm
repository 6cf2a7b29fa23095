package Distcloud::Proxmox::Site;

# The guests of another Proxmox cluster, and what would become of each on this node. Only the copies of configurations
# and the catalog are read: even the lookup of a disk can fence a guest that is merely cut off.
#
# A guest is {vmid, source, type, name, onboot, template, order, up}, and:
#
#   ha           what HA wanted of it in its cluster, if anything. {onboot} follows that (HA.pm)
#   obstacles    [kind, text] of each reason why it would not be moved, or not started
#   takeover_s   if it has local durability: the time after which a move takes it over, or 0 if only a command does
#   record       of a move that has begun, or that has brought it to this node

use v5.36;

use Fcntl qw(S_ISREG);
use File::Basename qw(dirname);
use List::Util qw(any first max min uniq);

use Distcloud::Proxmox::Catalog;
use Distcloud::Proxmox::Copies;
use Distcloud::Proxmox::Disks;
use Distcloud::Proxmox::Firewall;
use Distcloud::Proxmox::HA;
use Distcloud::Proxmox::Qemu;
use Distcloud::Proxmox::Settings;
use Distcloud::Proxmox::System qw(distcloud_report mount_of names_in);

# --- the catalog ---

# The inodes of a directory and of those above it in the datastore.
sub _lineage ($directory) {
    my ($top, @paths) = (mount_of($directory)->{path}, $directory);
    push(@paths, dirname($paths[-1])) while $paths[-1] ne $top;
    return map { (stat)[1] // () } @paths;
}

# After a failure: a check has no answer then, but the moves go on.
sub _go_on_without ($self, $what) {
    my $text = "cannot read $what: " . $@ =~ s/\n\z//r;
    die "$text\n" if $self->{is_check};
    push($self->{gaps}->@*, $text);
    return;
}

# Of a storage's images/: {files} by guest and name, their {parents}, and the groups' {takeover_s} by inode.
sub _ask ($self, $images) {
    my $entries = Distcloud::Proxmox::Catalog::known($images, 2);
    if (!$entries) {
        die "the catalog cannot be asked about $images: see distcloud upgrade\n" if $self->{is_check};
        my %names = map { $_ => { map { $_ => {} } names_in("$images/$_") } } names_in($images);
        return { files => \%names };
    }
    my %known = (entries => $entries);
    for my $below (keys %$entries) {
        my ($vmid, $name) = $below =~ m{\A(\d+)/(.+)\z}as or next;
        $known{files}{$vmid}{$name} = $entries->{$below};
        $known{parents}{$1} = "$images/$below" if $entries->{$below}{note} =~ m{\A\d+ [.][.]/(\d+)/}a && $1 ne $vmid;
    }
    return \%known if !$known{files};
    my $groups = eval { distcloud_report('durability', 'show', $images)->{groups} } // $self->_go_on_without("the durability of $images") // [];
    $known{takeover_s} = { map { $_->{ino} => $_->{takeover_s} } grep { $_->{durability} eq 'local' || $_->{logs} } @$groups };
    $known{lineage} = [@$groups ? _lineage($images) : ()];
    return \%known;
}

sub _file_obstacles ($path, $entry) {
    return [rollback => "the rollback of $path was interrupted"] if $path =~ /[.]rollback\z/;
    return if !Distcloud::Proxmox::Disks::is_name($path =~ s{.*/}{}sr) || !%$entry;
    return [image => "$path is no image file"] if !S_ISREG($entry->{mode});
    return [image => "$path has a backing file"] if $entry->{note} =~ /\A\d+ \S/a;
    return [damaged => "$path is damaged: see distcloud status"] if $entry->{is_damaged};
    return;
}

# Adds what the catalog says to the guest. Returns the paths of its disks by volume id.
sub _disks ($self, $guest, $directories) {
    my $vmid = $guest->{vmid};
    my (%paths, @times);
    for my $storeid (sort keys %$directories) {
        my $images = $directories->{$storeid};
        my $known = $self->{known}{$images} //= eval { $self->_ask($images) } // die(($self->{failure} = $@ =~ s/\n\z//r) . "\n");
        my $files = $known->{files}{$vmid} // next;
        my @names = grep { Distcloud::Proxmox::Disks::is_name($_) } keys %$files;
        $paths{"$storeid:$vmid/$_"} = "$images/$vmid/$_" for @names;
        push($guest->{obstacles}->@*, map { _file_obstacles("$images/$vmid/$_", $files->{$_}) } sort keys %$files);
        next if !$known->{entries};
        push($guest->{obstacles}->@*, [image => "$known->{parents}{$vmid} builds on it"]) if $known->{parents}{$vmid};
        my @inodes = ($known->{lineage}->@*, map { $_->{ino} } $known->{entries}{$vmid}, $files->@{@names});
        push(@times, map { $known->{takeover_s}{$_} // () } @inodes);
    }
    $guest->{takeover_s} = min(@times) && max(@times);
    return \%paths;
}

# --- one guest ---

sub _describe ($guest, $type, $config) {
    my $summary = Distcloud::Proxmox::Settings::summary($config);
    $guest->@{ 'type', keys %$summary } = ($type, values %$summary);
    return;
}

# Before it has arrived. $saved: its copy, or the record of its move.
sub _describe_copy ($guest, $copy, $saved) {
    $guest->{ha} = Distcloud::Proxmox::HA::saved_state($saved);
    return _describe($guest, $copy->{type}, Distcloud::Proxmox::HA::as_onboot($copy->{config}, $guest->{ha}));
}

# [kind, text] of all that keeps a guest with this configuration and these firewall rules from being started on this
# node. $saved: its copy, or the record of its move.
sub _start_obstacles ($saved, $config, $missing, $rules) {
    my $lock = Distcloud::Proxmox::Settings::locked_by($config);
    my @obstacles = ((map { [disk => $_] } @$missing), $lock ? [lock => "it is locked ($lock)"] : ());
    return @obstacles if Distcloud::Proxmox::Settings::summary($config)->{template};
    return @obstacles, Distcloud::Proxmox::Settings::claims($config), Distcloud::Proxmox::Settings::lacks($config),
        $saved->{type} eq 'lxc' ? () : Distcloud::Proxmox::Qemu::lacks($config),
        Distcloud::Proxmox::Firewall::lacks($rules, $saved->{datacenter_firewall});
}

# The same for a guest that is on this node. What could not be checked is left to Proxmox VE, which refuses it itself.
sub obstacles_here ($arrival, $config) {
    my $rules = Distcloud::Proxmox::Firewall::rules_of($arrival->{vmid});
    return grep { $_->[0] ne 'unknown' } _start_obstacles($arrival, $config, $arrival->{missing}, $rules);
}

# False for a guest that has left, unless it is on this node.
sub _examine ($self, $guest, $has_record) {
    my $move = $self->{move}->of($guest->@{qw(source vmid)});
    my $latest = $has_record ? $move->last_move() : undef;
    my $is_under_way = $latest && $latest->{state} ne 'done';
    my $copy = $is_under_way ? $latest->{copy} : Distcloud::Proxmox::Copies::guest($guest->@{qw(source vmid)});
    push($self->{named}->@*, $move->storage_directories($_)) for grep { $_ && $_->{storages} } $copy, $latest;
    my $disks = $copy && !$is_under_way ? $self->_disks($guest, $move->image_directories($copy)) : {};
    if ($is_under_way) {
        $guest->{record} = $latest;
        _describe_copy($guest, $copy, $latest);
        push($guest->{obstacles}->@*, _start_obstacles($latest, $latest->@{qw(config missing)}, $copy->{firewall}));
        push($guest->{obstacles}->@*, [move => "it is being moved to the cluster $latest->{cluster}"])
            if $latest->{cluster_id} ne Distcloud::Proxmox::Copies::cluster_id();
    } elsif (any { !/-cloudinit/ } keys %$disks) {
        _describe_copy($guest, $copy, $copy);
        my ($refusals, @outcome) = $move->foresee($copy, $disks);
        push($guest->{obstacles}->@*, (map { [move => $_] } @$refusals), _start_obstacles($copy, @outcome, $copy->{firewall}));
    } else {
        my $config = ($latest && !$self->{is_check} ? $move->arrived_here($latest) : undef) // return 0;
        _describe($guest, $latest->{type}, $config);
        $guest->@{qw(record obstacles takeover_s)} = ($latest, [obstacles_here($latest, $config)], undef);
        $guest->{ha} = Distcloud::Proxmox::HA::saved_state($latest);
    }
    return 1;
}

# --- all of them ---

# A guest with disks in several storages has a copy in each, and the record of its move in one.
sub _rank ($guest) {
    return !$guest->{type} ? 0 : !$guest->{record} ? 2 : $guest->{record}{state} eq 'done' ? 1 : 3;
}

sub _add_storage ($self, $source) {
    my %names = map { $_ => 1 } names_in(Distcloud::Proxmox::Copies::directory($source));
    push($self->{named}->@*, $self->{move}->of($source, undef)->storage_directories($_))
        for $names{storages} ? Distcloud::Proxmox::Copies::storages($source) : ();
    for my $vmid (uniq(map { /\A([1-9]\d{2,8})[.](?:json|move)\z/a } sort keys %names)) {
        my $guest = { vmid => $vmid, source => $source, obstacles => [] };
        my $is_there = eval { $self->_examine($guest, $names{"$vmid.move"}) }
            // push($guest->{obstacles}->@*, [unknown => $@ =~ s/\n\z//r]);
        my $other = $self->{guests}{$vmid};
        $self->{guests}{$vmid} = $guest if $is_there && (!$other || _rank($guest) > _rank($other));
    }
    return;
}

# The guests in all storages of the cluster, by number, and what could not be read. $move: a Move with one of these
# storages, and its targets. $is_check: without those that have arrived here.
sub guests ($move, $is_check) {
    my $self = bless({ move => $move, is_check => $is_check, guests => {}, gaps => [], named => [$move->source()] }, __PACKAGE__);
    my %seen;
    while (defined(my $source = first { !$seen{$_}++ } $self->{named}->@*)) {
        eval { $self->_add_storage($source) if $move->has_same_owner($source); 1 } or $self->_go_on_without("the guests of $source");
    }
    die "$self->{failure}\n" if $is_check && $self->{failure};    # that says nothing of a guest
    return ([sort { $a->{vmid} <=> $b->{vmid} } values $self->{guests}->%*], $self->{gaps});
}

# Those that a move has taken from this cluster's storages to that one. Each gets the number that it had here, as {former}.
sub returning ($move, @guests) {
    my %former;
    for my $storage (sort map { $_->{path} } values PVE::Storage::Custom::DistcloudPlugin->storages()->%*) {
        for my $vmid (map { /\A(\d+)[.]move\z/a } mount_of($storage) ? names_in("$storage/guests") : ()) {
            my $away = $move->of($storage, $vmid)->last_move() // next;
            $former{ $away->{vmid} } = $vmid if $away->{cluster_id} eq $move->owner();
        }
    }
    return grep { $_->{former} = $former{ $_->{vmid} } } @guests;
}

# 'starts', 'takeover' or 'fails'
sub verdict ($guest) {
    return $guest->{obstacles}->@* ? 'fails' : defined($guest->{takeover_s}) ? 'takeover' : 'starts';
}

1;
