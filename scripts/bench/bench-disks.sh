#!/usr/bin/env bash
# What large disks and many disks cost on three nodes: snapshots by size, the map of 16 PB, backups beside nbdcopy, and
# creating, listing and deleting.
#
#   scripts/bench-disks.sh [options]
#     --disks N        how many are created (default 10000)
#     --size MB        of the disk that is saved (default 256)
#     --seconds S      for which the map is read (default 20)
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lib.sh"
disks=10000 size=256 seconds=20
read_options "--disks=disks --size=size --seconds=seconds" "$@"
need_binaries
private_cluster bench-disks
{ start_cluster && format_cluster 3; } >/dev/null || die "no cluster"

must() { "$@" >/dev/null || die "failed: $*"; }
timed() {  # WHAT COMMAND...
  local what=$1 begin; shift
  begin=$(now_ms)
  must "$@"
  printf '%-40s %6d ms\n' "$what" $(( $(now_ms) - begin ))
}
memory() {
  local i
  for i in $(all_nodes); do
    awk -v i="$i" '/VmHWM/ { printf "node %d took at most %d MB\n", i, $2 / 1024 }' "/proc/$(node_pid "$i")/status"
  done
}
anew() { stop_all && start_cluster && wait_healthy 0; }
# many create|delete: by the client protocol, 16 at a time. A dog for each disk would measure how long dog takes to start.
many() {
  "$SD_PYTHON" - "$SD_BIND" "$(node_port 0)" "$disks" "$1" <<'PY'
import concurrent.futures, socket, struct, sys
host, port, disks, what = sys.argv[1:]
variant, rest, good = (1007, struct.pack('<QBB', 1 << 30, 0, 0), 4) if what == 'create' else (1008, b'\0', 0)
def work(first):
    stream = socket.create_connection((host, int(port))).makefile('rwb')
    for i in range(first, int(disks), 16):
        name = b'vm-%d' % i
        body = struct.pack('<BIIIQ', 0x10, 0, i, variant, len(name)) + name + rest
        stream.write(struct.pack('>I', len(body)) + body)
        stream.flush()
        answer = stream.read(int.from_bytes(stream.read(4), 'big'))
        assert answer[9] == good, answer
list(concurrent.futures.ThreadPoolExecutor(16).map(work, range(16)))
PY
}

phase "Large disks"
for thin in 1G 100G 10T; do
  must dog_on 0 vdi create $thin $thin
  must dog_on 0 vdi write $thin <<<data
  timed "snapshot of $thin" dog_on 0 vdi snapshot $thin -s a
  must dog_on 0 vdi delete $thin $thin@a
done
must dog_on 0 vdi create huge 16P
timeout "$seconds" nbdinfo --map --totals "$(nbd_uri 0 huge)" || echo "the map of 16 PB was not read to its end"
memory
must dog_on 0 vdi delete huge --force

phase "Backups of $size MB of random bytes"
head -c "${size}M" /dev/urandom >"$work/image"
must dog_on 0 vdi create disk "${size}M"
timed "nbdcopy from a file" nbdcopy --flush "$work/image" "$(nbd_uri 0 disk)"
must dog_on 0 vdi snapshot disk -s a
timed "nbdcopy to a file" nbdcopy --flush "$(nbd_uri 0 disk@a)" "$work/copy"
timed "backup" dog_on 0 vdi backup disk@a "$work/a"
timed "restore" dog_on 0 vdi restore "$work/a" copy
must dog_on 0 vdi write disk <<<change
must dog_on 0 vdi snapshot disk -s b
timed "backup of one changed block" dog_on 0 vdi backup disk@b --since a "$work/b"

phase "$disks disks"
must anew
timed "create" many create
timed "list" dog_on 1 vdi list
memory
must stop_node 2
serves_again() { start_node 2 && wait_until 60 "node 2 to serve" dog_on 2 vdi read vm-0 0 4K; }
timed "restart of a node until it serves" serves_again
timed "delete" many delete
timed "create one more" dog_on 0 vdi create one 1G
