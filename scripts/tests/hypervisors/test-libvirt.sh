#!/usr/bin/env bash
# A Linux guest under libvirt, defined by the XML of docs/libvirt.md and `dog vdi attach`, writes checksummed files
# through node crashes, a rolling restart, live migration and a failover: on vhost-user, and on NBD with TLS.
# Run by test.sh --long. It needs the packages of `scripts/setup.sh --vm`.
#
#   scripts/test-libvirt.sh [--only vhost|unshared|nbd] [--keep] [--preset NAME]
# shellcheck disable=SC2317,SC2016  # functions are called through `check`; the guest expands its own commands
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../lib.sh"
parts="vhost unshared nbd"
read_options "--only=parts" "$@"
need_binaries
PATH=$PATH:/usr/sbin:/sbin
umask 022
# shellcheck source=scripts/tools/guest.sh
source "$SD_ROOT/scripts/tools/guest.sh"
# shellcheck source=scripts/tools/libvirt.sh
source "$SD_ROOT/scripts/tools/libvirt.sh"
{ hash libvirtd virsh && can_boot; } || not_here "libvirt, QEMU or a kernel is missing (see scripts/setup.sh --vm)"
SD_NODES=3
private_cluster virt
chmod 711 "$SD_STATE"
before_end() { kill_domains; }
ca=$SD_STATE/ca
unset SHEEPDOG_CLUSTER_KEY SHEEPDOG_TLS_CERTIFICATES

# Like the packaged service, a node starts with an empty runtime directory and a strict umask.
start() {
  local run=$SD_STATE/run$1 code=0
  rm -rf "$run" && mkdir "$run" || return 1
  umask 027
  start_node "$1" --journal-size 32 --poll-us 0 --tls-certificates "$ca/node$1" \
    --vhost-socket-dir "$run" --vhost-socket-group "$("${as_qemu[@]}" id -gn)" || code=1
  umask 022
  return $code
}
crash() { kill_node "$1" && start "$1"; }
restart() { stop_node "$1" && start "$1" && wait_healthy "$1"; }
start_secure_cluster() {
  local i
  "$dog" security init "$ca" && "$dog" security issue admin alice --ca "$ca" || return 1
  "$dog" security issue client host1 --ca "$ca" && cp -r "$ca/host1" "$work/tls" || return 1
  for i in $(all_nodes); do
    "$dog" security issue node "node$i" --ca "$ca" --address "$SD_BIND" && start "$i" || return 1
  done
  export SHEEPDOG_TLS_CERTIFICATES=$ca/alice
  dog_on 0 cluster format --nodes 3 --secure && wait_healthy 0
}

make_guest() {
  make_initrd virtio_blk <<END
$guest_functions
mkdir /sys /snapshot; mount -t sysfs sys /sys
poweroff() { umount /disk; busybox poweroff -f; }
reboot() { umount /disk; busybox reboot -f; }
mount -t ext4 /dev/vda /disk && echo "guest: up"
while read -r line; do eval "\$line"; done
END
}
make_vdi() {
  rm -f "$work/disk.raw"
  mkfs.ext4 -q -b 4096 "$work/disk.raw" 128M && dog_on 0 vdi import "$work/disk.raw" "$1"
}

# in_guest COMMAND: succeeds if the command does.
commands=0
in_guest() {
  local mark="guest: command $(( ++commands )) returned"
  type_line "$1; echo $mark \$?"
  saw "$mark [0-9]" 120 && grep -q "$mark 0" "$work/console" && return 0
  tail "$work/console"
  return 1
}
writes_after() { "$@" && goes_on /disk 4 && ! grep -E 'FAILED|I/O error' "$work/console"; }
files_are_right() { in_guest 'end; verify /disk/?' && ! grep -E 'FAILED|WRONG' "$work/console"; }
reboots() { : >"$work/console"; type_line reboot; saw "guest: up" 300; }
shuts_down() {
  type_line poweroff
  wait_until 120 "the guest to power off" domain_is "$1" "shut off" && virsh_on "$1" undefine web1
}
is_clean() { dog_on 2 vdi read "$1" >"$work/copy.raw" && e2fsck -fn "$work/copy.raw"; }
checksum() { dog_on 2 vdi read web1 | md5sum; }

objects() { dog_on 2 --json node info | sed -n 's/^  "objects": \([0-9]*\).*/\1/p'; }
objects_at_most() { (( $(objects) <= $1 )); }
# A file of 32 MB covers at least five whole objects.
discard_frees_space() {
  local before
  in_guest 'yes | dd of=/disk/big bs=1M count=32 iflag=fullblock conv=fsync' || return 1
  before=$(objects)
  in_guest 'rm /disk/big && sync && fstrim /disk' && wait_until 60 "objects to go" objects_at_most $(( before - 5 ))
}

