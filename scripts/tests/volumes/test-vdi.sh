#!/usr/bin/env bash
# Snapshots and clones with real clients: an image is converted in, snapshotted under a load, cloned, both written, rolled back, and compared
# with what each must hold; a node is killed in between, all is saved in a directory and loaded, and half of the tree is deleted.
#
#   scripts/test-vdi.sh [--keep] [--preset NAME]
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../lib.sh"
read_options "" "$@"
need_binaries
private_cluster test-vdi
size=$(( 64 << 20 ))

# io TARGET COMMAND...: qemu-io on an export or on a file.
io() {
  local target=$1 command args=() output; shift
  for command in "$@"; do args+=(-c "$command"); done
  output=$(qemu-io -f raw -t writeback "${args[@]}" "$target" 2>&1) || { echo "$output"; return 1; }
  if grep -Eq 'verification failed|error|failed' <<<"$output"; then echo "$output"; return 1; fi
}
# both NODE DISK MODEL COMMAND...: the same on a disk and on the file that says what it must hold.
both() { local node=$1 disk=$2 model=$3; shift 3; io "$(nbd_uri "$node" "$disk")" "$@" && io "$work/$model" "$@"; }
same() { qemu-img compare -f raw -F raw "$(nbd_uri "$1" "$2")" "$work/$3"; }  # node, disk, model
depths() { nbdinfo --map=qemu:allocation-depth "$(nbd_uri "$1" "$2")" | awk '{ print $3 }' | xargs; }  # node, disk
keep_model() { cp --sparse=always "$work/$1" "$work/$2"; }
# What all nodes store of data, in MB.
stored() { local i sum=0; for i in $(all_nodes); do sum=$(( sum + $(du -s --block-size=1M "$(node_dir "$i")/obj" | cut -f1) )); done; echo "$sum"; }
stores_at_most() { (( $(stored) <= $1 )); }

phase "An image comes in"
check "three nodes start" start_cluster || exit 1
check "and are formatted" format_cluster 3
truncate -s $size "$work/base"
io "$work/base" "write -P 1 0 12M" "write -P 2 20M 5M" "write -P 3 40M 64k" "write -P 4 63M 1M" || exit 1
check "a disk is made" dog_on 0 vdi create disk $size
check "qemu-img convert fills it" qemu-img convert -n -f raw -O raw "$work/base" "$(nbd_uri 0 disk)"
check "it holds the image" same 1 disk base
for node in 0 1 2; do wait_until 60 "the image to reach the object files" journal_is_empty $node || exit 1; done
full=$(stored)

phase "Snapshots"
keep_model base disk
check "a snapshot is taken" dog_on 1 vdi snapshot disk -s clean
check "it takes no space" stores_at_most $(( full + 2 ))
check "its disk changes" both 0 disk disk "write -P 5 1M 4k" "write -P 6 21M 100k" "write -P 7 30M 1M" "write -P 8 4096512 512"
for node in 0 1 2; do
  check "node $node shows the snapshot as it was" same $node disk@clean base
  check "and the disk as it is" same $node disk disk
done
check_exit 0 '^1 2 0 1 2 1 0 2 0 2$' "NBD clients see who has which objects" depths 1 disk
check_exit 1 '' "a snapshot cannot be written" io "$(nbd_uri 0 disk@clean)" "write 0 4k"
check_exit 1 'snapshot and is read-only' "dog says why" eval 'dog_on 0 vdi write disk@clean <<<x'
check_exit 3 'already' "a tag is given once" dog_on 0 vdi snapshot disk -s clean
check_exit 64 "'@'" "a tag has no @" dog_on 0 vdi snapshot disk -s a@b
check_exit 5 'snapshot' "a snapshot that is not there is missed" dog_on 0 vdi clone disk@dirty other

phase "A snapshot of a busy disk is one moment of it"
check "a disk for it" dog_on 0 vdi create busy 16M
"$SD_PYTHON" scripts/tools/nbd-cut.py write "$work/stop" "$(nbd_uri 0 busy)" "$(nbd_uri 1 busy)" "$(nbd_uri 2 busy)" >"$work/writes" 2>&1 &
writer=$!
begun() { [[ $("$SD_PYTHON" scripts/tools/nbd-cut.py check "$(nbd_uri 0 busy)" 2>&1) != *'nothing is there'* ]]; }
check "the load begins" wait_until 20 "the first writes" begun
for tag in 1 2 3 4; do
  check "snapshot $tag under load" dog_on $(( tag % 3 )) vdi snapshot busy -s $tag
