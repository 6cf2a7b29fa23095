package Distcloud::Proxmox::System;

# The node's mounts, whole files, and other programs. A function that fails dies with a line for the user.

use v5.36;

use Exporter qw(import);
use Fcntl qw(O_CREAT O_RDONLY O_TRUNC O_WRONLY);
use File::Basename qw(dirname);
use Filesys::Df ();
use IO::Handle;
use JSON::PP;
use POSIX ();

our @EXPORT_OK = qw(as_bytes distcloud distcloud_report json mount_of mounts names_in on_mount project_of qemu_img
    read_file run_program space sync_directory sync_file trusted write_file);

sub json () {
    return JSON::PP->new->canonical->pretty->latin1;    # bytes stay as they are
}

# For what only root can have written. Names that others may have chosen are matched against a pattern instead.
sub trusted ($text) {
    return ($text =~ /\A(.*)\z/s)[0];
}

# The bytes that the kernel gets for a name. Proxmox VE decodes its parameters, so they have Perl's UTF-8 flag, even in
# ASCII. The flag spreads to any buffer that they are packed into, and a name with it differs from the same in a listing.
sub as_bytes ($text) {
    utf8::encode($text) if utf8::is_utf8($text);
    return $text;
}

# Returns undef if there is no such file.
sub read_file ($path) {
    open(my $file, '<', $path) or return $!{ENOENT} ? () : die "cannot read $path: $!\n";
    my $text = do { local $/ = undef; <$file> };
    close($file) or die "cannot read $path: $!\n";
    return $text // '';
}

sub sync_file ($path) {
    sysopen(my $file, $path, O_RDONLY) or die "cannot open $path: $!\n";
    $file->sync or die "cannot sync $path: $!\n";
    return;
}

sub sync_directory ($path) {
    return sync_file($path);
}

# The total, free and used bytes, as df shows them there.
sub space ($path) {
    my $df = Filesys::Df::df($path, 1) // die "cannot use $path: $!; see systemctl status distcloud\@access\n";
    return $df->@{qw(blocks bavail used)};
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
        $at{$path} = { path => $path, device => $device, ours => $ours, name => $source =~ s/\Adistcloud@//r };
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

# The same file by another mount point, if the node has several access servers. A path of another datastore or project
# stays as it is. Two datastores may have one name, so both mounts must also be in the node's configuration.
sub on_mount ($top, $path) {
    my ($from, $to) = map { mount_of($_) } $path, $top;
    return $path if !$from || !$to || $from->{path} eq $top || $from->{name} ne $to->{name};
    my $config = read_file('/etc/distcloud/distcloud.conf') // '';
    my %is_listed = map { s{/+\z}{}r => 1 } $config =~ m{^\h*access\d*\h*=\h*\d+\h+(/\S+)}mg;
    return $is_listed{$top} && $is_listed{ $from->{path} } ? $top . substr($path, length($from->{path})) : $path;
}

# The number of a directory's project, or 0 for the default one. Its inode tells, as in common/base/project.h.
sub project_of ($directory) {
    my $inode = (stat($directory))[1] // die "cannot use $directory: $!\n";
    return $inode >> 61 == 1 ? $inode >> 47 & 0x3fff : 0;
}

sub _temporary_file () {
    open(my $file, '+>', undef) or die "cannot make a temporary file: $!\n";
    return $file;
}

sub _drain ($file) {
    seek($file, 0, 0);
    my $text = do { local $/ = undef; <$file> // '' };
    close($file);
    return $text;
}

# Runs a program without a shell, and returns its output. Dies with what it said if it fails.
# $worst: the highest exit code that is no failure.
sub _run ($worst, $program, @arguments) {
    local $ENV{PATH} = '/usr/local/sbin:/usr/sbin:/sbin:/usr/bin:/bin';
    delete local @ENV{qw(IFS CDPATH ENV BASH_ENV)};
    my ($output, $errors) = (_temporary_file(), _temporary_file());    # a guest could inherit a pipe, and keep it open
    my $pid = fork() // die "cannot run $program: $!\n";
    if (!$pid) {
        POSIX::dup2(fileno($output), 1);
        POSIX::dup2(fileno($errors), 2);
        POSIX::dup2(POSIX::open('/dev/null'), 0);
        my $why = eval { exec({$program} $program, @arguments) or "$!" } // $@;
        syswrite($errors, "cannot run $program: $why");
        POSIX::_exit(127);
    }
    waitpid($pid, 0);
    my $status = $?;
    my ($answer, $said) = map { _drain($_) } $output, $errors;
    $said = join(' ', split(' ', $said =~ s/\A.*?^(?=\Q$program\E: )//msr));    # without the text that asks for consent
    die(($said || "$program @arguments: ended with wait status $status") . "\n") if $status & 0xff || $status >> 8 > $worst;
    return trusted($answer);
}

sub _answer (@call) {
    my $answer = _run(@call);
    return length($answer) ? JSON::PP->new->decode($answer) : {};
}

sub run_program ($program, @arguments) {
    return _run(0, $program, @arguments);
}

sub distcloud (@arguments) {
    return _answer(0, 'distcloud', '--json', @arguments);
}

# For a command that ends with 1 if what it shows is not healthy.
sub distcloud_report (@arguments) {
    return _answer(1, 'distcloud', '--json', @arguments);
}

sub qemu_img (@arguments) {
    return _answer(0, 'qemu-img', @arguments);
}

1;