attach() { dog_on "$1" vdi attach web1 --holder "$2" --socket web1.vhost --queues 2 --format libvirt; }
boot_attached() {  # host, holder
  local disk
  disk=$(attach "$@") && domain_xml "$disk" >"$work/web1.xml" && start_domain "$1" "$work/web1.xml"
}
page_shows_attachment() {
  diff -w <(attach 0 web1-a | sed "s|$SD_STATE/run0|/run/sheepdog|") <(page_xml 1 | sed -n '/<disk /,/<\/disk>/p')
}
migrate_attached() {  # from, to, holder
  attach "$2" "$3" || return 1
  virsh_on "$1" dumpxml --migratable web1 | sed "s|/run$1/|/run$2/|" >"$work/moved.xml"
  migrate_domain "$1" "$2" --xml "$work/moved.xml" --persistent-xml "$work/moved.xml" && dog_on "$1" vdi detach web1
}
plug_snapshot() {
  in_guest 'echo old >/disk/note && fsfreeze --freeze /disk' && dog_on 1 vdi snapshot web1 -s old &&
    in_guest 'fsfreeze --unfreeze /disk && echo new >/disk/note && sync' &&
    dog_on 1 vdi attach web1@old --serial archive --format libvirt --target vdb >"$work/snapshot.xml" &&
    virsh_on 1 attach-device web1 "$work/snapshot.xml" && in_guest 'until [ -b /dev/vdb ]; do sleep 0.2; done'
}
is_connected() { grep '"connected": true' <<<"$(dog_on "$1" --json vdi attachments)"; }
crash_and_reconnect() { crash "$1" && wait_until 60 "QEMU to reconnect" is_connected "$1"; }
while_paused() { virsh_on 0 suspend web1 && "$@" && virsh_on 0 resume web1; }
sees_megabytes() { in_guest "until grep -qx $(( $1 * 2048 )) /sys/block/vda/size; do sleep 0.2; done"; }

test_vhost() {
  local i before
  phase "vhost-user"
  check "a file system is imported" make_vdi web1 || return
  check "the page shows the XML that dog prints" page_shows_attachment
  check "the guest boots" boot_attached 0 web1-a || return
  check "it has two queues" in_guest '[ $(ls /sys/block/vda/mq | wc -l) = 2 ]'
  check "and a serial number" in_guest 'serial=$(cat /sys/block/vda/serial) && [ -n "$serial" ]'
  check "discard frees space" discard_frees_space
  check "it writes files" writes_after in_guest "begin /disk/a /disk/b /disk/c" || return
  for i in 1 2 3 4 5; do check "and continues after kill -9 of its node ($i)" writes_after crash 0 || return; done
  for i in $(all_nodes); do check "after a restart of node $i" writes_after restart "$i" || return; done
  check "after a live migration to node 1" writes_after migrate_attached 0 1 web1-a || return
  check "the lock is still held" grep web1-a <(dog_on 2 vdi lock show web1)
  check "the serial number is the same" in_guest '[ "$(cat /sys/block/vda/serial)" = "$serial" ]'
  check "the VDI grows" writes_after dog_on 2 vdi resize web1 160M
  check "the guest sees the new size" sees_megabytes 160 || return
  check "the VDI grows while the guest's node is down" \
    writes_after eval 'kill_node 1 && dog_on 2 vdi resize web1 192M && start 1'
  check "the guest sees that size too" sees_megabytes 192 || return
  check "and can use the space" in_guest 'dd if=/bin/busybox of=/dev/vda bs=1M seek=191 count=1 oflag=direct'
  check "every file is right" files_are_right

  check "a snapshot is hot-plugged" plug_snapshot || return
  check "it is read-only, with the chosen serial number" \
    in_guest 'grep -x 1 /sys/block/vdb/ro && grep -x archive /sys/block/vdb/serial'
  check "and has the old data" in_guest 'mount -t ext4 -o ro /dev/vdb /snapshot && grep old /snapshot/note'
  check "the guest reboots" reboots || return
  check "every file is still right" files_are_right
  check "the guest shuts down" shuts_down 1 || return
  check "its file system is clean" is_clean web1

  phase "Failover"
  check "the guest boots" boot_attached 1 web1-a || return
  check "and writes" writes_after in_guest "begin /disk/a"
  check "the lock is transferred" dog_on 0 vdi lock transfer web1 web1-b --from web1-a
  check "the guest gets errors" saw 'FAILED\|I/O error' 120
  before=$(checksum)
  check "its node restarts" restart 1
  check "the VDI is unchanged" test "$(checksum)" = "$before"
  check "a second guest boots on another host" boot_attached 0 web1-b || return
  check "the first is removed" eval 'virsh_on 1 destroy web1 && virsh_on 1 undefine web1 && dog_on 1 vdi detach web1'
  check "every synced file is right" files_are_right

  phase "A paused guest"
  check "the guest writes" writes_after in_guest "begin /disk/a"
  check "and continues if its node crashed during a pause" writes_after while_paused crash_and_reconnect 0 || return
  check "the node crashes again, which QEMU 7.2 now misses" crash_and_reconnect 0
  check "suspend and resume revive the disk" writes_after while_paused true || return
  check "the guest migrates" writes_after migrate_attached 0 1 web1-b || return
  check "and survives a crash unaided again" writes_after crash 1 || return
  check "every file is right" files_are_right
  check "the guest shuts down" shuts_down 1
  check "the file system is clean" is_clean web1
}

