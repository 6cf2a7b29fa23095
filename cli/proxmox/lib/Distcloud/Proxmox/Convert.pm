package Distcloud::Proxmox::Convert;

# Changes the type of a storage in storage.cfg. Both types have the same directories and names, so no disk is touched.

use v5.36;

use File::Path qw(remove_tree);

use PVE::Storage;

use Distcloud::Proxmox::Copies;
use Distcloud::Proxmox::Disks;
use Distcloud::Proxmox::System qw(mount_of names_in);

sub _check_way_back ($images) {
    for my $directory (map { "$images/$_" } names_in($images)) {
        my ($snapshot) = Distcloud::Proxmox::Disks::all_snapshots($directory);
        die "a dir storage cannot use the snapshot $snapshot: delete all snapshots of raw disks first\n" if $snapshot;
        for my $disk (grep { -f } map { "$directory/$_" } Distcloud::Proxmox::Disks::names($directory)) {
            die "a guest has $disk open by NBD: stop it first\n" if Distcloud::Proxmox::Disks::is_exported($disk);
        }
    }
    return;
}

sub _change ($storeid, $type) {
    my $config = PVE::Storage::config();
    my $scfg = $config->{ids}{$storeid} // die "there is no storage '$storeid'\n";
    return if $scfg->{type} eq $type;
    die "storage '$storeid' has the type $scfg->{type}, and only dir and distcloud can be converted\n"
        if $scfg->{type} !~ /\A(?:dir|distcloud)\z/;
    my $mount = mount_of($scfg->{path}) // die "$scfg->{path} is not on a mounted datastore\n";
    if ($type eq 'distcloud') {
        Distcloud::Proxmox::Copies::claim($scfg->{path});
    } else {
        _check_way_back(PVE::Storage::get_image_dir($config, $storeid));
        delete $scfg->@{ grep { /\Adistcloud-/ } keys %$scfg };
        $scfg->{is_mountpoint} //= $mount->{path};
    }
    $scfg->@{qw(type shared)} = ($type, 1);
    PVE::Storage::write_config($config);
    remove_tree("$scfg->{path}/guests") if $type eq 'dir';    # they would grow stale
    return;
}

sub convert ($storeid, $type) {
    return PVE::Storage::lock_storage_config(sub { _change($storeid, $type) });
}

1;
