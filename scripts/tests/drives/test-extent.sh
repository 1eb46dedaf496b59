#!/usr/bin/env bash
# Operating the extent store on real processes: options, mixed stores, conversion, growth, crashes, repair, the tools
# and, where this user may create loop devices, block devices.
#
#   scripts/tests/drives/test-extent.sh [--old DIR] [--keep] [--preset NAME]
#     --old DIR   programs of a release without the extent store, which must refuse it
# shellcheck disable=SC2016  # checks are quoted for eval
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
old=''
read_options '--old=old' "$@"
need_binaries
PATH=$PATH:/usr/sbin:/sbin
SD_NODES=3 SD_STORE='' SD_DISK_KEY='' SD_SHEEP_ARGS="--journal-size 32"
private_cluster extent
test_data 16M >"$work/data"
test_data 4M >"$work/coded"
head -c 4k "$work/data" >"$work/block"

extent=(--store extent --store-size 300M)
md() { dog_on "$1" node md "${@:2}"; }
# drive NODE PATH PYTHON: an expression over the fields of `md info`.
drive() {
  dog_on "$1" --json node md info | "$SD_PYTHON" -c "import json, sys
found = [e for e in json.load(sys.stdin) if e['path'] == '$2'][-1]
print(found)
sys.exit(not eval(sys.argv[1], found))" "$3"
}
drive_soon() { wait_until 60 "$2: $3" drive "$@" || drive "$@"; }
store() { dog_on 0 vdi create "$1" 64M "${@:2}" && dog_on 0 vdi write "$1" <"$work/$1"; }
reads_back() { dog_on "$1" vdi read data 0 16M | cmp - "$work/data"; }
oracle() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/nbd-oracle.py" "$1" "$work/oracle" --uri "$(nbd_uri 0 busy)" "${@:2}"; }
write_some() { oracle run --size $(( 16 << 20 )) --seconds "${1:-0.5}"; }
while_writing() { local load; write_some 2 & load=$!; "$@" && wait $load && oracle verify; }
try_sheep() { timeout 30 "$sheep" -b "$SD_BIND" -p "$(node_port 5)" "$@"; }

phase "Options"
check_exit 64 'without --store extent' "a size needs an extent store" try_sheep --store-size 1G "$work/new"
check_exit 64 '128' "a tiny store is refused" try_sheep --store extent --store-size 1M "$work/new"
check_exit 2 'too little for an extent store' "so is one that does not fit" try_sheep --store extent --store-size 1000T "$work/new"
check_exit 2 'its own journal' "and a separate journal" try_sheep "${extent[@]}" --journal "$work/journal" "$work/new"
check_exit 64 'without --disk' "--disks-only needs a data drive" try_sheep --disks-only "$work/new"
check "none of them leaves an image" test ! -e "$work/new/extents" -a ! -e "$work/new/extents.new"

phase "Both stores in a cluster"
printf '%s\n' 'store = extent' 'store-memory = 16M' >"$work/sheep.conf"
check "node 0 gets an extent store" start_node 0 "${extent[@]}" || exit 1
SHEEPDOG_SHEEP_STORE_SIZE=320M check "node 1 too, by file and environment" start_node 1 --config "$work/sheep.conf" --io-engine threads
check "its image is preallocated" test "$(du -m "$(node_image 1)" | cut -f1)" -ge 320 -a "$(stat -c %s "$(node_image 1)")" = $(( 320 << 20 ))
check "node 2 gets the default" start_node 2 --loops 2
check "they form a cluster" eval 'wait_until 30 "three nodes" sees_nodes 0 3 && format_cluster 3' || exit 1
check "VDIs are written" eval 'store data && store coded --copy-policy 2:1 && dog_on 0 vdi create busy 16M && write_some'
check "md info shows the store and its own space" drive_soon 0 "$(node_dir 0)" "store == 'extent' and 18 << 20 <= size - free < 40 << 20"
check_exit 2 'in use' "storedump refuses a running store" "$SD_BIN/storedump" "$(node_dir 0)"

phase "Online conversion"
second=$work/second
mkdir "$second"
check_exit 1 'only for an extent store' "a file store has no size" md 2 plug "$second" --store-size 1G
check "node 2 plugs an extent store" md 2 plug "$second" "${extent[@]}"
check "its file store is drained into it" while_writing md 2 drain "$(node_dir 2)" --wait
check "all objects have moved" drive 2 "$(node_dir 2)" "store == 'plain' and objects == 0"
check "and they move back" while_writing eval 'md 2 undrain "$(node_dir 2)" && md 2 unplug "$second" --wait'
check_exit 1 'stale.*plug --wipe' "the unplugged store is refused" md 2 plug "$second"
check "unless it is wiped" md 2 plug "$second" --wipe --store-size 300M
check_exit 1 'already uses' "a drive in use is not wiped" md 2 plug "$second" --wipe
check "it is unplugged again" md 2 unplug "$second" --wait

