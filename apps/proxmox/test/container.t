# A container's file system, through the steps of pct and vzdump. Needs real devices, so it runs only in the guest.
use strict;
use warnings;

use Test::More;

use Fixture qw(:all);
use PVE::Storage::Custom::Sheepdog::Command qw(dog run);

my ($one, $two) = (host(0), host(1));
my $disk = $PLUGIN->alloc_image('lxc', $one, 100, 'raw', undef, 16_384);

sub shell {
    my ($line) = @_;
    my ($code, @output) = run(['sh', '-c', $line]);
    note @output if $code != 0;
    return $code == 0;
}

my $device = $PLUGIN->map_volume('lxc', $one, $disk);
is dog($one, [qw(vdi lock show), "lxc.$disk"])->{holder}, 'proxmox', 'a mapped volume is locked';
ok shell("mkfs.ext4 -q $device && mount $device /disk && echo old >/disk/file"), 'it is formatted and mounted';
refused_in_use deactivate_volume => 'lxc', $one, $disk;

ok shell('fsfreeze --freeze /disk'), 'it is frozen for a snapshot' if $PLUGIN->volume_snapshot_needs_fsfreeze;
$PLUGIN->volume_snapshot($one, 'lxc', $disk, 'vzdump');
ok shell('fsfreeze --unfreeze /disk && echo new >/disk/file && sync'), 'it changes afterwards';
my $snapshot = $PLUGIN->map_volume('lxc', $one, $disk, 'vzdump');
ok -b $PLUGIN->path(host(0, 'sheepdog-map' => 1), $disk, 'lxc', 'vzdump'), "path names the snapshot's device";
ok shell("mkdir /backup && mount -o ro,noload $snapshot /backup && grep old /backup/file && umount /backup"),
    'a backup reads the snapshot';
$PLUGIN->volume_snapshot_delete($one, 'lxc', $disk, 'vzdump');

$PLUGIN->volume_resize($one, 'lxc', $disk, 32 * $MIB, 0);
ok shell("resize2fs $device && fallocate -l 20M /disk/large && umount /disk"), 'the mounted file system grows';
$PLUGIN->deactivate_volume('lxc', $one, $disk);
$device = $PLUGIN->map_volume('lxc', $two, $disk);
ok shell("e2fsck -fn $device && mount $device /disk && grep new /disk/file && umount /disk"),
    'it is clean and complete through another node';
$PLUGIN->free_image('lxc', $two, $disk);
is_deeply vdis('lxc.*'), [], 'it is freed';

done_testing;
