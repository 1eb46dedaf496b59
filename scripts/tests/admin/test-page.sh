#!/usr/bin/env bash
# The views of the status page in a real browser. This starts a cluster with keys, and a monitor that has only a monitor
# key. The checks are in test-page.py.
#
#   scripts/tests/admin/test-page.sh [--shots DIRECTORY] [--keep] [--preset NAME]
#
#     --shots DIRECTORY   save a wide, light and a narrow, dark picture of each view
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
# shellcheck source=scripts/tools/browser.sh
source "$SD_ROOT/scripts/tools/browser.sh"
shots=''
read_options '--shots=shots' "$@"
need_binaries
need_browser
private_cluster page
SD_NODES=4
SD_SHEEP_ARGS+=" --journal-size 32 --poll-us 0 --cluster-key $work/cluster.key"
http=$((SD_BASE_PORT + 30))

start() {
  local i names=(ash birch cedar "long-$(printf 'w%.0s' {1..91})") drive="$work/it's a <b>drive"
  "$dog" security key "$work/cluster.key" || return 1
  export SHEEPDOG_CLUSTER_KEY=$work/cluster.key
  (cd "$work" && "$dog" security issue monitor page && "$dog" security issue client guest) || return 1
  for i in $(all_nodes); do
    start_node "$i" --name "${names[i]}" --class ssd --location "rack=r$((i % 3 + 1)),host=${names[i]::64}" || return 1
  done
  wait_until 60 "four nodes" sees_nodes 0 4 && format_cluster 3 && mkdir "$drive" && dog_on 1 node md plug "$drive" &&
    wait_until 60 "the labels" dog_on 0 pool create fast --class ssd --failure-domain rack --copies 3 --quota 1G ||
    return 1
  env -u SHEEPDOG_CLUSTER_KEY "$SD_BIN/shepherd" -p "$http" --heartbeat-interval 0.5 --seed "$SD_BIND:$(node_port 0)" \
    --cluster-key "$work/page/keys.psk" "$SD_STATE/monitor" </dev/null &>"$SD_STATE/monitor.log" &
  monitor=$!
  wait_until 30 "the monitor" port_open "$http" 127.0.0.1
}
check "a cluster and its monitor start" start || exit 1
disown -a  # the checks kill nodes
before_end() { kill "$monitor"; }

PATH=$(realpath "$SD_BIN"):$PATH SHEEPDOG_DOG_ADDR=$SD_BIND SHEEPDOG_DOG_PORT=$(node_port 0) \
  "$SD_PYTHON" -B "$SD_ROOT/scripts/tests/admin/test-page.py" "$chromium" "http://127.0.0.1:$http/" "$SD_STATE" "$shots"
