package PVE::RESTEnvironment;

use v5.36;

sub get (@) {
    return { type => 'cli' };
}

sub is_worker ($class) {
    return 0;
}

sub log_warn ($text) {
    return print STDERR "WARN: $text\n";
}

1;
