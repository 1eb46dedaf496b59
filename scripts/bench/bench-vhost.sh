#!/usr/bin/env bash
# Compares vhost-user-blk with NBD on a Unix socket: one node, one cached VDI, random 4 KB requests from vhost-load.cpp.
# The node's CPU time covers all its threads and includes busy polling; SD_SHEEP_ARGS="--poll-us 0" turns that off.
# System calls and allocations are counted in separate runs. The former needs perf and the right to use tracepoints.
#
#   scripts/bench-vhost.sh [options]
#     --size MB        of the VDI (default 64)
#     --rounds N       measurements per cell, of which the median counts (default 5)
#     --seconds S      length of one measurement (default 2)
#     --dir DIR        where the node keeps its data (default: a new directory in $TMPDIR or /tmp)
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lib.sh"
size=64 rounds=5 seconds=2
read_options "--size=size --rounds=rounds --seconds=seconds --dir=SD_TEST_DIR" "$@"
[[ $size,$rounds =~ ^[1-9][0-9]*,[1-9][0-9]*$ ]] || die "--size and --rounds need positive numbers"
need_binaries
SD_NODES=1
private_cluster bench-vhost
tools=$SD_ROOT/build/bench-vhost
declare -A socket=([nbd]=$(node_socket 0) [vhost]=$(node_dir 0)/vhost/disk)

compile() {  # name, options
  [[ $tools/$1 -nt $SD_ROOT/scripts/bench/$1.cpp ]] && return 0
  mkdir -p "$tools"
  "${CXX:-g++}" -std=c++23 -O2 "${@:2}" -o "$tools/$1" "$SD_ROOT/scripts/bench/$1.cpp" || die "cannot compile $1.cpp"
}

# Each meter runs its arguments, and sets `used` to what the node consumed meanwhile.
difference() { local before; before=$($1); "${@:2}"; used=$(( $($1) - before )); }
cpu_ticks() { sed 's/.*) //' "/proc/$(node_pid 0)/stat" | awk '{ print $12 + $13 }'; }
cpu() { difference cpu_ticks "$@"; used=$(( used * 1000000 / $(getconf CLK_TCK) )); }
allocation_count() { od -An -tu8 "$work/counter"; }
allocations() { difference allocation_count "$@"; }
syscalls() {
  local control=$work/control reply=$work/reply
  rm -f "$control" "$reply" && mkfifo "$control" "$reply"
  perf stat -x, -e raw_syscalls:sys_enter -p "$(node_pid 0)" -D -1 --control "fifo:$control,$reply" 2>"$work/perf" &
  { echo enable && read -r -t 30; } 1<>"$control" <>"$reply" || die "perf does not start: $(<"$work/perf")"
  "$@"
  kill -INT $! && wait $!
  used=$(awk -F, '/raw_syscalls/ { print $1 }' "$work/perf")
}

generate() { { echo >&"${LOAD[1]}" && read -r -u "${LOAD[0]}" requests latency_ns; } || die "the load failed"; }
# measure METER OPERATION DEPTH: for each protocol, records the latency, the rate, and the meter's value per request.
measure() {
  local protocol pid requests latency_ns used
  for protocol in nbd vhost; do
    wait_until 120 "an empty journal" journal_is_empty 0
    coproc LOAD { "$tools/vhost-load" $protocol "${socket[$protocol]}" 'disk?exclusive=bench' "$2" "$3" "$seconds"; }
    pid=$!
    read -r -u "${LOAD[0]}" || die "the load does not start"
    "$1" generate
    echo >&"${LOAD[1]}"
    wait "$pid"
    awk "BEGIN { print $latency_ns / 1000, $requests / $seconds, $used / $requests }" >>"$work/$1-$2-$3.$protocol"
  done
}
median() { cut -d' ' -f"$2" "$work/$1" | sort -g | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }
row() {  # title, measurement, column, decimals
  awk -v title="$1" -v nbd="$(median "$2.nbd" "$3")" -v vhost="$(median "$2.vhost" "$3")" -v f="%10.$4f" \
    'BEGIN { printf "%-44s " f " " f " %6s\n", title, nbd, vhost, (nbd > 0 ? sprintf("%.2f", vhost / nbd) : "-") }'
}
warm_cache() { dog_on 0 vdi read disk >/dev/null || die "cannot read the VDI"; }

compile vhost-load
compile count-allocations -shared -fPIC
head -c "${size}M" /dev/urandom >"$work/image"
{ start_node 0 && dog_on 0 cluster format --nodes 1 -c 1 && dog_on 0 vdi import "$work/image" disk &&
  dog_on 0 vdi attach disk --holder bench --socket disk; } >"$work/setup" 2>&1 || die "setup failed: $(<"$work/setup")"
warm_cache

printf '%-44s %10s %10s %6s\n' '' NBD vhost-user ratio
for (( round = 0; round < rounds; round++ )); do measure cpu read 1; measure cpu read 32; done
row "read, depth 1: median latency, us" cpu-read-1 1 2
row "read, depth 32: requests per second" cpu-read-32 2 0
row "read, depth 32: node CPU per request, us" cpu-read-32 3 2
for (( round = 0; round < rounds; round++ )); do measure cpu write 32; done
row "write, depth 32: requests per second" cpu-write-32 2 0
row "write, depth 32: node CPU per request, us" cpu-write-32 3 2

truncate -s 8 "$work/counter"
enter_node() { enter=(env LD_PRELOAD="$tools/count-allocations" SD_ALLOCATION_COUNTER="$work/counter"); }
{ stop_node 0 && start_node 0 && wait_healthy 0; } || die "the node does not restart"
(( $(allocation_count) > 0 )) || die "allocations cannot be counted in this build"
warm_cache
measure allocations read 32
row "read, depth 32: allocations per request" allocations-read-32 3 4
if perf stat -e raw_syscalls:sys_enter true 2>/dev/null; then
  measure syscalls read 32
  row "read, depth 32: system calls per request" syscalls-read-32 3 4
else
  warn "system calls were not counted: install linux-perf and run as root"
fi
stop_all
