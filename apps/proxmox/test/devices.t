# Mapped volumes: containers, TPM state, and VMs with sheepdog-map. Runs with the stand-in and with real devices.
use strict;
use warnings;

use Fcntl qw(LOCK_EX SEEK_END);
use IO::File;
use Test::More;

use Fixture qw(:all);
use PVE::Storage::Custom::Sheepdog::Command qw(dog poll run);

my ($one, $two) = (host(0), host(1));
my $disk = $PLUGIN->alloc_image('ct', $one, 100, 'raw', undef, 8192);

sub mapped { return [sort map { $_->{name} } dog($one, [qw(vdi mapped)])->@*] }

sub device_io {
    my ($device, $command) = @_;
    return (run([qw(qemu-io -f raw), $command =~ /write/ ? () : '-r', '-c', $command, $device]))[0] == 0;
}

$PLUGIN->activate_volume('ct', $one, $disk);
is_deeply mapped(), [], 'activation alone maps nothing';
my $device = $PLUGIN->map_volume('ct', $one, tainted($disk));
is $PLUGIN->map_volume('ct', $one, $disk), $device, 'mapping twice gives one device';
ok device_io($device, 'write -P 1 0 1M'), 'the device is writable';
ok io($one, "ct:$disk", 'read 0 4k'), 'QEMU can open the volume too, as in a backup of TPM state';

my $user = IO::File->new($device, '<') or die "cannot open $device: $!\n";
flock $user, LOCK_EX;
$PLUGIN->volume_resize($one, 'ct', $disk, 12 * $MIB, 0);
is sysseek($user, 0, SEEK_END), 12 * $MIB, 'the device has grown when volume_resize returns';
refused_in_use $_ => 'ct', $one, $disk for qw(deactivate_volume free_image);
close $user;
$PLUGIN->deactivate_volume('ct', $one, $disk);
is_deeply mapped(), [], 'deactivation unmaps';
ok $PLUGIN->unmap_volume('ct', $one, $disk), 'unmapping can be repeated';
ok io($two, "ct:$disk", 'read -P 1 0 1M'), 'another host reads the data';

$PLUGIN->volume_snapshot($one, 'ct', $disk, 'vzdump');
ok device_io($PLUGIN->map_volume('ct', $one, $disk), 'write -P 2 0 1M'), 'the volume changes after a snapshot';
ok $PLUGIN->volume_rollback_is_possible($one, 'ct', $disk, 'vzdump', []), 'its own mapping allows a rollback';
$PLUGIN->volume_snapshot_rollback($one, 'ct', $disk, 'vzdump');
ok device_io($PLUGIN->map_volume('ct', $one, $disk), 'read -P 1 0 1M'), 'a mapped volume is rolled back';
ok device_io($PLUGIN->map_volume('ct', $one, $disk, 'vzdump'), 'read -P 1 0 1M'), 'a snapshot is mapped';
$PLUGIN->volume_snapshot_delete($one, 'ct', $disk, 'vzdump');
is_deeply mapped(), ["ct.$disk"], 'deleting the snapshot unmaps only that';
my $base = $PLUGIN->create_base('ct', $one, $disk);
ok device_io($PLUGIN->map_volume('ct', $one, $base), 'read -P 1 0 1M'), 'a template is mapped';
my $clone = $PLUGIN->clone_image($one, 'ct', $base, 101);
$PLUGIN->free_image('ct', $one, $base, 1);
is_deeply mapped(), [], 'freeing unmaps';

my $kernel = host(0, 'sheepdog-map' => 1);
my $path = $PLUGIN->path($kernel, $clone, 'ct');
is_deeply $PLUGIN->qemu_blockdev_options($kernel, 'ct', $clone, '10.0', {}),
    { driver => 'host_device', filename => $path }, 'sheepdog-map: QEMU gets a device';
$PLUGIN->activate_volume('ct', $kernel, $clone);
ok device_io($path, 'read -P 1 0 1M'), 'activation makes the path valid';
dog($one, [qw(vdi lock), @$_]) for ['transfer', "ct.$clone", 'proxmox'], ['unlock', "ct.$clone"];
ok poll(60, sub { dog($one, [qw(vdi mapped)])->[0]{state} eq 'failed' }), 'fencing fails the device';
dog($one, [qw(vdi lock readmit), "ct.$clone", 'proxmox']);
$PLUGIN->activate_volume('ct', $kernel, $clone);
ok device_io($path, 'write -P 2 0 1M'), 'the next activation replaces it';
refused 'a VM that was started without the device', qr/cannot grow/,
    volume_resize => $kernel, 'ct', $clone, 16 * $MIB, 1;
$user = IO::File->new($path, '<') or die "cannot open $path: $!\n";
$PLUGIN->volume_resize($kernel, 'ct', $clone, 16 * $MIB, 1);
close $user;
ok device_io($path, 'write -P 3 15M 1M'), 'the disk of a running VM grows';
$PLUGIN->deactivate_volume('ct', $kernel, $clone);
ok !-e $path, 'deactivation removes the path';
ok io($two, "ct:$clone", 'read -P 3 15M 1M'), 'the data is in the cluster';

done_testing;
