# The Proxmox VE storage type `sheepdog` (docs/proxmox.md). PVE::Storage::Plugin defines the methods and the order of
# their parameters, which varies. The plugin keeps no state: the cluster's VDI names are its only record.
package PVE::Storage::Custom::SheepdogPlugin;

use strict;
use warnings;

use List::Util qw(any max min);
use POSIX qw(ceil);

use PVE::Storage::Custom::Sheepdog::Command qw(dog);
use PVE::Storage::Custom::Sheepdog::Device qw(device_is_open device_link map_device mappings unmap_device);
use PVE::Storage::Custom::Sheepdog::Export
    qw(expect_attachable expect_no_other_host nbd_blockdev nbd_path nbd_socket release_lock);
use PVE::Storage::Custom::Sheepdog::Names qw($BASE_TAG contents_name parse_volume snapshot_tag vdi_name volumes);

use parent qw(PVE::Storage::Plugin);

my $NEWEST_API = 15;
my $BLOCKDEV_API = 12;    # introduced qemu_blockdev_options, in Proxmox VE 9
my $HOLDERS_LEVEL = 4;    # the format level that named holders need
my $STATUS_TIMEOUT_S = 5;    # pvestatd polls all storages in turn, every 10 seconds
my $STREAM_FORMAT = 'raw+size';

push @PVE::Storage::Plugin::SHARED_STORAGE, type();

# --- Configuration

# Proxmox rejects a version above its own, and warns about one below.
sub api { return min($NEWEST_API, PVE::Storage->APIVER) }

sub type { return 'sheepdog' }

sub plugindata {
    return {
        content => [{ images => 1, rootdir => 1 }, { images => 1 }],
        format => [{ raw => 1 }, 'raw'],
        'sensitive-properties' => {},
    };
}

# All plugins share one namespace, and a duplicate property stops Proxmox from loading any storage.
sub properties {
    my %path = (type => 'string', pattern => '/[A-Za-z0-9_./@-]+');
    return {
        'sheepdog-socket' => { %path, maxLength => 107, description => 'NBD socket of the local Sheepdog node.' },
        'sheepdog-config' => { %path, description => 'Configuration file for dog, with addresses and keys.' },
        'sheepdog-prefix' => {
            type => 'string',
            pattern => '[A-Za-z][A-Za-z0-9_.-]*',
            maxLength => 64,
            description => 'Prefix of the VDI names. The default is the storage ID.',
        },
        'sheepdog-pool' => {
            type => 'string',
            pattern => '[A-Za-z0-9][A-Za-z0-9_.-]*',
            description => 'Pool of new volumes and linked clones.',
        },
        'sheepdog-iops' => { type => 'integer', minimum => 1, description => 'IOPS limit of each new volume.' },
        'sheepdog-bandwidth' => {
            type => 'string',
            pattern => '[1-9][0-9]*[KMG]',
            description => 'Bandwidth limit of each new volume, per second.',
        },
        'sheepdog-redundancy' => {
            type => 'string',
            pattern => '[1-9][0-9]?(?::[1-9][0-9]?)?',
            description => 'Number of copies, or DATA:PARITY strips, of new volumes.',
        },
        'sheepdog-map' => { type => 'boolean', description => 'Attach VM disks through kernel block devices.' },
    };
}

sub options {
    return {
        (map { $_ => { optional => 1 } } qw(bwlimit content disable format nodes shared), keys properties()->%*),
        'sheepdog-prefix' => { optional => 1, fixed => 1 },
    };
}

sub on_add_hook {
    my ($class, $storeid, $scfg) = @_;
    # Without -blockdev, only a mapped device survives a restart of the node.
    $scfg->{'sheepdog-map'} //= 1 if $class->api() < $BLOCKDEV_API;
    return;
}

# --- Storage

sub activate_storage {
    my ($class, $storeid, $scfg) = @_;
    my $socket = nbd_socket($scfg);
    die "storage '$storeid': $socket is not a socket; set nbd-socket in sheep.conf and start sheep\n" if !-S $socket;
    return 1;
}