done
touch "$work/stop"
check "the load goes on throughout" wait $writer
echo "      $(cat "$work/writes")"
before=0
for tag in 1 2 3 4; do
  check "snapshot $tag has no gap" "$SD_PYTHON" scripts/tools/nbd-cut.py check "$(nbd_uri 2 "busy@$tag")"
  last=$("$SD_PYTHON" scripts/tools/nbd-cut.py check "$(nbd_uri 0 "busy@$tag")" 2>/dev/null)
  check "and is no earlier than the one before" test "${last:-0}" -ge $before
  before=${last:-0}
done

phase "Clones, and a node that dies"
keep_model base clone
keep_model disk copy
check "a clone of the snapshot" dog_on 2 vdi clone disk@clean clone
check "a clone of the disk as it is" dog_on 0 vdi clone disk copy
check "each is written" eval '
  both 0 clone clone "write -P 9 0 4k" "write -P 10 22M 4M" && both 1 copy copy "write -P 11 1M 8k" && both 2 disk disk "write -P 12 1M 8k"'
kill_node 1
check "written on without a node" eval '
  both 0 clone clone "write -P 13 63M 4k" "discard 0 4M" && both 2 copy copy "write -P 14 5M 1M" && both 0 disk disk "write -P 15 9M 4k"'
for disk in clone copy disk; do check "$disk is as its model" same 2 $disk $disk; done
check "a disk is made meanwhile" dog_on 2 vdi create meanwhile 8M
check "the node comes back" start_node 1
check "and one while it joins" dog_on 0 vdi create joining 8M
check "everything is redundant again" wait_healthy 0
for disk in clone copy disk; do check "$disk through the node that was away" same 1 $disk $disk; done
for disk in meanwhile joining; do
  check "it serves $disk" io "$(nbd_uri 1 $disk)" "write -P 1 0 4k" "read -P 1 0 4k" "read -P 0 4k 1M"
done
check "both are deleted" dog_on 1 vdi delete --force meanwhile joining
check "the snapshot is as it was" same 1 disk@clean base
check "the tree shows who comes from whom" eval 'dog_on 0 vdi tree disk | tee "$work/tree" | grep -c "clone\|copy\|disk" | grep -qx 4 || { cat "$work/tree"; false; }'

phase "Smaller and larger"
check_exit 1 'allow-shrink' "a disk does not shrink by mistake" dog_on 0 vdi resize copy 8M
check "it shrinks when told to" dog_on 0 vdi resize copy 9000448 --allow-shrink
check "and grows again" dog_on 0 vdi resize copy $size
truncate -s 9000448 "$work/copy" && truncate -s $size "$work/copy"
check "what lay behind is zeros" same 1 copy copy

phase "Back, another name, and away"
check "the disk is rolled back" dog_on 0 vdi rollback disk -s clean
check "it is as it was" same 2 disk base
check "it is renamed" dog_on 1 vdi rename disk other
check "its snapshot with it" same 0 other@clean base
needed=$(( 3 * $(du -m "$work/clone" | cut -f1) + 12 ))
check "more is stored than the clone needs" eval '(( $(stored) > needed ))'
check "a disk and all its snapshots are deleted" dog_on 0 vdi delete busy busy@1 busy@2 busy@3 busy@4
check "half of the tree is deleted" eval 'dog_on 0 vdi delete copy && dog_on 0 vdi delete other && dog_on 0 vdi delete other@clean'
check "space comes back" wait_until 90 "fewer bytes on the disks" stores_at_most $needed
check "what the clone shares with the deleted stays" same 1 clone clone
check "all nodes are killed and started again" eval 'kill_all; start_cluster && wait_healthy 0'
check "it is still there" same 0 clone clone
for node in 0 1 2; do check "node $node lists it" eval "dog_on $node vdi list -q | grep -x clone"; done
check "a check of it finds nothing" dog_on 0 vdi check clone
check "the rest is deleted" dog_on 0 vdi delete clone
check "and nothing is left" wait_until 30 "empty disks" stores_at_most 3