without_shared_memory() { sed '/<memoryBacking>/,/<\/memoryBacking>/d'; }
asks_to_share() { grep '"error":.*share' <<<"$(dog_on 2 --json vdi attachments)"; }
# explains_unshared QEMU_OPTIONS...: the firmware's attempt to boot from the disk is enough.
explains_unshared() {
  local arguments qemu code=0
  read -ra arguments < <(dog_on 2 vdi attach plain) || return 1
  qemu-system-x86_64 -accel tcg -M q35 -m 256 -nodefaults -display none "$@" "${arguments[@]}" &
  qemu=$!
  wait_until 60 "the attachment's error" asks_to_share || { code=1; dog_on 2 vdi attachments; }
  kill -KILL "$qemu"
  wait "$qemu"
  dog_on 2 vdi detach plain --force && return $code
}
test_unshared() {
  phase "Memory that is not shared"
  check "a VDI is created" dog_on 0 vdi create plain 16M || return
  check "the node explains it for QEMU's default memory" explains_unshared
  check "and for share=off" explains_unshared -M memory-backend=m -object memory-backend-memfd,id=m,size=256M,share=off
  domain_xml "$(dog_on 0 vdi attach plain --format libvirt 2>/dev/null)" | without_shared_memory >"$work/plain.xml"
  check_exit 1 'shared memory' "libvirt refuses such a domain" virsh_on 0 create "$work/plain.xml"
}

# nbd_xml N: that block of the page, for the VDI `remote` on node 0.
nbd_xml() {
  page_xml "$1" |
    sed "s/web1?/remote?/; s/10.0.0.1/$SD_BIND/; s/10809/$(node_nbd_port 0)/; s|/etc/pki/qemu/sheepdog|$work/tls|"
}
boot_nbd() { domain_xml "$@" | without_shared_memory >"$work/web1.xml" && start_domain 0 "$work/web1.xml"; }
# use_nbd RECONNECTS
use_nbd() {
  check "discard frees space" discard_frees_space
  check "it writes files" writes_after in_guest "begin /disk/a /disk/b /disk/c" || return
  (( ! $1 )) || check "and continues after kill -9 of its node" writes_after crash 0
  check "and continues after a live migration" writes_after migrate_domain 0 1 || return
  check "every file is right" files_are_right
  check "the guest shuts down" shuts_down 1 || return
  check "its file system is clean" is_clean remote
}
test_nbd() {
  local keeps=0
  dpkg --compare-versions "$(virsh --version)" lt 9.2 || keeps=1
  phase "NBD with TLS, as a <disk>"
  check "a file system is imported" eval 'make_vdi remote && dog_on 0 vdi acl remote allow host1' || return
  check "the guest boots" boot_nbd "$(nbd_xml 2)" || return
  check "libvirt keeps <reconnect> only since 9.2" test "$(virsh_on 0 dumpxml web1 | grep -c '<reconnect')" = $keeps
  use_nbd $keeps || return
  phase "NBD with TLS, as QEMU arguments"
  check "the guest boots" boot_nbd "" "$(nbd_xml 3)" && use_nbd 1
}

check "the guest's files are made" make_guest || exit 1
check "a cluster with certificates starts" start_secure_cluster || exit 1
for host in 0 1; do check "libvirtd $host starts" start_host $host "$work/tls" || exit 1; done
for part in $parts; do
  declare -F "test_$part" >/dev/null || die "unknown part '$part' (see --help)"
  "test_$part" || break
done
check "all nodes stop cleanly" stop_all
summary
