#!/usr/bin/env bash
# NFSv3 on three real nodes: libnfs's tools, a client that checks every byte, and the death of the node that serves.
#
#   scripts/test-nfs.sh [--keep] [--preset NAME] [--long]
#     --long   also Linux's own client, in a virtual machine (setup.sh --vm installs what that needs)
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
long=0
read_options '--long!=long' "$@"
need_binaries
private_cluster test-nfs
nfs_port() { echo $(( SD_BASE_PORT + 20 + 2 * $1 )); }
start_serving() { start_node "$1" --nfs --nfs-port "$(nfs_port "$1")" --nfs-mount-port $(( $(nfs_port "$1") + 1 )); }
servers() { local i list=; for i in "$@"; do list+=,$SD_BIND:$(nfs_port "$i"); done; echo "${list:1}"; }
client() { "$SD_PYTHON" "$SD_ROOT/scripts/nfs-check.py" "$@"; }
url() { echo "nfs://$SD_BIND/home$2?nfsport=$(nfs_port "$1")&mountport=$(( $(nfs_port "$1") + 1 ))&version=3"; }
served_by_all() { local i; for i in $(all_nodes); do nfs-ls "$(url "$i" /)" || return 1; done; }

for i in $(all_nodes); do check "node $i starts with --nfs" start_serving "$i" || exit 1; done
for i in $(all_nodes); do wait_until 60 "node $i to see all" sees_nodes "$i" "$SD_NODES"; done
check "the cluster is formatted with two copies" format_cluster 2

phase "File systems"
check "there is none yet" eval 'dog_on 0 fs list | grep -q "no file system"'
check "one is made" dog_on 0 fs create home --root trust
check_exit 3 'exist|taken|in use' "its name is taken" dog_on 0 fs create home
check_exit 64 'letters' "a name with a slash is refused" dog_on 0 fs create a/b
check "another one is read-only" dog_on 0 fs create fixed --access ro
check "both are listed" eval '[[ $(dog_on 1 --json fs list | grep -c "\"name\"") == 2 ]]'
check "it is served by every node" wait_until 30 "all nodes" served_by_all

phase "libnfs"
head -c 5M /dev/urandom >"$work/data"
check "a file is copied there" nfs-cp "$work/data" "$(url 0 /data)"
check "and back, through another node" nfs-cp "$(url 1 /data)" "$work/back"
check "it is the same" cmp "$work/data" "$work/back"
check "it is listed" eval 'nfs-ls "$(url 2 /)" | grep -q " 5242880 .*data\|5242880 data"'
check_exit '[1-9][0-9]*' '' "a file that is not there is not there" nfs-cat "$(url 0 /nothing)"

phase "Contents, names, and bad input"
check "random operations do what they do to bytes in memory" client "$(servers 0)" home model 300 1
check "... also through a node that passes them on" client "$(servers 2)" home model 150 2
check "a file keeps what is written while its names change" client "$(servers 0)" home moved 300
check "forged, broken and strange requests are refused" client "$(servers 0)" home bad
check "a directory of 3000 files is listed" client "$(servers 1)" home many 3000
check_exit 1 'status 30' "what is read-only stays as it is" client "$(servers 0)" fixed many 1
check "1000 small files come and go" client "$(servers 0)" home small 1000

phase "The node that serves is killed"
# The node that serves: the last one that said so.
holder() { grep -H 'NFS: this node serves' "$SD_STATE"/node?.log | sed 's/.*node\(.\)\.log:/\1 /' | sort -k 2 | tail -n 1 | cut -c 1; }
holder=$(holder)
others=$(all_nodes | grep -vx "$holder")
# shellcheck disable=SC2086
client "$(servers $others)" home load 12 crash >"$work/load" 2>&1 & load=$!
sleep 4
kill_node "$holder"
check "a client of other nodes finds all that was acknowledged" wait $load
step "$(tail -n 1 "$work/load")"
check "it waited less than 5 s" eval '(( $(sed -n "s/.*longest wait \([0-9]*\)\..*/\1/p" "$work/load") < 5 ))'
check "the node comes back" start_serving "$holder"
check "and serves too" wait_until 30 "node $holder" nfs-ls "$(url "$holder" /)"

# ---- Linux's client ------------------------------------------------------------------------------------------------------------

# The guest mounts 10.0.2.100. As an address that moves does, it leads to the first of these nodes that lives.
make_door() {
  local i
  {
    echo '#!/bin/bash'
    for i in "$@"; do
      # shellcheck disable=SC2016
      echo "if exec 3<>/dev/tcp/$SD_BIND/$(nfs_port "$i"); then { cat <&3; kill \$\$; } & exec cat >&3; fi 2>/dev/null"
    done
  } >"$work/door"
  chmod +x "$work/door"
}

make_client() {
  mkdir -p "$work/initrd" || return 1
  tar -c -C "$SD_ROOT" core/nfs core/base docs | tee "$work/initrd/tree.tar" | tar -x -C "$work" || return 1
  (cd "$work" && find core docs -type f -exec md5sum {} +) >"$work/initrd/sums"
  make_initrd "failover net_failover virtio_net sunrpc grace lockd netfs fscache nfs_acl nfs nfsv3" <<'END'
ifconfig lo 127.0.0.1 && ifconfig eth0 10.0.2.15
mkdir /mnt
attach() { mount -t nfs -o vers=3,proto=tcp,nolock,port=2049,mountport=2049,mountproto=tcp,addr=10.0.2.100 10.0.2.100:/home /mnt; }
unpack() { mkdir /mnt/tree && tar -xv -f /tree.tar -C /mnt/tree && sync && echo "guest: unpacked"; }
verify() {
  umount /mnt && attach && cd /mnt/tree && md5sum -c /sums >/tmp/result 2>&1
  cd / && echo "guest: $(grep -c OK /tmp/result) right, $(grep -vc OK /tmp/result) wrong"
}
remove() { rm -r /mnt/tree && echo "guest: removed"; }
attach && echo "guest: mounted"
while read -r line; do eval "$line"; done
END
}

if (( long )); then
  phase "Linux's client, in a virtual machine"
  source "$SD_ROOT/scripts/guest.sh"
  if ! can_boot; then
    warn "QEMU, busybox, cpio or a kernel is missing (scripts/setup.sh --vm): nothing was tested with Linux's client"
  else
    check "its start-up files are made" make_client
    holder=$(holder)
    # shellcheck disable=SC2046
    make_door "$holder" $(all_nodes | grep -vx "$holder")
    network=user,id=net,restrict=on,guestfwd=tcp:10.0.2.100:2049-cmd:$work/door
    if check "it mounts a file system" boot_guest "guest: mounted" -device virtio-net-pci,netdev=net -netdev "$network"; then
      type_line unpack
      check "it unpacks files" wait_until 120 "30 files" eval '(( $(grep -c "^[cd]o" "$work/console") > 30 ))'
      kill_node "$holder"
      check "it goes on after the death of the node that it talks to" saw "guest: unpacked" 300
      type_line verify
      check "all files are right when it has mounted anew" saw "guest: $(wc -l <"$work/initrd/sums") right, 0 wrong" 300
      type_line remove
      check "it removes them" saw "guest: removed" 300
      type_line 'umount /mnt; poweroff -f'
      check "it ends" wait $vm
      check "the node comes back" start_serving "$holder"
    fi
  fi
fi

phase "The end"
check "a file system is deleted" dog_on 0 fs delete --yes home
check "and is not served any more" wait_until 20 "its end" eval '! nfs-ls "$(url 0 /)"'
check "all nodes stop" stop_all
summary
