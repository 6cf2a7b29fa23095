package Distcloud::Proxmox::HA;

# What HA wants of a guest. Proxmox VE ignores the onboot of a guest under HA, and HA does not move to another cluster.
# So a move expresses the requested state as onboot, which --start, the node's next boot and the way back all follow.

use v5.36;

use Distcloud::Proxmox::Settings;
use Distcloud::Proxmox::System qw(read_file);

# A guest in the state "ignored" is not under HA.
my %MEANING = (started => 'started', enabled => 'started', stopped => 'stopped', disabled => 'stopped');

# 'started' or 'stopped' by number, for the guests that are under HA in this cluster.
sub states () {
    my (%states, $vmid);
    for my $line (split(/\n/, read_file('/etc/pve/ha/resources.cfg') // '')) {
        if ($line =~ /\A[^\s#]/) {
            ($vmid) = $line =~ /\A(?:vm|ct):\s*(\d+)\s*\z/ai;
            $states{$vmid} = 'started' if $vmid;
        } elsif ($vmid && $line =~ /\A\s+state\s+(\S+)/) {
            $states{$vmid} = $MEANING{$1};
        }
    }
    return \%states;
}

# The state in a copy or in the record of a move. Undef if the guest was not under HA, or if 0.4.0 has saved it.
sub saved_state ($saved) {
    return $MEANING{ $saved->{ha} // '' };
}

# The configuration with the onboot that stands for this state.
sub as_onboot ($config, $state) {
    return defined($state) ? Distcloud::Proxmox::Settings::with_onboot($config, $state eq 'started' ? 1 : 0) : $config;
}

1;
