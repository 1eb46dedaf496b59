#!/usr/bin/env bash
# NFS over several catalogs: one connection for all of them, the export /, locks, lost holders and TLS between nodes.
# Runs in its own namespaces, with its own /run.
#
#   scripts/tests/services/test-nfs-routing.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
in_namespaces "ip nfs-ls nfs-cat" "$@"
PATH=$PATH:/usr/sbin:/sbin
{ ip link set lo up && mount -t tmpfs run /run; } || not_here "the namespaces cannot be set up"
private_cluster nfs-routing
"$dog" security key "$work/key" >/dev/null
export SHEEPDOG_CLUSTER_KEY=$work/key
SD_NODES=3 SD_SHEEP_ARGS="--poll-us 0 --journal-size 32 --cluster-key $work/key --allow-plain $SD_SHEEP_ARGS"

start_serving() { SHEEPDOG_CLUSTER_KEY='' start_node "$1" --nfs --nfs-port "300$1" --nfs-mount-port "301$1"; }
# client "NODES" FUNCTION ARGUMENTS...
client() {
  local node list=''
  for node in $1; do list+=,$SD_BIND:300$node; done
  "$SD_PYTHON" "$SD_ROOT/scripts/tests/services/test-nfs-routing.py" "${list:1}" "${@:2}"
}
all='0 1 2'
url() { echo "nfs://$SD_BIND$1?nfsport=3001&mountport=3011&version=3"; }
holder_record() {
  local vdi
  vdi=.fs..$(client 0 catalog "$1").catalog
  dog_on 0 vdi read "${vdi/..0./..}" 4096 4096
}
holder_of() { holder_record "$1" | grep -ao ':300[0-2]' | cut -c 5; }
plain_relay() { client "$(holder_of a)" plain_relay "$(holder_record a | grep -aoE '[0-9a-f]{32}')"; }
is_spread() { (( $(for name in a b c; do holder_of $name; done | sort -u | wc -l) == 3 )); }

for node in $all; do check "node $node starts" start_serving "$node" || exit 1; done
check "the cluster is formatted" dog_on 0 cluster format --nodes 3 -c 3

phase "The export /"
check "there are no exports" client 1 exports
check "a first mount was interrupted" dog_on 0 vdi create .fs..data.default 4M
check "/ is read-only" client 0 excluded default
check "and the log says why" grep -q 'left incomplete VDIs' "$(node_log 0)" "$(node_log 1)" "$(node_log 2)"
check "the leftover is deleted" dog_on 0 vdi delete .fs..data.default
check "concurrent first mounts get one writable directory" client "$all" first_mount
before=$(client 0 root_attributes)
for name in a b c; do check "file system $name is created" dog_on 0 fs create $name; done
check "and one for other clients" dog_on 0 fs create closed --client 10.0.0.0/8
check "the attributes of / change, so clients list it again" test "$before" != "$(client 0 root_attributes)"
check "/ has its own files, and the file systems that the client may use" client 1 overlay closed a b c
check_exit 0 '^d.* b$' "libnfs lists it" nfs-ls "$(url /)"
check_exit 0 '^text$' "and reads a file there" nfs-cat "$(url //file)"
check "locks are denied" client 2 locks
check "the default file system is closed" dog_on 0 fs set default --client 10.0.0.0/8
check "/ then has only the others" wait_until 30 "the new settings" client 2 excluded default a b c

phase "Three catalogs"
check "each node holds one" wait_until 60 "the catalogs to spread" is_spread || exit 1
check "one connection writes to all" client 0 write one a b c
check "every node reads them, and the list of mounts has all" client "$all" mounts a b c
check "so has the list of exports" client 2 exports a b c closed default
check "a handle of a catalog that does not exist is stale" client 0 absent_catalog a
check "the calls of all connections together are bounded" client 0 flood "$(node_pid 0)" a
check_exit 0 'refused refused' "a relay needs the holder's secret" client 0 plain_relay wrong
check_exit 0 'accepted accepted' "with it, a relay may be plain" plain_relay

phase "TLS between nodes"
check "the cluster is secured" dog_on 0 cluster secure on
refuses_plain() { [[ $(plain_relay) == 'refused refused ' ]]; }
check "plain relays are refused" wait_until 30 "the holder to require TLS" refuses_plain
check "writes are relayed" client 1 write two a b c
check "and reads" client "$all" read two a b c
check "the default file system is deleted" dog_on 0 fs delete --yes default
check "no mount creates it again" client 0 excluded default a b c

phase "Lost holders"
check "a silent holder does not block the connection, which ends at the takeover" \
  client "$(holder_of b)" silent "$(node_pid "$(holder_of a)")" a b
check "the cluster recovers" dog_on 0 cluster wait healthy --for 120
victim=$(holder_of c)
kill_node "$victim"
check "all file systems are served after a holder is killed" client "${all/$victim/}" read two a b c
check "the nodes stop" stop_all
summary
