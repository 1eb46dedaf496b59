#!/usr/bin/env bash
# dog vdi map, unmap and mapped. Without --long: bad input, as an unprivileged user, so nothing is mapped on this host.
# With --long, a guest without a network card runs three nodes, and writes checksummed files to a mapped device while
# they restart, die and fall silent. That downloads a kernel (kept in build/vm) and emulates the CPU.
#
#   scripts/test-map.sh [--long] [--keep] [--preset NAME]
# shellcheck disable=SC2016  # the guest expands what is in single quotes
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../lib.sh"
long=0
read_options '--long!=long' "$@"
need_binaries
SD_NODES=1
private_cluster map

phase "Bad input"
{ start_cluster --journal-size 32 && format_cluster 1 && dog_on 0 vdi create test-map 8M; } >/dev/null || die "the cluster did not start"
as_user=("$dog")
if (( EUID == 0 )); then
  install "$dog" "$SD_STATE/dog" && chmod 711 "$SD_STATE"
  as_user=(setpriv --reuid=65534 --regid=65534 --clear-groups "$SD_STATE/dog")
fi
vdi() { "${as_user[@]}" -a "$SD_BIND" -p "$(node_port 0)" vdi "$@"; }
check_exit 5 nothing "a VDI that does not exist" vdi map nothing --wait 600
check_exit 5 never "a snapshot that does not exist" vdi map test-map -s never
check_exit 64 'letters, digits' "an invalid holder" vdi map test-map --holder 'a b'
check_exit 64 'too long' "a socket path that is too long" vdi map test-map --socket "$work/$(printf %0110d 0)"
check_exit 2 'modprobe nbd|only root' "no module, or no privileges" vdi map test-map
check_exit 0 nobody "none of these took the lock" vdi lock show test-map
vdi lock transfer test-map other >/dev/null
check_exit 9 "locked by holder 'other'" "a locked VDI" vdi map test-map
check_exit 9 'map a snapshot' "a locked VDI, read-only" vdi map test-map --read-only
vdi lock unlock test-map >/dev/null
check_exit 9 'lock readmit test-map other' "a fenced holder" vdi map test-map --holder other
check "the node stops" stop_all
check_exit 2 'cannot connect' "no cluster" vdi map test-map --wait 1
check_exit 5 'not mapped' "unmap of a VDI that is not mapped" vdi unmap test-map
check_exit 5 'not mapped' "unmap of a path that is no device" vdi unmap "$work"
check_exit 0 '^\[' "mapped needs no cluster" vdi mapped --json
(( long )) || { summary; exit; }

# shellcheck source=scripts/tools/guest.sh
source "$SD_ROOT/scripts/tools/guest.sh"
can_boot || not_here "QEMU, busybox, cpio or a kernel is missing (scripts/setup.sh --vm)"

make_guest() {
  add_programs "$sheep" "$dog" /sbin/{mkfs.ext4,e2fsck,resize2fs} && add_drivers nbd loop || return 1
  { echo "$guest_functions"; cat "$SD_ROOT/scripts/tests/hypervisors/test-map-guest.sh"; } | make_initrd ''
}

# guest LINE: runs it in the guest's shell, with its output and exit code.
lines=0
guest() {
  type_line "$(( ++lines )) $1"
  saw "guest: exit $lines [0-9]* \." 300 || { tail -n 30 "$work/console"; exit 1; }
  sed -n "s/\r//; s/.*guest: output $lines //p" "$work/console"
  return "$(sed -n "s/.*guest: exit $lines \([0-9]*\) .*/\1/p" "$work/console")"
}
holds() { check "$1" guest "$2"; }
refused() { check_exit "$1" "$2" "$3" guest "$4"; }
writes_after() { guest "$1" && goes_on /disk/a 5 && goes_on /disk/b 5; }
survives() { check "writes continue after $1" writes_after "$2"; }

phase "Mapping"
{ make_guest && boot_guest "guest: up" -m 2048 -cpu Westmere; } || die "the guest did not boot"
holds "three nodes run" 'start 1 2 3 && eventually dog cluster format --nodes 3 && healthy && dog vdi create d 64M' || exit 1
refused 2 'modprobe nbd' "a missing module" 'dog vdi map d'
guest 'insmod /lib/nbd.ko; insmod /lib/loop.ko'
holds "concurrent maps print one device, and leave no pipe open" \
  '[ "$(for i in 1 2 3; do dog vdi map d --socket /run/1.sock 2>&1 7>&1 & done | xargs)" = "/dev/nbd0 /dev/nbd0 /dev/nbd0" ]'
holds "it uses the socket and holds the lock" 'is endpoint /run/1.sock && dog vdi lock show d | grep "holder .map@"'
refused 3 'already mapped' "mapping it in another way" 'dog vdi map d --read-only'
refused 9 'has it open' "unmap of an open device" 'dog vdi unmap d </dev/nbd0'
refused 9 'backs /dev/loop0' "unmap below a loop device" 'losetup /dev/loop0 /dev/nbd0 && dog vdi unmap d'
holds "a file system" 'losetup -d /dev/loop0 && mkfs.ext4 -q -b 4096 /dev/sheepdog/d && mount /dev/sheepdog/d /disk' || exit 1
refused 9 'mounted' "unmap of a mounted device" 'dog vdi unmap /dev/nbd0'

