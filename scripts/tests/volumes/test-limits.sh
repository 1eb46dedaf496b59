#!/usr/bin/env bash
# `dog vdi limit` and fair shares on two real nodes. Only the least time that a limit implies is checked, never a speed.
#
#   scripts/tests/volumes/test-limits.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
command -v fio >/dev/null || not_here "fio is missing (scripts/setup.sh installs it)"
SD_NODES=2
SD_SHEEP_ARGS+=' --journal-size 32 --heartbeat-timeout 10000'
private_cluster limits
export NO_COLOR=1

limit() { dog_on 0 vdi limit "$@"; }
limits_json() { dog_on 1 --json vdi limit vm | tr -d ' \n'; }
fio_options=(--ioengine=nbd --thread --size=16M --verify_state_save=0)
load() { fio --name=load "${fio_options[@]}" --uri="$(nbd_uri "$1" vm)" "${@:2}"; }
takes_at_least() {  # MILLISECONDS COMMAND...
  local began took
  began=$(now_ms)
  "${@:2}" || return 1
  took=$(( $(now_ms) - began ))
  echo "it took $took ms"
  (( took >= $1 ))
}
# 600 requests, through both nodes.
load_while_moving() {
  local node pids=()
  for node in 0 1; do
    load "$node" --rw=randrw --bs=4k --iodepth=128 --io_size=1200k &
    pids+=($!)
  done
  dog_on 0 vdi move vm "$SD_BIND:$(node_port 1)" && wait "${pids[0]}" && wait "${pids[1]}"
}

start_cluster --poll-us 0 || die "the nodes do not start"
format_cluster 2 >/dev/null || die "the cluster cannot be formatted"
for vdi in vm quiet; do dog_on 0 vdi create $vdi 16M >/dev/null || die "cannot create $vdi"; done

phase "The command"
check_exit 0 'has no limits' "a new VDI has no limits" limit vm
for bad in --iops={0,-5,1.5,many,99999999999999999999} --bandwidth={0,0M,fast} --burst-iops=0; do
  check_exit 64 'such as .* none` to remove' "$bad is refused" limit vm "$bad"
done
for bad in 100Mb/s 1Gbit 10Mbps; do check_exit 64 'may mean bits' "$bad is refused" limit vm --bandwidth $bad; done
check_exit 64 'between 4K and 1T' "a bandwidth without its unit is refused" limit vm --bandwidth 100
check_exit 64 'add --iops' "a burst needs a limit" limit vm --burst-iops 100
check_exit 64 'must be above --iops' "a burst is above its limit" limit vm --iops 100 --burst-iops 100
check_exit 64 'add --burst-iops' "a burst time needs a burst" limit vm --iops 100 --burst-seconds 5
check_exit '[1-9]' 'nobody' "an unknown VDI is refused" limit nobody --iops 5
check "a snapshot" dog_on 0 vdi snapshot -s first vm
check_exit '[1-9]' 'is a snapshot' "a snapshot has no limits" limit vm@first --iops 5
check "limits are set" limit vm --iops 500 --bandwidth 2M
check_exit 0 '500 IOPS, 2.*B/s; bursts of 900 IOPS for 10 s' "other limits stay" limit vm --burst-iops 900
check_exit 64 'bursts of 900' "a refusal shows the stored burst" limit vm --iops 1000
check "one limit is removed" limit vm --iops none
check_exit 0 '"iops":null,"bandwidth":2097152,"burst_iops":null' "its burst is gone too" limits_json

phase "Enforcement"
check "the nodes stop" stop_all
check "the nodes start" start_cluster --poll-us 0
check "the cluster is healthy" wait_healthy
check "NBD: 4 MB at 2 MB/s" takes_at_least 1800 load 0 --rw=write --bs=64k --iodepth=32 --io_size=4M
check "a higher limit" limit vm --bandwidth 8M
test_data 16M >"$work/data"
check "client port, forwarded: 16 MB at 8 MB/s" takes_at_least 1300 dog_on 1 vdi write vm <"$work/data"
check "a limit at which one request outlasts dog's timeout" limit vm --bandwidth 1M
check "dog waits for it" cmp -n 8M "$work/data" <(dog_on 1 --timeout 3 vdi read vm 0 8M)
check "a very low limit" limit vm --bandwidth 4K
test_data 4M >"$work/late"
check_exit 137 '' "a writer is killed while it waits" timeout -s KILL 1 "$dog" -a "$SD_BIND" -p "$(node_port 1)" vdi write vm <"$work/late"
check "the limit is lifted" dog_on 1 vdi limit vm --clear
check "its write never starts" cmp "$work/data" <(dog_on 1 vdi read vm)
check "an IOPS limit instead" limit vm --clear --iops 200
check "two clients share it through a change of owner" takes_at_least 2800 load_while_moving
check_exit 0 'has no limits' "all limits are removed" limit vm --clear

phase "Fair shares"
fio --name=quiet "${fio_options[@]}" --uri="$(nbd_uri 0 quiet)" --rw=randread --thinktime=5ms --time_based --runtime=300 >/dev/null &
quiet=$!
check "large unaligned writes beside a quiet guest read back" \
  load 1 --startdelay=1 --rw=write --bsrange=512-2M --iodepth=32 --verify=crc32c --loops=3
kill "$quiet"
wait "$quiet"
check "the nodes stop" stop_all
summary
