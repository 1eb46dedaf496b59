# Runs dog and other programs, with a deadline.
#
# PVE::Tools::run_command is not used because it cancels the alarm with which Proxmox limits a cluster lock, and
# because it returns exit codes only in a mode that also ignores an aborted task.
package PVE::Storage::Custom::Sheepdog::Command;

use strict;
use warnings;

use Exporter qw(import);
use IO::Select;
use JSON::PP qw(decode_json);
use POSIX ();
use Time::HiRes qw(clock_gettime sleep CLOCK_MONOTONIC);

our @EXPORT_OK = qw(dog poll run);

my $TIMEOUT_S = 50;    # Proxmox aborts an operation that holds a cluster lock for 60 seconds
my $NOT_FOUND = 5;    # dog's exit code

sub now { return clock_gettime(CLOCK_MONOTONIC) }

# The Proxmox daemons run in taint mode. No shell sees the arguments, and dog's output is trusted.
sub untainted {
    my ($text) = @_;
    return ($text =~ /\A(.*)\z/s)[0];
}

# Starts a program with the given handles as its descriptors 0, 1 and 2, and returns its process ID.
sub spawn {
    my ($command, @handles) = @_;
    my $pid = fork // die "cannot start $command->[0]: $!\n";
    return $pid if $pid;
    POSIX::dup2(fileno $handles[$_], $_) for grep { $handles[$_] } 0 .. 2;
    my @words = map { untainted($_) } @$command;
    local $SIG{__WARN__} = sub { };
    my $reason = eval { exec { $words[0] } @words or "$!" } // $@;
    my $message = "cannot run $words[0]: $reason";
    POSIX::write(2, $message, length $message);
    return POSIX::_exit(127);
}

# Reads pipes to their ends, and returns their contents.
sub drain {
    my ($timeout_s, @pipes) = @_;
    my $deadline = now() + $timeout_s;
    my $select = IO::Select->new(@pipes);
    my %text = map { $_ => '' } @pipes;
    while ($select->count) {
        die "timed out after $timeout_s seconds\n" if $timeout_s && now() > $deadline;
        for my $pipe ($select->can_read(0.1)) {
            $select->remove($pipe) if !sysread $pipe, $text{$pipe}, 65_536, length $text{$pipe};
        }
    }
    return map { untainted($text{$_}) } @pipes;
}

# Returns a program's exit code, output and error output. A timeout or an aborted task kills it.
# Options: `timeout_s` (0: none), and file handles as `input` and `output`.
sub run {
    my ($command, %options) = @_;
    pipe my $output, my $output_end or die "cannot create a pipe: $!\n";
    pipe my $errors, my $errors_end or die "cannot create a pipe: $!\n";
    my $pid = spawn($command, $options{input}, $options{output} // $output_end, $errors_end);
    close $_ for $output_end, $errors_end;
    my @texts = eval { drain($options{timeout_s} // $TIMEOUT_S, $output, $errors) };
    chomp(my $problem = $@);
    kill 'KILL', $pid if !@texts;
    waitpid $pid, 0;
    die "@$command: $problem\n" if !@texts;
    return ($? & 127 ? 128 + ($? & 127) : $? >> 8, @texts);
}

# Returns the decoded result of a dog command, or dies with its message.
# Options: those of run(), and `missing_ok`, which turns "not found" into no result.
sub dog {
    my ($scfg, $arguments, %options) = @_;
    my @config = map { ('--config', $_) } $scfg->{'sheepdog-config'} // ();
    my ($code, $output, $errors) = run(['dog', '--json', @config, @$arguments], %options);
    return if $code == $NOT_FOUND && $options{missing_ok};
    if ($code != 0) {
        my ($json) = $errors =~ /^(\{.*\})$/m;
        chomp(my $message = $json ? decode_json($json)->{error} : $errors || "exit code $code");
        die "dog @$arguments: $message\n";
    }
    return if $options{output};
    return decode_json($output);
}

# Repeats a test until it returns true. Returns false on timeout.
sub poll {
    my ($timeout_s, $test) = @_;
    my $deadline = now() + $timeout_s;
    until ($test->()) {
        return 0 if now() > $deadline;
        sleep 0.1;
    }
    return 1;
}

1;
