# VDIs as block devices of this host, through `dog vdi map`.
package PVE::Storage::Custom::Sheepdog::Device;

use strict;
use warnings;

use Exporter qw(import);
use Fcntl qw(SEEK_END);

use PVE::Storage::Custom::Sheepdog::Command qw(dog poll);
use PVE::Storage::Custom::Sheepdog::Export qw($HOLDER is_snapshot nbd_socket);

our @EXPORT_OK = qw(await_size device_link map_device mapped_devices unmap_device);

our $LINK_DIRECTORY = '/run/sheepdog-proxmox';
my $RESIZE_TIMEOUT_S = 30;

# Proxmox asks for a volume's path before it activates the volume, when the device number is not yet known.
sub device_link {
    my ($vdi) = @_;
    return ("$LINK_DIRECTORY/$vdi" =~ /\A(.*)\z/)[0];    # untaints the name, which the caller has checked
}

# Returns { VDI name => device }.
sub mapped_devices {
    my ($scfg) = @_;
    return { map { $_->{name} => $_->{device} } dog($scfg, [qw(vdi mapped)])->@* };
}

# Returns the device, also if the VDI is already mapped.
sub map_device {
    my ($scfg, $vdi) = @_;
    my @access = is_snapshot($vdi) ? '--read-only' : ('--holder', $HOLDER);
    my $device = dog($scfg, [qw(vdi map), $vdi, @access, '--socket', nbd_socket($scfg)])->{device};
    my ($link, $new_link) = map { device_link($_) } $vdi, ".$$";
    mkdir $LINK_DIRECTORY;
    unlink $new_link;
    symlink $device, $new_link and rename $new_link, $link or die "cannot create $link: $!\n";
    return $device;
}

# Does nothing if the VDI is not mapped. Dies if the device is in use.
sub unmap_device {
    my ($scfg, $vdi) = @_;
    dog($scfg, [qw(vdi unmap), $vdi]) if mapped_devices($scfg)->{$vdi};
    unlink device_link($vdi);
    return;
}

sub device_size {
    my ($device) = @_;
    open my $handle, '<', $device or die "cannot open $device: $!\n";
    my $size = sysseek $handle, 0, SEEK_END;
    close $handle;
    return $size;
}

# A device follows its VDI's size after a delay, but Proxmox runs resize2fs or block_resize at once.
sub await_size {
    my ($device, $size) = @_;
    poll($RESIZE_TIMEOUT_S, sub { device_size($device) >= $size })
        or die "the VDI has grown, but $device has not; restart the guest\n";
    return;
}

1;
