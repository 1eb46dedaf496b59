#!/usr/bin/env bash
# Deleting snapshots and flattening VDIs on a real node: a deleted template stays shared, `dog vdi flatten` copies it on
# request, and a full node frees space when a snapshot is deleted. The last part needs root, for a small file system.
#
#   scripts/tests/volumes/test-reclaim.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
command -v qemu-io >/dev/null || die "qemu-io is missing; run scripts/setup.sh"
SD_NODES=1
private_cluster reclaim
data=$(node_dir 0)
mkdir -p "$data"
small=0
if (( EUID == 0 )) && mount -t tmpfs -o size=200M sheepdog-reclaim "$data"; then
  small=1
  before_end() { kill_all; umount "$data" 2>/dev/null || umount -l "$data"; }
fi

must() { "$@" >/dev/null || die "failed: $*"; }
guest() { local vdi=$1; shift; qemu-io -f raw "$(nbd_uri 0 "$vdi")" "$@" >/dev/null; }
stored_kb() { du -sk "$data/obj" | cut -f1; }
stores_at_most() { (( $(stored_kb) <= $1 )); }
stores_at_least() { (( $(stored_kb) >= $1 )); }
has_no_deleted_snapshot() { local tree; tree=$(dog_on 0 vdi tree) && [[ $tree != *"shared base"* ]]; }
is_full() { [[ $(dog_on 0 --json cluster check) == *DISK_FULL* ]]; }
# is_clone_of_template NUMBER
is_clone_of_template() { guest "clone$1" -c 'read -P 200 0 8k' -c "read -P $1 8k 4k" -c 'read -P 200 12k 4084k'; }

start_cluster --journal-size 32 || die "the node does not start"
format_cluster 1 >/dev/null || die "cannot format the cluster"

phase "A deleted template"
must dog_on 0 vdi create template 4M
must guest template -c 'write -P 200 0 4M'
must dog_on 0 vdi snapshot template -s v1
for i in {1..6}; do
  must dog_on 0 vdi clone template@v1 "clone$i"
  must guest "clone$i" -c "write -P $i 8k 4k"
done
wait_until 20 "the template's data in its file" stores_at_least 4096 || die "the data is not stored"
object=$(find "$data/obj" -type f -size +4000k)
holds_less() { (( $(du -k "$object" | cut -f1) == 4092 )); }
check "the template and its snapshot are deleted" dog_on 0 vdi delete template template@v1
check "the block that every clone has overwritten is freed" wait_until 20 "a trimmed object" holds_less
check "the rest stays shared" stores_at_most 5000
check "a clone reads as before" is_clone_of_template 1

phase "Flattening"
check_exit 0 "Flattened VDI 'clone1'" "a clone is flattened" dog_on 0 vdi flatten clone1
check_exit 0 '"changed": false' "a second time nothing is copied" dog_on 0 --json vdi flatten clone1
check_exit 5 "no VDI is named" "an unknown VDI is reported" dog_on 0 vdi flatten nothing
dog_on 0 vdi snapshot clone6 -s s >/dev/null
check_exit 1 "read-only" "a snapshot is refused" dog_on 0 vdi flatten clone6@s
dog_on 0 vdi delete clone3 clone4 clone5 clone6 clone6@s >/dev/null
check_exit 0 '"changed": true' "the last clone is flattened" dog_on 0 --json vdi flatten clone2
check "the template is gone" has_no_deleted_snapshot
kill_node 0
must start_node 0 --journal-size 32
must wait_healthy 0
for i in 1 2; do check "clone $i reads as before after a crash" is_clone_of_template "$i"; done
dog_on 0 vdi delete clone1 clone2 >/dev/null

phase "A full node"
if (( ! small )); then
  warn "cannot mount a small file system: skipped"
  summary
  exit
fi
wait_until 30 "an empty node" stores_at_most 1024
must dog_on 0 vdi create vm 64M
must guest vm -c 'write -P 1 0 32M' -c 'write -P 1 32M 32M'
must dog_on 0 vdi snapshot vm -s old
# Most, but not all, of each object is overwritten.
for round in {0..14}; do
  writes=()
  for index in {0..15}; do writes+=(-c "write -P 2 $(( index * 4096 + round * 256 ))k 256k"); done
  guest vm "${writes[@]}" || break
done
check "the guest's writes are refused" test "$round" -lt 14
must stay_full "$data"
check "the node is full" wait_until 20 "a full node" is_full
check_exit 4 "not enough free space" "flattening reports the lack of space" dog_on 0 vdi flatten vm
before=$(stored_kb)
check "the snapshot is deleted" dog_on 0 vdi delete vm@old
check "that frees the overwritten blocks" wait_until 30 "free space" stores_at_most $(( before - 16384 ))
check "the guest can write again" wait_until 20 "a write" guest vm -c 'write -P 3 3968k 4k'
check "its data is intact" guest vm -c 'read -P 2 0 256k' -c 'read -P 1 3972k 124k' -c 'read -P 1 65280k 256k'
summary
