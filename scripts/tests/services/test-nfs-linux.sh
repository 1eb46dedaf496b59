#!/usr/bin/env bash
# First mounts and locks with Linux's own client and Debian's NFS tools, in a virtual machine: against a node in that
# machine, and against one outside that has no rpcbind. test-nfs.sh --long runs it.
#
#   scripts/tests/services/test-nfs-linux.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
# shellcheck source=scripts/tools/guest.sh
source "$SD_ROOT/scripts/tools/guest.sh"
can_boot || not_here "QEMU, busybox, cpio or a kernel is missing (scripts/setup.sh --vm)"
# Unpacked, not installed: that would start rpcbind on this machine.
fetch_tools() (
  cd "$kept" && apt-get download nfs-common rpcbind libwrap0 "$(apt-cache pkgnames libtirpc3 | sort | tail -n 1)" libtirpc-common netbase || exit 1
  for package in ./*.deb; do dpkg -x "$package" nfs-tools && rm "$package" || exit 1; done
  [[ -d nfs-tools/sbin ]] || mv nfs-tools/usr/sbin nfs-tools/  # Debian 13
)
[[ -e $kept/nfs-tools/sbin/rpcbind ]] || fetch_tools || not_here "Debian's NFS tools cannot be downloaded"
in_namespaces "ip nsenter strip flock" "$@"
PATH=$PATH:/usr/sbin:/sbin
{ ip link set lo up && mount -t tmpfs run /run; } || not_here "the namespaces cannot be set up"
private_cluster nfs-linux
SD_NODES=1

{
  ip netns add node && ip link add near type veth peer name far netns node && ip address add 10.1.0.1/24 dev near &&
    ip link set near up && ip -n node address add 10.1.0.2/24 dev far && ip -n node link set far up &&
    ip -n node link set lo up
} || die "cannot connect the network namespaces"
node_address() { echo 10.1.0.2; }
enter_node() { enter=(nsenter --net=/run/netns/node); }
check "a node starts outside" start_node 0 --poll-us 0 --journal-size 32 --nfs --nfs-port 3049
check "it is formatted" wait_until 30 "the format" dog_on 0 cluster format -c 1
check "it serves" wait_until 60 "NFS" grep -q 'this node serves' "$(node_log 0)"
printed=$(dog_on 0 fs create home | grep -o 'mount -t .*')

make_guest() {
  local root=$work/initrd
  mkdir -p "$root"/{tools,run/rpcbind,mnt,data,var/lib/nfs/sm,var/lib/nfs/sm.bak} &&
    cp -a "$kept"/nfs-tools/{etc,sbin} "$root" && ln -s /run "$root/var/run" &&
    strip -o "$root/tools/sheep" "$sheep" && strip -o "$root/tools/dog" "$dog" &&
    cp "$(command -v flock)" "$(command -v mount)" /bin/dash "$root/tools" || return 1
  mkdir -p "$root"/{lib,lib64} && cp /lib64/ld-linux-x86-64.so.2 "$root/lib64" || return 1
  LD_LIBRARY_PATH=$kept/nfs-tools/usr/lib/x86_64-linux-gnu:$kept/nfs-tools/lib/x86_64-linux-gnu \
    ldd "$root"/{tools,sbin}/* 2>/dev/null | awk '$3 ~ /^\// { print $3 }' | sort -u | xargs cp -t "$root/lib"
  printf '%s\n' root:x:0:0::/: _rpc:x:1:1::/: >"$root/etc/passwd"
  echo 127.0.0.1 localhost >"$root/etc/hosts"
  echo 'hosts: files' >"$root/etc/nsswitch.conf"
  make_initrd "$nfs_drivers" <<'END'
ifconfig lo 127.0.0.1 && ifconfig eth0 10.0.2.15 netmask 255.255.255.0 && route add default gw 10.0.2.2
mount -t tmpfs -o size=4G data /data; ln -s /proc/mounts /etc/mtab; hostname guest; stty -echo
export PATH=/tools:/sbin:/bin
echo "guest: ready"
while read -r line; do /tools/dash -c "$line" </dev/null; echo "guest: exit $?."; done
END
}
# Runs a command line in the guest, with its output and exit code.
guest() {
  : >"$work/console"
  type_line "$1"
  saw 'guest: exit [0-9]*\.' 180
  cat "$work/console"
  grep -q 'guest: exit 0\.' "$work/console"
}
check "the guest's files are made" make_guest || exit 1
check "it boots" boot_guest "guest: ready" -m 1024 -cpu Westmere -device virtio-net-pci,netdev=net \
  -netdev user,id=net || exit 1

phase "A node without rpcbind"
check "the printed line mounts: $printed" guest "${printed/NODE/10.1.0.2}" || exit 1
check "locks are local there" guest 'flock /mnt/file true && umount /mnt'
check "a node starts in the guest" guest 'sheep --nfs --nfs-port 2049 /data/sheep >/tmp/log 2>&1 &'
check "it is formatted" guest 'until dog cluster format -c 1; do sleep 1; done'
check "rpcbind and statd start after it" guest 'rpcbind && rpc.statd --no-notify'
check "a mount with locking" guest 'mount -t nfs -o port=3049,mountport=2050,nfsvers=3,tcp 10.1.0.2:/home /mnt'
check_exit 1 'No locks available' "a lock fails" guest 'flock /mnt/file true'
check_exit 0 '^/home' "showmount lists the export" guest 'umount /mnt && showmount -e 10.1.0.2'

phase "Client and node on one machine"
check "/ mounts" \
  guest 'mkdir /mnt/sheep && mount -t nfs -o port=2049,mountport=2050,nfsvers=3,tcp localhost:/ /mnt/sheep'
check_exit 1 'No locks available' "a lock fails" guest 'flock /mnt/sheep/file true'
check "files are written and moved" guest 'cd /mnt/sheep && echo text >file && mkdir sub && mv file sub && ls -l . sub'
check "a new file system appears" guest 'dog fs create home && until ls /mnt/sheep | grep home; do sleep 1; done'
check "a file is moved into it" guest 'cd /mnt/sheep && mv sub/file home && find . && cd / && umount /mnt/sheep'
check_exit 0 '^text' "it mounts without options" guest 'mount -t nfs localhost:/home /mnt && cat /mnt/file'
check_exit 1 'No locks available' "a lock fails again" guest 'flock /mnt/file true'
check "the node outside stops" stop_all
summary
