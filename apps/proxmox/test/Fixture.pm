# What the plugin's tests share. scripts/test-proxmox.sh starts the nodes; each of them stands for one Proxmox host.
package Fixture;

use strict;
use warnings;

use Exporter qw(import);
use IPC::Open2 qw(open2);
use JSON::PP qw(encode_json);
use Test::More;

use PVE::Storage;
use PVE::Storage::Custom::SheepdogPlugin;
use PVE::Storage::Custom::Sheepdog::Command qw(dog poll run);

our @EXPORT_OK = qw($MIB $PLUGIN $WORK await_connections host io node refused refused_in_use start_vm stop_vm tainted
    vdis vm_io vm_result vm_submit);
our %EXPORT_TAGS = (all => \@EXPORT_OK);

our $MIB = 1 << 20;
our $PLUGIN = 'PVE::Storage::Custom::SheepdogPlugin';
my ($state) = $ENV{SD_STATE} =~ /(.*)/;
our $WORK = "$state/work";

# These settings last for the whole test.
## no critic (RequireLocalizedPunctuationVars)
($ENV{PATH}) = $ENV{PATH} =~ /(.*)/;
$SIG{__WARN__} = sub { fail("unexpected warning: @_") };
## use critic

# The stand-in for `dog vdi map` keeps the first host's devices there.
$PVE::Storage::Custom::Sheepdog::Device::LINK_DIRECTORY = "$WORK/dog0.conf.devices" if -e "$WORK/bin/dog";

# The storage's configuration on a host.
sub host {
    my ($node, %options) = @_;
    return {
        type => 'sheepdog',
        'sheepdog-socket' => "$state/node$node.sock",
        'sheepdog-config' => "$WORK/dog$node.conf",
        %options,
    };
}

# Asks the script to `start`, `kill` or `pause` a node, and waits until it has.
sub node {
    my ($action, $node) = @_;
    STDOUT->printflush("node $action $node\n");
    (readline(STDIN) // '') eq "done\n" or die "cannot $action node $node\n";
    return;
}

sub tainted {
    my ($text) = @_;
    return $text . substr $ENV{SD_STATE}, 0, 0;
}

sub vdis {
    my ($pattern) = @_;
    return [sort(dog(host(0), [qw(vdi list -q), $pattern])->@*)];
}

sub await_connections {
    my ($vdi, $count) = @_;
    return poll(60, sub { dog(host(0), [qw(vdi lock show), $vdi])->{connections}->@* == $count });
}

# Tests that a method of the plugin dies with a matching message.
sub refused {
    my ($what, $message, $method, @arguments) = @_;
    return like(eval { $PLUGIN->$method(@arguments); 'it succeeded' } // $@, $message, "$method refuses $what");
}

sub refused_in_use {
    my @call = @_;
    local $PVE::Storage::Custom::Sheepdog::Export::RELEASE_TIMEOUT_S = 0;
    return refused('a volume in use', qr/in use/, @call);
}

# Runs qemu-io commands on the result of path(), and returns whether they succeeded. $volume is STORAGE:NAME[@SNAPSHOT].
sub io {
    my ($scfg, $volume, @commands) = @_;
    my ($storeid, $volname, $snapname) = split /[:@]/, $volume;
    $PLUGIN->activate_volume($storeid, $scfg, $volname, $snapname, {});
    my $path = $PLUGIN->path($scfg, $volname, $storeid, $snapname);
    my @mode = "@commands" =~ /write/ ? () : '-r';
    my ($code, @output) = run([qw(qemu-io -f raw), @mode, (map { ('-c', $_) } @commands), $path]);
    note @output if $code != 0;
    return $code == 0;
}

my %running;
END { kill 'KILL', keys %running }

sub send_qmp {
    my ($vm, $command, %arguments) = @_;
    return $vm->{input}->printflush(encode_json({ execute => $command, arguments => \%arguments }), "\n");
}

# Waits for the reply to a command, and returns whether the command succeeded.
sub vm_result {
    my ($vm) = @_;
    my $text = '';
    while (my $line = readline $vm->{output}) {
        $text .= $line;
        last if $line =~ /\{"(?:return|error)"/;
    }
    return 1 if $text =~ /"return": (?:""|\{\})/ && $text !~ /fail/;
    note $text;
    return 0;
}

# Starts a QEMU without a guest. Its disk is passed as Proxmox does it: by -blockdev, or by -drive if $legacy is set.
sub start_vm {
    my ($scfg, $volume, $legacy) = @_;
    my ($storeid, $volname, $snapname) = split /[:@]/, $volume;
    $PLUGIN->activate_volume($storeid, $scfg, $volname, $snapname, {});
    my $path = $PLUGIN->path($scfg, $volname, $storeid);
    my $file = $PLUGIN->qemu_blockdev_options($scfg, $storeid, $volname, '10.0', { 'snapshot-name' => $snapname });
    my $blockdev = { driver => 'raw', 'node-name' => 'disk', file => $file, 'read-only' => $snapname ? \1 : \0 };
    my @disk = $legacy ? ('-drive', "file=$path,if=none,id=disk,format=raw") : ('-blockdev', encode_json($blockdev));
    my %vm;
    $vm{pid} = open2(@vm{qw(output input)}, qw(stdbuf -oL qemu-system-x86_64 -M none -display none -qmp stdio), @disk);
    $running{ $vm{pid} } = 1;
    send_qmp(\%vm, 'qmp_capabilities');
    vm_result(\%vm) or die "QEMU did not start\n";
    return \%vm;
}

sub vm_submit {
    my ($vm, $command) = @_;
    return send_qmp($vm, 'human-monitor-command', 'command-line' => qq(qemu-io disk "$command"));
}

sub vm_io {
    my ($vm, $command) = @_;
    vm_submit($vm, $command);
    return vm_result($vm);
}

sub stop_vm {
    my ($vm, $signal) = @_;
    $signal ? kill $signal, $vm->{pid} : send_qmp($vm, 'quit');
    waitpid $vm->{pid}, 0;
    delete $running{ $vm->{pid} };
    return;
}

1;
