#!/usr/bin/env bash
# A rolling upgrade from the previous release to this build, while NBD, S3 and NFS clients write and verify. One node
# goes back to the previous release and forward again before the upgrade is finalized. From 4e04082, a second cluster,
# with more nodes than copies, is upgraded and given labels and a pool; no object may move.
#
#   scripts/test-release-upgrade.sh [--from COMMIT] [--old DIR] [--keep] [--preset NAME]
#
#     --from COMMIT  the release: 89c6f71e (0.3.0, the default), d8b67ccc (0.2.0) or 4e04082 (0.1.0)
#     --old DIR      use the programs in DIR. By default scripts/compat/old-release.sh builds the release, once, into
#                    ~/.cache/sheepdog/releases/; without the Git history the exit code is 77.
set -uo pipefail
# shellcheck source=scripts/compat/namespace.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../compat/namespace.sh"
commit=89c6f71e old=''
read_options "--from=commit --old=old" "$@"
need_binaries
new=$SD_BIN
[[ -x $new/sheepsim ]] || die "$new/sheepsim is missing; it checks the clients' history"

[[ -n $old ]] || old=$("$SD_ROOT/scripts/compat/old-release.sh" "$commit") || exit
[[ -x $old/sheep && -x $old/dog ]] || die "$old has no sheep and dog"

SD_NODES=3
in_private_network release-upgrade "$@"

# with DIR COMMAND...: runs the command with the programs in DIR.
with() {
  local status=0
  use_binaries "$1"
  "${@:2}" || status=$?
  use_binaries "$new"
  return $status
}
http_port() { echo $(( SD_BASE_PORT + 56 + $1 )); }
nfs_port() { echo $(( SD_BASE_PORT + 20 + 2 * $1 )); }
start_serving() {
  start_node "$1" --poll-us 0 --journal-size 32 --http-port "$(http_port "$1")" \
    --nfs --nfs-port "$(nfs_port "$1")" --nfs-mount-port $(( $(nfs_port "$1") + 1 ))
}
restart() { stop_node "$1" && start_serving "$1" && dog_on "$1" cluster wait healthy --for 120; }
level() { dog_on 0 --json upgrade status | "$SD_PYTHON" -c 'import json, sys; print(json.load(sys.stdin)["level"])'; }

set_up() {
  local node name
  for node in $(all_nodes); do start_serving "$node" || return 1; done
  dog_on 0 cluster format --nodes 3 && wait_healthy 0 &&
    dog_on 0 vdi create copies 48M && dog_on 0 vdi create coded 48M --copy-policy 2:1 || return 1
  dog_on 0 vdi create image 12M && dog_on 0 vdi create coded-image 12M --copy-policy 2:1 || return 1
  for name in image coded-image; do
    dog_on 0 vdi write "$name" <"$work/image" && dog_on 0 vdi snapshot "$name" -s old || return 1
  done
  dog_on 0 http user add ann --access-key COMPATTESTKEY --secret-key secret-key-for-tests-only &&
    dog_on 0 bucket create photos --owner ann && dog_on 0 fs create home --root trust
}
snapshots_intact() {
  local name
  for name in image@old coded-image@old; do dog_on "$1" vdi read "$name" | cmp - "$work/image" || return 1; done
}
rounds() { cat "$work/services.rounds" 2>/dev/null || echo 0; }
rounds_exceed() { (( $(rounds) > $1 )) || ! pid_runs "$services"; }
clients_progress() {
  tell_load await 50 120 && wait_until 120 "S3 and NFS requests" rounds_exceed $(( $(rounds) + 3 )) || return 1
  pid_runs "$services" || { cat "$work/services.log"; return 1; }
}
end_services() { touch "$work/services.stop"; wait "$services" || { cat "$work/services.log"; return 1; }; }

