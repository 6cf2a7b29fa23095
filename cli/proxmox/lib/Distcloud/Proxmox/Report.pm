package Distcloud::Proxmox::Report;

# What `move --all` and `--check` print about the guests of Site.pm and Failover.pm.

use v5.36;

use Encode qw(decode encode);
use JSON::PP ();
use List::Util qw(any uniq);

use Distcloud::Proxmox::Site;
use Distcloud::Proxmox::System qw(json);

# Another cluster has chosen parts of it. This is UTF-8 without control characters.
sub shown ($text) {
    utf8::encode($text) if !utf8::downgrade($text, 1);
    return encode('UTF-8', decode('UTF-8', $text) =~ s/([\p{Cc}\p{Cf}])/sprintf('\\x%02x', ord($1))/ger);
}

sub _type ($guest) {
    return $guest->{type} && ($guest->{type} eq 'lxc' ? 'container' : 'vm');
}

sub _reasons ($guest) {
    return join('; ', uniq(map { $_->[1] } $guest->{obstacles}->@*));
}

sub _takeover ($guest) {
    return $guest->{takeover_s}
        ? "the move causes it once the home has been silent for $guest->{takeover_s} s"
        : 'only distcloud durability takeover causes it';
}

sub _is_stopped_by_ha ($guest) {
    return ($guest->{ha} // '') eq 'stopped';
}

sub _outlook ($guest) {
    my $verdict = Distcloud::Proxmox::Site::verdict($guest);
    return 'would not start: ' . _reasons($guest) if $verdict eq 'fails';
    return 'would need a takeover: ' . _takeover($guest) if $verdict eq 'takeover';
    return 'would be moved, as a template' if $guest->{template};
    return $guest->{onboot} ? 'would start' : 'would stay off: ' . (_is_stopped_by_ha($guest) ? 'HA keeps it stopped' : 'it has no onboot');
}

sub table (@guests) {
    my $row = "%-9s  %-9s  %-20s  %s\n";
    my $text = sprintf($row, qw(VMID TYPE NAME HERE));
    for my $guest (@guests) {
        my $number = $guest->{number} // $guest->{vmid};
        my $where = $guest->{record} && $guest->{record}{state} eq 'done' ? "has arrived as $number, and "
            : $number != $guest->{vmid} ? "becomes $number, and " : '';
        $text .= sprintf($row, $guest->{vmid}, _type($guest) // '-', $guest->{name} // '-', shown($where . _outlook($guest)));
    }
    return $text;
}

sub _lines (@lines) {
    return join('', map { shown($_) . "\n" } @lines);
}

sub _notes ($guest) {
    return $guest->{record} ? $guest->{record}{notes}->@* : ();
}

sub moved ($guest) {
    return _lines("guest $guest->{vmid} is not moved: $guest->{error}") if !$guest->{record};
    return _lines("guest $guest->{vmid} is now $guest->{record}{vmid} on $guest->{record}{node}",
        map { "- $_" } uniq(map { $_->[1] } $guest->{obstacles}->@*), _notes($guest));
}

sub started ($guest) {
    my %what = (started => 'is started', runs => 'runs already', held => 'is not started: ' . _reasons($guest));
    return _lines("$guest->{record}{vmid} " . ($what{ $guest->{start} } // "has failed to start: $guest->{error}"));
}

sub _numbers (@guests) {
    return join(' ', map { $_->{record} ? $_->{record}{vmid} : $_->{vmid} } @guests);
}

sub summary (@guests) {
    my @moved = grep { $_->{record} } @guests;
    my @stayed = grep { !$_->{record} } @guests;
    my @idle = grep { ($_->{start} // '') =~ /\A(?:held|failed)\z/ } @guests;
    my @stopped = grep { $_->{is_off} && _is_stopped_by_ha($_) } @guests;
    my @manual = grep { $_->{is_off} && !_is_stopped_by_ha($_) } @guests;
    return _lines(
        @moved . ' of ' . @guests . ' guests are in this cluster.',
        @stayed ? 'Not moved: ' . _numbers(@stayed) . '. Remove the causes, and repeat the command.' : (),
        @idle ? 'Not started: ' . _numbers(@idle) . '. Check their configurations, and start them yourself.' : (),
        @manual ? 'Left off, without onboot: ' . _numbers(@manual) . '. Start those that you need.' : (),
        @stopped ? 'Left off, as HA kept them stopped: ' . _numbers(@stopped) . '.' : (),
        @moved ? 'The old cluster still lists those that have moved. Remove each there with qm destroy or pct destroy, and --purge.' : (),
        (any { $_->{record}{leaves_disks} } @moved)
            ? 'That also deletes the disks that stay behind, so first save what you need of them.' : (),
    );
}

sub _number ($number) {
    return defined($number) ? 0 + $number : undef;
}

sub _object ($guest, $is_check) {
    my %object = (
        vmid => _number($guest->{vmid}),
        directory => shown($guest->{source}),
        type => scalar(_type($guest)),
        name => $guest->{name},
        ha => $guest->{ha},
        obstacles => [map { +{ kind => $_->[0], text => shown($_->[1]) } } $guest->{obstacles}->@*],
        map { $_ => $guest->{$_} ? JSON::PP::true : JSON::PP::false } qw(onboot template),
    );
    return { %object, verdict => Distcloud::Proxmox::Site::verdict($guest), takeover_s => _number($guest->{takeover_s}) }
        if $is_check;
    return {
        %object,
        new_vmid => _number($guest->{record} && $guest->{record}{vmid}),
        notes => [map { shown($_) } _notes($guest)],
        start => $guest->{start},
        error => $guest->{error} && shown($guest->{error}),
    };
}

sub as_json ($is_check, @guests) {
    return json()->encode({ guests => [map { _object($_, $is_check) } @guests] });
}

1;
