#!/usr/bin/env bash
# Disks as files: sheepfs is mounted on three real nodes, and ordinary programs use it, also while a node is killed.
#
#   scripts/tests/services/test-sheepfs.sh [--keep] [--preset NAME]
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
if [[ ! -c /dev/fuse ]]; then echo "there is no /dev/fuse here"; exit 77; fi
private_cluster test-sheepfs
mnt=$SD_STATE/mnt
mkdir "$mnt"
files=$SD_ROOT/scripts/tools/file-model.py

mount_it() {
  local args=() i
  for i in $(all_nodes); do args+=(-a "$(node_address "$i"):$(node_port "$i")" --nbd "$(node_address "$i"):$(node_nbd_port "$i")"); done
  "$SD_BIN/sheepfs" "$mnt" "${args[@]}" "$@"
}
unmount_it() { mountpoint -q "$mnt" && { umount "$mnt" || umount -l "$mnt"; }; }
before_end() { umount "$work/inner" 2>/dev/null; unmount_it 2>/dev/null; }

check "three nodes start" start_cluster || exit 1
check "the cluster is formatted with two copies" format_cluster 2
check_exit 64 '' "without a place to mount it says how it is used" "$SD_BIN/sheepfs"
check_exit 1 'connect' "a node that does not answer is named" "$SD_BIN/sheepfs" "$mnt" -a "$SD_BIND:1"
check_exit 1 'no pool is named' "an unknown pool is refused" mount_it --pool team
check "a pool is mounted" eval 'dog_on 0 pool create team --quota 8M && mount_it -o pool=team'
check_exit 0 '^2048$' "its quota bounds the free space" stat -f -c %a "$mnt"
check_exit 1 'No space' "and the size of a file" truncate -s 9M "$mnt/vdi/pooled"
check_exit 0 '^pooled$' "which is in the pool" dog_on 0 vdi list -q --pool team
check "the pool is removed" eval 'unmount_it && dog_on 0 vdi delete pooled --permanent --force && dog_on 0 pool delete team'
check "sheepfs is mounted" mount_it || exit 1

phase "Files are disks"
check "a disk is created" dog_on 0 vdi create first 64M
same() { [[ $1 == "$2" ]] || { echo "'$1' is not '$2'"; return 1; }; }
check "it is a file of its size" eval 'same "$(stat -c %s "$mnt/vdi/first")" $(( 64 << 20 ))'
check "which takes no space yet" eval 'same "$(stat -c %b "$mnt/vdi/first")" 0'
test_data 10M >"$work/data"
truncate -s 50M "$work/sparse"; dd if="$work/data" of="$work/sparse" bs=1M seek=20 conv=notrunc status=none
check "a file is copied there" cp "$work/data" "$mnt/vdi/second"
check "it reads as it was" cmp "$work/data" "$mnt/vdi/second"
check "it is a disk" eval 'dog_on 1 vdi read second | cmp - "$work/data"'
check "holes stay holes" cp --sparse=always "$work/sparse" "$mnt/vdi/holes"
check "a sparse file reads as it was" cmp "$work/sparse" "$mnt/vdi/holes"
check "... and takes the space of its data" eval '(( $(stat -c %b "$mnt/vdi/holes") * 512 <= 16 << 20 ))'
check "... back again, too" eval 'cp --sparse=auto "$mnt/vdi/holes" "$work/back" && cmp "$work/sparse" "$work/back" && (( $(stat -c %b "$work/back") * 512 <= 16 << 20 ))'
check "an erasure-coded VDI takes the space of its blocks, not of its objects" eval "dog_on 0 vdi create coded 64M -c 2:1 &&
  test_data 64K | dog_on 0 vdi write coded && same \"\$(stat -c %b '$mnt/vdi/coded')\" 128 && rm '$mnt/vdi/coded'"
check "random operations do what they do to other files" "$SD_PYTHON" "$files" "$mnt/vdi/model" 400 1
check "a disk is renamed" mv "$mnt/vdi/second" "$mnt/vdi/third"
check "... in the cluster" eval 'dog_on 1 vdi read third | cmp - "$work/data"'
check "... over another one" mv "$mnt/vdi/third" "$mnt/vdi/holes"
check "... which it replaces" cmp "$work/data" "$mnt/vdi/holes"
check "a snapshot is made" dog_on 0 vdi snapshot holes -s before
check "... while the disk goes on" dd if=/dev/zero of="$mnt/vdi/holes" bs=1M count=1 conv=notrunc status=none
check "it is a file that reads as the disk was" cmp "$work/data" "$mnt/vdi/holes@before"
check_exit 1 'Read-only|denied' "... and cannot be written" dd if=/dev/zero of="$mnt/vdi/holes@before" bs=1M count=1 conv=notrunc
check "a disk is deleted" rm "$mnt/vdi/model"
check_exit 5 '' "... in the cluster" dog_on 2 vdi info model
check_exit 1 'No such file' "a file that is not there is not there" cat "$mnt/vdi/nothing"
check_exit 1 '' "directories cannot be made" mkdir "$mnt/vdi/directory"

