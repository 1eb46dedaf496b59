#!/usr/bin/env bash
# Measures erasure-coded disks against copied ones on real processes, in turn and in one run; only the ratios count.
#
#   a  three nodes: a disk with 2:1 and one with three copies, sequential and random reads and writes
#   b  the same reads while one node is down, against those before
#   c  a node that lost its disk: how fast it gets back what it held of each disk, in bytes of content per second
#
#   scripts/bench-ec.sh [options]
#     --parts LIST     of a,b,c (default: all)
#     --size MB        of each disk, filled before (default 512)
#     --rounds N       measurements per cell, of which the median counts (default 3)
#     --seconds S      length of one measurement (default 4)
#     --dir DIR        where the nodes keep their data (default: a new directory in $TMPDIR or /tmp)
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lib.sh"
parts=a,b,c size=512 rounds=3 seconds=4
read_options "--parts=parts --size=size --rounds=rounds --seconds=seconds --dir=SD_TEST_DIR" "$@"
command -v fio >/dev/null || die "fio is missing; run scripts/setup.sh"
need_binaries
SD_NODES=3 SD_COPIES=3
private_cluster bench-ec
disks=(copies coded)

run_fio() {  # DISK OPTIONS: prints IOPS and MB/s
  local disk=$1; shift
  fio --name=bench --ioengine=nbd --uri="$(nbd_unix_uri 0 "$disk")" --size="${size}M" --randrepeat=0 --norandommap --thread \
    --output-format=json --output="$SD_STATE/fio.json" "$@" || die "fio failed on $disk: $*"
  "$SD_PYTHON" - "$SD_STATE/fio.json" <<'PY'
import json, sys
text = open(sys.argv[1]).read()
job = json.loads(text[text.index('{'):])['jobs'][0]
side = max(job['read'], job['write'], key=lambda s: s['io_bytes'])
print(side['iops'], side['bw_bytes'] / 1e6)
PY
}
job() {
  case $1 in
    randread) echo "--rw=randread --bs=4k --iodepth=32" ;;
    randwrite) echo "--rw=randwrite --bs=4k --iodepth=32" ;;
    seqread) echo "--rw=read --bs=1M --iodepth=8" ;;
    seqwrite) echo "--rw=write --bs=1M --iodepth=8" ;;
  esac
}
median() { sort -n | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }
ratio() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", (b > 0 ? a / b : 0) }'; }

declare -A got=()
# measure LABEL ROW...: both disks in turn, `rounds` times.
measure() {
  local label=$1 row disk round; shift
  for row in "$@"; do
    for (( round = 0; round < rounds; round++ )); do
      for disk in "${disks[@]}"; do
        sync
        # shellcheck disable=SC2046
        run_fio "$disk" $(job "$row") --time_based --ramp_time=1 --runtime="$seconds" >>"$SD_STATE/$label-$row-$disk"
      done
    done
    for disk in "${disks[@]}"; do got[$label-$row-$disk]=$(cut -d' ' -f$([[ $row == seq* ]] && echo 2 || echo 1) "$SD_STATE/$label-$row-$disk" | median); done
    printf '%-9s %-10s copies %10.0f   2:1 %10.0f   2:1 to copies %s\n' "$label" "$row" "${got[$label-$row-copies]}" "${got[$label-$row-coded]}" \
      "$(ratio "${got[$label-$row-coded]}" "${got[$label-$row-copies]}")"
  done
}
redundant() {
  dog_on 0 --json cluster info | "$SD_PYTHON" -c '
import json, sys
info = json.load(sys.stdin)
sys.exit(not (info["nodes_up"] == 3 and not info["recovering"]))'
}

start_cluster || die "the cluster does not start"
format_cluster 3 >/dev/null || die "it cannot be formatted"
dog_on 0 vdi create copies "${size}M" -c 3 >/dev/null || die "no disk with copies"
dog_on 0 vdi create coded "${size}M" --copy-policy 2:1 >/dev/null || die "no disk with strips"
for disk in "${disks[@]}"; do step "filling $disk"; run_fio "$disk" --rw=write --bs=1M --iodepth=8 --end_fsync=1 >/dev/null; done

phase "MB/s of sequential, IOPS of random requests; medians of $rounds times $seconds s, disks of $size MB"
[[ $parts == *[ab]* ]] && measure healthy seqwrite randwrite seqread randread
if [[ $parts == *b* ]]; then
  kill_node 2
  wait_until 30 "node 2 to be removed" sees_nodes 0 2
  measure degraded seqread randread
  for row in seqread randread; do
    for disk in "${disks[@]}"; do
      printf 'degraded to healthy  %-10s %-8s %s\n' "$row" "$disk" "$(ratio "${got[degraded-$row-$disk]}" "${got[healthy-$row-$disk]}")"
    done
  done
  start_node 2
  wait_until 120 "every object to have all it should" redundant
fi
if [[ $parts == *c* ]]; then
  dog_on 0 node recovery set-throttle --busy none --idle none >/dev/null || die "the throttle cannot be set"
  for disk in "${disks[@]}"; do
    other=$([[ $disk == copies ]] && echo coded || echo copies)
    dog_on 0 vdi delete "$other" >/dev/null 2>&1
    sleep 3  # what is deleted is being removed
    held=$(du -sB1 "$(node_dir 2)/obj" | cut -f1)
    kill_node 2; wait_until 30 "node 2 to be removed" sees_nodes 0 2
    rm -rf "$(node_dir 2)"
    begin=$EPOCHREALTIME
    start_node 2; wait_until 300 "every object to have all it should" redundant
    end=$EPOCHREALTIME
    awk -v d="$disk" -v held="$held" -v a="$begin" -v b="$end" 'BEGIN { printf "rebuild   %-8s %d MB on its disk in %.1f s: %.0f MB/s\n", d, held / 1e6, b - a, held / 1e6 / (b - a) }'
    if [[ $disk == copies ]]; then
      dog_on 0 vdi delete copies >/dev/null
      dog_on 0 vdi create coded "${size}M" --copy-policy 2:1 >/dev/null
      run_fio coded --rw=write --bs=1M --iodepth=8 --end_fsync=1 >/dev/null
    fi
  done
fi
