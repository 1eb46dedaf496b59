#!/usr/bin/env bash
# What commands and the monitor say of a failed drive, of nodes that share a zone, and of a lost majority. The advice
# of the findings is followed literally.
#
#   scripts/tests/admin/test-health.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
private_cluster health
SD_NODES=3
drive="$SD_STATE/data drive"
http=$(node_port 4)
monitor=
before_end() { [[ -z $monitor ]] || kill "$monitor"; }

start() { start_node "$1" --zone "$2" --journal-size 32 --poll-us 0 "${@:3}"; }
restart() { kill_node "$1" && start "$@"; }
address() { echo "$(node_address "$1"):$(node_port "$1")"; }
findings() { dog_on 0 --json cluster check; true; }
# Node 2 is killed so often that a note says it is flapping.
unsettled='NODE_(DOWN|GONE|SILENT)|out of the write path|RECOVERING|DISK_LOST|STARTING'
has_recovered() { [[ $(findings) == *'"findings"'* && ! $(findings) =~ $unsettled ]]; }
settles() { wait_until 60 "the node to serve" serves "$1" && wait_until 60 "the end of recovery" has_recovered; }
serves() { [[ $(dog_on "$1" --json node info) == *'"serving": true'* ]]; }
finds() { [[ $(findings) =~ $1 ]]; }
never_says() { local said; said=$("${@:2}" 2>&1); [[ -n $said && ! $said =~ $1 ]] || { echo "$said"; return 1; }; }
# follow COMMAND: runs the first command in the findings that begins with `dog COMMAND`, as a shell would.
follow() {
  local words
  words=$({ dog_on 0 cluster check; true; } | grep -oP -m 1 "\`dog \K$1 [^\`]+") && eval "dog_on 0 $words"
}
get() { curl -sS --noproxy '*' --max-time 10 -w '\nstatus %{http_code}\n' "http://127.0.0.1:$http/$1"; }
monitor_says() { [[ $(get "$1") =~ $2 ]]; }
set_up() {
  mkdir "$drive" && start 0 1 && start 1 2 && start 2 3 --disk "$drive" && dog_on 0 cluster format --nodes 3 &&
    dog_on 0 vdi create vm 64M && test_data 16M | dog_on 0 vdi write vm && dog_on 0 vdi snapshot vm -s old &&
    dog_on 0 vdi create small 4M -c 2 && wait_healthy 0
}
check "three nodes store two VDIs" set_up || exit 1
"$SD_BIN/shepherd" -b 127.0.0.1 -p "$http" --heartbeat-interval 1 --failure-timeout 1 --seed "$(address 0)" \
  --alert-command "cat >>'$work/alerts'" "$SD_STATE/monitor" </dev/null >"$SD_STATE/monitor.log" 2>&1 &
monitor=$!

phase "A drive is missing at a start"
stop_node 2 && rm -r "$drive" && mkdir "$drive" && start 2 3 --disk "$drive"
check "recovery ends" settles 2
check_exit 6 "warning: .*data drive" "the check warns" dog_on 0 cluster check
check_exit 6 "data drive" "waiting for health fails on another node too" dog_on 0 cluster wait healthy --for 1
check_exit 0 'up, 1 drive failed' "the node list shows it" dog_on 0 node list
check "/healthz of the monitor fails" wait_until 20 "503" monitor_says healthz 'DISK_REFUSED.*status 503'
check "the monitor sends an alert" wait_until 20 "the alert" grep -qs DISK_REFUSED "$work/alerts"
restart 2 3 --disk "$drive" && settles 2
check_exit 6 "is empty while" "a restart does not take the empty mount point for a replacement" dog_on 0 cluster check
restart 2 3 && settles 2
check_exit 6 "data drive of node .* has failed" "nor does a restart without the drive end the warning" \
  dog_on 0 cluster check
check "the advised command adds the replacement" follow 'node md plug'
check_exit 0 'healthy' "that ends the warning" dog_on 0 cluster check

phase "A drive fails and is dismissed"
mv "$drive" "$work/old"
check "the check warns" wait_until 30 "the finding" finds DISK_FAILED
check "the log names the drive" grep -q "data drive: the local store has failed" "$(node_log 2)"
settles 2
check "the advised command dismisses it" follow 'node md dismiss'
check_exit 0 'healthy' "that ends the warning" dog_on 0 cluster check
mv "$work/old" "$drive" && restart 2 3 --disk "$drive" && settles 2
check_exit 0 'note: .*stale' "it stays dismissed when it is offered again" dog_on 0 cluster check
check_exit 1 'no failed or refused drive' "an unknown drive cannot be dismissed" dog_on 2 node md dismiss /no/such

phase "A drive is unplugged"
mkdir "$work/spare" && dog_on 2 node md plug "$work/spare" >/dev/null
check "it is drained and removed" dog_on 2 node md unplug "$work/spare" --wait
check_exit 0 'healthy' "that is no warning" dog_on 0 cluster check
check "nor is it logged as a failure" never_says 'spare: the local store has failed|not needed' cat "$(node_log 2)"

phase "Two nodes share a zone"
restart 2 2 && settles 2
cause="nodes [^ ]+ .$(address 1). and [^ ]+ .$(address 2). share zone 2; 3 copies need 3 zones"
check_exit 6 "'vm' .2 of 3 copies. and 'vm@old' .2 of 3 copies.\. Cause: $cause" "the check names VDIs and cause" \
  dog_on 0 cluster check
for command in 'node recovery' 'cluster info' 'vdi info vm' 'vdi check vm' 'vdi create new 4M' \
  'vdi create coded 4M --copy-policy 2:1' 'cluster wait healthy --for 0'; do
  read -ra words <<<"$command"
  check_exit '[0-9]' "${cause%;*}" "so does \`dog $command\`" dog_on 0 "${words[@]}"
  check "and it blames no node" never_says 'all its copies|down|missing nodes' dog_on 0 "${words[@]}"
done
check_exit 0 '^vm .*degraded: 2 of 3 copies' "the VDI list marks it" dog_on 0 vdi list
check_exit 0 '"degraded": false' "two copies are complete" dog_on 0 --json vdi info small
check "plain output keeps its values" never_says degraded dog_on 0 -o plain vdi list
check "the page marks it" wait_until 30 "the mark" monitor_says 'api/disks?search=vm' '"degraded":"2 of 3 copies"'
restart 2 3 && settles 2
check_exit 0 'Every object has all its copies' "with its own zone the node restores the copies" dog_on 0 node recovery

phase "Two nodes are dead"
kill_node 2
check "with one dead, it is the cause" wait_until 30 "the finding" finds "Cause: 1 node is down [^ ]+ .$(address 2)"
kill_node 1
check "the majority is lost" wait_until 30 "the finding" finds NO_MAJORITY
check_exit 0 'unknown without a majority' "cluster info does not count nodes" dog_on 0 cluster info
check_exit 0 '"nodes_up": 1,' "its JSON counts the reachable node" dog_on 0 --json cluster info
check_exit 0 'last state that it knows' "the node list says that it is stale" dog_on 0 node list
summary
