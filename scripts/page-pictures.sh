#!/usr/bin/env bash
# Takes the manual's pictures of the status page. Six real nodes run in private namespaces, on drives in memory.
#
#   scripts/page-pictures.sh [--to DIRECTORY] [--busy SECONDS] [--preset NAME]
#
#     --to DIRECTORY   default: docs/monitoring
#     --busy SECONDS   how long clients work before the first picture (default: 90)
#
# If pngquant is installed, it makes the pictures smaller.
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=scripts/tools/browser.sh
source "$SD_ROOT/scripts/tools/browser.sh"
to=$SD_ROOT/docs/monitoring busy=90
read_options '--to=to --busy=busy' "$@"
need_binaries
need_browser
in_namespaces "ip fio jq qemu-io" "$@"
set -e
PATH=$PATH:/usr/sbin ip link set lo up
mount -t tmpfs none /var/lib
mkdir -p "$to"
SD_STATE=/var/lib/sheepdog SD_NODES=6
node_address() { echo "127.0.$(($1 % 3 + 1)).1"; }
node_port() { echo $(($1 < 3 ? 7000 : 7002)); }
admin() { dog_on 0 "$@" >/dev/null; }

hosts=(ash birch cedar) classes=(hdd ssd) sizes=(2000G 480G)
for i in $(all_nodes); do
  host=${hosts[i % 3]} class=${classes[i / 3]} drive=$(node_dir "$i")-drive2
  for path in "$(node_dir "$i")" "$drive"; do mount --mkdir -t tmpfs -o "size=${sizes[i / 3]}" none "$path"; done
  start_node "$i" --name "$host-$class" --class "$class" --location "rack=r$((i % 3 + 1)),host=$host" \
    --disk "$drive" --journal-size 32 --poll-us 0
done
wait_until 60 "six nodes" sees_nodes 0 6
format_cluster 3
wait_until 60 "the labels" admin pool set default --class hdd --failure-domain rack
wait_until 60 "the labels" admin pool create fast --class ssd --failure-domain rack --copies 3 --quota 800G
admin pool create archive --class hdd --failure-domain rack --copy-policy 2:1
wait_healthy 0

fill() { qemu-io -f raw -c "write -q 0 $2" "$(nbd_uri 0 "$1")"; }
admin vdi create debian-12 20G && fill debian-12 24M
admin vdi snapshot debian-12 -s base
for name in web-1 web-2 ci-runner; do admin vdi clone debian-12@base $name; done
admin vdi create mail 500G && fill mail 18M
admin vdi create logs 2T --pool archive && fill logs 32M
admin vdi create orders-db 200G --pool fast && fill orders-db 40M
admin vdi snapshot orders-db -s monday && fill orders-db 6M
admin vdi snapshot orders-db -s before-upgrade
admin vdi clone orders-db@monday orders-staging && fill orders-staging 3M
admin vdi limit orders-db --iops 5000 --bandwidth 200M
admin vdi limit ci-runner --iops 20

load() {
  fio --name=load --ioengine=nbd --uri="$(nbd_uri "$1" "$2")" --rw=randrw --rwmixread=70 --bs=16k --size=16M \
    --rate_iops="$3" --rate_process=poisson --time_based --runtime=1h &>/dev/null &
}
load 3 orders-db 70,30
load 0 web-1 15,5
load 1 ci-runner 30,10
"$SD_BIN/shepherd" --seed "$(node_address 0)" --heartbeat-interval 2 "$SD_STATE/shepherd" &>"$SD_STATE/shepherd.log" &
wait_until 30 "the monitor" port_open 7100
sleep "$busy"

# picture NAME FRAGMENT PATTERN SCHEME [HEIGHT]
picture() {
  page go "$2"
  page wait "$3"
  page shot "$to/$1.png" 1200 "${@:4}"
  if command -v pngquant >/dev/null; then pngquant --force --nofs --strip --ext .png 64 "$to/$1.png"; fi
}
open_page 7100
picture healthy '#/' 'The cluster is healthy' light 980
picture vdis '#/vdis' orders-db light
picture vdi '#/vdi?name=orders-db' orders-staging light
picture node "#/node?id=$(dog_on 3 --json node info | jq -r .id)" drive2 dark
kill_node 5 || true  # it waits for the killed process, whose exit status would trigger set -e
picture nodes '#/nodes' 'grace time left' light
picture node-down '#/' 'Degraded VDIs' light 762
picture pool '#/pool?name=fast' degraded light
close_page
