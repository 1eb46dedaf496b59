#!/usr/bin/env bash
# A short tour of S3, Swift, NFS, sheepfs and dog on two real nodes, with a takeover. It is meant for scripts/sanitized.sh.
#
#   scripts/test-services.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../lib.sh"
read_options "" "$@"
need_binaries
private_cluster test-services
SD_NODES=2
export AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null

url() { echo "http://$SD_BIND:$(( SD_BASE_PORT + 56 + $1 ))"; }
nfs_port() { echo $(( SD_BASE_PORT + 20 + 2 * $1 )); }
start_serving() {
  start_node "$1" --poll-us 0 --journal-size 32 --http-port $(( SD_BASE_PORT + 56 + $1 )) \
    --nfs --nfs-port "$(nfs_port "$1")" --nfs-mount-port $(( $(nfs_port "$1") + 1 ))
}
http_client() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/http-check.py" "$@"; }
nfs_client() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/nfs-check.py" "$SD_BIND:$(nfs_port "$1")" "${@:2}"; }
exported() { nfs-ls "nfs://$SD_BIND/$1/?nfsport=$(nfs_port 0)&mountport=$(nfs_port 0)&version=3"; }
before_end() { umount -l "$work/mnt" 2>/dev/null; }

set_up() {
  start_serving 0 && start_serving 1 && dog_on 0 cluster format --nodes 2 -c 1 &&
    wait_until 60 "the S3 gateway" dog_on 0 http user list &&
    dog_on 0 http user add tester --access-key TESTACCESSKEY --secret-key test-secret-key-of-forty-characters-0000 &&
    dog_on 1 http user add test:tester --access-key swiftkey --secret-key testing
}
use_filesystem() {
  dog_on 0 fs create "$1" --root trust && wait_until 60 "the export" exported "$1" && nfs_client 0 "$1" model 40 1 &&
    dog_on 1 fs snapshot "$1" -s one && dog_on 1 fs check "$1"
}
back_up() {
  test_data 5M >"$work/image" && dog_on 0 vdi create image 5M && dog_on 0 vdi write image <"$work/image" &&
    dog_on 0 vdi snapshot image -s one && dog_on 1 vdi backup image -s one >"$work/backup" &&
    dog_on 1 vdi restore "$work/backup" copy && dog_on 0 vdi read copy | cmp - "$work/image"
}
use_sheepfs() {
  mkdir "$work/mnt"
  "$SD_BIN/sheepfs" -f "$work/mnt" -a "$SD_BIND:$(node_port 0)" --nbd "$SD_BIND:$(node_nbd_port 0)" &
  local pid=$!
  wait_until 60 "the mount" mountpoint -q "$work/mnt" && cmp "$work/mnt/vdi/copy" "$work/image" &&
    "$SD_PYTHON" "$SD_ROOT/scripts/tools/file-model.py" "$work/mnt/vdi/model" 30 1 && umount "$work/mnt" && wait $pid
}
restart() {
  stop_node 1 && start_serving 1 && wait_until 90 "the S3 catalogs" dog_on 0 catalog check s3 &&
    wait_until 90 "the NFS catalogs" dog_on 0 catalog check nfs
}

check "two nodes serve" set_up || exit 1
check "S3" http_client s3 "$(url 0)" "$(url 1)"
check "Swift" http_client swift "$(url 1)"
for name in first second; do check "NFS, $name file system" use_filesystem $name; done
check "NFS refuses bad requests" nfs_client 1 first bad
check "dog backs up and restores a VDI" back_up
if [[ -c /dev/fuse ]]; then check "sheepfs" use_sheepfs; else warn "there is no /dev/fuse here: sheepfs is not tested"; fi
check "all catalogs are whole after a node has restarted" restart
check "both nodes stop cleanly" stop_all
summary