phase "kill -9, and the tools"
check "writes before" write_some
kill_all
before=$(cksum "$(node_image 0)" "$(node_image 1)")
"$SD_BIN/storedump" "$(node_dir 2)" 2>/dev/null | grep -E "^00\w{14} " >"$work/listed"
check "storedump finds the same copies in both stores" eval 'test -s "$work/listed" && "$SD_BIN/storedump" "$(node_dir 0)" | grep -E "^00\w{14} " | diff - "$work/listed"'
mkdir "$work/decoded"
check "ecstrip decodes from two extent stores" "$SD_BIN/ecstrip" --layout 2:1 --decode "$work/decoded" "$(node_dir 0)" "$(node_image 1)"
check "the object is right" cmp "$work"/decoded/00*.bin "$work/coded"
[[ -z $old ]] || sheep=$old/sheep check_exit 2 'meta is not a directory' "an older release refuses the directory" try_sheep "$(node_dir 0)"
check "the images are unchanged" test "$before" = "$(cksum "$(node_image 0)" "$(node_image 1)")"
check "the nodes start without options, or with the wrong store" eval 'start_node 0 --existing && start_node 1 --store plain && start_node 2 --store extent'
check "they say that nothing was converted" eval 'grep "keeps its extent store" "$(node_log 1)" && grep "keeps its plain store" "$(node_log 2)"'
check "nothing is lost" eval 'wait_healthy 0 && reads_back 1 && oracle verify'

phase "Growth"
check "node 0 restarts with a larger size" eval 'stop_node 0 && start_node 0 --store extent --store-size 600M'
check "md info shows it" drive_soon 0 "$(node_dir 0)" "500 << 20 < size < 600 << 20"
check "a size that does not fit only warns" eval 'stop_node 0 && start_node 0 --store extent --store-size 1000T && grep "cannot grow" "$(node_log 0)"'
check "nothing is lost" eval 'wait_healthy 0 && reads_back 0 && oracle verify'

phase "Repair"
check "a block rots" wait_until 60 "the block to be in place" rot_extent "$(node_image 1)" "$work/block"
check_exit 0 '"repaired_blocks": 1' "a check repairs it" dog_on 0 --json vdi check data
check_exit 0 '"damaged_blocks": 0' "for good" dog_on 0 --json vdi check data
rm "$(node_image 1)"
check "a node stops when its image is deleted" wait_until 30 "node 1 to stop" node_dead 1
check_exit 2 'cannot open .*extents' "and does not start empty" try_sheep "${extent[@]}" "$(node_dir 1)"
kill_all
rm -rf "$SD_STATE"/node? "$work"/oracle*

if ! large=$(loop_device "$work/large.device" 300M 4096 2>/dev/null) || ! small=$(loop_device "$work/small.device" 300M 512); then
  warn "no loop devices here: block devices are not tested"
  summary
  exit
fi

phase "Devices that hold something"
wipe_id() { try_sheep --disk "$1" "$work/new" 2>&1 | grep -oP -- '--wipe \K\w+'; }
check_exit 64 "sheep --disks-only --disk $large " "a device alone gets the right command" try_sheep "$large"
mkswap -q "$small"
check_exit 2 'signature \(swap\)' "swap is refused" try_sheep --disk "$small" "$work/new"
{ head -c 446 /dev/zero; printf '\0\0\0\0\x83\0\0\0\0\x08\0\0\0\x08\0\0'; head -c 48 /dev/zero; printf '\x55\xaa'; head -c 64k /dev/zero; } >"$small"
check_exit 2 'partition table \(dos\)' "so is a partition table" try_sheep --disk "$small" "$work/new"
mkfs.ext4 -q "$large"
before=$(cksum "$large")
check_exit 2 'file system \(ext4\)' "and a file system, also with another device's ID" try_sheep --disk "$large" --wipe "$(wipe_id "$small")" "$work/new"
check "it is unchanged" test "$before" = "$(cksum "$large")"
id=$(wipe_id "$large")
mkfs.ext4 -qF "$large"
check_exit 2 'file system' "an ID does not match other contents under the same name" try_sheep --disk "$large" --wipe "$id" "$work/new"

