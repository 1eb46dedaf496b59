#!/usr/bin/env bash
# Names, racks, classes, pools and quotas on real nodes. Placement is judged by the files in the nodes' directories.
#
#   scripts/tests/cluster/test-pools.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
private_cluster pools
SD_NODES=9 SD_STORE=''
SD_SHEEP_ARGS+=" --journal-size 32 --poll-us 0"

# Nodes 7 and 8 join later. Node 6 is never stopped.
classes=(ssd ssd ssd ssd hdd hdd hdd hdd)
racks=(r1 r2 r3 r1 r1 r2 r3 r2)
start() { start_node "$1" --name "${2:-n$1}" --class "${classes[$1]}" --location "rack=${racks[$1]},host=h$1"; }
d() { dog_on 6 "$@"; }
address() { echo "$SD_BIND:$(node_port "$1")"; }
holds() {  # FILTER DOG ARGUMENTS...
  local said
  said=$(d --json "${@:2}") && jq --exit-status "$1" <<<"$said" && return
  echo "$said"
  return 1
}
eventually() { wait_until "$SD_HEALTH_TIMEOUT" "$*" "$@" || "$@"; }
healthy() { d cluster wait healthy --for "$SD_HEALTH_TIMEOUT"; }
abort() { summary; exit 1; }

# Data in every strip of 16 objects.
for i in {0..15}; do dd if=<(test_data 256K) iflag=fullblock of="$work/image" bs=256K count=1 seek=$(( i * 16 + 15 )) conv=notrunc status=none; done
intact() { d vdi read "$1" | cmp - "$work/image"; }
# placed VDI CLASS: each of its 16 data objects has one copy or strip in each rack, on nodes of that class only.
placed() {
  local vid node object
  vid=$(printf '00%06x' "$(d --json vdi info "$1" | jq .vid)")
  diff <(for object in {0..15}; do printf "$vid%08x $2 %s\n" "$object" r1 "$object" r2 "$object" r3; done) \
    <(for node in "${!racks[@]}"; do
        find "$(node_dir "$node")" -path "*/obj/$vid*" -printf "%.16f ${classes[node]} ${racks[node]}\n"
      done 2>/dev/null | sort)
}

phase "Format"
for node in 0 1 2 3 4 6; do start $node || exit 1; done
start 5 n4 && d cluster wait --nodes 7 || exit 1
check_exit 0 "n3 +$(address 3) +ssd +rack=r1,host=h3" "labels are listed before the format" d node list
check_exit 1 "both want the name 'n4'.*--name" "a duplicate name is refused" d cluster format
check_exit 64 'could mean' "and selects no node" d node kill n4
stop_node 5 && start 5 && eventually holds '.serving or .has_lease' node info n5 && d cluster wait --nodes 7 || exit 1
check_exit 1 'the classes are hdd and ssd' "an unknown class is refused" d cluster format --class nvme
check_exit 1 'needs 4 racks.*--copies 3' "so are too few racks" d cluster format -c 4 --failure-domain rack
check "nothing was formatted" holds '.formatted == false' cluster info
check_exit 0 'mixes all classes .hdd, ssd.' "a format names the labels that it ignores" d cluster format --failure-domain host
check "it returns when they are recorded" holds '.domains_up == 7' pool info default
check_exit 0 'with 3 copies' "the default pool gets a class and racks" \
  d cluster format --force --yes --class ssd --failure-domain rack
check "it has the four nodes" holds '[.members[] | .name + .domain] == ["n0r1", "n1r2", "n2r3", "n3r1"]' pool info default || abort

phase "Names"
check "a name selects a node" holds ".address == \"$(address 2)\" and .location.rack == \"r3\"" node info n2
for command in 'cluster df' 'node recovery' 'node md info n2' 'node log level get n2' 'upgrade status' 'cluster reweight -n'; do
  read -ra words <<<"$command"
  check_exit 0 "^n2 \($(address 2)\)" "dog $command shows names" d "${words[@]}"
  check_exit 0 "^$(address 2)\s" "but not with -o plain" d -o plain "${words[@]}"
done
check_exit 0 '^n5$' "names are completed" d complete -- node drain ''
check_exit 3 "name 'n1' belongs to.*--name" "a new node with a taken name exits" \
  timeout 60 "$sheep" -b "$SD_BIND" -p "$(node_port 8)" --seed "$(address 0)" --journal-size 32 --name n1 "$(node_dir 8)"

