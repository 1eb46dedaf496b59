#!/usr/bin/env bash
# NFSv3 on three real nodes: libnfs's tools, a client that checks every byte, and the death of the node that serves.
#
#   scripts/tests/services/test-nfs.sh [--keep] [--preset NAME] [--long]
#     --long   also Linux's own client, in a virtual machine (setup.sh --vm installs what that needs)
#
# Several catalogs, `/` and locks are in test-nfs-routing.sh.
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
long=0
read_options '--long!=long' "$@"
need_binaries
if [[ -S /run/rpcbind.sock ]]; then  # the nodes must not register with this machine's rpcbind
  (( ! long )) || { source "$SD_ROOT/scripts/tools/guest.sh" && can_boot; }
  in_namespaces ip "$@"
  { PATH=$PATH:/usr/sbin:/sbin ip link set lo up && mount -t tmpfs run /run; } || not_here "the namespaces cannot be set up"
fi
private_cluster test-nfs
nfs_port() { echo $(( SD_BASE_PORT + 20 + 2 * $1 )); }
start_serving() { start_node "$1" --nfs --nfs-port "$(nfs_port "$1")" --nfs-mount-port $(( $(nfs_port "$1") + 1 )); }
servers() { local i list=; for i in "$@"; do list+=,$SD_BIND:$(nfs_port "$i"); done; echo "${list:1}"; }
client() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/nfs-check.py" "$@"; }
url() { echo "nfs://$SD_BIND/home$2?nfsport=$(nfs_port "$1")&mountport=$(( $(nfs_port "$1") + 1 ))&version=3"; }
served_by_all() { local i; for i in $(all_nodes); do nfs-ls "$(url "$i" /)" || return 1; done; }

for i in $(all_nodes); do check "node $i starts with --nfs" start_serving "$i" || exit 1; done
for i in $(all_nodes); do wait_until 60 "node $i to see all" sees_nodes "$i" "$SD_NODES"; done
check "the cluster is formatted with two copies" format_cluster 2

phase "File systems"
check "there is none yet" eval 'dog_on 0 fs list | grep -q "no file system"'
check_exit 0 'port=[0-9]+,mountport=' "one is made" dog_on 0 fs create home --root trust
check_exit 3 'exist|taken|in use' "its name is taken" dog_on 0 fs create home
check_exit 64 'letters' "a name with a slash is refused" dog_on 0 fs create a/b
check "another one is read-only" dog_on 0 fs create fixed --access ro
check "both are listed" eval '[[ $(dog_on 1 --json fs list | grep -c "\"name\"") == 2 ]]'
check "a third one is erasure-coded, and has a quota" dog_on 0 fs create coded --copy-policy 2:1 --quota 3M
check "... as its data disk says" eval 'dog_on 0 vdi info .fs..data.coded | grep -q "2:1"'
check "it is served by every node" wait_until 30 "all nodes" served_by_all

phase "libnfs"
test_data 5M >"$work/data"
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

check "a write beyond the quota changes nothing" client "$(servers 0)" coded full 69

phase "Snapshots"
client "$(servers 1)" home count "$work/stop" >"$work/count" & counter=$!
wait_until 60 "the writer" test -s "$work/count"
before=$(tail -n 1 "$work/count")
check "one is taken while a client writes" dog_on 2 --timeout 120 fs snapshot home -s then
touch "$work/stop"
check "the client has seen no error" wait $counter
check "it shows one moment, and cannot be changed" eval 'moment=$(client "$(servers 0)" home@then counted)'
check "... between the command and its answer" eval '(( before <= moment && moment < $(tail -n 1 "$work/count") ))'
check_exit 0 'home@then .*read-only' "it is listed" dog_on 0 fs list
check_exit 3 'exists' "its tag is taken" dog_on 0 fs snapshot home -s then
check_exit 5 'file system .nothing. not found' "what is not there has none" dog_on 0 fs snapshot nothing -s then
check_exit 9 'has snapshots' "its file system cannot be deleted" dog_on 0 fs delete --yes home

phase "The node that serves is killed"
# The node that serves: the last one that said so.
holder() { grep -H 'NFS: this node serves' "$SD_STATE"/node?.log | sed 's/.*node\(.\)\.log:/\1 /' | sort -k 2 | tail -n 1 | cut -c 1; }
holder=$(holder)
others=$(all_nodes | grep -vx "$holder")
# shellcheck disable=SC2086
client "$(servers $others)" home load 12 crash >"$work/load" 2>&1 & load=$!
sleep 4
other=$(servers "${others:0:1}")
made=$(client "$(servers "$holder")" home once 1000)
kill_node "$holder"
check "calls that are repeated get their first answers" eval '[[ $made && $(client "$other" home once 1000) == "$made" ]]'
check "a client of other nodes finds all that was acknowledged" wait $load
step "$(tail -n 1 "$work/load")"
check "it waited less than 5 s" eval '(( $(sed -n "s/.*longest wait \([0-9]*\)\..*/\1/p" "$work/load") < 5 ))'
check "the node comes back" start_serving "$holder"
check "and serves too" wait_until 30 "node $holder" nfs-ls "$(url "$holder" /)"
check "the snapshot is as it was" eval '[[ $(client "$other" home@then counted) == "$moment" ]]'
check "... also to libnfs" eval 'nfs-cat "$(url 1 @then/data)" | cmp - "$work/data"'
check "the file system is consistent" dog_on 0 --timeout 120 fs check home
check "and so is its snapshot" dog_on 0 --timeout 120 fs check home@then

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
  tar -c -C "$SD_ROOT" core/services/nfs core/base docs | tee "$work/initrd/tree.tar" | tar -x -C "$work" || return 1
  (cd "$work" && find core docs -type f -exec md5sum {} +) >"$work/initrd/sums"
  make_initrd "$nfs_drivers" <<'END'
