#!/usr/bin/env bash
# Reported space against what was written and against the files of real nodes: sparse, full, trimmed, shared and
# erasure-coded VDIs, with nodes down and after restarts. --long adds a node with more objects than one reply covers.
#
#   scripts/tests/volumes/test-usage.sh [--long] [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
long=0
read_options '--long!=long' "$@"
need_binaries
private_cluster usage
SD_NODES=3
SD_SHEEP_ARGS+=" --journal-size 32"
K=1024 M=$(( 1 << 20 ))

# Node 1 has a second drive, and node 2 runs its two drives in other loops.
start() {
  local options=()
  (( $1 == 0 )) || options+=(--disk "$SD_STATE/node$1-drive")
  (( $1 != 2 )) || options+=(--loops 3)
  start_node "$1" "${options[@]}"
}
start_all() { start 0 && start 1 && start 2 && wait_until 30 "three nodes" sees_nodes 0 3; }
# nbd VDI PYTHON: with a connection `h`.
nbd() { "$SD_PYTHON" -m nbd -u "$(nbd_uri 0 "$1")" -c "from fixed_data import fixed_data; K, M = $K, $M" -c "$2" -c 'h.flush()'; }
# scatter VDI OBJECTS [OFFSET]: one block into each object.
scatter() { nbd "$1" "for i in range($2): h.pwrite(fixed_data(4 * K), i * 4 * M + ${3:-0})"; }
# holds PYTHON: of the JSON `d` on standard input, which is shown if it does not.
holds() {
  "$SD_PYTHON" -c "import json, sys
d, K, M = json.load(sys.stdin), $K, $M
if not ($1): sys.exit(json.dumps(d))"
}
says() { dog_on 0 --json "${@:1:$#-1}" | holds "${!#}"; }
uses() { says vdi info "$1" "(d['used'], d['used_on_nodes']) == ($2, $3)"; }
figures() {
  dog_on 0 --json vdi du | "$SD_PYTHON" -c 'import json, sys
for e in json.load(sys.stdin): print(e["name"], e["used"], e["used_on_nodes"])'
}
unchanged() { figures | diff "$work/figures" -; }
# The files in these subdirectories of all drives.
bytes_in() { find "$SD_STATE"/node*/"$1" -type f -printf '%b\n' | awk '{ sum += $1 * 512 } END { print sum }'; }
matches_the_files() {
  local files
  files=$(( $(bytes_in obj) + $(bytes_in meta) ))
  says cluster df "0.9 < (d['used_on_nodes'] + d['metadata_on_nodes']) / $files < 1.1"
}

phase "Written, overwritten and trimmed"
check "three nodes start" start_all || exit 1
check "the cluster is formatted" format_cluster 3
for vdi in sparse full template; do dog_on 0 vdi create $vdi 256M >/dev/null; done
scatter sparse 64
check "one block in each object counts as one block" uses sparse "256 * K" "768 * K"
check "its metadata is shown apart" says vdi du sparse "d[0]['metadata_on_nodes'] >= 3 * 64 * 8 * K"
nbd full 'for i in range(8): h.pwrite(fixed_data(M), i * M)'
check "full objects count in full" uses full "8 * M" "24 * M"
nbd full 'h.pwrite(fixed_data(M), M)'
check "an overwrite adds nothing" uses full "8 * M" "24 * M"
nbd full 'h.trim(5 * M, 0)'
check "a trim is deducted" uses full "3 * M" "9 * M"
check "the list agrees" says vdi list "[e['used'] for e in d] == [3 * M, 256 * K, 0]"

phase "Erasure coding"
dog_on 0 vdi create coded 256M -c 2:1 >/dev/null
scatter coded 12
nbd coded 'h.pwrite(fixed_data(2 * M), 128 * M)'
check "data strips count as used, and parity on the nodes" uses coded "2 * M + 48 * K" "3 * M + 96 * K"
dog_on 0 vdi create moved 64M -c 2 >/dev/null
nbd moved 'h.pwrite(fixed_data(M), 0); h.pwrite(fixed_data(M), 60 * M)'
dog_on 0 vdi alter-copy moved -c 2:1 --no-wait >/dev/null
check "a VDI that is being converted counts once" says vdi info moved "d['used'] == 2 * M"

