# Configuration, and allocating, listing, resizing, renaming and freeing volumes.
use strict;
use warnings;

use Scalar::Util ();
use Test::More;

use Fixture qw(:all);
use PVE::Storage::Custom::Sheepdog::Command qw(dog poll);

my ($one, $two) = (host(0), host(1));
my $disk = 'vm-100-disk-0';

sub listed {
    my @arguments = @_;
    return [map { $_->{volid} } $PLUGIN->list_images(@arguments)->@*];
}

ok scalar(grep { $_ eq 'sheepdog' } @PVE::Storage::Plugin::SHARED_STORAGE), 'the storage is shared';
for ([11, 11, 1], [15, 15, undef], [16, 15, undef]) {
    my ($version, $api, $map) = @$_;
    local $SIG{__WARN__} = sub { };    # about the redefinition
    local *PVE::Storage::APIVER = sub { $version };
    $PLUGIN->on_add_hook('sd', my $scfg = {});
    is_deeply [$PLUGIN->api, $scfg->{'sheepdog-map'}], [$api, $map], "API version and default on a host with $version";
}
ok $PLUGIN->activate_storage('sd', $one, {}), 'the storage activates';
refused 'a missing socket', qr/set nbd-socket/, activate_storage => 'sd', host(9), {};
{
    local $ENV{PATH} = "$WORK/empty";
    refused 'a host without dog', qr/cannot run dog/, status => 'sd', $one, {};
}

is $PLUGIN->alloc_image('sd', $one, tainted(100), 'raw', undef, tainted(8192)), $disk, 'a volume is allocated';
is $PLUGIN->alloc_image('sd', $two, 100, 'raw', undef, 528), 'vm-100-disk-1', 'another host takes the next name';
is_deeply [$PLUGIN->parse_volname($disk)], ['images', $disk, 100, undef, undef, '', 'raw'], 'its name is parsed';
is_deeply [($PLUGIN->path($one, $disk, 'sd'))[1, 2]], [100, 'images'], 'path names the owner';
ok io($one, "sd:$disk", 'read -P 0 0 8M', 'write -P 1 0 1M'), 'it begins with zeros and is writable';
ok io($two, "sd:$disk", 'read -P 1 0 1M'), 'another host reads the data';
my @info;
poll(60, sub { (@info = $PLUGIN->volume_size_info($two, 'sd', $disk))[2] == $MIB });
is_deeply \@info, [8 * $MIB, 'raw', $MIB, undef], 'size and usage are in bytes';
my ($total, $free, $used, $active);
poll(60, sub { ($total, $free, $used, $active) = eval { $PLUGIN->status('sd', $one, {}) }; $used });
ok $active && $free > 0 && $total == $free + $used, 'status adds up';
is $used, $MIB, 'status counts data without redundancy';

for (['cloudinit', 4096], ['state-Before_1', 1_560_576], ['fleece-0', 1024.5], ['huge', 2**43]) {
    my ($name, $kib) = ("vm-101-$_->[0]", $_->[1]);
    $PLUGIN->alloc_image('sd', $one, 101, 'raw', $name, $kib);
    cmp_ok scalar $PLUGIN->volume_size_info($one, 'sd', $name), '==', $kib * 1024, "$name has the exact size";
    $PLUGIN->free_image('sd', $one, $name) if $name !~ /cloudinit/;
}
refused "the name '$_'", qr/invalid/, alloc_image => 'sd', $one, 100, 'raw', $_, 1024
    for qw(vm-101-disk-0 base-100-disk-5 vm-100-a@b vm-100-a?b vm-100-a/b vm-100-a.qcow2 --force);
refused 'a name that is taken', qr/already exists/, alloc_image => 'sd', $one, 100, 'raw', $disk, 1024;
refused 'qcow2', qr/unsupported format/, alloc_image => 'sd', $one, 100, 'qcow2', undef, 1024;
refused 'size 0', qr/invalid VDI size/, alloc_image => 'sd', $one, 100, 'raw', undef, 0;
refused 'a missing volume', qr/not found/, activate_volume => 'sd', $one, 'vm-9-disk-0';
refused 'a missing volume', qr/not found/, volume_size_info => $one, 'sd', 'vm-9-disk-0';

my @foreign = (qw(sd.notes sdxvm-100-disk-7), $disk);
dog($one, [qw(vdi create), $_, '1M']) for @foreign;
for (['sd.ec', '2:1', 'policy'], ['sd2', 2, 'copies']) {
    my ($storeid, $redundancy, $key) = @$_;
    is $PLUGIN->alloc_image($storeid, host(0, 'sheepdog-redundancy' => $redundancy), 100, 'raw', undef, 1024), $disk,
        "storage $storeid has its own names";
    is dog($one, [qw(vdi info), "$storeid.$disk"])->{$key}, $redundancy, "and the redundancy $redundancy";
}
is_deeply listed('sd', $two), ["sd:$disk", 'sd:vm-100-disk-1', 'sd:vm-101-cloudinit'], 'only own VDIs are listed';
is_deeply listed('sd', $two, undef, ["sd:$disk"]), ["sd:$disk"], 'the list is filtered by volume';
my $images = $PLUGIN->list_images('sd', $two, 101);
is_deeply $images, [{ volid => 'sd:vm-101-cloudinit', vmid => 101, size => 4 * $MIB, format => 'raw' }], 'or by guest';
is scalar(grep { Scalar::Util::tainted($_) } values $images->[0]->%*), 0, 'results are untainted';
is_deeply listed('new', host(0, 'sheepdog-prefix' => 'sd2')), ["new:$disk"], 'a prefix adopts existing volumes';

$PLUGIN->volume_resize($one, 'sd', $disk, 12 * $MIB, 0);
ok io($two, "sd:$disk", 'read -P 1 0 1M', 'read -P 0 11M 1M'), 'a volume grows';
refused 'shrinking', qr/cannot shrink/, volume_resize => $one, 'sd', $disk, $MIB, 0;
refused 'a running VM on NBD', qr/shut the VM down/, volume_resize => $one, 'sd', $disk, 16 * $MIB, 1;
refused 'a snapshot', qr/snapshot/, volume_resize => $one, 'sd', $disk, 16 * $MIB, 0, 'a';
is scalar $PLUGIN->volume_size_info($one, 'sd', $disk), 12 * $MIB, 'these leave the size unchanged';

is $PLUGIN->rename_volume($one, 'sd', $disk, 102), 'sd:vm-102-disk-0', 'a volume moves to another guest';
is $PLUGIN->rename_volume($one, 'sd', 'vm-102-disk-0', undef, 'vm-102-db'), 'sd:vm-102-db', 'or to a given name';
ok io($two, 'sd:vm-102-db', 'read -P 1 0 1M'), 'it keeps its data';
refused 'a name that is taken', qr/already exists/, rename_volume => $one, 'sd', 'vm-102-db', 100, 'vm-100-disk-1';

is scalar $PLUGIN->free_image('sd', $two, $_), undef, "$_ is freed" for qw(vm-102-db vm-100-disk-1 vm-101-cloudinit);
is scalar $PLUGIN->free_image('sd', $two, $disk), undef, 'freeing a missing volume succeeds';
is_deeply vdis('*'), [sort @foreign, "sd.ec.$disk", "sd2.$disk"], 'all other VDIs remain';

done_testing;
