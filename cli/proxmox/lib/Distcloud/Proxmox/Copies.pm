package Distcloud::Proxmox::Copies;

# The directory guests/ of a storage, which only root can read:
#
#   cluster     the Proxmox cluster that the storage belongs to
#   storages    where that cluster's {storages} are, so that a failover finds them from one without guests
#   VMID.json   a guest's configuration and firewall rules, and where its storages are. With rules it has
#               {datacenter_firewall}, 0 or 1, and under HA it has {ha} (HA.pm). 0.4.0 saves neither, and ignores both
#   VMID.move   a move of that guest to another cluster (Move.pm)
#
# A copy stays for as long as the guest has a disk here, whatever becomes of its cluster.

use v5.36;

use Digest::SHA qw(sha256_hex);
use File::Path qw(make_path);
use File::Spec;
use List::Util qw(all);

use PVE::Cluster;
use PVE::INotify;

use Distcloud::Proxmox::Disks;
use Distcloud::Proxmox::Firewall;
use Distcloud::Proxmox::Guard;
use Distcloud::Proxmox::HA;
use Distcloud::Proxmox::System qw(json mount_of names_in on_mount read_file trusted write_file);

sub cluster_name () {
    return trusted(PVE::Cluster::get_clinfo()->{cluster}{name} // PVE::INotify::nodename());
}

# Names of clusters need not differ, but their certificate authorities do.
sub cluster_id () {
    my $path = '/etc/pve/pve-root-ca.pem';
    return trusted(sha256_hex(read_file($path) // die "$path is missing\n"));
}

# A configuration can name programs that root runs, so nothing is read that another user could have written.
sub directory ($storage) {
    my $path = "$storage/guests";
    my (undef, undef, $mode, undef, $owner) = lstat($path);
    die "$path must be a directory of root with mode 0700\n" if defined($mode) && (!-d _ || $owner || $mode & oct(77));
    return $path;
}

sub _decode ($path) {
    my $text = read_file($path) // return;
    return eval { json()->decode(trusted($text)) } // die "$path is damaged: remove it\n";
}

# Returns undef if there is no such record.
sub load ($storage, $name) {
    return _decode(directory($storage) . "/$name");
}

sub _is_table ($table, $is_good) {
    return ref($table) eq 'HASH' && all { $is_good->($_) } values %$table;
}

sub _has_storages ($saved) {
    return ref($saved) eq 'HASH'
        && _is_table($saved->{storages}, sub ($places) { ref($places) eq 'HASH' && $places->{path} && $places->{images} });
}

# The record of that name. None if it is damaged: the copies name the storages too, and a node writes it anew.
sub storages ($storage) {
    return grep { _has_storages($_) } eval { load($storage, 'storages') };
}

# The copy of a guest's configuration, or undef.
sub guest ($storage, $vmid) {
    my $copy = load($storage, "$vmid.json") // return;
    die "$storage/guests/$vmid.json is damaged: remove it\n"
        if !_has_storages($copy) || ($copy->{type} // '') !~ /\A(?:qemu-server|lxc)\z/ || !defined($copy->{config});
    return $copy;
}

sub save ($storage, $name, $content) {
    return write_file(directory($storage) . "/$name", json()->encode($content));
}

sub guests ($storage) {
    my @numbers = sort { $a <=> $b } map { /\A(\d+)[.]json\z/a } names_in(directory($storage));
    return @numbers;
}

# Dies if the storage's directory is another cluster's, and returns whether it is ours. A wrong mode of guests/ must not
# stop the guests, and this file can only make us refuse.
sub check_owner ($storage) {
    my $owner = _decode("$storage/guests/cluster") // return 0;
    return 1 if $owner->{id} eq cluster_id();
    die "$storage belongs to another Proxmox cluster, called $owner->{name}. Give each cluster its own --path. "
        . "If that one is gone for good, remove $storage/guests/cluster\n";
}

sub claim ($storage) {
    make_path($storage, { error => \my $ignored });
    mkdir("$storage/guests", oct(700)) or $!{EEXIST} or die "cannot create $storage/guests: $!\n";
    directory($storage);
    return if check_owner($storage);
    return save($storage, 'cluster', { id => cluster_id(), name => cluster_name() });
}

sub forget ($storage, $vmid) {
    my $path = "$storage/guests/$vmid.json";
    unlink($path) or $!{ENOENT} or die "cannot remove $path: $!\n";
    return;
}

# Where each storage is, as seen from this one: another cluster may mount the datastore elsewhere, and only once.
sub _relative ($storages, $from) {
    my $top = (mount_of($from) // die "$from is not on a mounted datastore\n")->{path};
    my %relative;
    for my $id (keys %$storages) {
        $relative{$id} = { map { $_ => File::Spec->abs2rel(on_mount($top, $storages->{$id}{$_}), $from) } qw(path images) };
    }
    return \%relative;
}

sub _update ($path, $content) {
    my $text = json()->encode($content);
    return $text eq (read_file($path) // '') || write_file($path, $text);
}

# Copies the configurations of this node's guests that have disks in the storage. $storages has {path, images} of
# all storages of our type. $only: the number of the one guest to copy.
sub refresh ($storeid, $storages, $only = undef) {
    return if !PVE::Cluster::check_cfs_quorum(1);    # another node may have the guests by now
    my ($storage, $images) = $storages->{$storeid}->@{qw(path images)};
    my $node = trusted(PVE::INotify::nodename());
    claim($storage);
    my ($ha, $is_firewall_on) = (Distcloud::Proxmox::HA::states(), Distcloud::Proxmox::Firewall::is_on_in_datacenter());
    for my $type (qw(qemu-server lxc)) {
        for my $vmid (map { /\A(\d+)[.]conf\z/a } names_in("/etc/pve/nodes/$node/$type")) {
            next if $vmid ne ($only // $vmid) || !Distcloud::Proxmox::Disks::names("$images/$vmid");
            my $config = read_file("/etc/pve/nodes/$node/$type/$vmid.conf") // next;
            my $rules = Distcloud::Proxmox::Firewall::rules_of($vmid);
            _update("$storage/guests/$vmid.json", {
                type => $type,
                config => $config,
                firewall => $rules,
                storages => _relative($storages, $storage),
                defined($rules) ? (datacenter_firewall => $is_firewall_on) : (),
                $ha->{$vmid} ? (ha => $ha->{$vmid}) : (),
            });
            Distcloud::Proxmox::Guard::progress();
        }
    }
    return if $only;
    # The last disk may have gone while its guest's copy was written.
    forget($storage, $_) for grep { !-e "$images/$_" && $!{ENOENT} } guests($storage);
    _update("$storage/guests/storages", { storages => _relative($storages, $storage) }) if keys(%$storages) > 1 && !guests($storage);
    return;
}

1;
