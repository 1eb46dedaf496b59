#!/usr/bin/env bash
# The data plane between real nodes: datagrams through the kernel, then past it by DPDK, on virtual devices. Clients write and read back
# while packets get lost, the network of datagrams is cut, a node is killed, and one has no data plane at all.
#
#   scripts/tests/cluster/test-dpdk.sh [--seconds N] [--only udp|sealed|af_packet|memif] [--keep] [--preset NAME]
#     --seconds N    how long each load runs (default 2)
#
# `sealed` is udp between nodes that take nothing without a key.
#
# Everything is in namespaces that end with the script. Needs root or user namespaces, veth and iptables; where they are missing it says
# so and exits with 77, having tested nothing. Without DPDK in the build only the kernel's datagrams are tested.
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
seconds=2 only='udp sealed af_packet memif'
read_options "--seconds=seconds --only=only" "$@"

in_namespaces "ip iptables curl" "$@"
need_binaries
ip link set lo up || not_here "there is no loopback device"
private_cluster test-dpdk
SD_NODES=3

# ---- nodes, and what they say ------------------------------------------------------------------------------------------------------

metrics_port() { echo $(( SD_BASE_PORT + 32 + $1 )); }
metric() { curl -sf "http://127.0.0.1:$(metrics_port "$1")/metrics" | awk -v name="$2" '$1 == name { print int($2) }'; }  # node, name
more_than() { (( $(metric "$1" "$2") > $3 )); }
# Nodes speak about objects to the owner of a disk, and the owner to its members: not each to each.
reached() { metric "$1" sheepdog_data_plane_nodes; }  # node: how many others it speaks to by datagrams

by_kernel() { [[ $carrier == udp || $carrier == sealed ]]; }
keys=()  # options, for nodes that have some
# The options of a node for the carrier under test; node 2 may have to do without.
plane() {
  local i=$1 core=$(( $1 % $(nproc) )) devices
  case $carrier in
    udp) options=(--data-plane udp) ;;
    sealed) options=(--data-plane udp "${keys[@]}") ;;
    af_packet) devices="--vdev=net_af_packet0,iface=data$i" ;;
    memif)  # one between each two nodes; the lower one makes the socket
      devices=
      local j low high role
      for j in 0 1 2; do
        (( i == j )) && continue
        (( low = i < j ? i : j, high = i < j ? j : i ))
        role=client; (( i == low )) && role=server
        devices+=" --vdev=net_memif$j,role=$role,id=0,socket=$SD_STATE/memif$low$high,socket-abstract=no,mac=02:00:00:00:0$i:0$j"
      done ;;
  esac
  by_kernel ||
    options=(--dpdk --dpdk-addr "10.78.0.$(( i + 1 ))" --dpdk-eal-args "-l $core --no-pci --no-telemetry --log-level=error $devices")
  # One of them is told where another is.
  [[ $carrier != af_packet || $i != 0 ]] || options+=(--dpdk-neighbour "10.78.0.2=$(ip -br link show data1 | awk '{ print $3 }')")
}
start() {
  local options=()
  plane "$1"
  start_node "$1" --metrics-port "$(metrics_port "$1")" "${options[@]}"
}
start_without() { start_node "$1" --metrics-port "$(metrics_port "$1")" "${keys[@]}"; }
start_all() {
  local i
  for i in 0 1 2; do start $i || return 1; done
  for i in 0 1 2; do wait_until "$SD_HEALTH_TIMEOUT" "node $i to see all" sees_nodes $i 3 || return 1; done
}

load() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/nbd-oracle.py" run "$SD_STATE/disk" --uri "$(nbd_uri "$1" disk)" --seconds "$seconds" --depth 16; }
verify() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/nbd-oracle.py" verify "$SD_STATE/disk" --uri "$(nbd_uri "$1" disk)"; }
works() { check "$1: a client's life through node $2" load "$2" && check "... is right through node $3" verify "$3"; }

# during COMMAND...: runs it while a client writes and reads through node 0, and waits for both.
during() {
  local code=0
  load 0 & local client=$!
  sleep 0.5  # the client is at it: nothing else depends on this
  "$@" || code=1
  wait $client || code=1
  return $code
}

# ---- the network of datagrams --------------------------------------------------------------------------------------------------

cut() {
  case $carrier in
    udp | sealed) iptables -A INPUT -p udp -j DROP ;;
    af_packet) ip link set sddata down ;;
  esac
}
join() {
  case $carrier in
    udp | sealed) iptables -F INPUT ;;
    af_packet) ip link set sddata up ;;
  esac
}
make_bridge() {
  ip link add sddata type bridge && ip link set sddata up || return 1
  local i
  for i in 0 1 2; do
    ip link add "data$i" type veth peer name "port$i" && ip link set "port$i" master sddata && ip link set "port$i" up &&
      ip link set "data$i" up || return 1
  done
}

