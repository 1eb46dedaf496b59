#!/usr/bin/env bash
# Follows the advice of `dog cluster check` literally: replaces data drives of stopped and running nodes, with and
# without encryption, and removes a dead node.
#
#   scripts/tests/admin/test-advice.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
private_cluster advice
SD_NODES=4
test_data 64M >"$work/data"

drive() { echo "$SD_STATE/drive$1"; }
# Node 1 has a data drive; node 2 has one too, and encrypts both.
start() {
  local options=(--zone $(($1 + 1)) --journal-size 32 --poll-us 0)
  case $1 in
    1) options+=(--disk "$(drive 1)" --loops 1) ;;
    2) options+=(--disk "$(drive 2)" --loops 2 --disk-key "$work/drive.key") ;;
  esac
  start_node "$1" "${options[@]}" "${@:2}"
}
drive_field() {
  dog_on "$1" --json node md info | "$SD_PYTHON" -c "import json, sys; print(json.load(sys.stdin)[-1]['$2'])"
}
drive_is() { [[ $(drive_field "$1" state) == "$2" ]]; }
drive_has_objects() { [[ $(drive_field "$1" objects) == [1-9]* ]]; }
await_drive() { wait_until 30 "the drive of node $1 to be $2" drive_is "$1" "$2"; }
# Keeps the old drive as $work/old.
exchange_drive() { rm -rf "$work/old" && mv "$(drive "$1")" "$work/old" && mkdir "$(drive "$1")"; }
restart_with_empty_drive() { stop_node "$1" && exchange_drive "$1" && start "$1" && await_drive "$1" refused; }
restart_with_old_drive() { rm -rf "$(drive "$1")" && mv "$work/old" "$(drive "$1")" && start "$@"; }
checksums() { find "$1/obj" "$1/meta" "$1/journal" -type f -exec cksum {} + | sort; }
findings() { dog_on 0 cluster check; true; }
finds() { findings | grep -Eq -- "$1"; }
# follow NODE COMMAND: runs on NODE the first command in the findings that begins with `dog COMMAND`.
follow() {
  local words
  # A node that has just started may not be in the findings yet.
  wait_until 60 "the advice" finds "\`dog $2 " || { findings; return 1; }
  read -ra words < <(findings | grep -oP "\`dog \K$2 [^\`]+") || { findings; return 1; }
  dog_on "$1" "${words[@]}"
}
nothing_is_lost() { wait_healthy 0 && dog_on 0 vdi read data | cmp - "$work/data" && dog_on 0 vdi check data; }
set_up() {
  "$dog" security disk-key "$work/drive.key" && start 0 && start 1 && start 2 &&
    dog_on 0 cluster format --nodes 3 -c 2 && dog_on 0 vdi create data 64M &&
    dog_on 0 vdi write data <"$work/data" && wait_healthy 0
}
check "three nodes store a VDI" set_up || exit 1

phase "A drive is replaced while its node is stopped"
check "recovery is disabled, so the cluster stays degraded" dog_on 0 cluster recover disable
check "node 1 does not use the empty drive unasked" restart_with_empty_drive 1
check "the advised command adds it" follow 1 'node md plug'
check "the drive is in use" drive_is 1 used
check "recovery is enabled" dog_on 0 cluster recover enable
check "nothing is lost" nothing_is_lost
check "the encrypted node 2 does not use an empty drive either" restart_with_empty_drive 2
check "the objects are recovered without it" wait_recovered 0
check "the advised command adds it" follow 2 'node md plug'
check "the drive is encrypted" test -s "$(drive 2)/key"

phase "The old drive returns"
check "node 2 stops" stop_node 2
check "it starts with the drive that was replaced" restart_with_old_drive 2
before=$(checksums "$(drive 2)")
check "the drive is refused" await_drive 2 refused
check_exit 1 'stale.*dog cluster check.*empty it' "plugging it is refused, with advice" \
  dog_on 2 node md plug "$(drive 2)"
check "its data is untouched" test "$before" = "$(checksums "$(drive 2)")"
check "the objects are recovered" wait_recovered 0
find "$(drive 2)" -mindepth 1 -delete
check "the emptied drive is accepted" dog_on 2 node md plug "$(drive 2)"
check "nothing is lost" nothing_is_lost

phase "A drive is replaced while its node runs"
check "the drive of node 1 holds objects" wait_until 60 "objects on it" drive_has_objects 1
check "that of node 2 holds none" dog_on 2 node md drain "$(drive 2)" --wait
for node in 1 2; do
  check "the drive of node $node is exchanged" exchange_drive $node
  check "the node stops using the old one" await_drive $node gone
  check "the advised command adds the new one, from any node" follow 0 'node md plug'
  check "nothing is lost" nothing_is_lost
done

phase "A dead node"
check "a VDI needs all three zones" dog_on 0 vdi create wide 4M -c 3
check "node 2 dies" kill_node 2
check "the advice is to add a node first" wait_until 30 "that advice" finds 'first start a storage node in 1 more zone'
check "a node starts in another zone" start 3
check "the advice is now to drain" wait_until 30 "that advice" finds 'permanently lost, run .dog node drain'
check "the advised command is accepted" follow 0 'node drain'
check "nothing is lost" nothing_is_lost

phase "A drive may hold the only copy"
check "a VDI has one copy" dog_on 0 vdi create single 64M -c 1
check "it is written" dog_on 0 vdi write single <"$work/data"
check "the cluster is healthy" wait_healthy 0
check "node 1 keeps all its objects on the drive" dog_on 1 node md drain "$(node_dir 1)" --wait
check "the drive is exchanged" exchange_drive 1
check "the node goes on without it" await_drive 1 gone
check "other VDIs are served" cmp <(dog_on 1 vdi read data) "$work/data"
check "the advice is to take it back" wait_until 30 "that advice" finds '--take-back-disks'
check "the node restarts with the empty drive" eval "stop_node 1 && start 1 && await_drive 1 refused"
check "it starts with the old drive" eval "stop_node 1 && restart_with_old_drive 1 --take-back-disks"
check "the cluster becomes healthy" wait_healthy 0
check "the single copy is intact" cmp <(dog_on 0 vdi read single) "$work/data"
summary