phase "Pools and bad input"
check "a pool is created" d pool create bulk --class hdd --copy-policy 2:1 || abort
check_exit 0 '^bulk$' "pools are completed" d complete -- vdi create a 1G --pool ''
check_exit 3 'dog pool set' "a name in use" d pool create bulk
check_exit 64 'a pool name has' "a malformed name" d pool create 'a b'
check_exit 1 'the classes are hdd and ssd' "an unknown class" d pool create bad --class nvme
check_exit 1 'needs 4 racks.*--copies 3.*would work: host' "fewer domains than copies" d pool create bad --class ssd -c 4
check_exit 1 'sheep --location row=' "an unknown failure domain" d pool create bad --failure-domain row
check_exit 64 'or none' "a quota of zero" d pool set bulk --quota 0
check_exit 64 'what to change' "no change" d pool set bulk
check_exit 5 'the cluster has bulk and default' "an unknown pool" d vdi create bad 4M --pool slow
check_exit 1 'racks.*--copies' "a VDI with more copies than racks" d vdi create bad 4M -c 4
check_exit 1 'cannot be deleted' "deleting the default pool" d pool delete default
check_exit 1 'too few racks' "draining a pool's last node in a rack" d node drain n5

phase "Quota"
check "a pool with a quota" d pool create team --class hdd --quota 100M
check "takes a VDI" d vdi create small 60M --pool team
check "an image is imported into the default pool" d vdi import "$work/image" hot
for command in 'create more 60M --pool team' 'clone small more' 'clone hot more --pool team' 'resize small 101M' 'move hot --pool team'; do
  read -ra words <<<"$command"
  check_exit 4 'left of its quota.*dog pool set team --quota' "vdi $command is refused" d vdi "${words[@]}"
done
check_exit 1 "in use.*'small'.*dog vdi move" "a pool in use is not deleted" d pool delete team
check "without the quota the VDI grows" eval 'd pool set team --quota none && d vdi resize small 1G'
check "an empty pool is deleted" eval 'd vdi delete small --permanent && d pool delete team'

phase "Placement"
check "an image is imported into the other pool" d vdi import "$work/image" cold --pool bulk
d vdi limit cold --iops 9000 >/dev/null || exit 1
for command in 'vdi list' 'top 1 1'; do
  read -ra words <<<"$command"
  check_exit 0 '^cold .* bulk .*9000 IOPS' "dog $command shows pool and limit" d "${words[@]}"
done
check_exit 5 '\[hot,cold\]' "a name in brackets is not a list" d vdi delete '[hot,cold]'
check "the list filters by pool" holds 'map([.name, .pool, .policy]) == [["cold", "bulk", "2:1"]]' vdi list --pool bulk
check "copies are on SSD nodes, one per rack" eventually placed hot ssd
check "strips are on HDD nodes, one per rack" eventually placed cold hdd
check "space is counted by pool" holds '.pools | length == 2 and all(.used == 16 * 256 * 1024 and .writable > 0)' cluster df
check_exit 64 'moves data.*--yes' "a change that moves data asks" d pool set default --failure-domain host </dev/null
check_exit 0 'No data moves' "another does not" d pool set bulk --quota 1T </dev/null

phase "A node is added"
ssd_state() { for node in 0 1 2 3; do stored_objects $node && copied_bytes $node || return 1; done; }
ssd_state >"$work/before" || exit 1
start 7 && d cluster wait --nodes 8 && healthy || exit 1
check "its pool is rebalanced" eventually placed cold hdd
check "it has received objects" test "$(copied_bytes 7)" -gt 0
check "the other pool's nodes have the same files, and copied none" diff "$work/before" <(ssd_state)

oracle=("$SD_PYTHON" "$SD_ROOT/scripts/tools/nbd-oracle.py")
replies() { local n=0; { read -r n _ <"$work/load.progress"; } 2>/dev/null; echo "${n:-0}"; }
replies_exceed() { (( $(replies) > $1 )); }
load_progresses() { eventually replies_exceed $(( $(replies) + $1 )); }
end_oracle() { touch "$work/load.stop"; wait "$load" || { cat "$work/load.log"; return 1; }; }
# The throttle makes the move last long enough, and a second look after the kill proves that it had not finished.
move_and_kill() {  # POOL NODE
  local midway='.[0] | .moving_to != null and .changing.moved > 0 and .changing.moved < .changing.objects' mover
  d vdi move busy "n$2" && d node recovery set-throttle --busy 1M --idle 1M || return 1
  d vdi move busy --pool "$1" &
  mover=$!
  eventually holds "$midway" vdi list busy && kill_node "$2" || return 1
  eventually holds "$midway" vdi list busy && d node recovery set-throttle --busy 16M --idle 16M || return 1
  load_progresses 50 && d node recovery set-throttle --busy none --idle none && wait $mover &&
    start_node "$2" && healthy
}

