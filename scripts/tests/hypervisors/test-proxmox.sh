#!/usr/bin/env bash
# Tests the Proxmox VE storage plugin against three nodes, in taint mode, with stand-ins for Proxmox's modules and for
# `dog vdi map`. The tests are in apps/proxmox/test.
#
#   scripts/test-proxmox.sh [--long] [--modules DIR] [--keep]
#     --long          also maps volumes with the real dog, in a guest
#     --modules DIR   take PVE::Storage and the base class from there instead of the stand-ins
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../lib.sh"
plugin=$SD_ROOT/apps/proxmox
long=0 modules=$plugin/test/stand-in
read_options '--long!=long --modules=modules' "$@"
need_binaries
for program in prove qemu-io qemu-system-x86_64; do
  command -v $program >/dev/null || not_here "$program is missing (scripts/setup.sh installs it)"
done
SD_NODES=3
private_cluster proxmox

control_node() {
  case $1 in
    start) start_node "$2" && wait_healthy "$2" ;;
    kill) kill_node "$2" ;;
    pause) kill -STOP "$(node_pid "$2")" ;;
  esac
}

# Reports the output of a Perl test, and serves its requests to control nodes. Fails unless the test ran to its end.
follow_test() {
  local line action node ended=1
  while IFS= read -r line; do
    case $line in
      'ok '*) pass "${line#* - }" ;;
      'not ok '*) fail "${line#* - }" ;;
      'node '*)
        read -r _ action node <<<"$line"
        if control_node "$action" "$node" </dev/null; then echo 'done'; else echo failed; fi >&"$replies" ;;
      1..*) ended=0 ;;
      *) echo "      | $line" ;;
    esac
  done
  return $ended
}

run_test() {
  phase "$1.t"
  follow_test < <(env -i PATH="$work/bin:/usr/bin:/bin" SD_BIN="$SD_BIN" SD_STATE="$SD_STATE" timeout 300 \
    perl -T -I "$plugin" -I "$plugin/test" -I "$modules" "$plugin/test/$1.t" <&"$replies" 2>&1) ||
    fail "$1.t runs to its end"
}

start_cluster --poll-us 0 || die "the nodes did not start"
format_cluster 3 || die "the cluster was not formatted"
for i in $(all_nodes); do echo "address = \"$(node_address "$i"):$(node_port "$i")\"" >"$work/dog$i.conf"; done
install -D "$plugin/test/bin/dog" "$work/bin/dog"  # taint mode rejects a world-writable directory in PATH
mkfifo "$work/replies"
exec {replies}<>"$work/replies"

for name in volumes snapshots streams pools devices failures; do run_test $name; done
(( long && ! failed )) || { summary; exit; }
kill_all

# shellcheck source=scripts/tools/guest.sh
source "$SD_ROOT/scripts/tools/guest.sh"
can_boot || not_here "busybox, cpio or a kernel is missing (scripts/setup.sh --vm)"

# A guest without a network card, with three nodes of its own.
make_guest() {
  local root=$work/initrd
  add_programs "$sheep" "$dog" /usr/bin/{perl,qemu-img,qemu-io,fallocate} /sbin/{mkfs.ext4,e2fsck,resize2fs} || return 1
  perl -MConfig -e 'print "@Config{qw(privlib archlib)}"' | xargs cp -rL --parents -t "$root" || return 1
  cp -r "$plugin" "$root/plugin" && chmod 755 "$root"/{,opt} || return 1
  make_initrd nbd <<'END'
export PATH=/opt:/bin SD_STATE=/tmp
mount -t sysfs sys /sys; mount -t tmpfs tmp /tmp; mkdir /tmp/work; ln -s /proc/mounts /etc/mtab; ip link set lo up
for i in 0 1 2; do
  echo "address = \"127.0.0.1:70${i}0\"" >/tmp/work/dog$i.conf
  sheep -b 127.0.0.1 -p 70${i}0 $seed --zone $i --poll-us 0 --nbd --nbd-port 1081$i --nbd-socket /tmp/node$i.sock \
    /tmp/node$i >/tmp/node$i.log 2>&1 &
  seed='--seed 127.0.0.1:7000'
done
until dog cluster format --nodes 3; do sleep 1; done
dog cluster wait healthy && echo "guest: up"
for name in devices container; do
  perl -T -I /plugin -I /plugin/test -I /plugin/test/stand-in /plugin/test/$name.t 2>&1 | sed "s/^/$name: /"
done
echo "guest: off"
poweroff -f
END
}

{ make_guest && boot_guest "guest: up" -m 2048 -cpu Westmere; } || die "the guest did not boot"
check "the guest runs its tests" saw "guest: off" 900
for name in devices container; do
  phase "$name.t with kernel devices"
  follow_test < <(sed -n "s/\r//; s/^$name: //p" "$work/console") || fail "$name.t runs to its end"
done
summary
