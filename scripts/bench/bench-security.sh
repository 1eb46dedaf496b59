#!/usr/bin/env bash
# What keys cost: clusters on this machine, with keys and without, measured in turn and in one run; only the ratios count.
#
#   a  NBD through TLS against plain: random reads of 4 KB, and sequential reads and writes of 1 MB; nodes speak with each other likewise
#   b  memory of an idle connection that is under TLS
#   c  random reads while others begin 500 handshakes a second, against those before
#   d  the slowest requests of an honest client while 5000 connections say nothing, or a byte a second, on all ports
#   e  what a node stores encrypted (--disk-key) against plain: random and sequential reads and writes
#
#   scripts/bench-security.sh [options]
#     --parts LIST     of a,b,c,d,e (default: all)
#     --nodes N        of each cluster; as many copies (default 1)
#     --rounds N       measurements per cell, of which the median counts (default 3)
#     --seconds S      length of one measurement (default 4)
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lib.sh"
parts=a,b,c,d,e nodes=1 rounds=3 seconds=4
read_options "--parts=parts --nodes=nodes --rounds=rounds --seconds=seconds" "$@"
command -v fio >/dev/null || die "fio is missing; run scripts/setup.sh"
need_binaries
ulimit -n "$(ulimit -Hn)" 2>/dev/null
size=256
SD_NODES=$(( 3 * nodes ))  # those of the first third are plain, the next have keys, the last encrypt what they store
private_cluster bench-security
"$dog" security key "$SD_STATE/key" >/dev/null || die "no key"
"$dog" security init "$SD_STATE/ca" >/dev/null || die "no authority"
# The nodes of the second cluster believe both: fio can only use certificates, which libnbd finds in the home directory.
for (( i = nodes; i < 2 * nodes; i++ )); do
  "$dog" security issue node "node$i" --ca "$SD_STATE/ca" --address "$SD_BIND" >/dev/null || die "no certificate"
done
"$dog" security issue admin fio --ca "$SD_STATE/ca" >/dev/null || die "no certificate"
home_with_certificate "$SD_STATE/ca/fio"
"$dog" security disk-key "$SD_STATE/disk.key" >/dev/null || die "no disk key"
of() { case $1 in plain) echo 0 ;; secure) echo "$nodes" ;; encrypted) echo $(( 2 * nodes )) ;; esac; }
helper() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/security-client.py" "$@"; }

start() { # plain|secure|encrypted
  local first i args=() keys=(); first=$(of "$1")
  for (( i = first; i < first + nodes; i++ )); do
    mkdir -p "$(node_dir "$i")"
    [[ $1 != secure ]] || keys=(--cluster-key "$SD_STATE/key" --tls-certificates "$SD_STATE/ca/node$i")
    [[ $1 != encrypted ]] || keys=(--disk-key "$SD_STATE/disk.key")
    (( i == first )) || args+=(--seed "$SD_BIND:$(node_port "$first")")
    setsid "$sheep" -b "$SD_BIND" -p "$(node_port "$i")" --nbd --nbd-port "$(node_nbd_port "$i")" "${keys[@]}" "${args[@]}" "$(node_dir "$i")" \
      </dev/null >>"$(node_log "$i")" 2>&1 &
    echo $! >"$SD_STATE/node$i.pid"
  done
  wait_until 20 "the $1 nodes" sees_nodes "$first" "$nodes" || return 1
  dog_on "$first" cluster format -c "$nodes" >/dev/null && wait_healthy "$first" && dog_on "$first" vdi create disk "${size}M" >/dev/null
}
uri() {
  local port; port=$(node_nbd_port "$(of "$1")")
  if [[ $1 == secure ]]; then echo "nbds://$SD_BIND:$port/disk"
  else echo "nbd://$SD_BIND:$port/disk"
  fi
}
run_fio() { # plain|secure|encrypted OPTIONS: prints IOPS, MB/s and the 99th percentile in ms
  local which=$1; shift
  at_home fio --name=bench --ioengine=nbd --uri="$(uri "$which")" --size="${size}M" --randrepeat=0 --norandommap --thread \
    --output-format=json --output=fio.json "$@" || die "fio failed: $*"
  "$SD_PYTHON" - "$SD_STATE/home/fio.json" <<'PY'
import json, sys
text = open(sys.argv[1]).read()
job = json.loads(text[text.index('{'):])['jobs'][0]
side = max(job['read'], job['write'], key=lambda s: s['io_bytes'])
print(side['iops'], side['bw_bytes'] / 1e6, side['clat_ns'].get('percentile', {}).get('99.000000', 0) / 1e6)
PY
}
timed() { run_fio "$@" --time_based --ramp_time=1 --runtime="$seconds"; }
median() { sort -n | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }
ratio() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", (b > 0 ? a / b : 0) }'; }
random="--rw=randread --bs=4k --iodepth=32"

