#!/usr/bin/env bash
# Compares sheep with nbdkit's file plugin and with qemu-nbd on a raw file: the same fio jobs, in turn, on the same file system, in
# one run. Prints a table of medians and the ratios. Numbers of different runs or machines do not compare; the ratios do. On a machine that
# others use too, run it as `chrt -r 1 scripts/bench.sh`: servers and fio then go before everybody else.
#
#   scripts/bench.sh [options]
#     --servers LIST   of nbdkit,qemu-nbd,sheep1,sheep3 (default: all four; sheep1 is one node with one copy, sheep3 three with three)
#                      and extent1,extent3 (the same on the extent store) and qemu-direct (qemu-nbd with cache=none)
#                      and secure3 (extent3 with --min-copies 2 and TLS between the nodes; not with --tcp)
#     --against DIR    also the sheep and dog in that directory, as old1 and old3, each right before or after its like: prints the ratio
#                      of the pairs and how sure it is. `--servers sheep1,sheep3 --against DIR` tells what a change has done;
#                      an even number of rounds is fair to both. In rows of reads the two take turns every 100 ms
#     --rows LIST      of the row names below (default: all without flushes); fill-8 writes a new disk from its beginning to its end, with a flush
#                      at the end, and takes as long as that takes. Rows with a flush per 32 writes: flushed100-32 is 4 KB random
#                      writes over 100 GB (or any other number) at depth 32, overwrite-8 is 1 MB overwrites at depth 8.
#                      They count all writes to the drive, so nothing else may use it; see docs/performance.md
#     --stores         other defaults, to compare the stores: the rows with flushes, one round of 10 s, on qemu-direct,
#                      sheep1, extent1, sheep3 and extent3
#     --rounds N       measurements per cell, of which the median counts (default 3)
#     --seconds S      length of one measurement (default 5)
#     --size MB        of the disk, filled before (default 1024); the VDI of a flushed row is thin if it is larger
#     --tcp            over TCP on the loopback interface instead of Unix sockets
#     --dir DIR        where all servers keep their data (default: a new directory in $TMPDIR or /tmp)
#     --loop GB        keep the data on a new ext4 of that size, on a loop device with direct I/O whose file is in DIR.
#                      Its counters show no writes of other programs. Needs root; data and logs are never kept
#     --json FILE      also write every measurement and the medians there
#     --sheep-args S   more options for every sheep, such as --directio
#     --keep           leave data and logs
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lib.sh"
servers=nbdkit,qemu-nbd,sheep1,sheep3
rows=randread-1,randread-32,randwrite-1,randwrite-32,seqread-8,seqwrite-8,fill-8
rounds=3 seconds=5 size=1024 tcp=0 json='' against='' loop_gb=''
if [[ " $* " == *" --stores "* ]]; then
  servers=qemu-direct,sheep1,extent1,sheep3,extent3 rows=flushed1-32,flushed10-32,flushed100-32,overwrite-8 rounds=1 seconds=10
fi
read_options "--stores!=stores --loop=loop_gb --servers=servers --against=against --rows=rows --rounds=rounds --seconds=seconds --size=size --tcp!=tcp --dir=SD_TEST_DIR --json=json --sheep-args=SD_SHEEP_ARGS" "$@"
if [[ -n $against ]]; then
  [[ -x $against/sheep && -x $against/dog ]] || die "--against wants a directory with sheep and dog in it"
  servers=$(sed -E 's/sheep([13])/&,old\1/g' <<<"$servers")
fi
IFS=, read -ra server_list <<<"$servers"
for server in "${server_list[@]}"; do
  [[ $server =~ ^(nbdkit|qemu-nbd|qemu-direct|secure3|(sheep|old|extent)[13])$ ]] || die "unknown server $server"
