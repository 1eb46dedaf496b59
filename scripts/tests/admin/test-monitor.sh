#!/usr/bin/env bash
# The monitor's page in a real browser, of a real cluster: healthy, with a node killed while it watches, and recovering.
# Its alerts, and its history.
#
#   scripts/tests/admin/test-monitor.sh [--keep] [--shots DIRECTORY] [--busy SECONDS] [--preset NAME]
#
# test-page.sh tests each view. With --busy, clients work for that long before the pictures are taken.
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
source "$SD_ROOT/scripts/tools/browser.sh"
shots='' busy=0
read_options '--shots=shots --busy=busy' "$@"
need_binaries
need_browser
private_cluster monitor
[[ -n $shots ]] || shots=$SD_STATE/shots
mkdir -p "$shots"
http=$(( SD_BASE_PORT + 30 ))
get() { curl -sS --max-time 10 "http://127.0.0.1:$http/$1"; }
answers() { [[ $(curl -sS -o /dev/null -w '%{http_code}' --max-time 10 "http://127.0.0.1:$http/$1") == "$2" ]]; }

phase "A cluster and its monitor"
check "three nodes start" start_cluster
check "they are formatted" format_cluster 3
check "disks are made" eval 'for i in 1 2 10; do dog_on 0 vdi create vm-$i 64M || exit 1; done'
check "a name that is HTML is a name" dog_on 0 vdi create '<img src=x onerror=fail()>' 4M
"$SD_PYTHON" "$SD_ROOT/scripts/tools/webhook.py" $(( http + 1 )) >"$work/webhook" 2>"$SD_STATE/webhook.log" &
log=$SD_STATE/monitor.log
cat >"$work/conf" <<END
alert-webhook = "http://127.0.0.1:$(( http + 1 ))/secret"
alert-command = 'cat >>$work/command; echo "text, too: \$SHEEPDOG_ALERT" >>$work/command'
END
# start_monitor SEED
start_monitor() {
  no_proxy=127.0.0.1 "$SD_BIN/shepherd" -b 127.0.0.1 -p "$http" --heartbeat-interval 1 --failure-timeout 1 --config "$work/conf" \
    --seed "$SD_BIND:$(node_port "$1")" --log-format json "$SD_STATE/monitor" </dev/null >>"$log" 2>&1 &
  monitor=$!
}
told() { wait_until 90 "the $1 to be told '$2'" grep -q "$2" "$work/$1"; }
start_monitor 2  # the node that will be killed
check "the monitor says that all is well" wait_until 30 "a healthy cluster" answers healthz 200
check_exit 0 '^sheepdog_cluster_node_up.* 1$' "it has metrics of the cluster" get metrics
check "it has not joined" sees_nodes 0 3
qemu-io -f raw -c 'sleep 100000' "$(nbd_uri 1 vm-10)" >/dev/null 2>&1 &
client=$!
check "it counts the clients of a disk" wait_until 60 "one" eval 'get "api/disks?search=vm-10" | grep "\"clients\":1"'
kill $client
check_exit 0 'vm-10' "it lists disks" get 'api/disks?search=vm-1'
check_exit 0 'Only GET' "it changes nothing" curl -sS -X POST "http://127.0.0.1:$http/"

phase "The page"
open_page "$http"
check "it says that all is well" page wait 'The cluster is healthy'
view() { page go "$1" && page wait "$2" && page go '#/'; }
check "it shows nodes, with zones as dog shows them" view '#/nodes' "(?s)$SD_BIND:$(node_port 2).*zone auto"
check "and VDIs in natural order" view '#/vdis' '(?s)<img.*vm-1\b.*vm-2\b.*vm-10\b.*64.0 MiB'
dog_on 0 vdi write vm-1 < <(test_data 1T) >/dev/null 2>&1  # for the recovery below
fio --name=x --thread --ioengine=nbd --uri="$(nbd_uri 0 vm-1)" --rw=write --size=64M --rate_iops=50 >/dev/null 2>&1 &
client=$!
check "it shows what clients do" page wait 'Reads and writes [1-9][0-9]* IOPS'
kill $client
if (( busy )); then
  dog_on 0 vdi delete --yes '<img src=x onerror=fail()>' >/dev/null  # not for the pictures
  for i in 1 2; do
    fio --name=x --ioengine=nbd --uri="$(nbd_uri 1 vm-$i)" --rw=randrw --bs=16k --size=64M --rate_iops=100 --time_based --runtime="$busy" >/dev/null 2>&1 &
  done
  sleep $(( busy / 2 ))
