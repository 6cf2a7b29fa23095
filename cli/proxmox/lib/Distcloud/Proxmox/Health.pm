package Distcloud::Proxmox::Health;

# What `distcloud status` last said on this node. It is asked in the background, so that no task waits for it.

use v5.36;

use PVE::RESTEnvironment;

use Distcloud::Proxmox::Guard;
use Distcloud::Proxmox::System qw(distcloud_report read_file write_file);

my $ASK_EVERY = 30;    # seconds
my $COUNTS_FOR = 120;

sub _path () {
    return Distcloud::Proxmox::Guard::directory() . '/health';
}

sub _is_younger ($seconds) {
    my $written = (stat(_path()))[9] // return 0;
    return abs(time() - $written) < $seconds;
}

sub _ask () {
    my $health = eval { distcloud_report('status')->{health} } // 'of unknown health: ' . $@ =~ s/\n\z//r;
    return write_file(_path(), $health);
}

sub refresh () {
    Distcloud::Proxmox::Guard::in_background('health', $COUNTS_FOR, \&_ask) if !_is_younger($ASK_EVERY);
    return;
}

# The task then ends with a warning, which the GUI shows in its list. $seen lasts for one activation of disks.
sub warn_in_task ($seen) {
    return if !PVE::RESTEnvironment->is_worker() || $seen->{health}++;
    my $health = _is_younger($COUNTS_FOR) && read_file(_path());
    return if !$health || $health eq 'healthy';
    return PVE::RESTEnvironment::log_warn("the datastore is $health; see distcloud status");
}

1;