done
row_list=() flushed_rows=()
for row in ${rows//,/ }; do
  if [[ $row =~ ^(flushed[1-9][0-9]*|overwrite)-[1-9][0-9]*$ ]]; then flushed_rows+=("$row"); else row_list+=("$row"); fi
done
for program in fio nbdkit qemu-nbd; do command -v $program >/dev/null || die "$program is missing; run scripts/setup.sh"; done
[[ ! $servers =~ sheep|extent|secure ]] || need_binaries

# Runs this script again in a mount namespace. The kernel releases the mount and the loop device when that ends.
if [[ -n $loop_gb && -z ${BENCH_LOOP_DIR-} ]]; then
  [[ $loop_gb =~ ^[1-9][0-9]*$ ]] || die "--loop needs a size in GB"
  unshare --mount true 2>/dev/null && [[ -w /dev/loop-control ]] || not_here "--loop needs root and loop devices"
  loop_dir=$(mktemp -d "${SD_TEST_DIR:-${TMPDIR:-/tmp}}/sheepdog-XXXXXX") || exit 1
  trap 'rm -rf "$loop_dir"' EXIT
  BENCH_LOOP_DIR=$loop_dir unshare --mount "$0" "$@"
  exit
elif [[ -n $loop_gb ]]; then
  SD_TEST_DIR=$BENCH_LOOP_DIR image=$BENCH_LOOP_DIR/image
  step "writing $loop_gb GB for the loop device"  # with holes, first writes would also wait for the outer file system
  dd if=/dev/zero of="$image" bs=16M count=$(( loop_gb * 64 )) oflag=direct status=none &&
    mkfs.ext4 -q -b 4096 -E nodiscard,lazy_itable_init=1,lazy_journal_init=1 "$image" &&
    mount -o loop,noinit_itable "$image" "$SD_TEST_DIR" &&
    losetup --direct-io=on "$(findmnt -no SOURCE "$SD_TEST_DIR")" || die "cannot set up a loop device in $SD_TEST_DIR"
fi

private_cluster bench
top=$SD_STATE
declare -A uri=() idle_kb=() peak_kb=() file_server_pid=()
measurements=$top/measurements.tsv
flushed_measurements=$top/flushed.jsonl
touch "$measurements" "$flushed_measurements"

node_reports() { [[ $(dog_on "$1" --json node info) =~ $2 ]]; }
status_kb() { awk -v key="$2:" '$1 == key { print $2 }' "/proc/$1/status"; }

# start_file_server NAME MB
start_file_server() {
  local name=$1 file=$top/$1.raw socket=$top/$1.sock port=$(( bench_base + first_port[$1] )) cache=()
  truncate -s "$2M" "$file"
  [[ $name != qemu-direct ]] || cache=(--cache=none --aio=native)
  case $name in
    nbdkit)
      if (( tcp )); then nbdkit -f -i "$SD_BIND" -p "$port" file "$file" >"$top/$name.log" 2>&1 &
      else nbdkit -f -U "$socket" file "$file" >"$top/$name.log" 2>&1 &
      fi ;;
    qemu-*)
      if (( tcp )); then qemu-nbd -t -f raw "${cache[@]}" -b "$SD_BIND" -p "$port" -e 8 --discard=unmap "$file" >"$top/$name.log" 2>&1 &
      else qemu-nbd -t -f raw "${cache[@]}" -k "$socket" -e 8 --discard=unmap "$file" >"$top/$name.log" 2>&1 &
      fi ;;
  esac
  file_server_pid[$name]=$!
  if (( tcp )); then
    uri[$name]=nbd://$SD_BIND:$port/
    wait_until 10 "$name to listen" port_open "$port" || die "$name: $(cat "$top/$name.log")"
  else
    uri[$name]="nbd+unix:///?socket=$socket"
    wait_until 10 "$name to listen" test -S "$socket" || die "$name: $(cat "$top/$name.log")"
  fi
}