compare() { # PART secure|encrypted NAME:FIELD:OPTIONS...
  local part=$1 other=$2 row name field options which round a b; shift 2
  for row in "$@"; do
    IFS=: read -r name field options <<<"$row"
    rm -f "$SD_STATE"/plain "$SD_STATE/$other"
    for (( round = 0; round < rounds; round++ )); do
      # shellcheck disable=SC2086
      for which in plain "$other"; do timed "$which" $options | cut -d' ' -f"$field" >>"$SD_STATE/$which"; done
    done
    a=$(median <"$SD_STATE/plain") b=$(median <"$SD_STATE/$other")
    printf '%s  %-26s plain %9.0f   %s %9.0f   ratio %s\n' "$part" "$name" "$a" "$other" "$b" "$(ratio "$b" "$a")"
  done
}
fill() { run_fio "$1" --rw=write --bs=1M --iodepth=8 --end_fsync=1 >/dev/null; }
sequential=("sequential reads of 1 MB:2:--rw=read --bs=1M --iodepth=8" "sequential writes of 1 MB:2:--rw=write --bs=1M --iodepth=8")

start plain || die "no plain cluster"
fill plain
if [[ $parts == *e* ]]; then
  start encrypted || die "no encrypted cluster"
  fill encrypted
  compare e encrypted "random reads of 4 KB:1:$random" "random writes of 4 KB:1:--rw=randwrite --bs=4k --iodepth=32" "${sequential[@]}"
fi
[[ $parts == *[abcd]* ]] || exit 0
export SHEEPDOG_CLUSTER_KEY=$SD_STATE/key
start secure || die "no secure cluster"
fill secure
if [[ $parts == *a* ]]; then compare a secure "random reads of 4 KB:1:$random" "${sequential[@]}"; fi
if [[ $parts == *b* ]]; then helper idle-memory "$(uri secure)?tls-certificates=$SD_STATE/ca/fio" "$(node_pid "$(of secure)")" 500 | sed 's/^/b  /'; fi
if [[ $parts == *c* ]]; then
  # shellcheck disable=SC2086
  before=$(timed secure $random | cut -d' ' -f1)
  helper handshakes "$SD_BIND" "$(node_port "$(of secure)")" 500 $(( seconds + 3 )) >"$SD_STATE/handshakes" &
  sleep 1
  # shellcheck disable=SC2086
  during=$(timed secure $random | cut -d' ' -f1)
  wait $!
  printf 'c  random reads before %.0f, meanwhile %.0f, ratio %s; %s\n' "$before" "$during" "$(ratio "$during" "$before")" "$(cat "$SD_STATE/handshakes")"
fi
if [[ $parts == *d* ]]; then
  for which in plain secure; do
    calm=$(timed $which --rw=randread --bs=4k --iodepth=4 | cut -d' ' -f3)
    node=$(of $which)
    helper trickle "$SD_BIND" $(( seconds + 4 )) 5000 "$(node_port "$node")" $(( $(node_port "$node") + 1 )) "$(node_nbd_port "$node")" >"$SD_STATE/trickle" &
    sleep 2
    crowded=$(timed $which --rw=randread --bs=4k --iodepth=4 | cut -d' ' -f3)
    wait $!
    printf 'd  %-7s p99 of reads: %.2f ms alone, %.2f ms among %s: ratio %s\n' $which "$calm" "$crowded" "$(cat "$SD_STATE/trickle")" "$(ratio "$crowded" "$calm")"
  done
fi
exit 0
