#!/usr/bin/perl -T
# Stands in for `qm` and `pct` of Proxmox VE: status VMID, and start VMID. A start activates the guest's volumes through
# the storage layer, and adds "VMID TIME" to /etc/pve/started, which makes the guest count as running.

use v5.36;

use Time::HiRes qw(time);

use PVE::INotify;
use PVE::RESTEnvironment;
use PVE::Storage;

sub text_of ($path) {
    open(my $file, '<', $path) or return;
    local $/ = undef;
    return (<$file> =~ /(.*)/s)[0];
}

local $ENV{PATH} = '/usr/sbin:/usr/bin:/sbin:/bin';
my ($verb, $vmid) = "@ARGV" =~ /\A(status|start) (\d+)\z/ or die "usage: $0 status|start VMID\n";
my $path = join('/', '/etc/pve/nodes', PVE::INotify::nodename(), $0 =~ /pct\z/ ? 'lxc' : 'qemu-server', "$vmid.conf");
my $config = (text_of($path) // die "$path does not exist\n") =~ s/^\[.*//msr;
my $runs = (text_of('/etc/pve/started') // '') =~ /^$vmid /m;
if ($verb eq 'status') {
    say 'status: ', $runs ? 'running' : 'stopped';
    exit(0);
}
die "$vmid runs already\n" if $runs;
die "$vmid finds too little memory\n" if $config =~ /^memory: \d{7}/m;
no warnings 'redefine';
local *PVE::RESTEnvironment::is_worker = sub (@) { 1 };
PVE::Storage::activate_volumes(PVE::Storage::config(), [$config =~ m{^\w+: (\w+:\d+/[^,\n]+)}mg]);
open(my $log, '>>', '/etc/pve/started') or die "$!\n";
say {$log} "$vmid ", time();
close($log) or die "$!\n";
