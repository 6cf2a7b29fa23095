package Distcloud::Proxmox::Homes;

# A disk with local durability whose home is lost makes every reader wait for a takeover. These checks come first.

use v5.36;

use File::Basename qw(dirname);
use List::Util qw(any);

use Distcloud::Proxmox::Catalog;
use Distcloud::Proxmox::Disks;
use Distcloud::Proxmox::System qw(distcloud_report);

# Only for a disk that is about to be used: the stat outwaits the session of a silent writer, and ends it.
sub _waits ($path) {
    my $entry = Distcloud::Proxmox::Catalog::entry($path);
    return $entry->{waits} if $entry->{waits} || !$entry->{is_old};
    return stat($path) && Distcloud::Proxmox::Catalog::entry($path)->{waits};
}

sub _why ($path) {
    return "$path waits for its lost home or for a takeover: see distcloud status. To give up its last commits, run "
        . 'distcloud durability takeover ' . dirname($path);
}

sub refuse_if_lost ($path) {
    die _why($path) . "\n" if _waits($path);
    return;
}

# The same, unless the disk's group has a time after which a writer causes the takeover. Then this is that writer.
# With $patience it waits only for a time that will come within so many seconds.
sub take_over_if_lost ($path, $patience = undef) {
    return if !_waits($path);
    my $group = distcloud_report('durability', 'show', $path)->{groups}[0];
    my $seconds = $group->{takeover_s} or die _why($path) . "\n";
    for my $log (grep { $patience && $_->{state} eq 'waits' } $group->{files}->@*) {
        die _why($path) . "\n" if $log->{cause} ne 'silent';
        my $rest = int($seconds - $log->{silent_ms} / 1000);
        die _why($path) . ", or repeat this command in $rest s\n" if $rest > $patience;
    }
    warn(_why($path) . ". This task does that when the home has been silent for $seconds s\n");
    return Distcloud::Proxmox::Disks::touch($path, 1);
}

sub any_is_lost ($directory) {
    return any { $_->{waits} } values Distcloud::Proxmox::Catalog::entries($directory)->%*;
}

1;
