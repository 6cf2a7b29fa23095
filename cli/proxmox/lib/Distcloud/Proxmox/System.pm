package Distcloud::Proxmox::System;

# The node's mounts, whole files, and the command distcloud. A function that fails dies with a line for the user.

use v5.36;

use Exporter qw(import);
use Fcntl qw(O_CREAT O_RDONLY O_TRUNC O_WRONLY);
use File::Basename qw(dirname);
use IO::Handle;
use JSON::PP;
use POSIX ();

our @EXPORT_OK = qw(distcloud json mount_of mounts names_in read_file sync_directory trusted write_file);

sub json () {
    return JSON::PP->new->canonical->pretty->latin1;    # bytes stay as they are
}

# For what only root can have written. Names that others may have chosen are matched against a pattern instead.
sub trusted ($text) {
    return ($text =~ /\A(.*)\z/s)[0];
}

# Returns undef if there is no such file.
sub read_file ($path) {
    open(my $file, '<', $path) or return $!{ENOENT} ? () : die "cannot read $path: $!\n";
    my $text = do { local $/ = undef; <$file> };
    close($file) or die "cannot read $path: $!\n";
    return $text // '';
}

sub sync_directory ($path) {
    sysopen(my $directory, $path, O_RDONLY) or die "cannot open $path: $!\n";
    $directory->sync or die "cannot sync $path: $!\n";
    return;
}

# Replaces the file whole and durably. Only root can read it.
sub write_file ($path, $text) {
    my $part = trusted("$path." . (POSIX::uname())[1] . ".$$");
    sysopen(my $file, $part, O_WRONLY | O_CREAT | O_TRUNC, oct(600)) or die "cannot create $part: $!\n";
    if (!(print({$file} $text) && $file->flush && $file->sync && close($file) && rename($part, $path))) {
        my $error = "$!";
        close($file);
        unlink($part);
        die "cannot write $path: $error\n";
    }
    sync_directory(dirname($path));
    return;
}

# The entries of a directory, sorted; none if it does not exist. No name can hold a slash, so they are untainted.
sub names_in ($path) {
    my $directory;
    if (!opendir($directory, $path)) {
        return if $!{ENOENT} || $!{ENOTDIR};
        die "cannot list $path: $!\n";
    }
    my @names = sort map { trusted($_) } grep { !/\A[.][.]?\z/ } readdir($directory);
    return @names;
}

sub _mount_table () {
    my %at;
    for my $line (split(/\n/, trusted(read_file('/proc/self/mountinfo')))) {
        my ($device, $path, $type, $source) = $line =~ /\A\S+ \S+ (\S+) \S+ (\S+) .*? - (\S+) (\S*)/ or next;
        $path =~ s/\\([0-7]{3})/chr(oct($1))/ge;
        # As mount_is_ours() in common/config/mount_type.h.
        my $ours = $type eq 'fuse.distcloud' || ($type eq 'fuse.glusterfs' && $source =~ /\Adistcloud@/);
        $at{$path} = { path => $path, device => $device, ours => $ours };
    }
    return \%at;
}

# The mount points of datastores. Like mount_of(), this asks no file system, so it cannot hang.
sub mounts () {
    my @paths = sort map { $_->{path} } grep { $_->{ours} } values _mount_table()->%*;
    return @paths;
}

# {path, device} of the datastore that has this path, or undef.
sub mount_of ($path) {
    my $at = _mount_table();
    $path = dirname($path) while !$at->{$path} && $path =~ m{\A/.};
    return $at->{$path} && $at->{$path}{ours} ? $at->{$path} : undef;
}

# Runs the command without a shell, and returns its answer. Dies with what it said if it fails.
sub distcloud (@arguments) {
    local $ENV{PATH} = '/usr/local/sbin:/usr/sbin:/sbin:/usr/bin:/bin';
    delete local @ENV{qw(IFS CDPATH ENV BASH_ENV)};
    open(my $errors, '+>', undef) or die "cannot make a temporary file: $!\n";
    pipe(my $from, my $to) or die "cannot make a pipe: $!\n";
    my $pid = fork() // die "cannot run distcloud: $!\n";
    if (!$pid) {
        POSIX::dup2(fileno($to), 1);
        POSIX::dup2(fileno($errors), 2);
        POSIX::dup2(POSIX::open('/dev/null'), 0);
        my $why = eval { exec({'distcloud'} 'distcloud', '--json', @arguments) or "$!" } // $@;
        syswrite($errors, "cannot run distcloud: $why");
        POSIX::_exit(127);
    }
    close($to);
    my $answer = do { local $/ = undef; <$from> };
    waitpid($pid, 0);
    my $status = $?;
    seek($errors, 0, 0);
    my $said = join(' ', split(' ', do { local $/ = undef; <$errors> // '' }));
    close($errors);
    die(($said || "distcloud @arguments: ended with wait status $status") . "\n") if $status;
    return JSON::PP->new->decode(trusted($answer));
}

1;