fi
check "a picture is taken" page shot "$shots/healthy.png" 1200 light
check "and a narrow one" page shot "$shots/narrow.png" 400 dark
check "a node is killed" kill_node 2
check "the page says so by itself" page wait "The cluster has errors"
check "which node, and what to do" page wait "node .*$SD_BIND:$(node_port 2).? (is down|has just gone)"
check "a picture is taken of that" page shot "$shots/node-down.png" 1200 light
check "/healthz says so too" answers healthz 503
check "the command is told, in JSON" told command '"status":"firing","code":"NODE_DOWN"'
check "and in words" told command '^text, too: [ew]'
check "the webhook is told, though it refuses at first" told webhook "firing NODE_DOWN $SD_BIND:$(node_port 2)"
check "the log says why it had to try again" eval 'grep "did not reach the webhook.*503" "$log" && grep -i "did not reach.*redirect" "$log"'
check_exit 1 '' "and does not give its URL away" grep secret "$log"
check "the node returns" start_node 2
check "the page says that all is well again" page wait 'The cluster is healthy'
check "and what happened" page wait 'resolved: NODE_DOWN'
check "the webhook is told that it is over" told webhook "resolved NODE_DOWN"
check "it loses its disk, and comes back empty" eval '
  kill_node 2 && rm -r "$(node_dir 2)" && dog_on 0 node recovery set-throttle --busy 2M --idle 2M && start_node 2'
check "the page shows how far recovery is" page wait '[1-9][0-9]* of [1-9][0-9]* objects recovered, [1-9]'
check "a picture is taken of that" page shot "$shots/recovering.png" 1200 light
check "at full speed it is soon over" eval 'dog_on 0 node recovery set-throttle --busy none --idle none && page wait "The cluster is healthy"'
check "a mirror to a closed port is made" \
  dog_on 0 mirror create '<b>mirror' --vdi vm-2 --no-tls --to "127.0.0.1:$(( http + 2 ))" --every 1h
check "and a schedule" dog_on 0 schedule create '<b>schedule' --vdi vm-2 --every 1d --keep-last 2
check "which runs" dog_on 0 schedule run '<b>schedule'
check "the page shows the mirror's lag" page wait '<b>mirror\sprimary\serror\s.*\ds\s3h'
check "also in the view of its VDI" view '#/vdi?name=vm-2' '<b>mirror\sprimary\serror\s.*\ds\s3h'
check "and the schedule's last success" page wait '<b>schedule\svm-2\ssnapshot\s\d'
check_exit 0 '^sheepdog_cluster_schedule_last_success_seconds.* [1-9]' "so do the metrics" get metrics
check "a picture is taken of them" page shot "$shots/protection.png" 1200 light
check "the console had no error" page errors
kill -TERM $monitor
check "the monitor stops cleanly" wait $monitor
check "the page says that it is gone" page wait 'The monitor is not responding'
close_page

phase "The monitor starts anew"
dog_on 0 cluster recover disable >/dev/null
start_monitor 0
check "a warning causes an alert too" told webhook "firing RECOVERY_OFF"
check "the history is still there" eval 'get api/history | grep "resolved: NODE_DOWN"'
{ kill -KILL $monitor; wait $monitor; } 2>/dev/null
dog_on 0 cluster recover enable >/dev/null
start_monitor 0
check "what ended while it was dead is resolved" told webhook "resolved RECOVERY_OFF"
kill -TERM $monitor; wait $monitor
test_data 8192 >"$SD_STATE/monitor/history.db"
start_monitor 0
check "with a damaged history it works" wait_until 30 "a healthy cluster" answers healthz 200
check "and says so" grep 'history is disabled' "$log"
kill_all
check "a cluster that is gone causes an alert" told webhook "firing NO_ANSWER"
kill -TERM $monitor; wait $monitor
check "each line of its log is JSON" "$SD_PYTHON" -m json.tool --json-lines <"$log"
summary
