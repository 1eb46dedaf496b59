#!/usr/bin/env bash
# Three real nodes, of which one gets a link of 400 kbit/s while a guest writes. The node must be named in `dog cluster
# check`, the log, the metrics and `dog node list`, be taken out of the write path, and return when its link has healed.
#
#   scripts/tests/cluster/test-slow-node.sh [--keep] [--preset NAME]
#
# Runs in a network namespace of its own. Exits with 77 where it cannot make one, or cannot shape traffic.
set -uo pipefail

# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
in_namespaces "ip tc nsenter qemu-io curl" "$@"
need_binaries
SD_NODES=3
private_cluster slow-node

# Node 2 has a network namespace of its own, at the far end of the link `near`.
SD_BIND=10.77.0.1
far_address=10.77.0.2
unshare --net sleep infinity </dev/null >/dev/null 2>&1 &
far=$!
in_far=(nsenter "--net=/proc/$far/ns/net" --)
node_address() { if (( $1 == 2 )); then echo "$far_address"; else echo "$SD_BIND"; fi; }
enter_node() { enter=(); (( $1 != 2 )) || enter=("${in_far[@]}"); }
far_exists() { [[ $(readlink "/proc/$far/exe") == */sleep ]]; }
make_link() {
  wait_until 10 "a network namespace" far_exists &&
    ip link add near type veth peer name eth0 netns "$far" &&
    ip addr add "$SD_BIND/24" dev near && ip link set near up && ip link set lo up &&
    "${in_far[@]}" ip addr add "$far_address/24" dev eth0 &&
    "${in_far[@]}" ip link set eth0 up && "${in_far[@]}" ip link set lo up
}
narrow_link() { tc qdisc add dev near root tbf rate 400kbit burst 16k latency 400ms; }
heal_link() { tc qdisc del dev near root; }
{ make_link && narrow_link && heal_link; } || not_here "this kernel lacks veth or the tbf queueing discipline"
slow=$far_address:$(node_port 2)
metrics_port=$(( SD_BASE_PORT + 20 ))

# Asks node 1, which owns no VDI and so has measured nothing itself.
is_named() { [[ $(dog_on 1 cluster check) == *"($slow) is slow"* ]]; }
listed_as() { dog_on 0 node list | grep -F "$slow" | grep -E "$1"; }
has_metric() { curl -s --noproxy '*' "http://127.0.0.1:$metrics_port/metrics" | grep -F "$1"; }
check_says() { [[ $(dog_on 0 cluster check) == *"$1"* ]]; }
guest() { qemu-io -f raw "$(nbd_uri 0 v)" "$@"; }

start_node 0 -z 1 --metrics-port "$metrics_port" && start_node 1 -z 2 && start_node 2 -z 3 || exit 1
wait_until "$SD_HEALTH_TIMEOUT" "three nodes" sees_nodes 0 3 || exit 1
check "a cluster with one VDI" eval 'format_cluster 3 && dog_on 0 vdi create v 4M'
check_exit 0 'stay in the write path' "sidelining can be switched off" dog_on 0 cluster sideline off

phase "A slow link is named"
narrow_link
writes=()
for _ in $(seq 3000); do writes+=(-c 'write 0 32k' -c 'sleep 50'); done
qemu-io -f raw "$(nbd_uri 0 v)" "${writes[@]}" >"$work/guest.log" 2>&1 &
writer=$!
check "cluster check names it" wait_until 30 "a finding" is_named
check "the owner's log names it" grep -F "($slow) is slow" "$(node_log 0)"
check "the metrics name it" has_metric "sheepdog_replica_slow{peer=\"$slow\"} 1"
check "node list shows it" listed_as 'up, slow  '
check_exit 0 '^$' "no other node is named" eval "dog_on 0 cluster check | grep 'is slow' | grep -vF '($slow) is slow'; :"

phase "It is taken out of the write path"
check_exit 0 'taken out' "sidelining can be switched on" dog_on 0 cluster sideline on
check "it is sidelined" wait_until 30 "sidelining" listed_as 'slow, sidelined'
check "the trial blames the link" wait_until 30 "a diagnosis" check_says 'its link is slow'
{ kill "$writer"; wait "$writer"; } 2>/dev/null
# Through the narrow link this would take 80 s, or cost the node its lease.
check "4 MB are written" timeout 30 qemu-io -f raw "$(nbd_uri 0 v)" -c 'write -P 7 0 4M' -c flush
check "it is still up and sidelined" listed_as 'up, slow, sidelined'

phase "It returns"
heal_link
check "the cluster becomes healthy by itself" wait_healthy 0
check "it is back in the write path" listed_as ' up  '
check "the data is intact" guest -c 'read -P 7 0 4M'
check "all copies are equal" dog_on 0 vdi check v
check_exit 0 'takes writes' "readmitting it changes nothing" dog_on 0 node readmit "$slow"
summary
