#!/usr/bin/env bash
# Erasure-coded disks on real processes: written and read with all strips, with as many lost as the code survives, with one back and another
# lost, and after damage on disk. Every step writes at random and reads all back through every node that is up (scripts/tools/nbd-oracle.py judges
# it sector by sector).
#
#   scripts/test-ec.sh [--keep] [--preset NAME] [--long]
#     --long   also a verified fio load that runs through the loss of two nodes, their return, and the loss of two others
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../lib.sh"
long=0
read_options '--long!=long' "$@"
need_binaries
SD_NODES=3
private_cluster ec
oracle() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/nbd-oracle.py" "$@"; }
disk=coded

# write_some NODE...: at random for a while through each, one after the other.
write_some() {
  local node
  for node in "$@"; do
    oracle run "$work/$disk" --uri "$(nbd_uri "$node" "$disk")" --size $(( 32 << 20 )) --seconds 0.5 || return 1
  done
}
all_is_there() {
  local node
  for node in "$@"; do
    oracle verify "$work/$disk" --uri "$(nbd_uri "$node" "$disk")" || return 1
    [[ $(nbdcopy "$(nbd_uri "$node" once)" - | sha256sum) == "$once" ]] || { echo "the disk 'once' is another one through node $node"; return 1; }
  done
}
address_of() { echo "$(node_address "$1"):$(node_port "$1")"; }
whole_without() { wait_until "$SD_HEALTH_TIMEOUT" "all strips, by node $1" healthy_without "$@" || { healthy_without "$@"; return 1; }; }
policy_of() { dog_on 0 --json vdi info "$1" | "$SD_PYTHON" -c 'import json, sys; print(json.load(sys.stdin)["policy"])'; }
# strip_of NODE: some strip of the disk 'once' at that node.
strip_of() {
  local vid
  vid=$(dog_on 0 --json vdi info once | "$SD_PYTHON" -c 'import json, sys; print("%06x" % json.load(sys.stdin)["vid"])')
  find "$(node_dir "$1")/obj" -name "00${vid}*_*" | sort | head -n 1
}
fill_once() {
  test_data 24M >"$work/once"
  once=$(sha256sum <"$work/once")
  nbdcopy --flush "$work/once" "$(nbd_uri "$1" once)"
}

phase "1. Two data strips and a parity on three nodes"
check "the cluster starts" start_cluster || exit 1
for wrong in 0:1 3 16:2 4:0 4: x; do
  check_exit '64' 'for example, 4:2' "policy $wrong is refused with the form that is right" dog_on 0 cluster format --copy-policy "$wrong"
done
check_exit '[1-9]*' 'needs nodes in 6 zones' "4:2 is refused on three nodes" dog_on 0 cluster format --copy-policy 4:2
check "the cluster is formatted" dog_on 0 cluster format --copy-policy 2:1 || exit 1
check "it is healthy" wait_healthy 0
check "a disk that is written all the time" dog_on 0 vdi create "$disk" 32M || exit 1
check "a disk that is written once" dog_on 1 vdi create once 24M
check "its policy is the cluster's" test "$(policy_of once)" == 2:1
check "it is filled" fill_once 2
check "some writes" write_some 0 1 2
check "all of it is there through every node" all_is_there 0 1 2
[[ -n $SD_STORE ]] || check "strips are called by object and number" test -n "$(strip_of 0)"
# Each node owns a disk, whose guest has more under way than a member keeps pending.
stream_to_three_disks() {
  local node pids=() pid code=0
  for node in 0 1 2; do
    dog_on "$node" vdi create "stream$node" 96M || return 1
    timeout -s KILL 120 fio --thread --name=stream --ioengine=nbd --uri="$(nbd_uri "$node" "stream$node")" --size=96M --rw=write \
      --bs=1M --iodepth=64 --verify=crc32c --verify_state_save=0 &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid" || code=1; done
  dog_on 0 vdi delete --force stream0 stream1 stream2 && return $code
}
check "three guests that write as much as they can do not stop each other" stream_to_three_disks

