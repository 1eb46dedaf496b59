#!/usr/bin/env bash
# Nodes that end in all ways and start again at once, and disks that hang for a while: no client sees an error, and every byte is right.
#
# First under clients that read, write, trim, zero and flush at random, many requests at a time, and connect again through another node when
# their connection breaks; what they saw is judged by the simulator's checker (sheepsim --check-history). Then under QEMU's own NBD client,
# which connects to one node again and again (reconnect-delay): for it, nodes are restarted in turn, and at last a disk hangs for good. Beside
# it Linux may run under QEMU, with a disk at each node.
#
#   scripts/tests/cluster/test-restarts.sh [options]
#     --seconds N    how long nodes are killed, stopped and paused (default 60)
#     --seed S       of the load and the order of faults (default 1)
#     --restarts N   of each node under QEMU's client, every second one by SIGTERM (default 2)
#     --only LIST    only these ways, separated by commas: kill, stop, pause, hang
#     --vm           also under a whole virtual machine (scripts/setup.sh --vm installs what that needs)
#     --long         ten minutes, 20 restarts, and the virtual machine
#     --keep         leave data, logs and the history
#     --preset NAME
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
seconds=60 seed=1 restarts=2 only=kill,stop,pause,hang machine=0 long=0
read_options "--seed=seed --seconds=seconds --restarts=restarts --only=only --vm!=machine --long!=long" "$@"
(( long )) && seconds=600 restarts=20 machine=1
if (( machine )); then
  source "$SD_ROOT/scripts/tools/guest.sh"
  can_boot >/dev/null 2>&1  # downloads a kernel, which cannot be done from inside
fi
in_namespaces "ip mkfs.ext4 fsfreeze qemu-io" "$@"
need_binaries
if (( machine )) && ! can_boot; then
  warn "QEMU, busybox, cpio or a kernel is missing (scripts/setup.sh --vm): nothing is tested with a virtual machine"
  machine=0
fi
ip link set lo up
private_cluster restarts
IFS=, read -ra ways <<<"$only"

# ---- each node has a file system, which can be made to hang ----------------------------------------------------------------------

options=(--journal-size 64 --disk-timeout 8)
start_again() { start_node "$1" "${options[@]}"; }
frozen=''
thaw() { [[ -z $frozen ]] || fsfreeze --unfreeze "$(node_dir "$frozen")"; frozen=''; }
before_end() {
  local i
  thaw
  kill_all
  for i in $(all_nodes); do umount "$(node_dir "$i")" 2>/dev/null; done
}
make_disks() {
  local i
  for i in $(all_nodes); do
    mkdir -p "$(node_dir "$i")"
    truncate -s 1G "$SD_STATE/disk$i.img" && mkfs.ext4 -q -m 0 "$SD_STATE/disk$i.img" && mount -o loop "$SD_STATE/disk$i.img" "$(node_dir "$i")" || return 1
  done
}

# ---- clients -----------------------------------------------------------------------------------------------------------------------

# qemu-io at node $1: writes, reads back, flushes. It says what failed and goes on.
declare -A guests=()
start_guest() {
  "$SD_PYTHON" -c '
import os, random, sys
rng, stop = random.Random(int(sys.argv[1])), sys.argv[2]
while not os.path.exists(stop):
    written = {}
    for _ in range(16):
        block = rng.randrange(512)
        if block not in written:
            written[block] = rng.randrange(1, 250)
            print(f"aio_write -P {written[block]} {block * 65536} 65536")
    print("aio_flush")
    for block, value in written.items(): print(f"read -P {value} {block * 65536} 65536")
    print("flush", flush=True)
' "$1" "$work/enough" | qemu-io --image-opts "driver=raw,file.driver=nbd,file.host=$SD_BIND,file.port=$(node_nbd_port "$1"),file.export=guest$1,file.reconnect-delay=60" \
    >"$work/guest$1" 2>&1 &
  guests[$1]=$!
}
done_by() { grep -c ' ops; ' "$work/guest$1"; }
did_more_than() { (( $(done_by "$1") > $2 )); }
guests_go_on() {
  local i
  for i in $(all_nodes); do wait_until 70 "the guest at node $i" did_more_than "$i" $(( $(done_by "$i") + 40 )) || return 1; done
  (( ! machine )) || for i in $(all_nodes); do goes_on "/disk$i" 1 || return 1; done
}
guests_are_content() {
  local i code=0
  : >"$work/enough"
  for i in $(all_nodes); do wait "${guests[$i]}" || code=1; done
  ! grep -Eihv ' ops; |^(wrote|read) [0-9]+/[0-9]+ bytes|^qemu-io> *$|^$' "$work"/guest? | sort | uniq -c | head -n 20 | grep . && (( code == 0 ))
}

# The machine has a file system at each node, and lives in memory itself.
start_machine() {
  local i options=()
  make_initrd virtio_blk <<END || return 1
$guest_functions
mkdir /disk0 /disk1 /disk2
poweroff() { umount /disk0 /disk1 /disk2 && echo "guest: off"; busybox poweroff -f; }
mount -t ext4 /dev/vda /disk0 && mount -t ext4 /dev/vdb /disk1 && mount -t ext4 /dev/vdc /disk2 && echo "guest: up"
while read -r line; do eval "\$line"; done
END
  mkfs.ext4 -q "$work/disk.raw" 64M || return 1
  for i in $(all_nodes); do
    dog_on 0 vdi create "machine$i" 64M && qemu-img convert -n -f raw -O raw "$work/disk.raw" "$(nbd_uri "$i" "machine$i")" || return 1
    guest_disk "$i" "machine$i"
  done
  boot_guest "guest: up" "${options[@]}" || { tail -n 20 "$work/console"; return 1; }
  type_line "begin /disk0 /disk1 /disk2"
}
machine_is_content() {
  type_line end
  saw "guest: ended" 120 && all_right /disk0 /disk1 /disk2 && off || { tail -n 20 "$work/console"; return 1; }
}