ifconfig lo 127.0.0.1 && ifconfig eth0 10.0.2.15
mkdir /mnt
attach() { mount -t nfs -o vers=3,proto=tcp,nolock,port=2049,mountport=2049,mountproto=tcp,addr=10.0.2.100 10.0.2.100:/home /mnt; }
unpack() { mkdir /mnt/tree && tar -xv -f /tree.tar -C /mnt/tree && sync && echo "guest: unpacked"; }
verify() {
  umount /mnt && attach && cd /mnt/tree && md5sum -c /sums >/tmp/result 2>&1
  cd / && echo "guest: $(grep -c OK /tmp/result) right, $(grep -vc OK /tmp/result) wrong"
}
past() {
  mount -t nfs -o ro,vers=3,proto=tcp,nolock,port=2049,mountport=2049,mountproto=tcp,addr=10.0.2.100 10.0.2.100:/home@tree /disk &&
    (cd /disk/tree && md5sum -s -c /sums) && echo "guest: $(find /disk/tree -type f | wc -l) kept" && umount /disk
}
remove() { rm -r /mnt/tree && echo "guest: removed"; }
attach && echo "guest: mounted"
while read -r line; do eval "$line"; done
END
}

if (( long )); then
  phase "Linux's client, in a virtual machine"
  source "$SD_ROOT/scripts/tools/guest.sh"
  if ! can_boot; then
    warn "QEMU, busybox, cpio or a kernel is missing (scripts/setup.sh --vm): nothing was tested with Linux's client"
  else
    check "first mounts and locks" env -u SD_IN_NAMESPACES SD_BIN="$SD_BIN" "$SD_ROOT/scripts/tests/services/test-nfs-linux.sh"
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
      check "a snapshot is taken" dog_on $(( (holder + 1) % SD_NODES )) --timeout 120 fs snapshot home -s tree
      type_line remove
      check "it removes them" saw "guest: removed" 300
      type_line past
      check "it finds them in the snapshot" saw "guest: $(wc -l <"$work/initrd/sums") kept" 300
      type_line 'umount /mnt; poweroff -f'
      check "it ends" wait $vm
      check "the node comes back" start_serving "$holder"
      check "the snapshot is deleted" dog_on $(( (holder + 1) % SD_NODES )) fs delete --yes home@tree
    fi
  fi
fi

phase "The end"
check "a snapshot is deleted" dog_on 0 fs delete --yes home@then
check "and is not served any more" wait_until 20 "its end" eval '! nfs-ls "$(url 0 @then/)"'
check "its file system keeps what they shared" eval 'nfs-cat "$(url 1 /data)" | cmp - "$work/data"'
check "a file system is deleted" dog_on 0 fs delete --yes home
check "and is not served any more" wait_until 20 "its end" eval '! nfs-ls "$(url 0 /)"'
check "all nodes stop" stop_all

# A new cluster with three copies: the one above may still be recovering, and could not lose a second node.
phase "The node that serves is paused"
for i in $(all_nodes); do rm -rf "$(node_dir "$i")"; check "node $i starts empty" start_serving "$i" || exit 1; done
for i in $(all_nodes); do wait_until 60 "node $i to see all" sees_nodes "$i" "$SD_NODES"; done
check "they serve a file system" eval 'format_cluster 3 && dog_on 0 fs create home --root trust && wait_until 60 "all nodes to serve" served_by_all'
holder=$(holder)
check "relayed connections close, and node $holder serves no old contents when it resumes" \
  client "$(servers "$holder" $(( (holder + 1) % SD_NODES )))" home paused "$(node_pid "$holder")"
check "all nodes stop" stop_all

# A cluster of one node, in the place of the first.
if mount -t tmpfs -o size=600M sheepdog-full "$(node_dir 0)" 2>/dev/null; then
  phase "A node with a key and little space"
  before_end() { kill_all; umount -l "$(node_dir 0)"; }
  "$dog" security key "$work/key" >/dev/null
  export SHEEPDOG_CLUSTER_KEY=$work/key
  SD_NODES=1 SD_SHEEP_ARGS+=" --cluster-key $work/key"
  check "it starts" eval 'SHEEPDOG_CLUSTER_KEY= start_serving 0 && wait_until 60 "the node" sees_nodes 0 1'
  check "it gets a file system" eval 'dog_on 0 cluster format -c 1 --secure && dog_on 0 fs create home'
  check "which is served without a key" wait_until 60 "the node" served_by_all
  check "a write without space changes nothing, and removing makes room" client "$(servers 0)" home full 28
  check "it stops" stop_all

  phase "A node that does not serve is full"
  unset SHEEPDOG_CLUSTER_KEY
  rm -rf "$(node_dir 0)"/* "$(node_dir 1)"
  SD_NODES=2 SD_SHEEP_ARGS=${SD_SHEEP_ARGS% --cluster-key *}
  check "two nodes store a file system" eval 'start_node 0 --journal-size 32 && start_serving 1 && dog_on 1 cluster format --nodes 2 -c 2 &&
    dog_on 1 fs create home && wait_until 60 "the node" nfs-ls "$(url 1 /)"'
  check "a write that the cluster refuses keeps the size" client "$(servers 1)" home refused "$(node_dir 0)/filler"
  kill_all
fi
summary