phase "2. One strip is lost"
check "node 2 is killed" kill_node 2
check "the others count it out" wait_until 15 "two nodes" sees_nodes 0 2
check "all of it is read through the others" all_is_there 0 1
check "writes without it" write_some 0 1
check "all of it is there" all_is_there 0 1

phase "3. It returns, and another is lost"
check "node 2 starts" start_node 2
check "the cluster is healthy" wait_healthy 0
check "all of it is there through every node" all_is_there 2 0 1
check "node 0 is killed" kill_node 0
check "the others count it out" wait_until 15 "two nodes" sees_nodes 1 2
check "all of it is read from the strip that was rebuilt" all_is_there 1 2
check "writes without node 0" write_some 1 2
check "node 0 starts" start_node 0
check "the cluster is healthy" wait_healthy 1
check "all of it is there through every node" all_is_there 0 1 2

phase "4. All power is lost"
check "writes before" write_some 0
kill_all
check "all start" start_cluster
check "the cluster is healthy" wait_healthy 0
check "all of it is there" all_is_there 0 1 2

phase "5. Damage on disk"
check "all nodes stop" stop_all
dumped_strip() { "$SD_BIN/storedump" ${SD_DISK_KEY:+--disk-key "$SD_DISK_KEY"} "$(node_drive 1)" | grep "^${strip##*/} "; }
if [[ -n $SD_STORE ]]; then strip='[0-9a-f]*_0[1-3]'; else strip=$(find "$(node_dir 1)/obj" -name '*_*' | sort | tail -n 1); fi
check_exit 0 ' whole [0-9a-f]{8}$' "storedump lists an intact strip with its checksum" dumped_strip
if [[ -n $SD_STORE ]]; then
  # The start of every object, since node 1 has the parity of some.
  for object in {0..5}; do dd if="$work/once" bs=128k count=1 skip=$(( object * 32 )) status=none; done >"$work/rotting"
  check "strips of node 1 rot" rot_extent "$(node_image 1)" "$work/rotting"
else
  check "a strip of node 1 rots" dd if=<(test_data 1K) iflag=fullblock of="$strip" bs=1k count=1 seek=1 conv=notrunc status=none
fi
check "all start" start_cluster
check "the cluster is healthy" wait_healthy 0
check "all of it is there" all_is_there 0 1 2
check "a check makes it whole" eval 'dog_on 0 vdi check once && dog_on 0 vdi check "$disk"'

phase "6. Four data strips and two parities on six nodes"
kill_all
rm -rf "$SD_STATE"/node*
SD_NODES=6
rm -rf "$work"; mkdir -p "$work"
check "six nodes start" start_cluster || exit 1
check "the cluster is formatted" dog_on 0 cluster format --copy-policy 4:2 || exit 1
check "it is healthy" wait_healthy 0
check "a disk that is written all the time" dog_on 0 vdi create "$disk" 32M || exit 1
check "a disk that is written once" dog_on 1 vdi create once 24M
check "it is filled" fill_once 2
check "some writes" write_some 0 3 5
check "all of it is there through every node" all_is_there 0 1 2 3 4 5

phase "7. Two strips are lost"
check "node 4 is killed" kill_node 4
check "node 5 is killed" kill_node 5
check "the others count them out" wait_until 20 "four nodes" sees_nodes 0 4
check "all of it is read through the others" all_is_there 0 1 2 3
check "writes without them" write_some 0 3
check "all of it is there" all_is_there 1 2
check_exit '[1-9]*' 'cannot write with 5:1' "a code that the others cannot write is refused" dog_on 0 vdi alter-copy once --copy-policy 5:1
check_exit 0 'tolerates 0 more failures' "of one that they just can, a warning is given" dog_on 0 vdi create thin 4M
check_exit 0 '4:2' "vdi object names the code" dog_on 0 vdi object once

