# NBD exports of the local node, and the locks that they take (docs/locks.md).
#
# All hosts use one holder name. Both sides of a live migration must share it, and the storage API does not tell a
# migration from an HA recovery. Proxmox fences a failed host itself before it restarts that host's guests.
package PVE::Storage::Custom::Sheepdog::Export;

use strict;
use warnings;

use Exporter qw(import);
use IO::Socket::IP;
use List::Util qw(any uniq);

use PVE::Storage::Custom::Sheepdog::Command qw(dog poll run);

our @EXPORT_OK = qw($HOLDER expect_attachable expect_no_other_host is_snapshot nbd_blockdev nbd_path nbd_socket
    release_lock);

our $HOLDER = 'proxmox';
our $RELEASE_TIMEOUT_S = 10;    # for the cluster to record that a stopped guest has disconnected
my $RECONNECT_DELAY_S = 300;

sub is_snapshot {
    my ($vdi) = @_;
    return index($vdi, '@') >= 0;
}

sub nbd_socket {
    my ($scfg) = @_;
    return $scfg->{'sheepdog-socket'} // '/run/sheepdog/nbd.sock';
}

sub export_name {
    my ($vdi) = @_;
    return is_snapshot($vdi) ? $vdi : "$vdi?exclusive=$HOLDER";
}

# A QEMU file name. Proxmox pastes it into -drive unescaped, which rules out json:{...} and thus reconnect-delay.
sub nbd_path {
    my ($scfg, $vdi) = @_;
    return 'nbd:unix:' . nbd_socket($scfg) . ':exportname=' . export_name($vdi);
}

sub nbd_blockdev {
    my ($scfg, $vdi) = @_;
    return {
        driver => 'nbd',
        server => { type => 'unix', path => nbd_socket($scfg) },
        export => export_name($vdi),
        'reconnect-delay' => $RECONNECT_DELAY_S,
    };
}

# Returns the state of a VDI's lock. Dies if the VDI is missing, or locked from outside Proxmox.
sub own_lock {
    my ($scfg, $vdi) = @_;
    my $lock = dog($scfg, [qw(vdi lock show), $vdi]);
    die "VDI '$vdi' is locked outside Proxmox; see 'dog vdi lock show $vdi'\n"
        if $lock->{locked} && ($lock->{holder} // '') ne $HOLDER;
    return $lock;
}

sub expect_attachable {
    my ($scfg, $vdi) = @_;
    die "Proxmox is fenced from VDI '$vdi'. Once its guest has stopped on all hosts, run"
        . " 'dog vdi lock readmit $vdi $HOLDER'\n"
        if any { $_ eq $HOLDER } own_lock($scfg, $vdi)->{fenced}->@*;
    return;
}

sub is_on_this_host {
    my ($node) = @_;
    my ($ip) = $node =~ /\A\[?([[:xdigit:].:]+?)\]?:\d+\z/ or return 0;
    return !!IO::Socket::IP->new(LocalHost => $ip, Proto => 'udp');
}

# Dies if the VDI has a connection that stopping this host's guest and removing its $mapping would not end.
sub expect_no_other_host {
    my ($scfg, $vdi, $mapping) = @_;
    my $asked = dog($scfg, [qw(node info)])->{address};
    my $is_local = is_on_this_host($asked) ? sub { $_[0] eq $asked } : \&is_on_this_host;
    my @nodes;
    my $alone = sub {
        my %connections;
        $connections{ $_->{node} }++ for own_lock($scfg, $vdi)->{connections}->@*;
        $connections{ $mapping->{endpoint} // '' }--;    # this host's device may have failed over
        @nodes = grep { $connections{$_} > 0 && !$is_local->($_) } sort keys %connections;
        return !@nodes;
    };
    return poll($RELEASE_TIMEOUT_S, $alone) || refuse_in_use($vdi, @nodes);
}

sub refuse_in_use {
    my ($vdi, @nodes) = @_;
    die "VDI '$vdi' is in use through node @nodes; stop its guest, or run 'dog vdi unmap $vdi' on that host\n";
}

# Releases the lock that a killed QEMU or a failed host has left, or dies if the VDI is in use.
#
# It connects as the holder and disconnects cleanly, which ends the lock only if no other connection exists.
# `lock unlock` would fence the holder, and --force would also hit a guest that has just started.
sub release_lock {
    my ($scfg, $vdi) = @_;
    my @nodes;
    my $released = sub {
        my $lock = own_lock($scfg, $vdi);
        return 1 if !$lock->{locked};
        @nodes = uniq map { $_->{node} } $lock->{connections}->@*;
        return 0 if @nodes;
        my ($code, undef, $errors) = run([qw(qemu-img info -f raw), nbd_path($scfg, $vdi)]);
        chomp $errors;
        die "cannot release the lock of VDI '$vdi': $errors\n" if $code != 0;
        return 0;
    };
    return if poll($RELEASE_TIMEOUT_S, $released);
    die "VDI '$vdi' is still locked; retry later\n" if !@nodes;
    return refuse_in_use($vdi, @nodes);
}

1;