# Returns the total, free and used bytes as guests see them, and whether the storage is active.
sub status {
    my ($class, $storeid, $scfg) = @_;
    my $pool = $scfg->{'sheepdog-pool'} // 'default';
    my $space = dog($scfg, [qw(pool info --timeout 1), $pool], timeout_s => $STATUS_TIMEOUT_S);
    my $free = $space->{writable} // die "storage '$storeid': its free space is unknown; run 'dog cluster check'\n";
    $free = min($free, max(0, $space->{quota} - $space->{provisioned})) if $space->{quota};
    my $used = $space->{used_at_least} // 0;
    return ($free + $used, $free, $used, 1);
}

sub list_images {
    my ($class, $storeid, $scfg, $vmid, $vollist) = @_;
    my $volumes = volumes($scfg, $storeid);
    my %wanted = map { $_ => 1 } @{ $vollist // [] };
    my @images;
    for my $name (sort keys %$volumes) {
        my ($volid, $owner, $size) = ("$storeid:$name", parse_volume($name)->{vmid}, $volumes->{$name}{size});
        next if !$size || ($vollist ? !$wanted{$volid} : defined $vmid && $owner ne $vmid);
        push @images, { volid => $volid, vmid => $owner, size => $size, format => 'raw' };
    }
    return \@images;
}

# --- Names and access

# A linked clone does not depend on its template's VDI, so its name has no base part.
sub parse_volname {
    my ($class, $volname) = @_;
    my $volume = parse_volume($volname);
    return ('images', $volname, $volume->{vmid}, undef, undef, $volume->{is_base}, 'raw');
}

# Also skips names that only snapshots still use, because a new VDI would inherit them.
sub find_free_diskname {
    my ($class, $storeid, $scfg, $vmid) = @_;
    my @taken = keys volumes($scfg, $storeid)->%*;
    return PVE::Storage::Plugin::get_next_vm_diskname(\@taken, $storeid, $vmid, 'raw', $scfg);
}

sub path {
    my ($class, $scfg, $volname, $storeid, $snapname) = @_;
    my $vdi = contents_name($scfg, $storeid, $volname, $snapname);
    my $path = $scfg->{'sheepdog-map'} ? device_link($vdi) : nbd_path($scfg, $vdi);
    return wantarray ? ($path, parse_volume($volname)->{vmid}, 'images') : $path;
}

sub qemu_blockdev_options {
    my ($class, $scfg, $storeid, $volname, undef, $options) = @_;
    my $vdi = contents_name($scfg, $storeid, $volname, $options->{'snapshot-name'});
    return { driver => 'host_device', filename => device_link($vdi) } if $scfg->{'sheepdog-map'};
    return nbd_blockdev($scfg, $vdi);
}

# Backups and migration targets activate the volumes of running guests, so this must not change a lock.
sub activate_volume {
    my ($class, $storeid, $scfg, $volname, $snapname) = @_;
    my $vdi = contents_name($scfg, $storeid, $volname, $snapname);
    expect_attachable($scfg, $vdi);
    map_device($scfg, $vdi) if $scfg->{'sheepdog-map'};
    return 1;
}

# Proxmox rarely calls unmap_volume, and relies on deactivation instead.
sub deactivate_volume {
    my ($class, $storeid, $scfg, $volname, $snapname) = @_;
    return $class->unmap_volume($storeid, $scfg, $volname, $snapname);
}

sub map_volume {
    my ($class, $storeid, $scfg, $volname, $snapname) = @_;
    return map_device($scfg, contents_name($scfg, $storeid, $volname, $snapname));
}

sub unmap_volume {
    my ($class, $storeid, $scfg, $volname, $snapname) = @_;
    unmap_device($scfg, contents_name($scfg, $storeid, $volname, $snapname));
    return 1;
}

# --- Volumes

# Unmaps a VDI and its snapshots and releases a stale lock, or dies if the VDI is in use.
sub detach {
    my ($scfg, $vdi) = @_;
    unmap_device($scfg, $_) for grep { /\A\Q$vdi\E(?:@|\z)/ } sort keys mappings($scfg)->%*;
    release_lock($scfg, $vdi);
    return;
}

sub expect_free_name {
    my ($scfg, $storeid, $volname) = @_;
    my $volume = volumes($scfg, $storeid)->{$volname} or return;
    die "volume '$storeid:$volname' already exists\n" if $volume->{size};
    die "snapshots of a deleted volume '$volname' remain; to delete them, run 'pvesm free $storeid:$volname'\n";
}

sub expect_not_template {
    my ($volname) = @_;
    die "'$volname' is a template volume and is read-only\n" if parse_volume($volname)->{is_base};
    return;
}

# Proxmox passes fractions. Sizes are not rounded further, because QEMU mirrors only between disks of equal size.
sub whole_sectors {
    my ($bytes) = @_;
    return sprintf '%.0f', ceil($bytes / 512) * 512;
}

# The arguments of dog for those of these storage options that are set.
sub flags {
    my ($scfg, @names) = @_;
    return map { ("--$_", $scfg->{"sheepdog-$_"}) } grep { defined $scfg->{"sheepdog-$_"} } @names;
}

# Deletes the VDI if its limits are refused.
sub limit_new_vdi {
    my ($scfg, $vdi) = @_;
    my @limits = flags($scfg, qw(iops bandwidth)) or return;
    return if eval { dog($scfg, [qw(vdi limit), $vdi, @limits]); 1 };
    chomp(my $problem = $@);
    dog($scfg, [qw(vdi delete), $vdi]);
    die "$problem\n";
}

sub alloc_image {
    my ($class, $storeid, $scfg, $vmid, $format, $volname, $size_kib) = @_;
    die "unsupported format '$format': Sheepdog volumes are raw\n" if $format ne 'raw';
    die "the cluster is below format level $HOLDERS_LEVEL; see 'dog upgrade status'\n"
        if dog($scfg, [qw(upgrade status)])->{level} < $HOLDERS_LEVEL;
    if ($volname) {
        die "invalid volume name '$volname': it must begin with 'vm-$vmid-'\n" if $volname !~ /\Avm-\Q$vmid\E-/;
        expect_free_name($scfg, $storeid, $volname);
    }
    $volname ||= $class->find_free_diskname($storeid, $scfg, $vmid);
    my @redundancy = map { (/:/ ? '--copy-policy' : '--copies', $_) } $scfg->{'sheepdog-redundancy'} // ();
    my $vdi = vdi_name($scfg, $storeid, $volname);
    dog($scfg, [qw(vdi create), $vdi, whole_sectors($size_kib * 1024), @redundancy, flags($scfg, 'pool')]);
    limit_new_vdi($scfg, $vdi);
    return $volname;
}

# dog deletes nothing if any name is in use. The VDI goes last, so that it stays listed after an interruption.
sub free_image {
    my ($class, $storeid, $scfg, $volname) = @_;
    my $vdi = vdi_name($scfg, $storeid, $volname);
    my $volume = volumes($scfg, $storeid)->{$volname} or return;
    my @snapshots = map { "$vdi\@$_" } $volume->{tags}->@*;
    detach($scfg, $vdi) if $volume->{size};
    dog($scfg, [qw(vdi delete), @snapshots, $volume->{size} ? $vdi : ()]);
    return;
}

sub size_of {
    my ($scfg, $vdi, $timeout_s) = @_;
    my ($entry) = grep { ($_->{name} // '') eq $vdi } dog($scfg, [qw(vdi tree), $vdi], timeout_s => $timeout_s)->@*;
    return $entry->{size};
}

# Counting the used bytes involves every node, so it is done only in list context.
sub volume_size_info {
    my ($class, $scfg, $storeid, $volname, $timeout_s) = @_;
    my $vdi = vdi_name($scfg, $storeid, $volname);
    return size_of($scfg, $vdi, $timeout_s) if !wantarray;
    my $info = dog($scfg, [qw(vdi info), $vdi], timeout_s => $timeout_s);
    return ($info->{size}, 'raw', $info->{used_at_least}, undef);
}

# $running is set only for VMs. Proxmox then sends block_resize, which QEMU rejects for an NBD connection.
sub volume_resize {
    my ($class, $scfg, $storeid, $volname, $size, $running, $snapname) = @_;
    die "a snapshot cannot be resized\n" if length $snapname;
    expect_not_template($volname);
    my $vdi = vdi_name($scfg, $storeid, $volname);
    my $mapped = mappings($scfg)->{$vdi};
    die "QEMU cannot grow an NBD disk; shut the VM down first, or start it with sheepdog-map set on the storage\n"
        if $running && !($mapped && device_is_open($vdi));
    die "volume '$volname' cannot shrink\n" if $size < size_of($scfg, $vdi);
    dog($scfg, [qw(vdi resize), $vdi, whole_sectors($size)]);
    map_device($scfg, $vdi) if $mapped;    # waits for the new size, which resize2fs and block_resize need at once
    return 1;
}

# Refused while the volume is in use, because QEMU would reconnect to the old name.
sub rename_volume {
    my ($class, $scfg, $storeid, $volname, $target_vmid, $target) = @_;
    die "renaming '$volname' needs a target guest or name\n" if !$target && !$target_vmid;
    $target ||= $class->find_free_diskname($storeid, $scfg, $target_vmid);
    expect_not_template($_) for $volname, $target;
    expect_free_name($scfg, $storeid, $target);
    my $vdi = vdi_name($scfg, $storeid, $volname);
    detach($scfg, $vdi);
    dog($scfg, [qw(vdi rename), $vdi, vdi_name($scfg, $storeid, $target)]);
    return "$storeid:$target";
}

sub volume_has_feature {
    my ($class, $scfg, $feature, $storeid, $volname, $snapname) = @_;
    my %features = (
        volume => [qw(copy rename snapshot sparseinit template)],
        template => [qw(clone copy sparseinit)],
        snapshot => [qw(clone copy snapshot)],
    );
    my $kind = length $snapname ? 'snapshot' : parse_volume($volname)->{is_base} ? 'template' : 'volume';
    return (any { $_ eq $feature } $features{$kind}->@*) ? 1 : 0;
}

# --- Snapshots, templates and clones

sub volume_qemu_snapshot_method { return 'storage' }

# A container's file system has dirty pages in the host's cache.
sub volume_snapshot_needs_fsfreeze { return 1 }

sub volume_snapshot {
    my ($class, $scfg, $storeid, $volname, $snapname) = @_;
    dog($scfg, [qw(vdi snapshot), vdi_name($scfg, $storeid, $volname), '-s', snapshot_tag($snapname)]);
    return;
}

# Proxmox calls this for all disks before it stops the guest and rolls back the first one.
sub volume_rollback_is_possible {
    my ($class, $scfg, $storeid, $volname, $snapname) = @_;
    expect_attachable($scfg, contents_name($scfg, $storeid, $volname, $_)) for snapshot_tag($snapname), undef;
    expect_not_template($volname);
    my $vdi = vdi_name($scfg, $storeid, $volname);
    expect_no_other_host($scfg, $vdi, mappings($scfg)->{$vdi} // {});
    return 1;
}

sub volume_snapshot_rollback {
    my ($class, $scfg, $storeid, $volname, $snapname) = @_;
    expect_not_template($volname);
    my ($vdi, $tag) = (vdi_name($scfg, $storeid, $volname), snapshot_tag($snapname));
    detach($scfg, $vdi);
    dog($scfg, [qw(vdi rollback), $vdi, '-s', $tag]);
    return;
}

# A missing snapshot is no error, so that Proxmox can clean up a snapshot that failed on one of several disks.
sub volume_snapshot_delete {
    my ($class, $scfg, $storeid, $volname, $snapname) = @_;
    my $snapshot = contents_name($scfg, $storeid, $volname, snapshot_tag($snapname));
    unmap_device($scfg, $snapshot);
    dog($scfg, [qw(vdi delete), $snapshot], missing_ok => 1);
    return;
}

# The rename commits the conversion. An interrupted attempt leaves only a snapshot, which the next one replaces.
sub create_base {
    my ($class, $storeid, $scfg, $volname) = @_;
    expect_not_template($volname);
    my $base = $volname =~ s/\Avm-/base-/r;
    expect_free_name($scfg, $storeid, $base);
    my $vdi = vdi_name($scfg, $storeid, $volname);
    detach($scfg, $vdi);
    dog($scfg, [qw(vdi delete), "$vdi\@$BASE_TAG"], missing_ok => 1);
    dog($scfg, [qw(vdi snapshot), $vdi, '-s', $BASE_TAG]);
    dog($scfg, [qw(vdi rename), $vdi, vdi_name($scfg, $storeid, $base)]);
    return $base;
}

sub clone_image {
    my ($class, $scfg, $storeid, $volname, $vmid, $snapname) = @_;
    die "a linked clone needs a template or a snapshot; '$volname' is neither\n"
        if !$class->volume_has_feature($scfg, 'clone', $storeid, $volname, $snapname);
    my $source = contents_name($scfg, $storeid, $volname, $snapname);
    my $clone = $class->find_free_diskname($storeid, $scfg, $vmid);
    my $vdi = vdi_name($scfg, $storeid, $clone);
    dog($scfg, [qw(vdi clone), $source, $vdi, flags($scfg, 'pool')]);
    limit_new_vdi($scfg, $vdi);
    return $clone;
}

# --- Export and import

sub volume_import_formats {
    my ($class, $scfg, $storeid, $volname, $snapname, $base_snapshot, $with_snapshots) = @_;
    return defined $base_snapshot || $with_snapshots ? () : $STREAM_FORMAT;
}

sub volume_export_formats {
    my ($class, @arguments) = @_;
    return $class->volume_import_formats(@arguments);
}

sub expect_plain_stream {
    my ($format, $base_snapshot, $with_snapshots) = @_;
    die "Sheepdog volumes are transferred only as '$STREAM_FORMAT', in full and without snapshots\n"
        if $format ne $STREAM_FORMAT || defined $base_snapshot || $with_snapshots;
    return;
}

sub volume_export {
    my ($class, $scfg, $storeid, $stream, $volname, $format, $snapname, $base_snapshot, $with_snapshots) = @_;
    expect_plain_stream($format, $base_snapshot, $with_snapshots);
    my $vdi = contents_name($scfg, $storeid, $volname, $snapname);
    my $size = size_of($scfg, $vdi);
    PVE::Storage::Plugin::write_common_header($stream, $size);
    dog($scfg, [qw(vdi read), $vdi, 0, $size], output => $stream, timeout_s => 0);
    return;
}

sub volume_import {
    my ($class, $scfg, $storeid, $stream, $volname, $format, undef, $base_snapshot, $with_snapshots, $may_rename) = @_;
    expect_plain_stream($format, $base_snapshot, $with_snapshots);
    my ($vmid, $is_base) = parse_volume($volname)->@{qw(vmid is_base)};
    my $name = $volname =~ s/\Abase-/vm-/r;
    if (!$may_rename) {
        expect_free_name($scfg, $storeid, $volname);
    } elsif (any { defined } volumes($scfg, $storeid)->@{ $volname, $name }) {
        undef $name;
    }
    my $size = PVE::Storage::Plugin::read_common_header($stream);
    $name = $class->alloc_image($storeid, $scfg, $vmid, 'raw', $name, $size / 1024);
    my $imported = eval {
        dog($scfg, [qw(vdi write), vdi_name($scfg, $storeid, $name), 0, $size], input => $stream, timeout_s => 0);
        $is_base ? $class->create_base($storeid, $scfg, $name) : $name;
    };
    return "$storeid:$imported" if $imported;
    chomp(my $problem = $@);
    eval { $class->free_image($storeid, $scfg, $name); 1 } or $problem .= "; run 'pvesm free $storeid:$name'";
    die "import failed: $problem\n";
}

1;
