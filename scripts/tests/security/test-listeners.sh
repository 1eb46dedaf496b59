#!/usr/bin/env bash
# Where sheep and shepherd listen: a bind address for each service, forwarding of S3 and NFS between nodes that cannot
# reach each other's client network, the NBD socket's group, rpcbind, --check, DPDK's start errors, and the witness
# command line of the first release. Runs in its own namespaces, with its own /run.
#
#   scripts/tests/security/test-listeners.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
in_namespaces "ip nsenter setpriv curl nfs-cp nfs-cat qemu-img" "$@"
PATH=$PATH:/usr/sbin:/sbin
{ ip link set lo up && mount -t tmpfs run /run; } || not_here "the namespaces cannot be set up"
private_cluster listeners
export no_proxy='*'
SD_NODES=2 SD_SHEEP_ARGS="--poll-us 0 --journal-size 32 $SD_SHEEP_ARGS"
shepherd=$SD_BIN/shepherd
test_data 100K >"$work/data"

# A user namespace has only one user and one group, so the checks that need a second one are left out there.
as_nobody=(setpriv --reuid=65534 --regid=65534)
has_users=0
if "${as_nobody[@]}" --clear-groups true 2>/dev/null; then
  has_users=1
  chmod 711 "$SD_STATE" && chmod 777 "$work" && cp "$sheep" "$work/sheep"
fi

port_closed() { ! port_open "$@"; }
logged() { wait_until 30 "'$2' in $1" grep -q -- "$2" "$1"; }
validate() { "$sheep" -b 127.0.0.1 --check "$@" "$work/unused"; }
# For starts that must fail.
try_start() { timeout 20 "$sheep" "$@" "$work/refused"; }
# background LOG COMMAND...: its process ID is then in $background_pid.
background() {
  : >"$1"  # before the caller looks at it: the last process may have left the awaited line
  "${@:2}" </dev/null >"$1" 2>&1 &
  background_pid=$!
}
stop_background() { kill "$background_pid" && wait "$background_pid"; }

phase "Options"
check_exit 64 'nbd-bind.*without --nbd' "--nbd-bind needs --nbd" validate --nbd-bind ::1
check_exit 64 'http-bind.*without --http-port' "--http-bind needs --http-port" validate --http-bind ::1
check_exit 64 'nfs-bind.*without --nfs' "--nfs-bind needs --nfs" validate --nfs-bind ::1
check_exit 64 'with --nbd-port' "a port in a bind address is refused" validate --nbd --nbd-bind 127.0.0.2:1234
check_exit 64 'nbd-bind.*empty' "so is an empty one" validate --nbd --nbd-bind ''
check "one port number serves two addresses" validate --nbd --nbd-port 7000 --nbd-bind 127.0.0.2
for address in 127.0.0.1 0.0.0.0 ::; do
  check_exit 64 'port 7000 is already used' "but not 127.0.0.1 and $address" \
    validate --nbd --nbd-port 7000 --nbd-bind "$address"
done
check_exit 64 'port 7001 is already used' "the HTTP port must be free on the node address too" \
  validate --http-port 7001 --http-bind 127.0.0.2
check_exit 64 'port 7000 is already used' "metrics on 0.0.0.0 conflict with the client port" \
  validate --metrics-port 7000 --metrics-bind 0.0.0.0
check_exit 2 'nfs-bind: cannot listen on 10.9.9.9' "an address that the machine lacks stops the start" \
  try_start -b 127.0.0.1 --nfs --nfs-bind 10.9.9.9
check_exit 2 'set --bind-addr' "so does a node address on which forwarded requests cannot be received" \
  try_start -y 10.9.9.9 --http-port 8000 --http-bind 127.0.0.2

phase "--check and directories"
check_exit 2 'parent does not exist' "a missing parent is refused" "$sheep" -b ::1 --check "$work/no/dir"
check_exit 2 'parent does not exist' "also the journal's" validate -j "$work/no/journal"
check_exit 2 'parent does not exist' "also the monitor's" "$shepherd" --check "$work/no/dir"
check_exit 2 'not a directory' "a file is refused" "$sheep" -b ::1 --check "$work/data"
check "the journal may be inside a new data directory" validate -j "$work/unused/journal/"
check "nothing was created" test ! -e "$work/unused"

