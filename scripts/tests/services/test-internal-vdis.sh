#!/usr/bin/env bash
# dog does not destroy the VDIs of a file system or of the S3 gateway, and reports those that are orphaned.
#
#   scripts/tests/services/test-internal-vdis.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
private_cluster test-internal-vdis
SD_NODES=1
vdi() { dog_on 0 vdi "$@"; }
overwrite() { head -c 4096 /dev/zero | vdi write "$1"; }
has_no_orphans() { [[ $(dog_on 0 --json cluster check) != *ORPHANED_VDIS* ]]; }
is_unlocked() { [[ $(dog_on 0 --json vdi info "$1") == *'"locked": false'* ]]; }

check "a node with the S3 gateway starts" start_node 0 --journal-size 32 --http-port $(( SD_BASE_PORT + 56 )) || exit 1
check "it is formatted" wait_until 30 "a format" dog_on 0 cluster format -c 1

phase "A file system"
check "it is created" dog_on 0 fs create home
check "so is the catalog, as by an NFS server" vdi create .fs..catalog 1G
for name in .fs.home .fs..data.home .fs..catalog; do
  check "a snapshot of $name is taken" vdi snapshot "$name" -s test
  check_exit 9 "file system 'home'" "$name is not deleted" vdi delete "$name" --force
  check_exit 9 "file system 'home'" "... renamed" vdi rename "$name" other
  check_exit 9 "file system 'home'" "... shrunk" vdi resize "$name" 512 --allow-shrink --force
  check_exit 9 "file system 'home'" "... rolled back" vdi rollback "$name" -s test --force
  check_exit 9 "file system 'home'" "... or written" overwrite "$name"
  check "the snapshot can be deleted" vdi delete "$name@test"
done
check "the file system is intact" dog_on 0 fs info home
check "nothing is orphaned" has_no_orphans
check "dog fs deletes it" dog_on 0 fs delete home --yes
check "then the catalog can be deleted" vdi delete .fs..catalog --force

phase "An orphan"
check "a data VDI has no label" vdi create .fs..data.lost 1G
check_exit 0 'orphaned.*\.fs\.\.data\.lost' "cluster check names it" dog_on 0 cluster check
check_exit 3 'dog vdi delete \.fs\.\.data\.lost' "fs create says how to remove it" dog_on 0 fs create lost
check "it is deleted" vdi delete .fs..data.lost
check "the name is free again" dog_on 0 fs create lost
check "a further catalog of NFS exists" vdi create .fs..2.catalog 1G
check_exit 9 "file system 'lost'" "it is guarded too" vdi delete .fs..2.catalog --force
check "S3 data exist without their catalog" vdi create .http.3.data.4-2 1G
check_exit 0 'orphaned.*\.http\.3\.data' "they are reported" dog_on 0 cluster check
check "and can be deleted" vdi delete .http.3.data.4-2

phase "The S3 gateway"
check "it serves" wait_until 60 "the catalog" dog_on 0 http user list
for name in .http.catalog .http.data; do
  check_exit 9 'in use by the S3 gateway' "$name is not deleted" vdi delete "$name" --force
  check_exit 9 'in use by the S3 gateway' "... or renamed" vdi rename "$name" other
done
check "the node stops" stop_node 0
check "it starts without the gateway" start_node 0 --journal-size 32
check "it is healthy" wait_healthy 0
vdi lock unlock .http.catalog >/dev/null 2>&1  # unless the stop has released it
check "the catalog is not served" wait_until 30 "the lock to end" is_unlocked .http.catalog
check_exit 9 'pass --force' "it is still not deleted by mistake" vdi delete .http.catalog
check "--force deletes it" vdi delete .http.catalog --force
check_exit 0 'orphaned.*\.http\.data' "its data are reported" dog_on 0 cluster check
summary
