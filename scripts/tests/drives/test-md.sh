#!/usr/bin/env bash
# Several disks in a node, on real processes under a verified load: disks that are added, emptied, taken out, lost for good, missing,
# foreign or older than they should be at a start. One is a file system of its own that begins to fail, where this machine lets a script
# mount one.
#
#   scripts/tests/drives/test-md.sh [--keep] [--preset NAME]
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
[[ $SD_STORE != device ]] || not_here "its drives are directories: use SD_STORE=extent, with SD_TEST_DIR on the device"
private_cluster md
# The further disks of a node lie beside its data directory.
disk_of() { echo "$SD_STATE/node$1-disk$2"; }
before_end() {
  ! mountpoint -q "$(disk_of 2 2)" || { fsfreeze -u "$(disk_of 2 2)" 2>/dev/null; umount -l "$(disk_of 2 2)"; }
  ! mountpoint -q "$SD_STATE" || umount -l "$SD_STATE"
}
# No object moves to a drive with less than a tenth free, so a full host needs a sparse file system of its own.
if [[ -z $SD_STORE ]] && df --output=size,avail "$SD_STATE" | awk 'NR == 2 { exit $2 > $1 * 0.15 }'; then
  truncate -s 100G "$work/state.img" && mkfs.ext4 -q "$work/state.img" && mount -o loop "$work/state.img" "$SD_STATE" && mkdir "$work" ||
    not_here "it needs 15 % of its file system free, or the right to mount one"
fi
# With SD_STORE, every drive has an extent store.
as_plain=() as_tree=()
[[ -n $SD_STORE ]] || as_plain=(--store plain) as_tree=(--store tree)
test_data 24M >"$work/data"

