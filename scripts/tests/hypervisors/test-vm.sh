#!/usr/bin/env bash
# A virtual machine lives on a disk of the cluster: Linux boots from it under QEMU, and writes checksummed files to its ext4 while a node
# is killed, while the node that QEMU talks to is killed, while it migrates, until a second machine takes its lock, and until everything is
# killed at once. Run by test.sh --long: it downloads a kernel (some 30 MB, kept in build/vm), and emulates the CPU in software.
#
#   scripts/tests/hypervisors/test-vm.sh [--keep] [--preset NAME]
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
"$SD_ROOT/scripts/setup.sh" --vm || exit 1
private_cluster vm
source "$SD_ROOT/scripts/tools/guest.sh"

# ---- the guest -----------------------------------------------------------------------------------------------------------------

# What the boot loader would bring: drivers, and the step over to the disk.
make_start_files() {
  make_initrd virtio_blk <<'END'
umount /proc
mount -t ext4 /dev/vda /disk && mount --move /dev /disk/dev && exec switch_root /disk /sbin/init
echo "guest: no root file system"
poweroff -f
END
}

# The guest's disk. It does what the lines from the console say.
make_disk() {
  local root=$work/root
  mkdir -p "$root"/{bin,sbin,dev,proc,tmp} || return 1
  cp /bin/busybox "$root/bin/" || return 1
  cat >"$root/sbin/init" <<END
#!/bin/busybox sh
/bin/busybox mount -t proc proc /proc
/bin/busybox --install -s /bin
export PATH=/bin
$guest_functions
poweroff() { sync; mount -o remount,ro /; echo "guest: off"; busybox poweroff -f; }
echo "guest: up"
while read -r line; do eval "\$line"; done
END
  chmod +x "$root/sbin/init"
  mkfs.ext4 -q -d "$root" "$work/disk.raw" 256M || return 1
  dog_on 0 vdi create vm 256M || return 1
  qemu-img convert -n -f raw -O raw "$work/disk.raw" "$(nbd_uri 0 vm)"
}

holder=first
boot() {  # node
  local options=(-monitor "pipe:$work/monitor")
  guest_disk "$1" vm "$holder"
  boot_guest "guest: up" "${options[@]}"
}
mkfifo "$work"/monitor.{in,out}
# migrate NODE: the running machine moves to another QEMU, whose disk that node serves.
migrate() {
  local source=$vm options=(-incoming "unix:$work/migration")
  guest_disk "$1" vm "$holder"
  mv "$work/console" "$work/console.before"
  { wait_until 60 "the other QEMU" test -S "$work/migration" && echo "migrate -d unix:$work/migration" >"$work/monitor.in"; } &
  boot_guest "guest: wrote" "${options[@]}" && kill "$source" && ! grep FAILED "$work/console.before"
}
held_by() { dog_on 0 vdi lock show vm | grep "holder '$1'"; }
checksum() { dog_on 0 vdi read vm | md5sum; }
# The machine that was replaced runs on. Its console is moved aside, and stays open.
replace() {
  dog_on 0 vdi lock transfer vm second --from "$holder" || return 1
  replaced=$vm holder=second
  mv "$work/console" "$work/console.replaced"
  wait_until 120 "the replaced machine to get errors" grep -Eq 'FAILED|I/O error' "$work/console.replaced"
}
kill_vm() { { kill -KILL "$vm"; wait "$vm"; } 2>/dev/null; return 0; }

# ---- what is tested ------------------------------------------------------------------------------------------------------------

phase "A machine on a disk of three copies"
check "a kernel is there" can_boot || exit 1
check "its start-up files are made" make_start_files || exit 1
check "the cluster starts" start_cluster || exit 1
check "the cluster is formatted" format_cluster 3 || exit 1
check "a system is written to a new disk" make_disk || exit 1
check "the machine boots from it" boot 0 || { tail -n 20 "$work/console"; exit 1; }
type_line "begin /"
check "it writes files" goes_on / 5

phase "A node dies that holds copies"
check "node 2 is killed" kill_node 2
check "the machine goes on writing" goes_on / 10
check "node 2 returns" start_node 2
check "the cluster becomes healthy" wait_healthy 0
check "the machine has gone on all the time" goes_on / 3

phase "The node dies that the machine's disk is served by"
check "node 0 is killed" kill_node 0
check "node 0 returns" start_node 0
check "the machine goes on writing" goes_on / 10
check "the cluster becomes healthy" wait_healthy 1

phase "The machine moves while it writes"
check "it migrates to a QEMU at node 1" migrate 1
check "and goes on writing" goes_on / 10
check "it still has its lock" held_by first
type_line end
check "the machine pauses" saw "guest: ended"
check "every file is as it was written" all_right /
check "the machine shuts down" off
check "its file system is clean, read through another node" disk_is_clean 2 vm

phase "A second machine takes the disk from one that is writing"
check "the machine boots, served by node 1" boot 1 || { tail -n 20 "$work/console"; exit 1; }
type_line "begin /"
check "it writes files" goes_on / 5
check "its lock is transferred, and it gets errors" replace
before=$(checksum)
check "its node stops" stop_node 1
check "and starts again" start_node 1
check "the cluster becomes healthy" wait_healthy 0
check "the disk has not changed" test "$(checksum)" = "$before"
check "the second machine boots, served by node 2" boot 2 || { tail -n 20 "$work/console"; exit 1; }
check "every file that the first had synced is as it was written" all_right /
check "the second machine shuts down" off
check "the first one still runs" pid_runs "$replaced"
check_exit 1 fenced "and cannot attach, although the lock is free" qemu-io -f raw -c 'read 0 512' "$(nbd_uri 1 'vm%3Fexclusive=first')"
check "the file system is clean" disk_is_clean 0 vm
vm=$replaced kill_vm

phase "Everything dies at once"
check "the machine boots, served by node 1" boot 1 || { tail -n 20 "$work/console"; exit 1; }
type_line "begin /"
check "it writes files" goes_on / 20
kill_all
kill_vm
check "all nodes start again" start_cluster
check "the cluster becomes healthy" wait_healthy 0
check "the machine boots, served by node 2" boot 2 || { tail -n 20 "$work/console"; exit 1; }
check "every file that it had synced is as it was written" all_right /
check "the machine shuts down" off
check "its file system is clean" disk_is_clean 0 vm
check "all nodes stop cleanly" stop_all
summary
