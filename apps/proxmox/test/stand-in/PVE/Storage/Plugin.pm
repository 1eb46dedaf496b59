# A stand-in for the base class of Proxmox's storage plugins. It has only the helpers that the plugin calls, so a test
# fails if the plugin relies on an inherited method.
package PVE::Storage::Plugin;

use strict;
use warnings;

use List::Util qw(first);

our @SHARED_STORAGE;

sub get_next_vm_diskname {
    my ($names, undef, $vmid) = @_;
    my %taken = map { $_ => 1 } map { /(?:vm|base)-$vmid-disk-(\d+)/ } @$names;
    return "vm-$vmid-disk-" . first { !$taken{$_} } 0 .. @$names;
}

# A stream begins with the volume's size in bytes: 64 bits, little-endian.
sub write_common_header {
    my ($stream, $size) = @_;
    return syswrite $stream, pack 'Q<', $size;
}

sub read_common_header {
    my ($stream) = @_;
    sysread($stream, my $header, 8) == 8 or die "the stream has no header\n";
    return unpack 'Q<', $header;
}

1;
