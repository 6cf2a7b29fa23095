package PVE::Cluster;

# Stands in for the cluster file system of Proxmox VE, also beside its real storage layer: /etc/pve is a plain directory.

use v5.36;

use Exporter qw(import);
use Fcntl qw(:flock);
use JSON::PP;
use Time::HiRes ();

our @EXPORT_OK = qw(cfs_lock_file cfs_read_file cfs_register_file cfs_write_file);

my %codecs;

sub _read ($name) {
    open(my $file, '<', "/etc/pve/$name") or return '';
    local $/ = undef;
    return ((<$file> // '') =~ /(.*)/s)[0];
}

sub cfs_register_file ($name, $parse, $print = undef) {
    $codecs{$name} = { parse => $parse, print => $print };
    return;
}

sub cfs_read_file ($name) {
    return $codecs{$name}{parse}->("/etc/pve/$name", _read($name));
}

sub cfs_write_file ($name, $content) {
    my $text = $codecs{$name}{print}->("/etc/pve/$name", $content);
    open(my $file, '>', "/etc/pve/$name.new") or die "$name: $!\n";
    print {$file} $text;
    close($file) or die "$name: $!\n";
    return rename("/etc/pve/$name.new", "/etc/pve/$name");
}

# A failure is left in $@. The cluster waits 10 s unless it is told otherwise.
sub cfs_lock_file ($name, $timeout, $code, @arguments) {
    open(my $lock, '>', "/etc/pve/.lock-$name") or die "$name: $!\n";
    my $end = time() + ($timeout || 10);
    my $locked = sub {
        until (flock($lock, LOCK_EX | LOCK_NB)) {
            die "got lock request timeout\n" if time() > $end;
            Time::HiRes::sleep(0.05);
        }
        return $code->(@arguments);
    };
    return scalar(eval { $locked->() });
}

sub cfs_lock_storage ($storeid, @more) {
    return cfs_lock_file("storage-$storeid", @more);
}

sub cfs_update (@) {
    return;
}

sub get_clinfo () {
    return decode_json(_read('.members'));
}

sub check_cfs_quorum ($quiet = 0) {
    return get_clinfo()->{cluster}{quorate} || ($quiet ? 0 : die "no quorum\n");
}

sub get_vmlist () {
    my %guests;
    for (glob('/etc/pve/nodes/*/*/*.conf')) {
        $guests{$3} = { node => $1, type => $2 eq 'lxc' ? 'lxc' : 'qemu' } if m{([^/]+)/([^/]+)/(\d+)[.]conf\z};
    }
    return { ids => \%guests };
}

1;