phase "O_TRUNC"
check "a file is copied there" cp "$work/data" "$mnt/vdi/over"
check "a sparse file is copied over it" cp "$work/sparse" "$mnt/vdi/over"
check "... and its holes show no old data" eval 'dog_on 1 vdi read over | cmp - "$work/sparse"'
check "a redirection empties it" eval ': >"$mnt/vdi/over" && same "$(stat -c %s "$mnt/vdi/over")" 0'
check "another client writes behind the end of the file" eval 'dog_on 1 vdi write over 0 10M <"$work/data"'
check "... which the next O_TRUNC erases too" eval ': >"$mnt/vdi/over" && dog_on 1 vdi read over | cmp -n 50M - /dev/zero'
check_exit 1 'Read-only' "a snapshot cannot be truncated" cp "$work/sparse" "$mnt/vdi/holes@before"

phase "An open file stays with its VDI"
identity() { "$SD_PYTHON" "$SD_ROOT/scripts/tests/services/test-sheepfs-identity.py" "$1" "$mnt/vdi" "$dog" -a "$(node_address 1)" -p "$(node_port 1)"; }
check "it fails when mv replaces the VDI" identity mv
check "it fails when the VDI is removed and created again" identity rm
check "it fails when the VDI is rolled back" identity rollback
check "it follows a rename by dog" identity rename
check "it survives a snapshot" identity snapshot
check "a cached path does not lead to a renamed VDI" identity cached
check_exit 1 'exists' "mv is refused if the tags of snapshots collide" mv "$mnt/vdi/snapshot" "$mnt/vdi/holes"
check "... and deletes nothing" dog_on 1 vdi info holes
size_is() { same "$(stat -c %s "$mnt/vdi/$1")" "$2"; }
check "a file shrinks with its VDI" eval 'dog_on 1 vdi resize snapshot 1K --allow-shrink --force && wait_until 10 "the size" size_is snapshot 1024'

phase "Internal VDIs"
check "a file system is created" dog_on 0 fs create home
check "its VDIs are not listed" eval '! grep "^\.fs" <<<"$(ls -A "$mnt/vdi")"'
check_exit 1 'No such file' "... cannot be read" cat "$mnt/vdi/.fs.home"
check_exit 1 'No such file' "... nor removed" rm "$mnt/vdi/.fs.home"
check_exit 1 'not permitted' "... nor overwritten" cp "$work/data" "$mnt/vdi/.fs.home"
check_exit 1 'not permitted' "... nor replaced" mv "$mnt/vdi/over" "$mnt/vdi/.fs.home"
check_exit 1 'not permitted' "the name of the S3 catalog cannot be taken" touch "$mnt/vdi/.http.catalog"
check "the file system is intact" dog_on 0 fs info home
check "a temporary dot file works, as rsync needs it" eval '
  cp "$work/data" "$mnt/vdi/.over.tmp" && mv "$mnt/vdi/.over.tmp" "$mnt/vdi/over" && cmp "$work/data" "$mnt/vdi/over"'
check "dog creates a hidden VDI" dog_on 0 vdi create .private 1M
check_exit 1 'not permitted' "mv does not replace it" mv "$mnt/vdi/over" "$mnt/vdi/.private"

phase "Locked VDIs and invalid names"
check "a VDI is locked" eval 'dog_on 0 vdi create held 1M && dog_on 0 vdi lock take held'
check "it is listed" ls -l "$mnt/vdi/held"
check_exit 1 'busy' "... but cannot be opened" cat "$mnt/vdi/held"
check "... until it is unlocked" eval 'dog_on 0 vdi lock unlock held && cmp -n 1M "$mnt/vdi/held" /dev/zero'
check_exit 1 'not permitted' "mv refuses a name that no VDI can have" mv "$mnt/vdi/held" "$mnt/vdi/b@c"
check_exit 1 'not permitted' "... or that of a snapshot" mv -f "$mnt/vdi/held" "$mnt/vdi/holes@before"

