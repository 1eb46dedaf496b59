# The rows of bench.sh that flush; sourced by it. docs/performance.md describes the method.
# Each measurement starts its server alone and empty, so that the drive's counters show the work of no other.
# shellcheck shell=bash disable=SC2154  # bench.sh sets the options and the tables of servers

# The counters of the drive under the data directory. Partitions do not count flushes, so it is the whole drive.
drive_stat=/sys/dev/block/$(stat -c %Hd:%Ld "$top")
[[ ! -e $drive_stat/partition ]] || drive_stat+=/..
drive_stat+=/stat

# counters PID...: CPU time in microseconds, bytes written to the drive, and flushes of its cache.
counters() {
  local pid fields ticks=0 drive=()
  for pid; do
    read -ra fields <"/proc/$pid/stat" || return 1
    ticks=$(( ticks + fields[13] + fields[14] ))
  done
  [[ ! -r $drive_stat ]] || read -ra drive <"$drive_stat"
  echo $(( ticks * 1000000 / $(getconf CLK_TCK) )) $(( ${drive[6]-0} * 512 )) "${drive[15]-0}"
}

# Waits for the work that a server has deferred: write-back, checkpoints and dirty pages.
finish_deferred_work() {
  local i
  if is_cluster "$1"; then
    for i in $(all_nodes); do
      wait_until 300 "a checkpoint of node $i" journal_is_empty "$i" || die "$1 does not empty its journal"
    done
  fi
  sync -f "$top"
}

# Sets `restart_bytes` to the bytes that node 0 reads until its store is open, with none of its files cached.
measure_restart() {
  stop_node 0 || die "node 0 does not stop"
  sync -f "$top"
  "$SD_PYTHON" - "$(node_dir 0)" <<'PY' || die "cannot drop the files of node 0 from the page cache"
import os, pathlib, sys
for path in filter(pathlib.Path.is_file, pathlib.Path(sys.argv[1]).rglob("*")):
    with path.open("rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
PY
  start_node 0 "${store_args[@]}" || die "node 0 does not restart"
  wait_until 120 "the store of node 0" node_reports 0 '"open": true' || die "node 0 does not open its store"
  restart_bytes=$(awk '$1 == "read_bytes:" { print $2 }' "/proc/$(node_pid 0)/io") || restart_bytes=null
}

server_pids() { if is_cluster "$1"; then cat "$SD_STATE"/node*.pid; else echo "${file_server_pid[$1]}"; fi; }

remove_server() {
  if is_cluster "$1"; then kill_all; else kill "${file_server_pid[$1]}" && wait "${file_server_pid[$1]}"; fi
  rm -rf "${top:?}/$1"/node*/ "$top/$1".{raw,sock}
  sync -f "$top"
}

# measure_flushed ROW SERVER: appends a line of JSON to $flushed_measurements.
measure_flushed() {
  local row=$1 server=$2 mb=$size pattern=sequential thin=false
  local pid pids load before after peak bytes=null flushes=null restart_bytes=null
  if [[ $row =~ ^flushed([0-9]+) ]]; then mb=$(( BASH_REMATCH[1] * 1024 )) pattern=random; fi
  start_server "$server" "$mb"
  mapfile -t pids < <(server_pids "$server")
  if (( mb <= size )); then
    run_fio "$server" --size="${mb}M" --rw=write --bs=1M --iodepth=8 --end_fsync=1
  else  # one block in each 4 MB object
    thin=true
    run_fio "$server" --size="${mb}M" --rw=write:4092k --bs=4k --io_size="${mb}k" --iodepth=32 --end_fsync=1
  fi
  finish_deferred_work "$server"

  read -ra before < <(counters "${pids[@]}") || die "$server has stopped"
  load=$("$SD_PYTHON" "$SD_ROOT/scripts/bench/bench-load.py" "${uri[$server]}" "$pattern" "${row##*-}" "$seconds") ||
    die "$row failed on $server"
  finish_deferred_work "$server"
  read -ra after < <(counters "${pids[@]}") || die "$server has stopped"

  [[ ! -r $drive_stat ]] || bytes=$(( after[1] - before[1] )) flushes=$(( after[2] - before[2] ))
  peak=$(for pid in "${pids[@]}"; do status_kb "$pid" VmHWM; done | sort -n | tail -n 1)
  if is_cluster "$server"; then measure_restart; fi
  remove_server "$server"
  {
    printf '{"row": "%s", "server": "%s", "copies": %s, "thin": %s, ' "$row" "$server" "${#pids[@]}" "$thin"
    printf '"cpu_us": %s, "drive_bytes": %s, "drive_flushes": %s, ' $(( after[0] - before[0] )) "$bytes" "$flushes"
    printf '"peak_kb": %s, "restart_bytes": %s, "load": %s}\n' "$peak" "$restart_bytes" "$load"
  } >>"$flushed_measurements"
}

measure_flushed_rows() {
  local round row server order
  phase "With flushes: $rounds rounds of $seconds s for each of ${#flushed_rows[@]} rows and ${#server_list[@]} servers"
  [[ -r $drive_stat ]] || warn "$top is not on a block device: drive bytes and syncs are not counted"
  for (( round = 1; round <= rounds; round++ )); do
    mapfile -t order < <(printf '%s\n' "${server_list[@]}" | if (( round % 2 )); then cat; else tac; fi)
    for row in "${flushed_rows[@]}"; do
      for server in "${order[@]}"; do
        step "round $round, $row, $server (at $SECONDS s)"
        measure_flushed "$row" "$server"
      done
    done
  done
}
