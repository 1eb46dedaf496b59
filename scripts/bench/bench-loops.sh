#!/usr/bin/env bash
# Measures what further loops bring: one node with four directories, started in turn with each number of loops. Random 4 KB requests, over
# four connections at depth 32 and over one at depth 1. Beside the rate it prints the processor time that the node's own loop takes for a
# request: where each loop has a core, that is what bounds the rate.
#
#   scripts/bench-loops.sh [options]
#     --loops LIST     (default 1,2); a number with d behind it means: with --directio
#     --memory MB      for the node, with its page cache (needs root, and control groups of version 1)
#     --size MB        of the disk, filled before (default 256)
#     --rounds N       measurements per cell, of which the median counts (default 3)
#     --seconds S      length of one measurement (default 3)
#     --dir DIR        where the node keeps its data (default: a new directory in $TMPDIR or /tmp)
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lib.sh"
counts=1,2 size=256 rounds=3 seconds=3 memory=''
read_options "--loops=counts --memory=memory --size=size --rounds=rounds --seconds=seconds --dir=SD_TEST_DIR" "$@"
need_binaries
SD_NODES=1
private_cluster bench-loops
rows=(randread-4-32 randwrite-4-32 randread-1-1 randwrite-1-1)

if [[ $memory ]]; then
  group=/sys/fs/cgroup/memory$(awk -F: '$2 == "memory" { print $3 }' /proc/self/cgroup)/bench-loops-$$
  mkdir "$group" || die "this machine cannot limit the memory of the node"
  before_end() { kill_all; rmdir "$group"; }
  echo "${memory}M" >"$group/memory.limit_in_bytes" || die "--memory wants a number"
fi
start() {
  local options=(--loops "${1%d}" --disk="$SD_STATE"/disk{1,2,3})
  [[ $1 != *d ]] || options+=(--directio)
  start_node 0 "${options[@]}" && wait_until 60 "the node" sees_nodes 0 1 || die "the node does not start"
  [[ -z $memory ]] || node_pid 0 >"$group/cgroup.procs"
}
# Prints how many requests were made, and how many in a second.
load() {
  fio --name=bench --ioengine=nbd --uri="$(nbd_unix_uri 0 disk)" --size="${size}M" --randrepeat=0 --norandommap --thread --group_reporting \
    --minimal "$@" | awk -F';' 'NF > 49 { print ($6 + $47) / 4, $8 + $49 }'
}
own_ns() { cut -d' ' -f1 "/proc/$(node_pid 0)/schedstat"; }
median() { cut -d' ' -f"$2" "$1" | sort -n | sed -n "$(( (rounds + 1) / 2 ))p"; }

start 1
{ format_cluster 1 && dog_on 0 vdi create disk "${size}M" && load --rw=write --bs=1M --iodepth=8 --end_fsync=1; } >/dev/null || die "no disk"
for (( round = 0; round < rounds; round++ )); do
  for loops in ${counts//,/ }; do
    wait_until 60 "an empty journal" journal_is_empty 0
    stop_node 0 && start "$loops"
    (( round > 0 )) || echo "$loops loops, idle: $(grep -E 'VmRSS|RssAnon' "/proc/$(node_pid 0)/status" | xargs)"
    load --rw=read --bs=1M --iodepth=8 >/dev/null
    for row in "${rows[@]}"; do
      IFS=- read -r what connections depth <<<"$row"
      before=$(own_ns)
      read -r requests rate < <(load --rw="$what" --bs=4k --numjobs="$connections" --iodepth="$depth" --time_based --runtime="$seconds") ||
        die "fio failed"
      echo "$rate $(( ($(own_ns) - before) / requests ))" >>"$work/$row-$loops"
    done
  done
done
printf '%-16s %6s %10s %22s\n' '' loops IOPS "own loop, ns a request"
for row in "${rows[@]}"; do
  for loops in ${counts//,/ }; do
    printf '%-16s %6s %10s %22s\n' "$row" "$loops" "$(median "$work/$row-$loops" 1)" "$(median "$work/$row-$loops" 2)"
  done
done
