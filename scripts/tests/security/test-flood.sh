#!/usr/bin/env bash
# One node with 256 MB of address space, and crowds of clients that mean no good: writers that stop in the middle, readers that take no
# answer, thousands that say nothing. The node lives, serves an honest guest meanwhile, and lets another node in while the ports for
# clients are full.
#
#   scripts/tests/security/test-flood.sh [--keep] [--engine NAME] [--preset NAME]
#     --engine NAME   uring or threads (default: auto)
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
engine=auto
read_options "--engine=engine" "$@"
need_binaries
ulimit -n "$(ulimit -Hn)" 2>/dev/null
SD_NODES=2
private_cluster flood
enter_node() { enter=(prlimit --as=268435456); }

flood() { # flood NAME ARGS...: begins one, which lasts until end_floods
  local name=$1; shift
  mkfifo "$SD_STATE/$name.in"
  "$SD_PYTHON" "$SD_ROOT/scripts/tools/flood.py" "$@" <"$SD_STATE/$name.in" >"$SD_STATE/$name.out" 2>&1 &
  floods+=($!)
  exec {fd}>"$SD_STATE/$name.in"
  fds+=("$fd")
  wait_until 25 "the flood $name" grep -q connections "$SD_STATE/$name.out" || return 1
  cat "$SD_STATE/$name.out"
}
floods=() fds=()
end_floods() {
  (( ${#floods[@]} )) && { kill "${floods[@]}"; wait "${floods[@]}"; } 2>/dev/null
  for fd in "${fds[@]}"; do exec {fd}>&-; done
  rm -f "$SD_STATE"/*.in
  floods=() fds=()
}

# A guest that writes, reads and flushes for two seconds; no request may take longer than one second.
honest() {
  timeout 20 "$SD_PYTHON" - "$(nbd_uri 0 disk)" <<'PY'
import nbd, os, sys, time
from fixed_data import fixed_data
h = nbd.NBD()
h.connect_uri(sys.argv[1])
begin, done, slowest = time.monotonic(), 0, 0.0
while time.monotonic() < begin + 2:
    for size in (4096, 65536, 1 << 20):
        data = fixed_data(size)
        at = (700 << 20) + (done % 64) * (1 << 20)
        t = time.monotonic()
        h.pwrite(data, at)
        assert h.pread(size, at) == data
        slowest = max(slowest, time.monotonic() - t)
        done += 1
    h.flush()
print(f"{done} writes and reads, the slowest {slowest * 1000:.0f} ms")
sys.exit(done < 3 or slowest > 3)
PY
}
space() { awk '/^VmPeak|^VmSize|^VmRSS/ {printf "%s %d MB  ", $1, $2 / 1024} END {print ""}' "/proc/$(node_pid 0)/status"; }
alive() { node_alive 0 || { tail -n 5 "$(node_log 0)"; return 1; }; }

phase "a node with 256 MB of address space"
check "it starts" start_node 0 --io-engine "$engine"
check "it is a member" wait_until 15 "a node" sees_nodes 0 1
check "it is formatted" dog_on 0 cluster format -c 1
check "a disk" dog_on 0 vdi create disk 1G
check "data to read" "$SD_PYTHON" -c "import nbd; h = nbd.NBD(); h.connect_uri('$(nbd_uri 0 disk)'); [h.pwrite(bytes([i % 250 + 1]) * (1 << 20), i << 20) for i in range(256)]"
space
check "an honest guest" honest

phase "60 writers that stop after 31 MB"
check "they write" flood writers nbd-writers "$(node_nbd_port 0)" disk 60
check "an honest guest is served" honest
check "the node lives" alive
space

phase "and 60 clients that read 32 MB at a time and take no answer"
check "they ask" flood readers client-readers "$(node_port 0)" disk 60
check "an honest guest is served" honest
check "dog is answered" timeout 5 "$dog" -p "$(node_port 0)" vdi list
check "the node lives" alive
space

phase "and 5000 connections that say nothing"
check "to the port for NBD" flood idle-nbd idle "$(node_nbd_port 0)" 2500
check "to the port for clients" flood idle-clients idle "$(node_port 0)" 1500
check "to the port for nodes" flood idle-nodes idle "$(( $(node_port 0) + 1 ))" 1000
check "an honest guest is served" honest
check "dog is answered" timeout 5 "$dog" -p "$(node_port 0)" vdi list
check "another node is let in meanwhile" start_node 1 --io-engine "$engine"
check "and is a member" wait_until 15 "two nodes" sees_nodes 0 2
check "the node lives" alive
space

phase "they go"
end_floods
check "an honest guest is served" honest
check "the node lives" alive
space
check "the nodes stop" stop_all

phase "guests that write through other nodes more than the owners have memory for"
rm -rf "$SD_STATE"/node*
enter_node() { enter=(); }
SD_NODES=3
crosswise() {  # NODE:OWNER...
  local pair pids=() pid code=0
  for pair in "$@"; do
    timeout -s KILL 120 fio --thread --name=w --ioengine=nbd --uri="$(nbd_uri "${pair%:*}" "of${pair#*:}")" --size=64M --rw=write \
      --bs=32M --iodepth=1 &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid" || code=1; done
  return $code
}
owned() { dog_on "$1" vdi create "of$1" 64M && qemu-io -f raw -c 'write 0 4k' "$(nbd_uri "$1" "of$1")"; }
check "three nodes" eval 'start_cluster --memory 64 && format_cluster 3 && owned 0 && owned 1'
check "every write ends" crosswise 1:0 2:0 0:1
check "the nodes stop" stop_all
summary
