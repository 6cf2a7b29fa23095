package Distcloud::Proxmox::Guard;

# Calls on a datastore that may hang, made by another process.
#
# A process that waits for a FUSE server cannot always be killed, so none is killed or waited for. Instead each holds
# one of a few slots until it ends. A slot is a locked file in /run, with the time of its holder's last progress. So
# all processes of a node see at once that the datastore hangs, and start no more.

use v5.36;

use Fcntl qw(:flock O_CREAT O_RDWR);
use IO::Select;
use POSIX ();
use Storable qw(freeze thaw);
use Time::HiRes qw(CLOCK_MONOTONIC clock_gettime);

use PVE::RESTEnvironment;

use Distcloud::Proxmox::System qw(names_in read_file trusted);

my $RUN = '/run/distcloud-proxmox';
my $SLOTS = 4;

my ($own_slot, $to_caller);    # in such a process
my $is_command;

# The node's own, in memory.
sub directory () {
    mkdir($RUN, oct(700));
    return $RUN;
}

sub _now () {
    return clock_gettime(CLOCK_MONOTONIC);
}

sub _stamp ($slot) {
    sysseek($slot, 0, 0);
    syswrite($slot, sprintf('%020.3f', _now()));
    return;
}

# Returns a free slot, if there is one, and how many are held without progress for that long.
sub _look ($key, $slots, $seconds) {
    my ($free, $stuck) = (undef, 0);
    for my $path (map { directory() . "/$key.$_" } 1 .. $slots) {
        sysopen(my $slot, $path, O_RDWR | O_CREAT, oct(600)) or die "cannot open $path: $!\n";
        if (flock($slot, LOCK_EX | LOCK_NB)) {
            truncate($slot, 0);    # its holder may have been killed
            $free //= $slot;
        } elsif (sysread($slot, my $since, 20)) {
            $stuck++ if _now() - $since >= $seconds;
        }
    }
    return ($free, $stuck);
}

# Nothing of the caller may live on in a process that hangs: neither its sockets nor the lock on a guest's configuration.
# The numbers stay taken, since Perl still counts them as open.
sub _drop_inherited (@kept) {
    my $null = POSIX::open('/dev/null', O_RDWR);
    my %keep = map { fileno($_) => 1 } grep { defined } @kept;
    POSIX::dup2($null, $_) for grep { !$keep{$_} && -l "/proc/self/fd/$_" } names_in('/proc/self/fd');
    return;
}

# $end gets {values} or {error}, and {warnings}. The process is a grandchild, so that init reaps it.
sub _spawn ($key, $slot, $pipe, $work, $end) {
    _stamp($slot);
    my $pid = fork() // die "cannot fork: $!\n";
    if ($pid) {
        waitpid($pid, 0);
        close($slot);
        return;
    }
    POSIX::_exit(0) if fork() // 1;
    my %result = (warnings => []);
    local @SIG{qw(ALRM CHLD HUP INT QUIT TERM __DIE__)} = ('DEFAULT') x 7;
    local $SIG{PIPE} = 'IGNORE';
    local $SIG{__WARN__} = sub ($text) { push($result{warnings}->@*, "$text") };
    local $0 = "distcloud-proxmox: $key";
    ($own_slot, $to_caller) = ($slot, $pipe);
    eval { _drop_inherited($slot, $pipe); $result{values} = [$work->()]; 1 } or $result{error} = "$@";
    truncate($slot, 0);
    return POSIX::_exit(eval { $end->(\%result); 1 } ? 0 : 1);
}

sub _answer ($pipe, $seconds) {
    my ($select, $text, $end) = (IO::Select->new($pipe), '', _now() + $seconds);
    while (1) {
        my $rest = $end - _now();
        if ($select->can_read($rest > 0 ? $rest : 0)) {
            last if !sysread($pipe, $text, 1 << 16, length($text));
            $end = _now() + $seconds;
        } elsif ($rest <= 0) {
            return;
        }
    }
    my ($frozen) = $text =~ /\A[.]*=(.+)\z/s;
    return $frozen ? thaw($frozen) : { warnings => [], error => "the process that asks the datastore has died\n" };
}

# A task of Proxmox VE may wait for the datastore, since it can be stopped. So may our command, and the hook that
# mounts a container's disks, which LXC starts on behalf of a task.
sub is_task () {
    return $is_command || length($ENV{LXC_NAME} // '') || PVE::RESTEnvironment->is_worker();
}

# A process that serves one request after another. Commands such as qm are neither that nor a task.
sub is_api_daemon () {
    my $type = eval { PVE::RESTEnvironment->get()->{type} } // 'cli';
    return $type ne 'cli' && !is_task();
}

sub become_task () {
    $is_command = 1;
    return;
}

# True within the work of call() or in_background().
sub inside () {
    return defined($own_slot);
}

# Long work calls this after each step: the time limit is for one step.
sub progress () {
    _stamp($own_slot) if $own_slot;
    syswrite($to_caller, '.') if $to_caller;
    return;
}

sub hangs ($key, $seconds) {
    return (_look($key, $SLOTS, $seconds))[1] > 0;
}

# Returns a reference to the list that $work returns, or undef if it makes no progress for that long, or if all slots
# are stuck. A task waits for those, too. Its warnings and its death become the caller's.
sub call ($key, $seconds, $work) {
    my $end = _now() + $seconds;
    my ($slot, $stuck) = _look($key, $SLOTS, $seconds);
    while (!$slot) {
        return if ($stuck == $SLOTS && !is_task()) || _now() > $end;
        Time::HiRes::sleep(0.02);
        ($slot, $stuck) = _look($key, $SLOTS, $seconds);
    }
    pipe(my $from, my $to) or die "cannot make a pipe: $!\n";
    _spawn($key, $slot, $to, $work, sub ($result) { print({$to} '=', freeze($result)); close($to) });
    close($to);
    my $result = _answer($from, $seconds) // return;
    warn($_ =~ s/\n\z//r . "\n") for $result->{warnings}->@*;
    die($result->{error} =~ s/\n\z//r . "\n") if defined($result->{error});
    return $result->{values};
}

# Starts $work unless the last one is still under way. Returns what is wrong with that one, or ''.
sub in_background ($key, $seconds, $work) {
    my ($slot, $stuck) = _look($key, 1, $seconds);
    my $path = "$RUN/$key.error";
    my $error = $stuck ? "no progress for $seconds s\n" : trusted(read_file($path) // '');
    my $keep = sub ($result) {
        return unlink($path) if !defined($result->{error});
        open(my $file, '>', $path) or return;
        print({$file} $result->{error});
        return close($file);
    };
    _spawn($key, $slot, undef, $work, $keep) if $slot;
    return $error;
}

1;
