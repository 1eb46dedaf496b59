# A storage with a pool and limits.
use strict;
use warnings;

use Test::More;

use Fixture qw(:all);
use PVE::Storage::Custom::Sheepdog::Command qw(dog poll);

my $plain = host(0);
my $fast = host(0, 'sheepdog-pool' => 'fast', 'sheepdog-iops' => 500, 'sheepdog-bandwidth' => '20M');

sub settings {
    my ($volname) = @_;
    my $info = dog($plain, [qw(vdi info), "pooled.$volname"]);
    return [$info->@{qw(pool copies)}, $info->{limits}->@{qw(iops bandwidth)}];
}

refused 'an unknown pool', qr/fast/, alloc_image => 'pooled', $fast, 100, 'raw', undef, 1024;
dog($plain, [qw(pool create fast --class any --copies 2 --quota 16M)]);
my $expected = ['fast', 2, 500, 20 * $MIB];
my $disk = $PLUGIN->alloc_image('pooled', $fast, 100, 'raw', undef, 8192);
is_deeply settings($disk), $expected, 'a volume gets the pool and the limits';
my $base = $PLUGIN->create_base('pooled', $plain, $PLUGIN->alloc_image('pooled', $plain, 101, 'raw', undef, 4096));
my $clone = $PLUGIN->clone_image($fast, 'pooled', $base, 102);
is_deeply settings($clone), $expected, 'so does a linked clone of a template in another pool';

my $free;
poll(60, sub { $free = eval { ($PLUGIN->status('pooled', $fast, {}))[1] } });
is $free, 4 * $MIB, 'the free space is the rest of the quota';
refused 'a volume over the quota', qr/quota/, alloc_image => 'pooled', $fast, 100, 'raw', undef, 8192;
refused 'an invalid limit', qr/iops/i, alloc_image => 'pooled', host(0, 'sheepdog-iops' => 0), 100, 'raw', undef, 1024;
$PLUGIN->free_image('pooled', $fast, $_) for $disk, $clone, $base;
is_deeply vdis('pooled.*'), [], 'refused volumes leave nothing';

done_testing;