# Each sheep cluster has its directory and its ports; the functions of lib.sh follow SD_STATE and SD_NODES.
is_cluster() { [[ $1 == sheep* || $1 == old* || $1 == extent* || $1 == secure3 ]]; }
declare -A first_port=([sheep1]=0 [sheep3]=2 [old1]=8 [old3]=10 [extent1]=16 [extent3]=18 [secure3]=24 [nbdkit]=50 [qemu-nbd]=51 [qemu-direct]=52)
own_binaries=$SD_BIN
enter_cluster() {
  SD_STATE=$top/$1 SD_NODES=${1: -1}
  SD_BASE_PORT=$(( bench_base + first_port[$1] )) SD_NBD_BASE_PORT=$(( bench_base + 30 + first_port[$1] / 2 ))
  if [[ $1 == old* ]]; then use_binaries "$against"; else use_binaries "$own_binaries"; fi
  store_args=()
  # Room for a filled VDI, or for 75,000 new blocks per second in a thin one.
  [[ ! $1 =~ extent|secure ]] || store_args=(--store extent --store-size "$(( 1024 + (size > 300 * seconds ? size : 300 * seconds) * 9 / 8 ))M")
  unset SHEEPDOG_CLUSTER_KEY
  [[ $1 == secure3 ]] || return 0
  [[ -e $top/cluster.key ]] || dog_on 0 security key "$top/cluster.key" >/dev/null
  export SHEEPDOG_CLUSTER_KEY=$top/cluster.key
  store_args+=(--cluster-key "$SHEEPDOG_CLUSTER_KEY")
}
# start_sheep NAME MB
start_sheep() {
  local name=$1 i
  enter_cluster "$name"
  start_cluster "${store_args[@]}" || die "$name does not start"
  format_cluster "$SD_NODES" >/dev/null || die "$name cannot be formatted"
  if [[ $name == secure3 ]]; then
    { dog_on 0 cluster alter-copy --min-copies 2 && dog_on 0 cluster secure on; } >/dev/null || die "$name cannot be set up"
  fi
  dog_on 0 vdi create bench "$2M" >/dev/null || die "$name has no disk"
  if (( tcp )); then uri[$name]=$(nbd_uri 0 bench); else uri[$name]=$(nbd_unix_uri 0 bench); fi
  idle_kb[$name]=0
  for i in $(all_nodes); do
    local kb; kb=$(status_kb "$(node_pid "$i")" VmRSS)
    (( kb > idle_kb[$name] )) && idle_kb[$name]=$kb
  done
}
start_server() { if is_cluster "$1"; then start_sheep "$@"; else start_file_server "$@"; fi; }
bench_base=$SD_BASE_PORT
before_end() {
  local server
  for server in "${server_list[@]}"; do is_cluster "$server" && { enter_cluster "$server"; kill_all; }; done
  SD_STATE=$top
}

# job ROW: the fio options of a row, "kind-depth".
job() {
  local depth=${1##*-}
  case $1 in
    randread-*) echo "--rw=randread --bs=4k --iodepth=$depth" ;;
    randwrite-*) echo "--rw=randwrite --bs=4k --iodepth=$depth" ;;
    seqread-*) echo "--rw=read --bs=1M --iodepth=$depth" ;;
    seqwrite-*) echo "--rw=write --bs=1M --iodepth=$depth" ;;
    fill-*) echo "--rw=write --bs=1M --iodepth=$depth --end_fsync=1" ;;
    *) return 1 ;;
  esac
}
for row in "${row_list[@]}"; do job "$row" >/dev/null || die "unknown row $row"; done

# fio writes its JSON to a file; errors go to the terminal.
# run_fio "SERVER..." OPTION...: a job for each name, one after the other.
run_fio() {
  local server jobs=()
  for server in $1; do jobs+=(--name="$server" --uri="${uri[$server]}" --stonewall); done
  fio --output-format=json --output="$top/fio.json" --ioengine=nbd --size="${size}M" --randrepeat=0 --norandommap --thread \
    "${@:2}" "${jobs[@]}" || { cat "$top/fio.json" >&2; die "fio failed on $*"; }
}

print_tables() {
  BENCH_MEMORY=${memory-} BENCH_SOCKETS=$( (( tcp )) && echo TCP || echo Unix ) BENCH_SIZE=$size BENCH_SECONDS=$seconds \
    "$SD_PYTHON" "$SD_ROOT/scripts/bench/bench-table.py" "$measurements" "$json" "$flushed_measurements"
}