phase "Space"
check "an empty VDI of 100 TiB takes a block at most" eval 'dog_on 0 vdi create vast 100T && (( $(stat -c %b "$mnt/vdi/vast") <= 8 ))'
check "... and stat has not attached it" dog_on 0 vdi delete vast
df_agrees() {
  local used available
  read -r used available < <(df -B1 --output=used,avail "$mnt" | tail -1)
  dog_on 0 --json cluster df | "$SD_PYTHON" -c "import json, sys
sys.exit(not (20 << 20 <= $used < 200 << 20 and 0.9 < $available / json.load(sys.stdin)['writable'] < 1.1))"
}
check "df shows the data of the VDIs, and what can still be written" wait_until 30 "df" df_agrees

phase "Programs"
check "fio writes and verifies" fio --name=verify --verify_state_save=0 --filename="$mnt/vdi/first" --size=16M --bs=4k --rw=randwrite --ioengine=psync \
  --verify=crc32c --do_verify=1 --verify_fatal=1 --fsync=64 --randrepeat=1
if losetup -f >/dev/null 2>&1; then
  mkdir -p "$work/inner"
  check "a file system is made on a disk" mkfs.ext4 -q -F "$mnt/vdi/first"
  check "... and mounted" mount -o loop "$mnt/vdi/first" "$work/inner"
  check "... and used" eval 'cp "$work/data" "$work/inner/" && sync -f "$work/inner/data" && cmp "$work/data" "$work/inner/data"'
  check "... and unmounted" umount "$work/inner"
  check "it is whole" e2fsck -fn "$mnt/vdi/first"
fi

phase "Reports and settings"
json() { "$SD_PYTHON" -c "import json, sys; r = json.load(open(sys.argv[1])); sys.exit(not ($2))" "$mnt/$1"; }
check "/cluster/info.json" json cluster/info.json 'r["nodes_up"] == 3'
check "/cluster/info" grep -Eq '^nodes_up +3$' "$mnt/cluster/info"
check "/cluster/check" cat "$mnt/cluster/check"
check "/node/list.json" json node/list.json 'len(r) == 3'
check "/node/1/stat.json" json node/1/stat.json '"writes" in r'
check "/node/2/recovery" cat "$mnt/node/2/recovery"
check "a setting is changed" eval 'echo 1 >"$mnt/config/keep_cache" && same "$(cat "$mnt/config/keep_cache")" 1'
check_exit 1 'Invalid' "... and not to nonsense" eval 'echo much >"$mnt/config/keep_cache"'

phase "A node is killed while files are written"
check "a disk is created" dog_on 0 vdi create busy 64M
mkfifo "$work/killed"
exec 3<>"$work/killed"
identity reconnect <&3 >"$work/reconnect" 2>&1 & renamed=$!
check "an open file's name passes to another VDI" wait_until 60 "the rename" grep -q ready "$work/reconnect"
fio --name=load --verify_state_save=0 --filename="$mnt/vdi/busy" --size=64M --bs=16k --rw=randwrite --ioengine=psync --verify=crc32c --do_verify=1 \
  --verify_fatal=1 --fsync=32 --rate=8m --output="$work/fio" & load=$!
sleep 1.5
kill_node 0
check "fio goes on, and finds what it wrote" wait $load
echo >&3
check "the renamed file has reconnected to its own VDI" eval 'wait $renamed || { cat "$work/reconnect"; false; }'
check "the list of disks is there" eval 'ls "$mnt/vdi" | grep -qx busy'
check "it is unmounted" umount "$mnt"

if (( EUID == 0 )); then
  phase "fstab"
  # mount looks for the program in the system's directories only; PROGRAM#SOURCE names one that is not installed.
  echo "$SD_BIN/sheepfs#$SD_BIND:$(node_port 0),$SD_BIND:$(node_port 1) $mnt fuse" \
    "defaults,ro,allow_other,_netdev,nofail,noatime,nbd=$SD_BIND:$(node_nbd_port 1) 0 0" >"$work/fstab"
  check "a line is mounted, though its first node is dead" mount --fstab "$work/fstab" "$mnt"
  check "files are read" cmp "$work/data" "$mnt/vdi/holes@before"
  check_exit 1 'Read-only' "its options count" touch "$mnt/vdi/new"
  check "it is unmounted" umount "$mnt"
fi
summary