# ---- the run -----------------------------------------------------------------------------------------------------------------------

phase "Three nodes, three copies"
make_disks || not_here "no file systems can be mounted"
for i in $(all_nodes); do rmdir "$(node_dir "$i")/lost+found"; done
check "the cluster starts" start_cluster "${options[@]}" || exit 1
check "the cluster is formatted" format_cluster 3 || exit 1
for i in 1 2 3; do check "a disk is created" dog_on 0 vdi create disk$i 48M || exit 1; done
for i in $(all_nodes); do check "a disk is created" dog_on 0 vdi create guest$i 32M || exit 1; done

phase "Nodes end and start again at once, for $seconds s: ${ways[*]}"
RANDOM=$seed
start_load "$work/history" "disk1 disk2 disk3" --seed "$seed" --depth 32 --no-errors || { fail "the load starts" "$(<"$history.log")"; exit 1; }
check "the load is at work" tell_load await 50 60
declare -A times=()
# One node after the other, a second or two apart: the cluster is hardly ever whole.
one_end() {
  local node=$(( RANDOM % SD_NODES )) way=${ways[RANDOM % ${#ways[@]}]} length=$(( RANDOM % 25 ))
  times[$way]=$(( ${times[$way]-0} + 1 ))
  tell_load mark "$way" "$node" || return 1
  length=$(( length / 10 )).$(( length % 10 ))
  case $way in
    kill) kill_node $node && start_again $node ;;
    stop) stop_node $node && start_again $node ;;
    pause) kill -STOP "$(node_pid $node)" && sleep $length && kill -CONT "$(node_pid $node)" ;;
    hang) frozen=$node && fsfreeze --freeze "$(node_dir $node)" && sleep $length && thaw ;;
    *) echo "there is no way $way"; return 1 ;;
  esac && sleep 1.$(( RANDOM % 10 ))
}
begin=$SECONDS ends=0
while (( SECONDS - begin < seconds )); do
  run_quietly one_end
  (( code == 0 )) || { fail "end $ends" "$output"; break; }
  ends=$(( ends + 1 ))
done
pass "$ends ends: $(for way in "${!times[@]}"; do printf '%s %s, ' "${times[$way]}" "$way"; done)"
check "the clients get on" tell_load await 50 60
tell_load progress && step "${load_answer#ok }"
check "they come to rest" tell_load pause 60
for i in $(all_nodes); do check "all disks are read through node $i" tell_load verify "$i" 120; done
check "no client has seen an error" end_load
run_quietly "$SD_BIN/sheepsim" --check-history "$history"
if (( code == 0 )); then pass "no byte was wrong: ${output##*$'\n'}"; else fail "the checker judges what the clients saw (exit code $code)" "$output"; fi
check "the cluster becomes healthy" wait_healthy 0

phase "QEMU's client, with reconnect-delay, at each node; $restarts restarts of each"
(( ! machine )) || check "a virtual machine starts, with a disk at each node" start_machine || exit 1
for i in $(all_nodes); do start_guest "$i"; done
check "all are at work" guests_go_on
for (( round = 1; round <= restarts; round++ )); do
  for i in $(all_nodes); do
    if (( round % 2 )); then how=kill_node; else how=stop_node; fi
    run_quietly eval "$how $i && start_again $i && guests_go_on"
    (( code == 0 )) || fail "$how $i, round $round" "$output"
  done
done

phase "A disk that does not answer any more"
said_by() { grep -q -- "$2" "$(node_log "$1")"; }
check "the disk of node 1 hangs" eval 'fsfreeze --freeze "$(node_dir 1)" && frozen=1'
check "the others take its node out" wait_until 12 "the finding" eval 'grep -q NODE_DOWN < <(dog_on 0 --json cluster check)'
check "which gives up" wait_until 20 "the end" said_by 1 'this node stops so that the others can take over'
others_go_on() { local i; for i in 0 2; do wait_until 20 "the guest at node $i" did_more_than $i $(( $(done_by $i) + 40 )) || return 1; done; }
check "the guests of the others go on" others_go_on
thaw
check "its process ends when the disk lets it" wait_until 20 "the end of node 1" node_dead 1
check "it starts again" start_again 1
check "and so does its guest" guests_go_on
check "none has seen an error, or a byte that it did not write" guests_are_content
if (( machine )); then
  check "nor has the machine, in $(written /disk0), $(written /disk1) and $(written /disk2) files" machine_is_content
  for i in $(all_nodes); do check "its file system $i is clean, read through another node" disk_is_clean $(( (i + 1) % 3 )) "machine$i"; done
fi
step "$(for i in $(all_nodes); do printf '%s requests at node %s  ' "$(done_by "$i")" "$i"; done)"
check "the cluster becomes healthy" wait_healthy 0
check "all nodes stop cleanly" stop_all
summary
