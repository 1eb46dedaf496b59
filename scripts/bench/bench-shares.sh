#!/usr/bin/env bash
# Fair shares on three nodes with three copies: the p99 latency of a guest with one 4 KB request in flight, alone and beside a
# neighbour with a deep queue, and the throughput that the neighbour keeps. Both use fio over NBD.
#
#   scripts/bench-shares.sh [options]
#     --seconds N    of each run (default 5)
#     --depth N      of the neighbour (default 128)
#     --guest LIST   of read,write (default: both)
#     --loads LIST   of the neighbour (default: read-4k,write-4k,read-1m,write-1m)
#     --owners LIST  of same,other: the node that owns the neighbour's VDI (default: both)
#     --think-us N   the guest's pause between requests (default 0)
#     --guest-priority N  real-time priority of the guest's fio, so that it does not wait for a CPU (default: none; needs root)
#     --sheep-args S more options for every sheep, such as "--store extent --store-size 2G"
#     --keep
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lib.sh"
seconds=5 depth=128 guest=read,write loads=read-4k,write-4k,read-1m,write-1m owners=same,other think_us=0 priority=''
read_options "--seconds=seconds --depth=depth --guest=guest --loads=loads --owners=owners --think-us=think_us
  --guest-priority=priority --sheep-args=SD_SHEEP_ARGS" "$@"
need_binaries
command -v fio >/dev/null || die "fio is missing; run scripts/setup.sh"
SD_NODES=3
private_cluster shares
size=256M
declare -A node_of=([guest]=0 [same]=0 [other]=1)

run_fio() {  # VDI OPTIONS...
  local vdi=$1 fio=(fio); shift
  [[ $vdi != guest || -z $priority ]] || fio=(chrt --fifo "$priority" fio)
  "${fio[@]}" --name="$vdi" --ioengine=nbd --uri="$(nbd_unix_uri "${node_of[$vdi]}" "$vdi")" --size=$size --thread \
    --output-format=json --output="$work/$vdi.json" "$@" >/dev/null || die "fio failed on $vdi"
}
timed() { run_fio "$@" --time_based --ramp_time=500ms --runtime="$seconds"; }
run_guest() { timed guest --rw="rand$1" --bs=4k --iodepth=1 --thinktime="$think_us"; }
run_neighbour() { timed "$1" --rw="rand${2%-*}" --bs="${2#*-}" --iodepth="$depth"; }
# result VDI: the IOPS of its last run, and the p99 latency in microseconds.
result() {
  "$SD_PYTHON" - "$work/$1.json" <<'PY'
import json, sys
text = open(sys.argv[1]).read()
job = json.loads(text[text.index('{'):])['jobs'][0]
side = max(job['read'], job['write'], key=lambda each: each['iops'])
print(round(side['iops']), side['clat_ns']['percentile']['99.000000'] // 1000)
PY
}

# shellcheck disable=SC2119
start_cluster || die "the nodes do not start"
format_cluster 3 >/dev/null || die "the cluster cannot be formatted"
for vdi in guest ${owners//,/ }; do
  dog_on 0 vdi create "$vdi" $size >/dev/null || die "cannot create $vdi"
  run_fio "$vdi" --rw=write --bs=1M --iodepth=8 --end_fsync=1
done
declare -A p99_alone
for kind in ${guest//,/ }; do
  run_guest "$kind"
  read -r _ "p99_alone[$kind]" < <(result guest)
done

echo "| Neighbour | Owner | Guest | p99 alone, µs | p99 beside, µs | Ratio | Guest IOPS | Neighbour IOPS alone | Beside |"
echo "|---|---|---|--:|--:|--:|--:|--:|--:|"
for load in ${loads//,/ }; do
  for owner in ${owners//,/ }; do
    run_neighbour "$owner" "$load"
    read -r iops_alone _ < <(result "$owner")
    for kind in ${guest//,/ }; do
      run_neighbour "$owner" "$load" &
      run_guest "$kind"
      wait $! || exit 1
      read -r guest_iops p99 < <(result guest)
      read -r iops _ < <(result "$owner")
      tenths=$(( 10 * p99 / p99_alone[$kind] ))
      echo "| $load | $owner | $kind | ${p99_alone[$kind]} | $p99 | $(( tenths / 10 )).$(( tenths % 10 )) | $guest_iops | $iops_alone | $iops |"
    done
  done
done
stop_all