phase "The NBD socket's group"
socket=(--nbd-socket "$work/nbd.sock")
check_exit 64 'without --nbd-socket' "it needs a socket" validate --nbd-socket-group 0
for group in no-such-group 4294967295; do
  check_exit 2 "group '$group' does not exist" "$group is refused" validate "${socket[@]}" --nbd-socket-group "$group"
done
# socket_becomes "MODE GID" OPTIONS...: for a node that runs as nobody, with the extra group 100.
socket_becomes() {
  local found
  background "$work/group.log" "${as_nobody[@]}" --groups 100 "$work/sheep" -b 127.0.0.1 --journal-size 32 \
    "${socket[@]}" "${@:2}" "$work/group"
  logged "$work/group.log" ' serves ' && found=$(stat -c '%a %g' "$work/nbd.sock")
  stop_background
  [[ ${found-} == "$1" ]] || { echo "found: ${found-}"; cat "$work/group.log"; return 1; }
}
if (( has_users )); then
  check_exit 2 'not in the group' "so is a group that the process is not in" \
    "${as_nobody[@]}" --clear-groups "$work/sheep" -b 127.0.0.1 --check "${socket[@]}" --nbd-socket-group 100 /tmp/x
  check "by name, with mode 0660" socket_becomes '660 100' --nbd-socket-group "$(getent group 100 | cut -d: -f1)"
  check "by number, with an explicit mode" socket_becomes '620 100' --nbd-socket-group 100 --nbd-socket-mode 0620
  check "without a group the socket is private" socket_becomes '600 65534'
fi

phase "rpcbind"
table=$work/rpcbind.table
table_is() { diff <(printf '%s\n' "$@" | grep . | sort) <(sort "$table"); }
# start_nfs TEXT OPTIONS...: an unprivileged node, if possible. Waits for TEXT in its log.
start_nfs() {
  local program=("$sheep")
  (( ! has_users )) || program=("${as_nobody[@]}" --clear-groups "$work/sheep")
  background "$work/nfs.log" "${program[@]}" -b 127.0.0.1 --journal-size 32 --nfs "${@:2}" "$work/nfs"
  logged "$work/nfs.log" "$1"
}
check "without rpcbind the log names the mount options" start_nfs 'not running.*port=2049,mountport=2050'
: >"$table"
"$SD_PYTHON" "$SD_ROOT/scripts/tools/rpcbind-mock.py" /run/rpcbind.sock "$table" &
wait_until 30 "the rpcbind mock" test -S /run/rpcbind.sock
own=('100003 3 tcp 127.0.0.1.8.1' '100005 3 tcp 127.0.0.1.8.2' '100021 4 tcp 127.0.0.1.8.1')
set_table() { printf '%s\n' "$@" | grep . >"$table.new"; mv "$table.new" "$table"; }
routing() { "$SD_PYTHON" "$SD_ROOT/scripts/tests/services/test-nfs-routing.py" "$@"; }
check "the node registers with an rpcbind that starts later" wait_until 30 "the entries" table_is "${own[@]}"
set_table ''
check "and again when rpcbind has lost its table" wait_until 30 "the entries" table_is "${own[@]}"
kernel='100021 4 tcp 0.0.0.0.150.1'
set_table "${own[@]:0:2}" "$kernel"
check "the kernel's lock manager causes a warning" logged "$work/nfs.log" 'another lock manager'
check "a client on this machine begins to mount" routing 127.0.0.1:2049 fsinfo
check "its lock requests then come to the node" wait_until 30 "the entries" table_is "${own[@]}"
stop_background
check "a clean stop restores the kernel's entry" table_is "$kernel"
set_table ''
check "the node registers" start_nfs 'registered with rpcbind' --nfs-bind ::
check "all programs, for IPv4 and IPv6" \
  table_is '100003 3 tcp6 ::.8.1' '100003 3 tcp 0.0.0.0.8.1' '100005 3 tcp6 ::.8.2' '100005 3 tcp 0.0.0.0.8.2' \
  '100021 4 tcp6 ::.8.1' '100021 4 tcp 0.0.0.0.8.1'
{ kill -KILL "$background_pid" && wait "$background_pid"; } 2>/dev/null
check "after a crash it recognises its entries" start_nfs 'registered with rpcbind' --nfs-bind ::
stop_background
check "a clean stop removes them" table_is ''
other=('100003 3 tcp 0.0.0.0.8.1' '100005 3 tcp 0.0.0.0.200.7')
printf '%s\n' "${other[@]}" >"$table"
check "another NFS server causes a warning" start_nfs 'cannot register.*another NFS server' --nfs-port 3049
stop_background
check "and keeps its entries" table_is "${other[@]}"

