#!/usr/bin/env bash
# What a snapshot costs those who write: 4 KB random writes at depth 16 before and after it, when each object still belongs to the
# snapshot, and the longest pause while it is taken. Ratios within one run count.
#
#   scripts/bench-snapshot.sh [options]
#     --nodes N        of the cluster, which is also the number of copies, at most 3 (default 1)
#     --size MB        of the disk, filled before (default 1024)
#     --seconds S      length of one measurement (default 5)
#     --rounds N       each with another snapshot (default 3)
#     --dir DIR        where the nodes keep their data (default: a new directory in $TMPDIR or /tmp)
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lib.sh"
nodes=1 size=1024 seconds=5 rounds=3
read_options "--nodes=nodes --size=size --seconds=seconds --rounds=rounds --dir=SD_TEST_DIR" "$@"
command -v fio >/dev/null || die "fio is missing; run scripts/setup.sh"
need_binaries
SD_NODES=$nodes SD_COPIES=$nodes
private_cluster bench-snapshot
start_cluster || die "the nodes do not start"
format_cluster "$nodes" >/dev/null || die "no format"
dog_on 0 vdi create bench "${size}M" >/dev/null || die "no disk"

run_fio() {  # OPTIONS: prints IOPS, and the 99th percentile and the maximum of latency in ms
  fio --name=bench --ioengine=nbd --uri="$(nbd_unix_uri 0 bench)" --size="${size}M" --randrepeat=0 --norandommap --thread \
    --output-format=json --output="$SD_STATE/fio.json" "$@" || die "fio failed: $*"
  "$SD_PYTHON" - "$SD_STATE/fio.json" <<'PY'
import json, sys
text = open(sys.argv[1]).read()
side = json.loads(text[text.index('{'):])['jobs'][0]['write']
latency = side['clat_ns']
print(int(side['iops']), round(latency['percentile']['99.000000'] / 1e6, 1), round(latency['max'] / 1e6, 1))
PY
}
writes() { run_fio --rw=randwrite --bs=4k --iodepth=16 --time_based --runtime="$seconds"; }

run_fio --rw=write --bs=1M --iodepth=8 --end_fsync=1 >/dev/null
phase "4 KB random writes at depth 16, $nodes node(s), $size MB"
for (( round = 1; round <= rounds; round++ )); do
  sync
  read -r before before_p99 before_max < <(writes)
  dog_on 0 vdi snapshot bench -s "s$round" >/dev/null || die "no snapshot"
  sync
  read -r after after_p99 after_max < <(writes)
  printf 'round %d  before %6d IOPS (p99 %s ms, max %s)   after a snapshot %6d IOPS (p99 %s ms, max %s)   ratio %.2f\n' "$round" \
    "$before" "$before_p99" "$before_max" "$after" "$after_p99" "$after_max" "$(awk -v a="$after" -v b="$before" 'BEGIN { print a / b }')"
done
( sleep 2; dog_on 0 vdi snapshot bench -s during >/dev/null ) &
taker=$!
read -r during during_p99 during_max < <(writes)
wait $taker || die "no snapshot"
printf 'a snapshot meanwhile: %d IOPS, longest pause %s ms\n' "$during" "$during_max"
