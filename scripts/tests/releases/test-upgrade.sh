#!/usr/bin/env bash
# Three nodes are upgraded to the next release, one after the other, while two clients write; one goes back and forth again; then the level
# of the cluster is raised. No request may fail, and the longest pause is told. As long as there is no next release, the same program
# stands in for it (sheep --next-release; core/base/level.hpp).
#
#   scripts/tests/releases/test-upgrade.sh [--check] [--keep] [--preset NAME]
#
# With --check it fails if there was no answer for more than 2 s, which on a machine with much other work says little.
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
aim=2000 check_pause=0
read_options "--check!=check_pause" "$@"
need_binaries
SD_NODES=3
private_cluster upgrade
work=$SD_STATE/work
mkdir -p "$work"

oracle() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/nbd-oracle.py" "$@"; }
declare -A writers=()
start_writer() {  # disk, and the nodes in the order in which it goes to them
  local disk=$1 node uris=(); shift
  for node in "$@"; do uris+=(--uri "$(nbd_uri "$node" "$disk")"); done
  oracle run "$work/$disk" "${uris[@]}" >"$work/$disk.out" 2>&1 &
  writers[$disk]=$!
}
progress_of() { local answers=0 rest; { read -r answers rest <"$work/$1.progress"; } 2>/dev/null; echo "${answers:-0}"; }
answered_more_than() { (( $(progress_of "$1") > $2 )); }
writing_goes_on() {
  local disk
  for disk in "${!writers[@]}"; do
    wait_until 60 "$disk to have 200 more answers" answered_more_than "$disk" $(( $(progress_of "$disk") + 200 )) || return 1
  done
}
finish_writer() {
  : >"$work/$1.stop"
  wait "${writers[$1]}" || { cat "$work/$1.out"; return 1; }
}
longest=0
note_pause() {
  local pause
  pause=$(sed -n 's/.*longest pause \([0-9]*\) ms.*/\1/p' "$work/$1.out")
  step "$1: $(<"$work/$1.out")"
  (( ${pause:-999999} <= longest )) || longest=${pause:-999999}
}
status_of() { dog_on 0 --json upgrade status | "$SD_PYTHON" -c "import json, sys; s = json.load(sys.stdin); print(($1))"; }
status_is() { [[ $(status_of "$1") == "$2" ]] || { dog_on 0 upgrade status; return 1; }; }
# As an operator does it.
restart_as() {  # node, and options of its program
  local node=$1; shift
  stop_node "$node" && start_node "$node" "$@" && dog_on "$node" cluster wait healthy --for 60
}
old_sheep() { timeout 60 "$sheep" -b "$SD_BIND" -p "$(node_port "$1")" --seed "$SD_BIND:$(node_port 0)" "$(node_dir "$1")"; }
new_node_is_told() {
  local pid told=0
  old_sheep 3 >"$work/new.out" 2>&1 &
  pid=$!
  wait_until 50 "the new node to be told" grep -q "$why" "$work/new.out" || { told=1; cat "$work/new.out"; }
  kill $pid
  wait $pid
  return $told
}

phase "Three nodes of this release, and two clients that write"
check "the cluster starts" start_cluster || exit 1
check "the cluster is formatted" format_cluster 3 || exit 1
for disk in one two; do check "a disk '$disk' is created" dog_on 0 vdi create $disk 128M; done
start_writer one 0 1 2
start_writer two 1 2 0
check "both write" writing_goes_on || exit 1
level=$(status_of "s['level']")
next=$(( level + 1 ))
check "there is no more to do" status_is "s['level'], s['next_level'], s['missing']" "($level, None, [])"
check "... and saying so is no error" dog_on 0 upgrade finalize

phase "One node after the other"
for node in $(all_nodes); do
  check "node $node becomes the next release" restart_as "$node" --next-release
  check "writing goes on" writing_goes_on
  check "$(( 2 - node )) nodes are missing" status_is "s['level'], s['next_level'], len(s['missing'])" "($level, $next, $(( 2 - node )))"
  (( node == 2 )) || check_exit 1 'all nodes must support the next format level' "the level cannot be raised yet" dog_on "$node" upgrade finalize
done
check_exit 0 'upgrade finalize' "dog cluster check says what is left to do" dog_on 1 cluster check

phase "It has not proved itself: one goes back, and comes again"
check "node 1 becomes the old release" restart_as 1
check_exit 1 'all nodes must support the next format level' "the level cannot be raised" dog_on 2 upgrade finalize
check "node 1 becomes the next release" restart_as 1 --next-release
check "writing goes on" writing_goes_on

phase "The level is raised"
check "dog upgrade finalize" dog_on 2 upgrade finalize
check "the cluster is at level $next" status_is "s['level'], s['next_level'], s['missing']" "($next, None, [])"
check "writing goes on" writing_goes_on
check "a node restarts" restart_as 0 --next-release
check "writing goes on" writing_goes_on
for disk in one two; do check "no request of '$disk' failed, and nothing was lost" finish_writer $disk && note_pause $disk; done
if (( longest <= aim || check_pause )); then
  check "the longest pause was $longest ms (aim: $aim)" test "$longest" -le "$aim"
else
  warn "the longest pause was $longest ms (aim: $aim); is the machine busy?"
fi

phase "Nobody goes back any more"
why="at format level $next, and this program supports level $level at most: install the release"
check "node 1 stops" stop_node 1
check_exit 3 "$why" "the old release touches nothing, and says what to do" old_sheep 1
check "a new node of the old release is not let in, and says why" new_node_is_told
check "the others say so too" grep -q "its program supports level $level at most" "$(node_log 0)"
check "node 1 starts as the next release" start_node 1 --next-release
check "the cluster becomes healthy" wait_healthy 0
for disk in one two; do check "all of '$disk' is there" oracle verify "$work/$disk" --uri "$(nbd_uri 1 $disk)"; done
check "all nodes stop cleanly" stop_all
summary
