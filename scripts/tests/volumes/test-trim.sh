#!/usr/bin/env bash
# Objects that a guest has trimmed wholly are removed from all nodes: replicated and erasure-coded, at once and in
# pieces, over a snapshot, and after a crash. As root, also on a full file system.
#
#   scripts/tests/volumes/test-trim.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
SD_NODES=3
private_cluster trim
node_options=(--journal-size 32 --poll-us 0)
MB=$(( 1 << 20 ))

# guest VDI PYTHON: runs the statements with the connection `h`. The file $work/VDI follows what the VDI must hold.
guest() {
  "$SD_PYTHON" - "$(nbd_uri 0 "$1")" "$work/$1" "$2" <<'PY'
import nbd, os, random, sys
from fixed_data import fixed_data
uri, path, statements = sys.argv[1:]
MB = 1 << 20
h = nbd.NBD()
h.add_meta_context("base:allocation")
h.connect_uri(uri)
size = h.get_size()
model = open(path, "r+b" if os.path.exists(path) else "w+b", buffering=0)
model.truncate(size)
def write(offset, length):
    data = fixed_data(length)
    h.pwrite(data, offset)
    os.pwrite(model.fileno(), data, offset)
def trim(offset, length):
    h.trim(length, offset)
    os.pwrite(model.fileno(), bytes(length), offset)
def trim_in_pieces(begin, end):
    rng = random.Random(1)
    cuts = [begin] + sorted(rng.sample(range(begin + 512, end, 512), 20)) + [end]
    for first, last in rng.sample(list(zip(cuts, cuts[1:])), len(cuts) - 1):
        trim(first, last - first)
def verify():
    for at in range(0, size, MB):
        length = min(MB, size - at)
        assert h.pread(length, at) == os.pread(model.fileno(), length, at), "wrong data at %d" % at
def is_hole(offset, length):
    flags = []
    h.block_status(length, offset, lambda context, at, extents, error: flags.extend(extents[1::2]))
    return all(flag & nbd.STATE_HOLE for flag in flags)
exec(statements)
if not h.is_read_only():
    h.flush()
h.shutdown()
PY
}
vid_of() { first_object "$1" | cut -c 7-12; }
# stored VID: the numbers of its data objects that have a data or metadata file on any node.
stored() {
  find "$SD_STATE"/node*/{obj,meta} -name "00$1*" -printf '%f\n' | cut -c 9-16 | sort -u |
    while read -r number; do echo $(( 16#$number )); done | xargs
}
stores() { [[ $(stored "$1") == "$2" ]]; }
comes_to_store() { wait_until 60 "the files to change" stores "$@" || { echo "stored: $(stored "$1")"; return 1; }; }

phase "Five objects are written to each VDI; the last one is short"
check "the nodes start" start_cluster "${node_options[@]}" || exit 1
check "the cluster is formatted" format_cluster 2 || exit 1
size=$(( 16 * MB + 70 * 1024 + 512 ))
declare -A vid
for vdi in copies coded shared crashed; do
  redundancy=2
  [[ $vdi != coded ]] || redundancy=2:1
  check "$vdi is created" dog_on 0 vdi create "$vdi" "$size" -c "$redundancy" || exit 1
  check "and written" guest "$vdi" 'write(0, size)'
  vid[$vdi]=$(vid_of "$vdi")
done
check "their files appear" comes_to_store "${vid[crashed]}" "0 1 2 3 4"
check "a snapshot is taken" dog_on 0 vdi snapshot shared -s full
cp "$work/shared" "$work/shared@full"
check "and backed up" dog_on 0 vdi backup shared@full "$work/full.backup"
vid[shared]=$(vid_of shared)

phase "All but a sector of object 1 is trimmed"
for vdi in copies coded shared; do
  check "$vdi: object 0 at once, the others in pieces" guest "$vdi" \
    'write(9 * MB, 4096); trim(0, 4 * MB); trim_in_pieces(4 * MB + 512, size)'
done
check "a VDI of zeros is created" dog_on 0 vdi create zeros 4M
check "they are written with NO_HOLE, and half is trimmed" guest zeros \
  'h.zero(4 * MB, 0, nbd.CMD_FLAG_NO_HOLE); trim(0, 2 * MB)'
for vdi in copies coded shared; do
  check "$vdi: only object 1 is left" comes_to_store "${vid[$vdi]}" 1
  check "it reads right, and the rest is a hole" guest "$vdi" \
    'verify(); assert is_hole(0, 4 * MB) and is_hole(8 * MB, size - 8 * MB)'
done
check "the snapshot is unchanged" guest shared@full 'verify()'
check "a second snapshot is taken" dog_on 0 vdi snapshot shared -s trimmed
check "its changes are backed up" dog_on 0 vdi backup shared@trimmed "$work/changes.backup" --since full
check "the first backup is restored" dog_on 0 vdi restore "$work/full.backup" restored
check "and the changes" dog_on 0 vdi restore "$work/changes.backup" restored
cp "$work/shared" "$work/restored"
check "they include the removed objects" guest restored 'verify()'
check "removed objects are written again" guest coded 'write(MB, 4096); write(size - 512, 512)'

phase "All nodes crash right after a trim"
check "a VDI is trimmed" guest crashed 'trim(0, size)'
kill_all
check "the nodes start" start_cluster "${node_options[@]}" || exit 1
check "its objects go" comes_to_store "${vid[crashed]}" ""
for vdi in copies coded shared crashed; do check "$vdi reads right" guest "$vdi" 'verify()'; done
check "the zeros have kept their space" guest zeros 'assert not is_hole(2 * MB, 4096)'
check "the nodes stop" stop_all

phase "A full node"
mounted=$(node_dir 0)
if (( EUID == 0 )) && mount -t tmpfs -o size=140M sheepdog-trim "$mounted"; then
  before_end() { kill_all; umount "$mounted" || umount -l "$mounted"; }
  SD_NODES=1
  check "it starts" start_cluster "${node_options[@]}" || exit 1
  check "it is formatted" format_cluster 1 || exit 1
  check "a VDI is created" dog_on 0 vdi create tight 16M
  check "and written" guest tight 'write(0, size)'
  check "a snapshot is taken" dog_on 0 vdi snapshot tight -s old
  check "another VDI is created" dog_on 0 vdi create filler 1G
  check_exit 1 'no space' "it takes all space" guest filler \
    'for at in range(0, size, MB): h.pwrite(bytes(MB), at, nbd.CMD_FLAG_FUA)'
  check "shared objects are trimmed whole" guest tight 'trim(0, 8 * MB)'
  check "and in part" guest tight 'trim(9 * MB + 512, MB); verify()'
else
  step "skipped: a small file system needs root"
fi
summary
