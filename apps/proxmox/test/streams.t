# Export and import, as pvesm and offline migration between storages use them.
use strict;
use warnings;

use File::Temp qw(tempfile);
use Test::More;

use Fixture qw(:all);
use PVE::Storage::Custom::Sheepdog::Command qw(run);

my $scfg = host(0);
my $disk = 'vm-100-disk-0';
my $data = "QFI\xfb" . 'a' x 4092 . "\0" x (5 * $MIB) . 'b' x 512 . "\0" x $MIB;    # must not be taken for qcow2
my $stream = pack('Q<', length $data) . $data;

# Imports through a pipe, and returns the volume ID or the error.
sub imported {
    my ($bytes, $volname, $may_rename) = @_;
    my ($file, $path) = tempfile(DIR => $WORK);
    $file->printflush($bytes);
    open my $pipe, '-|', 'cat', $path or die "cannot run cat: $!\n";
    my $volid = eval { $PLUGIN->volume_import($scfg, 'io', $pipe, $volname, 'raw+size', undef, undef, 0, $may_rename) };
    close $pipe;
    return $volid // $@;
}

sub exported {
    my ($volname, $snapname) = @_;
    my ($file, $path) = tempfile(DIR => $WORK);
    $PLUGIN->volume_export(host(1), 'io', $file, $volname, 'raw+size', $snapname, undef, 0);
    return (run(['cat', $path]))[1];
}

for my $method (qw(volume_export_formats volume_import_formats)) {
    is_deeply [map { [$PLUGIN->$method($scfg, 'io', $disk, undef, @$_)] } [undef, 0], ['a', 0], [undef, 1]],
        [['raw+size'], [], []], "$method offers only a full stream";
}
refused 'another format', qr/raw\+size/, $_ => $scfg, 'io', undef, $disk, 'zfs' for qw(volume_export volume_import);

is imported($stream, $disk), "io:$disk", 'a volume is imported';
my $vm = start_vm($scfg, "io:$disk");
ok vm_io($vm, 'read -P 98 5124k 512'), 'QEMU finds the data';
stop_vm($vm, 'KILL');
ok exported($disk) eq $stream, 'its export is identical, despite a stale lock';
$PLUGIN->volume_snapshot($scfg, 'io', $disk, 'old');
$PLUGIN->volume_resize($scfg, 'io', $disk, 8 * $MIB, 0);
ok exported($disk, 'old') eq $stream, 'a snapshot is exported with its own size';

like imported($stream, $disk), qr/already exists/, 'an import does not overwrite';
is imported(pack('Q<', 3) . 'abc', $disk, 1), 'io:vm-100-disk-1', 'it takes another name if allowed';
is exported('vm-100-disk-1'), pack('Q< a512', 512, 'abc'), 'a partial sector is padded';
is imported($stream, 'base-101-disk-2'), 'io:base-101-disk-2', 'a template is imported';
ok exported($PLUGIN->clone_image($scfg, 'io', 'base-101-disk-2', 102)) eq $stream, 'and can be cloned';

like imported(substr($stream, 0, $MIB), 'vm-103-disk-0'), qr/input ended/, 'a truncated stream fails';
like imported('', 'vm-103-disk-0'), qr/header/, 'an empty stream fails';
is_deeply vdis('io.vm-103-*'), [], 'they leave nothing behind';

done_testing;
