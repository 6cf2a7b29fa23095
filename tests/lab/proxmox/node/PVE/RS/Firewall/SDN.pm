package PVE::RS::Firewall::SDN;

# Stands in for the IP sets that SDN gives the firewall, in a cluster with the one VNet "inner".

use v5.36;

sub config ($vnets, $guests) {
    return { ipset => { 'inner-all' => [], 'inner-gateway' => [] } };
}

1;