phase "Clients and nodes on different networks"
# The nodes share 10.1.0.0/24. Each has a client address that the other has no route to.
unshare --net sleep infinity &
far=$!
far_is_ready() { [[ $(readlink "/proc/$far/ns/net") != $(readlink /proc/self/ns/net) ]]; }
wait_until 10 "a second network namespace" far_is_ready
on_far() { nsenter --target "$far" --net "$@"; }
{
  ip link add near type veth peer name far netns "$far" && ip address add 10.1.0.1/24 dev near && ip link set near up &&
    on_far ip address add 10.1.0.2/24 dev far && on_far ip link set far up && on_far ip link set lo up &&
    ip address add fd00::1/128 dev lo && ip address add 192.168.0.1/32 dev lo &&
    on_far ip address add 192.168.1.1/32 dev lo
} || die "cannot connect the network namespaces"
node_address() { echo "10.1.0.$(( $1 + 1 ))"; }
enter_node() { if (( $1 == 0 )); then enter=(); else enter=(nsenter --target "$far" --net); fi; }
s3() { curl -sS --fail-with-body --max-time 30 --aws-sigv4 aws:amz:us-east-1:s3 --user KEY:secret \
  -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"; }
nfs_url() { echo "nfs://$1/home/data?version=3&nfsport=2049&mountport=${2:-2050}"; }
export -f s3
reads_data() { "$@" | cmp - "$work/data"; }

mv /run/rpcbind.sock /run/hidden.sock
check "node 0 starts" start_node 0 --nbd-bind fd00::1 --http-port 8000 --http-bind fd00::1 --nfs \
  --nfs-bind 192.168.0.1 --metrics-port 9700
check "the cluster is formatted" wait_until 30 "the format" dog_on 0 cluster format -c 1
check "node 0 holds the S3 catalog" logged "$(node_log 0)" 'http.catalog is served by this node'
check "and the NFS catalog" logged "$(node_log 0)" 'this node serves the file systems'
check "node 1 starts" start_node 1 --gateway --nbd-bind 127.0.0.1 --http-port 8000 --http-bind 192.168.1.1 --nfs \
  --nfs-bind 192.168.1.1
check "dog reaches the S3 gateway" dog_on 0 http user add tester --access-key KEY --secret-key secret
check "a bucket is created over IPv6" s3 -X PUT 'http://[fd00::1]:8000/bucket'
check "node 1 forwards an upload" on_far bash -c 's3 "$@"' - -T "$work/data" http://192.168.1.1:8000/bucket/data
check "the object is there" reads_data s3 'http://[fd00::1]:8000/bucket/data'
check_exit 22 'only other nodes' "the node address refuses S3 clients" s3 http://10.1.0.1:8000/bucket/data
check_exit 0 'AccessDenied.*dog http user add' "an unsigned request is told how to get a key" \
  curl -sS --max-time 30 -X PUT 'http://[fd00::1]:8000/other'
check "a file system is created" dog_on 0 fs create home --root trust --client 192.168.0.0/16
check "node 1 forwards NFS, with the client's address" \
  wait_until 30 "the copy" on_far nfs-cp "$work/data" "$(nfs_url 192.168.1.1)"
check "the file is there" reads_data nfs-cat "$(nfs_url 192.168.0.1)"
# Prints the number of bytes in the reply to a NULL call.
nfs_null_reply() {
  "$SD_PYTHON" -c '
import socket, struct, sys
with socket.create_connection((sys.argv[1], 2049), 30) as server:
    server.sendall(struct.pack(">11I", 1 << 31 | 40, 1, 0, 2, 100003, 3, 0, 0, 0, 0, 0))
    print(len(server.recv(100)))' "$1"
}
check_exit 0 '^28$' "the client address replies to NFS calls" nfs_null_reply 192.168.0.1
check_exit 0 '^0$' "the node address does not" nfs_null_reply 10.1.0.1
check "port 111 stays free while all clients are local" port_closed 111 192.168.0.1
on_far ip route add 192.168.0.1/32 via 10.1.0.1
far_routing() { on_far "$SD_PYTHON" "$SD_ROOT/scripts/tests/services/test-nfs-routing.py" 192.168.0.1:2049 "$@"; }
check "another machine mounts /, and neither sees nor creates anything" far_routing excluded home
check "it finds the lock manager without rpcbind" far_routing portmap
on_far ip route del 192.168.0.1/32
mv /run/hidden.sock /run/rpcbind.sock
check "the node leaves port 111 to rpcbind" wait_until 30 "the port" port_closed 111 192.168.0.1
check "MOUNT is not on the node address" port_closed 2050 10.1.0.1
check "nor is NBD" port_closed "$(node_nbd_port 0)" 10.1.0.1
qemu-img convert -f raw -O qcow2 "$work/data" "$work/data.qcow2"
check "dog finds NBD on its own address" dog_on 0 vdi import "$work/data.qcow2" image
check "a client reads the VDI there" qemu-img compare -f raw "$work/data" "nbd://[fd00::1]:$(node_nbd_port 0)/image"
check "--check passes beside a running node" validate --metrics-port 9700
check "node 0 restarts with NBD on its loopback address" eval 'stop_node 0 && start_node 0 --nbd-bind 127.0.0.2'
check "it serves again" wait_until 30 "a read" dog_on 0 vdi read image 0 512
check "dog uses the loopback address of its own machine, not that of node 0" \
  on_far "$dog" -a 10.1.0.1 -p "$(node_port 0)" vdi export image "$work/exported.qcow2"

phase "The witness command line of the first release"
seed=(--seed "10.1.0.1:$(node_port 0)")
is_witness() { dog_on 0 --json node list | tr -d ' \n' | grep -q "\"address\":\"$1\"[^}]*\"witness\":true"; }
background "$work/witness.log" "$shepherd" -l 10.1.0.1 "${seed[@]}" --heartbeat-interval 100 "$work/witness"
check "it joins as a witness, on port 7100" wait_until 30 "the witness" is_witness 10.1.0.1:7100
check "and serves no page" port_closed 7100 127.0.0.1
stop_background
check_exit 64 'ten heartbeat intervals .4000 ms' "its --heartbeat-interval is in milliseconds" \
  "$shepherd" --check --listen=10.1.0.1:7100 "${seed[@]}" --heartbeat-interval=400 "$work/witness"
check_exit 64 'not in range' "with --witness it is still in seconds" \
  "$shepherd" --check --witness -l 10.1.0.1 "${seed[@]}" --heartbeat-interval 100 "$work/witness"
check_exit 64 'needs --witness' "--witness=false is respected" \
  "$shepherd" --check --witness=false -l 10.1.0.1 "${seed[@]}" "$work/monitor"
check "the nodes stop" stop_all

phase "DPDK's start errors"
dpdk=(timeout 60 "$sheep" -b 127.0.0.1 --dpdk --dpdk-addr 10.78.0.1
  --dpdk-eal-args '--no-huge -m 64 --no-pci --vdev=net_af_packet0,iface=lo' "$work/dpdk")
if "${dpdk[@]}" --check >/dev/null 2>&1; then
  check_exit 2 'CAP_NET_RAW' "a missing capability is named" setpriv --bounding-set=-net_raw "${dpdk[@]}"
  for drivers in /usr/lib/*/dpdk/pmds-*; do mount -t tmpfs none "$drivers"; done
  check_exit 2 'install librte-mempool-ring[0-9]+ librte-bus-vdev[0-9]+ librte-net-af-packet[0-9]+' \
    "so are missing driver packages" "${dpdk[@]}"
else
  step "left out: sheep was built without DPDK"
fi
summary
