package Distcloud::Proxmox::Firewall;

# Whether a guest's firewall rules would work in this cluster. Proxmox VE starts the guest either way: it drops a rule
# with an unknown alias or IP set, takes an unknown security group for empty, and filters nothing while the datacenter's
# firewall is off. Only names are compared, and not what they stand for.

use v5.36;

use List::Util qw(uniq);

use Distcloud::Proxmox::System qw(read_file);

my $NAME = qr/[a-z][\w-]+/aai;
my %NOUN = (alias => 'firewall alias', ipset => 'IP set', group => 'security group');

# [kind, scope, name] if the address is a name. The scope is '' if it has none.
sub _reference ($address) {
    my ($plus, $scope, $name) = $address =~ m{\A([+]?)(?:(dc|guest|sdn)/)?($NAME)\z} or return;
    return [$plus ? 'ipset' : 'alias', $scope // '', $name];
}

# A rule that begins with "|" is disabled.
sub _references_of_rule ($rule) {
    return if $rule =~ /\A[|]/;
    my ($group) = $rule =~ /\Agroup\s+(\S+)/i;
    return [group => 'dc', $group] if defined($group);
    return map { _reference($_) } $rule =~ /\s--?(?:source|dest)\s+(\S+)/g;
}

# Of a guest's or the cluster's file: {is_on}, the names that it {defines} by kind and in lower case, and its {references}.
sub _parse ($text) {
    my %file = (is_on => 0, defines => {}, references => []);
    my $section = '';
    for my $line (map { s/#.*//sr =~ s/\A\s+|\s+\z//gr } split(/\n/, $text // '')) {
        if (my ($heading, $name) = $line =~ /\A\[(\w+)(?:\s+(\S+))?\]\z/a) {
            $section = lc($heading);
            $file{defines}{$section}{ lc($name) } = 1 if defined($name);
            next;
        }
        my ($enable) = $line =~ /\Aenable:\s*(\d+)\z/ai;
        $file{is_on} = $enable == 1 ? 1 : 0 if $section eq 'options' && defined($enable);    # a larger one lasts a minute
        $file{defines}{alias}{ lc($line =~ s/\s.*//sr) } = 1 if $section eq 'aliases';
        push($file{references}->@*, _references_of_rule($line)) if $section eq 'rules';
        push($file{references}->@*, _reference($line =~ s/\A!\s*//r)) if $section eq 'ipset';
    }
    return \%file;
}

sub _datacenter () {
    return _parse(scalar(read_file('/etc/pve/firewall/cluster.fw')));
}

sub is_on_in_datacenter () {
    return _datacenter()->{is_on};
}

# The text of the rules of this cluster's guest, or undef.
sub rules_of ($vmid) {
    return scalar(read_file("/etc/pve/firewall/$vmid.fw"));
}

# The IP sets that SDN makes, asked for as the firewall does. That has none either if the call fails or does not exist yet.
sub _sdn_ipsets () {
    return eval { require PVE::RS::Firewall::SDN; PVE::RS::Firewall::SDN::config(undef, undef)->{ipset} } // {};
}

sub _is_defined ($guest, $datacenter, $kind, $scope, $name) {
    return 1 if $scope eq 'guest';    # that has moved with the rules
    return 1 if $scope eq '' && $guest->{defines}{$kind}{ lc($name) };
    return 1 if $scope ne 'sdn' && $datacenter->{defines}{$kind}{ lc($name) };
    return $kind eq 'ipset' && $scope ne 'dc' && exists(_sdn_ipsets()->{$name});
}

# [kind, text] of all that the rules need, and this cluster lacks. $was_on: the datacenter's firewall in the guest's
# former cluster, or undef if that is not known.
sub lacks ($rules, $was_on) {
    my $guest = _parse($rules);
    return if !$guest->{is_on};
    my $datacenter = _datacenter();
    return if !$datacenter->{is_on} && !$was_on;
    my @unknown = grep { !_is_defined($guest, $datacenter, @$_) } $guest->{references}->@*;
    return map { [firewall => $_] } $datacenter->{is_on} ? () : "the datacenter's firewall is off in this cluster",
        uniq(map { "this cluster has no $NOUN{ $_->[0] } $_->[2]" } @unknown);
}

1;