# Runs the commands whose requests and log commands are translated, and checks their effects through node 2.
change_properties() {
  local command words
  for command in 'pool create p' 'vdi create a 8M --pool p' 'vdi snapshot a -s s' 'vdi clone a@s b --pool default' \
    'vdi move b --pool p' 'vdi lock take b' 'vdi resize b 4M --allow-shrink --force' 'vdi rollback a -s s --force' \
    'vdi protect b' 'vdi limit b --iops 70' "vdi move b $SD_BIND:$(node_port 1)"; do
    read -ra words <<<"$command"
    dog_on "$1" "${words[@]}" || return 1
  done
  dog_on 2 --json vdi list b | jq --exit-status \
    '.[0] | debug | .pool == "p" and .size == 4194304 and .protected and .limits.iops == 70 and .pinned_to != null' &&
    dog_on "$1" vdi unprotect b && dog_on "$1" vdi delete a@s a b --force --permanent &&
    wait_until 60 "the pool to be empty" dog_on "$1" pool delete p
}
check_properties() { (( old_level < 4 )) || check "$1" with "$2" change_properties "$3"; }
monitor_sees_vdis() {
  local url
  url=http://127.0.0.1:$(http_port 3)
  curl -fsS "$url/healthz" && curl -fsS "$url/api/disks" | jq --exit-status 'any(.disks[]; .name == "coded-image")' &&
    curl -fsS "$url/metrics" >"$work/metrics" || return 1
  # Only later releases name VDIs in the monitor's metrics.
  [[ $1 == "$old" && $old_level -lt 4 ]] || grep coded-image "$work/metrics"
}
monitor() {
  local pid status=0
  "$1/shepherd" --seed "$SD_BIND:$(node_port 2)" -p "$(http_port 3)" --heartbeat-interval 0.2 "$(mktemp -dp "$work")" &
  pid=$!
  wait_until 60 "the monitor" monitor_sees_vdis "$1" || status=1
  kill "$pid" && wait "$pid" && return $status
}

# switch NODE DIR WHAT: restarts the node with the programs in DIR. Snapshots of the VDIs under load are then taken
# through it, so that each mix of releases applies commands and copies on write.
switches=0
switch() {
  check "node $1 $3" with "$2" restart "$1" || { summary; exit 1; }
  switches=$(( switches + 1 ))
  check "  the new dog takes a snapshot through it" dog_on "$1" vdi snapshot copies -s "step$switches"
  check "  so does the old dog" with "$old" dog_on "$1" vdi snapshot coded -s "step$switches"
  check "  all clients make progress" clients_progress
  check "  the old snapshots are intact" snapshots_intact "$1"
}

phase "Three nodes of $commit"
test_data 12M >"$work/image"
check "the cluster has VDIs, snapshots, a bucket and a file system" with "$old" set_up || { summary; exit 1; }
old_level=$(level)
compat services_load "$work/services" --http "$(http_port 0)" "$(http_port 1)" "$(http_port 2)" \
  --nfs "$(nfs_port 0)" "$(nfs_port 1)" "$(nfs_port 2)" >"$work/services.log" 2>&1 &
services=$!
start_load "$work/history" "copies coded" --no-errors --pace 40 || die "the NBD load does not start"
check "all clients make progress" clients_progress

phase "Rolling upgrade"
switch 0 "$new" "is upgraded"
switch 1 "$new" "is upgraded"
check_properties "the new dog changes VDIs through a new node" "$new" 0
check_properties "and through an old one" "$new" 2
check "the new shepherd monitors both releases" monitor "$new"
check_exit 1 '' "finalize is refused while a node runs $commit" dog_on 0 upgrade finalize
switch 2 "$new" "is upgraded"
switch 0 "$old" "goes back to $commit"
switch 0 "$new" "is upgraded again"
check "the cluster is still at level $old_level" test "$(level)" = "$old_level"

phase "Finalize"
check "dog upgrade finalize" dog_on 1 upgrade finalize
check "the level is higher" test "$(level)" -gt "$old_level"
check "all clients make progress" clients_progress
check "node 2 stops" stop_node 2
check_exit 3 '' "$commit refuses its data directory" \
  timeout 60 "$old/sheep" -b "$SD_BIND" -p "$(node_port 2)" "$(node_dir 2)"
switch 2 "$new" "starts again with this build"

phase "What the clients saw"
check "every S3 object and file is intact" end_services
check "the NBD clients pause" tell_load pause 60
for node in $(all_nodes); do check "they read every byte through node $node" tell_load verify "$node" 120; done
check "no NBD request failed" end_load
check "every NBD read returned the right data" "$new/sheepsim" --check-history "$history"

