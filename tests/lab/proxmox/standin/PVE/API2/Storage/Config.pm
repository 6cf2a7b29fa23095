package PVE::API2::Storage::Config;

# Stands in for `pvesm add` and `pvesm set`.

use v5.36;

use PVE::Storage;

sub create ($class, $parameters) {
    my ($id, $type) = delete $parameters->@{qw(storage type)};
    my $config = PVE::Storage::config();
    my $plugin = PVE::Storage::plugin($type);
    my $scfg = $config->{ids}{$id} = $plugin->check_config($id, $parameters, 1, 1);
    $plugin->on_add_hook($id, $scfg);
    PVE::Storage::activate_storage($config, $id) if !$scfg->{disable};
    return PVE::Storage::write_config($config);
}

sub update ($class, $parameters) {
    my $id = delete $parameters->{storage};
    my $config = PVE::Storage::config();
    my $plugin = PVE::Storage::plugin($config->{ids}{$id}{type});
    my $changes = $plugin->check_config($id, $parameters, 0, 1);
    $plugin->on_update_hook($id, $changes);
    $config->{ids}{$id} = { $config->{ids}{$id}->%*, %$changes };
    return PVE::Storage::write_config($config);
}

1;
