#!/usr/bin/env bash
# Buckets, file systems and backups in pools, on four real nodes: placement, quotas, moves, saves and deletion.
#
#   scripts/test-service-pools.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../lib.sh"
read_options "" "$@"
need_binaries
private_cluster service-pools
SD_NODES=4
SD_SHEEP_ARGS+=" --journal-size 32 --poll-us 0"
export AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null

http_port() { echo $(( SD_BASE_PORT + 56 + $1 )); }
nfs_port() { echo $(( SD_BASE_PORT + 20 + 2 * $1 )); }
start_serving() {
  start_node "$1" --class hdd --location rack=r1 --http-port "$(http_port "$1")" \
    --nfs --nfs-port "$(nfs_port "$1")" --nfs-mount-port $(( $(nfs_port "$1") + 1 ))
}
admin() { dog_on 0 "$@"; }
client() { "$SD_PYTHON" "$SD_ROOT/scripts/tests/services/test-service-pools.py" "$SD_BIND:$(http_port 0)" "$SD_BIND:$(nfs_port 0)" "$@"; }
shows() { local said; said=$(admin --json "${@:3}") && [[ $said =~ \"$1\":\ \"?$2\"?[,[:space:]] ]]; }
charged() { wait_until 60 "$1 MiB to be charged" shows provisioned $(( $1 << 20 )) pool info fast; }
no_note() { [[ $(admin --json cluster check) != *CATALOG_DOMAIN* ]]; }
served() { wait_until 60 "the catalogs" admin catalog check; }

set_up() {
  start_serving 0 && start_serving 1 && wait_until 60 "two nodes" sees_nodes 0 2 && format_cluster 2 &&
    start_node 2 --class ssd --location rack=r1 && start_node 3 --class ssd --location rack=r2 &&
    wait_until 60 "the S3 gateway" admin http user list && admin http user add alice --access-key ALICE --secret-key secret
}
check "four nodes start" set_up || exit 1
check "with one pool, any location is accepted" client any_location
check "a pool is created" wait_until 60 "the pool" admin pool create fast --class ssd --failure-domain rack --copies 2 --quota 16M

phase "Creating"
check_exit 0 'dog catalog move s3 --pool fast' "a rack-safe bucket says what else to move" admin bucket create one --owner alice --pool fast
check_exit 0 'dog catalog move nfs --pool fast' "so does a file system" admin fs create home --pool fast --root trust
check_exit 5 'dog pool list' "a bucket needs an existing pool" admin bucket create bad --owner alice --pool fsat
check_exit 5 'dog pool list' "so does a file system" admin fs create bad --pool fsat
check_exit 64 'rack' "three copies do not fit two racks" admin bucket create bad --owner alice --pool fast -c 3
check "S3 and Swift clients choose the pool" client create
check_exit 0 '^two .* fast$' "the bucket list shows it" admin bucket list
check_exit 0 '^home .* fast$' "so does the file system list" admin fs list
check_exit '[1-9]' 'in use' "the pool cannot be deleted" admin pool delete fast
check_exit '[1-9]' 'bucket' "the data VDI of buckets cannot be moved" admin vdi move .http.data --pool fast

phase "The quota"
check "buckets take 12 MiB" eval 'client put && charged 12'
check "a file takes the other 4 MiB" eval 'client write && charged 16'
check "all protocols then get their quota error" client refused
check_exit '[1-9]' 'quota' "and so does a VDI" admin vdi create vm 1M --pool fast

phase "Limits"
check_exit 1 'fs..data.NAME' "a catalog cannot be limited" admin vdi limit .http.catalog --iops 1
check "a file system is limited" admin vdi limit .fs..data.home --bandwidth 80K
check "its requests may wait longer than the service's timeout" client limited
check "the limit is removed" admin vdi limit .fs..data.home --clear

phase "Catalogs"
move_catalogs() {
  admin pool create meta --class ssd --failure-domain rack --quota 1M || return 1
  admin catalog move s3 --pool meta &
  admin catalog move nfs --pool meta && wait $!
}
check "they move to a rack-safe pool, whatever its quota" move_catalogs
check "which ends the finding" no_note
check "S3 is saved and restored" eval 'admin catalog save s3 a && admin catalog restore s3 a -y && admin catalog delete-save s3 a'
check "NFS too, with an archive" eval "admin catalog save nfs a --to $work/saves && admin catalog restore nfs a -y --from $work/saves"
check "everything is back in its pool" eval 'served && no_note && shows pool fast fs info home'
check "the new holders keep the data and the quota" eval 'charged 16 && client verify refused'
check "a file system begins to move" admin vdi move .fs..data.home --pool default --no-wait
check "it works meanwhile, within the quota" client refused verify
check "deleting it returns its quota" eval 'admin fs delete -y home && charged 12'

phase "Backups"
check "a VDI is backed up" eval "admin vdi create vm 1M --pool fast && admin vdi limit vm --iops 500 &&
  admin vdi backup vm $work/backup && admin cluster snapshot save $work/archive"
check "and restored" eval "admin vdi restore $work/backup copy && admin cluster snapshot load $work/archive --prefix old-"
for name in copy old-vm; do
  check "$name has its pool and limit" eval "shows pool fast vdi info $name && shows iops 500 vdi info $name"
done
check "--pool overrides the pool" eval "admin vdi restore $work/backup slow --pool default && shows pool default vdi info slow"

check "a group is cloned into another pool" eval "admin group create g vm && admin group snapshot g -s s &&
  admin group clone g h -s s --pool default && shows pool default vdi info h-vm && admin vdi delete h-vm vm@s"

phase "Deleting"
foreign=.http.data.pool.meta.0.0123456789abcdef
check "a former catalog has left a data VDI" admin vdi create $foreign 1M --pool meta
check "deletions return the quota" eval 'admin vdi delete vm copy old-vm && client delete && charged 0'
check "the pool can then be deleted" wait_until 60 "the pool to be unused" admin pool delete fast
check "the other catalog's VDI is kept" admin vdi info $foreign
check "the catalogs are consistent" admin catalog check --data
check "all nodes stop" stop_all
summary
