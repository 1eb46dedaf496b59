# Locks, live migration, and failures of QEMU and of nodes.
use strict;
use warnings;

use Test::More;

use Fixture qw(:all);
use PVE::Storage::Custom::Sheepdog::Command qw(dog poll);

my ($one, $two, $three) = map { host($_) } 0 .. 2;
my $disk = $PLUGIN->alloc_image('ha', $one, 100, 'raw', undef, 4096);
my ($volume, $vdi) = ("ha:$disk", "ha.$disk");

my $source = start_vm($two, $volume, 'legacy');
ok vm_io($source, 'write -P 1 0 1M'), 'a VM with -drive writes';
ok !vm_io($source, 'read -P 2 0 1M'), 'the test detects wrong data';
is dog($one, [qw(vdi lock show), $vdi])->{holder}, 'proxmox', 'the VM holds the lock';
$PLUGIN->volume_snapshot($two, 'ha', $disk, 'first');
refused_in_use free_image => 'ha', $one, $disk;
refused_in_use create_base => 'ha', $one, $disk;
refused_in_use rename_volume => $one, 'ha', $disk, 101;
refused_in_use volume_snapshot_rollback => $one, 'ha', $disk, 'first';
is_deeply vdis('ha.*'), [$vdi, "$vdi\@first"], 'these change nothing';

my $vm = start_vm($three, $volume);
ok vm_io($source, 'write -P 2 0 1M'), 'live migration: the source writes while the target is attached';
stop_vm($source);
$PLUGIN->deactivate_volume('ha', $two, $disk);
ok await_connections($vdi, 1), 'the target keeps the lock';
ok vm_io($vm, 'read -P 2 0 1M') && vm_io($vm, 'flush'), 'and reads what the source wrote';

node(kill => 2);
vm_submit($vm, 'write -P 3 0 1M');
refused 'a stopped node', qr/connect|reach/, status => 'ha', $three, {};
node(start => 2);
ok vm_result($vm) && vm_io($vm, 'flush'), 'a write waits for the restart of its node';

node(pause => 2);
stop_vm($vm, 'KILL');
refused 'to wait for a hung node', qr/timed out|reply/, status => 'ha', $three, {};
refused 'to wait beyond its timeout', qr/timed out after 0.2/, volume_size_info => $three, 'ha', $disk, 0.2;
{
    local $SIG{ALRM} = sub { die "task aborted\n" };
    alarm 1;
    refused 'to ignore an aborted task', qr/task aborted/, list_images => 'ha', $three;
}
is wait, -1, 'no dog is left running';
node(kill => 2);
ok await_connections($vdi, 0), 'HA: the cluster notices the failed host';
ok poll(60, sub { eval { ($PLUGIN->status('ha', $one, {}))[3] } || 0 }), 'the storage is active on the others';
$vm = start_vm($two, $volume);
ok vm_io($vm, 'read -P 3 0 1M') && vm_io($vm, 'write -P 4 0 1M'), 'the VM restarts on another host';

dog($one, [qw(vdi lock unlock), $vdi]);
ok !vm_io($vm, 'write -P 5 0 1M'), 'breaking the lock fences the VM';
refused 'a fenced volume', qr/dog vdi lock readmit \Q$vdi\E proxmox/, activate_volume => 'ha', $one, $disk;
stop_vm($vm, 'KILL');
dog($one, [qw(vdi lock readmit), $vdi, 'proxmox']);
for my $command (['take', $vdi], ['transfer', $vdi, 'other']) {
    dog($one, [qw(vdi lock), @$command]);
    refused "a foreign lock ($command->[0])", qr/locked outside/, $_ => 'ha', $one, $disk
        for qw(activate_volume free_image);
    dog($one, [qw(vdi lock unlock), $vdi]);
}

stop_vm(start_vm($two, $volume), 'KILL');
ok await_connections($vdi, 0) && dog($one, [qw(vdi lock show), $vdi])->{locked}, 'a killed QEMU leaves its lock';
$PLUGIN->volume_snapshot_rollback($one, 'ha', $disk, 'first');
ok io($two, $volume, 'read -P 1 0 1M'), 'that does not block a rollback';
stop_vm(start_vm($two, $volume), 'KILL');
is $PLUGIN->rename_volume($one, 'ha', $disk, 101), 'ha:vm-101-disk-0', 'or a rename';
stop_vm(start_vm($two, 'ha:vm-101-disk-0'), 'KILL');
$PLUGIN->free_image('ha', $one, 'vm-101-disk-0');
is_deeply vdis('ha.*'), [], 'or freeing the volume';

done_testing;
