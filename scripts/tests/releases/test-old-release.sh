#!/usr/bin/env bash
# A node meets the data directory, the nodes and the dog of release 1739b1e. Those programs are not needed: the bytes in
# scripts/fixtures/release-1739b1e.json were recorded from them.
#
#   scripts/tests/releases/test-old-release.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
private_cluster old-release
SD_NODES=3
SD_SHEEP_ARGS+=" --journal-size 32 --poll-us 0"
replay=("$SD_PYTHON" "$SD_ROOT/scripts/tests/releases/test_old_release_replay.py")

phase "An old data directory"
old=$work/old
"${replay[@]}" directory "$old" || exit 1
listing() { find "$old" -printf '%p %s %T@ %C@\n' | sort; }
before=$(listing)
advice='release 1739b1e.*was not changed; keep it.*dog upgrade migrate DIR'
run_sheep() { timeout 20 "$sheep" -b "$SD_BIND" -p "$(node_port 0)" "$@"; }
check_exit 3 "$old was written by $advice" "sheep refuses it" run_sheep "$old"
check_exit 3 "$advice" "before it opens a log file there" run_sheep --log-file "$old/log" --store tree "$old"
check_exit 3 "$advice" "also with --check" run_sheep --check "$old"
check_exit 3 "$old/journal was written by $advice" "and its journal alone" run_sheep -j "$old/journal" "$work/new"
check_exit 2 "$advice" "storedump refuses it" "$SD_BIN/storedump" "$old"
check "a node starts with it as a data drive" start_node 0 --disk "$old"
check "the cluster is formatted" eval "dog_on 0 cluster format -c 1 && wait_recovered 0"
check_exit 0 "$advice" "the drive is refused" dog_on 0 node md info
check_exit 6 "$advice" "which is a warning" dog_on 0 cluster check
check "until it is dismissed" eval "dog_on 0 node md dismiss '$old' && wait_healthy 0"
check_exit 1 "$advice" "and cannot be plugged" dog_on 0 node md plug "$old"
check "nothing in the directory has changed" test "$before" = "$(listing)"

phase "An old dog"
check "its request creates a VDI" "${replay[@]}" request "$SD_BIND" "$(node_port 0)" vdi_create
check_exit 0 '"size": 8388608' "of the requested size" dog_on 0 --json vdi info old
check "its request deletes the VDI" "${replay[@]}" request "$SD_BIND" "$(node_port 0)" vdi_delete
check_exit 5 '' "the VDI is gone" dog_on 0 vdi info old

phase "An old node"
advice='it runs release 1739b1e.*dog upgrade migrate'
check "it connects twenty times" "${replay[@]}" handshakes "$SD_BIND" $(($(node_port 0) + 1)) 20
check "node 0 stops, which flushes its log" stop_node 0
check_exit 0 '^1$' "one line names the release" grep -c "$advice" "$(node_log 0)"
check_exit 1 '' "none reports invalid data" grep 'a peer connection from' "$(node_log 0)"

"${replay[@]}" seed "$SD_BIND" "$(node_port 1)" &
check "an old seed listens" wait_until 20 "the seed" port_open $(($(node_port 1) + 1))
check "a new node starts with it" start_node 2
check "its log names the release" \
  wait_until 30 "that line" grep -q "the seed $SD_BIND:$(node_port 1) .*$advice" "$(node_log 2)"
summary
