#!/usr/bin/env bash
# A node on file systems at their limits: no inodes left, a thin device that fails syncs, a full btrfs. Needs root; the parts that need a
# loop device or btrfs are skipped without them.
#
#   scripts/tests/drives/test-file-systems.sh [--keep] [--only "inodes thin btrfs"] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
only='inodes thin btrfs'
read_options "--only=only" "$@"
need_binaries
(( EUID == 0 )) || not_here "only root may mount file systems"
PATH=$PATH:/usr/sbin:/sbin
SD_NODES=1
private_cluster file-systems
mounted=$(node_dir 0) pool=$work/pool
mkdir -p "$mounted" "$pool"
before_end() { kill_all; umount "$mounted" "$pool" 2>/dev/null; }

# guest VDI CODE: Python with `h` connected to the VDI. fill(step) writes until there is no space.
guest() {
  "$SD_PYTHON" - "$(nbd_uri 0 "$1")" <<PY
import errno, hashlib, nbd, sys
MB = 1 << 20
h = nbd.NBD()
h.connect_uri(sys.argv[1])
def fill(size, step):
    for at in range(0, h.get_size(), step):
        try:
            h.pwrite(b"f" * size, at)
        except nbd.Error as error:
            if error.errnum != errno.ENOSPC: raise
            return h.flush()
    sys.exit("it never got full")
$2
PY
}
start() { start_node 0 --journal-size 32 --poll-us 0; }
new_cluster() { rm -f "$(node_log 0)"; start_cluster --journal-size 32 --poll-us 0 && format_cluster 1 && dog_on 0 vdi create disk "$1"; }
says_full() { [[ $(dog_on 0 cluster check) == *"is full"* ]]; }
no_objects() { [[ -z $(ls "$mounted/obj") ]]; }
digest() { guest disk 'print(hashlib.sha256(h.pread(16 * MB, 0)).hexdigest())'; }
shows() { [[ $(digest) == "$1" ]]; }
has_free_mb() { sync -f "$mounted" && (( $(df -m --output=avail "$mounted" | tail -1) >= $1 )); }
use_up_inodes() { local i=0; while true >"$mounted/.other$i"; do i=$(( i + 1 )); done 2>/dev/null; }

test_inodes() {
  mount -t tmpfs -o size=2G,nr_inodes=120 sheepdog-inodes "$mounted" || not_here "tmpfs cannot be mounted"
  check "a node starts" new_cluster 4G || return
  check "its log says that tmpfs loses data" grep -q "is on tmpfs" "$(node_log 0)"
  check "writes to new objects are refused in the end" guest disk 'fill(4096, 4 * MB)'
  check "all that was accepted reaches its files" wait_until 30 "a checkpoint" journal_is_empty 0
  check "dog cluster check says that the drive is full" wait_until 20 "the check" says_full
  check "the log names the cause" grep -q "running out of inodes" "$(node_log 0)"
  check "the VDI is deleted" dog_on 0 vdi delete disk
  check "its files go" wait_until 30 "no objects" no_objects

  check "a new VDI is created" dog_on 0 vdi create disk 4G
  check "it takes writes" wait_until 20 "space" guest disk 'for i in range(8): h.pwrite(b"a" * 4096, i * 4 * MB)'
  use_up_inodes
  check "the store gets stuck when others take the last inodes" \
    wait_until 30 "a stuck round" grep -q "the drive is full; writes" "$(node_log 0)"
  check "that VDI is deleted too" dog_on 0 vdi delete disk
  check "its files go without a restart" wait_until 30 "no objects" no_objects
}

# ext4 on a sparse file whose own file system is full for a moment.
test_thin() {
  local seen mark
  if ! { mount -t tmpfs -o size=200M sheepdog-pool "$pool" && truncate -s 1G "$pool/image" &&
    mkfs.ext4 -q -O ^has_journal -N 2000 "$pool/image" && mount -o loop,errors=continue "$pool/image" "$mounted"; }; then
    warn "no loop device: skipped"
    return
  fi
  check "a node starts" new_cluster 64M || return
  check "old data are flushed" guest disk 'h.pwrite(b"o" * 65536, 0); h.flush()'
  check "and reach their file" wait_until 30 "a checkpoint" journal_is_empty 0
  mark=$(od -An -tx8 "$mounted/.boot")
  # The first write after a pause needs the cluster log, or else a sync of its own. So it comes before the filler.
  check_exit 1 'nbd_flush' "a flush fails while the device has no space" guest disk "import os
h.pwrite(b'o' * 4096, 0)
os.system('sync -f $mounted; cat /dev/zero >$pool/filler 2>/dev/null')
h.pwrite(b'n' * 524288, MB)
h.flush()"
  check "the node stops" wait_until 20 "its end" node_dead 0
  rm "$pool/filler"
  check "it starts again without a reboot" start || return
  check "the cluster takes that for a loss of power" test "$(od -An -tx8 "$mounted/.boot")" != "$mark"
  check "it serves" wait_healthy 0
  check "the old data are there" guest disk 'assert h.pread(65536, 0) == b"o" * 65536'
  check "so is the acknowledged write" guest disk 'assert h.pread(524288, MB) == b"n" * 524288'
  seen=$(digest)
  check "a flush succeeds" guest disk 'h.flush()'
  check "it stops cleanly" stop_node 0
  check "the page cache is dropped by a remount" eval "umount '$mounted' && mount -o loop '$pool/image' '$mounted'"
  check "it starts" start || return
  check "it serves" wait_healthy 0
  check "the VDI holds what it showed before" shows "${seen:-nothing}"
}

test_btrfs() {
  if ! { truncate -s 600M "$work/btrfs" && mkfs.btrfs -q "$work/btrfs" >/dev/null && mount -o loop "$work/btrfs" "$mounted"; }; then
    warn "no btrfs: skipped"
    return
  fi
  check "a node starts" new_cluster 2G || return
  check "its journal is overwritten in place" eval "lsattr -l '$mounted/journal/journal' | grep No_COW"
  check "a guest fills it" guest disk 'fill(MB, MB)'
  check "overwrites go on, more than the journal holds" guest disk 'for i in range(100): h.pwrite(b"w" * MB, i * MB)'
  check "the reserve of 128 MB is left, apart from metadata" has_free_mb 120
  kill_node 0
  check "the node starts while it is full" start || return
  check "the VDI is deleted" wait_until 30 "the node to serve" dog_on 0 vdi delete disk
  check "its files go" wait_until 30 "no objects" no_objects
}

for part in $only; do
  phase "$part"
  "test_$part"
  before_end
done
summary
