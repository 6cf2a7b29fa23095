package Distcloud::Proxmox::Settings;

# What a guest's configuration says about its start. All functions take its text, which another cluster has written.

use v5.36;

use List::Util qw(any uniq);

use Distcloud::Proxmox::System qw(read_file);

my $DEVICE_KEY = join('|', qw(amd-sev cdrom dev hostpci hostusb intel-tdx ivshmem parallel serial usb virtiofs));

# [key, value] of all that a start can use. That includes pending changes, and whatever follows a heading that is not
# certainly a snapshot's: Proxmox VE skips a line that it does not understand.
sub _live ($config) {
    my ($is_snapshot, @settings);
    for my $line (split(/\n/, $config)) {
        $is_snapshot = $line =~ /\A\[(?!pending\])[a-z][\w-]+\]\s*\z/aai if $line =~ /\A\[/;
        my ($key, $value) = $line =~ /\A([a-z][\w.-]*)(?::|\s*=)\s*(.*?)\s*\z/ or next;
        push(@settings, [$key, $value]) if !$is_snapshot;
    }
    return @settings;
}

sub _current ($config, $key) {
    return (map { $_->[1] } grep { $_->[0] eq $key } _live($config =~ s/^\[.*//msr))[-1] // '';
}

# A start applies the pending changes first. '' if the key is not set then.
sub at_next_start ($config, $key) {
    my $value = '';
    for my $setting (_live($config)) {
        $value = $setting->[1] if $setting->[0] eq $key;
        $value = '' if $setting->[0] eq 'delete' && any { /\A!?\Q$key\E\z/ } split(/[\s,;]+/, $setting->[1]);
    }
    return $value;
}

# The key and value of the present hard disk that is this volume, if there is one.
sub hard_disk ($config, $volid) {
    for my $setting (grep { $_->[0] =~ /\A(?:ide|sata|scsi|virtio)\d+\z/a } _live($config =~ s/^\[.*//msr)) {
        my %options = map { s/\A(?:file|volume)=//r => 1 } split(/,/, $setting->[1]);
        return @$setting if $options{$volid} && !$options{'media=cdrom'};
    }
    return;
}

sub _is_on ($config, $key) {
    return _current($config, $key) =~ /\A(?:1|on|yes|true)\z/i ? 1 : 0;
}

# {name, onboot, template, order, up}. The last two are from `startup`, and undef if that lacks them.
sub summary ($config) {
    my %startup = map { /\A(?:order=)?(\d+)\z/a ? (order => $1) : /\Aup=(\d{1,9})\z/a ? (up => $1) : () }
        split(/,/, _current($config, 'startup'));
    my ($name) = (_current($config, 'name') || _current($config, 'hostname')) =~ /\A([\w.-]+)/a;
    return { name => $name, %startup{qw(order up)}, map { $_ => _is_on($config, $_) } qw(onboot template) };
}

sub _claim ($key, $value) {
    return [args => 'it has args'] if $key eq 'args';
    return [hookscript => "it has the hook script $value"] if $key eq 'hookscript';
    return [lxc => "it has the LXC option $key"] if $key =~ /\Alxc[.]/ && $key ne 'lxc.environment.runtime';
    return [snippet => 'it has cloud-init snippets'] if $key eq 'cicustom';
    return if $key =~ /\Aserial/ && $value eq 'socket';
    return if $key =~ /\Ausb/ && $value =~ /\A(?:usb3=\w+,)?(?:host=)?spice(?:,usb3=\w+)?\z/i;
    return [device => "it uses a device of its host ($key)"]
        if $key =~ /\A(?:$DEVICE_KEY)\d*\z/ || ($key =~ /\A(?:ide|sata|scsi)\d/ && $value =~ /(?:\A|,)(?:file=|volume=)?cdrom(?:,|\z)/);
    return;
}

# [kind, text] of each setting that runs a program on the node, or hands the guest a part of it.
sub claims ($config) {
    return map { _claim(@$_) } _live($config);
}

# [kind, text] of all that the guest names, and this node lacks.
sub lacks ($config) {
    my %interfaces = map { $_ => 1 } (read_file('/proc/net/dev') // '') =~ /^\s*([^\s:]+):/mg;
    my $models = read_file('/etc/pve/virtual-guest/cpu-models.conf') // '';
    my @settings = _live($config);
    my @bridges = map { $_->[1] =~ /(?:\A|,)bridge=([^,]+)/ } grep { $_->[0] =~ /\Anet\d+\z/ } @settings;
    my @processors = map { $_->[1] =~ /(?:\A|,)(?:cputype=)?custom-([^,]+)/ } grep { $_->[0] eq 'cpu' } @settings;
    return (map { [bridge => "this node has no bridge $_"] } grep { !$interfaces{$_} } uniq(@bridges)),
        map { [cpu => "this cluster has no CPU model $_"] } grep { $models !~ /^cpu-model:\s*\Q$_\E\s*$/m } uniq(@processors);
}

# The lock that keeps it from starting, or undef. A start resumes a suspended guest.
sub locked_by ($config) {
    return ($config =~ /^lock:\s*(?!suspended)(\w+)/m)[0];
}

# $onboot is 0 or 1. The description stays in front, and the snapshots stay as they are.
sub with_onboot ($config, $onboot) {
    return $config if _is_on($config, 'onboot') == $onboot;
    my ($description, $current, $sections) = $config =~ /\A((?:#[^\n]*\n)*)(.*?)(^\[.*|)\z/ms;
    return "${description}onboot: $onboot\n" . ($current =~ s/^onboot:.*\n?//mgr) . $sections;
}

# Otherwise the node's next boot would start a guest whose claims nobody has looked at.
sub without_onboot ($config) {
    return $config if !claims($config) || !any { $_->[0] eq 'onboot' && $_->[1] ne '0' } _live($config);
    return $config =~ s/^onboot:.*/onboot: 0/mgr;
}

1;