start_with_disks() { start_node "$1" --disk "$(disk_of "$1" 1)" "${@:2}"; }
md() { dog_on "$1" node md "${@:2}"; }
# disks NODE PYTHON: of the list `d` of its disks, each with `name`, the end of its path.
disks() {
  dog_on "$1" --json node md info 2>/dev/null |
    "$SD_PYTHON" -c "import json, sys
d = json.load(sys.stdin)
for e in d: e['name'] = e['path'].rsplit('-', 1)[-1]
s = {e['name']: e for e in d}
sys.exit(not ($2))"
}
# Names that begin with c are the drive's copy of the cluster state, which stays on it.
objects_in() { find "$1/obj" -type f ! -name 'c*' 2>/dev/null | wc -l; }
depths() { find "$(node_dir "$1")/obj" -type f -printf '%d\n' | sort -u | xargs; }
if [[ -n $SD_STORE ]]; then
  holds_some() { local name=${1#"$SD_STATE"/node}; disks "${name:0:1}" "any(e['path'] == '$1' and e['objects'] for e in d)"; }
  holds_none() { local objects; objects=$("$SD_BIN/storedump" ${SD_DISK_KEY:+--disk-key "$SD_DISK_KEY"} "$1") && ! grep -q '^[^c]' <<<"$objects"; }
else
  holds_some() { (( $(objects_in "$1") > 0 )); }
  holds_none() { (( $(objects_in "$1") == 0 )); }
fi
reads_back() { dog_on "$1" vdi read disk 0 24M | cmp - "$work/data"; }
check_disk() { dog_on "$1" vdi check disk; }

phase "Three nodes with two disks each"
SD_NODES=3
cache=$SD_STATE/cache
for loops in 0 257; do check_exit 64 '1 (to|-) 256' "$loops loops are refused" "$sheep" --loops $loops "$work/none"; done
check "node 0 starts, with one loop, its objects in one directory" start_with_disks 0 --loops 1 "${as_plain[@]}"
check "node 1 with two, its objects in a tree, and a cache in a file" start_with_disks 1 --loops 2 "${as_tree[@]}" --cache-dir "$cache"
check "node 2 with a loop for each disk" start_with_disks 2 --loops 8 --disk-timeout 15
check "all three join" wait_until 30 "three members" sees_nodes 0 3
check "the cluster is formatted, with trees for who says nothing else" dog_on 0 cluster format -c 2 --store tree
check "a disk is written" eval "dog_on 0 vdi create disk 512M && dog_on 0 vdi write disk <'$work/data'"
check "dog shows both disks of a node" disks 0 "[e['state'] for e in d] == ['used', 'used']"
load_disk() {
  exec fio --name=load --ioengine=nbd --uri="$(nbd_uri 1 disk)" --rw=randrw --bs=16k --iodepth=8 --offset=64M --size=256M --verify=crc32c \
    --verify_backlog=64 --verify_state_save=0 --time_based --runtime="$1" --rate_iops=300,300 --randseed="${BASH_LINENO[0]}" >"$work/fio.log" 2>&1
}
load_disk 1000 & load=$!
check "objects lie on both" eval "wait_until 20 'write-back' holds_some '$(node_dir 0)' && wait_until 20 'write-back' holds_some '$(disk_of 0 1)'"

threads() { cat /proc/"$(node_pid 2)"/task/*/comm | grep -c "$1"; }
check "node 2 has several shards" test "$(threads sheep-shard)" -gt 0
check "and threads for its data drive" test "$(threads sheep-drive)" -gt 0

phase "A cache on a disk"
coded() { qemu-io -f raw "${@/#/-c}" "$(nbd_uri 1 coded)"; }
cache_hits() { dog_on 1 --json node info | grep -oP '"cache_hit_bytes": \K[0-9]+'; }
found_there() { local before; before=$(cache_hits); coded "read -P $1 0 64k" && (( $(cache_hits) >= before + 65536 )); }
check "an erasure-coded disk is written" eval "dog_on 1 vdi create coded 16M --copy-policy 2:1 && coded 'write -P 1 0 64k'"
check "what is read again comes from the file" wait_until 20 "a hit" found_there 1
check_exit 0 '"cache_hit_bytes": [1-9]' "the disk's counters say so" dog_on 0 --json vdi stat coded
check "it is not shown after a write" coded 'write -P 2 0 64k' 'read -P 2 0 64k'
check "nor when the file has lost it" eval "wait_until 20 'a hit' found_there 2 && truncate -s 0 '$cache/sheep.cache' && coded 'read -P 2 0 64k'"
check_exit 2 'another sheep uses it' "two nodes do not share one" \
  "$sheep" -b "$SD_BIND" -p "$(node_port 3)" --cache-dir "$cache" "$work/other"
check "that disk goes" dog_on 1 vdi delete coded --force

phase "A disk more, while clients write"
mkdir -p "$(disk_of 1 2)"
check "it is added" md 1 plug "$(disk_of 1 2)"
check "it gets its share" wait_until 60 "objects on the new disk" holds_some "$(disk_of 1 2)"
check_exit 1 'already uses this drive' "not twice" md 1 plug "$(disk_of 1 2)"
check_exit 1 'is inside' "nor one within another" md 1 plug "$(disk_of 1 2)/inside"
check_exit 1 'neither empty nor' "nor what is no empty directory" md 1 plug "$work"
check_exit 1 'does not exist' "nor what is not there: its disk may not be mounted" md 1 plug "$SD_STATE/none/disk"
check_exit 64 'not an absolute path' "a disk has a whole path" md 1 plug disk7
check "what was written is still there" reads_back 2

phase "A disk less"
check "it is emptied, and taken out" md 1 unplug "$(disk_of 1 2)" --wait
check "nothing is on it any more" holds_none "$(disk_of 1 2)"
check_exit 1 'its data is stale' "it comes back only when it was emptied" md 1 plug "$(disk_of 1 2)"
rm -rf "${SD_STATE:?}/node1-disk2"
check "then it does" eval "mkdir '$(disk_of 1 2)' && md 1 plug '$(disk_of 1 2)'"
check "a disk is drained, and stays" md 1 drain "$(disk_of 1 1)" --wait
check "and filled again" md 1 undrain "$(disk_of 1 1)"
check_exit 1 'identity and cluster log' "the data directory stays" md 1 unplug "$(node_dir 1)"
check "what was written is still there" reads_back 0

phase "A disk is lost"
check "all copies are there" wait_healthy 0
if truncate -s 100G "$work/image" && mkfs.ext4 -q "$work/image" 2>/dev/null && mkdir -p "$(disk_of 2 2)" &&
  mount -o loop "$work/image" "$(disk_of 2 2)" 2>/dev/null; then
  hangs=$(disk_of 2 2)/that-hangs fails=$(disk_of 2 2)/that-fails
  mkdir "$hangs" "$fails"
  check "node 2 gets a file system of its own" md 2 plug "$hangs"
  check "and uses it" wait_until 60 "objects there" holds_some "$hangs"
  check "it hangs" fsfreeze -f "$(disk_of 2 2)"
  check "only its loop stands still, and the node gives it up" wait_until 60 "the disk to be given up" disks 2 "s['hangs']['state'] == 'gone'"
  fsfreeze -u "$(disk_of 2 2)"
  check "all copies are there" wait_recovered 2
  check "it gets another disk there" md 2 plug "$fails"
  check "and uses it" wait_until 60 "objects there" holds_some "$fails"
  check "all copies are there" wait_recovered 0
  # EXT4_IOC_SHUTDOWN: from now on everything fails with EIO.
  check "its device fails" "$SD_PYTHON" -c "
import fcntl, os, struct
fcntl.ioctl(os.open('$(disk_of 2 2)', os.O_RDONLY), 0x8004587d, struct.pack('I', 2))"
  check "the node goes on without it" wait_until 60 "the disk to be given up" disks 2 "s['fails']['state'] == 'gone'"
  check_exit 0 'up, [0-9] drives? failed' "the list of nodes says so" dog_on 0 node list
  check_exit 6 "drive $fails of node .* has failed" "and the check names the disk" dog_on 0 cluster check
  mkdir "$SD_STATE/tiny" && mount -t tmpfs -o size=8m tmpfs "$SD_STATE/tiny"
  check_exit 1 'too small|too little for an extent store' "a disk that is too small is refused" md 2 plug "$SD_STATE/tiny"
  umount -l "$SD_STATE/tiny"
else
  echo "this machine lets nobody mount a file system: the disk is taken out by force instead"
  check "node 2 gets a disk more" eval "mkdir -p '$(disk_of 2 2)' && md 2 plug '$(disk_of 2 2)'"
  check "and uses it" wait_until 60 "objects there" holds_some "$(disk_of 2 2)"
  check "all copies are there" wait_recovered 0
  check "it is taken out at once" md 2 unplug "$(disk_of 2 2)" --now
fi
for gone in "${hangs-}" "${fails-}"; do [[ -z $gone ]] || check "a failed drive is dismissed" md 2 dismiss "$gone"; done
check "the node is still there" node_alive 2
check "its objects are copied again" wait_healthy 0
check "what was written is still there" reads_back 2
check "each copy of it is whole" check_disk 2

phase "At a start"
check "the load goes on" kill -0 "$load"
check "node 0 is killed, and starts without its second disk" eval "kill_node 0 && start_node 0"
check "it says so" grep -q 'a drive of this node is missing' "$(node_log 0)"
check "the objects are copied to its other disk" wait_recovered 1
check "the disk comes back, and is refused" eval "stop_node 0 && start_with_disks 0 && disks 0 \"s['disk1']['state'] == 'refused' and 'stale' in s['disk1']['reason']\""
check "the node works without it" reads_back 0
check "all copies are there" wait_recovered 0
check "the drive is dismissed" md 0 dismiss "$(disk_of 0 1)"
check "until here the load has seen no error and no wrong byte" eval "kill -0 $load && kill $load; wait $load; ! grep -iE 'verify.*(fail|bad)|error=|err= *[1-9]' '$work/fio.log'"
check "node 1 finds the disk of another node" eval "stop_node 1 && stop_node 2 && mv '$(disk_of 1 1)' '$work/kept' && cp -a '$(disk_of 2 1)' '$(disk_of 1 1)' && start_node 2 --disk '$(disk_of 2 1)' && start_node 1 --disk '$(disk_of 1 1)' --disk '$(disk_of 1 2)'"
check "and does not use it" wait_until 60 "the refusal" disks 1 "s['disk1']['state'] == 'refused' and 'belongs to node' in s['disk1']['reason']"
check "it is dismissed" wait_until 60 "the node to run" md 1 dismiss "$(disk_of 1 1)"
check "all copies are made again" wait_healthy 0
check "what was written is still there" reads_back 1

phase "All nodes start before their disks are mounted"
further=("$(disk_of 0 3)" "$(disk_of 1 2)" "$(disk_of 2 1)")
on_all() { local i; for i in 0 1 2; do eval "$1" || return; done; }
unmount_drive() { mv "$1" "$1.unmounted"; }
mount_drive() { rm -rf "$1" && mv "$1.unmounted" "$1"; }
check "all objects are on further disks" eval 'mkdir "${further[0]}" && md 0 plug "${further[0]}" &&
  on_all "md \$i drain \$(node_dir \$i) --wait"'
check "the nodes are killed, and start without them" eval "on_all 'kill_node \$i && unmount_drive \"\${further[i]}\"' && on_all 'start_node \$i'"
check "objects wait" wait_until 60 "a line in a log" grep -q 'waiting for a node with a complete copy' "$(node_log 0)" "$(node_log 1)" "$(node_log 2)"
check "node 0 starts with its disk again" eval 'kill_node 0 && mount_drive "${further[0]}" && start_node 0'
check "it is refused, with the advice to keep it" disks 0 "'--take-back-disks' in s['disk3']['reason']"
check "the nodes take them back" on_all 'kill_node $i && { ((i == 0)) || mount_drive "${further[i]}"; } &&
  start_node $i --disk "${further[i]}" --take-back-disks'
check "all copies are there" wait_healthy 0
check "nothing is lost" reads_back 0
check "their first disks take objects again" on_all 'md $i undrain $(node_dir $i)'
check "node 0 gives up its further disk" md 0 unplug "${further[0]}" --wait
check "and node 2 fills its first again" wait_until 60 "objects there" holds_some "$(node_dir 2)"

if [[ -z $SD_STORE ]]; then
  phase "Another layout"
  check "a node that is told so has one directory" eval 'stop_node 0 && start_node 0 --store plain && wait_healthy 0 && [[ $(depths 0) == 1 ]]'
  check "a disk keeps its layout unless it is told" eval 'stop_node 0 && start_node 0 && wait_healthy 0 && [[ $(depths 0) == 1 && $(depths 2) == 2 ]]'
  check "a node that was killed starts as a tree" eval 'kill_node 0 && start_node 0 --store tree && wait_healthy 0 && [[ $(depths 0) == 2 ]]'
  check "and a tree becomes plain" eval 'stop_node 2 && start_with_disks 2 --store plain && wait_healthy 0 && [[ $(depths 2) == 1 ]]'
  check "what was written is still there" reads_back 0
fi

phase "The only new copy is on a disk that is missing"
pattern() { timeout "$1" qemu-io -f raw "${@:2}" "$(nbd_uri 2 lone)"; }
check "a disk is written" eval 'dog_on 0 vdi create lone 128M && pattern 60 -c "write -P 1 0 128M"'
check "node 0 keeps all on a further disk" eval 'mkdir "$(disk_of 0 4)" && md 0 plug "$(disk_of 0 4)" && md 0 drain "$(node_dir 0)" --wait'
check "and still does after a restart" eval 'stop_node 0 && start_node 0 --disk "$(disk_of 0 4)" && wait_healthy 0 && disks 0 "d[0][\"state\"] == \"emptying\""'
check "it is written again without node 1" eval 'kill_node 1 && pattern 60 -c "write -P 2 0 128M" -c flush'
check "node 0 starts without that disk, and node 1 returns" eval 'stop_node 0 && unmount_drive "$(disk_of 0 4)" && start_node 0 && start_node 1 --disk "$(disk_of 1 2)"'
check "objects wait" wait_until 60 "a line in a log" grep -q 'waiting for nodes that may hold newer' "$(node_log 0)" "$(node_log 1)" "$(node_log 2)"
check "the disk is taken back" eval 'stop_node 0 && mount_drive "$(disk_of 0 4)" && start_node 0 --take-back-disks && wait_healthy 0'
check "nothing is lost" pattern 60 -c 'read -P 2 0 128M'

phase "A weight by size"
by_size=$(df -B1 --output=size "$(node_dir 2)" | awk 'NR == 2 { n = int($1 / 2 ^ 33 + 0.5); print n < 1 ? 1 : n }')
[[ -z $SD_STORE ]] || by_size=$(awk -v size="$(stat -c %s "$(node_image 2)")" 'BEGIN { n = int(2 * size / 2 ^ 33 + 0.5); print n < 1 ? 1 : n }')
check "a node starts with --vnodes auto" eval 'stop_node 2 && start_with_disks 2 --vnodes auto && wait_healthy 2'
check_exit 0 "\"vnodes\": $by_size\\b" "it has one for 8 GB, and a file system counts once" dog_on 2 --json node info

phase "The end"
check "the disk is whole" check_disk 0
for i in 0 1 2; do check "node $i stops" stop_node "$i"; done
summary
