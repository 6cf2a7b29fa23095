package Distcloud::Proxmox::Failover;

# Moves the guests that Site.pm has found, and starts them. Each guest gets:
#
#   record    of its move, if that has ended; otherwise {error}
#   start     with --start: 'started', 'runs' (already), 'held' by its obstacles, or 'failed' with {error}.
#             Undef for one without onboot
#   is_off    with --start: it has no onboot, is no template, and does not run

use v5.36;

use IO::Select;
use List::Util qw(any);
use POSIX ();
use Storable qw(freeze thaw);

use Distcloud::Proxmox::HA;
use Distcloud::Proxmox::Settings;
use Distcloud::Proxmox::Site;
use Distcloud::Proxmox::System qw(run_program trusted);

my $AT_ONCE = 32;    # a move is mostly round trips
my $TAKEOVER_PATIENCE = 300;    # seconds for which one guest may hold up the starts of all

sub _has_arrived ($guest) {
    return $guest->{record} && $guest->{record}{state} eq 'done';
}

# Gives each guest its {number}. One whose own is taken does not get that of another.
sub choose_numbers ($move, @guests) {
    $_->{number} = $_->{record}{vmid} for grep { $_->{record} } @guests;
    my %given = map { $_->{number} => 1 } grep { $_->{number} } @guests;
    for my $is_last_round (0, 1) {
        for my $guest (grep { $_->{type} && !$_->{number} } @guests) {
            my $wish = $guest->{former} // $guest->{vmid};
            my $number = $move->of($guest->@{qw(source vmid)})->free_number($guest->{type}, \%given, $wish);
            $given{ $guest->{number} = $number } = 1 if $is_last_round || $number == $wish;
        }
    }
    return;
}

# --- the moves ---

# Returns the process that moves the guest, and a pipe with {record} or {error}.
sub _spawn ($move, $guest) {
    pipe(my $from, my $to) or die "cannot make a pipe: $!\n";
    my $pid = fork() // die "cannot fork: $!\n";
    return ($pid, $from) if $pid;
    local $SIG{PIPE} = 'IGNORE';    # the move ends well without us
    my %how = (number => $guest->{number}, is_wary => 1, patience => $TAKEOVER_PATIENCE);
    my $result = eval { +{ record => $move->of($guest->@{qw(source vmid)}, %how)->run() } } // { error => "$@" };
    print({$to} freeze($result));
    close($to);
    return POSIX::_exit(0);
}

sub _collect ($guest, $pid, $pipe) {
    my $frozen = do { local $/ = undef; <$pipe> };
    close($pipe);
    waitpid($pid, 0);
    my $result = $? ? { error => "its move has ended with wait status $?: repeat the command" } : thaw(trusted($frozen));
    $guest->@{qw(record error)} = ($result->{record}, $result->{error} && $result->{error} =~ s/\n\z//r);
    return;
}

# Calls $tell for each guest as soon as its move has ended. Those that may wait for a takeover begin last.
sub move_all ($move, $tell, @guests) {
    $tell->($_) for grep { _has_arrived($_) } @guests;
    my @queue = sort { defined($a->{takeover_s}) <=> defined($b->{takeover_s}) } grep { !_has_arrived($_) } @guests;
    my $select = IO::Select->new();
    while (@queue || $select->count()) {
        while (@queue && $select->count() < $AT_ONCE) {
            my $guest = shift(@queue);
            next if eval { $select->add([reverse($guest, _spawn($move, $guest))]) };
            $guest->@{qw(record error)} = (undef, $@ =~ s/\n\z//r);
            $tell->($guest);
        }
        for my $ready ($select->can_read()) {
            $select->remove($ready);
            _collect(reverse(@$ready));
            $tell->($ready->[-1]);
        }
    }
    return;
}

# --- the starts ---

# Takes the guest's settings and obstacles from its configuration on this node, which is what a start would use.
sub review ($move, $guest) {
    my $arrival = $guest->{record} // return;
    my $config = $move->arrived_here($arrival);
    $guest->{obstacles} = [defined($config)
        ? Distcloud::Proxmox::Site::obstacles_here($arrival, $config) : [move => 'it is not on this node']];
    $guest->{ha} = Distcloud::Proxmox::HA::saved_state($arrival);
    $guest->@{qw(onboot template order up)} = Distcloud::Proxmox::Settings::summary($config)->@{qw(onboot template order up)}
        if defined($config);
    $guest->{onboot} ||= $arrival->{had_onboot} && $guest->{obstacles}->@* > 0;
    return;
}

sub _call ($guest, $verb) {
    return run_program($guest->{record}{type} eq 'lxc' ? 'pct' : 'qm', $verb, $guest->{record}{vmid});
}

sub _runs ($guest) {
    return scalar(_call($guest, 'status') =~ /^status: (?!stopped)/m);
}

sub _start ($guest) {
    return 'runs' if _runs($guest);
    return 'held' if $guest->{obstacles}->@*;
    _call($guest, 'start');
    return 'started';
}

# In the order of a node's boot: by `order`, those without one last, and then by the numbers that they had.
sub start_all ($move, $tell, @guests) {
    my $order = sub ($guest) { $guest->{order} // POSIX::DBL_MAX };
    my @wanted = grep { $_->{record} && $_->{onboot} && !$_->{template} } @guests;
    my $delay = 0;
    for my $guest (sort { $order->($a) <=> $order->($b) || $a->{vmid} <=> $b->{vmid} } @wanted) {
        sleep($delay);
        review($move, $guest);
        $guest->{start} = eval { _start($guest) } // 'failed';
        $guest->{error} = $@ =~ s/\n\z//r if $guest->{start} eq 'failed';
        $delay = $guest->{start} eq 'started' ? $guest->{up} // 0 : 0;
        $tell->($guest);
    }
    for my $guest (grep { $_->{record} && !$_->{start} && !$_->{template} } @guests) {
        $guest->{is_off} = !eval { _runs($guest) };
    }
    return;
}

sub is_complete (@guests) {
    return !any { $_->{error} || ($_->{start} // '') eq 'held' } @guests;
}

1;