phase "8. They return, and two others are lost"
check "both start" eval 'start_node 4 && start_node 5'
check "the cluster is healthy" wait_healthy 0
check "all of it is there" all_is_there 4 5
check "node 0 is killed" kill_node 0
check "node 1 is killed" kill_node 1
check "the others count them out" wait_until 20 "four nodes" sees_nodes 2 4
check "all of it is read from strips that were rebuilt" all_is_there 2 5
check "writes without them" write_some 4
check "both start" eval 'start_node 0 && start_node 1'
check "the cluster is healthy" wait_healthy 2
check "all of it is there through every node" all_is_there 0 1 2 3 4 5

phase "9. Another redundancy, under load, while a node is killed"
# altered NODE OPTION... : from whatever it has, while a guest writes; node 5 is killed on the way, and comes back.
altered() {
  local node=$1 load alter status=0
  shift
  oracle run "$work/$disk" --uri "$(nbd_uri 1 "$disk")" --size $(( 32 << 20 )) --seconds 12 & load=$!
  dog_on "$node" vdi alter-copy "$disk" "$@" >"$work/alter.log" 2>&1 & alter=$!
  dog_on "$node" vdi alter-copy once "$@" --no-wait || status=1
  kill_node 5
  wait_until 20 "five nodes" sees_nodes 0 5 || status=1
  start_node 5 || status=1
  wait "$load" || { echo "the load failed"; status=1; }
  wait "$alter" || { cat "$work/alter.log"; status=1; }
  wait_until 120 "the other disk has it too" eval '! dog_on 0 vdi list | grep -q -- "->"' || status=1
  return "$status"
}
check "to three copies" altered 0 -c 3
check "it has three copies" test "$(policy_of "$disk")" == None
check "the cluster is healthy" wait_healthy 0
check "all of it is there through every node" all_is_there 0 1 2 3 4 5
[[ -n $SD_STORE ]] || check "what it was before is gone" wait_until 60 "no strip is left" eval '! find "$SD_STATE" -name "00*_[0-9][0-9]" | grep -q .'
check "and back to 4:2" altered 2 --copy-policy 4:2
check "it has strips" test "$(policy_of "$disk")" == 4:2
check "the cluster is healthy" wait_healthy 0
check "all of it is there through every node" all_is_there 0 1 2 3 4 5
check_exit '64' '' "neither copies nor a policy" dog_on 0 vdi alter-copy "$disk"
check_exit '[1-9]*' 'needs nodes in' "more strips than zones" dog_on 0 vdi alter-copy "$disk" --copy-policy 8:3
check "the default is changed" dog_on 0 cluster alter-copy -c 2
check "new disks have it" eval 'dog_on 0 vdi create two 8M && [[ $(policy_of two) == None ]]'
check "the disk is deleted" dog_on 0 vdi delete once

if (( long )); then
  phase "10. fio, through the loss of two nodes, their return, and the loss of two others"
  # Each block that it wrote is read again and compared a little later, and all of them at the end.
  through_losses() {
    local load status=0
    fio --name=load --ioengine=nbd --uri="$(nbd_uri 0 verified)" --size=256M --rw=randwrite --bsrange=4k-64k --iodepth=16 --thread \
      --verify=crc32c --verify_backlog=512 --verify_fatal=1 --verify_state_save=0 --io_size=4G --rate=24M --output="$work/fio.log" & load=$!
    kill_node 4; kill_node 5
    wait_until 20 "four nodes" sees_nodes 0 4 || status=1
    start_node 4 && start_node 5 || status=1
    wait_healthy 0 || status=1
    kill -0 "$load" || { echo "fio ended too early"; status=1; }
    kill_node 2; kill_node 3
    wait_until 20 "four nodes" sees_nodes 0 4 || status=1
    kill -0 "$load" || { echo "fio ended too early"; status=1; }
    wait "$load" || { tail -n 20 "$work/fio.log"; status=1; }
    start_node 2 && start_node 3 || status=1
    return "$status"
  }
  check "a disk" dog_on 0 vdi create verified 256M --copy-policy 4:2
  check "fio finds all that it wrote" through_losses
  check "the cluster is healthy" wait_healthy 0
fi

summary
