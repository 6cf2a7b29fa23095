#!/usr/bin/perl -T
# A long-lived process of a Proxmox VE node, in taint mode like its own. Each line of input is a call of the storage
# layer, and each line of output its result or error, and its warnings. A task is a process of its own, which makes
# one call, or with `more` all up to the next one without that.

use v5.36;

use B ();
use JSON::PP;
use POSIX ();

use PVE::API2::Storage::Config;
use PVE::RESTEnvironment;
use PVE::Storage;

local $ENV{PATH} = '/usr/sbin:/usr/bin:/sbin:/bin';
delete @ENV{qw(IFS CDPATH ENV BASH_ENV)};
open(my $answers, '>&', \*STDOUT) or die "$!\n";
open(STDOUT, '>', '/dev/null') or die "$!\n";
$answers->autoflush(1);

# As `pvesm import` does, which runs without taint mode.
sub receive ($volid, $stream) {
    open(my $file, '<', $stream) or die "$stream: $!\n";
    $file->untaint;
    return PVE::Storage::volume_import(PVE::Storage::config(), $file, $volid, 'raw+size', undef, undef, 0, 0);
}

sub perform ($name, @arguments) {
    return PVE::API2::Storage::Config->$name(@arguments) if $name =~ /\A(?:create|update)\z/;
    return $$ if $name eq 'pid';
    return receive(@arguments) if $name eq 'receive';
    return PVE::Storage->can($name)->(PVE::Storage::config(), @arguments);
}

# Proxmox VE decodes its parameters, so even a string of ASCII has Perl's UTF-8 flag. Numbers stay numbers.
sub decoded ($value) {
    return [map { decoded($_) } @$value] if ref($value) eq 'ARRAY';
    return { map { decoded($_) } %$value } if ref($value) eq 'HASH';
    utf8::upgrade($value) if !ref($value) && B::svref_2object(\$value)->FLAGS & B::SVf_POK;
    return $value;
}

sub next_call () {
    my $line = <STDIN> // return;
    return decoded(decode_json(($line =~ /(.*)/)[0]));    # the API untaints its parameters, too
}

sub answer ($call) {
    my @warnings;
    local $SIG{__WARN__} = sub ($text) { push(@warnings, "$text") };
    local $ENV{PVE_MIGRATED_FROM} = $call->{migrated_from} // '';
    local $ENV{LXC_NAME} = $call->{container} // '';
    no warnings 'redefine';
    local *PVE::RESTEnvironment::is_worker = sub (@) { $call->{task} };
    local *PVE::RESTEnvironment::get = sub (@) { +{ type => 'priv' } } if $call->{api};
    my @logged;
    local *PVE::RESTEnvironment::log_warn = sub ($text) { push(@logged, $text) };
    local $0 = "task UPID:node:00000001:00000001:00000001:$call->{worker}:root\@pam:" if $call->{worker};
    open(my $log, '>', \(my $printed = '')) or die "$!\n";
    my $output = $call->{worker} ? select($log) : select();
    my $result = eval { perform($call->{name}, $call->{arguments}->@*) };
    my $error = "$@";
    select($output);
    say {$answers} encode_json(
        { result => $result, error => $error, warnings => \@warnings, logged => \@logged, printed => $printed });
}

while (my $call = next_call()) {
    if (!$call->{task}) {
        answer($call);
    } elsif (my $task = fork() // die "$!\n") {
        waitpid($task, 0);
        say {$answers} encode_json({ ended => $? });
    } else {
        answer($call);
        answer($call) while $call->{more} && ($call = next_call());
        POSIX::_exit(0);
    }
}