phase "Failures under load"
guest '(begin /disk/a /disk/b; wait; touch /tmp/ended) >/dev/console 2>&1 &'
for round in 1 2 3 4 5; do survives "kill -9 and restart $round of its node" 'restart KILL $(serving)'; done
survives "a rolling restart" 'restart TERM 1 2 3'
survives "kill -9 of all nodes" 'stop KILL 1 2 3 && start 1 2 3 && healthy'
survives "the loss of its node" 'n=$(serving) && stop KILL $n && eventually left $n'
guest 'start $n && healthy && rm /run/1.sock'  # the next connections use TCP
survives "its node freezes" 'n=$(serving) && signal STOP $n && eventually left $n'
survives "that node wakes up with old writes" 'signal CONT $n && healthy'
survives "a black hole to a node that stays in the cluster" \
  'n=$(serving) && ip addr del 10.0.0.$n/32 dev lo && eventually left $n && ip addr add 10.0.0.$n/32 dev lo'
survives "a resize" 'dog vdi resize d 96M && eventually has_size d 96 && resize2fs /dev/nbd0'
holds "the new space works" 'dd if=/dev/nbd0 of=/dev/null bs=1M skip=95 iflag=direct'
survives "a snapshot, a rename and a restart" \
  'dog vdi snapshot d -s s && dog vdi rename d e && restart KILL $(serving) && eventually is vdi e'
survives "kill -9 of the supervisor, and a frozen node" \
  'n=$(serving) && dog vdi rename e d && kill -9 $(field pid) && signal STOP $n && eventually left $n'
guest 'signal CONT $n && healthy'
holds "a device without both of its processes is shown so" \
  'kill -9 -$(cut -d" " -f5 /proc/$(field pid)/stat) && eventually is state unsupervised'
survives "mapping it again, and a restart" 'dog vdi map d && restart KILL $(serving)'
holds "map waits for a new size" 'dog vdi resize d 128M && dog vdi map d && has_size d 128'
guest 'touch /tmp/end && eventually test -e /tmp/ended'
check_exit 0 'all [1-9][0-9]* files are right' "all checksums match" guest 'verify /disk/a /disk/b | tee /dev/console'
check_exit 1 '' "no write failed, and the kernel saw no I/O error" grep FAILED "$work/console"
holds "an idle device leaves a frozen node" \
  'umount /disk && n=$(serving) && signal STOP $n && eventually left $n && signal CONT $n && healthy'
holds "unmap releases the lock and leaves nothing" 'dog vdi unmap /dev/sheepdog/d && unlocked d && eventually nothing_left'
holds "fsck is clean" 'e2fsck -fn $(dog vdi map d --read-only) && unlocked d'
holds "a read-only device rejects writes, and fails over" '! writes d && restart KILL $(serving) && reads d && dog vdi unmap d'
holds "a snapshot is read-only" 'dog vdi map d@s --holder h && reads d@s && ! writes d@s && dog vdi unmap d -s s'

phase "Changes to a mapped VDI"
holds "a forced shrink is followed" 'dog vdi map d && dog vdi resize d 32M --allow-shrink --force && eventually has_size d 32'
holds "a forced rollback fails the device" \
  '{ dog vdi rollback d -s s --force && eventually is state failed && ! reads $(field device); } </dev/sheepdog/d'
refused 3 'has failed' "mapping a failed device" 'dog vdi map d'
holds "unmap releases the lock that the rollback kept" 'dog vdi unmap d && unlocked d'
holds "a fenced device cannot write" \
  'dog vdi map d --holder a && { dog vdi lock transfer d b && eventually is state failed && ! writes $(field device); } </dev/sheepdog/d'
holds "its unmap leaves the new holder alone" 'dog vdi unmap d && dog vdi lock show d | grep "holder .b"'
holds "a new VDI of the same name is not used" \
  'dog vdi map d --holder b && dog vdi delete d --force && dog vdi create d 8M && eventually is state failed && unlocked d'
holds "a size of three sectors and an unusual name" \
  'dog vdi unmap d && dog vdi create "a ü" 1536 && writes $(dog vdi map "a ü") && dog vdi unmap /dev/sheepdog/a*'

phase "Outages"
refused 8 'cannot flush' "unmap without a cluster" 'dog vdi map d && stop KILL 1 2 3 && dog -t 2 vdi unmap d'
refused 1 'may still have the lock' "unmap --force ends waiting requests" '{ reads d & dog -t 2 vdi unmap d --force; }'
holds "and leaves nothing" 'eventually nothing_left'
holds "as after a crash, map waits for the cluster and gets its lock back" \
  'start 1 2 3 && dog vdi map d --wait 120 && writes d && dog vdi unmap d && unlocked d'
holds "a cluster that requires TLS" \
  'stop TERM 1 2 3 && dog security key /run/key && export SHEEPDOG_CLUSTER_KEY=/run/key && start 1 2 3 && healthy && dog vdi map d'
holds "fails over through a relay" 'n=$(serving) && stop KILL $n && eventually left $n && writes d && start $n && healthy'
holds "survives the loss of the relay, and leaves none" \
  'kill -9 $(pidof sheepdog-tls) && writes d && dog vdi unmap d && unlocked d && eventually eval "! pidof sheepdog-tls"'
holds "is mapped through the socket, and survives a restart" \
  'dog vdi map d --socket /run/1.sock && restart KILL 1 && writes d && dog vdi unmap d && unlocked d'
summary