source "$SD_ROOT/scripts/bench/bench-flushed.sh"
(( ${#flushed_rows[@]} == 0 )) || measure_flushed_rows
(( ${#row_list[@]} )) || { print_tables; exit; }

phase "Starting ${server_list[*]} in $top, disks of $size MB"
for server in "${server_list[@]}"; do start_server "$server" "$size"; done
for server in "${server_list[@]}"; do
  step "filling $server"
  run_fio "$server" --rw=write --bs=1M --iodepth=8 --end_fsync=1
done

# The files that a server reads through the page cache.
files_of() {
  case $1 in
    sheep* | old*) printf '%s\n' "$top/$1"/node*/{obj,journal}/* ;;
    nbdkit | qemu-nbd) echo "$top/$1.raw" ;;
  esac
}

# Every server begins with its data in the page cache: a machine that gives idle pages back would else decide who has to read the disk.
warm() { files_of "$1" | xargs -r -d '\n' cat >/dev/null; }

# Some machines take such pages within seconds, unless they are mapped. Not for writes, which a mapping would slow.
hold() {
  local server files=()
  for server; do mapfile -t -O ${#files[@]} files < <(files_of "$server" | grep -v /journal/); done
  coproc HOLDER { "$SD_PYTHON" -c '
import mmap, os, resource, sys
resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
maps = []
for name in filter(os.path.getsize, sys.argv[1:]):
    with open(name, "rb") as file:
        maps.append(mmap.mmap(file.fileno(), 0, mmap.MAP_SHARED | mmap.MAP_POPULATE, mmap.PROT_READ))
print(flush=True)
sys.stdin.read()' "${files[@]}"; }
  read -r -u "${HOLDER[0]}" || die "the files of $* cannot be mapped"
}
let_go() { local pid=$HOLDER_PID input=${HOLDER[1]}; exec {input}>&-; wait "$pid"; }

# As if the disk had never been written.
empty() {
  local server=$1
  if ! is_cluster "$server"; then
    truncate -s 0 "$top/$server.raw" && truncate -s "${size}M" "$top/$server.raw"
    return
  fi
  enter_cluster "$server"
  dog_on 0 vdi delete bench >/dev/null && dog_on 0 vdi create bench "${size}M" >/dev/null || die "$server has no new disk"
  wait_until 60 "the space of $server's old disk" holds_little
  SD_STATE=$top
}
holds_little() {
  local i
  for i in $(all_nodes); do node_reports "$i" '"objects": [0-3],' || return 1; done
}

# measure ROW SERVER...: one server, or a pair that takes turns. A machine's speed changes from second to second, and so both
# meet the same. Only for reads: writes leave work behind, which would fall into the other's turn.
measure() {
  local row=$1 turns=$2 options i
  read -ra options <<<"$(job "$row")"
  if (( $# == 3 )); then
    turns=$(for (( i = 0; i < 10 * seconds; i += 2 )); do echo "$2 $3 $3 $2"; done)
    options+=(--time_based --ramp_time=20ms --runtime=100ms)
  elif [[ $row == fill-* ]]; then warm "$2"; empty "$2"  # so each frees as much memory right before it needs it
  else options+=(--time_based --ramp_time=1 --runtime="$seconds")
  fi
  sync  # what one left to be written must not slow the next
  case $row in *read*) hold "${@:2}" ;; *write*) warm "$2" ;; esac
  run_fio "$turns" "${options[@]}"
  [[ $row != *read* ]] || let_go
  "$SD_PYTHON" - "$top/fio.json" "$round" "$@" >>"$measurements" <<'PY' || die "fio's output is unreadable: $top/fio.json"
import json, statistics, sys
path, number, row, *servers = sys.argv[1:]
text = open(path).read()
jobs = json.loads(text[text.index('{'):])['jobs']
for server in servers:
    turns = [job['read' if 'read' in row else 'write'] for job in jobs if job['jobname'] == server]
    latencies = [statistics.median(turn['clat_ns'].get('percentile', {}).get(p, 0) for turn in turns) / 1e3
                 for p in ('50.000000', '99.000000')]
    print(number, row, server, statistics.fmean(turn['iops'] for turn in turns),
          statistics.fmean(turn['bw_bytes'] for turn in turns) / 1e6, *latencies, sep='\t')
PY
}

phase "$rounds rounds of $seconds s for each of ${#row_list[@]} rows and ${#server_list[@]} servers"
for (( round = 1; round <= rounds; round++ )); do
  # Who comes first in a row finds the memory cold, who comes later the disk busier. So they take turns; pairs, within the pair.
  mapfile -t order < <(printf '%s\n' "${server_list[@]}" |
    if (( round % 2 )); then cat; elif [[ -n $against ]]; then sed -E '/^sheep/ { h; d }; /^old/ G'; else tac; fi)
  for row in "${row_list[@]}"; do
    for (( at = 0; at < ${#order[@]}; at += together )); do
      together=1
      if [[ -n $against && $row == *read* && ${order[at]} =~ ^(sheep|old) ]]; then together=2; fi
      measure "$row" "${order[@]:at:together}"
    done
    tail -n ${#server_list[@]} "$measurements" | awk -F'\t' -v row="$row" -v round="$round" 'BEGIN { printf "round %d %-13s", round, row }
      { printf "  %s %s", $3, row ~ /^(seq|fill)/ ? int($5) " MB/s" : int($4) " IOPS" } END { print "" }'
  done
done

for server in "${server_list[@]}"; do
  is_cluster "$server" || continue
  enter_cluster "$server"
  peak_kb[$server]=0
  for i in $(all_nodes); do
    kb=$(status_kb "$(node_pid "$i")" VmHWM)
    (( kb > peak_kb[$server] )) && peak_kb[$server]=$kb
  done
done
SD_STATE=$top

memory=''
for server in "${!idle_kb[@]}"; do memory+="$server ${idle_kb[$server]} ${peak_kb[$server]}"$'\n'; done
print_tables