phase "The dog of $commit with upgraded nodes"
for command in 'cluster info' 'cluster check' 'cluster df' 'node list' 'node info' 'node md info' 'node recovery' \
  'upgrade status' 'vdi list' 'vdi info coded' 'vdi check copies' 'vdi check coded' 'vdi clone image@old clone' \
  'vdi resize clone 16M' 'vdi lock take clone' 'vdi lock list' 'vdi lock unlock clone' 'vdi delete clone' \
  "vdi backup image@old $work/backup" 'bucket list' 'fs list' 'fs check home'; do
  read -ra words <<<"$command"
  check "dog ${command%% /*}" with "$old" dog_on 1 "${words[@]}"
done
check "it reads the snapshots" with "$old" snapshots_intact 1
check_properties "it changes VDIs" "$old" 1
[[ ! -x $old/shepherd ]] || check "the shepherd of $commit monitors them" monitor "$old"
check "all nodes stop cleanly" stop_all

(( old_level < 4 )) || { summary; exit; }  # the rest is about the upgrade to pools

phase "Names, racks and pools move no object"
rm -rf "$SD_STATE"/node?
SD_NODES=7
SD_SHEEP_ARGS+=" --poll-us 0 --journal-size 32"
zones=(7 7 3 900 12)
set_up_zones() {
  local node object
  for node in "${!zones[@]}"; do start_node "$node" --zone "${zones[node]}" || return 1; done
  for object in {0..23}; do
    dd if=<(test_data 16K) iflag=fullblock of="$work/sparse" bs=16K count=1 seek=$(( object * 256 + 255 )) status=none || return 1
  done
  dog_on 0 cluster format --nodes 5 -c 2 && dog_on 0 vdi import "$work/sparse" copies --format raw &&
    dog_on 0 vdi import "$work/sparse" coded --format raw --copy-policy 2:1 && wait_healthy 0
}
running_nodes() { local node; for node in $(all_nodes); do node_dead "$node" || echo "$node"; done; }
all_objects() { local node; for node in $(running_nodes); do stored_objects "$node" || return 1; done; }
none_copied() { dog_on 0 --json node recovery | jq --exit-status '[.nodes[].pulled_bytes] | debug | all(. == 0)'; }
nothing_moved() { wait_healthy 0 && none_copied && all_objects | diff "$work/placement" -; }
# A restart resets the node's counters, so they are read first.
restart_in_zone() {
  none_copied && stop_node "$1" && start_node "$1" --zone "${zones[$1]}" "${@:2}" &&
    dog_on "$1" cluster wait healthy --for 120
}
label() { restart_in_zone "$1" --name "${2:-old$1}" --class hdd --location "rack=r${zones[$1]}"; }

check "five nodes of $commit in four zones" with "$old" set_up_zones || { summary; exit 1; }
all_objects >"$work/placement"
check "they hold all copies and strips" test "$(wc -l <"$work/placement")" -ge $(( 24 * 4 ))
for command in 'node list' 'cluster df' 'pool list' 'pool info default' 'vdi list --pool default' 'vdi info coded' \
  'cluster check --pool default' 'cluster reweight -n' 'node md info' 'top 1 1'; do
  read -ra words <<<"$command"
  check "the new dog runs $command" dog_on 0 "${words[@]}"
done
check_exit 1 'upgrade finalize' "it creates no pool yet" dog_on 0 pool create fast
check "node 0 is upgraded, with labels" label 0
check_exit 0 'Class: +hdd' "its name works in the mixed cluster" dog_on 0 node info old0
check "node 1 is upgraded, with the same name" label 1 old0
for node in 2 3 4; do check "node $node is upgraded, without labels" restart_in_zone $node; done
check_exit 1 'both want the name' "finalize refuses the duplicate" dog_on 0 upgrade finalize
check "node 1 gets its own name" label 1
check "dog upgrade finalize" dog_on 0 upgrade finalize
check "each node has the same files, and copied none" nothing_moved
for node in 2 3 4; do check "node $node gets labels" label $node; done
for node in 5 6; do check "node $node joins with a new class" start_node $node --class ssd --location "rack=r$node"; done
check "they form a pool" eval 'dog_on 0 cluster wait --nodes 7 && dog_on 0 pool create fast --class ssd --failure-domain rack'
check "each node has the same files, and copied none" nothing_moved
check_exit 0 'No data moves' "racks replace the zones" dog_on 0 pool set default --class hdd --failure-domain rack --yes
check "each node has the same files, and copied none" nothing_moved
for vdi in copies coded; do check "'$vdi' is intact" cmp "$work/sparse" <(dog_on 6 vdi read $vdi); done
summary
