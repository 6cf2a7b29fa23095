package Distcloud::Proxmox::Catalog;

# What the catalog last knew of files. Unlike a stat, asking recovers no file, fences no writer and waits for no home.
# Nothing that changes or copies a disk may rely on these sizes.
#
# An entry has mode, size, used and ctime. If the catalog could be asked, it also has ino, is_damaged, and:
#
#   is_open   a writer has the file open
#   is_old    its writer does not answer or is gone, so even a lookup of the file can do harm
#   waits     for its home, or for a takeover
#   note      what set_note() has stored, or ''

use v5.36;

use Fcntl qw(O_DIRECTORY O_RDONLY S_ISLNK);
use File::Basename qw(basename dirname);
use POSIX ();

use Distcloud::Proxmox::System qw(as_bytes names_in trusted);

# From common/wire/ioctls.h and last_known.h.
my $IOCTL_LAST_KNOWN = 0xfff8_dc44;
my ($OPEN, $OLD, $WAITS, $DAMAGED) = (2, 4, 16, 128);
my $RECORDS_AT = 1328;

my $NOTE = 'user.distcloud.image';
my %SETXATTR = (x86_64 => 188, aarch64 => 5);    # Perl has no such function

# Entries by name, or undef for a directory on another file system, and until an upgrade from 0.3.0 is finished.
sub _ask ($directory, $name, $depth) {
    my ($cursor, $more, $handle, %entries) = ('', 1);
    if (!sysopen($handle, $directory, O_RDONLY | O_DIRECTORY)) {
        return $!{ENOENT} || $!{ENOTDIR} ? {} : die "cannot open $directory: $!\n";
    }
    while ($more) {
        my $call = pack('a32 L x12 Z1024 Z256 x15048', $cursor, $depth, as_bytes($name), $NOTE);
        if (!ioctl($handle, $IOCTL_LAST_KNOWN, $call)) {
            return {} if $!{ENOENT} || $!{ESTALE};
            return if $!{ENOTTY} || $!{ENOSYS};
            die "cannot ask the catalog about $directory: $!\n";
        }
        ($cursor, my $refusal, $more, my $bytes) = unpack('a32 x4 L L L', trusted($call));
        return if $refusal;
        my @fields = unpack('(Q< Q< Q< x8 Q< L< x8 L< x4 S</a S</x S</a)*', substr(trusted($call), $RECORDS_AT, $bytes));
        while (my ($ino, $size, $used, $ctime_ns, $mode, $flags, $below, $note) = splice(@fields, 0, 8)) {
            $entries{$below} = { mode => $mode, size => $size, used => $used, ctime => int($ctime_ns / 1e9), note => $note };
            $entries{$below}->@{qw(ino is_open is_old waits is_damaged)} = ($ino, map { $flags & $_ } $OPEN, $OLD, $WAITS, $DAMAGED);
        }
    }
    return \%entries;
}

sub _stat ($path) {
    my @stat = stat($path) or return;
    my ($mode, $size, $ctime, $blocks) = map { int(trusted($_)) } @stat[2, 7, 10, 12];
    return { mode => $mode, size => $size, used => $blocks * 512, ctime => $ctime };
}

# The entries of a directory by name; none if it does not exist. Symbolic links are followed, by a stat.
sub entries ($directory) {
    my $known = _ask($directory, '', 1);
    my %entries;
    for my $name ($known ? grep { length } keys %$known : names_in($directory)) {
        $entries{$name} = ($known && !S_ISLNK($known->{$name}{mode}) ? $known->{$name} : _stat("$directory/$name")) // next;
    }
    return \%entries;
}

# The entries down to that depth, by their paths below the directory, and never by a stat. Undef if the catalog cannot be asked.
sub known ($directory, $depth) {
    return scalar(_ask($directory, '', $depth));
}

# One file's entry. It is empty if the catalog has none, or cannot be asked.
sub entry ($path) {
    return (_ask(dirname($path), basename($path), 0) // {})->{''} // {};
}

# An extended attribute, which follows the file through renames. This looks the file up.
sub set_note ($path, $text) {
    my $call = $SETXATTR{ (POSIX::uname())[4] } // die "this processor is not supported\n";
    syscall($call, my $file = "$path", my $name = $NOTE, my $value = trusted($text), length(trusted($text)), 0) == 0
        or die "cannot set the attribute $NOTE of $path: $!\n";
    return;
}

1;
