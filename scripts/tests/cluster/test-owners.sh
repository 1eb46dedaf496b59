#!/usr/bin/env bash
# Which node serves a VDI, on four real nodes: after a rolling restart, with idle clients, without clients, and after
# `dog vdi move`.
#
#   scripts/tests/cluster/test-owners.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
SD_NODES=4
SD_SHEEP_ARGS+=' --poll-us 0 --journal-size 32 --heartbeat-timeout 10000'
private_cluster owners
export NO_COLOR=1

address() { echo "$SD_BIND:$(node_port "$1")"; }
# vdis_are PYTHON: the expression holds of `d`, the entries of `dog vdi list` by name, and `loads`, their number by owner.
vdis_are() {
  dog_on 0 --json vdi list | "$SD_PYTHON" -c 'import collections, json, sys
d = {vdi["name"]: vdi for vdi in json.load(sys.stdin)}
loads = collections.Counter(vdi["owner"] for vdi in d.values())
print({name: vdi["owner"] for name, vdi in d.items()})
sys.exit(not eval(sys.argv[1]))' "$1"
}
served_by() { vdis_are "d['$1']['owner'] == '$(address "$2")'"; }
slowly() { sleep 0.5; "$@"; }
eventually() { wait_until 60 "$*" slowly "$@" || "$@"; }
epoch() { dog_on 0 --json node info | grep '"epoch"'; }
oracle() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/nbd-oracle.py" "$@"; }

# idle_guest NODE: writes once to vmNODE, and then only reconnects to that node whenever the connection ends.
idle_guest() {
  exec "$SD_PYTHON" -c 'import nbd, sys, time
written = False
while True:
    try:
        handle = nbd.NBD()
        handle.connect_uri(sys.argv[1])
        if not written:
            handle.pwrite(b"x" * 4096, 0)
            written = True
        while handle.aio_is_ready():
            handle.poll(-1)
    except nbd.Error:
        time.sleep(0.2)' "$(nbd_uri "$1" "vm$1")"
}
all_at_their_guests() { vdis_are "[d['vm%d' % i]['owner'] for i in range(4)] == '$(for i in $(all_nodes); do address "$i"; done | xargs)'.split()"; }
write_through() { echo data | dog_on "$1" vdi write "$2"; }
# An idle VDI keeps its owner until a request needs another.
restart() {
  stop_node "$1" && served_by "vm$1" "$1" && dog_on 0 vdi read "vm$1" 0 4096 >/dev/null && served_by "vm$1" 0 &&
    start_node "$1" && wait_healthy 0
}

check "the cluster starts" start_cluster || exit 1
check "the cluster is formatted" format_cluster 3 || exit 1

phase "Rolling restart"
guests=()
for node in $(all_nodes); do
  dog_on 0 vdi create "vm$node" 64M >/dev/null
  idle_guest "$node" &
  guests+=($!)
done
for number in $(seq 12); do dog_on 0 vdi create "unused$number" 64M >/dev/null && write_through 1 "unused$number"; done
dog_on 0 vdi create port7000 64M >/dev/null && write_through 1 port7000
check "each VDI is served by the node of its guest" eventually all_at_their_guests
for node in 1 2 3; do check "node $node is restarted" restart "$node"; done
# dog keeps its connection while it waits for the pipe.
mkfifo "$work/pipe"
"$dog" -a "$(address 3)" vdi read port7000 1<>"$work/pipe" &
guests+=($!)
check "the VDIs return to their idle guests" eventually all_at_their_guests
check "a VDI follows an idle client of the client port" eventually served_by port7000 3
check "the VDIs without a client are spread" eventually vdis_are 'max(loads.values()) - min(loads.values()) <= 2 and len(loads) == 4'
kill "${guests[@]}"

phase "dog vdi move"
dog_on 0 vdi create busy 128M --copy-policy 2:1 >/dev/null
oracle run "$work/busy" --uri "$(nbd_uri 0 busy)" >"$work/busy.out" 2>&1 &
writer=$!
check "a guest writes at node 0" eventually served_by busy 0
before=$(epoch)
for node in 1 2 0 3; do
  check_exit 0 "is served by \S+ \($(address "$node")\)" "the VDI moves to node $node" dog_on 1 vdi move busy "$(address "$node")"
  check "the cluster stays healthy" dog_on "$node" cluster check
done
check_exit 0 'forwarded' "dog names the client at another node" dog_on 1 vdi move busy "$(address 3)"
check_exit 0 "Pinned to: +\S+ \($(address 3)\)" "dog vdi info shows the pin" dog_on 2 vdi info busy
: >"$work/busy.stop"
check "the guest saw no error and no wrong byte" wait $writer || cat "$work/busy.out"
step "$(<"$work/busy.out")"
check "the data is there" oracle verify "$work/busy" --uri "$(nbd_uri 2 busy)"
check "no epoch has begun" test "$(epoch)" = "$before"
check "the pin is removed" dog_on 0 vdi move busy --auto
check "dog vdi list shows no pin" vdis_are "d['busy']['pinned_to'] is None"
dog_on 0 vdi create fresh 64M >/dev/null
check "a VDI that was never used can be moved" dog_on 0 vdi move fresh "$(address 2)"
check_exit 64 'specify the node' "a move needs a node" dog_on 0 vdi move busy
check_exit 5 'no VDI is named' "a move needs a VDI" dog_on 0 vdi move nothing "$(address 1)"

phase "A node that does not reply"
silent=$(dog_on 0 --json node list | "$SD_PYTHON" -c 'import json, sys
print(max(i for i, node in enumerate(json.load(sys.stdin)) if not node["leader"]))')
kill -STOP "$(node_pid "$silent")"
check_exit 8 'cannot tell whether' "deleting a VDI that may be in use is postponed" dog_on 0 vdi delete unused1
kill_node "$silent"
check "the node is removed" wait_until 30 "node $silent to be down" sees_nodes 0 3
check_exit 8 'because it is down' "no VDI moves to a node that is down" dog_on 0 vdi move busy "$(address "$silent")"

summary