phase "A disk that changes in part between its snapshots"
truncate -s 12M "$work/often"
check "it is filled" eval 'dog_on 0 vdi create often 12M && both 0 often often "write -P 9 0 12M"'
for tag in 1 2 3; do
  check "snapshot $tag, and a change" eval \
    'dog_on 0 vdi snapshot often -s $tag && both 0 often often "write -P $tag 0 4M" "write -P $tag $(( 4 + tag ))M 4k"'
done
check "the snapshots are deleted, the middle one first" dog_on 0 vdi delete often@2 often@1 often@3
check "no more stays than it holds" wait_until 90 "fewer bytes on the disks" stores_at_most $(( 3 * 12 + 6 ))
check "which is right" same 1 often often
check "it is deleted" dog_on 0 vdi delete --force often

phase "The last number"
last=last-zciadn  # its hash is the highest
check_exit 0 '00ffffff' "a disk has it" eval 'dog_on 0 vdi create $last 4M && first_object $last'
check "it is written" io "$(nbd_uri 0 $last)" "write -P 1 0 8k"
check_exit 0 '/00000001' "after a snapshot it has the first" eval 'dog_on 0 vdi snapshot $last -s a && first_object $last'
check "and shares as any other" io "$(nbd_uri 1 $last)" "write -P 2 0 4k" "read -P 2 0 4k" "read -P 1 4k 4k"
check "both are deleted" dog_on 0 vdi delete --force $last $last@a
has_last() { dog_on 0 vdi delete $last; sleep 0.5; dog_on 0 vdi create $last 4M && [[ $(first_object $last) == */00ffffff* ]]; }
check "the number is given again" wait_until 90 "the number" has_last
check "with nothing of the old disk" eval 'io "$(nbd_uri 2 $last)" "read -P 0 0 4M" && dog_on 0 vdi delete --force $last'

phase "A repair with fewer nodes than copies"
check "a disk has one block" eval 'dog_on 0 vdi create few 4M && io "$(nbd_uri 0 few)" "write -P 7 0 4k" flush'
object=$(first_object few)
check "it goes from the journal to its file" wait_until 30 "an empty journal" journal_is_empty 1
check "two nodes stop" eval 'stop_node 2 && wait_until 60 "two nodes" sees_nodes 0 2 && stop_node 1'
check "one copy is lost" rm "$(node_dir 1)/$object"
check "its node returns" eval 'start_node 1 && wait_until 60 "two nodes" sees_nodes 0 2'
has_copy() { dog_on 0 vdi check few; [[ -e $(node_dir 1)/$object ]]; }
check "it is back after a check" wait_until 60 "the copy" has_copy
check "the third node returns" eval 'start_node 2 && wait_healthy 0'
check "all copies are good" eval 'dog_on 0 vdi check few && io "$(nbd_uri 1 few)" "read -P 7 0 4k"'
check "the block is inherited from an entry without a name" dog_on 0 vdi clone few heir
check "a copy of it is lost" eval 'wait_until 30 "an empty journal" journal_is_empty 1 && stop_node 1 && rm "$(node_dir 1)/$object"'
check "its node returns again" eval 'start_node 1 && wait_healthy 0'
check "a check of the clone brings it back" eval 'dog_on 0 vdi check heir && wait_until 30 "the copy" test -e "$(node_dir 1)/$object"'
check "both are deleted" dog_on 0 vdi delete --force few heir
check "and nothing is left again" wait_until 60 "empty disks" stores_at_most 3

phase "All disks in a directory"
archive=$work/archive
check "there are disks again" eval '
  dog_on 0 vdi create disk $size && qemu-img convert -n -f raw -O raw "$work/base" "$(nbd_uri 0 disk)" &&
  dog_on 0 vdi snapshot disk -s clean && dog_on 0 vdi clone disk@clean clone'
