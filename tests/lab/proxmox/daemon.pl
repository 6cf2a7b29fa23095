#!/usr/bin/perl -T
# A long-lived process of a Proxmox VE node, in taint mode like its own. Each line of input is a call of the storage
# layer, and each line of output its result or error, and its warnings.

use v5.36;

use JSON::PP;

use PVE::API2::Storage::Config;
use PVE::RESTEnvironment;
use PVE::Storage;

local $ENV{PATH} = '/usr/sbin:/usr/bin:/sbin:/bin';
delete @ENV{qw(IFS CDPATH ENV BASH_ENV)};
open(my $answers, '>&', \*STDOUT) or die "$!\n";
open(STDOUT, '>', '/dev/null') or die "$!\n";
$answers->autoflush(1);

sub perform ($name, @arguments) {
    return PVE::API2::Storage::Config->$name(@arguments) if $name =~ /\A(?:create|update)\z/;
    return PVE::Storage->can($name)->(PVE::Storage::config(), @arguments);
}

while (my $line = <STDIN>) {
    my $call = decode_json(($line =~ /(.*)/)[0]);    # the API untaints its parameters, too
    my @warnings;
    local $SIG{__WARN__} = sub ($text) { push(@warnings, "$text") };
    local $ENV{PVE_MIGRATED_FROM} = $call->{migrated_from} // '';
    local $ENV{LXC_NAME} = $call->{container} // '';
    no warnings 'redefine';
    local *PVE::RESTEnvironment::is_worker = sub (@) { $call->{task} };
    my $result = eval { perform($call->{name}, $call->{arguments}->@*) };
    say {$answers} encode_json({ result => $result, error => "$@", warnings => \@warnings });
}
