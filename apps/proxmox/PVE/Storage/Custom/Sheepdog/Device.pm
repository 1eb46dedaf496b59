# VDIs as block devices of this host, through `dog vdi map`.
package PVE::Storage::Custom::Sheepdog::Device;

use strict;
use warnings;

use Cwd qw(realpath);
use Exporter qw(import);
use List::Util qw(any);

use PVE::Storage::Custom::Sheepdog::Command qw(dog);
use PVE::Storage::Custom::Sheepdog::Export qw($HOLDER is_snapshot nbd_socket);

our @EXPORT_OK = qw(device_is_open device_link map_device mappings unmap_device);

our $LINK_DIRECTORY = '/dev/sheepdog';

# The link that dog creates. Proxmox asks for a volume's path before activation, when the device is not yet known.
sub device_link {
    my ($vdi) = @_;
    return "$LINK_DIRECTORY/$vdi";
}

# Returns { VDI name => its entry in `dog vdi mapped` }.
sub mappings {
    my ($scfg) = @_;
    return { map { $_->{name} => $_ } dog($scfg, [qw(vdi mapped)])->@* };
}

# Whether a process has the VDI's device open. udev, which probes each new device, does not count.
sub device_is_open {
    my ($vdi) = @_;
    my $device = realpath(device_link($vdi)) // return 0;
    my @processes = grep { (readlink("$_/exe") // '') !~ /udev/ } glob '/proc/[0-9]*';
    return any { (readlink($_) // '') eq $device } map { glob "$_/fd/*" } @processes;
}

# Returns the device once it has the VDI's current size, also if the VDI is already mapped.
sub map_device {
    my ($scfg, $vdi) = @_;
    unmap_device($scfg, $vdi) if (mappings($scfg)->{$vdi}{state} // '') eq 'failed';
    my @access = is_snapshot($vdi) ? '--read-only' : ('--holder', $HOLDER);
    return dog($scfg, [qw(vdi map), $vdi, @access, '--socket', nbd_socket($scfg)])->{device};
}

# Does nothing if the VDI is not mapped. Dies if the device is in use.
sub unmap_device {
    my ($scfg, $vdi) = @_;
    dog($scfg, [qw(vdi unmap), $vdi], missing_ok => 1);
    return;
}

1;