phase "A VDI moves under load"
{ d vdi snapshot hot -s old && d vdi create busy 64M; } >/dev/null || exit 1
"${oracle[@]}" run "$work/load" --uri "$(nbd_uri 6 busy)" --depth 2 >"$work/load.log" 2>&1 &
load=$!
check "the load writes to all objects" eventually holds '.objects == 16' vdi object busy || abort
check "to bulk, while its owner, a node of the old pool, is killed" move_and_kill bulk 1 || abort
check "it is on HDD nodes" eventually placed busy hdd
check "and back, while its owner, a node of the new pool, is killed" move_and_kill default 2 || abort
check "it is on SSD nodes" eventually placed busy ssd
check "a node restarted without options keeps its labels" holds '.class == "ssd" and .location.rack == "r2"' node info n1

phase "A rack fails"
kill_node 4
check "one node is down" eventually sees_nodes 6 7
check_exit 6 "node n4 .* is down" "its pool is unhealthy" d cluster check --pool bulk
check "the other pool is not" eventually d cluster check --pool default
kill_node 0 && kill_node 3
check "all three nodes are down" eventually sees_nodes 6 5
for vdi in hot cold; do check "'$vdi' is intact" intact $vdi; done
check "the load continues" load_progresses 100
check "no request has failed or returned wrong data" end_oracle
check "every acknowledged write is there" "${oracle[@]}" verify "$work/load" --uri "$(nbd_uri 5 busy)"
start 0 && start 3 && start 4 || exit 1
check "the rack returns" healthy

phase "Snapshots and clones"
shares_degraded_data() { [[ $(d cluster check --pool bulk) == *"in pool 'bulk' depend on degraded data"*"'clone'"* ]]; }
check_exit 0 "stays in pool 'default'" "a clone in another pool shares data" d vdi clone hot@old clone --pool bulk
check "it reads that data" intact clone
check_exit 5 'pass --pool bulk' "a pool is not taken for a node" d vdi move hot bulk
check_exit 0 'with 3 copies.*1 stays' "a move leaves snapshots behind" d vdi move hot --pool bulk -c 3
check "the VDI is on HDD nodes" eventually placed hot hdd
check "its snapshot is on SSD nodes" eventually placed hot@old ssd
check "the VDI is intact" intact hot
check "a pool's repair covers its VDIs and their ancestors" \
  holds '[.disks[].name] | sort == ["clone", "cold", "hot", "hot@old"]' cluster check --repair --pool bulk
check_exit '[1-9]' 'snapshot stays in its pool' "a snapshot cannot be moved" d vdi move hot@old --pool bulk
check_exit 0 "stays in pool 'default'" "a rollback says that the old pool is used again" d vdi rollback hot -s old
check "the VDI joins a group" d group create guest hot
check_exit 0 "stays in pool 'default'" "a group's rollback says so too" d group rollback guest -s old
check_exit 0 "stays in pool 'default'" "and so does its clone" d group clone guest twin -s old --pool bulk
kill_node 0
check "a pool's check covers the data that it shares with another" eventually shares_degraded_data
start 0 || exit 1
check "the node returns" healthy

phase "A small pool"
rm -r "$(node_dir 8)"
start_node 8 --class nvme --store extent --store-size 256M && d cluster wait --nodes 9 || exit 1
check "it has one node" d pool create tiny --class nvme --failure-domain node -c 1
check "which is not weighed against other pools" holds 'length == 9 and min_by(.size).vnodes == 128' cluster reweight --dry-run
check "a VDI holds more than fits" d vdi import <(yes | head -c 256M) big --size 256M -c 1
check_exit 4 'have space for about.*--force' "it is not moved there" d vdi move big --pool tiny
check_exit 0 'tolerates fewer failures' "a smaller one is, with a warning" d vdi move cold --pool tiny
summary
