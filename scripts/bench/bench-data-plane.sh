#!/usr/bin/env bash
# Compares the carriers between two nodes with two copies: TCP, the kernel's UDP, the same with one packet of a hundred lost, and DPDK on
# memif. The nodes' data are in memory. DPDK is left out where its two pollers, two nodes and fio do not have a core each.
#
#   scripts/bench-data-plane.sh [--rounds N] [--seconds S] [--dpdk]
#     --dpdk    measure it however few cores there are
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lib.sh"
rounds=3 seconds=2 dpdk=$(( $(nproc) >= 5 ))
read_options "--rounds=rounds --seconds=seconds --dpdk!=dpdk" "$@"
in_namespaces "ip iptables fio" "$@"
need_binaries
ip link set lo up
mount -t tmpfs none /dev/shm || not_here "no file system in memory can be mounted"
SD_NODES=2 SD_TEST_DIR=/dev/shm
private_cluster bench-data-plane
carriers=(tcp udp lossy)
if (( dpdk )); then carriers+=(memif); else step "only $(nproc) cores: DPDK is not measured"; fi

start_with() {
  local i options=() roles=(server client)
  iptables -F INPUT
  [[ $1 != lossy ]] || iptables -A INPUT -p udp -m statistic --mode random --probability 0.01 -j DROP || return 1
  for i in 0 1; do
    case $1 in
      udp | lossy) options=(--data-plane udp) ;;
      memif) options=(--dpdk --dpdk-addr "10.78.0.$(( i + 1 ))" --dpdk-poll-idle spin --dpdk-eal-args
        "-l $i --no-pci --no-telemetry --vdev=net_memif0,role=${roles[i]},socket=$SD_STATE/memif,mac=02:00:00:00:00:0$i") ;;
    esac
    start_node "$i" --journal-size 64 "${options[@]}" || return 1
  done
  wait_until 30 "both nodes" sees_nodes 0 2
}
writes() {  # SIZE DEPTH: prints how many in a second
  fio --name=bench --ioengine=nbd --uri="$(nbd_unix_uri 0 disk)" --size=128M --rw=write --bs="$1" --iodepth="$2" --time_based \
    --ramp_time=1 --runtime="$seconds" --minimal | awk -F';' 'NF > 49 { print $49 }'
}
median() { sort -n "$work/$1" | sed -n "$(( (rounds + 1) / 2 ))p"; }

{ start_with tcp && format_cluster 2 && dog_on 0 vdi create disk 128M; } >/dev/null || die "the cluster does not start"
for (( round = 0; round < rounds; round++ )); do
  for carrier in "${carriers[@]}"; do
    stop_all && : >"$(node_log 0)" && start_with "$carrier" && wait_healthy 0 || die "the nodes do not start with $carrier"
    writes 4k 1 >>"$work/$carrier-small" && writes 1M 8 >>"$work/$carrier-large" || die "fio failed over $carrier"
    [[ $carrier == tcp ]] || grep -q 'UDP transport to .* is up' "$(node_log 0)" || die "$carrier was not used"
    ! grep -q 'is down; using TCP' "$(node_log 0)" || warn "TCP took the place of $carrier for a while"
  done
done
for carrier in "${carriers[@]}"; do
  echo "$carrier $(median "$carrier-small") $(median tcp-small) $(median "$carrier-large") $(median tcp-large)"
done | awk '{ printf "%-6s 4 KB, one at a time: %5.0f us (%.2f of TCP)   1 MB, 8 at a time: %5.0f MB/s (%.2f)\n", $1, 1e6 / $2, $3 / $2, $4, $4 / $5 }'
