#!/usr/bin/env bash
# --min-copies on real nodes: the commands, and that writes wait while reads go on.
#
#   scripts/tests/volumes/test-min-copies.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
private_cluster min-copies
SD_NODES=3

# Two nodes store data. The third keeps a majority when one of them is down.
start() {
  local options=(--zone $(($1 + 1)) --journal-size 32 --poll-us 0)
  (($1 < 2)) || options+=(--gateway)
  start_node "$1" "${options[@]}"
}
io() { qemu-io -f raw "$(nbd_uri 0 "$1")" -c "$2"; }
finds() { { dog_on 0 cluster check || true; } | grep -q -- "$1"; }  # the check exits with 6 when it warns
has_voters() { [[ $(dog_on 0 --json node list | grep -c '"voter": true') == 3 ]]; }
warnings() { grep -c "writes to VDI 'safe' wait" "$(node_log 0)"; }
has_warned() { (($(warnings) > $1)); }
# Starts a write that has to wait. `writer` is its process.
begin_write() {
  local before
  before=$(warnings)
  io safe "write -P $1 0 4k" >"$work/writer.log" 2>&1 &
  writer=$!
  wait_until 30 "the owner to hold the write back" has_warned "$before"
}
take_down() { stop_node 1 && wait_until 30 "the finding" finds "min-copies requires: 'safe' (1 of 2)"; }

start 0 && start 1 && start 2 || exit 1
check_exit 64 'between 1 and 2' "a floor above the copies is refused" dog_on 0 cluster format --nodes 3 -c 2 --min-copies 3
check "the cluster is formatted with a floor" dog_on 0 cluster format --nodes 3 -c 2 --min-copies 2 || exit 1
check_exit 0 '"min_copies": 2' "cluster info shows it" dog_on 0 --json cluster info
check_exit 64 'between 1 and 2' "so is a VDI's" dog_on 0 vdi create fast 16M --min-copies 3
check "a VDI inherits the floor" dog_on 0 vdi create safe 16M
check "another has its own, and the refused command had created nothing" dog_on 0 vdi create fast 16M --min-copies 1
check_exit 0 'Min copies: 2 copies' "vdi info shows the floor" dog_on 0 vdi info safe
check "a write succeeds" io safe 'write -P 1 0 4k'
check "all nodes vote" wait_until 60 "three voters" has_voters || exit 1

check "with a node down, cluster check names the VDI" take_down
check "a write waits" begin_write 2
check "a read shows the old data" io safe 'read -P 1 0 4k'
check "the other VDI takes writes" io fast 'write -P 3 0 4k'
check "the write still waits" pid_runs "$writer"
start 1
wait "$writer"
check "it succeeds when the node is back" test $? = 0
check "and can be read" io safe 'read -P 2 0 4k'
check "the cluster is healthy" wait_healthy 0

check "the node is down again" take_down
check "a write waits" begin_write 4
check_exit 0 "'safe' need 1 copy" "an operator lowers the floor" dog_on 0 vdi alter-copy safe --min-copies 1
wait "$writer"
check "the write succeeds" test $? = 0
check_exit 0 "'safe' need 2 copies" "0 returns to the cluster's floor" dog_on 0 vdi alter-copy safe --min-copies 0
check_exit 0 '"min_copies": 1' "the cluster's can be removed" dog_on 0 --json cluster alter-copy --min-copies 0
check "writes succeed with one copy" io safe 'write -P 5 0 4k'
summary