by_datagrams() { local i; for i in "$@"; do (( $(reached "$i") > 0 )) || return 1; done; }
by_tcp() { local i; for i in "$@"; do (( $(reached "$i") == 0 )) || return 1; done; }

# ---- what cannot be ------------------------------------------------------------------------------------------------------------

refused() {  # CODE TEXT WHAT OPTIONS...
  local code=$1 text=$2 what=$3; shift 3
  check_exit "$code" "$text" "$what" timeout 30 "$sheep" -b 127.0.0.1 -p $(( SD_BASE_PORT + 28 )) "$@" "$SD_STATE/refused"
}
phase "Bad input"
refused 64 'cannot be used without --dpdk' "an address for DPDK without DPDK" --dpdk-addr 10.78.0.9
check_exit 2 'cannot listen for UDP.*no such address' "an address of another machine" \
  timeout 30 "$sheep" -b 192.0.2.1 -p $(( SD_BASE_PORT + 28 )) --data-plane udp "$SD_STATE/refused"
has_dpdk=1
if "$sheep" --check --dpdk --dpdk-addr 10.78.0.1 -b 127.0.0.1 "$SD_STATE/none" 2>&1 | grep -q 'built without'; then
  has_dpdk=0
else
  refused 64 'needs --dpdk-addr' "DPDK without an address" --dpdk
  refused 2 'give an IPv4 address' "the loopback address for DPDK" --dpdk --dpdk-addr 127.0.0.1
  refused 2 'no network device.*dpdk-devbind' "DPDK without a device" --dpdk --dpdk-addr 10.78.0.9 --dpdk-eal-args "-l 0 --no-pci"
  refused 2 'failed to start with --dpdk-eal-args' "arguments that DPDK does not know" --dpdk --dpdk-addr 10.78.0.9 --dpdk-eal-args --nonsense
  refused 2 'not valid for --dpdk-neighbour' "a neighbour without a MAC" --dpdk --dpdk-addr 10.78.0.9 --dpdk-neighbour 10.78.0.2 \
    --dpdk-eal-args "-l 0 --no-pci --vdev=net_null0"
  refused 2 'has no device 7' "a device that there is not" --dpdk --dpdk-addr 10.78.0.9 --dpdk-ports 7 \
    --dpdk-eal-args "-l 0 --no-pci --vdev=net_null0"
fi

formatted=0
for carrier in $only; do
  phase "$carrier"
  by_kernel || (( has_dpdk )) || { step "this sheep was built without DPDK: not tested"; continue; }
  keys=()
  unset SHEEPDOG_CLUSTER_KEY
  if [[ $carrier == sealed ]]; then
    export SHEEPDOG_CLUSTER_KEY=$SD_STATE/key
    keys=(--cluster-key "$SHEEPDOG_CLUSTER_KEY" --nbd-tls off)
    check "a key is made" "$dog" security key "$SHEEPDOG_CLUSTER_KEY"
  fi
  [[ $carrier != af_packet ]] || make_bridge || { step "there are no veth devices here: not tested"; continue; }
  check "three nodes start" start_all || break
  if (( ! formatted )); then
    check "the cluster is formatted" format_cluster 3 && check "a disk is made" dog_on 0 vdi create disk 64M
    formatted=1
  fi
  check "the cluster is healthy" wait_healthy 0
  works "datagrams" 1 2
  check "data went that way" eval 'more_than 1 "sheepdog_datagrams_total{direction=\"sent\"}" 500 && by_datagrams 0 1 2'

  if by_kernel; then
    iptables -A INPUT -p udp -m statistic --mode random --probability 0.02 -j DROP
    works "one of fifty is lost" 0 1
    check "what was lost was sent again" more_than 0 sheepdog_datagrams_lost_total 0
    iptables -F INPUT
    check "strangers send what they like" eval 'test_data 5000000 >/dev/udp/127.0.0.1/$(( $(node_port 1) + 2 ))'
    check "... and it is dropped" more_than 1 sheepdog_datagrams_dropped_total 100
  fi
  if [[ $carrier != memif ]]; then
    check "the datagrams' network is cut under load" during cut
    check "TCP takes its place" wait_until 20 "no data plane" by_tcp 0 1 2
    works "over TCP" 0 2
    check "it comes back under load" during join
    check "... and is used again" wait_until 20 "data planes" eval 'load 0 && by_datagrams 0 1 2'
  fi

  check "a node is killed under load" during kill_node 2
  check "it comes back" start 2
  check "the cluster is healthy" wait_healthy 0
  works "after that" 1 2
  check "a node stops" stop_node 2
  check "... and starts without a data plane" start_without 2
  check "the cluster is healthy" wait_healthy 0
  works "a node without" 0 2
  check "... is spoken to over TCP" by_tcp 2
  check "all nodes stop cleanly" stop_all
done
summary
