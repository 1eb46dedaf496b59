#!/usr/bin/env bash
# One of four nodes dies, and the others have no space for its data. Guests go on reading and overwriting replicated and
# erasure-coded VDIs, also through restarts, and redundancy returns when a VDI is deleted. Needs root, for the small
# file systems.
#
#   scripts/tests/drives/test-reserve.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
(( EUID == 0 )) || not_here "only root can mount small file systems"
SD_NODES=4
SD_SHEEP_ARGS+=" --journal-size 32 --poll-us 0"
survivors=(0 1 2)
private_cluster reserve
before_end() {
  local node
  kill_all
  for node in $(all_nodes); do umount -l "$(node_dir "$node")" 2>/dev/null; done
}
for node in $(all_nodes); do
  mkdir -p "$(node_dir "$node")"
  mount -t tmpfs -o size=400M sheepdog-reserve "$(node_dir "$node")" || not_here "tmpfs cannot be mounted"
done

# qemu_io NODE VDI COMMAND...: fails if any command fails, or a read finds another pattern.
qemu_io() {
  local uri command args=()
  uri=$(nbd_uri "$1" "$2")
  for command in "${@:3}"; do args+=(-c "$command"); done
  timeout 120 qemu-io -f raw -t writeback "${args[@]}" "$uri"
}
fill() { qemu_io 0 "$1" "write -q -P 1 0 $2" flush; }
# overwrite NODE VDI PATTERN: the first 256 KB of each of its eight objects.
overwrite() {
  local offset commands=()
  for offset in {0..28..4}; do commands+=("write -q -P $3 ${offset}M 256k"); done
  qemu_io "$1" "$2" "${commands[@]}" flush
}
# verify NODE VDI PATTERN: all of it.
verify() {
  local offset commands=()
  for offset in {0..28..4}; do
    commands+=("read -q -P $3 ${offset}M 256k" "read -q -P 1 $(( offset * 1024 + 256 ))k 3840k")
  done
  qemu_io "$1" "$2" "${commands[@]}"
}
megabytes() { df -BM --output="$1" "$(node_dir "$2")" | tail -n 1 | tr -dc 0-9; }
# leave_free MB COUNT: resizes the file systems of the survivors, and waits until COUNT nodes are full.
leave_free() {
  local node
  for node in "${survivors[@]}"; do
    wait_until 30 "the write-back of node $node" journal_is_empty "$node" || return 1
    mount -o "remount,size=$(( $(megabytes used "$node") + $1 ))M" "$(node_dir "$node")" || return 1
  done
  wait_until 20 "the nodes to notice" reports_times "$2" DISK_FULL
}
all_have_free() {
  local node
  for node in "${survivors[@]}"; do (( $(megabytes avail "$node") >= $1 )) || return 1; done
}
findings() { dog_on 0 --json cluster check | grep -c "\"$1\""; }
reports_times() { [[ $(findings "$2") == "$1" ]]; }
reports() { ! reports_times 0 "$1"; }
has_recovered() { reports NODE_DOWN && ! reports RECOVERING && ! reports DEGRADED_NO_SPACE; }
restart() { "$1" "$2" && start_node "$2" && wait_until 30 "node $2 to rejoin" sees_nodes "$2" 3; }

phase "Four nodes store three VDIs"
check "the nodes start" start_cluster || exit 1
check "the cluster is formatted" format_cluster 3 || exit 1
check "a dead node is expelled at once" dog_on 0 cluster grace 0
check "a replicated VDI is created" dog_on 0 vdi create copies 64M
check "an erasure-coded VDI is created" dog_on 0 vdi create strips 32M --copy-policy 2:1
check "a VDI to delete later is created" dog_on 0 vdi create spare 80M
check "the replicated VDI is written" fill copies 32M
check "the erasure-coded VDI is written" fill strips 32M
check "the third VDI is written" fill spare 80M

phase "A node dies while the others are full"
check "18 MB are left on each" leave_free 18 3
kill_node 3
check "the node is missed" wait_until 30 "three nodes" sees_nodes 0 3
check "the replicated VDI is overwritten" overwrite 0 copies 2
check "it is read through another node" verify 1 copies 2

phase "The others have only their reserve left"
check "124 MB are left on each" leave_free 124 0
check "the erasure-coded VDI is overwritten" overwrite 1 strips 3
check "it is read through another node" verify 2 strips 3
check "no copy has taken the reserve" all_have_free 122
check "guests can use it for new blocks" qemu_io 0 copies "write -q -P 9 40M 1M" "read -q -P 9 40M 1M"
check_exit 6 "degraded for lack of space.*'copies'" "the check names the cause and the VDIs" dog_on 0 cluster check

phase "The owners restart"
check "node 0 stops and starts" restart stop_node 0
check "the replicated VDI is overwritten" overwrite 1 copies 4
check "node 1 is killed and starts" restart kill_node 1
check "the erasure-coded VDI is overwritten" overwrite 2 strips 5
check "the replicated VDI is read" verify 2 copies 4
check "the erasure-coded VDI is read" verify 0 strips 5
check "the data is still degraded" wait_until 20 "the finding" reports DEGRADED_NO_SPACE

phase "Space returns"
check "a VDI is deleted" dog_on 0 vdi delete spare
check "redundancy returns by itself" wait_until 90 "recovery" has_recovered
check "the copies are complete and equal" dog_on 0 vdi check copies
check "so are the strips" dog_on 0 vdi check strips
check "the replicated VDI holds what was written" verify 0 copies 4
check "so does the erasure-coded VDI" verify 1 strips 5
summary