keep_model base disk
keep_model base clone
test_data 3M >"$work/random"
check "and differ" eval 'both 0 disk disk "write -P 20 3M 5M" "write -s $work/random 12M 3M" && both 1 clone clone "write -P 21 22M 4k" "discard 40M 4M"'
check "one is a copy of another" dog_on 0 vdi clone disk copy
keep_model disk copy
check "that is written, too" both 2 copy copy "write -P 22 50M 64k"
snapshot() { dog_on 0 cluster snapshot "$@"; }
# saves PYTHON: true if the expression holds of the saves `d`.
saves() { snapshot --json list "$archive" | "$SD_PYTHON" -c "import json, sys; d = json.load(sys.stdin); sys.exit(0 if $1 else json.dumps(d))"; }
leftovers() { dog_on 0 vdi list --all -q | grep -e '@\.save' -e '^\.load'; }
nothing_left() { ! leftovers && [[ -z $(ls -A "$archive/new" 2>/dev/null) ]]; }
files() { (cd "$archive" && find . -type f -printf '%p %s\n' | sort); }
dog_on 0 vdi setattr disk owner ann
check "everything is saved" snapshot save "$archive" -s first
keep_model disk disk-first
check "a little is written" both 0 disk disk "write -P 16 33M 4k" "write -P 17 62M 16k"
check "and saved" snapshot save "$archive" -s second
check "only the change is new" saves "d[1]['added'] < 40000 < d[0]['added'] and d[1]['vdis'] == 3 and d[1]['snapshots'] == 1"
check "nothing is left of that in the cluster" nothing_left
check_exit 3 'already exist' "a disk that is there is not replaced" snapshot load "$archive" disk
before=$(stored)
check "all of it is loaded under other names" snapshot load "$archive" --prefix new-
for disk in clone copy disk; do check "new-$disk is as its model" same 1 new-$disk $disk; done
check "the snapshot too" same 2 new-disk@clean base
check "notes are there" eval '[[ $(dog_on 1 vdi getattr new-disk owner) == ann ]]'
check "who comes from whom is kept" eval 'dog_on 0 vdi tree new-disk | grep -c "new-clone\|new-copy\|new-disk" | grep -qx 4'
check "so it takes no more than before" eval '(( $(stored) <= 2 * before + 30 ))'
check "an earlier save of one disk is loaded" snapshot load "$archive" disk -s first --prefix old-
check "and is what was saved then" same 0 old-disk disk-first
check "a disk is changed" io "$(nbd_uri 0 old-disk)" "write -P 18 0 8M"
check_exit 64 'yes' "replacing it wants a yes" snapshot load "$archive" disk --prefix old- --force
check "it is replaced" snapshot load "$archive" disk --prefix old- --force --yes
check "and is what was saved last" same 0 old-disk disk
check "these disks are deleted" eval 'for disk in $(dog_on 0 vdi list -q | grep -e ^new- -e ^old-); do dog_on 0 vdi delete $disk || exit 1; done'

largest=$(find "$archive/contents" -type f -printf '%s %p\n' | sort -n | tail -1 | cut -d' ' -f2)
cp "$largest" "$work/whole"
printf 'sixteen damaged!' | dd of="$largest" bs=1 seek=$(( $(stat -c %s "$largest") / 2 )) conv=notrunc status=none
check_exit 1 'damaged' "a damaged archive is found" snapshot show "$archive" --check
check_exit 1 'damaged.*nothing was loaded' "and loads nothing" snapshot load "$archive" --prefix bad-
truncate -s 100 "$largest"
check_exit 1 'damaged.*nothing was loaded' "nor does one that was cut off" snapshot load "$archive" --prefix bad-
check "no disk is left of it" eval "nothing_left && ! dog_on 0 vdi list -q | grep ^bad-"
cp "$work/whole" "$largest"
check "put right it is whole" snapshot show "$archive" --check

dog_on 0 vdi create noise 32M >/dev/null
test_data 32M | dog_on 0 vdi write noise
files >"$work/files"
# interrupt SIGNAL: a save that takes long, which ends by the signal when it has taken its snapshots.
interrupt() {
  "$dog" -a "$SD_BIND" -p "$(node_port 0)" cluster snapshot save "$archive" --level 19 & local pid=$!
  wait_until 20 "its snapshots" leftovers && sleep 0.5 && kill "-$1" $pid && ! wait $pid
}
check "a save is interrupted" interrupt TERM
check "nothing is left of it" nothing_left
check "the archive is as it was" eval 'files | cmp - "$work/files"'
check "another one is killed" interrupt KILL
check "which leaves its snapshots" leftovers
check_exit 0 '' "the next save goes on" snapshot save "$archive" -s third
check "and clears them away" nothing_left
check "the first saves are deleted" snapshot delete "$archive" first second
check "the third one stays whole" snapshot show "$archive" --check
check "with all of them everything goes" eval 'snapshot delete "$archive" third && [[ -z $(find "$archive/contents" -type f) ]]'
check "the nodes stop" stop_all
summary
