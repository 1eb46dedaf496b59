#!/usr/bin/env bash
# scripts/cluster.sh with NFS and HTTP, on its documented ports, in a private network namespace.
#
#   scripts/tests/admin/test-cluster.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
in_namespaces "ip curl nfs-cp" "$@"
need_binaries
ip link set lo up || not_here "there is no loopback device"
mount -t tmpfs tmpfs /run || not_here "this machine's rpcbind socket cannot be hidden"
private_cluster test-cluster

state=$SD_STATE/cluster
cluster() { SD_STATE=$state SD_BIN=$SD_BIN SD_SHEEP_ARGS='--poll-us 0 --journal-size 32' "$SD_ROOT/scripts/cluster.sh" "$@"; }
dog_first() { "$dog" -a 127.0.0.1 -p 7000 "$@"; }
url() { echo "nfs://127.0.0.1/home/$2?version=3&nfsport=$(( 2049 + 2 * $1 ))&mountport=$(( 2050 + 2 * $1 ))"; }
reads_back() { nfs-cat "$(url "$1" file)" | cmp - "$work/file"; }
test_data 100K >"$work/file"

check_exit 0 'port=2049,mountport=2050' "start --nfs prints a mount command" cluster start --nfs --format
check "a file system is created" dog_first fs create home --root trust
check "it is served" wait_until 60 "the file system" nfs-ls "$(url 0 '')"
check "a file is written through the first node" nfs-cp "$work/file" "$(url 0 file)"
check "the last node serves it" wait_until 60 "the file" reads_back 2
check_exit 1 'running without --http' "a service is not added to running nodes" cluster start --http
check "the cluster stops" cluster stop

check_exit 0 'http://127.0.0.1:8000' "start --http prints the endpoint" cluster start --http
check "NFS is still served after the restart" wait_until 60 "the file" reads_back 1
check_exit 0 '<\?xml' "the last node has an S3 gateway" curl -sS --noproxy '*' --max-time 60 http://127.0.0.1:8002/bucket
check_exit '[06]' 'nfs 127.0.0.1:2053, http 127.0.0.1:8002' "status lists the ports" cluster status
check "clean succeeds" cluster clean
check "it leaves nothing behind" test ! -e "$state"
summary