phase "An encrypted node on a device with 4 KB sectors"
for name in key new-key; do "$dog" security disk-key "$work/$name" >/dev/null; done
on_device=(--disks-only --disk "$large" --wipe "$(wipe_id "$large")")
check "it starts with the right ID" start_node 0 "${on_device[@]}" --disk-key "$work/key" || exit 1
check "VDIs are written" eval 'wait_until 30 "the node" sees_nodes 0 1 && format_cluster 1 && store data && dog_on 0 vdi create busy 16M && write_some'
check "none of it is in the data directory" drive 0 "$(node_dir 0)" "objects == 0"
kill_node 0
check_exit 1 '' "the device has no plain data" rot_extent "$large" "$work/data"
check_exit 2 'store of another node' "a new node refuses it, also with the old ID" try_sheep "${on_device[@]}" "$work/new"
check_exit 2 'is encrypted' "storedump needs the key" "$SD_BIN/storedump" "$large"
for path in "$large" "$(node_dir 0)"; do check "the key is changed" "$dog" security change-disk-key "$path" "$work/key" "$work/new-key"; done
check_exit 2 'does not open' "the old key is useless" "$SD_BIN/storedump" --disk-key "$work/key" "$large"
check_exit 0 ' whole ' "the new one works" "$SD_BIN/storedump" --disk-key "$work/new-key" "$large"
dd if=/dev/zero of="$large" bs=1M count=1 conv=fsync status=none
check "it restarts without its first label, and still with --wipe" start_node 0 "${on_device[@]}" --disk-key "$work/new-key" --loops 3
check "nothing is lost" eval 'wait_healthy 0 && reads_back 0 && oracle verify'

phase "The device changes its size"
resize_large() { truncate -s "$1" "$work/large.device" && losetup --set-capacity "$large"; }
resize_large 3G
check "the running node takes the new space" drive_soon 0 "$large" "size > 2800 << 20"
check "nothing is lost" eval 'write_some && reads_back 0 && oracle verify'
kill_node 0
resize_large 4G
check "the node starts on a larger one" start_node 0 "${on_device[@]}" --disk-key "$work/new-key"
check "md info shows all of it" drive_soon 0 "$large" "size > 3800 << 20"
check "nothing is lost" eval 'wait_healthy 0 && reads_back 0 && oracle verify && write_some'
kill_node 0
resize_large 4095M
check_exit 2 'has shrunk' "a smaller one is refused" "$SD_BIN/storedump" --disk-key "$work/new-key" "$large"
resize_large 4G
check "with its size back, it works again" eval 'start_node 0 "${on_device[@]}" --disk-key "$work/new-key" && wait_healthy 0 && oracle verify'

phase "Plugging a device with 512-byte sectors"
mkfs.ext4 -qF "$small" >/dev/null
mkdir "$work/mounted"
before_end() { umount "$work/mounted" 2>/dev/null; }
if mount "$small" "$work/mounted"; then
  check_exit 1 'is in use' "a mounted device is never wiped" md 0 plug "$small" --wipe
  umount "$work/mounted"
fi
check_exit 1 'file system.*--wipe' "an unmounted one only on request" md 0 plug "$small"
check_exit 1 'only hold an extent store' "a device gets no file store" md 0 plug "$small" --wipe --store plain
check "it is wiped and plugged" md 0 plug "$small" --wipe
check "all objects move to it" while_writing md 0 unplug "$large" --wait
check "they are right" reads_back 0
allocated_mb() { du -m "$work/small.device" | cut -f1; }
has_shrunk() { (( $(allocated_mb) <= before - 12 )); }
before=$(allocated_mb)
check "a VDI is deleted" dog_on 0 vdi delete --force data
check "its space is discarded on the device" wait_until 60 "discards" has_shrunk
check "the other VDI is intact" oracle verify

phase "Another node's store, and one that does not open"
check "a second node joins" eval 'start_node 1 --disk-key "$work/new-key" && wait_until 30 "two nodes" sees_nodes 1 2'
check_exit 1 'is in use' "it cannot wipe a running node's device" md 1 plug "$small" --wipe
check_exit 1 'belongs to node.*--wipe' "it refuses the unplugged one" md 1 plug "$large"
check "unless it is wiped" md 1 plug "$large" --wipe
check "the VDI gets two copies" eval 'dog_on 0 vdi alter-copy busy -c 2 && wait_healthy 0 && stop_node 1'
dd if=<(test_data 8K) iflag=fullblock of="$large" bs=8k count=1 seek=768 conv=fsync status=none
check "the node starts without both superblocks" start_node 1 --disk-key "$work/new-key" --disk "$large" --forget-missing-disks
check "it drops the drive" drive_soon 1 "$large" "state == 'gone'"
check "which is wiped and plugged again" wait_until 30 "the plug" md 1 plug "$large" --wipe
check "nothing is lost" eval 'wait_healthy 0 && oracle verify && dog_on 0 vdi check busy'

phase "A file system without O_DIRECT"
if mount -t ramfs ramfs "$work/mounted"; then
  before_end() { umount -l "$work/mounted"; }
  check "it is plugged" md 0 plug "$work/mounted" "${extent[@]}"
  check "through the page cache" grep 'has no O_DIRECT' "$(node_log 0)"
  check "it takes all objects" eval 'md 0 unplug "$small" --wait && oracle verify'
  check_exit 0 '"damaged_blocks": 0' "they are intact" dog_on 0 --json vdi check busy
fi
check "the nodes stop" stop_all
summary