phase "Snapshots and clones"
scatter template 16
{ dog_on 0 vdi snapshot template -s base && dog_on 0 vdi clone template@base first &&
  dog_on 0 vdi clone template@base second; } >/dev/null
scatter first 4 $M
own_and_shared="{e['name']: (e['used'] // K, e['shared'] // K) for e in d}"
check "a clone uses what it wrote, and shares the rest" says vdi du "[${own_and_shared}[name] for name in
  ('template@base', 'template', 'first', 'second')] == [(64, 0), (0, 64), (16, 64), (0, 64)]"
nbd first 'h.trim(4 * M, 60 * M)'
check "but not what it has trimmed" says vdi info first "d['shared'] == 60 * K"
dog_on 0 vdi delete template template@base >/dev/null
check "a deleted template is charged to its oldest clone" says vdi info first \
  "d['used'] >= 80 * K and d['used_by_deleted'] > 0"
check "and the other clone still shares it" says vdi info second "d['used'] + d['shared'] == 64 * K"

phase "Against the files"
check "a converted VDI has the space of its new redundancy" wait_until 60 "the conversion" uses moved "2 * M" "3 * M"
check "nothing awaits removal" wait_until 60 "the removals" says cluster df "d['awaiting_removal'] == 0"
check "data and metadata are what the files take" wait_until 30 "the checkpoints" matches_the_files
check "the nodes' shares add up" says cluster df "sum(e['stored'] for e in d['nodes']) == d['used_on_nodes']"

phase "Whichever nodes are up"
figures >"$work/figures"
kill_node 2
check "a node that was just killed changes nothing" unchanged
check "nor once the cluster has noticed" eval "wait_until 30 'two nodes' sees_nodes 0 2 && unchanged"
check_exit 0 'is down; its share of the space is estimated' "dog says how it knows" dog_on 0 vdi du
dog_on 0 cluster recover disable >/dev/null
scatter sparse 64 $M
start 2
wait_until 30 "three nodes" sees_nodes 0 3
check "a node that has missed writes is not believed" says vdi info sparse "d['used'] == 512 * K"
dog_on 0 cluster recover enable >/dev/null
check "the cluster recovers" wait_healthy 0
figures >"$work/figures"
stop_all
check "all nodes restart" start_all
check "and count their objects again" wait_until 30 "the same figures" unchanged

phase "The monitor"
http=$(( SD_BASE_PORT + 30 ))
"$SD_BIN/shepherd" -b "$SD_BIND" -p "$http" --heartbeat-interval 1 --seed "$SD_BIND:$(node_port 0)" \
  "$SD_STATE/monitor" </dev/null >"$SD_STATE/shepherd.log" 2>&1 &
get() { curl -sS --noproxy '*' --max-time 10 "http://$SD_BIND:$http/$1"; }
page_agrees() {
  get 'api/disks?search=sparse' | holds "[(e['used'], e['stored']) for e in d['disks']] == [(512 * K, 1536 * K)]"
}
has_metric() { get metrics | grep -xF "$1"; }
check "its page has the same figures" wait_until 30 "the monitor's figures" page_agrees
check "as have its metrics" has_metric "sheepdog_cluster_disk_used_bytes{disk=\"sparse\"} $(( 512 * K ))"

phase "What cannot be known"
wait_healthy 0
dog_on 0 vdi create single 256M -c 1 >/dev/null
scatter single 32
check "one copy is counted" uses single "128 * K" "128 * K"
stop_node 1
check "with its node down it is unknown, not smaller" says vdi info single \
  "d['used'] is None and d['used_on_nodes'] is None and 0 < d['used_at_least'] < 128 * K"
check_exit 0 'is unknown' "the list says why" dog_on 0 vdi list
check "the other VDIs keep their figures" uses sparse "512 * K" "1536 * K"

if (( long )); then
  phase "Many objects"
  start 1
  wait_healthy 0
  dog_on 0 vdi create many 100G -c 2:1 >/dev/null
  scatter many 10000
  check "every page is counted" uses many "40000 * K" "80000 * K"
  kill_node 1
  check "and merged while a strip is missing" uses many "40000 * K" "80000 * K"
  start 1
  stop_node 2
  start 2
  check "and counted again after restarts" wait_until 120 "the census" uses many "40000 * K" "80000 * K"
fi

summary
