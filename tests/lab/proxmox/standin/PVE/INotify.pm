package PVE::INotify;

use v5.36;

use POSIX ();

sub nodename () {
    return (POSIX::uname())[1];
}

1;
