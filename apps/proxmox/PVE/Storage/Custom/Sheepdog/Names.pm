# Translates between Proxmox volumes and VDIs. The volume vm-100-disk-0 is the VDI PREFIX.vm-100-disk-0.
# Volume names contain no dot, so no VDI belongs to two prefixes.
package PVE::Storage::Custom::Sheepdog::Names;

use strict;
use warnings;

use Exporter qw(import);

use PVE::Storage::Custom::Sheepdog::Command qw(dog);

our @EXPORT_OK = qw($BASE_TAG contents_name parse_volume snapshot_tag vdi_name volumes);

# The snapshot that holds a template's contents. Proxmox snapshot names begin with a letter, so none collides with it.
our $BASE_TAG = '__base__';

my $VOLUME = qr/(?:vm|base)-\d+-[\w-]{1,64}/a;

sub prefix {
    my ($scfg, $storeid) = @_;
    return ($scfg->{'sheepdog-prefix'} // $storeid) . '.';
}

# Returns the ID of the guest that owns a volume, and whether the volume is a template's.
sub parse_volume {
    my ($volname) = @_;
    my ($name) = $volname =~ /\A($VOLUME)\z/
        or die "invalid Sheepdog volume name '$volname': use vm-ID-NAME, with up to 64 letters, digits, '-' and '_'\n";
    my ($kind, $vmid) = split /-/, $name;
    return { vmid => $vmid, is_base => $kind eq 'base' };
}

sub snapshot_tag {
    my ($snapname) = @_;
    die "invalid snapshot name '$snapname'\n" if $snapname !~ /\A\w[\w-]*\z/a || $snapname eq $BASE_TAG;
    return $snapname;
}

sub vdi_name {
    my ($scfg, $storeid, $volname) = @_;
    parse_volume($volname);
    return prefix($scfg, $storeid) . $volname;
}

# The VDI or snapshot that clients open. A template is opened through its snapshot, so it is read-only.
sub contents_name {
    my ($scfg, $storeid, $volname, $snapname) = @_;
    my $vdi = vdi_name($scfg, $storeid, $volname);
    return "$vdi\@" . snapshot_tag($snapname) if length $snapname;
    return parse_volume($volname)->{is_base} ? "$vdi\@$BASE_TAG" : $vdi;
}

# Returns { volume name => { size, tags => [snapshot tags] } } for a storage. `size` is missing if only snapshots
# are left. Unlike `vdi list`, `vdi tree` contacts one node, so an unresponsive node does not delay it.
sub volumes {
    my ($scfg, $storeid) = @_;
    my $prefix = prefix($scfg, $storeid);
    my %volumes;
    for my $vdi (dog($scfg, [qw(vdi tree)])->@*) {
        my ($name, $tag) = ($vdi->{name} // '') =~ /\A\Q$prefix\E($VOLUME)(?:@([^.].*))?\z/ or next;
        my $volume = $volumes{$name} //= { tags => [] };
        if (defined $tag) {
            utf8::encode($tag);
            push $volume->{tags}->@*, $tag;
        } else {
            $volume->{size} = $vdi->{size};
        }
    }
    return \%volumes;
}

1;
