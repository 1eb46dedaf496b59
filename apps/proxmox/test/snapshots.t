# Snapshots, templates and clones, also after interrupted operations.
use strict;
use warnings;

use Test::More;

use Fixture qw(:all);
use PVE::Storage::Custom::Sheepdog::Command qw(dog run);

my ($one, $two) = (host(0), host(1));
my $disk = $PLUGIN->alloc_image('snap', $one, 100, 'raw', undef, 4096);
my $base = 'base-100-disk-0';

sub features {
    my @volume = @_;
    return join ' ', grep { $PLUGIN->volume_has_feature($one, $_, 'snap', @volume) }
        qw(clone copy rename replicate snapshot sparseinit template);
}

is features($disk), 'copy rename snapshot sparseinit template', 'features of a volume';
is features($disk, 's1'), 'clone copy snapshot', 'features of a snapshot';
is features($base), 'clone copy sparseinit', 'features of a template';

my $vm = start_vm($one, "snap:$disk");
for my $number (1, 2) {
    ok vm_io($vm, "write -P $number 0 1M"), "a running VM writes before snapshot $number";
    $PLUGIN->volume_snapshot($one, 'snap', $disk, "s$number");
}
ok $PLUGIN->volume_rollback_is_possible($one, 'snap', $disk, 's1', []), 'a newer snapshot does not block a rollback';
refused_in_use volume_rollback_is_possible => $two, 'snap', $disk, 's1', [];
stop_vm($vm);
refused 'a name that is taken', qr/exists/, volume_snapshot => $one, 'snap', $disk, 's1';
refused 'a missing snapshot', qr/not found/, volume_rollback_is_possible => $one, 'snap', $disk, 's3', [];
refused "the name '$_'", qr/invalid/, volume_snapshot_delete => $one, 'snap', $disk, $_ for '', '__base__', '-f';
ok !io($two, "snap:$disk\@s1", 'write 0 4k'), 'a snapshot is read-only';

$vm = start_vm($two, "snap:$disk\@s1");
ok vm_io($vm, 'read -P 1 0 1M'), 'QEMU reads a snapshot';
refused 'a volume whose snapshot is open', qr/in use/, free_image => 'snap', $one, $disk;
stop_vm($vm);

$PLUGIN->volume_resize($one, 'snap', $disk, 8 * $MIB, 0);
for my $number (1, 2) {
    $PLUGIN->volume_snapshot_rollback($two, 'snap', $disk, "s$number");
    ok io($one, "snap:$disk", "read -P $number 0 1M"), "rollback to snapshot $number";
}
is scalar $PLUGIN->volume_size_info($one, 'snap', $disk), 4 * $MIB, 'a rollback restores the size';

my $copy = $PLUGIN->alloc_image('snap', $one, 101, 'raw', undef, 4096);
my @paths = map { scalar $PLUGIN->path($one, @$_) } [$disk, 'snap', 's1'], [$copy, 'snap'];
run([qw(qemu-img convert -n -f raw -O raw), @paths]);
ok io($two, "snap:$copy", 'read -P 1 0 1M'), 'qemu-img makes a full clone';
refused 'a writable source', qr/template or a snapshot/, clone_image => $one, 'snap', $disk, 101;
is $PLUGIN->clone_image($one, 'snap', $disk, 101, 's1'), 'vm-101-disk-1', 'a snapshot is cloned';
$PLUGIN->volume_snapshot_delete($one, 'snap', $disk, $_) for qw(s1 s2 s2);
is_deeply vdis("snap.$disk"), ["snap.$disk"], 'snapshots are deleted, and deletion can be repeated';
ok io($two, 'snap:vm-101-disk-1', 'read -P 1 0 1M'), 'the clone outlives its snapshot';

for my $step (qw(snapshot rename)) {
    local $ENV{SD_FAIL_AT} = $step;
    refused "to go on when dog dies at $step", qr/exit code 137/, create_base => 'snap', $one, $disk;
}
ok io($one, "snap:$disk", 'write -P 3 0 1M'), 'the volume is still usable';
is $PLUGIN->create_base('snap', $one, $disk), $base, 'the next attempt makes a template';
ok(($PLUGIN->parse_volname($base))[5], 'its name marks it as one');
is $PLUGIN->find_free_diskname('snap', $one, 100), 'vm-100-disk-1', 'its number stays taken';
ok !io($one, "snap:$base", 'write 0 4k'), 'it is read-only';
refused 'a template', qr/template/, create_base => 'snap', $one, $base;
refused 'a template', qr/template/, volume_resize => $one, 'snap', $base, 8 * $MIB, 0;
refused 'a template', qr/template/, rename_volume => $one, 'snap', $base, 103;
my $clone = $PLUGIN->clone_image($two, 'snap', $base, 102);
ok io($two, "snap:$clone", 'read -P 3 0 1M', 'write -P 4 0 4k'), 'a linked clone has the latest data';
ok io($one, "snap:$base", 'read -P 3 0 1M'), 'its writes do not reach the template';
$PLUGIN->free_image('snap', $one, $base, 1);
is_deeply vdis('snap.*-100-*'), [], 'the template is freed with its snapshot';
ok io($one, "snap:$clone", 'read -P 4 0 4k', 'read -P 3 4k 1020k'), 'the clone outlives it';

dog($one, $_) for [qw(vdi snapshot), "snap.$clone", '-s', "caf\xc3\xa9 1"], [qw(vdi delete --force), "snap.$clone"];
is_deeply $PLUGIN->list_images('snap', $one, 102), [], 'snapshots of a VDI that dog deleted are not listed';
is $PLUGIN->find_free_diskname('snap', $one, 102), 'vm-102-disk-1', 'no new volume inherits them';
refused 'their name', qr/pvesm free/, alloc_image => 'snap', $one, 102, 'raw', $clone, 1024;
$PLUGIN->free_image('snap', $one, $clone);
is_deeply vdis("snap.$clone"), [], 'they can be freed';

done_testing;
