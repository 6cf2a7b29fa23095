package PVE::RESTEnvironment;

use v5.36;

sub is_worker ($class) {
    return 0;
}

1;
